package main

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// The kinds of requests. A message is the kind, the number of reads that its sender has begun, and JSON.
const (
	preVoteKind   = "pre-vote?"
	voteKind      = "vote?"
	appendKind    = "append"
	heartbeatKind = "heartbeat"
	snapshotKind  = "snapshot"
	timeoutKind   = "timeout"
)

// installation is a request to install a snapshot, with its data.
type installation struct {
	raft.InstallSnapshotRequest
	State []byte
}

func encode(kind string, reads int, request any) string {
	return kind + " " + strconv.Itoa(reads) + " " + rd.JSON(request)
}

func kindOf(message string) string {
	kind, _, _ := strings.Cut(message, " ")
	return kind
}

// decode returns a request, which must not be changed.
var decode = remember(func(message string) any {
	var request any
	switch kindOf(message) {
	case preVoteKind:
		request = &raft.RequestPreVoteRequest{}
	case voteKind:
		request = &raft.RequestVoteRequest{}
	case snapshotKind:
		request = &installation{}
	case timeoutKind:
		request = &raft.TimeoutNowRequest{}
	default:
		request = &raft.AppendEntriesRequest{}
	}
	rd.Check(json.Unmarshal([]byte(strings.SplitN(message, " ", 3)[2]), request))
	return request
})

// remember saves the work of a decoder: a server is reached again by the same inputs, many times.
func remember[T any](decoder func(string) T) func(string) T {
	const most = 10_000
	known := map[string]T{}
	return func(text string) T {
		value, ok := known[text]
		if !ok {
			if len(known) == most {
				clear(known)
			}
			value = decoder(text)
			known[text] = value
		}
		return value
	}
}

// trim makes more answers equal, for a smaller search. A leader reads LastLog only in a refusal of its own term.
func trim(request, answer any) {
	if a, ok := answer.(*raft.AppendEntriesResponse); ok {
		if a.Success || a.Term > request.(*raft.AppendEntriesRequest).Term {
			a.LastLog = 0
		}
	}
}

func requestText(kind string, request any) string {
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest:
		return fmt.Sprintf("pre-vote? t%d log %d@%d", r.Term, r.LastLogIndex, r.LastLogTerm)
	case *raft.RequestVoteRequest:
		text := fmt.Sprintf("vote? t%d log %d@%d", r.Term, r.LastLogIndex, r.LastLogTerm)
		if r.LeadershipTransfer {
			text += " transfer"
		}
		return text
	case *raft.AppendEntriesRequest:
		if kind == heartbeatKind {
			return fmt.Sprint("heartbeat t", r.Term)
		}
		previous := rd.Position{Index: r.PrevLogEntry, Term: r.PrevLogTerm}
		return fmt.Sprintf("append t%d %v+%v c%d", r.Term, previous, shownEntries(r.Entries), r.LeaderCommitIndex)
	case *installation:
		return fmt.Sprintf("snapshot t%d %d@%d", r.Term, r.LastLogIndex, r.LastLogTerm)
	}
	return "timeout now"
}

func answerText(kind string, request, answer any) string {
	switch a := answer.(type) {
	case *raft.RequestPreVoteResponse:
		return verdict(a.Granted, "pre-vote", a.Term)
	case *raft.RequestVoteResponse:
		return verdict(a.Granted, "vote", a.Term)
	case *raft.InstallSnapshotResponse:
		return verdict(a.Success, fmt.Sprint("ack snapshot ", request.(*installation).LastLogIndex), a.Term)
	case *raft.AppendEntriesResponse:
		switch r := request.(*raft.AppendEntriesRequest); {
		case a.Success && kind == heartbeatKind:
			return fmt.Sprint("ack heartbeat t", a.Term)
		case a.Success:
			return fmt.Sprintf("ack %d t%d", r.PrevLogEntry+uint64(len(r.Entries)), a.Term)
		case a.Term > r.Term:
			return fmt.Sprint("stale, now t", a.Term)
		default:
			return fmt.Sprintf("no %d, log ends at %d t%d", r.PrevLogEntry, a.LastLog, a.Term)
		}
	}
	return "ack timeout now"
}

func verdict(isGranted bool, what string, term uint64) string {
	if !isGranted {
		what = "no " + what
	}
	return fmt.Sprint(what, " t", term)
}
