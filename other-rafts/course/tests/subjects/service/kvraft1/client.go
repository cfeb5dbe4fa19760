package kvraft

import (
	"math/rand/v2"
	"time"

	"6.5840/kvsrv1/rpc"
	"6.5840/kvtest1"
	"6.5840/tester1"
)

type Clerk struct {
	clnt    *tester.Clnt
	servers []string
	id      int64
	leader  int
}

func MakeClerk(clnt *tester.Clnt, servers []string) kvtest.IKVClerk {
	return &Clerk{clnt: clnt, servers: servers, id: rand.Int64()}
}

func (ck *Clerk) Get(key string) (string, rpc.Tversion, rpc.Err) {
	reply, _ := ck.call(Op{Key: key})
	return reply.Value, reply.Version, reply.Err
}

func (ck *Clerk) Put(key, value string, version rpc.Tversion) rpc.Err {
	reply, isRetry := ck.call(Op{Writes: true, Key: key, Value: value, Version: version, Clerk: ck.id})
	if reply.Err == "ErrVersion" && isRetry {
		return "ErrMaybe"
	}
	return reply.Err
}

func (ck *Clerk) call(op Op) (Reply, bool) {
	for isRetry := false; ; isRetry = true {
		var reply Reply
		if ck.clnt.Call(ck.servers[ck.leader], "KVServer.Do", &op, &reply) && reply.Err != "" {
			return reply, isRetry
		}
		ck.leader = (ck.leader + 1) % len(ck.servers)
		time.Sleep(10 * time.Millisecond)
	}
}
