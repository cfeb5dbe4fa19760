// Package kvraft is a subject of the tests with the interface of 2020 to 2024, and no solution: see package tickets.
package kvraft

import (
	"bytes"
	"encoding/json"
	"sync"
	"time"

	"6.5840/labrpc"
	"6.5840/raft"
	"6.5840/tickets"
)

type Op struct {
	Kind, Key, Value, Clerk string
	Sequence                int
}

type Reply struct {
	Done  bool
	Value string
}

type result struct {
	ticket any
	value  string
}

type state struct {
	Values map[string]string
	Done   map[string]int // by clerk
}

type KVServer struct {
	mu      sync.Mutex
	rf      *raft.Raft
	waiting map[int]chan result
	state
}

func StartKVServer(servers []*labrpc.ClientEnd, me int, persister *raft.Persister, maxraftstate int) *KVServer {
	applyCh := make(chan raft.ApplyMsg)
	kv := &KVServer{rf: raft.Make(servers, me, persister, applyCh), waiting: map[int]chan result{}}
	kv.restore(persister.ReadSnapshot())
	go func() {
		for message := range applyCh {
			kv.apply(message)
			if message.CommandValid && maxraftstate >= 0 && persister.RaftStateSize() > maxraftstate {
				kv.rf.Snapshot(message.CommandIndex, kv.snapshot())
			}
		}
	}()
	return kv
}

func (kv *KVServer) Do(op *Op, reply *Reply) {
	ticket, results := tickets.For(*op), make(chan result, 1)
	kv.mu.Lock()
	index, _, leads := kv.rf.Start(ticket)
	kv.waiting[index] = results
	kv.mu.Unlock()
	if !leads {
		return
	}
	select {
	case got := <-results:
		*reply = Reply{got.ticket == ticket, got.value}
	case <-time.After(250 * time.Millisecond):
	}
}

func (kv *KVServer) apply(message raft.ApplyMsg) {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	if message.SnapshotValid {
		kv.restore(message.Snapshot)
		return
	}
	op := tickets.Command(message.Command).(Op)
	if op.Sequence > kv.Done[op.Clerk] {
		if kv.Done[op.Clerk] = op.Sequence; op.Kind == "Put" {
			kv.Values[op.Key] = ""
		}
		kv.Values[op.Key] += op.Value
	}
	if results, ok := kv.waiting[message.CommandIndex]; ok {
		delete(kv.waiting, message.CommandIndex)
		results <- result{message.Command, kv.Values[op.Key]}
	}
}

func (kv *KVServer) snapshot() []byte {
	var data bytes.Buffer
	_ = json.NewEncoder(&data).Encode(kv.state)
	return data.Bytes()
}

func (kv *KVServer) restore(data []byte) {
	kv.state = state{map[string]string{}, map[string]int{}}
	_ = json.NewDecoder(bytes.NewReader(data)).Decode(&kv.state) // there may be none
}
