// Driver connects raft.go to the checker: go build && raftcheck hunt ./driver. Put your Raft in its place.
package main

import (
	"encoding/json"
	"fmt"

	rd "driver/raftdriver"
)

// server is a Raft with its disk, its network and its state machine.
type server struct {
	host     *rd.Host
	raft     *Raft
	commands []string
}

// start starts a server from the host's disk, also after a crash.
func start(host *rd.Host) rd.Server {
	s := &server{host: host}
	s.raft = NewRaft(host.ID, host.Servers, rd.Load[Stable](host, "raft"), s)
	return s
}

func (s *server) Save(stable Stable) { s.host.Store("raft", stable) }

func (s *server) Send(to uint64, m Message) {
	if !s.host.Replaying() {
		s.host.Send(rd.Sent{To: to, Message: rd.JSON(m), Term: m.Term, Text: words(m)})
	}
}

func (s *server) Apply(command string) { s.commands = append(s.commands, command) }

func (s *server) Step(in rd.Input) {
	switch in.Kind { // Yours may also have snapshots, reads, transfers and changes of the members.
	case rd.Receive:
		var m Message
		rd.Check(json.Unmarshal([]byte(in.Message), &m))
		s.raft.Receive(in.From, m)
	case rd.ElectionTimeout:
		s.raft.ElectionTimeout()
	case rd.Heartbeat:
		s.raft.Heartbeat()
	case rd.Propose:
		s.raft.Propose(in.Command)
	}
}

func (s *server) View() rd.View {
	r, followers := s.raft, map[uint64]rd.Progress{}
	for peer, next := range r.next {
		followers[peer] = rd.Progress{Match: r.match[peer], Next: next}
	}
	return rd.View{
		Term: r.Term, VotedFor: r.VotedFor, Role: rd.Role(r.role), Log: entries(r.Log),
		Commit: r.commit, Applied: r.commit, Commands: s.commands, Followers: followers,
		// Only a check needs the rest of the state. rd.Fields(r, rd.Named(..)) finds it by itself.
		More: map[string]string{"votes": rd.Text(r.votes)},
	}
}

func entries(log []Entry) (shown []rd.Entry) {
	for _, entry := range log {
		shown = append(shown, rd.Entry{Term: entry.Term, Command: entry.Command})
	}
	return shown
}

// words returns a message as tables show it. A driver works without this.
func words(m Message) string {
	position := rd.Position{Index: m.Index, Term: m.IndexTerm}
	switch m.Kind {
	case "vote?":
		return fmt.Sprintf("vote? t%d log %v", m.Term, position)
	case "append":
		return fmt.Sprintf("append t%d %v+%v c%d", m.Term, position, entries(m.Entries), m.Commit)
	case "ack", "no":
		return fmt.Sprintf("%s %d t%d", m.Kind, m.Index, m.Term)
	}
	return fmt.Sprintf("%s t%d", m.Kind, m.Term)
}

// For a Raft with goroutines and timers, call rd.ServeInBubble instead.
func main() { rd.Serve(rd.Driver{Name: "a small Raft in Go", Start: start}) }
