package main

import (
	"encoding/json"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	rd "raftdriver"
)

// changeTo returns the change from the present members to others, or nil if the host refuses it.
//
// If it concerns several servers, the library enters joint consensus, and leaves it by itself. A change lists only
// differences, so its context has the members for the view.
func (s *server) changeTo(voters, learners []uint64) *pb.ConfChangeV2 {
	var changes []*pb.ConfChangeSingle
	from := membersIn(s.members)
	servers := slices.Concat(voters, learners, from.Voters, from.Learners)
	slices.Sort(servers)
	for _, id := range slices.Compact(servers) {
		before, after := place(id, from.Voters, from.Learners), place(id, voters, learners)
		if before == after {
			continue
		}
		if before == pb.ConfChangeRemoveNode && !s.isNew(id) && !*reuseIDs {
			return nil
		}
		changes = append(changes, &pb.ConfChangeSingle{Type: after.Enum(), NodeId: new(id)})
	}
	if len(changes) == 0 {
		return nil
	}
	to := rd.Entry{Voters: voters, Learners: learners}
	if len(changes) > 1 {
		to.OldVoters = from.Voters
	}
	return &pb.ConfChangeV2{Changes: changes, Context: rd.Must(json.Marshal(to))}
}

// place returns the kind of change that gives a server its place among these members.
func place(id uint64, voters, learners []uint64) pb.ConfChangeType {
	if slices.Contains(voters, id) {
		return pb.ConfChangeAddNode
	} else if slices.Contains(learners, id) {
		return pb.ConfChangeAddLearnerNode
	}
	return pb.ConfChangeRemoveNode
}

func changeIn(e *pb.Entry) *pb.ConfChangeV2 {
	change := new(pb.ConfChangeV2)
	rd.Check(proto.Unmarshal(e.GetData(), change))
	return change
}

// membersIn returns the members of a configuration, which may be nil.
func membersIn(state *pb.ConfState) rd.Entry {
	learners := slices.Concat(state.GetLearners(), state.GetLearnersNext())
	slices.Sort(learners)
	return rd.Entry{Voters: state.GetVoters(), OldVoters: state.GetVotersOutgoing(), Learners: learners}
}

// membersAfter returns the members that an entry of type EntryConfChangeV2 makes out of the former ones.
func membersAfter(e *pb.Entry, former rd.Entry) (members rd.Entry) {
	if change := changeIn(e); change.LeaveJoint() {
		members = rd.Entry{Voters: former.Voters, Learners: former.Learners}
	} else {
		rd.Check(json.Unmarshal(change.GetContext(), &members))
	}
	members.Term, members.WhenApplied = e.GetTerm(), true
	return members
}
