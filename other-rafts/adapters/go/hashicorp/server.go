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
	host     *rd.Host
	node     *raft.Raft
	stores   *stores
	machine  *machine
	net      *transport
	delays   *delays
	triggers triggers
	reads    map[uint64]bool // those that wait for the library
}

func start(host *rd.Host) rd.Server {
	s := &server{host: host, triggers: triggers{}, reads: map[uint64]bool{}}
	s.delays = &delays{}
	s.stores = &stores{host: host, delays: s.delays}
	s.machine = &machine{delays: s.delays, leads: s.leads}
	s.net = &transport{server: s, requests: make(chan raft.RPC),
		awaited: map[raft.ServerID]*raft.AppendEntriesRequest{}}

	c := raft.DefaultConfig()
	c.LocalID, c.Logger = member(host.ID).ID, hclog.NewNullLogger()
	c.PreVoteDisabled, c.TrailingLogs, c.MaxAppendEntries = !*preVote, *trailing, *batch
	c.ShutdownOnRemove, c.NoLegacyTelemetry = false, true
	stopTimers(c)
	if s.stores.term() == 0 {
		rd.Check(raft.BootstrapCluster(c, s.stores, s.stores, s.stores, s.net, founders(host.Servers)))
	} else if *forgetVote {
		host.Store(voteTermKey, uint64(0))
	}
	s.node = rd.Must(raft.NewRaft(c, s.machine, s.stores, s.stores, s.stores, s.net))
	s.shortenElections()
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
		s.node.Apply([]byte(in.Command), 0)
	case rd.Read:
		s.beginRead(in.ID)
	case rd.Snapshot:
		if *snapshots {
			_ = s.node.Snapshot().Error() // the library refuses if nothing is new, and during a transfer
		}
	case rd.ChangeMembers:
		s.change(in.Voters, in.Learners)
	case rd.Transfer:
		s.transfer(in.To)
	case rd.EndTransfer:
		s.endTransfer()
	}
	// The main loop has not seen a heartbeat on the fast path, and may still wait for its calls.
	s.settle(*fastPath && in.Kind == rd.Receive && kindOf(in.Message) == heartbeatKind)
	if !s.host.Replaying() {
		s.checkInvariants()
	}
}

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
	s.node.Shutdown()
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
