package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

func (s *server) View() rd.View {
	if s.node == nil {
		return s.stoppedView()
	}
	base := s.base()
	view := rd.View{
		Term: s.node.CurrentTerm(), Role: s.shownRole(), Leader: number(s.node.Leader()),
		Snapshot: rd.Position{Index: base.Index, Term: base.Term}, Log: shownEntries(s.logAfter(base.Index)),
		// The library does not raise its commit index for a snapshot.
		Commit: max(s.node.CommitIndex(), base.Index), Applied: s.applied(), Commands: s.machine.commands,
		Followers: s.followers(), More: map[string]string{},
	}
	view.SetSnapshotMembers(shownMembers(base.Configuration))
	s.showDisk(&view)
	s.showMemory(view.More)
	s.showDelays(view.More)
	if *timed {
		s.showClock(view.More)
	}
	if s.node.State() == raft.Candidate {
		view.More["votes"] = strconv.Itoa(s.net.ballot.granted)
		view.More["transfer"] = rd.Text(rd.Field(s.node, "candidateFromLeadershipTransfer"))
		if s.stores.lastError != "" { // one that has failed to store its vote counts no others
			view.More["last error"] = s.stores.lastError
		}
	} else if s.leads() {
		s.showLeader(view.More)
	}
	return view
}

// stoppedView shows the disk of a node that has not started.
func (s *server) stoppedView() rd.View {
	base := s.stores.newestSnapshot()
	view := rd.View{
		Term: s.stores.term(), Role: rd.Stopped, Commit: base.Index,
		Snapshot: rd.Position{Index: base.Index, Term: base.Term}, Log: shownEntries(s.logAfter(base.Index)),
	}
	s.showDisk(&view)
	return view
}

func (s *server) showDisk(view *rd.View) {
	candidate := number(rd.Load[[]byte](s.host, candidateKey))
	hasVoted := rd.Load[uint64](s.host, voteTermKey) == view.Term
	if hasVoted {
		view.VotedFor = candidate
	}
	// The candidate of an older term counts again if a crash tears the next vote.
	view.Disk = fmt.Sprintf("T%d %s voted %t, last for %d", s.stores.term(), s.storedLog(), hasVoted, candidate)
}

// base returns the newest snapshot, except for those that the node has failed to restore.
func (s *server) base() snapshot {
	for _, stored := range s.stores.snapshots() {
		if !*failing || stored.Index <= max(s.loaded, s.raftState("lastSnapshotIndex")) {
			return stored
		}
	}
	return snapshot{}
}

func (s *server) shownRole() rd.Role {
	if s.node.State() == raft.Candidate && s.net.ballot.isPreVote {
		return rd.PreCandidate
	}
	return rd.Role(strings.ToLower(s.node.State().String()))
}

// logAfter returns the entries that follow an index without a gap.
func (s *server) logAfter(index uint64) []*raft.Log {
	log := s.stores.log()
	begin, _ := place(log, index+1)
	end := begin
	for end < len(log) && log[end].Index == index+1+uint64(end-begin) {
		end++
	}
	return log[begin:end]
}

// storedLog also has the snapshots, and the entries that stay beside them.
func (s *server) storedLog() string {
	var words []string
	for _, stored := range s.stores.snapshots() {
		words = append(words, stored.ID+shownMembers(stored.Configuration).String()+stored.state)
	}
	for _, entry := range s.stores.log() {
		word := strconv.FormatUint(entry.Index, 10) + ":" + shownEntry(entry).String()
		if entry.Type == raft.LogBarrier {
			word += " barrier"
		}
		words = append(words, word)
	}
	return "[" + strings.Join(words, " ") + "]"
}

// followers has only the voters: the library keeps no match index for the others.
func (s *server) followers() map[uint64]rd.Progress {
	if !s.leads() {
		return nil
	}
	all, matches := map[uint64]rd.Progress{}, rd.Field(s.leaderState("commitment"), "matchIndexes")
	for id, follower := range s.leaderState("replState").Seq2() {
		if match := matches.MapIndex(id); match.IsValid() {
			all[number(id.String())] = rd.Progress{Match: match.Uint(), Next: rd.Field(follower, "nextIndex").Uint()}
		}
	}
	return all
}

// showMemory adds what follows from the rest of the view unless there are snapshots, changes or errors.
func (s *server) showMemory(more map[string]string) {
	if *snapshots || *failing {
		for _, name := range []string{"commitIndex", "lastLogIndex", "lastLogTerm", "lastSnapshotIndex"} {
			more[name] = rd.Text(rd.Field(s.node, "raftState", name))
		}
		more["state machine at"] = strconv.FormatUint(s.machine.index, 10)
	}
	if *snapshots || *members {
		for _, name := range []string{"committedIndex", "latestIndex"} {
			more[name] = rd.Text(rd.Field(s.node, "configurations", name))
		}
	}
}

func (s *server) showDelays(more map[string]string) {
	if len(s.reads) > 0 {
		more["reads"] = rd.Text(s.reads)
	}
	if len(s.proposals) > 0 {
		more["proposals"] = rd.Text(s.proposals)
	}
	if *jobs && s.machine.applying != nil {
		more["queued up to"] = strconv.FormatUint(s.node.AppliedIndex(), 10)
	}
	if s.net.reads > 0 {
		more["reads begun"] = strconv.Itoa(s.net.reads)
	}
	if s.stores.hasFailed {
		more["last deletion"] = "failed"
	}
	for _, read := range s.delays.reads {
		more[fmt.Sprint("reading entry ", read.entry.Index)] += "|"
	}
}

func (s *server) showLeader(more map[string]string) {
	if s.isTransferring() {
		more["transfer"] = "true"
	}
	for _, open := range s.net.pipelines {
		more["n"+string(open.to)+" pipeline"] += open.String()
	}
	for id, follower := range s.leaderState("replState").Seq2() {
		peer := "n" + id.String() + " "
		if *learners || *spare {
			more[peer+"next"] = rd.Text(rd.Field(follower, "nextIndex"))
		}
		if request := s.net.awaited[raft.ServerID(id.String())]; request != nil {
			more[peer+"awaited"] = requestText(appendKind, request)
		}
		if s.triggers[follower.Interface()] {
			more[peer+"triggerCh"] = "1"
		}
		for _, name := range []string{"notifyCh", "notify"} {
			if waiting := rd.Field(follower, name).Len(); waiting > 0 {
				more[peer+name] = strconv.Itoa(waiting)
			}
		}
		if *lease {
			silence := time.Since(rd.Field(follower, "lastContact").Interface().(time.Time))
			more[peer+"checks without contact"] = strconv.Itoa(int(min(silence/checkInterval, 2)))
		}
	}
}

func shownEntries(log []*raft.Log) (shown []rd.Entry) {
	for _, entry := range log {
		shown = append(shown, shownEntry(entry))
	}
	return shown
}

func shownEntry(entry *raft.Log) rd.Entry {
	if entry.Type != raft.LogConfiguration {
		return rd.Entry{Term: entry.Term, Command: string(entry.Data)}
	}
	shown := decodeMembers(string(entry.Data))
	shown.Term = entry.Term
	return shown
}

var decodeMembers = remember(func(data string) rd.Entry { return shownMembers(raft.DecodeConfiguration([]byte(data))) })

func shownMembers(configuration raft.Configuration) (shown rd.Entry) {
	for _, it := range configuration.Servers {
		if it.Suffrage == raft.Voter {
			shown.Voters = append(shown.Voters, number(it.ID))
		} else {
			shown.Learners = append(shown.Learners, number(it.ID))
		}
	}
	slices.Sort(shown.Voters)
	slices.Sort(shown.Learners)
	return shown
}
