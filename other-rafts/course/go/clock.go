package harness

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// epoch is when virtual time begins. It is later than a time.Now() that a package has noted at its start.
var epoch = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

// clocks counts the clocks, and turn is the number of the one that runs.
var clocks, turn atomic.Int64

// clock is the virtual time of one server. It stands still between jobs, because its channels are made outside.
type clock struct {
	number int64
	jobs   chan func()
	done   chan struct{}
}

func newClock(t *testing.T) clock {
	c := clock{clocks.Add(1), make(chan func()), make(chan struct{})}
	go synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(epoch))
		for job := range c.jobs { // never ends: the goroutines of a crashed server stay frozen
			job()
			c.done <- struct{}{}
		}
	})
	return c
}

func (c clock) run(job func()) {
	turn.Store(c.number)
	c.jobs <- job
	<-c.done
}
