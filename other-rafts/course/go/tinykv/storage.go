//go:build go1.27

package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
	"github.com/pingcap-incubator/tinykv/raft"
)

// initial is the index and the term with which raftstore creates a region.
const initial = 5

// patientCalls is the number of calls within one input after which a solution is taken to wait for its snapshot.
const patientCalls = 20

// machine is the state machine of a region.
type machine struct {
	Commands []string
	Members  []uint64 // sorted; none until a new peer has its snapshot
	Removed  []uint64 // raftstore gives no id twice
	Epoch    int      // it counts the changes of the members
}

// storage is what a server has on its disk. It answers like raftstore's PeerStorage.
type storage struct {
	machine
	hard                     pb.HardState
	truncated, truncatedTerm uint64
	entries                  []pb.Entry // those after truncated
	applied                  uint64
	destroyed                bool

	// Whether a snapshot was asked for, whether that was at an earlier input, and the calls of the present one.
	generating, generated bool
	calls                 int
}

// region is how a run begins.
type region struct {
	// Servers counts the members and the spare servers, which can be added.
	Servers, Members uint64
	// Lagging says that all members but the last have compacted some entries which that one lacks.
	Lagging bool
}

func (r region) members() (ids []uint64) {
	for id := range r.Members {
		ids = append(ids, id+1)
	}
	return ids
}

// storage returns the disk of a server at the beginning.
func (r region) storage(id uint64) *storage {
	if id > r.Members {
		return &storage{}
	}
	s := &storage{
		machine: machine{Members: r.members(), Epoch: 1}, hard: pb.HardState{Term: initial, Commit: initial},
		truncated: initial, truncatedTerm: initial, applied: initial,
	}
	if r.Lagging && id < r.Members {
		s.entries = []pb.Entry{{Index: initial + 2, Term: initial}, {Index: initial + 3, Term: initial}}
		s.truncated, s.applied, s.hard.Commit = initial+1, initial+3, initial+3
	}
	return s
}

func (s *storage) last() uint64 { return s.truncated + uint64(len(s.entries)) }

func (s *storage) InitialState() (pb.HardState, pb.ConfState, error) {
	return s.hard, pb.ConfState{Nodes: slices.Clone(s.Members)}, nil
}

func (s *storage) FirstIndex() (uint64, error) { return s.truncated + 1, nil }

func (s *storage) LastIndex() (uint64, error) { return s.last(), nil }

// AppliedIndex is a method of PeerStorage that some solutions add to the interface.
func (s *storage) AppliedIndex() uint64 { return s.applied }

func (s *storage) Entries(low, high uint64) ([]pb.Entry, error) {
	if err := s.checkRange(low, high); err != nil || low == high {
		return nil, err
	}
	return append(make([]pb.Entry, 0, high-low), s.entries[low-s.truncated-1:high-s.truncated-1]...), nil
}

func (s *storage) Term(index uint64) (uint64, error) {
	if index == s.truncated {
		return s.truncatedTerm, nil
	}
	if err := s.checkRange(index, index+1); err != nil {
		return 0, err
	}
	return s.entries[index-s.truncated-1].Term, nil
}

func (s *storage) checkRange(low, high uint64) error {
	switch {
	case low > high:
		return fmt.Errorf("low %d is greater than high %d", low, high)
	case low <= s.truncated:
		return raft.ErrCompacted
	case high > s.last()+1:
		return fmt.Errorf("entries' high %d is out of bound, lastIndex %d", high, s.last())
	}
	return nil
}

// Snapshot is not ready when it is first asked for, because raftstore has another goroutine make it. All calls within
// one input get the same answer, or else the order of a map would decide which follower gets it.
func (s *storage) Snapshot() (pb.Snapshot, error) {
	if s.calls++; !s.generated && s.calls < patientCalls {
		s.generating = true
		return pb.Snapshot{}, raft.ErrSnapshotTemporarilyUnavailable
	}
	s.generating = false
	term, _ := s.Term(s.applied)        // what is applied is stored
	state, _ := json.Marshal(s.machine) // plain data
	members := &pb.ConfState{Nodes: slices.Clone(s.Members)}
	return pb.Snapshot{
		Data: wrapped(string(state)), Metadata: &pb.SnapshotMetadata{Index: s.applied, Term: term, ConfState: members},
	}, nil
}

// save does what SaveReadyState does.
func (s *storage) save(ready *raft.Ready) {
	if meta := ready.Snapshot.Metadata; meta != nil && meta.Index > 0 {
		if meta.Index < s.applied {
			fail("snapshot-only-advances", "Ready has a Snapshot up to index %d, but index %d is already applied",
				meta.Index, s.applied)
		}
		s.machine, s.entries = machineIn(&ready.Snapshot), nil
		s.truncated, s.truncatedTerm, s.applied = meta.Index, meta.Term, meta.Index
	}
	for _, entry := range ready.Entries {
		if entry.Index > s.last()+1 {
			fail("log-has-no-gap", "Ready.Entries has index %d, but the stored log ends at %d",
				entry.Index, s.last())
		}
		if entry.Index > s.truncated {
			s.entries = append(s.entries[:entry.Index-s.truncated-1], entry)
		}
	}
	if hard := ready.HardState; hard.Term != 0 || hard.Vote != 0 || hard.Commit != 0 {
		s.hard = hard
	}
}

func (s *storage) compact(index uint64) {
	if term, err := s.Term(index); err == nil {
		s.entries, s.truncated, s.truncatedTerm = s.entries[index-s.truncated:], index, term
	}
}

// machineIn returns the state in a snapshot. It has no members if the snapshot is not from a storage.
func machineIn(snapshot *pb.Snapshot) (state machine) {
	_ = json.Unmarshal([]byte(unwrapped(snapshot.Data)), &state)
	return state
}

// wrapped returns a text as a field that no message of TinyKV has. Some solutions decode the data that they carry.
func wrapped(text string) []byte {
	const field = 15<<3 | 2
	return append(binary.AppendUvarint([]byte{field}, uint64(len(text))), text...)
}

func unwrapped(data []byte) string {
	if len(data) == 0 {
		return ""
	}
	_, size := binary.Uvarint(data[1:])
	return string(data[1+max(size, 0):])
}

// fault is a Ready that raftstore cannot carry out without damage.
type fault struct{ property, text string }

func (f fault) Error() string { return f.property + ": " + f.text }

func fail(property, format string, values ...any) {
	panic(fault{property, fmt.Sprintf(format, values...)})
}
