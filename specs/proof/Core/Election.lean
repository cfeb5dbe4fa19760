import Core.Quorum
import Core.Step.Append

/-! # `election.rs`: leader election (section 5.2) and its restriction (section 5.4.1)

`electionTimeout` is in `PreVote.lean`. -/

namespace Core.Step

def becomeLeader (s : Step) : Step :=
  let followers := s.node.peers.map (·, Progress.unknown (s.node.log.lastIndex + 1))
  { s with node.role := .leader { followers } }
    |>.append [⟨s.node.currentTerm, .noop⟩]
    |>.broadcast sendBatch

def countVotes (s : Step) : Step :=
  match s.node.role with
  | .candidate votes => if s.areEnoughVotes votes then s.becomeLeader else s
  | _ => s

def countOwnVote (s : Step) : Step :=
  match s.node.role, s.node.disk.unsyncedVote with
  | .candidate votes, none => countVotes { s with node.role := .candidate (votes.insert s.node.id) }
  | _, _ => s

def startElection (s : Step) (leadershipTransfer : Bool) : Step :=
  let s := writeVote { s with node.currentTerm := s.node.currentTerm + 1, node.votedFor := some s.node.id }
  let s := effect { s with node.role := .candidate [] } .resetElectionTimer
  let request : RequestVote := { term := s.node.currentTerm, lastLog := s.node.log.last, leadershipTransfer }
  let requests := s.node.otherVoters.map (Effect.send · (.requestVote request) s.node.disk.pending)
  countOwnVote { s with effects := s.effects ++ requests }

def grantsVote (s : Step) (candidate : NodeId) (request : RequestVote) : Bool :=
  request.term ≥ s.node.currentTerm
    && s.node.votedFor.all (· = candidate)
    && request.lastLog.isAtLeast s.node.log.last

def replyToRequestVote (s : Step) (candidate : NodeId) (granted : Bool) : Step :=
  s.reply candidate (.requestVoteReply { term := s.node.currentTerm, granted }) s.node.disk.unsyncedVote

def requestVote (s : Step) (candidate : NodeId) (request : RequestVote) : Step :=
  if !s.grantsVote candidate request then s.replyToRequestVote candidate false else
  let s := if s.node.role matches .preCandidate _ then s.becomeFollower none else s
  let s := s.effect .resetElectionTimer
  let s := if s.node.votedFor = some candidate then s else writeVote { s with node.votedFor := some candidate }
  s.replyToRequestVote candidate true

def requestVoteReply (s : Step) (voter : NodeId) (reply : RequestVoteReply) : Step :=
  match s.node.role with
  | .candidate votes =>
    if reply.term = s.node.currentTerm ∧ reply.granted
    then countVotes { s with node.role := .candidate (votes.insert voter) } else s
  | _ => s

end Core.Step
