package harness

import (
	"testing"
	"testing/synctest"
)

// clock is the virtual time of one server. It stands still between jobs, because its channels are made outside.
type clock struct {
	jobs chan func()
	done chan struct{}
}

func newClock(t *testing.T) clock {
	c := clock{make(chan func()), make(chan struct{})}
	go synctest.Test(t, func(*testing.T) {
		for job := range c.jobs { // never ends: the goroutines of a crashed server stay frozen
			job()
			c.done <- struct{}{}
		}
	})
	return c
}

func (c clock) run(job func()) {
	c.jobs <- job
	<-c.done
}
