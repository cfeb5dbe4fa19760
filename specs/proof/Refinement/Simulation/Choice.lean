import Raft.Proof.Steps

/-! # A lawful run, chosen event by event

A step of raft-core keeps the obligations only because the past was safe, and the theorem speaks of whole runs. This is
no circle. A run that takes the wanted event where it is allowed, and `flush` elsewhere, is lawful whatever is wanted.
So the theorem holds of it from the start, and an induction can show that it never falls back on `flush`. -/

namespace Raft.Proof

/-- There is a lawful run that takes a wanted event whenever one is allowed. -/
theorem exists_lawful (founders : Config) (server : Nat → ServerId) (Wanted : Nat → Cluster → Event → Prop) :
    ∃ r : Lawful, r.founders = founders ∧ r.server = server ∧ ∀ i event,
      (r.cluster i).Allows allObligations founders i (server i) event → Wanted i (r.cluster i) event →
        Wanted i (r.cluster i) (r.event i) := by
  have choice (i) (c : Cluster) : ∃ chosen, c.Allows allObligations founders i (server i) chosen
      ∧ ∀ event, c.Allows allObligations founders i (server i) event → Wanted i c event → Wanted i c chosen := by
    by_cases h : ∃ event, c.Allows allObligations founders i (server i) event ∧ Wanted i c event
    · exact h.imp fun _ h => ⟨h.1, fun _ _ _ => h.2⟩
    · exact ⟨.flush, trivial, fun event allowed wanted => (h ⟨event, allowed, wanted⟩).elim⟩
  let cluster (i : Nat) : Cluster := i.rec {} fun i c => c.next (server i) (choice i c).choose
  have spec (i) := (choice i (cluster i)).choose_spec
  have happens (i) := (Cluster.happens_iff (c' := cluster (i + 1))).2 ⟨(spec i).1, rfl⟩
  exact ⟨⟨founders, cluster, server, _, rfl, (happens · |>.1), (happens · |>.2)⟩, rfl, rfl, (spec · |>.2)⟩

end Raft.Proof
