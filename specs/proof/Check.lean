import Raft.Safety
import Raft

/-! # What `raftcheck prove` asks of the proof

Lean accepts `sorry` and new axioms, and a proof could prove something else. So the theorems are stated here once
more, and Lean says what they rest on. The program carries this file, and those that `Safety.lean` needs. -/

theorem Check.safe : ∀ r : Raft.Run (fun _ => True), r.ElectionSafety ∧ r.LeaderAppendOnly ∧ r.LogMatching
  ∧ r.LeaderCompleteness ∧ r.StateMachineSafety ∧ r.LinearizableReads ∧ r.CommitsAreReal := Raft.safe

theorem Check.not_vacuous : ∃ r : Raft.Run (fun _ => True),
    r.founders = { voters := [1, 2, 3] }
    ∧ (∃ i left survived, r.event i = .crash left survived ∧ r.Leads i 1 1
      ∧ (r.state (i + 1) 1).log.length < (r.state i 1).log.length)
    ∧ (∃ i, r.Leads i 2 2 ∧ (r.state i 2).commit < 5 ∧ (r.state (i + 1) 2).commit = 5
      ∧ Raft.configs ((r.state i 2).log.take 4)
        = [{ voters := [2, 3, 4], oldVoters := [1, 2, 3] }, { voters := [2, 3, 4] }])
    ∧ ∃ i j input reaction, r.event j = .step input reaction ∧ i ∈ reaction.serves
      ∧ r.server j = 2 ∧ (r.applied j 2).length = 5 ∧ (r.state j 2).snapshot = 5 := Raft.not_vacuous

theorem Check.each_is_needed : ∀ o : Raft.Obligation, ∃ r : Raft.Run (· ≠ o), ¬r.Safe := Raft.each_is_needed

#print axioms Check.safe
#print axioms Check.not_vacuous
#print axioms Check.each_is_needed
