//go:build go1.27

package main

import (
	"slices"
	"testing"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
)

// step is an input of a server.
type step struct {
	server uint64
	do     func(*cluster, *peer)
}

// cluster takes a run, and checks the properties of the paper's Figure 3 after each step.
type cluster struct {
	t         *testing.T
	peers     []*peer
	sent      [][]envelope // for each step
	leaders   map[uint64]uint64
	committed map[uint64]commitment
	commands  []string
}

// commitment is an entry, and the term of the first server that took it for committed.
type commitment struct {
	entry pb.Entry
	term  uint64
}

func replay(t *testing.T, r region, steps []step) {
	c := &cluster{t: t, leaders: map[uint64]uint64{}, committed: map[uint64]commitment{}}
	for id := uint64(1); id <= r.Servers; id++ {
		c.peers = append(c.peers, &peer{id: id, disk: r.storage(id)})
		c.peers[id-1].start()
	}
	for i, step := range steps {
		p := c.peers[step.server-1]
		p.begin()
		led, term, log := p.leads(), p.hardState().Term, slices.Clone(p.log())
		step.do(c, p)
		if led && p.leads() && p.hardState().Term == term && slices.ContainsFunc(log, p.lacks) {
			t.Fatalf("leader-append-only: n%d loses an entry while it is leader", p.id)
		}
		c.sent = append(c.sent, slices.Clone(p.outbox))
		t.Logf("step %d: n%d has %v", i+1, p.id, p.hardState())
		c.check(p)
	}
}

// deliver gives a peer the nth message of a type that a step has sent to it. After a repair there may be none.
func (c *cluster) deliver(p *peer, step int, kind pb.MessageType, nth int) {
	isOther := func(e envelope) bool { return e.Message.To != p.id || e.Message.MsgType != kind }
	if alike := slices.DeleteFunc(slices.Clone(c.sent[step-1]), isOther); len(alike) > 0 {
		p.receive(alike[min(nth, len(alike)-1)])
	}
}

func (c *cluster) check(p *peer) {
	hard, log := p.hardState(), p.log()
	if p.leads() {
		if first, ok := c.leaders[hard.Term]; ok && first != p.id {
			c.t.Fatalf("election-safety: n%d and n%d both lead term %d", first, p.id, hard.Term)
		}
		c.leaders[hard.Term] = p.id
	}
	for _, entry := range log {
		if first, ok := c.committed[entry.Index]; !ok && entry.Index <= hard.Commit {
			c.committed[entry.Index] = commitment{entry, hard.Term}
		} else if ok && entry.Index <= hard.Commit && !isSame(first.entry, entry) {
			c.t.Fatalf("state-machine-safety: n%d commits a different entry at index %d", p.id, entry.Index)
		}
	}
	shared := min(len(c.commands), len(p.disk.Commands))
	if !slices.Equal(c.commands[:shared], p.disk.Commands[:shared]) {
		c.t.Fatalf("state-machine-safety: n%d has applied %v, and another server %v", p.id, p.disk.Commands, c.commands)
	}
	c.commands = append(c.commands, p.disk.Commands[shared:]...)
	for _, other := range c.peers {
		c.compareLogs(p, other)
		c.checkLeader(other)
	}
}

func (c *cluster) compareLogs(p, other *peer) {
	differs := false
	for _, entry := range p.log() {
		if theirs, ok := other.entryAt(entry.Index); ok {
			if differs = differs || !isSame(entry, theirs); differs && entry.Term == theirs.Term {
				c.t.Fatalf("log-matching: n%d and n%d have the same term at index %d, but different entries",
					p.id, other.id, entry.Index)
			}
		}
	}
}

func (c *cluster) checkLeader(p *peer) {
	for index, it := range c.committed {
		if p.leads() && p.hardState().Term >= it.term && p.lacks(it.entry) {
			c.t.Fatalf("leader-completeness: n%d is leader without the committed entry at index %d", p.id, index)
		}
	}
}

func (p *peer) lacks(entry pb.Entry) bool {
	own, ok := p.entryAt(entry.Index)
	return entry.Index > p.disk.truncated && !(ok && isSame(own, entry))
}

func (p *peer) entryAt(index uint64) (pb.Entry, bool) {
	if log, place := p.log(), index-p.disk.truncated-1; place < uint64(len(log)) {
		return log[place], true
	}
	return pb.Entry{}, false
}

func isSame(a, b pb.Entry) bool { return a.Term == b.Term && slices.Equal(a.Data, b.Data) }
