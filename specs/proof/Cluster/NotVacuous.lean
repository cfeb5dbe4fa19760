import Cluster.Tour

/-! # The assumptions about the host are not too strong -/

namespace Core

/-- Hosts that keep the assumptions can do the work of Raft, here until time `t`. The run is `Script.tour`. Its servers
have the default `Config`, with pre-vote and check quorum. -/
theorem not_vacuous : ∃ (r : Run) (t : Nat),
    let log : List Entry := [
      ⟨1, .noop⟩, ⟨1, .command [10]⟩, ⟨2, .noop⟩,
      ⟨2, .membership { voters := [1, 2, 3], learners := [4] }⟩,
      ⟨2, .membership { voters := [1, 2, 4], oldVoters := [1, 2, 3] }⟩,
      ⟨2, .membership { voters := [1, 2, 4] }⟩,
      ⟨2, .command [30]⟩, ⟨2, .command [40]⟩]
    r.founders = [1, 2, 3]
    -- Server 1 leads term 1, loses an entry in a crash, and starts again.
    ∧ (∃ i < t, r.event i = .crash 0 ∧ r.Leads i 1 1 ∧ r.log i 1 = r.log (i + 1) 1 ++ [⟨1, .command [20]⟩]
      ∧ r.event (i + 1) = .start { id := 1, voters := [1, 2, 3] })
    -- Server 4 joins, and a snapshot gives it three entries at once.
    ∧ (∃ i < t, r.event i = .start { id := 4, voters := [] })
    ∧ (∃ i < t, r.applied i 4 = [] ∧ r.applied (i + 1) 4 = log.take 3)
    -- Server 2 leads term 2, and commits a command after a whole change of the voters.
    ∧ (∃ i < t, r.Commits i 2 2 log)
    -- The last command was the second of a batch. Server 4 starts again, from its snapshot.
    ∧ (∃ i < t, r.event i = .step (.propose [[30], [40]]) ∧ r.Proposes i [40] 8 2)
    ∧ (∃ i < t, r.event i = .start { id := 4, voters := [] } ∧ (r.host i 4).disk.log.base.index = 3
      ∧ r.applied i 4 = log.take 3 ∧ (r.host (i + 1) 4).node.isSome)
    -- It serves a read, and two followers apply the read index.
    ∧ (∃ i < t, r.event i = .step (.read i) ∧ ∃ j < t, r.Serves j 2 i log.length)
    ∧ r.applied t 1 = log ∧ r.applied t 4 = log :=
  ⟨Script.tour.run, Script.tour.past.length, by decide +kernel⟩

end Core
