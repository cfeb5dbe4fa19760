package main

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	rd "raftdriver"
)

var (
	roles = []rd.Role{raft.StateFollower: rd.Follower, raft.StatePreCandidate: rd.PreCandidate,
		raft.StateCandidate: rd.Candidate, raft.StateLeader: rd.Leader}
	// protobufCaches are the fields that the generated code adds to each message.
	protobufCaches = rd.Named("state", "sizeCache", "unknownFields")
)

func (s *server) View() rd.View {
	status := s.node.BasicStatus()
	snapshot, log := s.log()
	members := membersIn(snapshot.GetMetadata().GetConfState())
	view := rd.View{
		Term: status.GetTerm(), VotedFor: status.GetVote(), Role: roles[status.RaftState], Leader: status.Lead,
		Snapshot: end(snapshot), Log: entries(log, members), Commit: status.GetCommit(),
		Applied: s.applied, Commands: s.commands, More: map[string]string{},
		Disk: rd.Load[durable](s.host, diskKey).String(),
	}
	view.SetSnapshotMembers(members)
	if s.disk.hasFailed {
		view.Role = rd.Stopped
		return view
	}

	inner := rd.Field(s.node, "raft")
	peers := rd.Field(inner, "trk").Addr().Interface().(*tracker.ProgressTracker)
	more := func(name string, matters bool, value any) {
		if matters {
			view.More[name] = rd.Text(value, protobufCaches)
		}
	}
	reads, early := rd.Field(inner, "readOnly"), rd.Field(inner, "pendingReadIndexMessages")
	change := rd.Field(inner, "pendingConfIndex").Uint()
	more("votes", len(peers.Votes) > 0, peers.Votes)
	more("reads", rd.Field(reads, "acks").Len() > 0, reads)
	more("early reads", early.Len() > 0, early)
	more("no change before", change > status.Applied, change)
	more("hands over to", status.LeadTransferee != raft.None, status.LeadTransferee)
	more("in contact", *checkQuorum && status.Lead != raft.None, s.electionElapsed().Int() < electionTicks)
	more("uncommitted bytes", *uncommittedBytes > 0, rd.Field(inner, "uncommittedSize"))
	more("ms of the timeout", *clock, uint64(min(s.electionElapsed().Int(), 2*electionTicks))*tickMs+s.sinceTick)
	more("proposals", len(s.proposals) > 0, s.proposals)
	more("open reads", (*forward || *async) && len(s.reads) > 0, s.reads)
	more("confirmed reads", len(s.confirmed) > 0, s.confirmed)
	for kind, queue := range s.queues {
		more(kind, len(queue) > 0, queue)
	}
	if view.Role == rd.Leader {
		showFollowers(&view, status.ID, peers.Progress)
	}
	return view
}

// log returns the node's log, with what is not stored yet.
func (s *server) log() (*pb.Snapshot, []*pb.Entry) {
	unstable := rd.Field(s.node, "raft", "raftLog", "unstable")
	log := rd.Field(unstable, "entries").Interface().([]*pb.Entry)
	if incoming := s.incomingSnapshot(); incoming != nil {
		return incoming, log
	}
	snapshot := rd.Must(s.storage.Snapshot())
	if first, offset := end(snapshot).Index+1, rd.Field(unstable, "offset").Uint(); first < offset {
		log = slices.Concat(rd.Must(s.storage.Entries(first, offset, math.MaxUint64)), log)
	}
	if end(snapshot).Index == 0 { // it only holds the founders
		return nil, log
	}
	return snapshot, log
}

func (d durable) String() string {
	members := membersIn(d.snapshot.GetMetadata().GetConfState())
	return fmt.Sprint(d.state.GetTerm(), d.state.GetVote(), d.state.GetCommit(),
		end(d.snapshot), members, d.snapshot.GetData(), entries(d.log, members))
}

func showFollowers(view *rd.View, leader uint64, all tracker.ProgressMap) {
	hidden := []string{"Match", "Next", "IsLearner"}
	if *window >= wideWindow && *inflightBytes == 0 {
		hidden = append(hidden, "Inflights")
	}
	if !*checkQuorum && !*snapshots {
		hidden = append(hidden, "RecentActive")
	}
	view.Followers = map[uint64]rd.Progress{}
	for id, progress := range all {
		if id != leader {
			view.Followers[id] = rd.Progress{Match: progress.Match, Next: progress.Next}
			view.More[fmt.Sprint("n", id)] = rd.Text(progress, rd.Named(hidden...))
		}
	}
}

// entries shows a log that begins with these members.
func entries(log []*pb.Entry, members rd.Entry) []rd.Entry {
	shown := make([]rd.Entry, len(log))
	for i, e := range log {
		if e.GetType() == pb.EntryConfChangeV2 {
			members = membersAfter(e, members)
			shown[i] = members
		} else {
			shown[i] = rd.Entry{Term: e.GetTerm(), Command: string(e.GetData())}
		}
	}
	return shown
}
