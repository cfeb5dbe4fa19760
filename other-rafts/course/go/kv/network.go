package harness

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"reflect"
	"time"
)

// mostMessages ends a run whose servers call each other without a pause.
const mostMessages = 200_000

// lost is the reply to a call that fails.
var lost reflect.Value

// link is how a server is connected to the other servers. Clerks reach it in any case.
type link int

const (
	connected link = iota
	deaf           // its requests arrive, but nothing reaches it
	cutOff
)

// wires is the state of the network. It keeps labrpc's rules: a request is handled at most once.
type wires struct {
	links    []link
	apart    int     // the server that has last been cut off, or made deaf
	favoured *server // if there is one, the requests of all other servers are lost
	lossy    bool    // like the unreliable network of the course's tests
	sent     [][]int // the number of requests, by sender and receiver
	messages int
}

func newWires(servers int) wires {
	n := wires{links: make([]link, servers)}
	for range servers {
		n.sent = append(n.sent, make([]int, servers))
	}
	return n
}

// travel takes the time of a message, and reports whether a lossy network lets it arrive.
func (w *world) travel(isReply bool) bool {
	if w.messages++; w.messages > mostMessages {
		w.broken("harness", fmt.Sprintf("A run exceeded the limit of %d messages.", mostMessages))
	}
	switch {
	case !w.lossy:
		w.sleep(w.between(500*time.Microsecond, 600*time.Microsecond))
		return true
	case isReply && w.random.Intn(20) == 0:
		w.sleep(w.between(200*time.Millisecond, 2200*time.Millisecond))
	default:
		w.sleep(w.between(500*time.Microsecond, 27*time.Millisecond))
	}
	return w.random.Intn(10) != 0
}

// deliver hands a request to a server. It waits for the reply, until the server crashes or the caller gives up.
func (w *world) deliver(s *server, method string, args reflect.Value, giveUp <-chan time.Time) (reply reflect.Value) {
	replies := make(chan reflect.Value, 1)
	go s.handle(method, args, replies)
	w.unlocked(func() {
		select {
		case reply = <-replies:
		case <-s.crashed:
		case <-giveUp:
		}
	})
	return reply
}

func (w *world) networkOfServer(s *server) network {
	return func(to int, method string, args reflect.Value) (reply reflect.Value) {
		signal(s.active)
		w.locked(func() {
			if !s.hasCrashed() && !w.ended {
				reply = w.betweenServers(s, to, method, args)
			}
		})
		if s.hasCrashed() {
			select {}
		}
		return reply
	}
}

func (w *world) betweenServers(s *server, to int, method string, args reflect.Value) reflect.Value {
	w.sent[s.me][to]++
	arrives := w.travel(false) && w.links[s.me] != cutOff && w.links[to] == connected
	isUp := w.servers[to] != nil && !w.servers[to].hasCrashed()
	if arrives && isUp && (w.favoured == nil || w.favoured == s) {
		reply := w.deliver(w.servers[to], method, args, nil)
		if reply.IsValid() && w.travel(true) && w.links[s.me] == connected && w.links[to] != cutOff {
			return reply
		}
	}
	w.sleep(w.between(20*time.Millisecond, 100*time.Millisecond))
	return lost
}

// trouble is what the network does to a call of a clerk, until the clerks are released.
type trouble struct {
	what     string // the step
	target   int    // the server that is to get the call
	value    string // a request without it is not the call itself, but asks for a session or a version
	struck   bool
	released chan struct{}
}

func (t *trouble) strikes(to int, args reflect.Value) bool {
	var data bytes.Buffer
	return t != nil && to == t.target && !t.struck &&
		gob.NewEncoder(&data).EncodeValue(args) == nil && bytes.Contains(data.Bytes(), []byte(t.value))
}

// isolates reports whether the clerk reaches no server any more.
func (t *trouble) isolates() bool {
	return t != nil && t.struck && (t.what == "lose-reply" || t.what == "delay-reply" || t.what == "delay-request")
}

func (w *world) networkOfClerk(c *clerk) network {
	return func(to int, method string, args reflect.Value) (reply reflect.Value) {
		w.locked(func() {
			if !w.ended {
				reply = w.fromClerk(c, to, method, args)
			} else {
				w.unlocked(func() { select {} })
			}
		})
		return reply
	}
}

// diverts reports whether a request is lost so that the clerk goes on to the right server. One that a follower will
// refuse is not: a clerk may treat a refusal and a failure differently.
func (w *world) diverts(t *trouble, to int) bool {
	if t == nil {
		return w.links[to] != connected
	}
	return to != t.target && (w.servers[to].leads || !w.servers[t.target].leads)
}

func (w *world) fromClerk(c *clerk, to int, method string, args reflect.Value) reflect.Value {
	// A clerk that looks for a leader without a pause would take most of the time of a run.
	if c.requests++; c.requests > 2*w.Servers {
		w.sleep(w.between(20*time.Millisecond, 26*time.Millisecond))
	}
	arrives, t := w.travel(false), c.trouble
	wait := func() { w.unlocked(func() { <-t.released }) }
	if t.isolates() {
		wait()
		return lost
	} else if !arrives || w.diverts(t, to) {
		return lost
	}
	what, giveUp := "", (<-chan time.Time)(nil)
	if t.strikes(to, args) {
		what, t.struck = t.what, true
	}
	switch what {
	case "delay-request":
		w.note("the request of C%d to S%d is delayed", c.number, to)
		wait()
		w.sleep(w.between(0, 200*time.Microsecond))
	case "break":
		giveUp = time.After(30 * time.Millisecond)
	}
	s := w.servers[to]
	if s.hasCrashed() {
		return lost
	}
	exchange := event{Kind: "request", Clerk: c.number, Server: to, Number: w.messages}
	w.detail(exchange, method, args)
	reply := w.deliver(s, method, args, giveUp)
	if exchange.Kind = "reply"; reply.IsValid() {
		w.detail(exchange, "", reply)
	}
	switch c.handled = c.handled || what != ""; what {
	case "break":
		w.note("the connection of C%d to S%d breaks", c.number, to)
		return lost
	case "lose-reply":
		w.note("the reply of S%d to C%d is lost", to, c.number)
		wait()
		return lost
	case "delay-reply":
		w.note("the reply of S%d to C%d is delayed", to, c.number)
		wait()
	}
	if !w.travel(true) || !reply.IsValid() {
		return lost
	}
	exchange.Kind = "received"
	w.detail(exchange, "", reply)
	return reply
}

func (w *world) note(format string, values ...any) {
	w.tell(event{Kind: "fault", Text: fmt.Sprintf(format, values...)})
}

func (w *world) detail(e event, method string, message reflect.Value) {
	if w.detailed {
		e.Op, e.Text = method, fmt.Sprintf("%+v", message.Elem())
		w.tell(e)
	}
}
