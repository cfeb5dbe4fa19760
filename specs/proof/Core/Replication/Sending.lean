import Core.Step.Operations

/-! # `replication.rs`: what a leader sends -/

namespace Core.Step

def progress (s : Step) (follower : NodeId) : Option Progress :=
  match s.node.role with
  | .leader leadership => leadership.followers.lookup follower
  | _ => none

/-- An assignment through the `&mut Progress` that `progress` returns in Rust. -/
def setProgress (s : Step) (follower : NodeId) (progress : Progress) : Step :=
  s.updateLeadership fun leadership =>
    let followers := leadership.followers.map fun it => if it.1 = follower then (follower, progress) else it
    { leadership with followers }

def broadcast (s : Step) (toEach : Step → NodeId → Step) : Step :=
  match s.node.role with
  | .leader leadership => (leadership.followers.map (·.1)).foldl toEach s
  | _ => s

def sendEntries (s : Step) (to : NodeId) (max : Nat) : Step × Nat :=
  match s.node.role, s.progress to with
  | .leader { readRound, .. }, some { nextIndex, .. } =>
    let term := s.node.currentTerm
    match s.node.log.termAt (nextIndex - 1) with
    | .compacted => (s.send to (.installSnapshot { term, snapshot := s.node.log.snapshot, readRound }), 0)
    | .beyond => (s.halt .nextIndexBeyondLog, 0)
    | .present prevTerm =>
      let entries := s.node.log.entriesFrom nextIndex max
      let request : AppendEntries :=
        { term, prevLog := ⟨prevTerm, nextIndex - 1⟩, entries, leaderCommit := s.node.commitIndex, readRound }
      (s.send to (.appendEntries request), entries.length)
  | _, _ => (s, 0)

def sendHeartbeat (s : Step) (to : NodeId) : Step :=
  let s := (s.sendEntries to 0).1
  match s.node.role, s.progress to with
  | .leader { readRound, .. }, some { nextIndex, .. } =>
    if s.node.log.termAt (nextIndex - 1) = .compacted ∧ s.node.config.stability.needsContact then
      s.send to <| .appendEntries
        { term := s.node.currentTerm, prevLog := s.node.log.base, entries := [],
          leaderCommit := s.node.commitIndex, readRound }
    else s
  | _, _ => s

def sendBatch (s : Step) (to : NodeId) : Step := (s.sendEntries to s.node.config.limits.batch).1

/-- Each turn of the loop but the last sends an entry. -/
def sendAhead (s : Step) (to : NodeId) : Step := loop (s.node.log.entries.length + 1) s
where
  loop : (fuel : Nat) → Step → Step
  | 0, s => s
  | fuel + 1, s =>
    match s.progress to with
    | none => s
    | some progress =>
      let limits := s.node.config.limits
      let inFlight := progress.nextIndex - 1 - progress.matchIndex
      let batch := min (limits.window - inFlight) limits.batch
      if progress.pace ≠ .replicate ∨ progress.nextIndex > s.node.log.lastIndex ∨ batch = 0 then s else
      let (s, sent) := s.sendEntries to batch
      if sent = 0 then s
      else loop fuel (s.setProgress to { progress with nextIndex := progress.nextIndex + sent })

end Core.Step
