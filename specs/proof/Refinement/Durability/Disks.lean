import Raft.Proof.Stored
import Refinement.Durability.Recovery

/-! # An acknowledged command is on the disks of a quorum -/

namespace Core

open Raft.Proof (Gradual Held Replicated)

theorem Majority.of_abs {voters : Ids} {q : NodeId → Bool} {p : NodeId → Prop} (h : Raft.Majority voters q)
    (implies : ∀ a, q a → p a) : Majority voters p :=
  ⟨voters.filter q, List.filter_sublist, List.countP_eq_length_filter ▸ h, fun a mem => implies a (List.mem_filter.1 mem).2⟩

namespace Run.Twin

variable {r : Run} {twin : Raft.Proof.Lawful} (t : r.Twin twin) {j k a n : Nat} {x : List Entry} {entry : Entry}
include t

theorem gradual (i a) : Gradual twin.founders (twin.state i a).log := by
  rw [t.log, t.founders]
  let p (x : List Entry) := Gradual ⟨r.founders, []⟩ (x.map Entry.abs)
  refine t.of_images (p := (p <| ·.whole r.data)) (t.images_induction (p := fun _ => p) (by simp [p, Gradual]) id ?_ i a)
  intro i a node input cause steps past
  by_cases leads : (((r.host i a).context (r.world i) node cause).step (Step.handle { node } input)).Leads
  case neg =>
    obtain ⟨k, le, b, copied⟩ := t.copies steps leads
    exact (past k le b).prefix (copied.map _)
  have old := past i (Nat.le_refl _) a
  simp only [p, Run.log, steps.up, Option.elim, ← Log.abs_eq] at old ⊢
  exact old.grow (steps.lawful.keeps .leaderOnlyAppends leads).1 fun next mem =>
    ⟨(steps.lawful.keeps .changeAfterCommit leads next mem).1, steps.lawful.joint leads next mem⟩

theorem replicated (decided : r.Decided j a x) (le : j ≤ k) (found : x[n]? = some entry) :
    Replicated twin k ((x.take (n + 1)).map Entry.abs) :=
  ((Raft.Proof.chosen_of_decided twin (t.decided decided)).mono le ((List.take_prefix ..).map _)).replicated
    (by cases x <;> simp at found ⊢) t.gradual

theorem quorum_onDisk {has} {members : Membership} (stores : r.Stores has) (held : Held twin k (x.map Entry.abs) members.abs)
    (found : x[n]? = some entry) : Quorum members (r.OnDisk has k (n + 1) entry) := by
  obtain ⟨q, quorum, holds⟩ := held
  have onDisk (b) (counted : q b) : r.OnDisk has k (n + 1) entry b := by
    have within : _ <+: (r.host k b).disk.log.abs r.data := holds b counted ((r.host k b).disk.abs r.data)
      (show _ ∈ Raft.Host.disk _ from (t.hosts k b).disk ▸ List.mem_map_of_mem Host.disk_mem_images)
    rw [Log.abs_eq, map_abs_prefix] at within
    exact ⟨getElem?_of_prefix within found, t.snapshotIsKept has stores k b⟩
  exact ⟨.of_abs quorum.1 onDisk, quorum.2.imp_right (.of_abs · onDisk)⟩

theorem votersAfter (x : List Entry) : (Raft.latestConfig twin.founders (x.map Entry.abs)).voters = r.votersAfter x := by
  rw [Raft.latestConfig, configs_abs, List.getLast?_map, t.founders, Run.votersAfter]
  cases (x.filterMap (·.membership)).getLast? <;> rfl

theorem acknowledgedWritesAreOnDisks : r.AcknowledgedWritesAreOnDisks := by
  rintro has stores i j a command (_ | n) ⟨term, payload⟩ proposes found k le
  · cases found
  cases t.validity i j a _ command _ _ proposes (.inl rfl) found
  constructor
  · have held := (t.replicated (.inl rfl) le found).voters
    rw [t.votersAfter] at held
    exact (t.quorum_onDisk (members := .ofVoters _) stores held ((List.getElem?_take_of_lt (by omega)).trans found)).1
  rintro time early b x decided (_ | m) later changed members change
  · cases change
  rw [entryAt] at found change
  have held := (t.replicated decided early change).config ((x.take m).map Entry.abs)
    (Entry.abs ⟨changed, .membership members⟩) members.abs (by rw [List.take_add_one, change, List.map_append]; rfl) rfl
  refine t.quorum_onDisk stores held ((List.getElem?_take_of_lt (by omega)).trans ?_)
  rcases t.safe.2.2.2.2.1 j time a b _ _ (.inl rfl) decided with longer | ⟨_, shorter⟩
  · exact getElem?_of_prefix longer found
  · have := (List.getElem?_eq_some_iff.1 change).1
    rwa [← shorter, List.getElem?_append_left (by omega)] at found

end Core.Run.Twin
