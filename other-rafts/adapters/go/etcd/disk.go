package main

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	rd "raftdriver"
)

const diskKey = "raft"

// part is a part of a Ready that has to be stored.
type part string

const (
	snapshotPart part = "snapshot"
	entriesPart  part = "entries"
	statePart    part = "state"
)

// statePlace says where a hard state waits that is written, but not synced. A crash loses it.
type statePlace string

const (
	never  statePlace = ""     // Every hard state is synced.
	inLog  statePlace = "log"  // It shares a file with the entries, so the next sync of anything saves it.
	inFile statePlace = "file" // It has its own file, which is synced only with a later hard state or a snapshot.
)

// durable is what survives a crash. Nothing that it points to is ever changed.
type durable struct {
	state    *pb.HardState
	snapshot *pb.Snapshot
	log      []*pb.Entry // the entries after the snapshot
	// incoming is a leader's snapshot that the hard state does not commit yet. A restart ignores it, as the etcd
	// server does, because the library refuses a commit index below its snapshot.
	incoming *pb.Snapshot
}

// disk is the stable storage of a server. A crash can come between any two calls of sync.
type disk struct {
	durable
	waiting   *pb.HardState // written, and not synced
	hasFailed bool          // the server has stopped at an error, and nothing more is written
	host      *rd.Host
}

func openDisk(host *rd.Host) disk {
	d := disk{durable: rd.Load[durable](host, diskKey), host: host}
	d.incoming = nil
	// With AsyncStorageWrites, the server's own snapshot can overtake the write of its commit index.
	if index := end(d.snapshot).Index; index > d.state.GetCommit() {
		d.state = &pb.HardState{Term: d.state.Term, Vote: d.state.Vote, Commit: new(index)}
	}
	return d
}

// store writes the parts of a Ready, in the order that the options name.
func (d *disk) store(ready raft.Ready) {
	hasState, hasSnapshot := !raft.IsEmptyHardState(ready.HardState), !raft.IsEmptySnap(ready.Snapshot)
	// MustSync does not speak of snapshots. One is acknowledged, so it needs its commit index on the disk.
	if unsynced != never && !ready.MustSync && !hasSnapshot {
		if hasState {
			d.waiting = ready.HardState
		}
		return
	}
	if unsynced == inLog {
		d.syncWaiting()
	}
	for _, next := range order {
		switch {
		case next == snapshotPart && hasSnapshot:
			d.incoming = ready.Snapshot
		case next == entriesPart && len(ready.Entries) > 0:
			d.log = slices.Concat(d.log[:ready.Entries[0].GetIndex()-end(d.snapshot).Index-1], ready.Entries)
		case next == statePart && hasState:
			d.setState(ready.HardState)
		default:
			continue
		}
		if d.incoming != nil && end(d.incoming).Index <= d.state.GetCommit() {
			d.snapshot, d.log, d.incoming = d.incoming, nil, nil
		}
		if !atomic {
			d.sync("write " + string(next))
		}
	}
	if atomic && (hasSnapshot || len(ready.Entries) > 0 || hasState) {
		d.sync("write")
	}
}

// compact replaces applied entries by the server's own snapshot.
func (d *disk) compact(snapshot *pb.Snapshot) {
	d.syncWaiting()
	d.snapshot, d.log = snapshot, d.log[end(snapshot).Index-end(d.snapshot).Index:]
	d.sync("save snapshot")
}

func (d *disk) setState(state *pb.HardState) {
	d.state, d.waiting = state, nil
	if *forgetVote {
		d.state = &pb.HardState{Term: state.Term, Commit: state.Commit}
	}
}

func (d *disk) syncWaiting() {
	if d.waiting != nil {
		d.setState(d.waiting)
		d.sync("write " + string(statePart))
	}
}

func (d *disk) sync(operation string) {
	if d.hasFailed = d.hasFailed || d.host.Fails(operation); !d.hasFailed {
		d.host.Store(diskKey, d.durable)
	}
}

// end returns the last entry that a snapshot replaces. The snapshot may be nil.
func end(snapshot *pb.Snapshot) rd.Position {
	return rd.Position{Index: snapshot.GetMetadata().GetIndex(), Term: snapshot.GetMetadata().GetTerm()}
}
