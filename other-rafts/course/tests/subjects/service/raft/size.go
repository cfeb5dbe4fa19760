package raft

// RaftStateSize is about what the state would take if its entries were commands, and not small numbers.
func (p *Persister) RaftStateSize() int { return 50 * len(p.state) }
