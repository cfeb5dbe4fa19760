import Refinement.Leader.Appending

/-! # A leader commits

`indexOnMajority` is held by a quorum. It lies within the log before the step: no follower has acknowledged more, and no
more is durable. So a leader cannot commit what it has appended in the same step. -/

namespace Core

variable {c : Context} {s : Step} {leadership : Leadership} {index : Index} {agrees : NodeId → Bool}

/-! ## Counting -/

theorem le_countP_of_le_reachedBy {quorum : Nat} {indexes : List Index} (pos : 0 < index)
    (le : index ≤ reachedBy quorum indexes) : quorum ≤ indexes.countP (index ≤ ·) := by
  unfold reachedBy at le
  generalize highest : List.max? (α := Nat) _ = found at le
  cases found with
  | none => exact absurd le (Nat.not_le.2 pos)
  | some reached =>
    refine Nat.le_trans (of_decide_eq_true (List.mem_filter.1 (List.max?_mem highest)).2) ?_
    exact List.countP_mono_left fun _ _ ge => decide_eq_true (Nat.le_trans le (of_decide_eq_true ge))

/-- Each server has one index in `servers`, so the indexes that are counted belong to as many voters. -/
theorem majority_of_le_reachedBy {servers : List (NodeId × Index)} {voters : Ids} (pos : 0 < index)
    (distinct : (servers.map (·.1)).Nodup) (agree : ∀ it ∈ servers, index ≤ it.2 → agrees it.1)
    (le : index ≤ reachedBy (majority voters.length) ((servers.filter (·.1 ∈ voters)).map (·.2))) :
    Raft.Majority voters agrees := by
  let counted := (servers.filter (·.1 ∈ voters)).filter (index ≤ ·.2)
  have enough : majority voters.length ≤ counted.length := by
    rw [← List.countP_eq_length_filter]
    exact Nat.le_trans (le_countP_of_le_reachedBy pos le) (Nat.le_of_eq List.countP_map)
  have voting : counted.map (·.1) ⊆ voters.filter agrees := List.forall_mem_map.2 fun it mem => by
    simp only [counted, List.mem_filter, decide_eq_true_eq] at mem
    exact List.mem_filter.2 ⟨mem.1.2, agree it mem.1.1 mem.2⟩
  have := (distinct.sublist ((List.filter_sublist.trans List.filter_sublist).map _)).length_le_of_subset voting
  rw [List.length_map, ← List.countP_eq_length_filter (l := voters)] at this
  have := Nat.le_trans enough this
  unfold majority at this
  unfold Raft.Majority
  omega

/-- What is true of each server that has reached `indexOnMajority` is true of a quorum. -/
theorem Step.indexOnMajority_quorum (role : s.node.role = .leader leadership)
    (distinct : (s.node.id :: leadership.followers.map (·.1)).Nodup) (pos : 0 < index) (le : index ≤ s.indexOnMajority)
    (own : index ≤ s.node.durableIndex → agrees s.node.id)
    (others : ∀ it ∈ leadership.followers, index ≤ it.2.matchIndex → agrees it.1) :
    s.node.membership.abs.Quorum agrees := by
  let servers := leadership.followers.map (fun it => (it.1, it.2.matchIndex)) ++ [(s.node.id, s.node.durableIndex)]
  have majority (voters : Ids) := majority_of_le_reachedBy (servers := servers) (voters := voters) pos
    (by rw [List.map_append, List.map_map]; exact (List.perm_append_singleton ..).nodup_iff.2 distinct)
    (List.forall_mem_append.2 ⟨List.forall_mem_map.2 others, List.forall_mem_singleton.2 own⟩)
  have indexes (voters : Ids) : (leadership.followers.filter (·.1 ∈ voters)).map (·.2.matchIndex)
      ++ (if s.node.id ∈ voters then [s.node.durableIndex] else []) = (servers.filter (·.1 ∈ voters)).map (·.2) := by
    split <;> simp [servers, List.filter_map, Function.comp_def, *]
  simp only [indexOnMajority, role, indexes] at le
  split at le
  next => exact ⟨majority _ (Nat.le_min.1 le).1, .inr (majority _ (Nat.le_min.1 le).2)⟩
  next single => exact ⟨majority _ le, .inl (by simpa [Membership.isJoint, Membership.abs] using single)⟩

/-! ## The commit rule -/

theorem Step.raiseCommit_log : (s.raiseCommit index).node.log = s.node.log := by
  simp only [raiseCommit, requestApply, effect, apply_ite Step.node, apply_ite Node.log, ite_self]

namespace Leads

variable (h : Leads c s)
include h

/-- The leader's own copy counts up to its durable index. -/
theorem holds_own (durable : index ≤ s.node.durableIndex) : c.idle.holds index c.before.id := by
  refine Bool.or_eq_true_iff.2 (.inr (Bool.and_eq_true_iff.2 ⟨decide_eq_true rfl, List.all_eq_true.2 fun d mem => ?_⟩))
  obtain ⟨j, disk⟩ := List.getElem?_of_mem mem
  refine decide_eq_true (.trans (List.prefix_take_iff.2 ?_) (h.sound.durableIndex disk))
  exact ⟨(List.take_prefix ..).trans h.isPrefix, Nat.le_trans (List.length_take_le ..) durable⟩

/-- The newest disk has the log before the step, and no more. -/
theorem durable_le (durable : index ≤ s.node.durableIndex) (within : index ≤ s.node.log.lastIndex) :
    index ≤ c.log.length := by
  have le := (h.sound.durableIndex (List.getLast?_eq_getElem? ▸ h.valid.newest)).length_le
  rw [List.length_take, h.sound.length] at le
  exact Nat.le_trans (Nat.le_min.2 ⟨durable, within⟩) le

theorem ownEntry (present : s.node.log.termAt index = .present s.node.currentTerm) (le : index ≤ c.log.length) :
    c.idle.OwnEntry index := by
  have term := ((Log.termAt_present h.sound.formed.snapshot).1 present).2.2
  rw [Raft.Proof.take_eq_of_prefix h.isPrefix le] at term
  exact ⟨le, term.trans h.term⟩

/-- What `advanceCommit` checks is what the obligations ask. -/
theorem indexOnMajority (leader : s.node.isLeader) (pos : 0 < s.indexOnMajority)
    (present : s.node.log.termAt s.indexOnMajority = .present s.node.currentTerm) :
    c.idle.OwnEntry s.indexOnMajority ∧ s.node.membership.abs.Quorum (c.idle.holds s.indexOnMajority) := by
  have role := Role.eq_leader (Node.isLeader_iff.1 leader)
  have justified := h.justified role
  have quorum (agrees) := Step.indexOnMajority_quorum (agrees := agrees) role (h.sound.id ▸ justified.distinct) pos
    (Nat.le_refl _)
  refine ⟨h.ownEntry present ?_, quorum _ (h.sound.id ▸ h.holds_own) fun it mem le => ?_⟩
  · have within := ((Log.termAt_present h.sound.formed.snapshot).1 present).2.1
    have all := quorum (fun _ => s.indexOnMajority ≤ c.log.length) (decide_eq_true <| h.durable_le · within)
      fun it mem le => decide_eq_true (Nat.le_trans le (justified.acked it mem).within)
    exact (Raft.Proof.overlaps_self _ _ _ all all).elim fun _ some => of_decide_eq_true some.1
  · obtain ⟨ack, mem, same, ge⟩ := (justified.acked it mem).index.resolve_left (by omega)
    exact Bool.or_eq_true_iff.2 (.inl (List.any_eq_true.2 ⟨ack, mem, by simp [same, Nat.le_trans le ge]⟩))

/-- A server that has just won had no entry of its term, so it commits nothing in that step. -/
theorem led (own : c.idle.OwnEntry index) : c.before.isLeader :=
  h.elected.resolve_right fun ⟨candidate, _⟩ => Nat.ne_of_lt (h.valid.candidate candidate _ (List.take_prefix ..)) own.2

/-- What the step has sent and appended so far is allowed with a higher commit index too. -/
theorem raiseCommit (gt : s.node.commitIndex < index) (own : c.idle.OwnEntry index)
    (quorum : s.node.membership.abs.Quorum (c.idle.holds index)) : Leads c (s.raiseCommit index) := by
  have le := Nat.le_of_lt gt
  have raised : Leads c { s with node.commitIndex := index } := { h with
    sound := h.sound.setCommit le (Nat.le_trans own.1 h.length_le)
    log := h.log.imp fun _ ⟨log, terms, change⟩ => ⟨log, terms, fun next mem =>
      (change next mem).imp_right (.imp_right (.imp fun _ => .imp_left (Nat.le_trans · le)))⟩
    commit := .inr ⟨h.commit.elim (· ▸ gt) (Nat.lt_trans ·.1 gt), own, h.quorate quorum⟩
    effects := fun effect mem => (h.effects effect mem).mono (.inl rfl) le (⟨·, Nat.le_refl _⟩) }
  rw [Step.raiseCommit, if_pos gt]
  exact raised.quiet raised.sound.quiet_requestApply

end Leads

end Core
