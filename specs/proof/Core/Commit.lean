import Core.Election
import Core.Membership
import Core.ReadIndex

/-! # `commit.rs`: what the state machine and the disk report

`advanceCommit` is in `Membership.lean`. -/

namespace Core.Step

def applied (s : Step) (index : Index) : Step :=
  if index < s.node.lastApplied ∨ index > s.node.applyRequested then s.halt .appliedUnrequested
  else serveReads { s with node.lastApplied := index }

def durable (s : Step) (mark : Mark) : Step :=
  let disk := s.node.disk
  if mark > disk.issued then s.halt .durableUnissued
  else if mark ≤ disk.durable then s
  else
    let unsynced := disk.unsynced.filter (·.mark > mark)
    let unsyncedVote := disk.unsyncedVote.filter (· > mark)
    { s with node.disk := { disk with durable := mark, unsynced, unsyncedVote } }
      |>.countOwnVote
      |>.advanceCommit
      |>.requestApply

end Core.Step
