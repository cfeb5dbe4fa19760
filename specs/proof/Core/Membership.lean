import Core.Commit.Applying
import Core.Quorum
import Core.Step.Append

/-! # `membership.rs`: changes of the members (section 6) -/

namespace Core.Step

/-! A commit can continue a change, and a new configuration can commit more. So these three functions call each other.
From any state, the chain ends after six calls: `C_new` is the last configuration that it can append. -/

mutual

/-- Of `commit.rs`. -/
def advanceCommit (s : Step) (fuel : Nat := 6) : Step :=
  match fuel with
  | 0 => s
  | fuel + 1 =>
    let onMajority := s.indexOnMajority
    let isOwnTerm := s.node.log.termAt onMajority = .present s.node.currentTerm
    if s.node.isLeader ∧ onMajority > s.node.commitIndex ∧ isOwnTerm
    then continueChange (s.raiseCommit onMajority) fuel else s

def continueChange (s : Step) (fuel : Nat := 6) : Step :=
  match fuel, s.node.role with
  | fuel + 1, .leader { transfer := none, .. } =>
    if s.node.membership.isJoint then
      if s.hasCommittedInTerm ∧ !s.node.hasUncommittedMembership
      then appendMembership s { s.node.membership with oldVoters := [] } fuel else s
    else if s.node.id ∉ s.node.membership.voters ∧ !s.node.hasUncommittedMembership then s.becomeFollower none
    else s
  | _, _ => s

def appendMembership (s : Step) (next : Membership) (fuel : Nat := 6) : Step :=
  match fuel with
  | 0 => s
  | fuel + 1 => advanceCommit (s.append [⟨s.node.currentTerm, .membership next⟩] |>.broadcast sendAhead) fuel

end

def hasCaughtUp (s : Step) (server : NodeId) : Bool :=
  s.node.isLeader && (server = s.node.id || (s.progress server).any fun follower =>
    follower.pace = .replicate && s.node.log.lastIndex - follower.matchIndex ≤ s.node.config.limits.window)

def nextMembership (s : Step) (wanted : Membership) : Except MembershipRefusal Membership :=
  match s.node.role with
  | .leader { transfer := some to, .. } => .error (.transferUnderWay to)
  | .leader _ =>
    let now := s.node.membership
    let behind := wanted.voters.filter fun id => id ∉ now.voters && !s.hasCaughtUp id
    if !s.hasCommittedInTerm then .error .nothingCommittedInTerm
    else if s.node.isChangingMembers then .error .changeUnderWay
    else if wanted.voters.isEmpty || wanted.voters.any (· ∈ wanted.learners) then .error .badMembers
    else if !behind.isEmpty then .error (.notCaughtUp behind)
    else .ok { wanted with oldVoters := if wanted.voters = now.voters then [] else now.voters }
  | _ => .error (.notLeader s.node.knownLeader)

def changeMembers (s : Step) (wanted : Membership) : Step :=
  match s.nextMembership wanted with
  | .ok next => s.appendMembership next
  | .error reason => s.effect (.membershipRefused reason)

end Core.Step
