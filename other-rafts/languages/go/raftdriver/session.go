//go:build go1.25

package raftdriver

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// mostRepeats is how often a request is done again because Go may have preempted a goroutine.
const mostRepeats = 2

// session runs one server after the other.
type session struct {
	driver Driver
	t      *testing.T  // nil without bubbles
	look   *time.Timer // for the bubbles

	start  *start  // nil if there is no server
	path   []Input // all inputs since then
	host   *Host
	server Server
	bubble *bubble

	panicked  string
	preempted bool
}

// answer does a request.
//
// On one processor, goroutines take turns in the same order every time, unless Go preempts one. That happens on
// a busy machine, and the search would see a server that is not deterministic. So such a run is done again.
func (s *session) answer(r request) (response, error) {
	if r.Start != nil {
		s.start, s.path = r.Start, s.path[:0]
	} else if s.start == nil {
		return response{}, errors.New(`there is no server; the request needs a "start"`)
	}
	s.path = append(s.path, r.Inputs...)
	s.play(r)
	for i := 0; s.preempted && i < mostRepeats; i++ {
		s.play(request{s.start, s.path})
	}
	var out response
	s.do(func() { out = s.host.respond(s.server.View(), &s.driver) })
	if s.panicked != "" {
		out = response{Panic: s.panicked}
		s.start = nil
	}
	return out, nil
}

func (s *session) play(r request) {
	s.preempted = false
	if r.Start != nil {
		s.stop()
		s.panicked = ""
		s.boot(map[string]any{}, true)
	}
	if len(r.Inputs) == 0 {
		s.host.beginInput(false)
	}
	for i, input := range r.Inputs {
		replaying := i < len(r.Inputs)-1
		if input.Kind == Restart {
			disk := s.host.diskAfter(input.Writes)
			s.stop()
			s.boot(disk, replaying)
		} else {
			s.host.beginInput(replaying)
			s.do(func() { s.step(input) })
		}
	}
}

func (s *session) boot(disk map[string]any, replaying bool) {
	s.host = &Host{ID: s.start.ID, Servers: s.start.Servers, disk: disk, replaying: replaying}
	if s.t != nil {
		s.bubble = newBubble(s.t)
	}
	s.do(func() { s.server = s.driver.Start(s.host) })
}

func (s *session) step(in Input) {
	switch {
	case in.Kind == Receive && in.Answers != "":
		in.Kind = Answer
		s.host.endCalls(in.Message, true, func(open *openCall) bool { return open.Call == Call{in.From, in.Answers} })
	case in.Kind == Fail && in.Message == "" && s.driver.ordered:
		in.Kind = Disconnect
		s.host.endCalls("", false, func(open *openCall) bool { return open.To == in.To })
	case in.Kind == Fail:
		s.host.endCalls("", false, func(open *openCall) bool { return open.Call == Call{in.To, in.Message} })
	}
	s.server.Step(in)
	if s.bubble != nil && s.driver.OpenCalls > 0 {
		Rest()
		s.host.limitCalls(s.driver.OpenCalls)
	}
}

func (s *session) stop() {
	if server, ok := s.server.(Stopper); ok {
		s.do(func() {
			server.Stop()
			s.host.stopCalls()
		})
	}
	if s.bubble != nil {
		close(s.bubble.jobs)
	}
	s.server, s.bubble = nil, nil
}

// do runs code of the server until it is at rest. A server that has panicked is left alone: it may hold locks.
func (s *session) do(job func()) {
	if s.panicked != "" {
		return
	}
	if s.bubble == nil {
		defer s.catch()
		job()
		return
	}
	guarded := func() {
		defer s.catch()
		job()
		Rest()
	}
	s.preempted = s.bubble.run(guarded, s.look) || s.preempted
}

func (s *session) catch() {
	if value := recover(); value != nil {
		places := places(string(debug.Stack()))
		s.panicked = fmt.Sprintf("%v\n  in %s", value, strings.Join(places[:min(len(places), mostFrames)], ", from "))
	}
}
