import Cluster.Script

/-! # Vacuity checks for `AcknowledgedWritesAreOnDisks`

Its premises can be met, and its conclusion can be false: before the acknowledgement, without the snapshot files, and for
the old voters. The kernel computes both runs. -/

namespace Core

instance (voters : Ids) (p : NodeId → Prop) [DecidablePred p] : Decidable (Majority voters p) := by
  refine decidable_of_iff (voters.length < 2 * (voters.filter (p ·)).length)
    ⟨fun most => ⟨_, List.filter_sublist, most, by simp⟩, fun ⟨servers, among, most, all⟩ => ?_⟩
  have le := (among.filter (p ·)).length_le
  rw [List.filter_eq_self.2 (by simpa using all)] at le
  omega

instance (r : Run) (has : Nat → NodeId → Bytes → Prop) [∀ k b handle, Decidable (has k b handle)] (k index entry) :
    DecidablePred (r.OnDisk has k index entry) := fun _ => by unfold Run.OnDisk; infer_instance

abbrev allFiles : Nat → NodeId → Bytes → Prop := fun _ _ _ => True
abbrev noFiles : Nat → NodeId → Bytes → Prop := fun _ _ _ => False

theorem Run.stores_allFiles (r : Run) : r.Stores allFiles := by constructor <;> simp

namespace Script

def blackoutData : Data
  | [] => []
  | _ => [⟨1, .noop⟩, ⟨1, .command [10]⟩]

/-- Two of three servers commit a command. The leader compacts its log, and both crash for good. -/
def blackout : State := { founders := [1, 2, 3], data := blackoutData : State } |> all [
  starts 1 [1, 2, 3], starts 2 [1, 2, 3], handles 1 .electionTimeout, talk [1, 2],
  handles 1 (.propose [[10]]), talk [1, 2],
  handles 1 (.snapshotTaken 2 [1]), happens 1 (.crash 0), happens 2 (.crash 0)]

/-- Server 1 removes server 2, and gets a command while the acknowledgement of C_old,new is in flight. -/
def removal : State := { founders := [1, 2], data := fun _ => [] : State } |> all [
  starts 1 [1, 2], starts 2 [1, 2], handles 1 .electionTimeout, talk [1, 2],
  handles 1 (.changeMembers [1] [] []), talk [1, 2] (fuel := 1),
  handles 1 (.propose [[10]]), talk [1, 2] (fuel := 1)]

end Script

theorem only_disks_count : ∃ (r : Run) (t : Nat),
    let entry : Entry := ⟨1, .command [10]⟩
    -- The command is acknowledged.
    (∃ i < t, r.Proposes i [10] 2 1)
    ∧ (∃ j < t, entryAt (r.applied j 1) 2 = some entry ∧ r.votersAfter ((r.applied j 1).take 2) = [1, 2, 3])
    -- It was not enough that a majority had it in memory.
    ∧ (∃ k < t, Majority [1, 2, 3] (fun b => entryAt (r.log k b) 2 = some entry)
      ∧ ¬Majority [1, 2, 3] (r.OnDisk allFiles k 2 entry))
    -- All servers are down. A majority has the command, but only with the snapshot file.
    ∧ (∀ b ∈ [1, 2, 3], (r.host t b).node.isNone)
    ∧ Majority [1, 2, 3] (r.OnDisk allFiles t 2 entry) ∧ ¬Majority [1, 2, 3] (r.OnDisk noFiles t 2 entry) :=
  ⟨Script.blackout.run, Script.blackout.past.length, by decide +kernel⟩

/-- The theorem cannot ask for a whole quorum of a joint configuration that precedes the command. -/
theorem old_voters_may_lack_a_command : ∃ (r : Run) (t : Nat),
    (∃ i < t, r.Proposes i [10] 3 1)
    ∧ (r.applied t 1).take 3 = [⟨1, .noop⟩, ⟨1, .membership { voters := [1], oldVoters := [1, 2] }⟩, ⟨1, .command [10]⟩]
    ∧ ¬Majority [1, 2] (r.OnDisk allFiles t 3 ⟨1, .command [10]⟩) :=
  ⟨Script.removal.run, Script.removal.past.length, by decide +kernel⟩

end Core
