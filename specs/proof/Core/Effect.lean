import Core.Message

/-! # `effect.rs`: the inputs and the effects of a step -/

namespace Core

inductive Input
  | electionTimeout
  | heartbeat
  | propose (commands : List Bytes)
  | read (id : ReadId)
  | leaderSilent
  | checkQuorum
  | transferLeadership (to : NodeId)
  | endTransfer
  | changeMembers (voters learners : Ids) (context : Bytes)
  | receive (sender : NodeId) (message : Message)
  | durable (mark : Mark)
  | applied (index : Index)
  | snapshotTaken (index : Index) (handle : Bytes)
  deriving DecidableEq

structure VoteRecord where
  currentTerm : Term
  votedFor : Option NodeId
  deriving DecidableEq

inductive LogWrite
  | append (first : Index) (entries : List Entry)
  | compact (snapshot : Snapshot)
  | install (snapshot : Snapshot)
  deriving DecidableEq

structure Write where
  vote : Option VoteRecord := none
  log : Option LogWrite := none
  deriving DecidableEq

inductive ReadRefusal
  | notLeader (leader : Option NodeId)
  | nothingCommittedInTerm
  | tooManyReads
  deriving DecidableEq

inductive TransferRefusal
  | notLeader (leader : Option NodeId)
  | badTarget
  | transferUnderWay (to : NodeId)
  deriving DecidableEq

inductive MembershipRefusal
  | notLeader (leader : Option NodeId)
  | transferUnderWay (to : NodeId)
  | nothingCommittedInTerm
  | changeUnderWay
  | badMembers
  | notCaughtUp (servers : Ids)
  deriving DecidableEq

inductive Rejection
  | ownMessage | malformed | secondLeader | contradictsCommitted | acknowledgesUnsent
  deriving DecidableEq

inductive HaltReason
  | badConfig | badDisk | stateMachineBehindSnapshot | stateMachineAheadOfLog
  | durableUnissued | appliedUnrequested | snapshotUnapplied | nextIndexBeyondLog
  deriving DecidableEq

inductive Effect
  | persist (mark : Mark) (write : Write)
  | send (to : NodeId) (message : Message) (after : Option Mark)
  | apply (first : Index) (entries : List Entry)
  | restore (snapshot : Snapshot) (after : Mark)
  | resetElectionTimer
  | proposed (first : Index) (term : Term)
  | proposalRefused (leader : Option NodeId)
  | transferRefused (to : NodeId) (reason : TransferRefusal)
  | membershipRefused (reason : MembershipRefusal)
  | readReady (id : ReadId) (readIndex : Index)
  | readRefused (id : ReadId) (reason : ReadRefusal)
  | rejected (rejection : Rejection)
  | halt (reason : HaltReason)
  deriving DecidableEq

end Core
