import Core.CheckQuorum
import Core.LeadershipTransfer
import Core.ReadIndex

/-! # `replication.rs`: log replication (section 5.3), the leader's side -/

namespace Core.Step

def propose (s : Step) (commands : List Bytes) : Step :=
  if !s.node.isLeader then s.effect (.proposalRefused s.node.knownLeader)
  else if commands.isEmpty then s
  else if s.transferTarget.isSome then s.effect (.proposalRefused s.transferTarget)
  else
    let term := s.node.currentTerm
    s.effect (.proposed (s.node.log.lastIndex + 1) term)
      |>.append (commands.map fun command => ⟨term, .command command⟩)
      |>.broadcast sendAhead

def heartbeat (s : Step) : Step := s.broadcast sendHeartbeat

/-- Returns nothing if the answer belongs to no request of this leadership. -/
def followerAnswers (s : Step) (sender : NodeId) (term : Term) (readRound : ReadRound) : Option Step :=
  if term ≠ s.node.currentTerm then none else
  (s.progress sender).map fun progress =>
    s.setProgress sender { progress with ackedRound := max progress.ackedRound readRound } |>.recordAnswer sender

def followerMatches (s : Step) (sender : NodeId) (index : Index) : Step :=
  match s.progress sender with
  | none => s
  | some progress =>
    let matchIndex := max progress.matchIndex index
    let progress :=
      if matchIndex + 1 ≥ progress.nextIndex
      then { progress with matchIndex, nextIndex := matchIndex + 1, pace := .replicate }
      else { progress with matchIndex }
    s.setProgress sender progress
      |>.advanceCommit
      |>.sendAhead sender
      |>.sendTimeoutNowIfCaughtUp sender |>.1

def followerConflicts (s : Step) (sender : NodeId) (prevIndex : Index) (hint : LogPosition) : Step :=
  let next := min ((s.node.log.lastWithin hint).elim s.node.log.base.index (·.index + 1)) prevIndex
  match s.progress sender with
  | none => s
  | some progress =>
    let late : Bool := match progress.pace with
      | .probe => prevIndex ≠ progress.nextIndex - 1
      | .replicate => prevIndex ≥ progress.nextIndex
    if late ∨ prevIndex ≤ progress.matchIndex then s else
    s.setProgress sender { progress with nextIndex := max next (progress.matchIndex + 1), pace := .probe }
      |>.sendBatch sender

def appendEntriesReply (s : Step) (sender : NodeId) (reply : AppendEntriesReply) : Step :=
  serveReads <| match reply.outcome with
    | .staleTerm => s
    | .matched matchIndex =>
      (s.followerAnswers sender reply.term reply.readRound).elim s (·.followerMatches sender matchIndex)
    | .conflict prevIndex hint =>
      (s.followerAnswers sender reply.term reply.readRound).elim s (·.followerConflicts sender prevIndex hint)

def installSnapshotReply (s : Step) (sender : NodeId) (reply : InstallSnapshotReply) : Step :=
  match reply.outcome with
  | .staleTerm => s
  | .covered index =>
    (s.followerAnswers sender reply.term reply.readRound).elim s (·.followerMatches sender index |>.serveReads)

end Core.Step
