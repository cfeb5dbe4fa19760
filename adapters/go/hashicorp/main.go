// A driver for hashicorp/raft: a whole node with its goroutines and timers, in virtual time.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	rd "raftdriver"
)

const timeout = 1000 * time.Hour // only the input for an election timeout waits so long
const longestBackoff = 11 * time.Second

var (
	version    = "(version unknown)" // the linker sets it
	reads      = flag.Bool("reads", false, "answer reads after VerifyLeader, once an entry of the term is applied")
	wholeSteps = flag.Bool("whole-steps", false, "do not crash between the writes of one step")
	forgetVote = flag.Bool("forget-vote", false, "a host's mistake: lose the vote at a restart")
	errLost    = errors.New("lost")
)

func main() {
	flag.Parse()
	name := strings.Join(append([]string{"hashicorp/raft", version}, os.Args[1:]...), " ")
	limits := []string{"no pipeline, pre-vote, snapshots or changes of members",
		"calls fail when their role or term ends", "transfers only to a server with the whole log"}
	if !*reads {
		limits = append(limits, "no reads")
	}
	rd.ServeInBubble(rd.Driver{Name: name, Limits: limits, Start: start, WholeSteps: *wholeSteps, MostStarts: 1e6})
}

// server is the transport, the stores and the state machine of a node.
type server struct {
	raft.Transport // nil: only snapshots need the methods that are missing below
	raft.FSM
	host     *rd.Host
	node     *raft.Raft
	requests chan raft.RPC
	commands []string
	votes    int             // the node counts them in a local variable
	reads    map[uint64]bool // those that wait for VerifyLeader
}

func start(host *rd.Host) rd.Server {
	s := &server{host: host, requests: make(chan raft.RPC), reads: map[uint64]bool{}}
	c, snapshots := raft.DefaultConfig(), raft.NewDiscardSnapshotStore()
	c.LocalID, c.Logger, c.SnapshotInterval = member(host.ID).ID, hclog.NewNullLogger(), 100*timeout
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = timeout, timeout, timeout, timeout
	if len(s.log()) == 0 {
		var members raft.Configuration
		for _, id := range host.Servers {
			members.Servers = append(members.Servers, member(id))
		}
		rd.Check(raft.BootstrapCluster(c, s, s, snapshots, s, members))
	} else if *forgetVote {
		host.Store("LastVoteTerm", uint64(0))
	}
	s.node = rd.Must(raft.NewRaft(c, s, s, s, snapshots, s))
	return s
}

func (s *server) Step(in rd.Input) {
	switch term := s.term(); in.Kind {
	case rd.Receive:
		s.receive(in)
	case rd.ElectionTimeout:
		s.host.PassTime(4*timeout, func() bool { return s.term() > term })
	case rd.Heartbeat: // The timers are random. These channels wake the same code.
		for _, follower := range s.leader("replState").Seq2() {
			wake(rd.Field(follower, "triggerCh"))
			wake(rd.Field(follower, "notifyCh"))
		}
	case rd.CheckQuorum: // the lease runs out
		wake(s.leader("stepDown"))
	case rd.Propose:
		s.node.Apply([]byte(in.Command), 0)
	case rd.Read:
		go s.read(in.ID)
	case rd.Transfer: // while a follower catches up, a select decides by chance
		if to := member(in.To); s.View().Followers[in.To].Next > s.node.LastIndex() {
			s.node.LeadershipTransferToServer(to.ID, to.Address)
		}
	}
	rd.Rest()
	role := s.role()
	s.host.FailCalls(func(madeAs string, _ rd.Call) bool { return madeAs != role })
	if s.node.State() == raft.Leader {
		time.Sleep(longestBackoff)
	}
}

// wake does nothing if the goroutine is busy: its timer does not run then.
func wake(channel reflect.Value) {
	if channel.TrySend(reflect.ValueOf(struct{}{})) {
		channel.TryRecv()
	}
}

func (s *server) read(id uint64) {
	s.reads[id] = true
	defer delete(s.reads, id)
	applied := s.node.AppliedIndex()
	if *reads && applied > 0 && s.log()[applied-1].Term == s.term() && s.node.VerifyLeader().Error() == nil {
		s.host.AnswerRead(id, s.node.AppliedIndex())
	} else {
		s.host.RefuseRead(id)
	}
}

func (s *server) View() rd.View {
	view := rd.View{
		Term: s.term(), Role: rd.Role(strings.ToLower(s.node.State().String())), Leader: number(s.node.Leader()),
		Log: s.entries(s.log()), Commit: rd.Field(s.node, "raftState", "commitIndex").Uint(), Applied: s.node.AppliedIndex(),
		Commands: s.commands, Followers: map[uint64]rd.Progress{}, More: map[string]string{},
	}
	candidate := number(rd.Load[[]byte](s.host, "LastVoteCand"))
	voted := rd.Load[uint64](s.host, "LastVoteTerm") == view.Term
	if voted {
		view.VotedFor = candidate
	}
	// The candidate of an older term counts again if a crash tears the next vote.
	view.Disk = fmt.Sprintf("T%d %v voted %t, last for %d", view.Term, view.Log, voted, candidate)
	if view.Role == rd.Candidate {
		view.More["votes"] = strconv.Itoa(s.votes)
		view.More["transfer"] = rd.Text(rd.Field(s.node, "candidateFromLeadershipTransfer"))
	}
	for id, follower := range s.leader("replState").Seq2() {
		match := rd.Field(s.leader("commitment"), "matchIndexes").MapIndex(id).Uint()
		view.Followers[number(id.String())] = rd.Progress{Match: match, Next: rd.Field(follower, "nextIndex").Uint()}
		for _, name := range []string{"triggerCh", "notifyCh", "notify"} {
			if waiting := rd.Field(follower, name).Len(); waiting > 0 {
				view.More["n"+id.String()+" "+name] = strconv.Itoa(waiting)
			}
		}
	}
	if len(s.reads) > 0 {
		view.More["reads"] = rd.Text(s.reads)
	}
	return view
}

func (s *server) entries(log []*raft.Log) (shown []rd.Entry) {
	for _, e := range log {
		if e.Type == raft.LogConfiguration {
			shown = append(shown, rd.Entry{Term: e.Term, Voters: s.host.Servers})
		} else {
			shown = append(shown, rd.Entry{Term: e.Term, Command: string(e.Data)})
		}
	}
	return shown
}

func (s *server) Stop()                             { s.node.Shutdown() }
func (s *server) Apply(e *raft.Log) any             { s.commands = append(s.commands, string(e.Data)); return nil }
func (s *server) term() uint64                      { return rd.Load[uint64](s.host, "CurrentTerm") }
func (s *server) role() string                      { return fmt.Sprint(s.node.State(), s.term()) }
func (s *server) leader(field string) reflect.Value { return rd.Field(s.node, "leaderState", field) }

func member(id uint64) raft.Server {
	return raft.Server{ID: raft.ServerID(fmt.Sprint(id)), Address: raft.ServerAddress(fmt.Sprint(id))}
}

func number[T ~string | ~[]byte](name T) uint64 {
	return rd.Must(strconv.ParseUint("0"+string(name), 10, 64))
}

// The stores. Each call is one write.

func (s *server) Set(key, value []byte) error          { s.host.Store(string(key), value); return nil }
func (s *server) SetUint64(key []byte, n uint64) error { s.host.Store(string(key), n); return nil }
func (s *server) Get(key []byte) ([]byte, error)       { return rd.Load[[]byte](s.host, string(key)), nil }
func (s *server) GetUint64(key []byte) (uint64, error) {
	return rd.Load[uint64](s.host, string(key)), nil
}
func (s *server) log() []*raft.Log                 { return rd.Load[[]*raft.Log](s.host, "log") }
func (s *server) FirstIndex() (uint64, error)      { return min(1, uint64(len(s.log()))), nil }
func (s *server) LastIndex() (uint64, error)       { return uint64(len(s.log())), nil }
func (s *server) StoreLog(e *raft.Log) error       { return s.StoreLogs([]*raft.Log{e}) }
func (s *server) DeleteRange(from, _ uint64) error { s.host.Store("log", s.log()[:from-1]); return nil }

func (s *server) StoreLogs(entries []*raft.Log) error {
	s.host.Store("log", slices.Concat(s.log(), entries))
	return nil
}

func (s *server) GetLog(index uint64, e *raft.Log) error {
	if index == 0 || index > uint64(len(s.log())) {
		return raft.ErrLogNotFound
	}
	*e = *s.log()[index-1]
	e.AppendedAt = time.Time{} // only metrics read it, and no two messages would be equal
	return nil
}

// The transport. A request is a word for its type, and JSON.

func (s *server) Consumer() <-chan raft.RPC                               { return s.requests }
func (s *server) LocalAddr() raft.ServerAddress                           { return member(s.host.ID).Address }
func (s *server) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (s *server) DecodePeer(a []byte) raft.ServerAddress                  { return raft.ServerAddress(a) }
func (s *server) SetHeartbeatHandler(func(raft.RPC))                      {}

func (s *server) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (s *server) RequestVote(to raft.ServerID, _ raft.ServerAddress, r *raft.RequestVoteRequest,
	answer *raft.RequestVoteResponse) error {
	s.votes = 1 // all calls of an election begin before any ends
	text := fmt.Sprintf("vote? t%d log %d@%d", r.Term, r.LastLogIndex, r.LastLogTerm)
	if r.LeadershipTransfer {
		text += " transfer"
	}
	err := s.call(to, text, r, answer)
	if answer.Granted {
		s.votes++
	}
	return err
}

func (s *server) AppendEntries(to raft.ServerID, _ raft.ServerAddress, r *raft.AppendEntriesRequest,
	answer *raft.AppendEntriesResponse) error {
	if s.node.State() != raft.Leader || r.Term != s.term() {
		return errLost // a select decides by chance whether a former leader sends once more
	} else if r.PrevLogEntry == 0 && len(r.Entries) == 0 {
		return s.call(to, fmt.Sprint("heartbeat t", r.Term), r, answer)
	}
	return s.call(to, fmt.Sprintf("append t%d %d@%d+%v c%d",
		r.Term, r.PrevLogEntry, r.PrevLogTerm, s.entries(r.Entries), r.LeaderCommitIndex), r, answer)
}

func (s *server) TimeoutNow(to raft.ServerID, _ raft.ServerAddress, r *raft.TimeoutNowRequest,
	answer *raft.TimeoutNowResponse) error {
	return s.call(to, "timeout now", r, answer)
}

// answered reports whether a type of request gets answers. Those to heartbeats matter only to reads.
func answered(word string) bool { return word != "timeout" && (word != "heartbeat" || *reads) }

func (s *server) call(to raft.ServerID, text string, request, answer any) error {
	word, _, _ := strings.Cut(text, " ")
	sent := rd.Sent{To: number(to), Message: word + " " + rd.JSON(request), Term: s.term(), Text: text}
	if !answered(word) {
		s.host.Send(sent)
	} else if wire, ok := s.host.Call(s.role(), sent); ok {
		return json.Unmarshal([]byte(wire), answer)
	}
	return errLost
}

func (s *server) receive(in rd.Input) {
	word, wire, _ := strings.Cut(in.Message, " ")
	answers := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: &raft.AppendEntriesRequest{}, RespChan: answers}
	if word == "vote?" {
		rpc.Command = &raft.RequestVoteRequest{}
	} else if word == "timeout" {
		rpc.Command = &raft.TimeoutNowRequest{}
	}
	rd.Check(json.Unmarshal([]byte(wire), rpc.Command))
	s.requests <- rpc
	answer, text := <-answers, "vote"
	rd.Check(answer.Error)
	switch a := answer.Response.(type) {
	case *raft.RequestVoteResponse:
		if !a.Granted {
			text = "no vote"
		}
	case *raft.AppendEntriesResponse:
		// The leader reads LastLog only in a refusal of its own term. Equal answers keep the search small.
		if r := rpc.Command.(*raft.AppendEntriesRequest); a.Success && word == "heartbeat" {
			text, a.LastLog = "ack heartbeat", 0
		} else if a.Success {
			text, a.LastLog = fmt.Sprint("ack ", r.PrevLogEntry+uint64(len(r.Entries))), 0
		} else if a.Term > r.Term {
			text, a.LastLog = "stale, now", 0
		} else {
			text = fmt.Sprintf("no %d, log ends at %d", r.PrevLogEntry, a.LastLog)
		}
	}
	if answered(word) && !s.host.Replaying() {
		s.host.Send(rd.Sent{To: in.From, Message: rd.JSON(answer.Response), Answers: in.Message,
			Term: s.term(), Text: fmt.Sprint(text, " t", s.term())})
	}
}
