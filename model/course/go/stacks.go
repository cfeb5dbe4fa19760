package harness

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const mostStackBytes = 64 << 20

var (
	bubblePattern = regexp.MustCompile(`synctest bubble \d+\]`)
	framePattern  = regexp.MustCompile(`(?m)^course/[^.\s]+\.(?:\(\*Raft\)\.)?(\S+)\(.*\)\n\t.*/(.+:\d+)`)
)

// stacks returns the stacks of all goroutines, its own first.
func stacks() []string {
	dump := make([]byte, mostStackBytes)
	return strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n")
}

// waitingGoroutines says where the goroutines of the caller's server are blocked, one line for each.
func waitingGoroutines() string {
	all := stacks()
	bubble := bubblePattern.FindString(all[0])
	all = slices.DeleteFunc(all, func(stack string) bool { return !strings.Contains(stack, bubble) })
	return whereabouts(all, "[chan send", "waits to send on a channel") +
		whereabouts(all, "(*ClientEnd).Call(", "waits for a reply") +
		whereabouts(all, "(*lock).wait(", "waits for a lock")
}

func runningGoroutines() string { return whereabouts(stacks(), "[runnable", "runs") }

// whereabouts has a line for each place of the solution at which a goroutine has a mark in its stack.
func whereabouts(stacks []string, mark, verb string) string {
	var lines []string
	for _, stack := range stacks {
		if !strings.Contains(stack, mark) {
			continue
		}
		frames := framePattern.FindAllStringSubmatch(stack, -1)
		if i := slices.IndexFunc(frames, func(frame []string) bool { return frame[1] != "(*ClientEnd).Call" }); i >= 0 {
			lines = append(lines, fmt.Sprintf("\n  %s (%s) %s", frames[i][1], frames[i][2], verb))
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}
