package raft

// ApplyMsg is a command or a snapshot for the service.
type ApplyMsg struct {
	CommandValid, SnapshotValid               bool
	CommandIndex, SnapshotIndex, SnapshotTerm int
	Command                                   any
	Snapshot                                  []byte
}
