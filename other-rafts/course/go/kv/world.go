package harness

import (
	"cmp"
	crand "crypto/rand"
	"math/rand"
	"sync"
	"time"
)

// Service is a solution of the key/value lab: its functions StartKVServer and MakeClerk. The types differ by year.
type Service struct{ Start, MakeClerk any }

// Script describes a run.
type Script struct {
	Servers      int    `json:"servers"`
	Seed         int64  `json:"seed"`
	MaxRaftState int    `json:"maxraftstate"`
	Steps        []Step `json:"steps"`
}

type failure struct {
	Property string `json:"property"`
	Text     string `json:"text"`
}

// event is something that happens in a run. Its kind says which of the other fields it has.
type event struct {
	Kind    string `json:"kind"`
	Micros  int64  `json:"micros,omitempty"`
	Clerk   int    `json:"clerk,omitempty"`
	Server  int    `json:"server,omitempty"`
	Number  int    `json:"number,omitempty"` // an index, a term, or the number of a request
	Op      string `json:"op,omitempty"`
	Key     string `json:"key,omitempty"`
	Value   string `json:"value,omitempty"`
	Version uint64 `json:"version,omitempty"`
	Text    string `json:"text,omitempty"`
	Place   string `json:"place,omitempty"` // the functions that have called Start
}

// world is the servers, the clerks and the network of a run. They have one clock, which may be virtual or real.
//
// It is a monitor: a goroutine of the harness holds its lock unless it waits, or runs code of the solution.
type world struct {
	Service
	Script
	listener func(event)
	detailed bool          // whether the listener learns of each request of a clerk
	patience time.Duration // for the calls to end, when the network has healed
	threads  int           // in virtual time there is one, so that goroutines take turns in the same order every time

	mu      sync.Mutex
	changed chan struct{} // wakes until
	began   time.Time
	random  *rand.Rand
	servers []*server
	clerks  []*clerk
	wires
	history []*call
	moments int // the number of invocations and returns
	failure *failure
	ended   bool
}

// seededBytes takes the place of crypto/rand.Reader, from which clerks draw their ids. It has a generator of its own,
// because a solution may seed that of math/rand again and again.
type seededBytes struct {
	mu     sync.Mutex
	random *rand.Rand
}

func (s *seededBytes) Read(into []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.Read(into)
}

// run takes the steps of the script, heals the network, and waits for the calls.
func (w *world) run() {
	rand.Seed(w.Seed) // deprecated, but the only way to repeat the solution's timeouts
	crand.Reader = &seededBytes{random: rand.New(rand.NewSource(^w.Seed))}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changed, w.began, w.random = make(chan struct{}, 1), time.Now(), rand.New(rand.NewSource(w.Seed))
	w.servers, w.wires = make([]*server, w.Servers), newWires(w.Servers)
	for me := range w.servers {
		w.boot(me)
	}
	for w.failure == nil && len(w.clerks) < clerks {
		w.addClerk()
	}
	for _, step := range append(w.Steps[:len(w.Steps):len(w.Steps)], Step{Do: "finish"}) {
		if w.failure == nil && !w.take(step) {
			w.tell(event{Kind: "missed", Text: step.Do})
		}
	}
	w.ended = true
}

func (w *world) tell(e event) {
	if e.Micros = time.Since(w.began).Microseconds(); !w.ended {
		w.listener(e)
	}
}

func (w *world) broken(property, text string) {
	w.failure = cmp.Or(w.failure, &failure{property, text})
}

// locked runs a job for a goroutine of the solution.
func (w *world) locked(job func()) {
	w.mu.Lock()
	job()
	w.mu.Unlock()
	signal(w.changed)
}

func (w *world) unlocked(job func()) {
	w.mu.Unlock()
	signal(w.changed)
	job()
	w.mu.Lock()
}

func (w *world) sleep(span time.Duration) { w.unlocked(func() { time.Sleep(span) }) }

// between returns a random span. No two things happen at once, since some solutions take the time as an id or a seed.
func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.random.Int63n(int64(most-least)))
}

// until lets time pass until a condition holds, at most for the limit, and reports whether it holds.
// Only the goroutine that takes the steps may call it.
func (w *world) until(limit time.Duration, holds func() bool) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for expired := false; !holds(); w.mu.Lock() {
		if expired || w.failure != nil {
			return false
		}
		w.mu.Unlock()
		select {
		case <-w.changed:
		case <-timer.C:
			expired = true
		}
	}
	return true
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
