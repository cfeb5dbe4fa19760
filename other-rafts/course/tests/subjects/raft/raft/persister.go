package raft

import "sync"

// Persister is a disk.
type Persister struct {
	mu              sync.Mutex
	state, snapshot []byte
}

func (p *Persister) Save(state, snapshot []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state, p.snapshot = state, snapshot
}

func (p *Persister) ReadRaftState() []byte { return p.state }
func (p *Persister) ReadSnapshot() []byte  { return p.snapshot }
