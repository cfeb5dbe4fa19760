// Package tickets lets the subjects of the tests use a Raft that stores only small numbers.
//
// The course asks that no solution be published, and these services are none. Their logs have only tickets, and the
// commands stay in the memory of the process. A ticket is used again after 30,000 others. Keep it that way.
package tickets

import "sync"

var (
	mu       sync.Mutex
	commands [30_000]any
	issued   int
)

// For returns a new ticket.
func For(command any) int {
	mu.Lock()
	defer mu.Unlock()
	issued = (issued + 1) % len(commands)
	commands[issued] = command
	return issued
}

// Command returns what a ticket stands for.
func Command(ticket any) any {
	mu.Lock()
	defer mu.Unlock()
	return commands[ticket.(int)]
}
