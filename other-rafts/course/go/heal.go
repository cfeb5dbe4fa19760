package harness

import (
	"fmt"
	"math/rand"
	"slices"
	"time"
)

// The times of the course's tester.
const (
	timeToElect = 5 * time.Second
	timeToAgree = 10 * time.Second
	timeToRetry = 2 * time.Second // then it starts a command again
	timeToFail  = 2 * time.Second // a call to a server that is cut off takes so long on average; in labrpc, 3.5 s
)

const healingTick = 10 * time.Millisecond

// The most exchanges between two servers in a tick: in the first second of a healing, and later. A leader that repeats
// a refused request at once would else make the run too long to be judged.
const earlyExchanges, lateExchanges = 12, 2

// heal loses what is under way, and then nothing, except for a server that may stay cut off. All clocks run.
// The servers have to elect a leader, and to apply a new command if they are to agree.
func (c *cluster) heal(cutOff int, agree bool) {
	up := slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return s.me == cutOff })
	for _, s := range up {
		if s.heals = true; s.service.paused.Load() {
			c.take(Step{Server: s.me, Do: "resume"})
		}
	}
	defer func() {
		for _, s := range up {
			s.heals = false
		}
	}()
	c.failCalls(func(*call) bool { return true })
	random := rand.New(rand.NewSource(c.seed))
	oldCommands := firstCommand + len(c.promises)
	isNew := func(command any) bool { n, _ := command.(int); return n >= oldCommands }
	lags := func(s *server) bool { return !slices.ContainsFunc(s.service.commands, isNew) }
	startedIn, elected := 0, false
	for passed := time.Duration(0); c.failure == nil; passed += healingTick {
		// Calls that failed together would keep two candidates that wait for them in step for ever.
		c.failCalls(func(it *call) bool { return it.to == cutOff && random.Intn(int(timeToFail/healingTick)) == 0 })
		// The tester's services all take their snapshots, so a solution may count on the leader's next one.
		if passed%timeToRetry == timeToRetry/2 && slices.ContainsFunc(up, hasSnapshot) {
			for _, s := range up {
				c.take(Step{Server: s.me, Do: "snapshot"})
			}
		}
		if passed < time.Second {
			c.tick(up, earlyExchanges)
		} else {
			c.tick(up, lateExchanges)
		}
		leader, behind := leaderOf(up), slices.IndexFunc(up, lags)
		elected = elected || leader != nil
		switch {
		case elected && (!agree || behind < 0):
			return
		case !elected && passed >= timeToElect:
			c.broken("can-recover", fmt.Sprintf("The network has healed, but %v later there is no leader that all follow.", passed))
		case passed >= timeToAgree:
			c.broken("can-recover", fmt.Sprintf("The network has healed, but %v later S%d has applied no new command.", passed, up[behind].me))
		case leader != nil && (leader.term != startedIn || passed%timeToRetry == 0):
			startedIn = leader.term
			c.take(Step{Server: leader.me, Do: "start"})
		}
	}
}

func hasSnapshot(s *server) bool { return s.service.snapshot > 0 }

func (c *cluster) failCalls(choose func(*call) bool) {
	for _, it := range slices.Clone(c.calls) {
		if choose(it) {
			c.advance(it, "fail")
			it.delivered = true
		}
	}
}

// tick lets a moment pass on some servers, and delivers the messages between them.
func (c *cluster) tick(up []*server, exchanges int) {
	for _, s := range up {
		c.now++
		step, term, led, calls := Step{N: c.now, Server: s.me, Do: "heartbeat"}, s.term, s.leads, len(c.calls)
		c.on(s.me, func() { time.Sleep(healingTick) })
		if s.term > term || s.leads && !led {
			step.Do = "timeout"
		}
		if len(c.calls) > calls || s.leads != led || c.failure != nil {
			c.listener.begins(step)
			c.listener.ends(step, nil)
		}
		for _, peer := range up {
			c.deliver(s.me, peer.me, exchanges)
		}
		if c.failure != nil {
			return
		}
	}
}

// deliver takes the oldest calls between two servers. Its last one is the newest that was there at its beginning, so
// no heartbeat waits behind retries.
func (c *cluster) deliver(from, to, exchanges int) {
	for left, began := exchanges, c.now; left > 0; left-- {
		var due *call
		for _, it := range c.calls {
			_, isAnswered := it.step("reply")
			if it.from == from && it.to == to && (!it.delivered || isAnswered) && (due == nil || (left == 1 && it.sentAt <= began)) {
				due = it
			}
		}
		if due == nil {
			return
		}
		c.advance(due, "request", "reply")
	}
}

// leaderOf returns the leader if all servers are in its term.
func leaderOf(servers []*server) (leader *server) {
	for _, s := range servers {
		if s.term != servers[0].term {
			return nil
		}
		if s.leads {
			leader = s
		}
	}
	return leader
}
