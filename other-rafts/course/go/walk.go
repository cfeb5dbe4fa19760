package harness

import (
	"math/rand/v2"
	"slices"
)

// features are the parts of the lab that a run uses, beside elections.
type features struct {
	Commands  bool `json:"commands"`
	Crashes   bool `json:"crashes"`
	Snapshots bool `json:"snapshots"`
	Pauses    bool `json:"pauses"` // of the service
}

// A walk has at most so many moves, and ends early if it has too many steps.
const (
	mostMoves = 60
	mostSteps = 400
)

// mostAtOnce limits the late messages of one move.
const mostAtOnce = 6

// walker takes random steps. Single steps would seldom get far, so most moves are whole exchanges.
type walker struct {
	*cluster
	*rand.Rand
	features
	heldBack int // of eight replies
}

// walk takes random moves, and then heals the network. Each walk has its own mix of moves, and lacks some of them
// (Groce and others, "Swarm Testing", 2012).
func walk(c *cluster, with features) {
	w := walker{c, rand.New(rand.NewPCG(uint64(c.seed), 0)), with, 0}
	w.heldBack = []int{0, 1, 1, 4}[w.IntN(4)]
	var moves []func()
	add := func(wanted bool, least, most int, move func()) {
		if weight := least + w.IntN(most-least+1); wanted && weight > 0 {
			moves = append(moves, slices.Repeat([]func(){move}, weight)...)
		}
	}
	add(true, 1, 6, func() { candidate := w.anybody(); w.campaign(candidate, w.others(candidate)) })
	add(true, 2, 8, func() { w.replicate(w.leader(), w.anybody()) })
	add(true, -3, 3, func() { w.do(w.anybody(), "timeout") })
	add(true, -2, 2, func() { w.do(w.leader(), "heartbeat") })
	add(true, -3, 8, func() { w.anyCall("request") })
	add(true, -3, 8, func() { w.anyCall("reply") })
	add(true, -2, 2, func() { w.anyCall("fail") })
	add(true, -2, 2, func() { w.catchUp(w.anybody(), "request") })
	add(true, -1, 3, func() { w.catchUp(w.leader(), "reply") })
	add(with.Commands, -3, 2, w.comeback)
	add(with.Commands, -6, 2, w.figure8)
	add(with.Commands, -2, 4, w.commit)
	add(with.Commands, -3, 2, w.relapse)
	add(with.Commands, 1, 5, func() { w.do(w.leader(), "start") })
	add(with.Commands, -8, 1, func() { w.do(w.anybody(), "start") })
	add(with.Crashes, 0, 3, func() { w.do(w.anybody(), "crash") })
	add(with.Snapshots, 1, 4, func() { w.do(w.anybody(), "snapshot") })
	add(with.Snapshots, -2, 2, func() { w.do(w.anybody(), "snapshot-next") })
	add(with.Snapshots, -3, 2, w.heir)
	add(with.Snapshots, -4, 2, w.overtake)
	add(with.Pauses, -4, 3, w.toggleService)
	add(with.Pauses, -3, 2, w.slowFollower)
	left := w.IntN(1+w.IntN(mostMoves)) + w.IntN(8)
	// A plot goes as planned only in a cluster that other moves have not yet upset.
	if plots := w.plots(); c.now == 0 && w.IntN(4) == 0 {
		if with.Commands {
			w.someLeader()
		}
		plots[w.IntN(len(plots))]()
		left = w.IntN(4)
	}
	for ; left > 0 && c.failure == nil && c.now < mostSteps; left-- {
		moves[w.IntN(len(moves))]()
	}
	goal := "elect"
	if with.Commands {
		goal = "agree"
	}
	if w.IntN(3) == 0 {
		goal += "-without"
	}
	w.do(w.anybody(), goal)
}

func (w walker) do(server int, input string) { w.take(Step{Server: server, Do: input}) }

func (w walker) anybody() int { return w.IntN(len(w.servers)) }

// leader returns a server that believes that it leads, mostly the newest one; any server if there is none.
func (w walker) leader() int {
	best, newest := w.servers[w.anybody()], w.IntN(4) > 0
	for _, s := range w.servers {
		if s.leads && (!best.leads || (newest && s.term > best.term)) {
			best = s
		}
	}
	return best.me
}

func (w walker) toggleService() {
	if s := w.servers[w.anybody()]; s.service.paused.Load() {
		w.resume(s.me)
	} else {
		w.do(s.me, "pause")
	}
}

// slowFollower lets a leader get ahead of a follower's service.
func (w walker) slowFollower() {
	follower := w.anybody()
	w.do(follower, "pause")
	for range 2 {
		w.commit()
		w.replicate(w.leader(), follower)
	}
	w.resume(follower)
}

func (w walker) resume(server int) {
	if w.Snapshots && w.IntN(2) == 0 {
		w.do(server, "snapshot")
	}
	w.do(server, "resume")
}

// anyCall takes a step with a call, more often with a new one.
func (w walker) anyCall(do string) {
	calls := slices.DeleteFunc(slices.Clone(w.calls), func(it *call) bool {
		_, possible := it.step(do)
		return !possible
	})
	if len(calls) > 0 {
		w.advance(calls[len(calls)-1-w.IntN(1+w.IntN(len(calls)))], do)
	}
}

// exchange delivers the newest request between two servers, and mostly its reply.
// It reports whether there is a request that was sent after the given step.
func (w walker) exchange(from, to, after int) bool {
	for _, it := range slices.Backward(w.calls) {
		if it.from == from && it.to == to && it.sentAt > after && !it.delivered {
			if w.advance(it, "request"); w.IntN(8) >= w.heldBack {
				w.advance(it, "reply")
			}
			return true
		}
	}
	return false
}

// others returns the other servers in a random order.
func (w walker) others(than int) []int {
	return slices.DeleteFunc(w.Perm(len(w.servers)), func(server int) bool { return server == than })
}

// elect lets a server ask some voters, until it leads or has had so many tries.
func (w walker) elect(candidate int, voters []int, tries int) {
	w.replicate(candidate, voters[0]) // a leader of the past learns of the present
	for ; tries > 0 && !w.servers[candidate].leads; tries-- {
		before := w.now
		w.do(candidate, "timeout")
		for _, voter := range voters {
			w.exchange(candidate, voter, before)
		}
	}
}

// campaign lets a server ask the first of some voters, as many as a majority needs, and begin its work.
func (w walker) campaign(candidate int, voters []int) {
	w.elect(candidate, voters[:len(w.servers)/2], 1+w.IntN(3))
	for w.Commands && w.servers[candidate].leads && w.IntN(2) == 0 {
		w.do(candidate, "start")
	}
	if w.IntN(3) == 0 {
		w.replicate(candidate, w.anybody())
	}
}

// commit lets a leader try to commit a new command on a bare majority.
func (w walker) commit() {
	leader := w.leader()
	w.do(leader, "start")
	others, half := w.others(leader), len(w.servers)/2
	for _, follower := range others[:half] {
		w.replicate(leader, follower)
	}
	for _, server := range []int{leader, others[0]} {
		if w.Snapshots && w.IntN(2) == 0 {
			w.do(server, "snapshot")
		}
	}
	if w.IntN(4) == 0 { // one that lacks the command must not win
		w.campaign(others[half], others)
	}
}

// catchUp gives a server some of the requests or replies that are still on their way to it.
func (w walker) catchUp(server int, do string) {
	calls, last := slices.Clone(w.calls), w.now+mostAtOnce
	for _, i := range w.Perm(len(calls)) {
		if step, possible := calls[i].step(do); possible && step.Server == server && w.now < last {
			w.take(step)
		}
	}
}

// replicate lets a leader talk to a follower for some rounds.
func (w walker) replicate(leader, follower int) {
	before := w.now
	for rounds := 1 + w.IntN(3); rounds > 0 && w.servers[leader].leads && leader != follower; rounds-- {
		w.round(leader, follower, before)
	}
}

// round delivers a request that a leader has sent after a step, or else its next heartbeat.
// It reports whether there was one.
func (w walker) round(leader, follower, after int) bool {
	if w.exchange(leader, follower, after) {
		return true
	}
	if w.do(leader, "heartbeat"); w.exchange(leader, follower, after) {
		return true
	}
	// This leader sends nothing until its last call has ended.
	w.arrive(leader, follower, "request")
	w.arrive(follower, leader, "reply")
	return false
}

// someLeader returns a leader, and tries to elect one if there is none.
func (w walker) someLeader() int {
	leader := w.leader()
	w.heldBack = 0
	w.elect(leader, w.others(leader), 2)
	return leader
}

// level gives each of some followers enough rounds to get the log of a leader, mostly.
func (w walker) level(leader int, followers ...int) {
	before := w.now - 1
	for _, follower := range slices.Repeat(followers, 2) {
		w.replicate(leader, follower)
		// Some leaders send their entries apart from their heartbeats.
		for left := mostAtOnce; left > 0 && w.exchange(leader, follower, before); left-- {
		}
	}
}

// unanswered gives a follower new commands. Its reply stays on the way.
func (w walker) unanswered(leader, follower, commands int) {
	w.heldBack = 8
	w.do(leader, "heartbeat") // a leader with one call at a time then sends all commands together
	for range commands {
		w.do(leader, "start")
	}
	if after := w.now; !w.round(leader, follower, after) {
		w.round(leader, follower, after)
	}
	w.arrive(leader, follower, "request")
}

// arrive delivers all requests or replies that are on their way between two servers, mostly the newest first.
func (w walker) arrive(from, to int, do string) {
	calls := slices.Clone(w.calls)
	if w.IntN(4) > 0 {
		slices.Reverse(calls)
	}
	for _, it := range calls {
		if step, _ := it.step(do); step.Peer == from && step.Server == to {
			w.advance(it, do)
		}
	}
}
