package main

import (
	"runtime"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// delays holds goroutines of the library in calls of the log store and of the state machine, until a later input.
type delays struct {
	reads []*delay // of the log
	apply *delay   // nil unless the state machine waits

	// Whether the present input is one during which nothing of that kind waits.
	readsAreFast, applyIsFast bool
}

// delay is a goroutine that waits with an entry.
type delay struct {
	entry *raft.Log
	ended chan struct{}
}

// begin begins an input. It lets the reads go on, and the state machine.
func (d *delays) begin(endsReads, endsApply bool) {
	d.readsAreFast, d.applyIsFast = endsReads, endsReads || endsApply
	if d.applyIsFast && d.apply != nil {
		close(d.apply.ended)
		d.apply = nil
		rd.Rest()
	}
	d.endReads(func(*raft.Log) bool { return endsReads })
}

func (d *delays) endReads(choose func(*raft.Log) bool) {
	var ending []*delay
	d.reads = slices.DeleteFunc(d.reads, func(read *delay) bool {
		if !choose(read.entry) {
			return false
		}
		ending = append(ending, read)
		return true
	})
	for _, read := range ending {
		close(read.ended)
	}
	if len(ending) > 0 {
		rd.Rest()
	}
}

// beforeRead waits if a command is read for a request.
func (d *delays) beforeRead(entry *raft.Log) {
	sender := "replicateTo"
	if *pipelines {
		sender = "pipelineSend"
	}
	if *slowLog && !d.readsAreFast && entry.Type == raft.LogCommand && isCalledBy("setNewLogs") && isCalledBy(sender) {
		read := &delay{entry, make(chan struct{})}
		d.reads = append(d.reads, read)
		<-read.ended
	}
}

func (d *delays) beforeApply(entry *raft.Log) {
	if *slowApply && !d.applyIsFast {
		d.apply = &delay{entry, make(chan struct{})}
		<-d.apply.ended
	}
}

// isCalledBy reports whether a function with this name is among the nearest callers.
func isCalledBy(function string) bool {
	var callers [8]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		if found := strings.HasSuffix(frame.Function, "."+function); found || !more {
			return found
		}
	}
}
