package harness

import (
	"bytes"
	"fmt"
	"slices"
	"time"
)

// Step is a step of a run. It names a server by its role, so that it fits whoever wins an election.
type Step struct {
	Do    string `json:"do"`
	At    string `json:"at"` // "leader", "follower", "apart" (the last one that was cut off) or "all"
	Clerk int    `json:"clerk"`
	Op    string `json:"op"` // "Get", "Put", "Append", "StalePut", "GetMissing" or "PutMissing"
	N     int    `json:"n"`  // milliseconds, or calls
}

const (
	// longestWait is how long a step waits for what it is meant to bring about.
	longestWait = 5 * time.Second
	// slack is the factor by which the course's tester lets the state of Raft exceed maxraftstate.
	slack = 8
)

// take takes a step, and reports whether it has had its effect.
func (w *world) take(step Step) bool {
	s := w.find(step.At)
	if s == nil {
		return false
	}
	switch c := w.clerks[step.Clerk]; step.Do {
	case "call":
		return w.call(c, step.Op, key, 0)
	case "begin":
		return w.begin(c, step.Op, key, 0)
	case "send", "break", "lose-reply", "delay-reply", "delay-request":
		return w.send(c, step, s)
	case "cut":
		w.note("%s is cut off from the other servers", s.name())
		w.links[s.me], w.apart = cutOff, s.me
	case "deafen":
		w.note("%s receives no Raft messages", s.name())
		w.links[s.me], w.apart = deaf, s.me
	case "lossy":
		w.note("the network loses and delays messages")
		w.lossy = true
	case "heal":
		w.heal()
	case "release":
		w.release()
	case "rejoin":
		return w.rejoin(s)
	case "elect":
		return w.elect(s)
	case "crash":
		w.crash(s, step.At == "all")
	case "snapshot":
		return w.snapshot()
	case "grow":
		w.grow(step.N)
	case "pause":
		w.sleep(time.Duration(step.N) * time.Millisecond)
	case "finish":
		w.finish()
	default:
		panic("unknown step " + step.Do)
	}
	return true
}

func (s *server) name() string {
	if s.leads {
		return fmt.Sprintf("leader S%d", s.me)
	}
	return fmt.Sprintf("S%d", s.me)
}

// leader returns the connected server that leads, unless a connected one has a higher term.
func (w *world) leader() (leader *server) {
	term := 0
	for _, s := range w.servers {
		if w.links[s.me] == connected && (s.term > term || (s.term == term && s.leads)) {
			leader, term = s, s.term
		}
	}
	if leader == nil || !leader.leads {
		return nil
	}
	return leader
}

func (w *world) awaitLeader() bool {
	return w.until(longestWait, func() bool { return w.leader() != nil })
}

// find returns the server with a role, and waits for a leader if that takes one.
func (w *world) find(role string) *server {
	if role != "leader" && role != "follower" {
		return w.servers[w.apart]
	} else if !w.awaitLeader() {
		return nil
	}
	for i := range w.Servers {
		s := w.servers[(w.leader().me+i)%w.Servers]
		if w.links[s.me] == connected && (i == 0) == (role == "leader") {
			return s
		}
	}
	return nil
}

// call makes a call at the connected servers, and waits for its answer.
func (w *world) call(c *clerk, op, key string, padding int) bool {
	return w.awaitLeader() && w.begin(c, op, key, padding) && w.until(longestWait, c.isIdle)
}

// send makes a call at one server, and waits until the trouble has struck it.
func (w *world) send(c *clerk, step Step, s *server) bool {
	if !w.begin(c, step.Op, key, 0) {
		return false
	}
	t := &trouble{what: step.Do, target: s.me, value: c.pending.Value, released: make(chan struct{})}
	c.trouble, c.handled = t, false
	isEarly := step.Do == "send" || step.Do == "delay-request"
	w.until(longestWait, func() bool { return c.handled || (isEarly && t.struck) || c.isIdle() })
	if step.Do == "send" && t.struck {
		w.note("the request of C%d goes to S%d", c.number, s.me)
	}
	return t.struck
}

func (c *clerk) release() {
	if c.trouble != nil {
		close(c.trouble.released)
		c.trouble = nil
	}
}

// release ends the troubles of all clerks.
func (w *world) release() {
	for _, c := range w.clerks {
		if c.trouble.isolates() && !c.isIdle() {
			w.note("C%d is reconnected", c.number)
		}
		c.release()
	}
}

func (w *world) heal() {
	if w.lossy || slices.Max(w.links) != connected {
		w.note("the network heals")
	}
	w.lossy = false
	clear(w.links)
}

// rejoin heals the network at the moment at which the leader calls the server that is apart. Delayed requests reach
// that one just before. So however short its timeouts are, they still wait when it learns what it has missed.
func (w *world) rejoin(leader *server) bool {
	before := w.sent[leader.me][w.apart]
	isInTime := w.until(longestWait, func() bool { return w.sent[leader.me][w.apart] > before })
	for _, c := range w.clerks {
		if t := c.trouble; t != nil && t.what == "delay-request" && t.struck {
			w.note("the request of C%d reaches %s", c.number, w.servers[t.target].name())
			c.release()
			c.trouble = &trouble{what: "send", target: t.target, struck: true, released: make(chan struct{})}
		}
	}
	w.heal()
	w.sleep(2 * time.Millisecond)
	return isInTime
}

// elect loses the requests of all other servers until one leads. If its log is too short, it gets time to catch up.
func (w *world) elect(s *server) bool {
	leads := func() bool { return w.leader() == s }
	for attempt := 0; attempt < 3 && !leads(); attempt++ {
		if attempt > 0 && w.awaitLeader() {
			w.sleep(time.Second / 2)
		}
		term := s.term
		w.favoured = s
		w.until(longestWait, func() bool { return leads() || s.term > term+3 })
		w.favoured = nil
	}
	return leads()
}

func (w *world) crash(one *server, all bool) {
	servers := []*server{one}
	if all {
		servers = slices.Clone(w.servers)
		w.note("all servers crash and restart")
	} else {
		w.note("%s crashes and restarts", one.name())
	}
	for _, s := range servers {
		s.leads = false
		close(s.crashed)
	}
	for _, s := range servers {
		w.boot(s.me)
	}
}

// snapshot writes large values to the other key until the leader has a new snapshot, and waits for the followers'.
func (w *world) snapshot() bool {
	const mostCalls, padding = 60, 300
	var before [][]byte
	for _, s := range w.servers {
		before = append(before, s.disk.ReadSnapshot())
	}
	isNew := func(s *server) bool { return s != nil && !bytes.Equal(s.disk.ReadSnapshot(), before[s.me]) }
	lacksOne := func(s *server) bool { return w.links[s.me] == connected && !isNew(s) }
	for calls := 0; !isNew(w.leader()); calls++ {
		if w.MaxRaftState < 0 || calls == mostCalls || !w.call(w.clerks[filler], "Put", otherKey, padding) {
			return false
		}
		if calls > 2 {
			w.sleep(30 * time.Millisecond) // some services look at the size from time to time
		}
	}
	w.until(300*time.Millisecond, func() bool { return !slices.ContainsFunc(w.servers, lacksOne) })
	w.note("other calls fill the log: snapshots")
	return true
}

// grow makes many small calls, and then compares the state of Raft with maxraftstate, as the course's tester does.
func (w *world) grow(calls int) {
	w.note("%d calls to another key", calls)
	for i := 0; i < calls && w.failure == nil; i++ {
		if op := []string{"Put", "Get"}[i%2]; !w.call(w.clerks[filler], op, otherKey, 0) {
			w.begin(w.clerks[filler], op, otherKey, 0) // unless it is under way
			w.finish()
		}
	}
	isTooLarge := func(s *server) bool { return s.disk.RaftStateSize() > slack*w.MaxRaftState }
	w.until(longestWait, func() bool { return w.MaxRaftState < 0 || !slices.ContainsFunc(w.servers, isTooLarge) })
	hasSnapshots := slices.ContainsFunc(w.servers, func(s *server) bool { return len(s.disk.ReadSnapshot()) > 0 })
	if hasSnapshots {
		w.tell(event{Kind: "can", Text: "snapshot"})
	}
	if i := slices.IndexFunc(w.servers, isTooLarge); i >= 0 && hasSnapshots {
		const text = "After %d calls and %v idle, the Raft state of S%d is %d bytes. maxraftstate is %d, and the " +
			"course's tester allows %d times that."
		size := w.servers[i].disk.RaftStateSize()
		w.broken("log-is-trimmed", fmt.Sprintf(text, calls, longestWait, i, size, w.MaxRaftState, slack))
	}
}

// finish heals the network, and waits for all calls. The lab lets a server notice by a later command that a call's
// entry is gone. So if the calls do not end by themselves, one more clerk keeps calling.
func (w *world) finish() {
	w.heal()
	w.release()
	open := slices.DeleteFunc(slices.Clone(w.history), func(it *call) bool { return it.answer.Kind != "" })
	isOpen := func(it *call) bool { return it.answer.Kind == "" }
	haveEnded := func() bool { return !slices.ContainsFunc(open, isOpen) }
	end := time.Now().Add(w.patience)
	for wait := 3 * time.Second; !w.until(wait, haveEnded) && w.failure == nil; wait = 200 * time.Millisecond {
		if time.Now().After(end) {
			it := open[slices.IndexFunc(open, isOpen)]
			const text = "The %s of C%d has not returned %v after the network healed."
			w.broken("calls-end", fmt.Sprintf(text, it.Op, it.Clerk, w.patience))
		} else {
			w.begin(w.clerks[nudger], "Put", otherKey, 0)
		}
	}
}
