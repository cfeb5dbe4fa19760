import Raft.Runs.Mistakes

/-- Without any one obligation, the other eighteen allow a run that is not safe. The runs are in
`Runs/Mistakes.lean`. -/
theorem Raft.each_is_needed (o : Obligation) : ∃ r : Run (· ≠ o), ¬r.Safe :=
  (Runs.counterexample o).not_safe
