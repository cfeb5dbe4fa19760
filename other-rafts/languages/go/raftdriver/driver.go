//go:build go1.25

// Package raftdriver connects a Raft in Go to "raftcheck hunt" and "raftcheck check --driver".
//
// A driver is a program that calls [Serve], or [ServeInBubble] if its servers have goroutines and timers.
// It runs one [Server] at a time. The [Host] is that server's network and disk.
//
// Each file names its version of Go, so that the package can be copied into a module for an older one.
package raftdriver

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Driver describes a Raft.
type Driver struct {
	// Name is the Raft, with its version and options.
	Name string
	// Limits say what the driver leaves out. Every result repeats them.
	Limits []string
	// Start starts a server from what its host has stored: first with nothing, and again after each crash.
	Start func(*Host) Server
	// WholeSteps leaves out the crashes between the writes and messages of one input.
	WholeSteps bool
	// OpenCalls limits the different calls that stay open for each peer and method; 0 is no limit.
	// Older calls fail at the end of the input.
	OpenCalls int
	// MostStarts is the number of first starts after which the checker replaces the process, which frees
	// the goroutines that servers leave behind. [ServeInBubble] takes 0 as 5000, and [Serve] as never.
	MostStarts int

	ordered bool
}

// Ordered returns the driver of a Raft that needs connections like those of TCP. A hunt then keeps the order of
// the messages between two servers, repeats none, and loses them only with a [Disconnect].
func (d Driver) Ordered() Driver {
	d.ordered = true
	return d
}

// Server is a running server.
type Server interface {
	// Step takes an input. It ignores one that is not possible.
	Step(Input)
	// View shows the server, and changes nothing.
	View() View
}

// Stopper is a [Server] that can end its goroutines. Those of other servers stay frozen in memory.
type Stopper interface {
	// Stop is called after a crash, and when the server is no longer needed. Its host ignores it by then.
	// Its open calls fail after Stop has returned.
	Stop()
}

func (d Driver) greeting() greeting {
	limits := slices.Clone(d.Limits)
	if d.WholeSteps {
		limits = append(limits, "no crash between the writes of one step")
	}
	if d.OpenCalls > 0 {
		limits = append(limits, fmt.Sprintf("open calls for each peer and method: %d, older ones fail", d.OpenCalls))
	}
	// Nothing can catch the panic of another goroutine, or a log.Fatal.
	return greeting{Protocol: 1, Name: d.Name, Limits: limits, ExitIsPanic: true, Ordered: d.ordered,
		MostStarts: d.MostStarts}
}

// Check panics at an error. The checker shows the run that leads to it.
func Check(err error) {
	if err != nil {
		panic(err)
	}
}

// Must returns a value after a [Check] of its error.
func Must[T any](value T, err error) T {
	Check(err)
	return value
}

// JSON encodes a message.
func JSON(message any) string { return string(Must(json.Marshal(message))) }
