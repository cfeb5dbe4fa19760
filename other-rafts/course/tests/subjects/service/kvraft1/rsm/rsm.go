// Package rsm is part of a subject of the tests, and no solution: see package tickets.
package rsm

import (
	"sync"
	"time"

	"6.5840/labrpc"
	raft "6.5840/raft1"
	"6.5840/raftapi"
	"6.5840/tester1"
	"6.5840/tickets"
)

type StateMachine interface {
	DoOp(any) any
	Snapshot() []byte
	Restore([]byte)
}

type result struct{ ticket, value any }

type RSM struct {
	Raft    *raft.Raft
	mu      sync.Mutex
	waiting map[int]chan result
}

func MakeRSM(servers []*labrpc.ClientEnd, me int, disk *tester.Persister, maxraftstate int, machine StateMachine) *RSM {
	applyCh := make(chan raftapi.ApplyMsg)
	r := &RSM{Raft: raft.Make(servers, me, disk, applyCh).(*raft.Raft), waiting: map[int]chan result{}}
	machine.Restore(disk.ReadSnapshot())
	go func() {
		for message := range applyCh {
			if message.SnapshotValid {
				machine.Restore(message.Snapshot)
				continue
			}
			r.answer(message.CommandIndex, result{message.Command, machine.DoOp(tickets.Command(message.Command))})
			if maxraftstate >= 0 && disk.RaftStateSize() > maxraftstate {
				r.Raft.Snapshot(message.CommandIndex, machine.Snapshot())
			}
		}
	}()
	return r
}

func (r *RSM) answer(index int, got result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if results, ok := r.waiting[index]; ok {
		delete(r.waiting, index)
		results <- got
	}
}

// Submit returns what DoOp has returned, or nil.
func (r *RSM) Submit(request any) any {
	ticket, results := tickets.For(request), make(chan result, 1)
	r.mu.Lock()
	index, _, leads := r.Raft.Start(ticket)
	r.waiting[index] = results
	r.mu.Unlock()
	if !leads {
		return nil
	}
	select {
	case got := <-results:
		if got.ticket == ticket {
			return got.value
		}
	case <-time.After(150 * time.Millisecond):
	}
	return nil
}
