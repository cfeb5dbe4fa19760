package main

import (
	"fmt"
	"strconv"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// server is a node of the library with all that surrounds it, from one start to the next crash.
type server struct {
	host      *rd.Host
	node      *raft.Raft // nil if it has not started
	stores    *stores
	machine   *machine
	net       *transport
	delays    *delays
	triggers  triggers
	clock     clock
	reads     map[uint64]bool // those that wait for the library
	proposals map[string]bool // the same, with -outcomes
	loaded    uint64          // the highest index of a snapshot that the node has used
}

func start(host *rd.Host) rd.Server {
	s := &server{host: host, triggers: triggers{}, reads: map[uint64]bool{}, proposals: map[string]bool{}}
	s.delays = &delays{}
	s.stores = &stores{host: host, delays: s.delays}
	s.machine = &machine{stores: s.stores, delays: s.delays, leads: s.leads}
	s.net = &transport{server: s, requests: make(chan raft.RPC),
		awaited: map[raft.ServerID]*raft.AppendEntriesRequest{}}

	c := raft.DefaultConfig()
	c.LocalID, c.Logger = member(host.ID).ID, hclog.NewNullLogger()
	c.PreVoteDisabled, c.TrailingLogs, c.MaxAppendEntries = !*preVote, *trailing, *batch
	c.ShutdownOnRemove, c.NoLegacyTelemetry = false, true
	stopTimers(c)
	if s.stores.term() == 0 && !host.IsJoiner() {
		rd.Check(raft.BootstrapCluster(c, s.stores, s.stores, s.stores, s.net, founders(host.Servers)))
	} else if *forgetVote {
		host.Store(voteTermKey, uint64(0))
	}
	node, err := raft.NewRaft(c, s.machine, s.stores, s.stores, s.stores, s.net)
	if err != nil && s.stores.lastError != "" {
		return s
	}
	s.node = rd.Must(node, err)
	s.shortenElections()
	s.observe()
	return s
}

func founders(ids []uint64) (all raft.Configuration) {
	for _, id := range ids {
		all.Servers = append(all.Servers, member(id))
	}
	if *spare && len(ids) > 1 {
		all.Servers[len(ids)-1].Suffrage = raft.Nonvoter
	}
	return all
}

func (s *server) Step(in rd.Input) {
	if s.node == nil {
		return
	}
	s.observe() // a job may have ended
	// The main loop waits for the state machine in an installation, and a snapshot would race with its commands.
	s.delays.begin(in.Kind == rd.Heartbeat, in.Kind == rd.Receive || in.Kind == rd.Snapshot)
	switch in.Kind {
	case rd.Receive:
		s.net.receive(in)
	case rd.ElectionTimeout:
		s.timeOut()
	case rd.LeaderSilent:
		s.forgetLeader()
	case rd.Heartbeat:
		s.beat()
	case rd.CheckQuorum:
		s.checkQuorum()
	case rd.Propose:
		s.propose(in.Command)
	case rd.Read:
		s.beginRead(in.ID)
	case rd.Snapshot:
		s.takeSnapshot()
	case rd.ChangeMembers:
		s.change(in.Voters, in.Learners)
	case rd.Transfer:
		s.transfer(in.To)
	case rd.EndTransfer:
		s.endTransfer()
	}
	// The main loop has not seen a heartbeat on the fast path, and may still wait for its calls.
	s.settle(*fastPath && in.Kind == rd.Receive && kindOf(in.Message) == heartbeatKind)
	s.observe()
	if !s.host.Replaying() {
		s.checkInvariants()
	}
}

// observe notes what a later view cannot read from the node.
func (s *server) observe() {
	if *failing {
		s.loaded = max(s.loaded, s.raftState("lastSnapshotIndex"))
	}
	if *timed {
		s.followClock()
	}
}

func (s *server) raftState(field string) uint64 { return rd.Field(s.node, "raftState", field).Uint() }

// settle lets the goroutines do all that follows from an input.
func (s *server) settle(keepsCalls bool) {
	rd.Rest()
	s.withholdTriggers()
	s.delays.endReads(s.stores.isReplaced)
	if role := s.role(); !keepsCalls {
		s.host.FailCalls(func(madeAs string, _ rd.Call) bool { return madeAs != role })
	}
	if s.leads() {
		endBackoffs()
		if s.offerTriggers() {
			endBackoffs()
		}
	}
}

func (s *server) Stop() {
	if s.node != nil {
		s.node.Shutdown()
	}
	s.delays.begin(true, true)
}

func (s *server) leads() bool { return s.node.State() == raft.Leader }

// role names the state and the term, which a call does not outlive.
func (s *server) role() string {
	return s.node.State().String() + strconv.FormatUint(s.node.CurrentTerm(), 10)
}

func member(id uint64) raft.Server {
	return raft.Server{ID: raft.ServerID(fmt.Sprint(id)), Address: raft.ServerAddress(fmt.Sprint(id))}
}

// number returns the server with an id or address, or 0 for an empty one.
func number[T ~string | ~[]byte](name T) uint64 {
	return rd.Must(strconv.ParseUint("0"+string(name), 10, 64))
}
