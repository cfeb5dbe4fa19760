// Package harness runs a solution of the Raft lab of MIT's 6.5840 in virtual time, for "raftcheck lab".
//
// It knows the solution only by reflection, and so fits the interfaces of all years. A generated test contains
// replay.go and the files that it needs; see embedded.rs. These need nothing but each other and the standard library.
package harness

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	locks "harness/locks"
	"raftdriver"
)

// Crashed servers stay in memory, so the checker replaces a process after so many of them.
const mostStarts = 1500

// job is a line of the checker.
type job struct {
	Do          string    `json:"do"` // "probe", "play" or "race"
	Profile     profile   `json:"profile"`
	Servers     int       `json:"servers"`
	Seed        int64     `json:"seed"`
	Steps       []Step    `json:"steps"`
	Walk        *features `json:"walk"` // random steps after the given ones
	WithSteps   bool      `json:"with_steps"`
	WithRecords bool      `json:"with_records"`
}

var (
	// checker is a descriptor of its own, because solutions print to standard output, even before main.
	checker    = os.NewFile(3, "checker")
	stepsBegun atomic.Int64
	working    atomic.Bool
)

func tell(kind string, value any) { must(json.NewEncoder(checker).Encode(map[string]any{kind: value})) }

// Main is the driver of the search that RAFTCHECK_SEARCH describes. Without one, it does the jobs on standard input.
func Main(makeRaft any) {
	must(os.Setenv("GODEBUG", os.Getenv("GODEBUG")+goSettings))
	if text := os.Getenv("RAFTCHECK_SEARCH"); text != "" {
		var config search
		must(json.Unmarshal([]byte(text), &config))
		config.Profile.Make, os.Stdout = makeRaft, checker
		raftdriver.ServeInBubble(raftdriver.Driver{Start: config.start, WholeSteps: true, MostStarts: mostStarts})
	}
	serveJobs(watch, func(t *testing.T, j job) {
		j.Profile.Make = makeRaft
		working.Store(true)
		result := j.run(t)
		working.Store(false)
		tell("end", result)
	})
}

func (j job) run(t *testing.T) *failure {
	stepsBegun.Add(1)
	locks.Tracing.Store(j.WithRecords)
	locks.Contended.Store(nil)
	n := &recorder{job: j, places: map[*call]string{}, changes: changes{}}
	locks.Noted = n.note
	fresh := func(solution Solution) *cluster { return newCluster(t, solution, j.Servers, j.Seed, n) }
	switch j.Do {
	case "probe":
		return probe(fresh, j.Profile, func(p profile) { tell("profile", p) })
	case "race":
		race(t, j.Profile)
		return nil
	}
	c := fresh(j.Profile.Solution)
	n.cluster = c
	for _, s := range c.servers {
		n.ends(Step{Server: s.me}, nil)
	}
	for _, step := range j.Steps {
		c.take(step)
	}
	if j.Walk != nil {
		walk(c, *j.Walk)
	}
	if j.WithRecords && c.failure != nil && c.failure.Property == "comes-to-rest" {
		c.failure.Text += showHolder(locks.Contended.Load())
		if i := slices.IndexFunc(c.servers, func(s *server) bool { return s.stuck }); i >= 0 {
			c.clocks[i].run(func() { c.failure.Text += waitingGoroutines() })
		}
	}
	return c.failure
}

// showHolder says where a lock was taken, and where that goroutine is now.
func showHolder(holder *locks.Holder) string {
	if holder == nil || placeOf(holder.TakenAt) == "" {
		return ""
	}
	text := "\nThe lock was taken in " + placeOf(holder.TakenAt) + "."
	for _, stack := range stacks() {
		stack, _, _ = strings.Cut(stack, "\ncreated by ")
		if strings.HasPrefix(stack, holder.Goroutine) && placeIn(stack) != "" {
			return text + "\nIts holder waits in " + placeIn(stack) + "."
		}
	}
	return text + " That function has returned."
}

// watch ends the process if a step does not end. It counts its own turns, so that a busy machine is no reason.
func watch() {
	const looks = 20
	for last, same := int64(0), 0; same < looks; same++ {
		time.Sleep(longestStep / looks)
		if now := stepsBegun.Load(); now != last || !working.Load() {
			last, same = now, 0
		}
	}
	tell("end", standstill())
	os.Exit(0)
}
