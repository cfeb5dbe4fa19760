import Core.Quorum
import Core.Replication.Sending

/-! # `read_index.rs`: linearizable reads (section 8; thesis, section 6.4) -/

namespace Core.Step

def registerRead (s : Step) (id : ReadId) : Except ReadRefusal Step :=
  match s.node.role with
  | .leader leadership =>
    let readIndex := s.node.commitIndex
    if s.node.log.termAt readIndex ≠ .present s.node.currentTerm then .error .nothingCommittedInTerm
    else if leadership.reads.length ≥ s.node.config.limits.reads then .error .tooManyReads
    else
      let round := leadership.readRound + 1
      let reads := leadership.reads ++ [{ id, readIndex, round }]
      .ok { s with node.role := .leader { leadership with readRound := round, reads } }
  | _ => .error (.notLeader s.node.knownLeader)

/-- Each turn of the loop serves a read. -/
def serveReads (s : Step) : Step :=
  match s.node.role with
  | .leader leadership => loop leadership.reads.length s
  | _ => s
where
  loop : (fuel : Nat) → Step → Step
  | 0, s => s
  | fuel + 1, s =>
    match s.node.role with
    | .leader leadership =>
      match leadership.reads with
      | [] => s
      | read :: reads =>
        let hasAcked id := (leadership.followers.lookup id).any (·.ackedRound ≥ read.round)
        if s.leadsMajority hasAcked ∧ s.node.lastApplied ≥ read.readIndex then
          let s := { s with node.role := .leader { leadership with reads } }
          loop fuel (s.effect (.readReady read.id read.readIndex))
        else s
    | _ => s

def read (s : Step) (id : ReadId) : Step :=
  match s.registerRead id with
  | .ok s => s.broadcast sendHeartbeat |>.serveReads
  | .error reason => s.effect (.readRefused id reason)

end Core.Step
