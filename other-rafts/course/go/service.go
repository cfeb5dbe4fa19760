package harness

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
)

// abandoned ends a run without a verdict. A server may wait for a service that does not read applyCh, for example.
const abandoned = "abandoned"

type snapshotter interface{ Snapshot(index int, data []byte) }

// installer is the interface of 2021 and 2022.
type installer interface {
	CondInstallSnapshot(term, index int, data []byte) bool
}

func (s *server) installer() (raft installer, isAsked bool) {
	raft, ok := s.raft.(installer)
	return raft, ok && !s.Unasked
}

// service reads applyCh and takes snapshots in one goroutine, like the course's tester.
type service struct {
	server       *server
	commands     []any // from index 1 on
	snapshot     int   // the index of the last snapshot that it has taken or installed
	snapshotNext bool  // whether it takes one after the next command
	refused      bool  // whether CondInstallSnapshot has refused one
	jobs         chan func()
	paused, busy atomic.Bool
}

func newService(s *server, applyCh reflect.Value) *service {
	v := &service{server: s, jobs: make(chan func())}
	if data := s.disk.ReadSnapshot(); len(data) > 0 {
		v.restore(decodeSnapshot(string(data)))
	}
	go func() {
		cases := []reflect.SelectCase{
			{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(v.jobs)},
			{Dir: reflect.SelectRecv, Chan: applyCh},
		}
		for {
			for v.paused.Load() {
				(<-v.jobs)()
			}
			switch chosen, value, open := reflect.Select(cases); {
			case !open:
				cases = cases[:1]
			case chosen == 0:
				value.Interface().(func())()
			default:
				v.busy.Store(true)
				v.read(reflect.Indirect(value))
				v.busy.Store(false)
				s.wake()
			}
		}
	}()
	return v
}

// do lets the service do a job between two messages.
func (v *service) do(job func()) {
	done := make(chan struct{})
	v.jobs <- func() { job(); close(done) }
	<-done
}

func (v *service) read(message reflect.Value) {
	if !message.IsValid() { // a nil pointer
		return
	}
	get := message.FieldByName
	_, takesSnapshots := v.server.raft.(snapshotter)
	if takesSnapshots && carriesSnapshots(message.Type()) && get("SnapshotValid").Bool() {
		term, _ := snapshotTermField.number(message)
		index, _ := snapshotIndexField.number(message)
		v.install(term, index, get("Snapshot").Bytes())
	} else if index, command, ok := commandIn(message); ok {
		v.apply(index, command)
	}
}

func (v *service) apply(index int, command any) {
	s, next := v.server, len(v.commands)+1
	// With CondInstallSnapshot, the service has to drop the commands that a snapshot has overtaken.
	if _, drops := s.installer(); (drops && 0 < index && index <= v.snapshot) || (index == 0 && next == 1) {
		return
	}
	if index != next {
		s.broken("applied-in-order", fmt.Sprintf("S%d sends index %d on applyCh, but index %d is next.", s.me, index, next))
		return
	}
	v.commands = append(v.commands, command)
	s.applied(s.me, index, command)
	if v.snapshotNext {
		v.takeSnapshot()
	}
}

func (v *service) install(term, index int, data []byte) {
	s := v.server
	if index <= 0 && len(data) == 0 {
		return
	}
	raft, asks := s.installer()
	if asks && !raft.CondInstallSnapshot(term, index, data) {
		v.refused = true
		return
	}
	commands := decodeSnapshot(string(data))
	if len(commands) != index {
		const text = "S%d sends a snapshot with SnapshotIndex %d on applyCh, but its data ends at index %d."
		s.broken("snapshot-is-prefix", fmt.Sprintf(text, s.me, index, len(commands)))
	} else if index < len(v.commands) {
		const text = "S%d sends a snapshot with SnapshotIndex %d on applyCh, and so moves its service backwards from index %d."
		s.broken("snapshot-only-advances", fmt.Sprintf(text, s.me, index, len(v.commands)))
	}
	v.restore(commands)
}

func (v *service) restore(commands []any) {
	v.commands, v.snapshot = slices.Clone(commands), len(commands)
}

func (v *service) takeSnapshot() {
	raft, ok := v.server.raft.(snapshotter)
	if !ok || len(v.commands) <= v.snapshot {
		return
	}
	v.snapshot, v.snapshotNext = len(v.commands), false
	raft.Snapshot(v.snapshot, encodeSnapshot(v.commands))
}

// encodeSnapshot writes commands in the tester's format.
func encodeSnapshot(commands []any) []byte {
	var data bytes.Buffer
	encoder := gob.NewEncoder(&data)
	must(encoder.Encode(len(commands)))
	must(encoder.Encode(append([]any{nil}, commands...)))
	return data.Bytes()
}

// decodeSnapshot returns the commands of a snapshot; none if the data is no snapshot.
var decodeSnapshot = memoized(func(data string) (commands []any) {
	decoder := gob.NewDecoder(bytes.NewBufferString(data))
	if decoder.Decode(new(int)) != nil || decoder.Decode(&commands) != nil || len(commands) == 0 {
		return nil
	}
	return commands[1:]
})
