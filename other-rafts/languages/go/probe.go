// Probe is the server of ../vectors.txt.
package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	rd "driver/raftdriver"
)

type probe struct {
	host   *rd.Host
	seen   []string
	isFull bool
	timer  uint64
	alarm  func()
}

func start(host *rd.Host) rd.Server {
	verb := "start"
	if host.IsJoiner() {
		verb = "join"
	}
	p := &probe{host: host, seen: []string{fmt.Sprintf("%s %d of %d", verb, host.ID, len(host.Servers))}}
	switch rd.Load[string](host, "b") {
	case "greet":
		p.obey(1, "send 1 back")
	case "load":
		p.obey(1, "job write 0 try load send 1 loaded")
	}
	return p
}

func (p *probe) Timer() uint64 { return p.timer }

func (p *probe) Wait(ms uint64) {
	p.seen = append(p.seen, fmt.Sprint("wait ", ms))
	if p.timer > 0 {
		if p.timer -= ms; p.timer == 0 {
			p.alarm()
		}
	}
}

func (p *probe) Step(in rd.Input) {
	seen := string(in.Kind)
	switch in.Kind {
	case rd.Receive:
		for order := range strings.SplitSeq(in.Message, ";") {
			p.obey(in.From, order)
		}
		return
	case rd.Propose:
		seen += " " + in.Command
	case rd.Read:
		seen += fmt.Sprint(" ", in.ID)
	case rd.Transfer, rd.Disconnect:
		seen += fmt.Sprint(" ", in.To)
	case rd.ChangeMembers:
		seen += " " + strings.NewReplacer("[", "", "]", "", " ", "").Replace(fmt.Sprint(in.Voters, "+", in.Learners))
	}
	p.seen = append(p.seen, seen)
}

func (p *probe) obey(from uint64, order string) {
	words := strings.Split(order, " ")
	number := func(place int) uint64 { return rd.Must(strconv.ParseUint(words[place], 10, 64)) }
	rest := func(place int) func() { return func() { p.obey(from, strings.Join(words[place:], " ")) } }
	switch words[0] {
	case "job":
		p.host.Job(words[1]+" "+words[2], rest(3))
	case "anyjob":
		p.host.JobInAnyOrder(words[1]+" "+words[2], rest(3))
	case "try":
		if !p.host.Fails(words[1]) {
			rest(2)()
		}
	case "timer":
		p.timer, p.alarm = number(1), rest(2)
	case "done":
		p.host.Done(words[1])
	case "refused":
		p.host.Refused(words[1])
	case "unknown":
		p.host.Unknown(words[1])
	case "store":
		p.host.Store(words[1], words[2])
	case "send":
		p.host.Send(rd.Sent{To: number(1), Message: words[2]})
	case "answer":
		p.host.Send(rd.Sent{To: from, Message: words[1], Term: 7, Text: "in words", Answers: order})
	case "read":
		p.host.AnswerRead(number(1), number(2))
	case "refuse":
		p.host.RefuseRead(number(1))
	case "broken":
		p.host.BrokenCheck(words[1], words[2])
	case "print":
		fmt.Println(words[1])
	case "panic":
		panic(words[1])
	case "assert":
		rd.Check(fmt.Errorf("Go has no %s", order))
	case "full":
		p.isFull = true
	}
}

func (p *probe) View() rd.View {
	if !p.isFull {
		more := map[string]string{"a": rd.Load[string](p.host, "a"), "b": rd.Load[string](p.host, "b")}
		return rd.View{Commands: p.seen, More: more}
	}
	change := rd.Entry{Term: 3, Voters: []uint64{1, 2}, OldVoters: []uint64{1}, Learners: []uint64{3}, WhenApplied: true}
	view := rd.View{
		Term: 3, VotedFor: 2, Role: rd.Leader, Leader: 2, Snapshot: rd.Position{Index: 4, Term: 1},
		Log:    []rd.Entry{{Term: 2}, {Term: 2, Command: "a"}, change},
		Commit: 6, Applied: 5, Commands: []string{"z"}, Followers: map[uint64]rd.Progress{1: {Match: 6, Next: 8}},
	}
	view.SetSnapshotMembers(rd.Entry{Voters: []uint64{1, 2}, OldVoters: []uint64{1, 2, 3}})
	return view
}

func main() {
	driver := rd.Driver{Name: "probe", Limits: []string{"a limit"}, Start: start}
	if drift := 10; len(os.Args) > 1 {
		driver.Offers = rd.Offers{
			Jobs: []string{"write", "apply"}, Errors: true, Joining: true, Outcomes: true, Retries: true, AnyServer: true,
			LearnersCampaign: true,
			Clock:            rd.Timing{ElectionTimeout: 300, Drift: &drift, Recovery: 20}, Threads: true,
		}
	}
	rd.Serve(driver.Ordered())
}
