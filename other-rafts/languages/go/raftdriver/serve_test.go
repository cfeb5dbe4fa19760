//go:build go1.27

package raftdriver_test

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	rd "raftdriver"
)

// The tests start their own program as a driver of puppets.
func TestMain(m *testing.M) {
	driver := rd.Driver{Name: "puppet", Start: func(host *rd.Host) rd.Server { return &puppet{host: host} }}
	switch os.Getenv("PUPPET") {
	case "plain":
		rd.Serve(driver)
	case "whole steps":
		driver.WholeSteps = true
		rd.Serve(driver)
	case "two calls":
		driver.OpenCalls = 2
		rd.ServeInBubble(driver)
	case "clock":
		driver.Offers.Clock.ElectionTimeout = 300
		rd.ServeInBubble(driver)
	case "clock without time":
		driver.Offers.Clock.ElectionTimeout = 300
		rd.Serve(driver)
	case "bubble":
		rd.ServeInBubble(driver)
	}
	m.Run()
}

// puppet does what the proposed commands say, and shows what it has seen as its state machine.
type puppet struct {
	host *rd.Host
	lock sync.Mutex
	seen []string
}

var (
	earlyLogger = log.New(os.Stdout, "", 0)
	ticks, runs int // of all puppets of a process
)

func (p *puppet) View() rd.View { return rd.View{Commands: p.seen} }
func (p *puppet) Stop()         { p.host.Store("stopped", true) }
func (p *puppet) see(values ...any) {
	p.seen = append(p.seen, strings.TrimSpace(fmt.Sprintln(values...)))
}

func (p *puppet) Step(in rd.Input) {
	for command := range strings.SplitSeq(in.Command, ", ") {
		verb, word, _ := strings.Cut(command, " ")
		p.obey(verb, word)
	}
}

func (p *puppet) obey(verb, word string) {
	message := rd.Sent{To: 2, Message: word}
	switch verb {
	case "see":
		p.see(word)
	case "send":
		p.host.Send(message)
	case "bytes":
		p.obey("send", "\xff")
	case "store":
		p.host.Store(word[:1], word[1:])
	case "load":
		p.see(rd.Load[string](p.host, word))
	case "print":
		earlyLogger.Println(word)
	case "panic":
		panic(word)
	case "call":
		go func() { p.see(p.host.Call("method", message)) }()
	case "insist":
		go func() {
			for ok := false; !ok; {
				_, ok = p.host.Call("method", message)
			}
		}()
	case "tick":
		go func() {
			for range time.Tick(time.Minute) {
				ticks++
				p.host.Send(message)
			}
		}()
	case "wait":
		began := time.Now()
		sent := p.host.PassTime(time.Hour, func() bool { return p.host.Sends() > 0 })
		p.see(sent, time.Since(began), ticks)
	case "await":
		go func() {
			p.host.AwaitJob("write " + word)
			p.see(word)
		}()
	case "alarm":
		began := time.Now()
		time.AfterFunc(20*time.Millisecond, func() { p.host.Job("write", func() { p.see(time.Since(began)) }) })
	case "lock":
		go p.callWithLock()
	case "block":
		make(chan int) <- 1
	case "spin":
		go spin()
	case "stall":
		if runs++; runs == 1 {
			for began := realTime(); realTime()-began < 20*time.Millisecond; {
			}
		}
		p.see(runs > 1)
	}
}

func (p *puppet) callWithLock() {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.host.Call("method", rd.Sent{To: 2, Message: "locked"})
}

func spin() {
	for {
	}
}

func realTime() time.Duration {
	var now syscall.Timeval
	if err := syscall.Gettimeofday(&now); err != nil {
		panic(err)
	}
	return time.Duration(now.Nano())
}

// next returns a request. An input is JSON, or commands for the puppet.
func next(inputs ...string) string {
	for i, input := range inputs {
		if !json.Valid([]byte(input)) {
			inputs[i] = fmt.Sprintf(`{"input":"propose","command":%q}`, input)
		}
	}
	return `{"inputs":[` + strings.Join(inputs, ",") + "]}\n"
}

func first(inputs ...string) string {
	return `{"start":{"id":1,"servers":[1,2]},` + next(inputs...)[1:]
}

// expect looks for texts in the last line of a driver, or in its standard error if it fails.
func expect(t *testing.T, mode, requests string, texts ...string) {
	t.Helper()
	driver := exec.CommandContext(t.Context(), os.Args[0])
	driver.Env = append(os.Environ(), "PUPPET="+mode)
	driver.Stdin = strings.NewReader(requests)
	out, err := driver.Output()
	var got string
	for got = range strings.Lines(string(out)) {
		if !json.Valid([]byte(got)) {
			t.Errorf("the pipe has %q", got)
		}
	}
	if exit, ok := err.(*exec.ExitError); ok {
		got = string(exit.Stderr)
	}
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%s\nis not in\n%s", text, got)
		}
	}
}

const restart = `{"input":"restart"}`

func TestTheGreetingSaysTheLimits(t *testing.T) {
	expect(t, "two calls", "", `{"protocol":1,"name":"puppet"`, "method: 2", `"most_starts":5000`)
	expect(t, "whole steps", "", "no crash between")
}

func TestAServerGoesOnUntilTheNextStart(t *testing.T) {
	expect(t, "plain", first("see a")+first("see b")+next("see c"), `["b","c"]`)
}

func TestTheMessagesOfTheLastInputComeAsASortedSet(t *testing.T) {
	expect(t, "plain", first("send a", "send c, send b, send c"), `[{"to":2,"message":"b"},{"to":2,"message":"c"}]`)
}

func TestAMessageKnowsTheWritesThatChangedTheDiskBeforeIt(t *testing.T) {
	requests := first("store x0", "store x1, store x1, send a, store y1")
	expect(t, "plain", requests, `"after_writes":1}],"writes":2}`)
	expect(t, "whole steps", requests, `"message":"a"}]}`)
}

func TestACrashKeepsAPrefixOfTheWrites(t *testing.T) {
	for writes, disk := range []string{`{"x":"0"}`, `{"x":"1"}`, `{"x":"1" "y":"1"}`, `{"x":"2" "y":"1"}`} {
		crash := fmt.Sprintf(`{"input":"restart","writes":%d}`, writes)
		expect(t, "bubble", first("store x0", "store x1, store y1, store x2")+next(crash), fmt.Sprintf("%q", disk))
	}
}

func TestOnlyTheDiskSurvivesACrash(t *testing.T) {
	expect(t, "bubble", first("see a, store x1, insist q", restart, "load x"), `["1"],"disk":"{\"x\":\"1\"}"}}`)
}

func TestAGoroutineWaitsForItsJobOnlyIfThatIsHeld(t *testing.T) {
	const hold = `{"input":"hold","kind":"write"}`
	expect(t, "bubble", first("await a"), `"commands":["a"]`)
	expect(t, "bubble", first(hold, "await a", "await b", `{"input":"finish","job":"write a"}`), `["a"]`, `["write b"]`)
	expect(t, "bubble", first(hold, "await a", "await b", `{"input":"release"}`), `"commands":["a","b"]`)
}

func TestAWaitRunsTheTimersOfABubbleAndTheirJobs(t *testing.T) {
	const wait = `{"input":"wait","ms":15}`
	expect(t, "clock", first("see a, alarm", wait), `"commands":["a"]`, `"host":{"timer":15}`)
	expect(t, "clock", first("alarm", wait, wait), `"commands":["20ms"]`)
	expect(t, "clock without time", first(), "Offers.Clock needs ServeInBubble")
}

func TestPrintsStayOffThePipe(t *testing.T) {
	expect(t, "plain", first("print hello"), `{"view"`)
	expect(t, "bubble", first("print hello"), `{"view"`)
}

func TestAPanicIsAnAnswerWithItsPlace(t *testing.T) {
	for _, mode := range []string{"plain", "bubble"} {
		expect(t, mode, first("panic oh", restart), `{"panic":"oh\n  in raftdriver_test.(*puppet).obey (serve_test.go:`)
		expect(t, mode, first("panic oh")+first("see a"), `["a"]`)
	}
}

func TestEqualCallsAreOneAndAllGetTheAnswer(t *testing.T) {
	calls := first("call q", "call p", "call q")
	expect(t, "bubble", calls, `"calls":[{"to":2,"message":"p"},{"to":2,"message":"q"}]`)
	expect(t, "bubble", calls+next(`{"input":"receive","from":2,"message":"a","answers":"q"}`),
		`["a true","a true"]`, `"calls":[{"to":2,"message":"p"}]`)
}

func TestACallCanFail(t *testing.T) {
	expect(t, "bubble", first("call q", `{"input":"fail","to":2,"message":"q"}`), `["false"],"disk":"{}"}}`)
}

func TestTheOldestCallFailsAtTheLimit(t *testing.T) {
	expect(t, "two calls", first("call r", "call q", "call p"),
		`["false"]`, `"ages of calls":"[0 1]"`, `"calls":[{"to":2,"message":"p"},{"to":2,"message":"q"}]`)
}

func TestCallsThatAreTriedAgainAtOnceComeToRestAtTheLimit(t *testing.T) {
	expect(t, "two calls", first("insist p", "insist q", "insist r"), `"ages of calls":"[0 2 1]"`)
}

func TestTimePassesOnlyUntilSomethingHappens(t *testing.T) {
	expect(t, "bubble", first("tick a")+next("wait"), `["true 1m0s `)
}

func TestTheClockOfACrashedServerStands(t *testing.T) {
	expect(t, "bubble", first("tick a", restart, "wait"), `["false 1h0m0s 0"]`)
}

func TestARunThatMayHaveBeenPreemptedIsDoneAgain(t *testing.T) {
	expect(t, "bubble", first("see a")+next("stall"), `["a","true"]`)
}

func TestALockThatIsHeldDuringACallIsReportedWithBothPlaces(t *testing.T) {
	const place = " in raftdriver_test.(*puppet).callWithLock (serve_test.go:"
	expect(t, "bubble", first("tick a")+first("lock", "lock"),
		"fatal error: the server does not come to rest\n  waits for a lock"+place, "waits for an answer"+place)
}

func TestAStepThatWaitsForEverIsReported(t *testing.T) {
	expect(t, "bubble", first("block"), "waits to send on a channel in raftdriver_test.(*puppet).obey")
}

func TestALoopWithoutAPauseIsReported(t *testing.T) {
	expect(t, "bubble", first("spin"), "keeps running in raftdriver_test.spin (serve_test.go)")
}

func TestRequestsMayHaveAnyLayoutAndContent(t *testing.T) {
	expect(t, "plain", `{"inputs":[{"command":"see a"}, {"command":"see b"}], "start":{"id":1}}`, `["a","b"]`)
	expect(t, "plain", first(`see },{"input":`, `see "inputs":[]}`), `["},{\"input\":","\"inputs\":[]}"]`)
}

func TestABadRequestIsRefusedByItsLine(t *testing.T) {
	expect(t, "plain", first()+`{"inputs":[{"input":7}]}`, "raftdriver: line 2 is not a valid")
	expect(t, "plain", next(), "raftdriver: line 1: there is no server")
}

func TestAMessageThatJSONWouldChangeIsRefused(t *testing.T) {
	expect(t, "plain", first("bytes"), "is not UTF-8")
}
