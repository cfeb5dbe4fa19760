// Package eraftpb has as much of TinyKV's messages as the subject and the driver need.
package eraftpb

type MessageType int

const (
	MessageType_MsgHup MessageType = iota
	MessageType_MsgBeat
	MessageType_MsgAppend
	MessageType_MsgAppendResponse
	MessageType_MsgRequestVote
	MessageType_MsgRequestVoteResponse
	MessageType_MsgSnapshot
	MessageType_MsgTimeoutNow
)

func (t MessageType) String() string {
	return "Msg" + [...]string{"Hup", "Beat", "Append", "AppendResponse", "RequestVote", "RequestVoteResponse",
		"Snapshot", "TimeoutNow"}[t]
}

type Message struct {
	MsgType                        MessageType
	To, From, Term, LogTerm, Index uint64
	Entries                        []*Entry
	Commit                         uint64
	Snapshot                       *Snapshot
	Reject                         bool
}

const EntryType_EntryNormal, EntryType_EntryConfChange = 0, 1

type Entry struct {
	EntryType   int
	Term, Index uint64
	Data        []byte
}

type HardState struct{ Term, Vote, Commit uint64 }

type ConfState struct{ Nodes []uint64 }

type SnapshotMetadata struct {
	ConfState   *ConfState
	Index, Term uint64
}

type Snapshot struct {
	Data     []byte
	Metadata *SnapshotMetadata
}

const ConfChangeType_AddNode, ConfChangeType_RemoveNode = 0, 1

type ConfChange struct {
	ChangeType byte
	NodeId     uint64
}

func (c *ConfChange) Marshal() []byte { return []byte{c.ChangeType, byte(c.NodeId)} }

func (c *ConfChange) Unmarshal(data []byte) error {
	c.ChangeType, c.NodeId = data[0], uint64(data[1])
	return nil
}
