import Cluster
import Raft

/-! # What `raftcheck prove` asks of the proof

Lean accepts `sorry` and new axioms, and a proof could prove something else. So the theorems are stated here once
more, and Lean says what they rest on. The program carries this file, and the definitions that it speaks of. Only the
model in `Core` and the proofs come from the folder. -/

theorem Check.Core.safe : ∀ r : Core.Run, r.ElectionSafety ∧ r.LeaderAppendOnly ∧ r.LogMatching ∧ r.LeaderCompleteness
  ∧ r.StateMachineSafety ∧ r.LinearizableReads ∧ r.FollowerReads ∧ r.CommitsAreReal ∧ r.TasksAreInOrder :=
  _root_.Core.safe

theorem Check.Core.durable : ∀ r : Core.Run, r.Validity ∧ r.NoCreation ∧ r.Recovery ∧ r.SnapshotIsKept
  ∧ r.AcknowledgedWritesSurvive ∧ r.AcknowledgedWritesAreOnDisks := _root_.Core.durable

theorem Check.Core.not_vacuous : ∃ (r : Core.Run) (t : Nat),
    let log : List Core.Entry := [
      ⟨1, .noop⟩, ⟨1, .command [10]⟩, ⟨2, .noop⟩,
      ⟨2, .membership { voters := [1, 2, 3], learners := [4] }⟩,
      ⟨2, .membership { voters := [1, 2, 4], oldVoters := [1, 2, 3] }⟩,
      ⟨2, .membership { voters := [1, 2, 4] }⟩,
      ⟨2, .command [30]⟩, ⟨2, .command [40]⟩]
    r.founders = [1, 2, 3]
    ∧ (∃ i < t, r.event i = .crash 0 ∧ r.Leads i 1 1 ∧ r.log i 1 = r.log (i + 1) 1 ++ [⟨1, .command [20]⟩]
      ∧ r.event (i + 1) = .start { id := 1, voters := [1, 2, 3] })
    ∧ (∃ i < t, r.event i = .start { id := 4, voters := [] })
    ∧ (∃ i < t, r.applied i 4 = [] ∧ r.applied (i + 1) 4 = log.take 3)
    ∧ (∃ i < t, r.Commits i 2 2 log)
    ∧ (∃ i < t, r.event i = .step (.propose [[30], [40]]) ∧ r.Proposes i [40] 8 2)
    ∧ (∃ i < t, r.event i = .start { id := 4, voters := [] } ∧ (r.host i 4).disk.log.base.index = 3
      ∧ r.applied i 4 = log.take 3 ∧ (r.host (i + 1) 4).node.isSome)
    ∧ (∃ i < t, r.event i = .step (.read i) ∧ ∃ j < t, r.Serves j 2 i log.length)
    ∧ r.applied t 1 = log ∧ r.applied t 4 = log := _root_.Core.not_vacuous

theorem Check.Raft.safe : ∀ r : Raft.Run (fun _ => True), r.ElectionSafety ∧ r.LeaderAppendOnly ∧ r.LogMatching
  ∧ r.LeaderCompleteness ∧ r.StateMachineSafety ∧ r.LinearizableReads ∧ r.CommitsAreReal := _root_.Raft.safe

theorem Check.Raft.each_is_needed : ∀ o : Raft.Obligation, ∃ r : Raft.Run (· ≠ o), ¬r.Safe :=
  _root_.Raft.each_is_needed

#print axioms Check.Core.safe
#print axioms Check.Core.durable
#print axioms Check.Core.not_vacuous
#print axioms Check.Raft.safe
#print axioms Check.Raft.each_is_needed
