//go:build go1.27

package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
	"github.com/pingcap-incubator/tinykv/raft"
)

// written says which parts of a solution do anything at all. Whether they do it right is left to the check.
type written struct {
	// Unfit names a field of the skeleton that the solution has removed, or given another type.
	Unfit     string `json:"unfit"`
	Node      bool   `json:"node"`
	Snapshots bool   `json:"snapshots"`
	Transfers bool   `json:"transfers"`
	Members   bool   `json:"members"`
	// IgnoresApplied says that a restart hands out the entries up to Config.Applied again.
	IgnoresApplied bool `json:"ignores_applied"`
}

func probe() (w written) {
	if w.Unfit = unfitField(); w.Unfit != "" {
		return w
	}
	w.Node = shows(func(p *peer) bool {
		if node, err := raft.NewRawNode(p.config()); err == nil && (node == nil || node.Raft == nil) {
			return false
		}
		p.start()
		_ = p.node.Campaign()
		return !reflect.ValueOf(p.node.Ready()).IsZero()
	})
	w.Snapshots = w.Node && shows(takesSnapshot)
	w.Transfers = w.Node && shows(transfers)
	w.Members = w.Node && shows(func(p *peer) bool {
		p.start()
		p.node.ApplyConfChange(pb.ConfChange{ChangeType: pb.ConfChangeType_RemoveNode, NodeId: 3})
		removes := len(p.progress()) != 3
		p.node.ApplyConfChange(pb.ConfChange{ChangeType: pb.ConfChangeType_AddNode, NodeId: 4})
		return removes || len(p.progress()) != 3
	})
	shows(func(p *peer) bool {
		p.disk.entries = []pb.Entry{{Index: initial + 1, Term: initial}}
		p.disk.hard.Commit, p.disk.applied = initial+1, initial+1
		p.start()
		w.IgnoresApplied = p.ignoresApplied
		return true
	})
	return w
}

func unfitField() string {
	for _, f := range []struct {
		owner, kind reflect.Type
		name        string
	}{
		{reflect.TypeFor[raft.Raft](), reflect.TypeFor[[]pb.Message](), "msgs"},
		{reflect.TypeFor[raft.Raft](), reflect.TypeFor[uint64](), "leadTransferee"},
		{reflect.TypeFor[raft.RaftLog](), reflect.TypeFor[uint64](), "committed"},
	} {
		if found, _ := f.owner.FieldByName(f.name); found.Type != f.kind {
			return fmt.Sprintf("%s %v in %s", f.name, f.kind, f.owner.Name())
		}
	}
	return ""
}

// shows tries something on the first of three peers. Code that panics is written, unless the panic says otherwise.
func shows(try func(*peer) bool) (isWritten bool) {
	defer func() {
		if value := recover(); value != nil {
			text := strings.ToLower(fmt.Sprint(value))
			isWritten = !strings.Contains(text, "implement") && !strings.Contains(text, "todo")
		}
	}()
	return try(newPeer(1))
}

func newPeer(id uint64) *peer { return &peer{id: id, disk: region{Servers: 3, Members: 3}.storage(id)} }

func takesSnapshot(p *peer) bool {
	const index = initial + 3
	other := newPeer(2).disk
	other.truncated, other.applied, other.generated = index, index, true
	snapshot, _ := other.Snapshot() // it is generated
	p.start()
	m := pb.Message{MsgType: pb.MessageType_MsgSnapshot, From: 2, To: 1, Term: initial + 1, Snapshot: &snapshot}
	p.receive(envelope{2, other.Epoch, m})
	return p.disk.applied == index || p.hardState().Commit == index || p.node.Raft.RaftLog.LastIndex() == index
}

// transfers elects the peer, and asks it to hand over.
func transfers(p *peer) bool {
	peers := []*peer{p, newPeer(2), newPeer(3)}
	for _, p := range peers {
		p.start()
	}
	p.timeOut()
	for range 20 {
		for _, from := range peers {
			sent := slices.Clone(from.outbox)
			from.begin()
			for _, e := range sent {
				if place := e.Message.To - 1; place < uint64(len(peers)) {
					peers[place].receive(e)
				}
			}
		}
	}
	p.begin()
	p.transfer(2)
	return len(p.outbox) > 0 || p.transferee() != 0
}
