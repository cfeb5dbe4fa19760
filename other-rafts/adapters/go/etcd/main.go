// A driver for etcd's raft. It is a host as the library's README describes it: store, send, apply, advance.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	rd "raftdriver"
)

// wideWindow is a number of appends in flight that no run reaches.
const wideWindow = 256

var (
	preVote     = flag.Bool("pre-vote", false, "set Config.PreVote")
	checkQuorum = flag.Bool("check-quorum", false, "set Config.CheckQuorum")
	stepDown    = flag.Bool("step-down", false, "set Config.StepDownOnRemoval")
	window      = flag.Uint("window", wideWindow, "set Config.MaxInflightMsgs")
	oneEntry    = flag.Bool("one-entry", false, "set Config.MaxSizePerMsg so that an append has at most one entry")

	snapshots      = flag.Bool("snapshots", false, "take snapshots when the checker asks for them")
	parallelLeader = flag.Bool("parallel-leader", false, "a leader sends before it stores (thesis, 10.2.1)")
	reuseIDs       = flag.Bool("reuse-ids", false, "add removed servers again, which the library forbids")
	forgetVote     = flag.Bool("forget-vote", false, "a host's mistake: do not store the vote")
	sendFirst      = flag.Bool("send-first", false, "a host's mistake: every server sends before it stores")

	order    = []part{snapshotPart, entriesPart, statePart}
	atomic   bool
	unsynced = never
)

func main() {
	flag.Func("order", "a Ready's `writes`: atomic, or snapshot,entries,state (the default) in any order", setOrder)
	flag.Func("unsynced", "without MustSync, do not sync the hard state; its `place` is log or file", setUnsynced)
	flag.Parse()
	if flag.NArg() > 0 || *window == 0 {
		fmt.Fprintln(os.Stderr, "the driver takes only these options, and a window of at least 1:")
		flag.PrintDefaults()
		os.Exit(2)
	}
	limits := []string{"the host finishes each Ready before the next input"}
	if !*snapshots {
		limits = append(limits, "no snapshots")
	}
	if !*reuseIDs {
		limits = append(limits, "a removed server is not added again")
	}
	name := strings.Join(append([]string{"etcd's raft", version()}, os.Args[1:]...), " ")
	rd.Serve(rd.Driver{Name: name, Limits: limits, Start: start})
}

func setOrder(text string) error {
	if atomic = text == "atomic"; atomic {
		return nil
	}
	order = nil
	for name := range strings.SplitSeq(text, ",") {
		order = append(order, part(name))
	}
	if !slices.Equal(slices.Sorted(slices.Values(order)), []part{entriesPart, snapshotPart, statePart}) {
		return errors.New("write atomic, or each of snapshot, entries and state once, with commas between them")
	}
	return nil
}

func setUnsynced(text string) error {
	if unsynced = statePlace(text); unsynced != inLog && unsynced != inFile {
		return errors.New("write log or file")
	}
	return nil
}

// version returns the version of the library that is linked in.
func version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == "go.etcd.io/raft/v3" && module.Replace == nil {
				return strings.TrimPrefix(module.Version, "v")
			}
		}
	}
	return "(version unknown)"
}
