// A driver for hashicorp/raft: a whole node with its goroutines and timers, in virtual time.
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	rd "raftdriver"
)

// The features. Each multiplies the states of a search, so none is on by default.
var (
	preVote   = flag.Bool("pre-vote", false, "ask for pre-votes, as the library does by default")
	snapshots = flag.Bool("snapshots", false, "take snapshots, and compact the log")
	trailing  = flag.Uint64("trailing", 0, "TrailingLogs: the entries that a compaction leaves")
	batch     = flag.Int("batch", 64, "MaxAppendEntries: the most entries of a request")
	members   = flag.Bool("members", false, "add and remove voters")
	learners  = flag.Bool("learners", false, "like -members, and also add, promote and demote non-voters")
	spare     = flag.Bool("spare", false, "the last of several servers is a non-voter at first")
	reads     = flag.Bool("reads", false, "answer reads after VerifyLeader, once an entry of the term is applied")
	barrier   = flag.Bool("barrier", false, "answer each read after a Barrier of its own")
	lease     = flag.Bool("lease", false, "a leader steps down by its lease, and not at every check of its quorum")
	handOver  = flag.Bool("await-transfers", false, "a transfer lasts until it has succeeded, or its time is over")
	pipelines = flag.Bool("pipeline", false, "offer pipelines, as NetworkTransport does")
	fastPath  = flag.Bool("fast-path", false, "handle heartbeats beside the main loop, as NetworkTransport does")
)

// What the host offers to a hunt.
var (
	jobs     = flag.Bool("jobs", false, "offer a state machine that lags, and snapshots that take long to save")
	failing  = flag.Bool("errors", false, "offer errors of the three stores, and of the state machine's Restore")
	joiners  = flag.Bool("joiners", false, "offer servers that start outside the cluster; needs -members or -learners")
	outcomes = flag.Bool("outcomes", false, "tell clients what became of their proposals; implies -await-transfers")
	timed    = flag.Bool("clock", false, "offer virtual time; implies -lease")
)

// The faults and delays of the host.
var (
	slowApply = flag.Bool("slow-apply", false, "a leader's state machine applies commands only at a heartbeat")
	slowLog   = flag.Bool("slow-log", false,
		"reading a command for a request lasts until a heartbeat, or until the entry is replaced; "+
			"with -pipeline, only for a pipeline")
	failingDeletes = flag.Bool("failing-deletes", false, "every second DeleteRange returns an error, the first too")
	failAtRead     = flag.String("fail-at-read", "",
		"the open calls of these `kinds` fail when a read begins: append, heartbeat, snapshot, with commas between")
	wholeSteps = flag.Bool("whole-steps", false, "do not crash between the writes of one step")
	forgetVote = flag.Bool("forget-vote", false, "a host's mistake: lose the vote at a restart")
)

func main() {
	flag.Parse()
	if err := checkFlags(); err != nil {
		fmt.Fprintf(os.Stderr, "%v; -help lists the flags\n", err)
		os.Exit(2)
	}
	*members, *lease, *handOver = *members || *learners, *lease || *timed, *handOver || *outcomes
	name := strings.Join(append([]string{"hashicorp/raft", version()}, os.Args[1:]...), " ")
	rd.ServeInBubble(rd.Driver{
		Name: name, Limits: limits(), Start: start, Offers: offers(), WholeSteps: *wholeSteps, MostStarts: 1e6,
	})
}

func offers() rd.Offers {
	all := rd.Offers{Errors: *failing, Joining: *joiners, Outcomes: *outcomes}
	if *jobs {
		all.Jobs = []string{applyJob}
		if *snapshots {
			all.Jobs = append(all.Jobs, snapshotJob)
		}
	}
	if *timed {
		all.Clock.ElectionTimeout = longestSilenceMs
	}
	return all
}

func checkFlags() error {
	for _, kind := range kindsThatFailAtRead() {
		if !slices.Contains([]string{appendKind, heartbeatKind, snapshotKind}, kind) {
			return fmt.Errorf("-fail-at-read has %q, which is no kind of a leader's calls", kind)
		}
	}
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("%q is no flag", flag.Arg(0))
	case *reads && *barrier:
		return fmt.Errorf("-reads and -barrier are two ways to read: choose one")
	case *joiners && !*members && !*learners:
		return fmt.Errorf("-joiners needs -members or -learners")
	case *jobs && *slowApply:
		return fmt.Errorf("-jobs and -slow-apply are two ways to delay the state machine: choose one")
	case *batch < 1 || *batch > 1024:
		return fmt.Errorf("-batch is %d, and the library takes 1 to 1024", *batch)
	}
	return nil
}

func kindsThatFailAtRead() []string {
	return strings.FieldsFunc(*failAtRead, func(letter rune) bool { return letter == ',' })
}

func version() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == "github.com/hashicorp/raft" {
				if module.Replace != nil {
					module = module.Replace
				}
				return strings.TrimPrefix(module.Version, "v")
			}
		}
	}
	return "(version unknown)"
}

func limits() []string {
	var absent []string
	for name, isOn := range map[string]bool{
		"pre-vote": *preVote, "snapshots": *snapshots, "changes of members": *members,
		"reads": *reads || *barrier, "pipelines": *pipelines, "fast path": *fastPath,
	} {
		if !isOn {
			absent = append(absent, name)
		}
	}
	slices.Sort(absent)
	all := []string{"calls fail when their role or term ends", "transfers only to a voter with the whole log"}
	if len(absent) > 0 {
		all = append(all, "no "+strings.Join(absent, ", "))
	}
	return all
}
