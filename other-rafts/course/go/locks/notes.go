package sync

import "runtime"

// Noted is told of each statement that changes a field or sends on a channel, before it runs.
// It needs [Tracing].
var Noted = func(statement string, frames [12]uintptr) {}

// Note precedes such a statement in the copy of a solution.
func Note(statement string) {
	if Tracing.Load() {
		var frames [12]uintptr
		runtime.Callers(2, frames[:])
		Noted(statement, frames)
	}
}
