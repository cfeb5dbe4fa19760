import Raft.Runs.Mistakes
import Raft.Runs.Tour

/-! # The obligations are not too strong, and none can be left out -/

namespace Raft

open Runs

/-- Servers that keep all obligations can do the work of Raft. The run is `Runs.tour`. -/
theorem not_vacuous : ∃ r : Run allObligations,
    r.founders = { voters := [1, 2, 3] }
    -- Server 1 leads term 1, and loses an entry of its log in a crash.
    ∧ (∃ i left survived, r.event i = .crash left survived ∧ r.Leads i 1 1
      ∧ (r.state (i + 1) 1).log.length < (r.state i 1).log.length)
    -- Server 2 leads term 2, and commits entry 5, which follows a whole change of the voters.
    ∧ (∃ i, r.Leads i 2 2 ∧ (r.state i 2).commit < 5 ∧ (r.state (i + 1) 2).commit = 5
      ∧ configs ((r.state i 2).log.take 4)
        = [{ voters := [2, 3, 4], oldVoters := [1, 2, 3] }, { voters := [2, 3, 4] }])
    -- It serves a read when it has applied these five entries, and has a snapshot of them.
    ∧ ∃ i j input reaction, r.event j = .step input reaction ∧ i ∈ reaction.serves
      ∧ r.server j = 2 ∧ (r.applied j 2).length = 5 ∧ (r.state j 2).snapshot = 5 := by
  obtain ⟨⟨t, _, crash, loses⟩, ⟨u, _, commits⟩, j, _, reads, applied⟩ := tour_shows
  obtain ⟨left, survived, crash⟩ := crash_of_isCrash crash
  obtain ⟨i, serves⟩ := List.exists_mem_of_ne_nil _ reads
  obtain ⟨input, reaction, step, serves⟩ := step_of_served serves
  exact ⟨tourRun, rfl, ⟨t, left, survived, crash, loses⟩, ⟨u, commits⟩,
    i, j, input, reaction, step, serves, applied⟩

/-- Without any one obligation, the other eighteen allow a run that is not safe. The runs are in
`Runs/Mistakes.lean`. -/
theorem each_is_needed (o : Obligation) : ∃ r : Run (· ≠ o), ¬r.Safe :=
  (counterexample o).not_safe

end Raft
