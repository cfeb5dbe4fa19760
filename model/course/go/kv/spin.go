package harness

import "time"

// A loop that waits without a pause passes the course's tests, but would stop virtual time. So the checker's copy of a
// solution lets such a loop sleep. That is a schedule like any other: a goroutine may always be slow.

// loop is a loop of the solution without a counter or a range.
type loop struct {
	instant time.Time
	turns   int // at that instant
	spins   bool
}

var loopAt = memoized(func(int) *loop { return new(loop) })

// Turn begins each turn of the loop with this number.
func Turn(number int) {
	const mostTurns, mostIfItSpins = 20_000, 3
	l, now := loopAt(number), time.Now()
	if !now.Equal(l.instant) {
		l.instant, l.turns = now, 0
	}
	if l.turns++; l.turns > mostTurns || (l.spins && l.turns > mostIfItSpins) {
		l.spins = true
		time.Sleep(2 * time.Millisecond)
	}
}
