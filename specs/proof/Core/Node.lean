import Core.PersistentState

/-! # `node.rs`: the state of one server, and its start -/

namespace Core

structure Limits where
  batch : Nat := 64
  window : Nat := 1024
  reads : Nat := 1024
  deriving DecidableEq

structure LeaderStability where
  preVote : Bool := true
  checkQuorum : Bool := true
  deriving DecidableEq

def LeaderStability.needsContact (stability : LeaderStability) : Bool :=
  stability.preVote || stability.checkQuorum

structure Config where
  id : NodeId
  voters : Ids
  limits : Limits := {}
  stability : LeaderStability := {}
  deriving DecidableEq

def Config.new (id : NodeId) (founders : Ids) (limits : Limits) (stability : LeaderStability) : Config :=
  { id, voters := if id ∈ founders then founders else [], limits, stability }

def Config.membershipAt (config : Config) (log : Log) (index : Index) : Membership :=
  (log.membershipAt index).getD (.ofVoters config.voters)

structure Unsynced where
  first : Index
  mark : Mark
  deriving DecidableEq

structure DiskProgress where
  issued : Mark := 0
  durable : Mark := 0
  unsynced : List Unsynced := []
  unsyncedVote : Option Mark := none
  deriving DecidableEq

def DiskProgress.pending (disk : DiskProgress) : Option Mark :=
  if disk.issued > disk.durable then some disk.issued else none

inductive Pace
  | probe | replicate
  deriving DecidableEq

structure Progress where
  nextIndex : Index
  matchIndex : Index
  pace : Pace
  ackedRound : ReadRound
  deriving DecidableEq

def Progress.unknown (nextIndex : Index) : Progress :=
  { nextIndex, matchIndex := 0, pace := .probe, ackedRound := 0 }

structure PendingRead where
  id : ReadId
  readIndex : Index
  round : ReadRound
  deriving DecidableEq

structure Leadership where
  followers : List (NodeId × Progress)
  readRound : ReadRound := 0
  reads : List PendingRead := []
  answered : Ids := []
  transfer : Option NodeId := none
  deriving DecidableEq

inductive Role
  | follower (leader : Option NodeId) (inContact : Bool)
  | preCandidate (preVotes : Ids)
  | candidate (votes : Ids)
  | leader (leadership : Leadership)
  deriving DecidableEq

structure Node where
  config : Config
  currentTerm : Term
  votedFor : Option NodeId
  log : Log
  membership : Membership
  disk : DiskProgress
  commitIndex : Index
  lastApplied : Index
  applyRequested : Index
  role : Role
  deriving DecidableEq

namespace Node

def restart (config : Config) (disk : PersistentState) (applied : Index) : Except HaltReason Node :=
  let ⟨currentTerm, votedFor, log⟩ := disk
  let founds := config.voters.isEmpty || config.id ∈ config.voters
  if !founds || config.limits.batch = 0 || config.limits.window = 0 then .error .badConfig
  else if !log.isValid || log.last.term > currentTerm || currentTerm > diskLimit then .error .badDisk
  else if applied < log.base.index then .error .stateMachineBehindSnapshot
  else if log.termAt applied = .beyond then .error .stateMachineAheadOfLog
  else .ok {
    config, currentTerm, votedFor, log, membership := config.membershipAt log log.lastIndex, disk := {},
    commitIndex := applied, lastApplied := applied, applyRequested := applied, role := .follower none false }

def boot (config : Config) : Except HaltReason Node := restart config {} 0

def id (node : Node) : NodeId := node.config.id

def peers (node : Node) : Ids := node.membership.members.filter (· ≠ node.id)

def otherVoters (node : Node) : Ids := node.peers.filter node.membership.isVoter

def isLeader (node : Node) : Bool := node.role matches .leader _

def knownLeader (node : Node) : Option NodeId :=
  match node.role with
  | .follower leader _ => leader
  | .preCandidate _ | .candidate _ => none
  | .leader _ => some node.id

def durableIndex (node : Node) : Index :=
  node.disk.unsynced.head?.elim node.log.lastIndex (·.first - 1)

end Core.Node
