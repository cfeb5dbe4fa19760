package main

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

var errLost = errors.New("lost")

// transport carries the library's requests as calls of the host.
type transport struct {
	server    *server
	requests  chan raft.RPC
	fastPath  func(raft.RPC)
	pipelines []*pipeline // the open ones
	// awaited has the appends outside of pipelines. The calls of a closed pipeline stay open too, and nobody waits.
	awaited map[raft.ServerID]*raft.AppendEntriesRequest

	// ballot is what a candidate keeps in local variables.
	ballot struct {
		isPreVote bool
		granted   int // by others
	}
	losesPreVotes bool
	// reads counts those that have begun. Requests carry it, so that no answer from before a read fits a later call.
	reads int
}

func (t *transport) Consumer() <-chan raft.RPC                               { return t.requests }
func (t *transport) LocalAddr() raft.ServerAddress                           { return member(t.server.host.ID).Address }
func (t *transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (t *transport) DecodePeer(a []byte) raft.ServerAddress                  { return raft.ServerAddress(a) }
func (t *transport) SetHeartbeatHandler(handler func(raft.RPC))              { t.fastPath = handler }

func (t *transport) RequestPreVote(to raft.ServerID, _ raft.ServerAddress, request *raft.RequestPreVoteRequest,
	answer *raft.RequestPreVoteResponse) error {
	return t.ask(to, preVoteKind, request, answer, &answer.Granted)
}

func (t *transport) RequestVote(to raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest,
	answer *raft.RequestVoteResponse) error {
	return t.ask(to, voteKind, request, answer, &answer.Granted)
}

func (t *transport) ask(to raft.ServerID, kind string, request, answer any, granted *bool) error {
	t.ballot.isPreVote, t.ballot.granted = kind == preVoteKind, 0 // all calls of a ballot begin before any ends
	if t.losesPreVotes && kind == preVoteKind {
		return errLost
	}
	err := t.call(to, kind, request, answer)
	if *granted {
		t.ballot.granted++
	}
	return err
}

func (t *transport) AppendEntries(to raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest,
	answer *raft.AppendEntriesResponse) error {
	kind := appendKind
	if request.PrevLogEntry == 0 && len(request.Entries) == 0 && request.LeaderCommitIndex == 0 {
		kind = heartbeatKind
	} else if *pipelines {
		t.awaited[to] = request
		defer delete(t.awaited, to)
	}
	return t.callAsLeader(request.Term, to, kind, request, answer)
}

func (t *transport) InstallSnapshot(to raft.ServerID, _ raft.ServerAddress, request *raft.InstallSnapshotRequest,
	answer *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.callAsLeader(request.Term, to, snapshotKind, &installation{*request, rd.Must(io.ReadAll(data))}, answer)
}

func (t *transport) TimeoutNow(to raft.ServerID, _ raft.ServerAddress, request *raft.TimeoutNowRequest,
	answer *raft.TimeoutNowResponse) error {
	return t.call(to, timeoutKind, request, answer)
}

// callAsLeader gives a former leader no answers. Unless it was held, a select decides whether it sends at all.
func (t *transport) callAsLeader(term uint64, to raft.ServerID, kind string, request, answer any) error {
	if t.server.leads() && term == t.server.node.CurrentTerm() {
		return t.call(to, kind, request, answer)
	}
	if *slowLog && kind != heartbeatKind {
		t.server.host.Send(t.letter(to, kind, request, term))
	}
	return errLost
}

func (t *transport) call(to raft.ServerID, kind string, request, answer any) error {
	host, letter := t.server.host, t.letter(to, kind, request, t.server.node.CurrentTerm())
	if !isAnswered(kind) {
		host.Send(letter)
	} else if wire, ok := host.Call(t.server.role(), letter); ok {
		return json.Unmarshal([]byte(wire), answer)
	}
	return errLost
}

func (t *transport) letter(to raft.ServerID, kind string, request any, term uint64) rd.Sent {
	letter := rd.Sent{To: number(to), Message: encode(kind, t.reads, request), Term: term}
	if !t.server.host.Replaying() {
		letter.Text = requestText(kind, request)
	}
	return letter
}

// isAnswered reports whether the answers to a kind of request matter. Without them, a search is smaller.
func isAnswered(kind string) bool {
	return (kind != timeoutKind || *handOver) && (kind != heartbeatKind || *reads || *lease)
}

// failCalls lets the open calls of some kinds fail, and reports whether there were any.
func (t *transport) failCalls(kinds ...string) bool {
	return t.server.host.FailCalls(func(_ string, call rd.Call) bool {
		return slices.Contains(kinds, kindOf(call.Message))
	})
}

// receive hands a request to the node, and sends its answer.
func (t *transport) receive(in rd.Input) {
	kind, request, answers := kindOf(in.Message), decode(in.Message), make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: answers}
	if install, ok := request.(*installation); ok {
		rpc.Command, rpc.Reader = &install.InstallSnapshotRequest, strings.NewReader(string(install.State))
	}
	if kind == snapshotKind && t.server.machine.applying != nil {
		return // The main loop would wait for the state machine, and take no further input. So the request is lost.
	}
	if *fastPath && kind == heartbeatKind {
		t.fastPath(rpc)
	} else {
		t.requests <- rpc
	}
	answer := <-answers
	if answer.Error != nil && t.server.stores.lastError != "" {
		return // the call fails
	}
	rd.Check(answer.Error) // no request is damaged
	if preVote, ok := answer.Response.(*raft.RequestPreVoteResponse); ok && !preVote.Granted {
		t.server.checkPreVote(request.(*raft.RequestPreVoteRequest))
	}
	if host := t.server.host; isAnswered(kind) && !host.Replaying() {
		trim(request, answer.Response)
		host.Send(rd.Sent{To: in.From, Message: rd.JSON(answer.Response), Answers: in.Message,
			Term: t.server.node.CurrentTerm(), Text: answerText(kind, request, answer.Response)})
	}
}
