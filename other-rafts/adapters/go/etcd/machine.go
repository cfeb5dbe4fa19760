package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	rd "raftdriver"
)

// machine is the state machine.
type machine struct {
	applied  uint64
	members  *pb.ConfState
	commands []string
	joined   []string // the joiners that have ever been members
}

func machineIn(snapshot *pb.Snapshot) machine {
	commands, joined, _ := strings.Cut(string(snapshot.GetData()), ";")
	return machine{
		end(snapshot).Index, snapshot.GetMetadata().GetConfState(), strings.Fields(commands), strings.Fields(joined),
	}
}

// data returns what a snapshot has of the machine, beside its metadata.
func (m machine) data() []byte {
	return []byte(strings.TrimSuffix(strings.Join(m.commands, " ")+";"+strings.Join(m.joined, " "), ";"))
}

func (s *server) apply(entries []*pb.Entry) {
	for _, e := range entries {
		if e.GetIndex() <= s.applied { // a snapshot has overtaken the job
			continue
		}
		if e.GetType() == pb.EntryConfChangeV2 {
			s.applyChange(changeIn(e))
		} else if len(e.GetData()) > 0 {
			s.applyCommand(string(e.GetData()))
		}
		s.applied = e.GetIndex()
	}
}

func (s *server) applyChange(change *pb.ConfChangeV2) {
	// The node uses the members of a snapshot at once, so an earlier change no longer fits.
	if !*async || *lateChanges || s.incomingSnapshot() == nil {
		s.members = s.node.ApplyConfChange(change)
	}
	for _, single := range change.GetChanges() {
		if id := single.GetNodeId(); s.isNew(id) {
			s.joined = append(s.joined, fmt.Sprint(id))
		}
	}
}

// isNew reports whether a server has never been a member.
func (s *server) isNew(id uint64) bool {
	return !slices.Contains(s.host.Servers, id) && !slices.Contains(s.joined, fmt.Sprint(id))
}

func (s *server) applyCommand(command string) {
	// The network can repeat a forwarded proposal, and the library has no sessions.
	if !*forward || !slices.Contains(s.commands, command) {
		s.commands = append(s.commands, command)
	}
	if s.proposals[command] {
		delete(s.proposals, command)
		s.host.Done(command)
	}
}

func (s *server) propose(command string) {
	if err := s.node.Propose([]byte(command)); err != nil { // ErrProposalDropped
		s.host.Refused(command)
	} else if *outcomes {
		s.proposals[command] = true
	}
}

// answerReads answers the confirmed reads whose index is applied.
func (s *server) answerReads() {
	s.confirmed = slices.DeleteFunc(s.confirmed, func(read raft.ReadState) bool {
		if read.Index > s.applied {
			return false
		}
		if id := rd.Must(strconv.ParseUint(string(read.RequestCtx), 10, 64)); s.reads[id] {
			delete(s.reads, id)
			s.host.AnswerRead(id, read.Index)
		}
		return true
	})
}

func (s *server) takeSnapshot() {
	if *snapshots && s.applied > end(s.disk.snapshot).Index && s.incomingSnapshot() == nil {
		s.disk.compact(rd.Must(s.storage.CreateSnapshot(s.applied, s.members, s.data())))
		rd.Check(s.storage.Compact(s.applied))
	}
}

// renewSnapshot replaces a snapshot from before a server has joined, which that server would refuse.
func (s *server) renewSnapshot() {
	if old := s.disk.snapshot; *joiners && old != nil && len(machineIn(old).joined) < len(s.joined) {
		s.takeSnapshot()
	}
}
