import Core.Step.Operations

/-! # `commit.rs`: handing committed entries to the state machine -/

namespace Core.Step

def requestApply (s : Step) : Step :=
  let first := s.node.applyRequested + 1
  let durable := if s.node.disk.unsyncedVote.isNone then s.node.durableIndex else 0
  let count := min s.node.commitIndex durable - s.node.applyRequested
  let entries := s.node.log.entriesFrom first count
  if entries.isEmpty then s
  else effect { s with node.applyRequested := s.node.applyRequested + entries.length } (.apply first entries)

def raiseCommit (s : Step) (index : Index) : Step :=
  requestApply (if index > s.node.commitIndex then { s with node.commitIndex := index } else s)

end Core.Step
