package harness

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"
)

// The steps have three clerks, and one key. Two more clerks fill the log, with calls to another key.
const (
	filler = iota + 3
	nudger
	clerks

	key, otherKey = "k", "other"
	// missingKey is never created: its only Put has version 1.
	missingKey = "missing"
)

// clerk is a Clerk of the solution. It makes one call at a time.
type clerk struct {
	number   int
	calls    chan *call
	pending  *call
	requests int // of the pending call
	trouble  *trouble
	handled  bool // whether the handler of the request that the trouble has struck is done
}

// call is a call of a clerk, with its answer.
type call struct {
	event    // clerk, operation, key, value and version
	answer   event
	invoked  int
	returned int // MaxInt until then
}

// isVersioned reports whether the service has the interface of 2025: a Put with a version, and no Append.
func (s Service) isVersioned() bool { return reflect.TypeOf(s.MakeClerk).NumIn() == 2 }

func (w *world) addClerk() {
	w.sleep(w.between(time.Millisecond, 2*time.Millisecond))
	c := &clerk{number: len(w.clerks), calls: make(chan *call, 1)}
	w.clerks = append(w.clerks, c)
	in := w.argumentsOfClerk(w.networkOfClerk(c))
	go func() {
		own := reflect.ValueOf(w.MakeClerk).Call(in)[0]
		for it := range c.calls {
			answer := it.make(own, w.isVersioned())
			w.locked(func() {
				w.moments++
				it.answer, it.returned, c.pending = answer, w.moments, nil
				w.tell(answer)
			})
		}
	}()
}

// argumentsOfClerk returns the ends for MakeClerk. Since 2025 a tester.Clnt has them in a map, by name.
func (w *world) argumentsOfClerk(send network) []reflect.Value {
	first := reflect.TypeOf(w.MakeClerk).In(0)
	if !w.isVersioned() {
		return []reflect.Value{w.servers[0].ends(first, w.Servers, send)}
	}
	client, names := reflect.New(first.Elem()), []string{}
	byName := private(client.Elem(), "ends")
	byName.Set(reflect.MakeMap(byName.Type()))
	entry := reflect.New(byName.Type().Elem()).Elem()
	for to, end := range w.servers[0].ends(reflect.SliceOf(private(entry, "end").Type()), w.Servers, send).Seq2() {
		name := fmt.Sprintf("server-0-%d", to.Int())
		private(entry, "end").Set(end)
		byName.SetMapIndex(reflect.ValueOf(name), entry)
		names = append(names, name)
	}
	return []reflect.Value{client, reflect.ValueOf(names)}
}

// make calls the method of a Clerk, and returns its answer.
func (it *call) make(clerk reflect.Value, isVersioned bool) event {
	method, in := clerk.MethodByName(it.Op), []reflect.Value{reflect.ValueOf(it.Key)}
	if it.Op != "Get" {
		if in = append(in, reflect.ValueOf(it.Value)); isVersioned {
			in = append(in, reflect.ValueOf(it.Version).Convert(method.Type().In(2)))
		}
	}
	out, answer := method.Call(in), event{Kind: "return", Clerk: it.Clerk, Text: "OK"}
	if it.Op == "Get" {
		if answer.Value = out[0].String(); isVersioned {
			answer.Version = out[1].Uint()
		}
	}
	if isVersioned {
		answer.Text = out[len(out)-1].String()
	}
	return answer
}

// begin lets a clerk make a call, unless it has one under way. No two calls write the same value.
func (w *world) begin(c *clerk, op, key string, padding int) bool {
	w.sleep(w.between(10*time.Microsecond, 100*time.Microsecond))
	if c.pending != nil {
		return false
	}
	c.release()
	w.moments++
	op, isMissing := strings.CutSuffix(op, "Missing")
	if isMissing {
		key = missingKey
	}
	it := &call{invoked: w.moments, returned: math.MaxInt}
	it.event = event{Kind: "call", Clerk: c.number, Op: op, Key: key}
	writes, version := w.known(key)
	if op != "Get" {
		it.Value = fmt.Sprintf("[%d]%s", writes+1, strings.Repeat(".", padding))
	}
	if op != "Get" && w.isVersioned() {
		if it.Op, it.Version = "Put", version; op == "StalePut" {
			it.Version = max(version, 1) - 1
		} else if isMissing {
			it.Version = 1
		}
	}
	c.pending, c.requests, w.history = it, 0, append(w.history, it)
	w.tell(it.event)
	c.calls <- it
	return true
}

// known returns the number of writes to a key, and the highest version that any clerk has learned.
func (w *world) known(key string) (writes int, version uint64) {
	for _, it := range w.history {
		if it.Key != key {
			continue
		}
		if version = max(version, it.answer.Version); it.Op == "Get" {
			continue
		}
		if writes++; it.answer.Text == "OK" {
			version = max(version, it.Version+1)
		}
	}
	return writes, version
}

func (c *clerk) isIdle() bool { return c.pending == nil }
