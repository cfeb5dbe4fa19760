package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	rd "raftdriver"
)

// The keys of the disk. The first three are the library's.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
	logKey       = "log"
	snapshotsKey = "snapshots"
)

// writes names the operations that write the library's keys.
var writes = map[string]string{termKey: "write term", voteTermKey: "write term of vote", candidateKey: "write vote"}

var errDisk = errors.New("the disk has failed")

// stores is the StableStore, the LogStore and the SnapshotStore. Each call that changes one is one atomic write.
// The log may have gaps, like that of raft-boltdb.
type stores struct {
	host      *rd.Host
	delays    *delays
	hasFailed bool   // with -failing-deletes: whether the last one has
	lastError string // the last operation that a hunt has let fail, with its term
}

// attempt returns an error if a hunt lets an operation fail.
func (s *stores) attempt(operation string) error {
	if s.host.Fails(operation) {
		s.lastError = fmt.Sprint(operation, " t", s.term())
		return errDisk
	}
	return nil
}

// write changes nothing if it fails.
func (s *stores) write(operation, key string, value any) error {
	err := s.attempt(operation)
	if err == nil {
		s.host.Store(key, value)
	}
	return err
}

func (s *stores) Get(key []byte) ([]byte, error) { return rd.Load[[]byte](s.host, string(key)), nil }

func (s *stores) GetUint64(key []byte) (uint64, error) {
	return rd.Load[uint64](s.host, string(key)), nil
}

func (s *stores) Set(key, value []byte) error {
	return s.write(writes[string(key)], string(key), value)
}

func (s *stores) SetUint64(key []byte, value uint64) error {
	return s.write(writes[string(key)], string(key), value)
}

func (s *stores) term() uint64 { return rd.Load[uint64](s.host, termKey) }

// log returns the entries in the order of their indexes.
func (s *stores) log() []*raft.Log { return rd.Load[[]*raft.Log](s.host, logKey) }

// place returns where an index is in a log, or would be.
func place(log []*raft.Log, index uint64) (at int, found bool) {
	return slices.BinarySearchFunc(log, index, func(entry *raft.Log, index uint64) int {
		return cmp.Compare(entry.Index, index)
	})
}

// entry returns nil if there is none.
func (s *stores) entry(index uint64) *raft.Log {
	log := s.log()
	if at, found := place(log, index); found {
		return log[at]
	}
	return nil
}

// isReplaced reports whether another entry or a snapshot has taken the place of an entry.
func (s *stores) isReplaced(former *raft.Log) bool {
	if entry := s.entry(former.Index); entry != nil {
		return entry.Term != former.Term
	}
	return s.newestSnapshot().Index >= former.Index
}

func (s *stores) FirstIndex() (uint64, error) {
	if isCalledBy("emitLogStoreMetrics") {
		runtime.Goexit() // it only feeds a gauge, and would wake every 10 s of a leader's time
	}
	if log := s.log(); len(log) > 0 {
		return log[0].Index, nil
	}
	return 0, nil
}

func (s *stores) LastIndex() (uint64, error) {
	if log := s.log(); len(log) > 0 {
		return log[len(log)-1].Index, nil
	}
	return 0, nil
}

func (s *stores) GetLog(index uint64, result *raft.Log) error {
	if entry := s.entry(index); entry != nil {
		s.delays.beforeRead(entry)
	}
	entry := s.entry(index)
	if entry == nil {
		return raft.ErrLogNotFound
	}
	*result = *entry
	result.AppendedAt = time.Time{} // only metrics read it, and no two messages would be equal
	return nil
}

func (s *stores) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s *stores) StoreLogs(entries []*raft.Log) error {
	return s.replace("write entries", entries[0].Index, entries[len(entries)-1].Index, entries)
}

func (s *stores) DeleteRange(first, last uint64) error {
	if *failingDeletes {
		if s.hasFailed = !s.hasFailed; s.hasFailed {
			return errDisk
		}
	}
	return s.replace("delete entries", first, last, nil)
}

func (s *stores) replace(operation string, first, last uint64, entries []*raft.Log) error {
	log := s.log()
	begin, _ := place(log, first)
	end, _ := place(log, last+1)
	return s.write(operation, logKey, slices.Concat(log[:begin], entries, log[end:]))
}

// snapshot is a stored snapshot.
type snapshot struct {
	raft.SnapshotMeta
	state string
}

// snapshots returns all that were ever stored, the newest first, in the order of FileSnapshotStore.
func (s *stores) snapshots() []snapshot { return rd.Load[[]snapshot](s.host, snapshotsKey) }

// newestSnapshot has the index 0 if there is none.
func (s *stores) newestSnapshot() snapshot {
	if all := s.snapshots(); len(all) > 0 {
		return all[0]
	}
	return snapshot{}
}

func (s *stores) List() (all []*raft.SnapshotMeta, _ error) {
	for _, stored := range s.snapshots() {
		all = append(all, &stored.SnapshotMeta)
	}
	return all, nil
}

func (s *stores) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := s.attempt("open snapshot"); err != nil {
		return nil, nil, err
	}
	for _, stored := range s.snapshots() {
		if stored.ID == id {
			return &stored.SnapshotMeta, io.NopCloser(strings.NewReader(stored.state)), nil
		}
	}
	return nil, nil, fmt.Errorf("there is no snapshot %s", id)
}

func (s *stores) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	meta := raft.SnapshotMeta{Version: version, ID: rd.Position{Index: index, Term: term}.String(), Index: index,
		Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex}
	return &sink{stores: s, meta: meta}, nil
}

// sink is a snapshot that is being written. The disk has none of it until it is closed.
type sink struct {
	strings.Builder
	stores *stores
	meta   raft.SnapshotMeta
}

func (s *sink) ID() string    { return s.meta.ID }
func (s *sink) Cancel() error { return nil }

// ReadFrom saves the 32 KiB that io.Copy would allocate.
func (s *sink) ReadFrom(source io.Reader) (int64, error) {
	data, err := io.ReadAll(source)
	s.Write(data)
	return int64(len(data)), err
}

func (s *sink) Close() error {
	s.meta.Size = int64(s.Len())
	all := append([]snapshot{{s.meta, s.String()}}, s.stores.snapshots()...)
	slices.SortStableFunc(all, func(a, b snapshot) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
	})
	all = slices.CompactFunc(all, func(a, b snapshot) bool { return a.ID == b.ID })
	return s.stores.write("save snapshot", snapshotsKey, all)
}
