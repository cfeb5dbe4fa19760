import Cluster.Safety
import Raft.Obligations

/-! # What the data of raft-core stand for

`abs` translates a value of the model into the words of the obligations. -/

namespace Core

open Raft (lastTerm configs Stored)

/-- A different number for each list. -/
def code : List Nat → Nat
  | [] => 0
  | first :: rest => 2 ^ first * (2 * code rest + 1)

/-- The obligations take the content of an entry for a number. -/
def Payload.code : Payload → Nat
  | .noop => Core.code []
  | .command bytes => Core.code [Core.code bytes]
  | .membership m => Core.code ([m.voters, m.oldVoters, m.learners, m.context].map Core.code)

def Membership.abs (m : Membership) : Raft.Config := ⟨m.voters, m.oldVoters⟩

def Entry.abs (entry : Entry) : Raft.Entry := ⟨entry.term, entry.payload.code, entry.membership.map (·.abs)⟩

def Snapshot.abs (snapshot : Snapshot) (data : Data) : Raft.Log := (data snapshot.handle).map Entry.abs

def Log.abs (log : Log) (data : Data) : Raft.Log := log.snapshot.abs data ++ log.entries.map Entry.abs

/-- The snapshot names the last entry and the latest configuration of its data. -/
structure Snapshot.Names (snapshot : Snapshot) (data : Data) : Prop where
  index : (snapshot.abs data).length = snapshot.lastIncludedIndex
  term : lastTerm (snapshot.abs data) = snapshot.lastIncludedTerm
  membership : snapshot.membership.map (·.abs) = (configs (snapshot.abs data)).getLast?

def PersistentState.abs (disk : PersistentState) (data : Data) : Stored :=
  ⟨disk.currentTerm, disk.votedFor, disk.log.abs data, disk.log.snapshot.lastIncludedIndex⟩

def Node.persistent (node : Node) : PersistentState := ⟨node.currentTerm, node.votedFor, node.log⟩

/-- The entries that the node has handed to its state machine. -/
def Node.handed (node : Node) (data : Data) : Raft.Log := (node.log.abs data).take node.applyRequested

/-- A pre-candidate owes no more than a follower. -/
def Role.abs : Role → Raft.Role
  | .leader _ => .leader
  | .candidate _ => .candidate
  | .follower .. | .preCandidate _ => .follower

def Role.votes : Role → Ids
  | .candidate votes => votes
  | _ => []

def Role.leadership : Role → Leadership
  | .leader leadership => leadership
  | _ => { followers := [] }

def Node.abs (node : Node) (data : Data) : Raft.State where
  toStored := node.persistent.abs data
  role := node.role.abs
  commit := node.commitIndex
  machine := node.handed data
  votes := node.role.votes
  followers := node.role.leadership.followers.map fun it => ⟨it.1, it.2.matchIndex, it.2.ackedRound⟩
  round := node.role.leadership.readRound
  reads := node.role.leadership.reads.map fun read => ⟨read.id, read.readIndex, read.round⟩

def Task.abs (data : Data) (machine : Raft.Log) : Task → Raft.Log
  | .apply _ entry => machine ++ [entry.abs]
  | .restore snapshot _ => snapshot.abs data

/-- Whether safety rests on the message. -/
def Message.obliges : Message → Bool
  | .requestVote _ | .appendEntries _ | .installSnapshot _ => true
  | .requestVoteReply reply => reply.granted
  | .appendEntriesReply reply => reply.outcome ≠ .staleTerm
  | .installSnapshotReply reply => reply.outcome ≠ .staleTerm
  | .preVote _ | .preVoteReply _ | .timeoutNow _ => false

/-- The message to the server `to` stands for `body`. AppendEntries shows the end of a whole log. -/
def Message.Means (data : Data) (to : NodeId) (body : Raft.Body) : Message → Prop
  | .requestVote request => body = .requestVote request.lastLog.term request.lastLog.index
  | .requestVoteReply _ => body = .vote to
  | .appendEntries request => ∃ earlier,
    earlier.length = request.prevLog.index ∧ lastTerm earlier = request.prevLog.term
    ∧ body = .offer ⟨earlier ++ request.entries.map Entry.abs, request.leaderCommit, request.readRound⟩
  | .installSnapshot request => request.snapshot.Names data
    ∧ body = .offer ⟨request.snapshot.abs data, request.snapshot.lastIncludedIndex, request.readRound⟩
  | .appendEntriesReply ⟨_, .matched index, round⟩ | .installSnapshotReply ⟨_, .covered index, round⟩ =>
    body = .ack index round
  | .appendEntriesReply ⟨_, .conflict .., round⟩ => body = .ack 0 round
  | _ => False

end Core
