import Core.Replication.Sending

/-! # `membership.rs`: the members that are in force -/

namespace Core

namespace Node

def uncommittedMemberships (node : Node) : List Membership :=
  (node.log.allFrom (node.commitIndex + 1)).filterMap (·.membership)

def hasUncommittedMembership (node : Node) : Bool := !node.uncommittedMemberships.isEmpty

def isChangingMembers (node : Node) : Bool := node.membership.isJoint || node.hasUncommittedMembership

def mayBeMember (node : Node) : Bool :=
  let belongs (membership : Membership) : Bool := node.id ∈ membership.members
  belongs (node.config.membershipAt node.log node.commitIndex) || node.uncommittedMemberships.any belongs

end Node

namespace Step

def mayCampaign (s : Step) : Bool :=
  let hasUncommitted : Bool := s.node.commitIndex < s.node.log.lastIndex
  s.node.membership.isVoter s.node.id || (hasUncommitted && s.node.mayBeMember)

def hasCommittedInTerm (s : Step) : Bool := s.node.log.termAt s.node.commitIndex = .present s.node.currentTerm

def adoptMembership (s : Step) : Step :=
  let lastIndex := s.node.log.lastIndex
  let s := { s with node.membership := s.node.config.membershipAt s.node.log lastIndex }
  match s.node.role with
  | .leader leadership =>
    let peers := s.node.peers
    let followers := peers.map fun id => (id, (leadership.followers.lookup id).getD (.unknown lastIndex))
    let answered := leadership.answered.filter (· ∈ peers)
    let added := peers.filter fun id => (leadership.followers.lookup id).isNone
    added.foldl sendBatch { s with node.role := .leader { leadership with followers, answered } }
  | _ => s

end Core.Step
