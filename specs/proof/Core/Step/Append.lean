import Core.Membership.InForce

/-! # `step.rs`: appending to the log -/

namespace Core.Step

def append (s : Step) (entries : List Entry) : Step :=
  let first := s.node.log.lastIndex + 1
  let s := writeLog { s with node.log := s.node.log.append entries } (.append first entries)
  let unsynced := s.node.disk.unsynced.filter (·.first < first) ++ [⟨first, s.node.disk.issued⟩]
  let s := { s with node.disk.unsynced := unsynced }
  if entries.any (·.membership.isSome) then s.adoptMembership else s

end Core.Step
