package harness

import (
	"fmt"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
)

const mostStackBytes = 64 << 20

// mostFrames limits the frames that name a place.
const mostFrames = 4

var (
	bubblePattern  = regexp.MustCompile(`synctest bubble \d+\]`)
	framePattern   = regexp.MustCompile(`(?m)^(?:created by )?course/[^.\s]+\.(?:\(\*Raft\)\.)?(\S+)(?:\(.*\)| in goroutine \d+)\n\t.*/(.+:\d+)`)
	creatorPattern = regexp.MustCompile(`(?m)^created by course/.*\n\t.*/(.+:\d+)`)
	statePattern   = regexp.MustCompile(`^goroutine .*\[(runnable|syscall).*synctest bubble`)
	durablePattern = regexp.MustCompile(`^goroutine .*\(durable\)`)
)

var dump = sync.OnceValue(func() []byte { return make([]byte, mostStackBytes) })

// stacks returns the stacks of all goroutines, its own first.
func stacks() []string {
	return strings.Split(string(dump()[:runtime.Stack(dump(), true)]), "\n\n")
}

// ownStacks returns the stacks of the goroutines of the caller's server.
func ownStacks() []string {
	all := stacks()
	bubble := bubblePattern.FindString(all[0])
	return slices.DeleteFunc(all, func(stack string) bool { return !strings.Contains(stack, bubble) })
}

// waitingGoroutines says where the goroutines of the caller's server are blocked, one line for each.
func waitingGoroutines() string {
	all := ownStacks()
	return whereabouts(all, "[chan send", "waits to send on a channel") +
		whereabouts(all, "(*ClientEnd).Call(", "waits for a reply") +
		whereabouts(all, "(*lock).wait(", "waits for a lock")
}

// standstill says why a step does not end. Only a goroutine that keeps running is a mistake of the solution. One that
// waits for something outside of its virtual time stops the clock as well, but that is a rule of synctest.
func standstill() failure {
	const looks = 10
	var all []string
	for look := 1; ; look++ {
		runtime.Gosched() // a goroutine that a real timer has just woken goes back to waiting
		all = stacks()
		running := slices.DeleteFunc(slices.Clone(all), func(stack string) bool { return !isRunning(stack) })
		if len(running) == 0 {
			break
		} else if look == looks {
			const text = "A goroutine runs without a pause, so no virtual time can pass."
			return failure{"no-busy-loop", text + whereabouts(running, "", "runs")}
		}
	}
	const text = "Virtual time (testing/synctest) stops while a goroutine waits for something that its server " +
		"did not create, such as a package-level channel or timer, a file, or a socket."
	all = slices.DeleteFunc(all, durablePattern.MatchString)
	return failure{"harness", text + whereabouts(all, "synctest bubble", "waits")}
}

// isRunning reports whether a goroutine of a server is at work. One that prints in a loop is mostly in a system call.
func isRunning(stack string) bool {
	state := statePattern.FindStringSubmatch(stack)
	return state != nil && (state[1] == "runnable" || strings.Contains(stack, "(*FD).Write("))
}

// sharedGoroutine returns the place that starts a goroutine which a second cluster does not start again.
func sharedGoroutine(startCluster func()) string {
	var counts [2]map[string]int
	for i := range counts {
		startCluster()
		counts[i] = map[string]int{}
		for _, creator := range creatorPattern.FindAllStringSubmatch(strings.Join(stacks(), "\n"), -1) {
			counts[i][creator[1]]++
		}
	}
	for _, place := range slices.Sorted(maps.Keys(counts[0])) {
		if counts[0][place] == counts[1][place] {
			return place
		}
	}
	return ""
}

// placeIn names the innermost frames of a stack that belong to the solution, and then the start of its goroutine.
func placeIn(stack string) string {
	var places []string
	for _, frame := range framePattern.FindAllStringSubmatch(stack, -1) {
		isNamed := slices.ContainsFunc(places, func(it string) bool { return strings.HasPrefix(it, frame[1]+".func") })
		if frame[1] != "(*ClientEnd).Call" && !isNamed && len(places) < mostFrames {
			places = append(places, fmt.Sprintf("%s (%s)", frame[1], frame[2]))
		}
	}
	return strings.Join(places, ", from ")
}

// whereabouts has a line for each place of the solution at which a goroutine has a mark in its stack.
func whereabouts(stacks []string, mark, verb string) string {
	var lines []string
	for _, stack := range stacks {
		stack, _, _ = strings.Cut(stack, "\ncreated by ")
		if place := placeIn(stack); place != "" && strings.Contains(stack, mark) {
			lines = append(lines, "\n  "+place+" "+verb)
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}
