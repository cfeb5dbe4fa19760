//go:build go1.27

package main

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
	"github.com/pingcap-incubator/tinykv/raft"
)

// The timeouts of raftstore, in ticks.
const electionTicks, heartbeatTicks = 10, 2

// longestTimeout is the most ticks for which a timer of a solution is awaited.
const longestTimeout = 10 * electionTicks

// mostReadies limits the Readies after one input. A HasReady that is always true does no harm in raftstore.
const mostReadies = 8

// compactLog begins the data of an entry that compacts the log. The index follows.
const compactLog = "CompactLog "

// envelope is a message with what raftstore adds to it.
type envelope struct {
	From    uint64
	Epoch   int
	Message pb.Message
}

// clone returns a copy that shares nothing which a solution changes.
func (e envelope) clone() envelope {
	m := &e.Message
	m.Entries = slices.Clone(m.Entries)
	for i, entry := range m.Entries {
		m.Entries[i] = copyOf(entry)
	}
	if m.Snapshot = copyOf(m.Snapshot); m.Snapshot != nil {
		m.Snapshot.Metadata = copyOf(m.Snapshot.Metadata)
		if meta := m.Snapshot.Metadata; meta != nil && meta.ConfState != nil {
			meta.ConfState = &pb.ConfState{Nodes: slices.Clone(meta.ConfState.Nodes)}
		}
	}
	return e
}

func copyOf[T any](original *T) *T {
	if original == nil {
		return nil
	}
	value := *original
	return &value
}

// peer does with a RawNode what raftstore does, from one start to the next crash.
type peer struct {
	id     uint64
	disk   *storage
	node   *raft.RawNode // nil until a new peer gets a message, and after its removal
	outbox []envelope    // what the present input has sent

	// Raftstore can skip what was applied before the start, so that is allowed to come again.
	appliedAtStart uint64
	ignoresApplied bool
}

// start loads the peer, if the disk has one.
func (p *peer) start() {
	p.node, p.disk.generating = nil, false
	p.begin()
	if len(p.disk.Members) > 0 && !p.disk.destroyed {
		p.create()
	}
}

// begin precedes each input.
func (p *peer) begin() {
	p.outbox, p.disk.generated, p.disk.calls = p.outbox[:0], p.disk.generating, 0
}

func (p *peer) create() {
	node, err := raft.NewRawNode(p.config())
	if err != nil {
		fail("no-panic", "NewRawNode fails: %v", err)
	}
	p.node, p.appliedAtStart = node, p.disk.applied
	p.handleReady()
}

func (p *peer) config() *raft.Config {
	return &raft.Config{
		ID: p.id, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Applied: p.disk.applied, Storage: p.disk,
	}
}

func (p *peer) leads() bool { return p.node != nil && p.node.Raft.State == raft.StateLeader }

// receive drops what checkMessage and checkSnapshot drop. Here and below, an error says that the input was refused.
func (p *peer) receive(e envelope) {
	isStale := e.Epoch < p.disk.Epoch && !slices.Contains(p.disk.Members, e.From)
	isForeign := e.Message.Snapshot != nil && !slices.Contains(machineIn(e.Message.Snapshot).Members, p.id)
	if p.disk.destroyed || isStale || isForeign {
		return
	}
	if p.node == nil {
		p.create()
	}
	_ = p.node.Step(e.clone().Message)
	p.handleReady()
}

// tickUntil lets time pass until something has happened, or the role or the term has changed.
func (p *peer) tickUntil(hasHappened func() bool) {
	if p.node == nil {
		return
	}
	r := p.node.Raft
	state, term := r.State, r.Term
	for i := 0; i < longestTimeout && p.node != nil && r.State == state && r.Term == term && !hasHappened(); i++ {
		p.node.Tick()
		p.handleReady()
	}
}

// timeOut waits for the next heartbeat of a leader, or for the next campaign of another server.
func (p *peer) timeOut() { p.tickUntil(func() bool { return len(p.outbox) > 0 }) }

func (p *peer) endTransfer() { p.tickUntil(func() bool { return p.transferee() == 0 }) }

func (p *peer) transferee() uint64 { return field(p.node.Raft, "leadTransferee").Uint() }

func (p *peer) propose(command string) {
	if p.leads() {
		_ = p.node.Propose(wrapped(command))
		p.handleReady()
	}
}

// proposeCompaction does what onRaftGCLogTick does with the least limit, but not twice in a row.
func (p *peer) proposeCompaction() {
	s := p.disk
	if s.applied > s.truncated+1 && len(s.entries) > 0 && compactsTo(s.entries[len(s.entries)-1]) == 0 {
		p.propose(fmt.Sprint(compactLog, s.applied-1))
	}
}

func (p *peer) transfer(to uint64) {
	if p.leads() && slices.Contains(p.disk.Members, to) {
		p.node.TransferLeader(to)
		p.handleReady()
	}
}

// proposeMembers asks for these members, if they are one more or one less than the last in the log. Unless it is
// hasty, it waits until all changes in the log are applied.
func (p *peer) proposeMembers(members []uint64, isHasty bool) {
	latest := p.disk.machine
	for _, entry := range p.disk.entries {
		if entry.Index > p.disk.applied {
			latest.change(changeIn(entry))
		}
	}
	if !p.leads() || (latest.Epoch != p.disk.Epoch && !isHasty) {
		return
	}
	for _, id := range slices.Concat(members, latest.Members) {
		change, after := pb.ConfChange{ChangeType: pb.ConfChangeType_AddNode, NodeId: id}, latest
		if !slices.Contains(members, id) {
			change.ChangeType = pb.ConfChangeType_RemoveNode
		}
		if after.change(change) && slices.Equal(after.Members, members) {
			_ = p.node.ProposeConfChange(change)
			p.handleReady()
			return
		}
	}
}

// handleReady does what HandleRaftReady does: it saves, sends, applies and advances.
func (p *peer) handleReady() {
	for i := 0; i < mostReadies && p.node != nil && p.node.HasReady(); i++ {
		ready := p.node.Ready()
		p.disk.save(&ready)
		for _, m := range ready.Messages {
			p.outbox = append(p.outbox, envelope{p.id, p.disk.Epoch, m}.clone())
		}
		for _, entry := range ready.CommittedEntries {
			if p.apply(entry, &ready); p.node == nil {
				return
			}
		}
		p.node.Advance(ready)
	}
}

func (p *peer) apply(entry pb.Entry, ready *raft.Ready) {
	s := p.disk
	if meta := ready.Snapshot.Metadata; meta != nil && entry.Index <= meta.Index {
		return
	}
	if entry.Index <= p.appliedAtStart {
		p.ignoresApplied = p.ignoresApplied || entry.Index > s.truncated
		return
	}
	if entry.Index != s.applied+1 {
		fail("applied-in-order", "Ready.CommittedEntries has index %d after index %d", entry.Index, s.applied)
	}
	if entry.Index > s.last() {
		fail("applied-in-order", "Ready.CommittedEntries has index %d, but the stored log ends at %d",
			entry.Index, s.last())
	}
	s.applied = entry.Index
	if change := changeIn(entry); s.change(change) {
		if s.destroyed = !slices.Contains(s.Members, p.id); s.destroyed {
			p.node = nil
		} else {
			p.node.ApplyConfChange(change)
		}
	} else if index := compactsTo(entry); index > 0 {
		s.compact(index)
	} else if command := commandIn(entry); command != "" {
		s.Commands = append(slices.Clip(s.Commands), command)
	}
}

// change reports whether a change of the members has an effect.
func (m *machine) change(change pb.ConfChange) bool {
	id, adds := change.NodeId, change.ChangeType == pb.ConfChangeType_AddNode
	place, isMember := slices.BinarySearch(m.Members, id)
	switch {
	case adds && id != 0 && !isMember && !slices.Contains(m.Removed, id):
		m.Members = slices.Insert(slices.Clone(m.Members), place, id)
	case !adds && isMember && len(m.Members) > 1:
		m.Members = slices.Delete(slices.Clone(m.Members), place, place+1)
		m.Removed = append(slices.Clip(m.Removed), id)
	default:
		return false
	}
	m.Epoch++
	return true
}

// changeIn returns the change in an entry. It names nobody if there is none.
func changeIn(entry pb.Entry) (change pb.ConfChange) {
	if entry.EntryType != pb.EntryType_EntryConfChange || change.Unmarshal(entry.Data) != nil {
		return pb.ConfChange{}
	}
	return change
}

func compactsTo(entry pb.Entry) (index uint64) {
	if number, ok := strings.CutPrefix(unwrapped(entry.Data), compactLog); ok {
		index, _ = strconv.ParseUint(number, 10, 64) // proposeCompaction has written it
	}
	return index
}

func commandIn(entry pb.Entry) string {
	if entry.EntryType != pb.EntryType_EntryNormal || compactsTo(entry) > 0 {
		return ""
	}
	return unwrapped(entry.Data)
}

// log returns the entries after the truncated ones as Raft has them, which need not be as they are stored.
func (p *peer) log() []pb.Entry {
	s := p.disk
	if p.node == nil {
		return s.entries
	}
	log := slices.Clone(s.entries)
	for _, entry := range p.entries() {
		if place := entry.Index - s.truncated - 1; place == uint64(len(log)) {
			log = append(log, entry)
		} else if place < uint64(len(log)) && log[place].Term != entry.Term {
			log[place] = entry
		}
	}
	return log[:min(uint64(len(log)), max(p.node.Raft.RaftLog.LastIndex(), s.truncated)-s.truncated)]
}

// entries returns that field of RaftLog, or the stored entries if the solution has replaced it.
func (p *peer) entries() []pb.Entry {
	if f := field(p.node.Raft.RaftLog, "entries"); f.IsValid() && f.Type() == reflect.TypeFor[[]pb.Entry]() {
		return *(*[]pb.Entry)(f.Addr().UnsafePointer())
	}
	return p.disk.entries
}

// hardState returns the term, the vote and the commit index as Raft has them.
func (p *peer) hardState() pb.HardState {
	if p.node == nil {
		return p.disk.hard
	}
	r := p.node.Raft
	return pb.HardState{Term: r.Term, Vote: r.Vote, Commit: field(r.RaftLog, "committed").Uint()}
}

// field returns a field of the skeleton that is not exported.
func field(pointer any, name string) reflect.Value {
	return reflect.ValueOf(pointer).Elem().FieldByName(name)
}
