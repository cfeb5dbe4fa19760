package harness

import (
	"cmp"
	"fmt"
	"math/rand"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"
)

// Step is a step of a run. One that is not possible is left out, as happens when a mistake has been mended.
type Step struct {
	N      int    `json:"n"`
	Server int    `json:"server"`
	Do     string `json:"do"`
	// A call is known by the other server, its method, the step that has made it, and its place among such calls.
	Peer   int    `json:"peer"`
	Method string `json:"method"`
	SentAt int    `json:"sent_at"`
	Nth    int    `json:"nth"`
}

// call is a call under labrpc's rules: it is handled at most once, and its reply goes to nobody else.
type call struct {
	from, to, sentAt, nth int
	method                string
	args, reply           reflect.Value
	result                chan reflect.Value
	delivered, ended      bool
}

type failure struct {
	Property string `json:"property"`
	Text     string `json:"text"`
}

// application is a command that a server has sent on applyCh.
type application struct {
	server  int
	command any
}

// promise is what Start has returned.
type promise struct{ server, index, term int }

// listener follows a run.
type listener interface {
	begins(Step)
	calls(*call) // in the goroutine of the caller
	ends(Step, *call)
}

// firstCommand is the first command of a run. Each later one is the next number.
const firstCommand = 101

// A run is abandoned if so many calls are under way, or after so many steps.
const (
	mostCalls = 1000
	mostTaken = 30000
)

// cluster takes steps, and checks what the course's tester checks.
type cluster struct {
	Solution
	t        *testing.T
	seed     int64
	listener listener
	servers  []*server
	clocks   []clock
	latest   time.Time // of all clocks
	now      int       // the number of the present step

	mu       sync.Mutex
	calls    []*call
	leaders  map[int]int         // by term
	log      map[int]application // by index
	promises []promise           // by command
	failure  *failure
}

func newCluster(t *testing.T, solution Solution, servers int, seed int64, l listener) *cluster {
	c := &cluster{Solution: solution, t: t, seed: seed, listener: l}
	c.servers, c.clocks = make([]*server, servers), make([]clock, servers)
	c.leaders, c.log = map[int]int{}, map[int]application{}
	rand.Seed(seed) // deprecated, but the only way to repeat the solution's timeouts
	for me := range servers {
		c.boot(me, nil)
	}
	return c
}

func (c *cluster) boot(me int, disk persister) {
	for _, old := range c.calls {
		old.ended = old.ended || old.from == me
	}
	c.clocks[me] = newClock(c.t)
	c.on(me, func() {
		// No two servers start at the same time, because some solutions take it as the seed of their timeouts.
		time.Sleep(max(0, time.Until(c.latest)) + time.Millisecond + time.Duration(c.seed%1000))
		send := func(to int, method string, args reflect.Value) reflect.Value {
			return <-c.open(&call{from: me, to: to, method: shortName(method), args: args})
		}
		c.servers[me] = newServer(c.Solution, me, len(c.servers), disk, send, c)
	})
}

func (c *cluster) open(made *call) chan reflect.Value {
	c.mu.Lock()
	defer c.mu.Unlock()
	made.sentAt, made.result = c.now, make(chan reflect.Value, 1)
	for i := len(c.calls) - 1; i >= 0 && c.calls[i].sentAt == c.now && made.nth == 0; i-- {
		if other := c.calls[i]; other.from == made.from && other.to == made.to && other.method == made.method {
			made.nth = other.nth + 1
		}
	}
	if c.calls = append(c.calls, made); len(c.calls) > mostCalls || c.now > mostTaken {
		c.failure = cmp.Or(c.failure, &failure{abandoned, fmt.Sprintf("The servers flood the network. The last RPC is %s from S%d.", made.method, made.from)})
	}
	c.listener.calls(made)
	return made.result
}

// on does a job in the time of a server, and waits until that is at rest.
func (c *cluster) on(me int, job func()) {
	c.clocks[me].run(func() {
		job()
		c.servers[me].look()
		if now := time.Now(); now.After(c.latest) {
			c.latest = now
		}
	})
	if s := c.servers[me]; s.leads {
		if other, ok := c.leaders[s.term]; ok && other != me {
			c.broken("election-safety", fmt.Sprintf("S%d and S%d are both leader of term %d.", other, me, s.term))
		}
		c.leaders[s.term] = me
	}
}

func (c *cluster) broken(property, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = cmp.Or(c.failure, &failure{property, text})
}

func (c *cluster) applied(server, index int, command any) {
	if first, ok := c.log[index]; !ok {
		c.log[index] = application{server, command}
	} else if !reflect.DeepEqual(first.command, command) {
		const text = "S%d applies %v at index %d, where S%d has applied %v."
		c.broken("state-machine-safety", fmt.Sprintf(text, server, command, index, first.server, first.command))
	}
	if n, ok := command.(int); ok && n >= firstCommand && n < firstCommand+len(c.promises) {
		if p := c.promises[n-firstCommand]; p.index != index {
			const text = "S%d applies %d at index %d, but Start on S%d has returned index %d for it."
			c.broken("start-keeps-promise", fmt.Sprintf(text, server, n, index, p.server, p.index))
		}
	}
}

func (c *cluster) start(s *server) {
	index, term, leads := s.propose(firstCommand + len(c.promises))
	if !leads || (index < 0 && term < 0) { // the second is what the course's skeleton returns
		return
	}
	c.promises = append(c.promises, promise{s.me, index, term})
	if now, _ := s.raft.GetState(); now == s.term && (!s.leads || term != now) {
		const text = "Start on S%d returns term %d and true, but GetState returns %d and %v."
		c.broken("start-keeps-promise", fmt.Sprintf(text, s.me, term, s.term, s.leads))
	}
}

// step returns the step that does something with a call, and whether it is possible.
func (it *call) step(do string) (Step, bool) {
	step := Step{Server: it.from, Do: do, Peer: it.to, Method: it.method, SentAt: it.sentAt, Nth: it.nth}
	if do == "request" {
		step.Server, step.Peer = it.to, it.from
		return step, !it.delivered
	}
	return step, !it.ended && (do == "fail" || it.reply.IsValid())
}

// find returns the call of a step, or else the last one of its kind that was made before.
func (c *cluster) find(want Step) *call {
	for _, it := range slices.Backward(c.calls) {
		step, possible := it.step(want.Do)
		isOlder := cmp.Or(cmp.Compare(it.sentAt, want.SentAt), cmp.Compare(it.nth, want.Nth)) <= 0
		if possible && isOlder && step.Server == want.Server && step.Peer == want.Peer && it.method == want.Method {
			return it
		}
	}
	return nil
}

// take takes a step, unless a property is broken already. A step without a number gets the next one.
func (c *cluster) take(step Step) {
	s, it := c.servers[step.Server], (*call)(nil)
	if step.Method != "" {
		if it = c.find(step); it == nil {
			return
		}
		step.SentAt, step.Nth = it.sentAt, it.nth
	}
	if c.failure != nil || (step.Do == "timeout" && s.leads) || (step.Do == "heartbeat" && !s.leads) {
		return
	}
	c.now = max(step.N, c.now+1)
	step.N = c.now
	c.listener.begins(step)
	switch step.Do {
	case "elect", "agree":
		c.heal(-1, step.Do == "agree")
		return
	case "elect-without", "agree-without":
		c.heal(s.me, step.Do == "agree-without")
		return
	case "crash":
		c.boot(s.me, s.disk)
	default:
		c.on(s.me, func() { c.give(s, step.Do, it) })
	}
	c.listener.ends(step, it)
	c.calls = slices.DeleteFunc(c.calls, func(it *call) bool { return it.delivered && it.ended })
}

func (c *cluster) give(s *server, input string, it *call) {
	if !s.service.paused.Load() {
		time.Sleep(time.Nanosecond) // some solutions order their messages by the time
	}
	switch input {
	case "timeout":
		s.electionTimeout()
	case "heartbeat":
		s.heartbeat()
	case "start":
		s.await("Start", func() { c.start(s) })
	case "request":
		it.delivered = true
		s.receive(it.method, it.args, func(reply reflect.Value) { it.reply = reply })
	case "reply":
		it.ended = true
		it.result <- it.reply
		s.replied(it.method, it.reply)
	case "fail":
		it.delivered, it.ended = true, true
		close(it.result)
	case "snapshot":
		s.await("Snapshot", func() { s.service.do(s.service.takeSnapshot) })
	case "snapshot-next":
		s.service.do(func() { s.service.snapshotNext = true })
	case "pause", "resume":
		s.service.do(func() { s.service.paused.Store(input == "pause") })
	default:
		panic("unknown step " + input)
	}
}

// advance takes those of the steps with a call that are possible.
func (c *cluster) advance(it *call, steps ...string) {
	for _, do := range steps {
		if step, possible := it.step(do); possible {
			c.take(step)
		}
	}
}
