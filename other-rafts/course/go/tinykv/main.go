//go:build go1.27

// The driver for the package raft of a solution of TinyKV. It stands in for raftstore.
package main

import (
	"cmp"
	"encoding/json"
	"io"
	"log"
	"os"
	"runtime/debug"
	"slices"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"

	rd "raftdriver"
	"tinykvdriver/notes"
)

// mostKnown limits the messages that are kept in decoded form.
const mostKnown = 50_000

// setup is what raftcheck asks of this process.
var setup struct {
	// Probe asks only what is written.
	Probe bool
	// The inputs beyond project 2A that have an effect.
	Snapshots, Transfers, Members bool
	// Founders is the most members of a new region; 0 is no limit.
	Founders uint64
	// Lagging is as in a region.
	Lagging bool
	// Eager compacts the log at each heartbeat, as raftstore does if its limit is low.
	Eager bool
	// Hasty leaves it to Raft to refuse a change of the members while another one is pending.
	Hasty bool
	// Search makes views complete, but for the Ignored fields. Heartbeats take no time then, so that views repeat.
	Search  bool
	Ignored []string
	// Trace adds to each view what the last input has done in the solution.
	Trace bool
}

// streams keeps the first standard streams from being collected and closed. The runtime reports to them.
var streams [2]os.File

var known = map[string]envelope{}

func main() {
	rd.Check(json.Unmarshal([]byte(os.Getenv("RAFTCHECK_TINYKV")), &setup))
	debug.SetMaxStack(256 << 20)
	// Solutions print a lot, and nothing takes less time than a write to a closed file.
	closed := rd.Must(os.Open(os.DevNull))
	rd.Check(closed.Close())
	streams = [2]os.File{*os.Stdout, *os.Stderr}
	*os.Stdout, *os.Stderr = *closed, *closed
	log.SetOutput(io.Discard)
	pipe := os.NewFile(3, "pipe")
	if setup.Probe {
		rd.Check(json.NewEncoder(pipe).Encode(probe()))
		return
	}
	*os.Stdout = *pipe
	rd.Serve(rd.Driver{Name: "TinyKV", Start: start, WholeSteps: true})
}

// server connects a peer to the checker.
type server struct {
	peer
	host   *rd.Host
	region region
	trace  trace
	// failure is a panic that the checker learns of at the next input. A hunt would take one at a start, or at an
	// input that not every driver knows, for a flaw of the driver.
	failure any
}

func start(host *rd.Host) rd.Server {
	servers := uint64(len(host.Servers))
	s := &server{host: host, region: region{servers, min(cmp.Or(setup.Founders, servers), servers), setup.Lagging}}
	// No crash comes within a step, so the disk can change in place.
	s.id, s.disk = host.ID, rd.Load[*storage](host, "disk")
	if s.disk == nil {
		s.disk = s.region.storage(host.ID)
		host.Store("disk", s.disk)
	}
	s.run(true, s.start)
	return s
}

func (s *server) Step(in rd.Input) {
	if s.failure != nil {
		panic(s.failure)
	}
	isOptional := slices.Contains([]rd.Kind{rd.Snapshot, rd.Transfer, rd.ChangeMembers}, in.Kind)
	s.begin()
	s.run(isOptional, func() { s.take(in) })
	if s.host.Replaying() {
		return
	}
	for _, e := range s.outbox {
		if m := &e.Message; slices.Contains(s.host.Servers, m.To) {
			s.host.Send(rd.Sent{To: m.To, Message: rd.JSON(e), Term: min(m.Term, s.hardState().Term), Text: text(m)})
		}
	}
}

// run runs code of the solution.
func (s *server) run(keepsPanic bool, job func()) {
	notes.Count = 0
	if setup.Trace {
		s.trace.begin(&s.peer)
		defer s.trace.end()
	}
	if keepsPanic || setup.Trace {
		defer func() {
			if s.failure = recover(); s.failure != nil {
				s.trace.notePanic(s.failure)
				s.node = nil
			}
		}()
	}
	job()
}

func (s *server) take(in rd.Input) {
	switch {
	case in.Kind == rd.Receive:
		s.receive(decoded(in.Message))
	case in.Kind == rd.Heartbeat && s.leads() && setup.Search:
		_ = s.node.Raft.Step(pb.Message{MsgType: pb.MessageType_MsgBeat, From: s.id, To: s.id})
		s.handleReady()
	case in.Kind == rd.Heartbeat && s.leads(), in.Kind == rd.ElectionTimeout && !s.leads():
		s.timeOut()
		if setup.Eager && in.Kind == rd.Heartbeat {
			s.proposeCompaction()
		}
	case in.Kind == rd.Propose:
		s.propose(in.Command)
	case in.Kind == rd.Snapshot && setup.Snapshots:
		s.proposeCompaction()
	case in.Kind == rd.Transfer && setup.Transfers:
		s.transfer(in.To)
	case in.Kind == rd.EndTransfer && setup.Transfers && s.leads():
		s.endTransfer()
	case in.Kind == rd.ChangeMembers && setup.Members && len(in.Learners) == 0:
		s.proposeMembers(slices.Sorted(slices.Values(in.Voters)), setup.Hasty)
	}
}

func decoded(message string) envelope {
	e, ok := known[message]
	if !ok {
		if len(known) == mostKnown {
			clear(known)
		}
		rd.Check(json.Unmarshal([]byte(message), &e))
		known[message] = e
	}
	return e
}
