//go:build go1.25

package raftdriver

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Offers is what a hunt may do to the host of a server. docs/driver-host.md describes each part.
// The methods of [Host] also work if their part is not offered.
type Offers struct {
	// Jobs are the kinds of [Host.Job] that may end late, such as "write" and "apply".
	Jobs []string `json:"jobs,omitempty"`
	// Errors lets operations fail; see [Host.Fails].
	Errors bool `json:"errors,omitempty"`
	// Joining lets servers start outside the cluster; see [Host.IsJoiner].
	Joining bool `json:"joining,omitempty"`
	// Outcomes has [Host.Done], [Host.Refused] and [Host.Unknown] checked.
	Outcomes bool `json:"outcomes,omitempty"`
	// Retries promises that a command which is proposed again counts once.
	Retries bool `json:"retries,omitempty"`
	// AnyServer says that servers which do not lead take the requests of clients and operators too.
	AnyServer bool `json:"any_server,omitempty"`
	// Clock lets time pass. It needs [ServeInBubble], or servers that are [Clocked].
	Clock Timing `json:"clock,omitzero"`
	// Threads says that one request may get two answers now and then.
	Threads bool `json:"threads,omitempty"`
}

// Timing is what a Raft promises about time, and what it assumes.
type Timing struct {
	// ElectionTimeout is the longest time for which a follower without a leader waits before it campaigns, in ms.
	ElectionTimeout uint64 `json:"election_timeout"`
	// Drift is the percentage by which one clock may run faster than another; nil if no lease answers reads.
	Drift *int `json:"drift,omitempty"`
	// Recovery is the number of election timeouts within which a majority recovers; 0 is the default.
	Recovery int `json:"recovery,omitempty"`
}

// Clocked is a [Server] that keeps its own time, such as one that counts ticks.
//
// In a bubble, time passes without it. But Go does not tell when the next timer of a bubble is due, so a hunt hears
// of one in a twentieth of the election timeout, unless the server is Clocked and knows better.
type Clocked interface {
	// Wait moves the clock on, at most up to the next timer, and fires that timer if it is due.
	Wait(ms uint64)
	// Timer returns the time until the next timer in ms, or 0 if none is set.
	Timer() uint64
}

// hostOutput is the field "host" of a response.
type hostOutput struct {
	Jobs     []string `json:"jobs,omitempty"`
	Fallible []string `json:"fallible,omitempty"`
	Done     []string `json:"done,omitempty"`
	Refused  []string `json:"refused,omitempty"`
	Unknown  []string `json:"unknown,omitempty"`
	Timer    uint64   `json:"timer,omitempty"`
}

// IsJoiner reports whether the server is no founder: it began outside the cluster, and waits to be added.
func (h *Host) IsJoiner() bool { return !slices.Contains(h.Servers, h.ID) }

// Fails notes an operation that can fail, such as "write" or "load snapshot", and reports whether it fails now.
func (h *Host) Fails(operation string) (fails bool) {
	h.record(func() {
		if !slices.Contains(h.out.Host.Fallible, operation) {
			h.out.Host.Fallible = append(h.out.Host.Fallible, operation)
			fails = h.failing != "" && operation == h.failing
		}
	})
	return fails
}

// Done tells the client of a proposal that its command has taken effect.
func (h *Host) Done(command string) { h.tell(&h.out.Host.Done, command) }

// Refused tells it that the proposal has no effect, and never will.
func (h *Host) Refused(command string) { h.tell(&h.out.Host.Refused, command) }

// Unknown tells it that nothing is certain.
func (h *Host) Unknown(command string) { h.tell(&h.out.Host.Unknown, command) }

func (h *Host) tell(list *[]string, command string) {
	h.record(func() { *list = append(*list, command) })
}

// offered returns what the host shows of the parts that are offered.
func (h *Host) offered(offers *Offers) (out hostOutput) {
	for _, job := range h.nextJobs() {
		if slices.Contains(h.held, job.kind) && !slices.Contains(out.Jobs, job.name) {
			out.Jobs = append(out.Jobs, job.name)
		}
	}
	if offers.Errors {
		out.Fallible = h.out.Host.Fallible
	}
	if offers.Outcomes {
		out.Done, out.Refused, out.Unknown = h.out.Host.Done, h.out.Host.Refused, h.out.Host.Unknown
	}
	return out
}

// wait lets time pass from timer to timer.
func (s *session) wait(ms uint64) {
	clocked, isClocked := s.server.(Clocked)
	for ms > 0 {
		part := ms
		if isClocked {
			part = min(ms, cmp.Or(clocked.Timer(), ms))
		}
		if s.bubble != nil {
			s.host.PassTime(time.Duration(part)*time.Millisecond, func() bool { return false })
		}
		if isClocked {
			clocked.Wait(part)
		}
		s.host.RunJobs()
		ms -= part
	}
}

// timer returns the time until the next timer, or 0.
func (s *session) timer() uint64 {
	timeout := s.driver.Offers.Clock.ElectionTimeout
	if timeout == 0 {
		return 0
	}
	if clocked, ok := s.server.(Clocked); ok {
		return clocked.Timer()
	}
	if s.bubble == nil {
		exitOn(errors.New("Offers.Clock needs ServeInBubble, or a server with the methods Wait and Timer"))
	}
	return max(1, timeout/20)
}
