package main

import (
	"encoding/json"
	"io"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// machine is the state machine: the list of the applied commands.
type machine struct {
	commands []string
	index    uint64 // of the last entry that it has got since its start or restoration
	delays   *delays
	leads    func() bool
}

func (m *machine) Apply(entry *raft.Log) any {
	if m.leads() {
		m.delays.beforeApply(entry)
	}
	m.commands, m.index = append(m.commands, string(entry.Data)), entry.Index
	return nil
}

// StoreConfiguration lets the library take a snapshot that ends in a configuration.
func (m *machine) StoreConfiguration(index uint64, _ raft.Configuration) { m.index = index }

func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return state(rd.JSON(m.commands)), nil }

func (m *machine) Restore(source io.ReadCloser) error {
	m.commands, m.index = nil, 0
	return json.NewDecoder(source).Decode(&m.commands)
}

// state is what a snapshot has of a machine.
type state string

// Persist leaves it to the library to close the sink.
func (s state) Persist(sink raft.SnapshotSink) error {
	_, err := io.WriteString(sink, string(s))
	return err
}

func (state) Release() {}
