package kvraft

import (
	"crypto/rand"
	"time"

	"6.5840/labrpc"
)

type Clerk struct {
	servers          []*labrpc.ClientEnd
	id               string
	leader, sequence int
}

func MakeClerk(servers []*labrpc.ClientEnd) *Clerk { return &Clerk{servers: servers, id: rand.Text()} }

func (ck *Clerk) Get(key string) string    { return ck.call("Get", key, "") }
func (ck *Clerk) Put(key, value string)    { ck.call("Put", key, value) }
func (ck *Clerk) Append(key, value string) { ck.call("Append", key, value) }

func (ck *Clerk) call(kind, key, value string) string {
	for ck.sequence++; ; ck.leader = (ck.leader + 1) % len(ck.servers) {
		var reply Reply
		if ck.servers[ck.leader].Call("KVServer.Do", &Op{kind, key, value, ck.id, ck.sequence}, &reply) && reply.Done {
			return reply.Value
		}
		time.Sleep(10 * time.Millisecond)
	}
}
