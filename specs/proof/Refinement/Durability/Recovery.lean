import Refinement.Durability.Validity

/-! # A disk passes all checks of a start, and has its snapshot -/

namespace Core

open Raft (lastTerm)
open Raft.Proof (Created)

variable {r : Run} {twin : Raft.Proof.Lawful} {i a term : Nat}

theorem lastTerm_pos {log x} (h : Created twin i term log) (within : x <+: log) (ne : x ≠ []) : 0 < lastTerm x :=
  have ⟨_, led, term, _⟩ := h x within ne
  term ▸ led.won.lastTerm_lt List.nil_prefix

theorem termsAscend_of_created {earlier entries} (h : Created twin i term (earlier ++ entries.map Entry.abs))
    (limit : term ≤ diskLimit) : termsAscend (max (lastTerm earlier) 1) entries diskLimit := by
  induction entries generalizing earlier with
  | nil =>
    have := h.lastTerm_le (List.prefix_append ..)
    exact decide_eq_true (Nat.max_le.2 ⟨by omega, by decide⟩)
  | cons entry rest ih =>
    rw [List.map_cons, List.append_cons] at h
    have last : lastTerm (earlier ++ [entry.abs]) = entry.term := by simp [lastTerm, Entry.abs]
    have positive := lastTerm_pos h (List.prefix_append ..) (by simp)
    have sorted := h.sorted earlier _ (List.prefix_append ..) (List.prefix_append ..)
    have rest := ih h
    rw [Nat.max_eq_left positive, last] at rest
    simp only [termsAscend, rest, Bool.and_true, decide_eq_true_eq]; omega

/-- The second log has the same snapshot as the first, or a later one. -/
def Log.Precedes (log later : Log) : Prop := later.snapshot = log.snapshot ∨ log.base.index < later.base.index

theorem Log.Precedes.le {log later : Log} (h : log.Precedes later) : log.base.index ≤ later.base.index := by
  grind [Precedes, base]

namespace Run.Twin

variable (t : r.Twin twin)
include t

theorem machine_has_snapshot (down : (r.host i a).node = none) :
    (r.host i a).disk.log.base.index ≤ (r.host i a).machine.length := by
  induction i with
  | zero => simp [host, r.starts, Log.base, Snapshot.none]
  | succ i ih =>
    have idle := (t.hosts i a).down
    have length := ((t.hosts i a).names _ Host.disk_mem_images).index
    have allowed : (r.host i (r.server i)).Allows _ _ _ := r.allowed i
    simp only [Snapshot.abs, List.length_map] at length
    rw [host_succ] at down ⊢
    cases event : r.event i <;> simp only [event, Host.next, Log.base] at * <;> grind [Host.Allows]

theorem recovery : r.Recovery := by
  intro i config disk event founds batch window termLimit indexLimit
  have host := t.hosts i (r.server i)
  have allowed := event ▸ r.allowed i
  have names : disk.log.snapshot.Names r.data := host.names _ Host.disk_mem_images
  have created : Created twin i disk.currentTerm (disk.log.abs r.data) := Raft.Proof.created_disk (d := disk.abs r.data)
    (n := r.server i) (show _ ∈ Raft.Host.disk _ from host.disk ▸ List.mem_map_of_mem Host.disk_mem_images)
  have ⟨compacted, entries⟩ := List.forall_mem_append.1 (t.genuine_images i _ disk Host.disk_mem_images).valid
  have valid : disk.log.isValid := by
    have ascend := names.term ▸ termsAscend_of_created created termLimit
    have le := Nat.le_trans (names.term ▸ created.lastTerm_le (List.prefix_append ..)) termLimit
    have members : disk.log.snapshot.membership.all (·.isValid) := (Option.all_eq_true ..).2 fun _ is =>
      valid_of_last_config compacted (names.membership.symm.trans (by rw [is]; rfl))
    have zero : disk.log.snapshot.lastIncludedIndex = 0 ↔ disk.log.snapshot.lastIncludedTerm = 0 := by
      have := lastTerm_pos created (List.prefix_append ..)
      rw [← names.index, ← names.term, List.length_eq_zero_iff]
      exact ⟨fun empty => empty ▸ rfl, by grind⟩
    simp only [Log.isValid, Bool.and_eq_true, List.all_eq_true, decide_eq_true_eq]
    exact ⟨⟨⟨⟨⟨by grind [Log.base], indexLimit⟩, le⟩, ascend⟩, entries⟩, members⟩
  have last := Log.lastTerm_abs names ▸ created.lastTerm_le List.prefix_rfl
  have base : disk.log.base.index ≤ _ := t.machine_has_snapshot allowed.1
  have within : _ ≤ (disk.log.abs r.data).length := (host.machine.now (Nat.zero_le _)).length_le
  rw [List.length_map, Log.length_abs names, ← Nat.not_lt, ← Log.termAt_beyond names] at within
  rw [host_succ, if_pos rfl, event]
  show ∃ node, (Node.restart config disk _).toOption = some node ∧ _
  unfold Node.restart; dsimp only
  rw [if_neg (by grind), if_neg (by simp [valid, last, termLimit]), if_neg (by omega), if_neg within]
  exact ⟨_, rfl, rfl⟩

theorem snapshot_step {node} (up : (r.host i a).node = some node) (input) :
    let log := (Step.handle { node } input).node.log
    log.snapshot = node.log.snapshot ∨ input.Brings node log.snapshot.handle ∧ node.log.base.index < log.base.index := by
  have formed := ((t.hosts i a).up node up).formed
  cases t.log_change up (t.genuine i a) input with
  | grows grown => obtain ⟨-, _, log, -⟩ := grown; exact .inl (congrArg Log.snapshot log :)
  | proposes _ is reported => subst is; exact .inl (congrArg Log.snapshot (Step.propose_reported reported).2 :)
  | compacts brings later => exact .inr ⟨brings, later⟩
  | follows standing _ snapshot =>
    cases congrArg (·.2.2) standing
    exact snapshot.imp_right (·.imp_right (Nat.lt_of_le_of_lt (Nat.le_trans formed.base formed.requested)))

theorem precedes_newest (chain : (r.host i a).images.Pairwise (·.log.Precedes ·.log)) :
    ∀ image ∈ (r.host i a).images, image.log.Precedes (r.host i a).log := by
  obtain ⟨newest, last, log⟩ := t.newest_image i a
  obtain ⟨_, images⟩ := List.getLast?_eq_some_iff.1 last
  rw [images, List.pairwise_append] at chain
  rw [images, ← log, List.forall_mem_append, List.forall_mem_singleton]
  exact ⟨fun _ mem => chain.2.2 _ mem _ (.head _), .inl rfl⟩

theorem snapshot_chain (i a) : (r.host i a).images.Pairwise (·.log.Precedes ·.log) := by
  induction i with
  | zero => simp [images_zero]
  | succ i ih =>
    rcases t.images_succ i a with fewer | ⟨node, input, _, steps, images⟩
    · exact ih.sublist fewer
    rw [images, List.pairwise_append]
    refine ⟨ih, by simp, fun image mem => List.forall_mem_singleton.2 ?_⟩
    have old := t.precedes_newest ih image mem
    have new := t.snapshot_step steps.up input
    simp only [Host.log, steps.up, Option.elim, Log.Precedes, Log.base, Node.persistent] at *
    grind

/-- No snapshot of an image may be deleted: it is that of the disk, or lies between that and the node's. -/
theorem snapshotIsKept : r.SnapshotIsKept := by
  intro has stores i a
  suffices ∀ image ∈ (r.host i a).images, image.log.base.index = 0 ∨ has i a image.log.snapshot.handle from
    this _ Host.disk_mem_images
  induction i with
  | zero => simp [images_zero, Log.base, Snapshot.none]
  | succ i ih =>
    have old (image) (mem : image ∈ (r.host i a).images) :
        image.log.base.index = 0 ∨ has (i + 1) a image.log.snapshot.handle := by
      refine (ih image mem).imp_right fun had => Classical.byContradiction fun gone => ?_
      have ⟨other, outside⟩ := stores.deleted i a _ had gone
      have length : _ = image.log.base.index := (List.length_map ..).symm.trans ((t.hosts i a).names image mem).index
      have chain := t.snapshot_chain i a
      have le := (t.precedes_newest chain image mem).le
      obtain ⟨_, (images : (r.host i a).images = _)⟩ := List.head?_eq_some_iff.1
        (List.head?_scanl : (r.host i a).images.head? = _)
      rw [images] at chain mem
      rcases List.mem_cons.1 mem with rfl | mem
      · exact other rfl
      · exact (List.rel_of_pairwise_cons chain mem).elim (fun same => other (same ▸ rfl)) (by omega)
    rcases t.images_succ i a with fewer | ⟨node, input, _, ⟨rfl, up, event, -, -⟩, images⟩
    · exact fun image mem => old image (fewer.mem mem)
    rw [images, List.forall_mem_append, List.forall_mem_singleton]
    refine ⟨old, (t.snapshot_step up input).elim (fun same => ?_) fun new => .inr (stores.stored i node input _ up event new.1)⟩
    simpa [Host.log, up, Log.base, Node.persistent, same]
      using t.of_images (p := fun log => log.base.index = 0 ∨ has (i + 1) _ log.snapshot.handle) old

end Core.Run.Twin
