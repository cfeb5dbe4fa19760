package harness

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"
)

// Spans of virtual time.
const (
	patience         = 5 * time.Second        // for an election timeout, and for a method to return
	longestHeartbeat = 400 * time.Millisecond // between two heartbeats
	moment           = 200 * time.Microsecond // between timers that are meant to run out together
	lateness         = 5 * time.Microsecond   // more than a few timers of the copy are late together
	longestPoll      = 200 * time.Millisecond // until a loop that sleeps notices a change
)

// Solution is a solution of the lab.
type Solution struct {
	// Make is its function Make. The types differ from year to year.
	Make any `json:"-"`
	// PollsVotes says that a candidate notices its majority only after some time.
	PollsVotes bool `json:"polls_votes"`
	// Unasked says that its tester, like those since 2023, does not call CondInstallSnapshot.
	Unasked bool `json:"unasked"`
}

type peer interface {
	GetState() (term int, isLeader bool)
}

type persister interface {
	ReadRaftState() []byte
	ReadSnapshot() []byte
}

// observer learns what the course's tester would see.
type observer interface {
	applied(server, index int, command any)
	broken(property, text string)
}

// server is a Raft peer and its service, from a start to the next crash. Time passes only when it is told to.
type server struct {
	Solution
	observer
	me      int
	raft    peer
	disk    persister
	service *service
	term    int // as GetState has last returned it
	leads   bool
	stuck   bool
	// heals says that all clocks run together. A server that went ahead would miss replies that come at once.
	heals      bool
	heartbeats int

	made        chan struct{} // closed when Make has returned
	activity    chan struct{} // wakes passTime
	others      uint64        // a bit for each other server
	called      atomic.Uint64 // a bit for each server that was called since the last timer
	askedToVote atomic.Bool
}

// copyOf returns a persister with the contents that one at rest has now.
func copyOf(disk persister) persister {
	copied := reflect.New(reflect.TypeOf(disk).Elem())
	copied.Elem().Set(reflect.ValueOf(disk).Elem())
	return copied.Interface().(persister)
}

func isVote(method string) bool { return strings.Contains(strings.ToLower(method), "vote") }

// newServer calls Make. The disk is nil at a first start.
func newServer(solution Solution, me, servers int, disk persister, send network, o observer) *server {
	s := &server{Solution: solution, observer: o, me: me, others: (1<<servers - 1) &^ (1 << me)}
	s.made, s.activity = make(chan struct{}), make(chan struct{}, 1)
	parameter := reflect.TypeOf(s.Make).In
	if disk == nil {
		disk = reflect.New(parameter(2).Elem()).Interface().(persister)
	}
	s.disk = copyOf(disk)
	ends := reflect.MakeSlice(parameter(0), servers, servers)
	for to := range servers {
		ends.Index(to).Set(reflect.New(parameter(0).Elem().Elem()))
		s.connect(ends.Index(to).Elem(), to, func(to int, method string, args reflect.Value) reflect.Value {
			s.called.Or(1 << to)
			s.askedToVote.CompareAndSwap(false, isVote(method))
			s.wake()
			return send(to, method, args)
		})
	}
	applyCh := reflect.MakeChan(reflect.ChanOf(reflect.BothDir, parameter(3).Elem()), 0)
	s.service = newService(s, applyCh)
	s.await("Make", func() {
		in := []reflect.Value{ends, reflect.ValueOf(me).Convert(parameter(1)), reflect.ValueOf(s.disk), applyCh}
		s.raft = reflect.ValueOf(s.Make).Call(in)[0].Interface().(peer)
		runtime.GOMAXPROCS(1) // some solutions ask for more in Make
		close(s.made)
	})
	s.look()
	return s
}

// propose calls Start. Some solutions have a type of their own for its command.
func (s *server) propose(command int) (index, term int, isLeader bool) {
	start := methodsOf(reflect.TypeOf(s.raft))["Start"].Func
	if t := start.Type().In(1); t.Kind() != reflect.Interface {
		panic(fmt.Sprintf("Start accepts only commands of type %v", t))
	}
	out := start.Call([]reflect.Value{reflect.ValueOf(s.raft), reflect.ValueOf(command)})
	return int(out[0].Int()), int(out[1].Int()), out[2].Bool()
}

func (s *server) wake() {
	select {
	case s.activity <- struct{}{}:
	default:
	}
}

// rest waits until the server's goroutines wait. For synctest, waiting for a lock does not count, and behind a paused
// service some may do so for good reasons. There is one processor, so it is enough to let them run first.
func (s *server) rest() {
	if !s.service.paused.Load() {
		synctest.Wait()
		return
	}
	for range 20 {
		runtime.Gosched()
	}
}

// passTime lets time pass until a condition holds, at most for the limit, and reports whether it holds.
func (s *server) passTime(limit time.Duration, until func() bool) bool {
	end := time.Now().Add(limit)
	for s.rest(); !until(); s.rest() {
		if !time.Now().Before(end) {
			return false
		}
		select {
		case <-s.activity: // what the condition itself has caused
		default:
		}
		select {
		case <-s.activity:
		case <-time.After(time.Until(end)):
		}
	}
	return true
}

// spawn runs code of the solution, and reports whether it returns within the limit.
func (s *server) spawn(limit time.Duration, code func()) bool {
	var done atomic.Bool
	go func() {
		code()
		done.Store(true)
		s.wake()
	}()
	if s.service.paused.Load() {
		limit = 0
	}
	return s.passTime(limit, done.Load)
}

// await runs a method that has to return without the help of another server.
func (s *server) await(name string, method func()) {
	if s.stuck || s.spawn(patience, method) {
		return
	}
	s.stuck = true
	if s.service.paused.Load() {
		s.broken(abandoned, "")
	} else {
		s.broken("comes-to-rest", fmt.Sprintf("S%d is blocked: %s does not return within %v.", s.me, name, patience))
	}
}

// look waits until the server is at rest, and asks for its state.
func (s *server) look() {
	s.rest()
	if s.service.busy.Load() {
		s.await("the service's call", func() { s.service.do(func() {}) })
	}
	s.await("GetState", func() { s.term, s.leads = s.raft.GetState() })
}

func (s *server) electionTimeout() {
	before := s.term
	s.askedToVote.Store(false)
	s.called.Store(0)
	s.passTime(patience, func() bool {
		s.look()
		return s.askedToVote.Load() || (s.term > before && s.called.Load() != 0) || s.leads || s.stuck
	})
}

func (s *server) heartbeat() {
	s.called.Store(0)
	s.passTime(longestHeartbeat, func() bool { return s.called.Load()&s.others == s.others })
	// A timer that began at the end of an earlier heartbeat must not run out just at the end of this one. It is a
	// little late in the checker's copy, and exact in a test, which would then take another run.
	s.heartbeats++
	time.Sleep(moment + time.Duration(s.heartbeats)*lateness)
}

var methodsOf = memoized(func(t reflect.Type) map[string]reflect.Method {
	methods := map[string]reflect.Method{}
	for i := range t.NumMethod() {
		methods[t.Method(i).Name] = t.Method(i)
	}
	return methods
})

func shortName(method string) string { return method[strings.LastIndex(method, ".")+1:] }

func (s *server) handler(method string) reflect.Method {
	handler, ok := methodsOf(reflect.TypeOf(s.raft))[shortName(method)]
	if !ok || handler.Type.NumIn() != 3 {
		panic("labrpc: unknown method " + method)
	}
	return handler
}

// handle runs the handler of a request, and returns its reply.
func (s *server) handle(method string, args reflect.Value) reflect.Value {
	handler := s.handler(method)
	if args = clone(args, handler.Type.In(1)); handler.Type.In(1).Kind() != reflect.Pointer {
		args = args.Elem()
	}
	reply := reflect.New(handler.Type.In(2).Elem())
	handler.Func.Call([]reflect.Value{reflect.ValueOf(s.raft), args, reply})
	return clone(reply, reply.Type())
}

// receive handles a request, and gives the server time to apply what it has learned to be committed.
func (s *server) receive(method string, args reflect.Value, answer func(reply reflect.Value)) {
	before, _ := commitField.number(reflect.ValueOf(s.raft))
	s.spawn(longestPoll, func() { answer(s.handle(method, args)) })
	if commit, _ := commitField.number(reflect.ValueOf(s.raft)); commit > before && !s.heals {
		s.passTime(longestPoll, func() bool { return len(s.service.commands) >= commit || s.service.paused.Load() })
	}
}

// replied gives a candidate time to count a vote that has just arrived.
func (s *server) replied(method string, reply reflect.Value) {
	if granted, known := successField.number(reply); s.PollsVotes && !s.heals && isVote(method) && (granted == 1 || !known) {
		before := s.term
		s.passTime(longestHeartbeat, func() bool {
			s.look()
			return s.leads || s.term > before || s.stuck
		})
	}
}
