import Core.Membership
import Core.PreVote

/-! # `leadership_transfer.rs`: handing over (thesis, section 3.10) -/

namespace Core.Step

def transferTarget (s : Step) : Option NodeId :=
  match s.node.role with
  | .leader leadership => leadership.transfer
  | _ => none

def sendTimeoutNowIfCaughtUp (s : Step) (follower : NodeId) : Step × Bool :=
  if s.transferTarget = some follower ∧ (s.progress follower).any (·.matchIndex = s.node.log.lastIndex)
  then (s.send follower (.timeoutNow { term := s.node.currentTerm }), true)
  else (s, false)

def beginTransfer (s : Step) (to : NodeId) : Except TransferRefusal Step :=
  match s.node.role with
  | .leader { transfer := some other, .. } => .error (.transferUnderWay other)
  | .leader _ =>
    if to ∉ s.node.membership.voters ∨ (s.progress to).isNone then .error .badTarget
    else .ok (s.updateLeadership ({ · with transfer := some to }))
  | _ => .error (.notLeader s.node.knownLeader)

def transferLeadership (s : Step) (to : NodeId) : Step :=
  match s.beginTransfer to with
  | .error reason => s.effect (.transferRefused to reason)
  | .ok s =>
    let (s, asked) := s.sendTimeoutNowIfCaughtUp to
    if asked then s else s.sendBatch to

def endTransfer (s : Step) : Step := s.updateLeadership ({ · with transfer := none }) |>.continueChange

def timeoutNow (s : Step) (request : TimeoutNow) : Step :=
  if s.node.isLeader || !s.mayCampaign || request.term ≠ s.node.currentTerm then s else s.startElection true

end Core.Step
