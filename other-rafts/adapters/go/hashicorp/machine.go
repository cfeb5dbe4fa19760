package main

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// The kinds of jobs.
const (
	applyJob    = "apply"
	snapshotJob = "snapshot"
)

// machine is the state machine: the list of the applied commands.
type machine struct {
	commands []string
	index    uint64    // of the last entry that it has got since its start or restoration
	applying *raft.Log // the entry with which it waits, or nil
	saving   *state    // the snapshot that is being saved, or nil
	stores   *stores
	delays   *delays
	leads    func() bool
}

func (m *machine) Apply(entry *raft.Log) any {
	m.applying = entry
	if *jobs {
		m.stores.host.AwaitJob(fmt.Sprint(applyJob, " ", entry.Index))
	} else if m.leads() {
		m.delays.beforeApply(entry)
	}
	m.commands, m.index, m.applying = append(m.commands, string(entry.Data)), entry.Index, nil
	return nil
}

// StoreConfiguration lets the library take a snapshot that ends in a configuration.
func (m *machine) StoreConfiguration(index uint64, _ raft.Configuration) { m.index = index }

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.saving = &state{m, rd.JSON(m.commands)}
	return m.saving, nil
}

// Restore changes nothing if it fails.
func (m *machine) Restore(source io.ReadCloser) error {
	if err := m.stores.attempt("restore"); err != nil {
		return err
	}
	m.commands, m.index = nil, 0
	return json.NewDecoder(source).Decode(&m.commands)
}

// state is what a snapshot has of a machine.
type state struct {
	machine *machine
	data    string
}

// Persist leaves it to the library to close the sink.
func (s *state) Persist(sink raft.SnapshotSink) error {
	s.machine.stores.host.AwaitJob(snapshotJob + " " + sink.ID())
	_, err := io.WriteString(sink, s.data)
	return err
}

func (s *state) Release() { s.machine.saving = nil }
