import Core.Quorum

/-! # `check_quorum.rs`: contact between a leader and its followers (thesis, sections 6.2 and 4.2.3) -/

namespace Core.Step

def leaderSilent (s : Step) : Step :=
  match s.node.role with
  | .follower leader _ => { s with node.role := .follower leader false }
  | _ => s

def contactRefusesVote (s : Step) (request : RequestVote) : Bool :=
  let inContact := match s.node.role with
    | .follower _ inContact => inContact
    | .preCandidate _ | .candidate _ => false
    | .leader _ => true
  s.node.config.stability.checkQuorum && inContact && !request.leadershipTransfer

def recordAnswer (s : Step) (follower : NodeId) : Step :=
  if !s.node.config.stability.checkQuorum then s else
  s.updateLeadership fun leadership => { leadership with answered := leadership.answered.insert follower }

def checkQuorum (s : Step) : Step :=
  match s.node.role with
  | .leader leadership =>
    if !s.node.config.stability.checkQuorum then s else
    let s := s.updateLeadership ({ · with answered := [] })
    if s.leadsMajority (· ∈ leadership.answered) then s else s.becomeFollower none
  | _ => s

end Core.Step
