package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	boat "github.com/lni/dragonboat/v3"
	"github.com/lni/dragonboat/v3/config"
	"github.com/lni/dragonboat/v3/logger"
	sm "github.com/lni/dragonboat/v3/statemachine"
)

const group = 1

// idleMachine is a state machine without a state.
type idleMachine struct{}

func (idleMachine) Update([]byte) (sm.Result, error) { return sm.Result{}, nil }
func (idleMachine) Lookup(any) (any, error)          { return nil, nil }
func (idleMachine) Close() error                     { return nil }

func (idleMachine) SaveSnapshot(io.Writer, sm.ISnapshotFileCollection, <-chan struct{}) error {
	return nil
}

func (idleMachine) RecoverFromSnapshot(io.Reader, []sm.SnapshotFile, <-chan struct{}) error {
	return nil
}

func silenceDragonboat() {
	for _, name := range []string{"config", "dragonboat", "logdb", "raft", "raftpb", "rsm", "transport"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
}

// dragonboat starts three servers with its default log. Commands have no session, and no snapshot is taken.
func dragonboat(folder string) propose {
	silenceDragonboat()
	members := map[uint64]string{1: address(1), 2: address(2), 3: address(3)}
	hosts := map[uint64]*boat.NodeHost{}
	for id, own := range members {
		data := filepath.Join(folder, fmt.Sprint(id))
		hosts[id] = must(boat.NewNodeHost(config.NodeHostConfig{NodeHostDir: data, RTTMillisecond: 50, RaftAddress: own, ListenAddress: loopback(ports + id)}))
		settings := config.Config{NodeID: id, ClusterID: group, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true}
		check(hosts[id].StartCluster(members, false, func(uint64, uint64) sm.IStateMachine { return idleMachine{} }, settings))
	}
	for {
		if id, isKnown, _ := hosts[1].GetLeaderID(group); isKnown {
			leader, session := hosts[id], hosts[id].GetNoOPSession(group)
			return func(command []byte) error {
				limit, cancel := context.WithTimeout(context.Background(), 5*time.Second)
				defer cancel()
				_, err := leader.SyncPropose(limit, session, command)
				return err
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}
