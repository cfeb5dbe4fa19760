package main

import (
	"encoding/json"
	"time"

	rd "raftdriver"
)

type server struct {
	host *rd.Host
	node *Node
}

func main() {
	rd.ServeInBubble(rd.Driver{Name: "elections", Start: func(host *rd.Host) rd.Server {
		s := &server{host: host}
		s.node = NewNode(host.ID, host.Servers, rd.Load[Ballot](host, "ballot"), s)
		return s
	}})
}

func (s *server) Save(ballot Ballot) { s.host.Store("ballot", ballot) }

func (s *server) Ask(peer uint64, request Ballot) (answer Ballot, ok bool) {
	wire, ok := s.host.Call("vote", rd.Sent{To: peer, Message: rd.JSON(request), Term: request.Term})
	if ok {
		rd.Check(json.Unmarshal([]byte(wire), &answer))
	}
	return answer, ok
}

func (s *server) Step(in rd.Input) {
	switch in.Kind {
	case rd.ElectionTimeout:
		term := s.node.ballot.Term
		s.host.PassTime(time.Second, func() bool { return s.node.ballot.Term > term })
	case rd.Receive:
		var request Ballot
		rd.Check(json.Unmarshal([]byte(in.Message), &request))
		answer := s.node.RequestVote(request)
		s.host.Send(rd.Sent{To: in.From, Message: rd.JSON(answer), Answers: in.Message, Term: answer.Term})
	}
}

func (s *server) View() rd.View {
	n := s.node
	more := rd.Fields(n, rd.Named("env", "id", "servers", "ballot", "role")) // all fields but these
	return rd.View{Term: n.ballot.Term, VotedFor: n.ballot.For, Role: rd.Role(n.role), More: more}
}
