package harness

import "time"

// A loop that waits without a pause passes the course's tests, but would stop virtual time. So the checker's copy of a
// solution lets such a loop sleep. That is a schedule like any other: a goroutine may always be slow.

// loop is a loop of the solution without a counter or a range.
type loop struct {
	last  time.Time // when its last turn has begun
	turns int       // since its last pause
	spins bool
}

var loopAt = memoized(func(int) *loop { return new(loop) })

// Turn begins each turn of the loop with this number.
func Turn(number int) {
	const mostTurns, mostIfItSpins = 20_000, 3
	l, now := loopAt(number), time.Now()
	if pause := now.Sub(l.last); pause < 0 || pause > 20*time.Microsecond {
		l.turns = 0
	} else if pause > 0 {
		l.turns += mostTurns / 100 // only a loop that waits has a sleep that is so short
	}
	l.last = now
	if l.turns++; l.turns > mostTurns || (l.spins && l.turns > mostIfItSpins) {
		l.spins = true
		time.Sleep(2 * time.Millisecond)
	}
}
