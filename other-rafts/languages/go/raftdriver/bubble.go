//go:build go1.25

package raftdriver

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

const (
	// timeSlice is how long Go lets a goroutine run before it prefers another one.
	timeSlice = 10 * time.Millisecond
	// A server that is not at rest gets a look at every interval. It may be busy at mostLooks of them.
	lookInterval = 100 * time.Millisecond
	mostLooks    = 30
)

// Rest waits until all other goroutines of the server wait for a channel, a timer, a condition or a call.
// No time passes. [ServeInBubble] does this after every input, so [Server.Step] needs it only in between.
func Rest() { synctest.Wait() }

// PassTime lets virtual time pass until a condition holds, at most for the limit, and reports whether it holds.
// It looks at the server at rest: at once, whenever it has sent or stored something, and at the limit.
// It needs [ServeInBubble].
func (h *Host) PassTime(limit time.Duration, until func() bool) bool {
	activity := make(chan struct{}, 1)
	h.record(func() { h.activity = activity })
	defer h.record(func() { h.activity = nil })
	end, timer := time.Now().Add(limit), time.NewTimer(limit)
	defer timer.Stop()
	for Rest(); !until(); Rest() {
		if !time.Now().Before(end) {
			return false
		}
		select {
		case <-activity:
		case <-timer.C:
		}
	}
	return true
}

// bubble is the virtual time of one server, up to its crash. Then its clock stops, so that the timers of old
// servers cost nothing.
//
// The channels are made outside of the bubble. For that reason no time passes while it waits for a job.
type bubble struct {
	jobs chan func()
	done chan struct{}
}

func newBubble(t *testing.T) *bubble {
	b := &bubble{make(chan func()), make(chan struct{})}
	go func() {
		// synctest panics if goroutines are left that wait for ever. That is expected after a crash.
		// During a job, run reports it.
		defer func() { _ = recover() }()
		synctest.Test(t, func(*testing.T) {
			for job := range b.jobs {
				job()
				b.done <- struct{}{}
			}
		})
	}()
	return b
}

// run does a job in the bubble, and reports whether it took so long that Go may have preempted a goroutine.
// It ends the process if the job does not end, because nothing else stops a goroutine.
func (b *bubble) run(job func(), look *time.Timer) (preempted bool) {
	began := time.Now()
	runtime.Gosched() // begins a time slice
	b.jobs <- job
	for looks := 1; ; looks++ {
		look.Reset(lookInterval)
		select {
		case <-b.done:
			return time.Since(began) >= timeSlice
		case <-look.C:
		}
		all := goroutines()
		select {
		case <-b.done:
			return true
		default:
		}
		if looks == mostLooks || !anyBusy(all) {
			fmt.Fprintf(os.Stderr, "\nfatal error: the server does not come to rest\n%s\n", describe(all))
			os.Exit(2)
		}
	}
}
