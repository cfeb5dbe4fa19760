//go:build go1.27

package raftdriver_test

import (
	"fmt"
	"math/rand"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	rd "raftdriver"
)

type node struct {
	term int
	next *node
}

func equal(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestWhatDecidesNothingIsLeftOut(t *testing.T) {
	var server struct {
		sync.Mutex
		term    int
		wake    []chan int
		apply   func()
		heard   map[int]time.Time
		timeout time.Duration
		random  *rand.Rand
		host    *rd.Host
		boxed   any
	}
	server.boxed = time.Now()
	equal(t, rd.Fields(&server), "map[boxed:Time{} term:0]")
}

func TestMapsAreSorted(t *testing.T) {
	equal(t, rd.Text(map[int][]byte{3: nil, 1: {'a'}, 4: {}, 2: {255}}), `{1:"a" 2:"\xff" 3:"" 4:""}`)
}

func TestCyclesEnd(t *testing.T) {
	ring := &node{term: 1}
	ring.next = &node{2, ring}
	equal(t, rd.Fields(ring), "map[next:{term:2 next:^2} term:1]")
	type nest []nest
	list := nest{nil}
	list[0] = list
	equal(t, rd.Text(struct{ list nest }{list}), "{list:[^1]}")
}

func TestASharedValueIsNoCycle(t *testing.T) {
	shared := &node{}
	equal(t, rd.Text([]*node{shared, shared}), rd.Text([]*node{{}, {}}))
}

func TestAtomicValuesShowTheirContent(t *testing.T) {
	var server struct {
		term  atomic.Int64
		last  atomic.Pointer[node]
		role  atomic.Value
		votes sync.Map
	}
	server.term.Store(2)
	server.last.Store(&node{term: 1})
	server.role.Store("leader")
	server.votes.Store(3, true)
	equal(t, rd.Text(&server), `{term:2 last:{term:1 next:nil} role:"leader" votes:{3:true}}`)
}

func TestFieldsAreSkippedAtAnyDepth(t *testing.T) {
	equal(t, rd.Fields(node{1, &node{}}, rd.Named("term")), "map[next:{next:nil}]")
}

func TestAFieldThatIsNotExportedCanBeUsed(t *testing.T) {
	equal(t, rd.Field(&node{1, &node{term: 2}}, "next", "term").Interface(), "2")
}

func TestAMissingFieldIsNamed(t *testing.T) {
	defer func() {
		equal(t, recover(), "the driver does not fit this version: raftdriver_test.node has no field vote")
	}()
	rd.Field(&node{}, "vote")
}

func TestEntriesAndPositionsAreWrittenAsInTheTables(t *testing.T) {
	joint := rd.Entry{Term: 3, OldVoters: []uint64{1}, Voters: []uint64{1, 2}, Learners: []uint64{3}}
	equal(t, []rd.Entry{{Term: 1}, {Term: 2, Command: "a"}, joint}, "[-1 a2 {1>1,2+3}3]")
	equal(t, []rd.Position{{}, {Index: 2, Term: 1}}, "[start 2@1]")
}
