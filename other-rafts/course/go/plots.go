package harness

import "slices"

// plots returns the moves of a walk that take a whole history in which solutions often fail.
func (w walker) plots() []func() {
	switch {
	case !w.Commands:
		return []func(){w.lateVotes, w.secondLeaderships}
	case w.Snapshots:
		return []func(){w.relapse, w.heir, w.overtake}
	case len(w.servers) > 3:
		return []func(){w.figure8, w.comeback}
	}
	return []func(){w.figure8, w.relapse}
}

// lateVotes gives a candidate the votes of its last term in the next one, which one of its voters has won.
func (w walker) lateVotes() {
	candidate, half := w.anybody(), len(w.servers)/2
	others := w.others(candidate)
	w.heldBack = 8
	w.elect(candidate, others[:half], 1)
	w.heldBack = 0
	w.elect(others[0], others[half:], 1)
	w.do(candidate, "timeout")
	for _, voter := range others[:half] {
		w.arrive(voter, candidate, "reply")
	}
}

// secondLeaderships lets two servers win twice each. A timer that has run out in between may not start again.
func (w walker) secondLeaderships() {
	servers := w.Perm(len(w.servers))
	w.heldBack = 0
	for _, candidate := range slices.Repeat(servers[:2], 2) {
		w.elect(candidate, servers[2:], 3)
	}
}

// figure8 takes the paper's Figure 8. Two rivals append an entry each, and then win in turn.
func (w walker) figure8() {
	first, half := w.leader(), len(w.servers)/2
	others := w.others(first)
	voters, witnesses, second := others[:half], others[half:2*half-1], others[2*half-1]
	w.heldBack = 0
	w.do(first, "start")
	w.level(first, witnesses...)
	w.elect(second, voters, 3)
	w.do(second, "start")
	w.elect(first, voters, 3)
	if w.level(first, witnesses...); half > 1 && w.IntN(2) == 0 {
		w.do(first, "start") // some leaders send or count old entries only with a new one
	}
	w.level(first, voters[half-1])
	if w.elect(second, slices.Concat(voters[:1], witnesses), 3); w.IntN(2) == 0 {
		w.do(second, "start")
	}
	w.level(second, voters...)
}

// comeback lets a leader lose its office while only one follower has its last entries, and win it again. Replies to
// its earlier leadership arrive then. If it counts them, its rival overwrites what it commits.
func (w walker) comeback() {
	w.heldBack = 0
	leader, half := w.someLeader(), len(w.servers)/2
	others := w.others(leader)
	witness, rival, voters := others[0], others[len(others)-1], others[half-1:2*half-1]
	w.level(leader, others...)
	// Some leaders believe a reply only if its request begins at their nextIndex, or ends within their log.
	answered, open := w.IntN(2), 1+w.IntN(2)
	for range answered {
		w.do(leader, "start")
		w.level(leader, witness)
	}
	w.unanswered(leader, witness, open)
	if w.elect(rival, voters, 3); w.IntN(4) > 0 {
		w.do(rival, "start")
		w.level(rival, leader)
	}
	w.elect(leader, voters, 3)
	for range answered + open - 1 {
		w.do(leader, "start")
	}
	w.arrive(witness, leader, "reply")
	if w.IntN(4) > 0 {
		w.level(leader, voters[1:]...)
		w.elect(rival, []int{voters[0], witness}, 3)
		w.do(rival, "start")
		w.level(rival, others[:half]...)
	}
}

// overtake lets a follower apply more than a snapshot has that is on its way to it.
func (w walker) overtake() {
	w.heldBack = 0
	leader := w.someLeader()
	others := w.others(leader)
	w.level(leader, others[0])
	w.unanswered(leader, others[0], 1)
	w.level(leader, others[1:]...)
	w.do(leader, "snapshot")
	w.do(leader, "heartbeat")
	w.arrive(others[0], leader, "reply")
	w.do(leader, "start")
	w.level(leader, slices.Concat(others, others[:1])...)
	w.arrive(leader, others[0], "request")
}

// heir lets a follower lead that has just got all its state from a snapshot, or from its disk.
func (w walker) heir() {
	leader := w.leader()
	others := w.others(leader)
	heir := others[len(others)-1]
	w.heldBack = 0
	w.sendSnapshot(leader, others[:len(w.servers)/2], heir, false)
	if w.Crashes && w.IntN(3) == 0 {
		w.do(heir, "crash")
	}
	w.elect(heir, w.others(heir), 2)
	w.commit()
}

// sendSnapshot lets a leader commit without a follower, and bring that one up to date by a snapshot. Further requests
// may stay on their way.
func (w walker) sendSnapshot(leader int, majority []int, behind int, repeats bool) {
	w.do(leader, "start")
	w.level(leader, majority...)
	w.do(leader, "snapshot")
	for left := 4; left > 0 && w.servers[behind].service.snapshot < w.servers[leader].service.snapshot; left-- {
		if repeats {
			w.do(leader, "heartbeat")
		}
		w.round(leader, behind, w.now)
	}
}

// relapse gives a follower older requests after it has helped to commit. Then a server without the command asks for
// its vote.
func (w walker) relapse() {
	leader, half := w.leader(), len(w.servers)/2
	others := w.others(leader)
	w.heldBack = 0
	if w.Snapshots && w.IntN(2) == 0 {
		w.sendSnapshot(leader, others[half:], others[0], true)
	} else {
		w.do(leader, "heartbeat")
	}
	w.do(leader, "start")
	for _, follower := range others[:half] {
		w.replicate(leader, follower)
	}
	w.catchUp(others[0], "request")
	w.campaign(others[half], slices.Concat(others[:1], others[half+1:]))
}
