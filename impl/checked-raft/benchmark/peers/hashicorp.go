package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	bolt "github.com/hashicorp/raft-boltdb/v2"
)

// idleFSM is a state machine without a state, and its snapshot.
type idleFSM struct{}

func (idleFSM) Apply(*raft.Log) any                  { return nil }
func (idleFSM) Snapshot() (raft.FSMSnapshot, error)  { return idleFSM{}, nil }
func (idleFSM) Restore(io.ReadCloser) error          { return nil }
func (idleFSM) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (idleFSM) Release()                             {}

// hashicorp starts three servers with raft-boltdb, a cache of the log and the largest batches.
func hashicorp(folder string) propose {
	var members raft.Configuration
	for id := uint64(1); id <= 3; id++ {
		server := raft.Server{ID: raft.ServerID(fmt.Sprint(id)), Address: raft.ServerAddress(address(id))}
		members.Servers = append(members.Servers, server)
	}
	var servers []*raft.Raft
	for place, member := range members.Servers {
		own := filepath.Join(folder, string(member.ID))
		check(os.MkdirAll(own, 0o700))
		config := raft.DefaultConfig()
		config.LocalID, config.LogOutput = member.ID, io.Discard
		config.BatchApplyCh, config.MaxAppendEntries = true, 1024
		store := must(bolt.NewBoltStore(filepath.Join(own, "log")))
		snapshots := must(raft.NewFileSnapshotStore(own, 1, io.Discard))
		public := must(net.ResolveTCPAddr("tcp", string(member.Address)))
		transport := must(raft.NewTCPTransport(loopback(ports+uint64(place)+1), public, 3, time.Second, io.Discard))
		server := must(raft.NewRaft(config, idleFSM{}, must(raft.NewLogCache(4096, store)), store, snapshots, transport))
		check(server.BootstrapCluster(members).Error())
		servers = append(servers, server)
	}
	for {
		for _, server := range servers {
			if server.State() == raft.Leader {
				return func(command []byte) error { return server.Apply(command, 0).Error() }
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}
