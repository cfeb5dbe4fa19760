import Core.AppendEntries

/-! # `snapshot.rs`: log compaction (section 7) -/

namespace Core.Step

def snapshotTaken (s : Step) (index : Index) (handle : Bytes) : Step :=
  if index ≤ s.node.log.base.index then s else
  match s.node.log.termAt index with
  | .present term =>
    if index > s.node.lastApplied then s.halt .snapshotUnapplied else
    let snapshot : Snapshot := ⟨index, term, handle, s.node.log.membershipAt index⟩
    writeLog { s with node.log := s.node.log.compact snapshot } (.compact snapshot)
  | _ => s.halt .snapshotUnapplied

def acceptSnapshot (s : Step) (snapshot : Snapshot) : Step :=
  let base := snapshot.lastIncludedIndex
  if base ≤ s.node.commitIndex then s
  else if s.node.log.termAt base = .present snapshot.lastIncludedTerm then s.raiseCommit base
  else
    let s := writeLog { s with node.log := s.node.log.install snapshot } (.install snapshot)
    let mark := s.node.disk.issued
    { s with
      node.disk.unsynced := [⟨1, mark⟩]
      node.applyRequested := base
      node.membership := s.node.config.membershipAt s.node.log base }
      |>.effect (.restore snapshot mark)
      |>.raiseCommit base

def installSnapshot (s : Step) (leader : NodeId) (request : InstallSnapshot) : Step :=
  let ⟨term, snapshot, readRound⟩ := request
  let reply (s : Step) (outcome : InstallOutcome) : Step :=
    s.reply leader (.installSnapshotReply { term := s.node.currentTerm, outcome, readRound }) s.node.disk.pending
  if term < s.node.currentTerm then reply s .staleTerm
  else reply (s.follow leader |>.acceptSnapshot snapshot) (.covered snapshot.lastIncludedIndex)

end Core.Step
