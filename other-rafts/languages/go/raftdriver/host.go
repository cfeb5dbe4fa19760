//go:build go1.25

package raftdriver

import (
	"cmp"
	"slices"
	"sync"
)

// Host is the network, the disk and the clients of a server, from one start to the next crash.
// All goroutines of the server may use it.
type Host struct {
	ID      uint64   // the server, from 1 on
	Servers []uint64 // all servers of the cluster; must not be changed

	mu        sync.Mutex
	out       response
	replaying bool
	disk      map[string]any
	undo      []overwritten // one for each write of the present input
	calls     []*openCall   // the oldest first
	stopped   bool
	lateCalls int           // calls since it was stopped
	activity  chan struct{} // wakes PassTime; nil outside of it
}

// Send sends a message.
func (h *Host) Send(message Sent) {
	h.record(func() {
		message.AfterWrites = len(h.undo)
		h.out.Sent = append(h.out.Sent, message)
	})
}

// Sends counts the messages and calls of the present input.
func (h *Host) Sends() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.out.Sent)
}

// Replaying reports whether the present input only leads the way to a later one, as most inputs do.
// Nobody reads its messages, so a driver can save the work of writing them.
func (h *Host) Replaying() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.replaying
}

// AnswerRead answers a read from a state that reflects the log up to an index.
func (h *Host) AnswerRead(id, index uint64) {
	h.record(func() { h.out.Reads = append(h.out.Reads, readAnswer{id, index}) })
}

// RefuseRead refuses a read.
func (h *Host) RefuseRead(id uint64) {
	h.record(func() { h.out.RefusedReads = append(h.out.RefusedReads, id) })
}

// Broken reports a violation that no view shows, of a property such as "state-machine-safety".
// The first one of an input counts.
func (h *Host) Broken(property, text string) {
	h.record(func() { h.out.Broken = cmp.Or(h.out.Broken, &broken{Property: property, Text: text}) })
}

// BrokenCheck is [Host.Broken] for a check of your own. A hunt lists it under its name.
func (h *Host) BrokenCheck(name, text string) {
	h.record(func() { h.out.Broken = cmp.Or(h.out.Broken, &broken{Check: name, Text: text}) })
}

// record notes something that the server did.
func (h *Host) record(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
	select {
	case h.activity <- struct{}{}:
	default:
	}
}

// beginInput forgets what the last input did. Its writes are durable from now on.
func (h *Host) beginInput(replaying bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.out, h.undo, h.replaying = response{Sent: h.out.Sent[:0]}, h.undo[:0], replaying
}

// respond completes a view, and adds what the last input did, in an order that no scheduler decides.
func (h *Host) respond(view View, driver *Driver) response {
	h.mu.Lock()
	defer h.mu.Unlock()
	if view.Disk == "" {
		view.Disk = Text(h.disk)
	}
	h.showCalls(&view, driver.OpenCalls)
	out := h.out
	out.View, out.Writes = view.shown(), len(h.undo)
	if driver.WholeSteps {
		out.Writes = 0
		for i := range out.Sent {
			out.Sent[i].AfterWrites = 0
		}
	}
	byConnection := func(a, b Sent) int {
		return cmp.Or(cmp.Compare(a.AfterWrites, b.AfterWrites), cmp.Compare(a.To, b.To))
	}
	if driver.ordered {
		slices.SortStableFunc(out.Sent, byConnection)
	} else {
		slices.SortFunc(out.Sent, func(a, b Sent) int {
			return cmp.Or(byConnection(a, b),
				cmp.Compare(a.Text, b.Text), cmp.Compare(a.Message, b.Message), cmp.Compare(a.Answers, b.Answers))
		})
		out.Sent = slices.Compact(out.Sent) // the network repeats messages anyway
	}
	slices.SortFunc(out.Reads, func(a, b readAnswer) int { return cmp.Compare(a.ID, b.ID) })
	slices.Sort(out.RefusedReads)
	return out
}
