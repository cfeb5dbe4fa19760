package harness

import (
	crand "crypto/rand"
	"fmt"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// goSettings let seeds work in modules for any version of Go.
	goSettings = ",randseednop=0"
	// A test takes its run so often, unless that takes too many messages. The first attempts have one seed, because Go
	// chooses at random in a select and in a loop over a map. Each later one has another seed for the timeouts.
	attempts, withFirstSeed, messagesOfATest = 200, 5, 100_000
	// longestStall is the real time after which virtual time counts as standing still.
	longestStall = time.Second

	// How long calls may take when the network has healed. The course's tester gives Raft 10 s for a command.
	virtualPatience = 20 * time.Second
	realPatience    = 10 * time.Second
)

// Replay takes the steps of a run, and fails if a property is broken.
func Replay(t *testing.T, service Service, script Script) {
	t.Setenv("GODEBUG", os.Getenv("GODEBUG")+goSettings)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	reader := crand.Reader
	defer func() { crand.Reader = reader }()
	attempt := func(number int, patience time.Duration) *world {
		w := &world{Service: service, Script: script, listener: func(event) {}, patience: patience}
		w.Seed += int64(max(0, number+1-withFirstSeed))
		return w
	}
	for number, messages := 0, 0; number < attempts && messages < messagesOfATest; number++ {
		w := attempt(number, virtualPatience)
		if !endsInVirtualTime(t, w) {
			t.Log("Virtual time has stopped, as when a goroutine waits for a lock. Continuing the test in real time.")
			inRealTime(t, func(later int) *world { return attempt(number+later, realPatience) })
			return
		}
		w.judge(t)
		messages += w.messages
	}
}

func endsInVirtualTime(t *testing.T, w *world) bool {
	ended := make(chan struct{})
	go func() {
		newClock(t).run(w.run)
		close(ended)
	}()
	for before := -1; ; {
		select {
		case <-ended:
			return true
		case <-time.After(longestStall):
		}
		w.mu.Lock()
		now := w.messages
		w.mu.Unlock()
		if now == before {
			return false
		}
		before = now
	}
}

// inRealTime takes some attempts side by side, because they mostly sleep.
func inRealTime(t *testing.T, attempt func(number int) *world) {
	const threads = 64 // a loop without a pause keeps one to itself
	together, stacks := 24, make([]byte, 16<<20)
	if regexp.MustCompile(`\[runnable.*synctest`).Match(stacks[:runtime.Stack(stacks, true)]) {
		together = 3 // there is such a loop
	}
	runtime.GOMAXPROCS(threads)
	ended := make(chan *world, together)
	for number := range together {
		go func() {
			w := attempt(number)
			w.threads = threads
			w.run()
			ended <- w
		}()
	}
	for range together {
		(<-ended).judge(t)
	}
}

func (w *world) judge(t *testing.T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range []string{key, otherKey, missingKey} {
		calls := slices.DeleteFunc(slices.Clone(w.history), func(it *call) bool { return it.Key != key })
		if !(&orders{calls, w.isVersioned(), map[string]bool{}}).exist(make([]byte, len(calls)), register{}) {
			t.Fatalf("the run breaks linearizable: no order of these calls explains their answers:%s", w.list(calls))
		}
	}
	if w.failure != nil {
		t.Fatalf("the run breaks %s: %s", w.failure.Property, w.failure.Text)
	}
}

func (w *world) list(calls []*call) string {
	var text strings.Builder
	for _, it := range calls[max(0, len(calls)-20):] {
		fmt.Fprintf(&text, "\nC%d %s %q %.20q", it.Clerk, it.Op, it.Key, it.Value)
		if fmt.Fprintf(&text, " -> %.30q %.60q", it.answer.Text, it.answer.Value); w.isVersioned() {
			fmt.Fprintf(&text, " (version %d)", max(it.Version, it.answer.Version))
		}
	}
	return text.String()
}

// register is the state of a key. Without versions, its version stays 0.
type register struct {
	value   string
	version uint64
}

// orders looks for an order of the calls of a key in which one server gives their answers (Wing and Gong, 1993).
// raftcheck judges with a checker of its own, so this is a second opinion.
type orders struct {
	calls       []*call
	isVersioned bool
	tried       map[string]bool
}

// exist reports whether the calls that are not placed yet can follow in some order. One that has not returned may
// be left out.
func (o *orders) exist(placed []byte, state register) bool {
	firstEnd := math.MaxInt
	for i, it := range o.calls {
		if placed[i] == 0 {
			firstEnd = min(firstEnd, it.returned)
		}
	}
	name := fmt.Sprint(string(placed), state)
	if firstEnd == math.MaxInt || o.tried[name] {
		return firstEnd == math.MaxInt
	}
	o.tried[name] = true
	for i, it := range o.calls {
		if next, ok := o.step(state, it); ok && placed[i] == 0 && it.invoked < firstEnd {
			if placed[i] = 1; o.exist(placed, next) {
				return true
			}
			placed[i] = 0
		}
	}
	return false
}

// step returns the state after a call, and whether the call can have its answer. As in the course's model, ErrMaybe
// hides only whether the version has matched.
func (o *orders) step(state register, it *call) (register, bool) {
	switch err, isMissing := it.answer.Text, state.version == 0; {
	case it.Op == "Get" && err == "ErrNoKey":
		return state, isMissing
	case it.Op == "Get":
		exists := !o.isVersioned || !isMissing
		return state, err == "OK" && exists && state == register{it.answer.Value, it.answer.Version}
	case it.Op == "Append":
		return register{value: state.value + it.Value}, true
	case !o.isVersioned:
		return register{value: it.Value}, true
	case it.Version == state.version:
		return register{it.Value, it.Version + 1}, err == "OK" || err == "ErrMaybe" || it.returned == math.MaxInt
	default:
		return state, err == "ErrVersion" || err == "ErrMaybe" || (err == "ErrNoKey" && isMissing)
	}
}
