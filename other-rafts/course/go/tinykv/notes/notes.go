//go:build go1.27

// Package notes hears what the copy of a solution does.
package notes

// most is the number of notes within one input after which a solution is taken to run without end.
const most = 200_000

var (
	// Listener is told of each note, if it is set.
	Listener func(statement string)
	// Count is the number of notes within the present input.
	Count int
)

// Note precedes each statement that changes a field. With an empty statement, it begins each function.
func Note(statement string) {
	if Count++; Count > most {
		Count = 0
		panic("infinite loop or recursion")
	}
	if Listener != nil {
		Listener(statement)
	}
}
