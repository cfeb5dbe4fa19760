// An example of a driver. This file stands for your library: Raft's elections, with goroutines, a lock and a
// random timer. It knows nothing of the checker.
package main

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Ballot is a vote in a term. A candidate sends its own, and gets the voter's as the answer.
type Ballot struct{ Term, For uint64 }

// Environment is the network and the disk of a node.
type Environment interface {
	Ask(peer uint64, request Ballot) (answer Ballot, ok bool)
	Save(Ballot)
}

// Node takes part in elections.
type Node struct {
	mu      sync.Mutex
	env     Environment
	id      uint64
	servers []uint64
	ballot  Ballot
	role    string
	votes   int
}

// NewNode starts a node with the ballot that it saved last.
func NewNode(id uint64, servers []uint64, saved Ballot, env Environment) *Node {
	n := &Node{env: env, id: id, servers: servers, ballot: saved, role: "follower"}
	go func() {
		for {
			time.Sleep(150*time.Millisecond + rand.N(150*time.Millisecond))
			n.campaign()
		}
	}()
	return n
}

// RequestVote answers a candidate.
func (n *Node) RequestVote(request Ballot) Ballot {
	n.mu.Lock()
	defer n.mu.Unlock()
	if request.Term > n.ballot.Term {
		n.enter(request, "follower")
	}
	return n.ballot
}

func (n *Node) campaign() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.role == "leader" {
		return
	}
	n.enter(Ballot{n.ballot.Term + 1, n.id}, "candidate")
	n.countVote()
	for _, peer := range n.servers {
		if peer != n.id {
			go n.ask(peer, n.ballot)
		}
	}
}

func (n *Node) ask(peer uint64, request Ballot) {
	answer, ok := n.env.Ask(peer, request)
	n.mu.Lock()
	defer n.mu.Unlock()
	if ok && n.role == "candidate" && answer == request && request == n.ballot {
		n.countVote()
	}
}

func (n *Node) countVote() {
	if n.votes++; n.votes > len(n.servers)/2 {
		n.role = "leader"
	}
}

func (n *Node) enter(ballot Ballot, role string) {
	n.ballot, n.role, n.votes = ballot, role, 0
	n.env.Save(ballot)
}
