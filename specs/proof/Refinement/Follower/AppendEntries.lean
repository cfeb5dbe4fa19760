import Refinement.Follower.Follows

/-! # A follower takes entries

Here the check of `prevLog` meets Log Matching: a position that both logs have stands for the whole prefix. -/

namespace Core

open Raft (lastTerm configs latestConfig)
open MessageValidation (contradictsCommitted)

variable {c : Context} {s : Step} {o : Raft.Offer} {x : Raft.Log} {position : LogPosition} {entries : List Entry}

/-- The server follows the leader of its term, whose request stands for `o`. -/
structure Obeys (c : Context) (s : Step) (o : Raft.Offer) : Prop extends Follows c s where
  follower : s.node.role.abs = .follower
  offers : c.Offers s.node.currentTerm o

theorem Follows.follow (h : Follows c s) (offers : c.Offers s.node.currentTerm o) (leader : NodeId) :
    Obeys c (s.follow leader) o :=
  have h := h.becomeFollower (some leader)
  ⟨h.quiet (h.sound.quiet_effect _), rfl, offers⟩

theorem Obeys.quiet {s'} (h : Obeys c s o) (q : Quiet c s s') : Obeys c s' o :=
  ⟨h.toFollows.quiet q, q.role ▸ h.follower, q.term ▸ h.offers⟩

/-! ## Validation -/

theorem contradictsCommitted_tail {node : Node} {entry : Entry}
    (h : contradictsCommitted node position (entry :: entries) = none) :
    contradictsCommitted node ⟨entry.term, position.index + 1⟩ entries = none := by
  rw [contradictsCommitted] at h
  split at h
  · unfold contradictsCommitted; exact if_pos (Nat.lt_succ_of_lt ‹_›)
  · simp_all

/-- A request that is not rejected agrees with all that is committed. -/
theorem Sound.hasEntry_of_committed (h : Sound c s) (same : Untouched c s)
    (accepted : contradictsCommitted c.before position entries = none) (le : position.index ≤ s.node.commitIndex) :
    s.hasEntry position := by
  have within := mt (Log.termAt_beyond h.formed.snapshot (index := position.index)).1
    (by have := h.formed.commit; omega)
  unfold contradictsCommitted at accepted
  rw [← same.log, ← same.commit, if_neg (by omega)] at accepted
  unfold Step.hasEntry
  cases at_index : s.node.log.termAt position.index <;> simp_all [MessageValidation.ensure]

/-! ## The check of `prevLog` -/

/-- If the log has the last position of a prefix of the request, it has that prefix, or has compacted it. -/
theorem Obeys.hasEntry_iff (h : Obeys c s o) (valid : c.Valid) (same : Untouched c s) (hx : x <+: o.log) :
    s.hasEntry ⟨lastTerm x, x.length⟩ ↔ x.length < s.node.log.snapshot.lastIncludedIndex ∨ x <+: c.log := by
  obtain ⟨sender, input⟩ := h.offers
  have length := h.sound.length
  have log : s.node.log.abs c.data = c.log := congrArg (·.abs c.data) same.log
  rw [Step.hasEntry, Log.termAt_eq h.sound.formed.snapshot, ← length, log]
  by_cases compacted : x.length < s.node.log.snapshot.lastIncludedIndex
  · simp [compacted]
  by_cases within : x.length ≤ c.log.length
  · simp only [compacted, within, if_true, if_false, decide_eq_true_eq, false_or]
    refine ⟨fun term => ?_, fun has => congrArg _ (List.prefix_iff_eq_take.1 has).symm⟩
    exact valid.matching _ _ _ input _ x (List.take_prefix ..) hx (by simp; omega) term ▸ List.take_prefix ..
  · simpa [compacted, within] using fun has : x <+: c.log => within has.length_le

/-! ## Storing -/

/-- The end of `store`, which overwrites the log after `index`. -/
theorem Obeys.overwrite_eq (h : Obeys c s o) {index : Index} (ge : s.node.log.snapshot.lastIncludedIndex ≤ index)
    (le : index ≤ s.node.log.lastIndex) (entries : List Entry) :
    let appended := Step.append { s with node.log := s.node.log.truncateFrom (index + 1) } entries
    ∃ membership, membership.abs
        = latestConfig ⟨s.node.config.voters, []⟩ ((s.node.log.abs c.data).take index ++ entries.map Entry.abs)
      ∧ (if (s.node.log.allFrom (index + 1)).any (·.membership.isSome) then appended.adoptMembership else appended)
        = s.put index entries membership := by
  have names := h.sound.formed.snapshot
  have cut := Log.abs_truncateFrom names ge
  have last : (s.node.log.truncateFrom (index + 1)).lastIndex = index := by
    rw [← Log.length_abs (data := c.data) (by simpa), cut, List.length_take, h.sound.length]; omega
  let log := (s.node.log.truncateFrom (index + 1)).append entries
  have latest := Config.membershipAt_abs (data := c.data) (log := log) s.node.config (by simpa [log, Log.append])
  rw [Log.abs_append, cut] at latest
  have adopts (m) : (s.put index entries m).adoptMembership
      = s.put index entries (s.node.config.membershipAt log log.lastIndex) := by
    dsimp only [Step.adoptMembership]
    split
    · exact absurd (congrArg Role.abs ‹_›) h.role
    · rfl
  have appends : Step.append { s with node.log := s.node.log.truncateFrom (index + 1) } entries
      = if entries.any (·.membership.isSome) then (s.put index entries s.node.membership).adoptMembership
        else s.put index entries s.node.membership := by
    simp only [Step.append, last]; rfl
  simp only [appends, apply_ite Step.adoptMembership, adopts, ite_self]
  split; exact ⟨_, latest, rfl⟩
  split; exact ⟨_, latest, rfl⟩
  rename_i stays adds
  rw [Bool.not_eq_true, ← configs_abs_eq_nil] at stays adds
  refine ⟨_, h.sound.formed.membership.trans (Raft.Proof.latestConfig_congr ?_), rfl⟩
  conv => lhs; rw [← List.take_append_drop index (s.node.log.abs c.data), ← Log.allFrom_abs names ge]
  simp only [Raft.Proof.configs_append, stays, adds]

/-- After `store` the server has the whole request, or knows that so much is committed. -/
theorem Obeys.store (h : Obeys c s o) (valid : c.Valid) (same : Untouched c s)
    (request : o.log = x ++ entries.map Entry.abs) (has : s.hasEntry ⟨lastTerm x, x.length⟩)
    (accepted : contradictsCommitted c.before ⟨lastTerm x, x.length⟩ entries = none) :
    Obeys c (s.store x.length entries) o ∧ (s.store x.length entries).node.currentTerm = s.node.currentTerm
      ∧ (o.log.length ≤ (s.store x.length entries).node.commitIndex
        ∨ o.log <+: (s.store x.length entries).node.log.abs c.data) := by
  have log : s.node.log.abs c.data = c.log := congrArg (·.abs c.data) same.log
  have base := Nat.le_trans h.sound.formed.base h.sound.formed.requested
  induction entries generalizing x with
  | nil =>
    obtain rfl : o.log = x := by simpa using request
    exact ⟨h, rfl, ((h.hasEntry_iff valid same List.prefix_rfl).1 has).imp (by show _ → _ ≤ s.node.commitIndex; omega)
      (log ▸ ·)⟩
  | cons entry rest ih =>
    have later := contradictsCommitted_tail accepted
    have next : o.log = (x ++ [entry.abs]) ++ rest.map Entry.abs := by simpa using request
    unfold Step.store
    split
    · simpa using ih next (by simpa) (by simpa using later)
    rename_i lacks
    have ge : s.node.commitIndex ≤ x.length := Nat.le_of_not_lt (lacks <| h.sound.hasEntry_of_committed same later ·)
    have hx := ((h.hasEntry_iff valid same ⟨_, request.symm⟩).1 has).resolve_left (by omega)
    have le : x.length ≤ s.node.log.lastIndex := h.sound.length ▸ log ▸ hx.length_le
    have new : ¬o.log <+: c.log := fun old => lacks <| by
      simpa using (h.hasEntry_iff valid same ⟨_, next.symm⟩).2 (.inr (.trans ⟨_, next.symm⟩ old))
    obtain ⟨membership, latest, eq⟩ := h.overwrite_eq (by omega) le (entry :: rest)
    have taken := h.sound.abs_put ge (entry :: rest) membership
    rw [log, ← List.prefix_iff_eq_take.1 hx, ← request] at taken
    have keeps : c.log.take c.before.commitIndex <+: o.log := .trans
      (List.prefix_of_prefix_length_le (List.take_prefix ..) hx (by have := same.commit; simp; omega)) ⟨_, request.symm⟩
    simp only [eq]
    refine ⟨{ h with
      sound := h.sound.put valid same.log ge le latest
      candidate := fun _ is => nomatch h.follower.symm.trans (congrArg Role.abs is)
      log := .inr ⟨o, h.offers, new, taken, keeps⟩
      commit := .inl same.commit }, rfl, .inr (taken ▸ List.prefix_rfl)⟩

/-! ## The leader's commit index, and the reply -/

/-- The server takes for committed what the leader has committed of the request. -/
theorem Obeys.raiseCommit (h : Obeys c s o) {index : Index} (told : index ≤ o.commit) (within : index ≤ o.log.length)
    (has : o.log.length ≤ s.node.commitIndex ∨ o.log <+: s.node.log.abs c.data) :
    Obeys c (s.raiseCommit index) o
      ∧ Quiet c { s with node.commitIndex := max s.node.commitIndex index } (s.raiseCommit index) := by
  suffices raised : Obeys c { s with node.commitIndex := max s.node.commitIndex index } o by
    have eq : s.raiseCommit index = Step.requestApply { s with node.commitIndex := max s.node.commitIndex index } := by
      unfold Step.raiseCommit
      split
      · rw [Nat.max_eq_right (by omega)]
      · rw [Nat.max_eq_left (by omega)]
    exact eq ▸ ⟨raised.quiet raised.sound.quiet_requestApply, raised.sound.quiet_requestApply⟩
  by_cases old : index ≤ s.node.commitIndex
  · rwa [Nat.max_eq_left old]
  rw [Nat.max_eq_right (by omega)]
  have has := has.resolve_left (by omega)
  exact { h with
    sound := h.sound.setCommit (by omega) (h.sound.length ▸ Nat.le_trans within has.length_le)
    commit := .inr ⟨by have := h.commit; show _ < index; omega, o, h.offers,
      Raft.Proof.take_eq_of_prefix has within ▸ List.take_prefix_take_left told⟩ }

/-- An acknowledgement is true, and waits for the disk. -/
theorem Obeys.acknowledges (h : Obeys c s o) {index mark : Nat} (durable : Durable c s mark index)
    (has : index ≤ s.node.commitIndex ∨ index ≤ o.log.length ∧ o.log <+: s.node.log.abs c.data) :
    (c.step s).MaySend ⟨s.node.currentTerm, .ack index o.round, mark - c.synced⟩ := by
  refine ⟨rfl, durable.begun, ⟨o, h.offers.offer, Nat.le_refl _, ?_⟩, fun d mem => (durable.has d mem).imp_right (·.2)⟩
  rcases has with committed | ⟨within, has⟩
  · exact ⟨Nat.le_trans committed (Nat.le_trans h.sound.formed.commit (Nat.le_of_eq h.sound.length.symm)),
      .inr committed⟩
  · exact ⟨Nat.le_trans within has.length_le,
      .inl (.trans (Raft.Proof.take_eq_of_prefix has within ▸ List.prefix_rfl) (List.take_prefix index _))⟩

theorem Follows.appendEntries (h : Follows c s) (valid : c.Valid) (same : Untouched c s) {leader : NodeId}
    {request : AppendEntries} (receives : c.Receives leader (.appendEntries request))
    (term : s.node.currentTerm = request.term)
    (accepted : contradictsCommitted c.before request.prevLog request.entries = none) :
    Lawful c (s.appendEntries leader request) := by
  obtain ⟨_, ⟨_, _⟩, entries, commit, round⟩ := request
  obtain ⟨_, ⟨x, rfl, rfl, rfl⟩, input⟩ := receives rfl
  cases term
  have h := h.follow ⟨leader, input⟩ leader
  simp only [Step.appendEntries, Nat.lt_irrefl, if_false]
  split
  · exact h.reply valid 0 (h.sound.durable_vote valid · (Nat.zero_le _))
      fun _ durable => ⟨_, rfl, h.acknowledges durable (.inl (Nat.zero_le _))⟩
  obtain ⟨h, -, has⟩ := h.store valid ⟨same.log, same.commit⟩ rfl (by simpa using ‹¬(!_) = true›) accepted
  obtain ⟨h, raised⟩ := h.raiseCommit (index := min commit (x.length + entries.length)) (Nat.min_le_left ..)
    (by simp; omega) has
  have commit := raised.commit
  rw [← show _ = Log.abs _ _ from raised.log] at has
  generalize Step.raiseCommit _ _ = s' at h has commit
  have confirmed : s'.confirmed (x.length + entries.length) ≤ x.length + entries.length := by
    unfold Step.confirmed; split <;> omega
  refine h.reply valid (s'.confirmed _) (fun silent => h.sound.durable_vote valid silent ?_)
    fun _ durable => ⟨_, rfl, h.acknowledges durable ?_⟩
  · simp [Step.confirmed, Step.writes, silent, Nat.min_le_right]
  · simp only [List.length_append, List.length_map] at has commit ⊢
    exact has.imp (by omega) (⟨confirmed, ·⟩)

end Core
