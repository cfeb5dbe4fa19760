import Core.Step.Operations

/-! # `quorum.rs`: majorities -/

namespace Core

def majority (voters : Nat) : Nat := voters / 2 + 1

/-- The model is that of Raft itself, in which a majority makes every decision. -/
abbrev quorum (voters : Nat) : Nat := majority voters

/-- The highest of the indexes that at least `quorum` of them have reached. Rust sorts them for that. -/
def reachedBy (quorum : Nat) (matchIndexes : List Index) : Index :=
  (matchIndexes.filter fun index => quorum ≤ matchIndexes.countP (index ≤ ·)).max?.getD 0

def Membership.hasMajority (m : Membership) (agrees : NodeId → Bool) : Bool :=
  let enough (voters : Ids) : Bool := voters.countP agrees ≥ majority voters.length
  enough m.voters && (!m.isJoint || enough m.oldVoters)

namespace Step

def areEnoughVotes (s : Step) (votes : Ids) : Bool := s.node.membership.hasMajority (· ∈ votes)

def indexOnMajority (s : Step) : Index :=
  match s.node.role with
  | .leader leadership =>
    let reached (voters : Ids) : Index :=
      let others := (leadership.followers.filter (·.1 ∈ voters)).map (·.2.matchIndex)
      let own := if s.node.id ∈ voters then [s.node.durableIndex] else []
      reachedBy (quorum voters.length) (others ++ own)
    let m := s.node.membership
    if m.isJoint then min (reached m.voters) (reached m.oldVoters) else reached m.voters
  | _ => 0

def leadsMajority (s : Step) (fulfils : NodeId → Bool) : Bool :=
  s.node.membership.hasMajority fun id => id = s.node.id || fulfils id

end Core.Step
