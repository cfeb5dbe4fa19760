import Raft.Runs.Damage

/-! # A run that keeps all obligations, and in which much happens -/

namespace Raft.Runs

def joint : Config := { voters := [2, 3, 4], oldVoters := [1, 2, 3] }

def final : Config := { voters := [2, 3, 4] }

def tour : Script where
  actions := [
    -- S1 commits an entry, and loses the next one in a crash.
    S1.isElectedBy [S2], S1.appends 10, S1.replicatesTo [S2], S1.commits 1,
    (S1.appends 11).onSlowDisk, S1.crashes,
    -- S2 takes over, and replaces S1 by S4 through a joint configuration.
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 2,
    S2.appendsConfig joint, S2.replicatesTo [S3], S2.commits 3,
    S2.appendsConfig final, S2.appends 21,
    -- S2 and S4 are a quorum only in the new configuration.
    S2.replicatesTo [S4], S2.commits 5,
    S2.notesRead, S2.replicatesTo [S4],
    S2.applies 1, S2.applies 2, S2.applies 3, S2.applies 4, S2.applies 5,
    S2.takesSnapshot 5, S2.servesReads]

theorem tour_valid : tour.Valid [] := by decide +kernel

def tourRun : Run allObligations := tour.run tour_valid nofun

def isCrash : Event → Bool
  | .crash .. => true
  | _ => false

theorem crash_of_isCrash :
    ∀ {event}, isCrash event → ∃ left survived, event = .crash left survived
  | .crash left survived, _ => ⟨left, survived, rfl⟩

/-- What `not_vacuous` claims, with the times bounded so that it can be computed. -/
theorem tour_shows :
    let r := tourRun
    let times := List.range tour.length
    (∃ i ∈ times, isCrash (r.event i) ∧ r.Leads i 1 1
      ∧ (r.state (i + 1) 1).log.length < (r.state i 1).log.length)
    ∧ (∃ i ∈ times, r.Leads i 2 2 ∧ (r.state i 2).commit < 5 ∧ (r.state (i + 1) 2).commit = 5
      ∧ configs ((r.state i 2).log.take 4) = [joint, final])
    ∧ ∃ j ∈ times, served (r.event j) ≠ [] ∧ r.server j = 2
      ∧ (r.applied j 2).length = 5 ∧ (r.state j 2).snapshot = 5 := by
  decide +kernel

end Raft.Runs
