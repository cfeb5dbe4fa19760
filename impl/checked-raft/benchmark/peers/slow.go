package main

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"sync/atomic"
	"time"
)

// These match examples/throughput/slow.rs.
const (
	deadline      = 5 * time.Second
	backoff       = 250 * time.Millisecond
	poll          = 20 * time.Millisecond
	snapshotBytes = 512 << 10
	retainedBytes = 1 << 20
)

// scenario is described in scenarios.py.
type scenario struct {
	Ports           uint64
	CommandBytes    uint64 `json:"command_bytes"`
	BacklogBytes    uint64 `json:"backlog_bytes"`
	Healthy, Faulty phase
}

type phase struct {
	Seconds, Clients int
	FsyncMs          [3]int64 `json:"fsync_ms"`
	ApplyMs          [3]int64 `json:"apply_ms"`
}

// delay is a number of milliseconds.
type delay struct{ atomic.Int64 }

func (d *delay) sleep() { time.Sleep(time.Duration(d.Load()) * time.Millisecond) }

type slowServer struct {
	fsync, apply delay
	// propose gives up at the deadline.
	propose propose
	// leadsIn returns the term in which this server leads, or 0.
	leadsIn func() uint64
}

type slowCluster [3]*slowServer

// leader returns the term and the position of the newest leader. Without a leader, the term is 0.
func (c slowCluster) leader() (term uint64, place int) {
	for at, server := range c {
		if own := server.leadsIn(); own > term {
			term, place = own, at
		}
	}
	return term, place
}

func (c slowCluster) nextLeader(afterTerm uint64) (uint64, int) {
	for ; ; time.Sleep(poll) {
		if term, place := c.leader(); term > afterTerm {
			return term, place
		}
	}
}

func (c slowCluster) client(command []byte, answers *atomic.Int64) {
	for {
		if term, place := c.leader(); term > 0 && c[place].propose(command) == nil {
			answers.Add(1)
		} else {
			time.Sleep(backoff)
		}
	}
}

// slow prints a line for each phase, with the successful commands of each second.
func slow(folder, library, description string) {
	var plan scenario
	check(json.Unmarshal([]byte(description), &plan))
	start := slowHashicorp
	if library == "dragonboat" {
		start = slowDragonboat
	}
	servers := slowCluster{start(folder, plan, 1), start(folder, plan, 2), start(folder, plan, 3)}
	term, first := servers.nextLeader(0)
	var answers, changes atomic.Int64
	go func() {
		for {
			term, _ = servers.nextLeader(term)
			changes.Add(1)
		}
	}()
	command, clients := make([]byte, plan.CommandBytes), 0
	must(rand.Read(command))
	for _, now := range []phase{plan.Healthy, plan.Faulty} {
		for place := range servers {
			servers[(first+place)%3].fsync.Store(now.FsyncMs[place])
			servers[(first+place)%3].apply.Store(now.ApplyMs[place])
		}
		for ; clients < now.Clients; clients++ {
			// Clients arrive over a second, so that they do not retry in lockstep.
			arrival := time.Second * time.Duration(clients) / time.Duration(now.Clients)
			time.AfterFunc(arrival, func() { servers.client(command, &answers) })
		}
		rates, leaderless, ticks := make([]int64, now.Seconds), 0, time.Tick(time.Second)
		for second := range rates {
			<-ticks
			rates[second] = answers.Swap(0)
			if term, _ := servers.leader(); term == 0 {
				leaderless++
			}
		}
		seen := map[string]any{"rates": rates, "leader_changes": changes.Swap(0), "leaderless": leaderless}
		check(json.NewEncoder(os.Stdout).Encode(seen))
	}
}
