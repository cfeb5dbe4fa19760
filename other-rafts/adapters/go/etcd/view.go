package main

import (
	"fmt"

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

// View shows the log of the disk: at rest, the node has no other entries.
func (s *server) View() rd.View {
	status, stored := s.node.BasicStatus(), s.disk.durable
	members := membersIn(stored.snapshot.GetMetadata().GetConfState())
	view := rd.View{
		Term: status.GetTerm(), VotedFor: status.GetVote(), Role: roles[status.RaftState], Leader: status.Lead,
		Snapshot: end(stored.snapshot), Log: entries(stored.log, members), Commit: status.GetCommit(),
		Applied: status.Applied, Commands: s.commands, More: map[string]string{},
	}
	view.SetSnapshotMembers(members)
	view.Disk = fmt.Sprint(stored.state.GetTerm(), stored.state.GetVote(), stored.state.GetCommit(),
		view.Snapshot, members, stored.snapshot.GetData(), view.Log)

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
	if view.Role == rd.Leader {
		showFollowers(&view, status.ID, peers.Progress)
	}
	return view
}

func showFollowers(view *rd.View, leader uint64, all tracker.ProgressMap) {
	hidden := []string{"Match", "Next", "IsLearner"}
	if *window >= wideWindow {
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
