// A driver for etcd's raft. It is a host as the library's README describes it: store, send, apply, advance.
package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"go.etcd.io/raft/v3"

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
	leaseReads  = flag.Bool("lease-reads", false, "set ReadOnlyLeaseBased; needs -check-quorum and -clock")

	messageBytes     = flag.Uint64("message-bytes", math.MaxUint64, "set Config.MaxSizePerMsg")
	inflightBytes    = flag.Uint64("inflight-bytes", 0, "set Config.MaxInflightBytes")
	applyBytes       = flag.Uint64("apply-bytes", math.MaxUint64, "set Config.MaxCommittedSizePerReady")
	uncommittedBytes = flag.Uint64("uncommitted-bytes", 0, "set Config.MaxUncommittedEntriesSize")

	async       = flag.Bool("async", false, "set Config.AsyncStorageWrites, and offer the work of its threads as jobs")
	lateChanges = flag.Bool("late-changes", false, "with -async, apply a change that a snapshot has overtaken")
	failing     = flag.Bool("errors", false, "offer writes that fail; the server then stops")
	joiners     = flag.Bool("joiners", false, "offer servers that start outside the cluster")
	outcomes    = flag.Bool("outcomes", false, "tell clients what became of their proposals")
	forward     = flag.Bool("forward", false, "take requests at followers too, and apply each command once")
	clock       = flag.Bool("clock", false, "offer virtual time")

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
	if *oneEntry {
		*messageBytes = 0
	}
	if err := checkFlags(); err != nil {
		fmt.Fprintf(os.Stderr, "%v; -help lists the flags\n", err)
		os.Exit(2)
	}
	var limits []string
	if !*async {
		limits = append(limits, "the host finishes each Ready before the next input")
	}
	if !*snapshots {
		limits = append(limits, "no snapshots")
	}
	if !*reuseIDs {
		limits = append(limits, "a removed server is not added again")
	}
	name := strings.Join(append([]string{"etcd's raft", version()}, os.Args[1:]...), " ")
	rd.Serve(rd.Driver{Name: name, Limits: limits, Start: start, Offers: offers()})
}

func checkFlags() error {
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("%q is no flag", flag.Arg(0))
	case *window == 0:
		return errors.New("-window must be at least 1")
	case *inflightBytes > 0 && *inflightBytes < *messageBytes:
		return errors.New("-inflight-bytes needs -one-entry, or -message-bytes of at most as many")
	case *leaseReads && !(*checkQuorum && *clock):
		return errors.New("-lease-reads needs -check-quorum and -clock")
	case *async && (*sendFirst || *parallelLeader):
		return errors.New("with -async, the library decides what is sent before a write")
	case *lateChanges && !*async:
		return errors.New("-late-changes needs -async")
	}
	return nil
}

func offers() rd.Offers {
	all := rd.Offers{Errors: *failing, Joining: *joiners, Outcomes: *outcomes, AnyServer: *forward, Retries: *forward}
	if *async {
		all.Jobs = []string{writeJob, applyJob}
	}
	if *clock {
		all.Clock.ElectionTimeout = 2 * electionTicks * tickMs
	}
	if *leaseReads {
		all.Clock.Drift = new(0) // the library states no bound
	}
	return all
}

func config(id uint64, storage raft.Storage) *raft.Config {
	c := &raft.Config{
		ID: id, Storage: storage, Logger: logger, ElectionTick: electionTicks, HeartbeatTick: 1,
		PreVote: *preVote, CheckQuorum: *checkQuorum, StepDownOnRemoval: *stepDown, AsyncStorageWrites: *async,
		MaxSizePerMsg: *messageBytes, MaxInflightMsgs: int(*window), MaxInflightBytes: *inflightBytes,
		MaxCommittedSizePerReady: *applyBytes, MaxUncommittedEntriesSize: *uncommittedBytes,
	}
	if *leaseReads {
		c.ReadOnlyOption = raft.ReadOnlyLeaseBased
	}
	return c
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
