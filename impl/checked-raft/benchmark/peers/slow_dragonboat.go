package main

import (
	"context"
	"sync/atomic"

	boat "github.com/lni/dragonboat/v3"
	"github.com/lni/dragonboat/v3/config"
	"github.com/lni/dragonboat/v3/raftio"
	sm "github.com/lni/dragonboat/v3/statemachine"
	"github.com/lni/goutils/vfs"
)

type slowMachine struct {
	idleMachine
	apply *delay
}

func (m slowMachine) Update([]byte) (sm.Result, error) {
	m.apply.sleep()
	return sm.Result{}, nil
}

// slowDisk is an error injector, because dragonboat accepts no other wrapper of a file system.
type slowDisk struct{ fsync *delay }

func (d slowDisk) MaybeError(operation vfs.Op) error {
	if operation == vfs.OpSync {
		d.fsync.sleep()
	}
	return nil
}

// noReuse creates a new file where Pebble recycles a log file, because vfs.Wrap injects nothing into a recycled one.
type noReuse struct {
	vfs.FS
	disk slowDisk
}

func (fs noReuse) ReuseForWrite(old, name string) (vfs.File, error) {
	check(fs.Remove(old))
	return vfs.Wrap(fs.FS, fs.disk).Create(name)
}

// leadership is the term in which a server leads, or 0.
type leadership struct{ atomic.Uint64 }

func (l *leadership) LeaderUpdated(info raftio.LeaderInfo) {
	if info.LeaderID == info.NodeID {
		l.Store(info.Term)
	} else {
		l.Store(0)
	}
}

func slowDragonboat(_ string, plan scenario, id uint64) *slowServer {
	silenceDragonboat()
	members := map[uint64]string{1: loopback(plan.Ports + 1), 2: loopback(plan.Ports + 2), 3: loopback(plan.Ports + 3)}
	term := &leadership{}
	server := &slowServer{leadsIn: term.Load}
	disk := slowDisk{&server.fsync}
	host := must(boat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: "/data", RTTMillisecond: 100, RaftAddress: members[id], RaftEventListener: term,
		Expert: config.ExpertConfig{FS: vfs.Wrap(noReuse{vfs.NewMem(), disk}, disk)},
	}))
	machine := func(uint64, uint64) sm.IStateMachine { return slowMachine{apply: &server.apply} }
	check(host.StartCluster(members, false, machine, config.Config{
		NodeID: id, ClusterID: group, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true,
		SnapshotEntries: snapshotBytes / plan.CommandBytes, CompactionOverhead: retainedBytes / plan.CommandBytes,
		MaxInMemLogSize: plan.BacklogBytes,
	}))
	session := host.GetNoOPSession(group)
	server.propose = func(command []byte) error {
		limit, cancel := context.WithTimeout(context.Background(), deadline)
		defer cancel()
		_, err := host.SyncPropose(limit, session, command)
		return err
	}
	return server
}
