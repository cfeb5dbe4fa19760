// Package sync takes the place of the standard one in the copy of a solution.
//
// Virtual time stands still while a goroutine waits for a standard lock. These locks wait on conditions instead.
// So a holder that only sleeps can be told from one that never lets go.
package sync

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Everything but the locks and Once is the standard library's.
type (
	Cond      = sync.Cond
	Locker    = sync.Locker
	Map       = sync.Map
	Pool      = sync.Pool
	WaitGroup = sync.WaitGroup
)

// NewCond is [sync.NewCond].
func NewCond(l Locker) *Cond { return sync.NewCond(l) }

// Tracing makes locks remember where they were taken.
var Tracing atomic.Bool

// Holder is the goroutine that has taken a lock.
type Holder struct {
	Goroutine string // as its stack begins: "goroutine 7 "
	TakenAt   [12]uintptr
}

// Contended is the holder of the last lock for which a goroutine had to wait; nil without [Tracing].
var Contended atomic.Pointer[Holder]

// Turn is the number of the virtual time that passes at present.
var Turn = new(atomic.Int64)

// Mutex is a lock.
type Mutex struct{ lock }

// RWMutex is a lock for one writer or many readers.
type RWMutex struct{ lock }

type lock struct {
	guard    sync.Mutex
	released *sync.Cond // nil if nobody waits, so that a free lock can be copied
	held     bool
	readers  int
	waiting  int
	writers  int       // among those that wait; they keep new readers out
	since    time.Time // when the last one began to wait
	holder   *Holder   // of several readers, the first
	takenIn  int64     // the Turn
}

func (l *lock) Lock() {
	l.guard.Lock()
	defer l.guard.Unlock()
	for l.writers++; l.held || l.readers > 0; {
		l.wait()
	}
	l.writers--
	l.held = true
	l.trace()
}

func (l *lock) TryLock() bool {
	l.guard.Lock()
	defer l.guard.Unlock()
	free := !l.held && l.readers == 0
	if free {
		l.held = true
		l.trace()
	}
	return free
}

func (l *lock) Unlock() {
	l.guard.Lock()
	if !l.held {
		panic("sync: unlock of unlocked mutex")
	}
	starves := l.waiting > 0 && time.Since(l.since) > 0
	l.held = false
	l.wake()
	l.guard.Unlock()
	if starves { // a standard lock is fair to those that have waited long
		runtime.Gosched()
	}
}

// RLock is [sync.RWMutex.RLock].
func (l *RWMutex) RLock() {
	l.guard.Lock()
	defer l.guard.Unlock()
	for l.held || l.writers > 0 {
		l.wait()
	}
	l.readers++
	l.trace()
}

// TryRLock is [sync.RWMutex.TryRLock].
func (l *RWMutex) TryRLock() bool {
	l.guard.Lock()
	defer l.guard.Unlock()
	free := !l.held && l.writers == 0
	if free {
		l.readers++
		l.trace()
	}
	return free
}

// RUnlock is [sync.RWMutex.RUnlock].
func (l *RWMutex) RUnlock() {
	l.guard.Lock()
	defer l.guard.Unlock()
	if l.readers == 0 {
		panic("sync: RUnlock of unlocked RWMutex")
	}
	if l.readers--; l.holder != nil && l.holder.Goroutine == goroutine() {
		l.holder = nil
	}
	l.wake()
}

// RLocker is [sync.RWMutex.RLocker].
func (l *RWMutex) RLocker() Locker { return reader{l} }

type reader struct{ of *RWMutex }

func (r reader) Lock()   { r.of.RLock() }
func (r reader) Unlock() { r.of.RUnlock() }

func goroutine() string {
	head := make([]byte, 32)
	name, _, _ := strings.Cut(string(head[:runtime.Stack(head, false)]), "[")
	return name
}

func (l *lock) trace() {
	if l.takenIn = Turn.Load(); Tracing.Load() && l.readers <= 1 {
		l.holder = &Holder{Goroutine: goroutine()}
		runtime.Callers(3, l.holder.TakenAt[:])
	}
}

func (l *lock) wait() {
	if l.takenIn != Turn.Load() { // its holder stands still, which would look like a deadlock
		panic("wait for a lock that is held in another synctest bubble")
	}
	if l.since = time.Now(); l.released == nil {
		l.released = sync.NewCond(&l.guard)
	}
	Contended.Store(l.holder)
	l.waiting++
	l.released.Wait()
	if l.waiting--; l.waiting == 0 {
		l.released = nil
	}
}

// wake lets writers go on in the order in which they came, as a standard lock does.
func (l *lock) wake() {
	if l.waiting > l.writers {
		l.released.Broadcast()
	} else if l.waiting > 0 {
		l.released.Signal()
	}
}
