package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

type slowFSM struct {
	idleFSM
	apply *delay
}

func (f slowFSM) Apply(*raft.Log) any {
	f.apply.sleep()
	return nil
}

// slowLog charges one fsync for each append, which is the least that a durable store needs.
type slowLog struct {
	raft.LogStore
	fsync *delay
}

func (l slowLog) StoreLogs(entries []*raft.Log) error {
	l.fsync.sleep()
	return l.LogStore.StoreLogs(entries)
}

func slowHashicorp(folder string, plan scenario, id uint64) *slowServer {
	var members raft.Configuration
	for id := uint64(1); id <= 3; id++ {
		member := raft.Server{ID: raft.ServerID(fmt.Sprint(id)), Address: raft.ServerAddress(loopback(plan.Ports + id))}
		members.Servers = append(members.Servers, member)
	}
	server, store, config := &slowServer{}, raft.NewInmemStore(), raft.DefaultConfig()
	config.LocalID, config.LogOutput = raft.ServerID(fmt.Sprint(id)), io.Discard
	config.SnapshotThreshold, config.TrailingLogs = snapshotBytes/plan.CommandBytes, retainedBytes/plan.CommandBytes
	config.SnapshotInterval = 500 * time.Millisecond
	snapshots := must(raft.NewFileSnapshotStore(filepath.Join(folder, fmt.Sprint(id)), 1, io.Discard))
	// The transport's timeout has to outlast the slowest fsync.
	transport := must(raft.NewTCPTransport(loopback(plan.Ports+id), nil, 3, 10*time.Second, io.Discard))
	node := must(raft.NewRaft(config, slowFSM{apply: &server.apply}, slowLog{store, &server.fsync}, store, snapshots, transport))
	check(node.BootstrapCluster(members).Error())
	server.leadsIn = func() uint64 {
		if node.State() != raft.Leader {
			return 0
		}
		return node.CurrentTerm()
	}
	server.propose = func(command []byte) error {
		// Apply's own timeout covers only the wait for its queue.
		outcome := make(chan error, 1)
		go func() { outcome <- node.Apply(command, deadline).Error() }()
		select {
		case err := <-outcome:
			return err
		case <-time.After(deadline):
			return os.ErrDeadlineExceeded
		}
	}
	return server
}
