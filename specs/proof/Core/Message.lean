import Core.Log

/-! # `message.rs`: the requests and their replies -/

namespace Core

structure RequestVote where
  term : Term
  lastLog : LogPosition
  leadershipTransfer : Bool
  deriving DecidableEq

structure RequestVoteReply where
  term : Term
  granted : Bool
  deriving DecidableEq

structure AppendEntries where
  term : Term
  prevLog : LogPosition
  entries : List Entry
  leaderCommit : Index
  readRound : ReadRound
  deriving DecidableEq

inductive AppendOutcome
  | staleTerm
  | matched (matchIndex : Index)
  | conflict (prevLogIndex : Index) (hint : LogPosition)
  deriving DecidableEq

structure AppendEntriesReply where
  term : Term
  outcome : AppendOutcome
  readRound : ReadRound
  deriving DecidableEq

structure InstallSnapshot where
  term : Term
  snapshot : Snapshot
  readRound : ReadRound
  deriving DecidableEq

inductive InstallOutcome
  | staleTerm
  | covered (lastIncludedIndex : Index)
  deriving DecidableEq

structure InstallSnapshotReply where
  term : Term
  outcome : InstallOutcome
  readRound : ReadRound
  deriving DecidableEq

structure PreVote where
  term : Term
  lastLog : LogPosition
  deriving DecidableEq

structure PreVoteReply where
  term : Term
  requestTerm : Term
  granted : Bool
  deriving DecidableEq

structure TimeoutNow where
  term : Term
  deriving DecidableEq

inductive Message
  | requestVote (request : RequestVote)
  | requestVoteReply (reply : RequestVoteReply)
  | appendEntries (request : AppendEntries)
  | appendEntriesReply (reply : AppendEntriesReply)
  | installSnapshot (request : InstallSnapshot)
  | installSnapshotReply (reply : InstallSnapshotReply)
  | preVote (request : PreVote)
  | preVoteReply (reply : PreVoteReply)
  | timeoutNow (request : TimeoutNow)
  deriving DecidableEq

def Message.term : Message → Term
  | .requestVote m | .requestVoteReply m | .appendEntries m | .appendEntriesReply m | .installSnapshot m
  | .installSnapshotReply m | .preVote m | .preVoteReply m | .timeoutNow m => m.term

end Core
