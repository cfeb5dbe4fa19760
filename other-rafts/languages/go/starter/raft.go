package main

// A small Raft: Figure 2 of the paper, with the blank entry of section 8. It knows nothing of the checker.

import "slices"

// Surroundings is what a server needs around it.
type Surroundings interface {
	Save(Stable)
	Send(to uint64, message Message)
	Apply(command string)
}

// Stable is what survives a crash.
type Stable struct {
	Term, VotedFor uint64
	Log            []Entry // The entry at index i is Log[i-1].
}

// Entry is an entry of the log. A blank one has no command.
type Entry struct {
	Term    uint64
	Command string
}

// Message is a message of any kind: "vote?", "vote", "append", "ack", "no" or "stale".
type Message struct {
	Kind             string
	Term             uint64
	Index, IndexTerm uint64  // The last entry of a candidate, the one before Entries, or the one that is answered.
	Entries          []Entry `json:",omitempty"`
	Commit           uint64  `json:",omitempty"`
}

// Raft is a server.
type Raft struct {
	Stable
	around      Surroundings
	me          uint64
	peers       []uint64
	role        string
	commit      uint64
	votes       map[uint64]bool
	next, match map[uint64]uint64
}

// NewRaft starts a server from what it has stored.
func NewRaft(me uint64, servers []uint64, stable Stable, around Surroundings) *Raft {
	stable.Log = slices.Clone(stable.Log)
	peers := slices.DeleteFunc(slices.Clone(servers), func(server uint64) bool { return server == me })
	r := &Raft{Stable: stable, around: around, me: me, peers: peers}
	r.become("follower")
	return r
}

func (r *Raft) become(role string) {
	r.role, r.votes, r.next, r.match = role, map[uint64]bool{}, map[uint64]uint64{}, map[uint64]uint64{}
}

func (r *Raft) store() { r.around.Save(Stable{r.Term, r.VotedFor, slices.Clone(r.Log)}) }

func (r *Raft) tell(to uint64, message Message) {
	message.Term = r.Term
	r.around.Send(to, message)
}

func (r *Raft) majority() int { return (len(r.peers)+1)/2 + 1 }

func (r *Raft) last() uint64 { return uint64(len(r.Log)) }

func (r *Raft) termAt(index uint64) uint64 {
	if index == 0 {
		return 0
	}
	return r.Log[index-1].Term
}

func (r *Raft) has(index, term uint64) bool { return index <= r.last() && r.termAt(index) == term }

// Receive takes a message.
func (r *Raft) Receive(sender uint64, m Message) {
	if m.Term > r.Term {
		r.Term, r.VotedFor = m.Term, 0
		r.store()
		r.become("follower")
	}
	switch {
	case m.Term < r.Term:
		if m.Kind == "vote?" || m.Kind == "append" {
			r.tell(sender, Message{Kind: "stale"})
		}
	case m.Kind == "vote?":
		r.considerVote(sender, m.Index, m.IndexTerm)
	case m.Kind == "vote" && r.role == "candidate":
		r.countVote(sender)
	case m.Kind == "append":
		r.follow(sender, m)
	case m.Kind == "ack" && r.role == "leader":
		r.acknowledged(sender, m.Index)
	case m.Kind == "no" && r.role == "leader":
		r.refused(sender, m.Index)
	}
}

// ElectionTimeout begins an election (section 5.2).
func (r *Raft) ElectionTimeout() {
	r.Term, r.VotedFor = r.Term+1, r.me
	r.store()
	r.become("candidate")
	for _, peer := range r.peers {
		r.tell(peer, Message{Kind: "vote?", Index: r.last(), IndexTerm: r.termAt(r.last())})
	}
	r.countVote(r.me)
}

func (r *Raft) considerVote(candidate, index, term uint64) {
	own := r.termAt(r.last())
	isUpToDate := term > own || term == own && index >= r.last()
	if (r.VotedFor == 0 || r.VotedFor == candidate) && isUpToDate {
		r.VotedFor = candidate
		r.store() // before the vote leaves
		r.tell(candidate, Message{Kind: "vote"})
	}
}

func (r *Raft) countVote(voter uint64) {
	r.votes[voter] = true
	if len(r.votes) >= r.majority() {
		r.become("leader")
		for _, peer := range r.peers {
			r.next[peer], r.match[peer] = r.last()+1, 0
		}
		r.Propose("")
	}
}

// Propose appends a command, and replicates it (section 5.3).
func (r *Raft) Propose(command string) {
	if r.role == "leader" {
		r.Log = append(r.Log, Entry{r.Term, command})
		r.store()
		r.advanceCommit()
		r.Heartbeat()
	}
}

// Heartbeat lets a leader send each follower what it lacks.
func (r *Raft) Heartbeat() {
	for peer := range r.next {
		r.replicate(peer)
	}
}

func (r *Raft) replicate(peer uint64) {
	index := r.next[peer] - 1
	r.tell(peer, Message{Kind: "append", Index: index, IndexTerm: r.termAt(index), Entries: r.Log[index:], Commit: r.commit})
}

func (r *Raft) follow(leader uint64, m Message) {
	r.become("follower")
	index := m.Index
	if !r.has(index, m.IndexTerm) {
		r.tell(leader, Message{Kind: "no", Index: index})
		return
	}
	for _, entry := range m.Entries {
		if index++; !r.has(index, entry.Term) {
			r.Log = append(r.Log[:index-1], entry)
		}
	}
	r.store() // before the acknowledgement leaves
	r.commitUpTo(min(m.Commit, index))
	r.tell(leader, Message{Kind: "ack", Index: index})
}

func (r *Raft) acknowledged(peer, index uint64) {
	if index > r.match[peer] {
		r.match[peer], r.next[peer] = index, index+1
		r.advanceCommit()
	}
}

func (r *Raft) refused(peer, index uint64) {
	if r.match[peer] < index && index == r.next[peer]-1 {
		r.next[peer] = index
		r.replicate(peer)
	}
}

func (r *Raft) advanceCommit() {
	matched := []uint64{r.last()}
	for _, index := range r.match {
		matched = append(matched, index)
	}
	slices.Sort(matched)
	if index := matched[len(matched)-r.majority()]; r.termAt(index) == r.Term { // Figure 8
		r.commitUpTo(index)
	}
}

func (r *Raft) commitUpTo(index uint64) {
	for ; r.commit < index; r.commit++ {
		if command := r.Log[r.commit].Command; command != "" {
			r.around.Apply(command)
		}
	}
}
