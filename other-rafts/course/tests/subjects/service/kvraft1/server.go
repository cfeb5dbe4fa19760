// Package kvraft is a subject of the tests with the interface of 2025 and 2026, and no solution: see package tickets.
package kvraft

import (
	"bytes"
	"encoding/json"
	"sync"

	"6.5840/kvraft1/rsm"
	"6.5840/kvsrv1/rpc"
	"6.5840/labrpc"
	"6.5840/tester1"
)

type Op struct {
	Writes     bool
	Key, Value string
	Version    rpc.Tversion
	Clerk      int64
}

type Reply struct {
	Value   string
	Version rpc.Tversion
	Err     rpc.Err // none if the clerk has to try again
}

type state struct {
	Values map[string]Reply
	Last   map[int64]Op // the last write of each clerk
}

type KVServer struct {
	mu  sync.Mutex
	rsm *rsm.RSM
	state
}

func StartKVServer(servers []*labrpc.ClientEnd, _ tester.Tgid, me int, disk *tester.Persister, maxraftstate int) []any {
	kv := new(KVServer)
	kv.rsm = rsm.MakeRSM(servers, me, disk, maxraftstate, kv)
	return []any{kv, kv.rsm.Raft}
}

func (kv *KVServer) Do(op *Op, reply *Reply) {
	*reply, _ = kv.rsm.Submit(*op).(Reply)
}

func (kv *KVServer) DoOp(request any) any {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	op := request.(Op)
	switch present, exists := kv.Values[op.Key]; {
	case !exists && (!op.Writes || op.Version > 0):
		return Reply{Err: "ErrNoKey"}
	case !op.Writes:
		return present
	case op == kv.Last[op.Clerk]:
		return Reply{Err: "OK"}
	case op.Version != present.Version:
		return Reply{Err: "ErrVersion"}
	}
	kv.Values[op.Key], kv.Last[op.Clerk] = Reply{op.Value, op.Version + 1, "OK"}, op
	return Reply{Err: "OK"}
}

func (kv *KVServer) Snapshot() []byte {
	var data bytes.Buffer
	_ = json.NewEncoder(&data).Encode(kv.state)
	return data.Bytes()
}

func (kv *KVServer) Restore(data []byte) {
	kv.mu.Lock()
	defer kv.mu.Unlock()
	kv.state = state{map[string]Reply{}, map[int64]Op{}}
	_ = json.NewDecoder(bytes.NewReader(data)).Decode(&kv.state) // there may be none
}
