import Refinement.Follower.AppendEntries

/-! # A follower takes a snapshot -/

namespace Core

variable {c : Context} {s : Step} {snapshot : Snapshot} {round : ReadRound}

/-- In each case the server ends with the whole snapshot committed. -/
theorem Obeys.acceptSnapshot (h : Obeys c s ⟨snapshot.abs c.data, snapshot.lastIncludedIndex, round⟩) (valid : c.Valid)
    (same : Untouched c s) (names : snapshot.Names c.data) :
    Obeys c (s.acceptSnapshot snapshot) ⟨snapshot.abs c.data, snapshot.lastIncludedIndex, round⟩
      ∧ snapshot.lastIncludedIndex ≤ (s.acceptSnapshot snapshot).node.commitIndex := by
  dsimp only [Step.acceptSnapshot]
  split; exact ⟨h, ‹_›⟩
  rename_i new
  have log : s.node.log.abs c.data = c.log := congrArg (·.abs c.data) same.log
  have base := Nat.le_trans h.sound.formed.base h.sound.formed.requested
  have has : s.node.log.termAt snapshot.lastIncludedIndex = .present snapshot.lastIncludedTerm
      ↔ snapshot.abs c.data <+: c.log := by
    have := h.hasEntry_iff valid same List.prefix_rfl
    have compacted := Log.termAt_compacted h.sound.formed.snapshot (index := snapshot.lastIncludedIndex)
    simp only [names.index, names.term, Step.hasEntry] at this
    grind
  split
  · obtain ⟨h, raised⟩ := h.raiseCommit (Nat.le_refl _) (Nat.le_of_eq names.index.symm) (.inr (log ▸ has.1 ‹_›))
    exact ⟨h, raised.commit ▸ Nat.le_max_right ..⟩
  rename_i lacks
  -- The log is discarded. What is committed here is shorter than the snapshot, and so is a part of it.
  have whole : (snapshot.abs c.data).take snapshot.lastIncludedIndex = snapshot.abs c.data := by simp [← names.index]
  obtain ⟨_, input⟩ := h.offers
  have keeps : c.log.take c.before.commitIndex <+: snapshot.abs c.data :=
    Raft.Proof.Comparable.prefix (whole ▸ valid.committed _ _ _ input :)
      (by have := same.commit; have := names.index; simp; omega)
  have taken : (s.install snapshot).node.log.abs c.data = snapshot.abs c.data := List.append_nil _
  have installed : Obeys c (s.install snapshot) ⟨snapshot.abs c.data, snapshot.lastIncludedIndex, round⟩ := { h with
    sound := h.sound.install valid names (log ▸ same.commit ▸ keeps)
    candidate := fun _ is => nomatch h.follower.symm.trans (congrArg Role.abs is)
    log := .inr ⟨_, h.offers, mt has.2 lacks, taken, keeps⟩
    commit := .inr ⟨same.commit ▸ Nat.lt_of_not_le new, _, h.offers, by rw [taken]; exact List.prefix_rfl⟩
    effects := fun effect mem => (List.mem_append.1 mem).elim (h.effects effect) fun mem => by
      rw [List.mem_singleton.1 mem]; rfl }
  have applies := installed.sound.quiet_requestApply
  rw [Step.raiseCommit, if_pos (by exact Nat.lt_of_not_le new)]
  exact ⟨installed.quiet applies, Nat.le_of_eq applies.commit.symm⟩

theorem Follows.installSnapshot (h : Follows c s) (valid : c.Valid) (same : Untouched c s) {leader : NodeId}
    {request : InstallSnapshot} (receives : c.Receives leader (.installSnapshot request))
    (term : s.node.currentTerm = request.term) : Lawful c (s.installSnapshot leader request) := by
  obtain ⟨_, snapshot, round⟩ := request
  obtain ⟨_, ⟨names, rfl⟩, input⟩ := receives rfl
  cases term
  obtain ⟨h, committed⟩ := (h.follow ⟨leader, input⟩ leader).acceptSnapshot valid ⟨same.log, same.commit⟩ names
  simp only [Step.installSnapshot, Nat.lt_irrefl, if_false]
  exact h.reply valid snapshot.lastIncludedIndex (fun _ => h.sound.durable_pending valid)
    fun _ durable => ⟨_, rfl, h.acknowledges durable (.inl committed)⟩

end Core
