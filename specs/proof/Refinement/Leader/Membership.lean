import Refinement.Leader.Commit

/-! # A leader changes the members

A commit can continue a change, and a new configuration can commit more. Yet a step appends at most one configuration:
it cannot commit that one, and the next has to wait for that. -/

namespace Core

open Raft (configs)

variable {c : Context} {s : Step} {next wanted : Membership}

/-- The step has not changed the log, or it has appended a configuration. -/
def Context.AppendsOnlyConfigs (c : Context) (log : Log) : Prop :=
  log = c.before.log ∨ configs ((log.abs c.data).drop c.log.length) ≠ []

/-- The leader may append `next` now. Its voters or its old voters are those of today, so their quorums meet. -/
structure Step.MayAppend (s : Step) (next : Membership) : Prop where
  committed : s.hasCommittedInTerm
  settled : s.node.hasUncommittedMembership = false
  voters : next.voters ≠ []
  shares : next.voters = s.node.membership.voters ∨ next.oldVoters = s.node.membership.voters

theorem Step.nextMembership_mayAppend (ok : s.nextMembership wanted = .ok next) : s.MayAppend next := by
  revert ok
  fun_cases nextMembership <;> intro ok <;> cases ok
  rename_i committed settled voters _
  simp only [Node.isChangingMembers, Bool.or_eq_true, not_or] at settled voters
  refine ⟨by simpa using committed, by simpa using settled.2, by simpa using voters.1, ?_⟩
  exact (Decidable.em _).imp_right (if_neg ·)

theorem Sound.configs_uncommitted (h : Sound c s) (settled : s.node.hasUncommittedMembership = false) :
    configs ((s.node.log.abs c.data).drop s.node.commitIndex) = [] := by
  rw [← Log.allFrom_abs h.formed.snapshot (Nat.le_trans h.formed.base h.formed.requested), configs_abs,
    List.map_eq_nil_iff]
  exact List.isEmpty_iff.1 (Bool.not_eq_false' _ ▸ settled)

namespace Leads

/-- A configuration that the step has appended is not committed. -/
theorem log_eq (h : Leads c s) (only : c.AppendsOnlyConfigs s.node.log)
    (settled : s.node.hasUncommittedMembership = false) : s.node.log = c.before.log :=
  only.resolve_right fun some => some <| List.sublist_nil.1 <|
    h.sound.configs_uncommitted settled ▸ (List.drop_sublist_drop_left _ h.commit_le).filterMap _

/-- The index that the obligation asks for is the commit index. -/
theorem mayChangeTo (h : Leads c s) (once : s.node.log = c.before.log) (may : s.MayAppend next) :
    c.MayChangeTo s.node.commitIndex next.abs := by
  have before : s.node.log.abs c.data = c.log := congrArg (·.abs c.data) once
  refine ⟨fun q latter => ?_, _, Nat.le_refl _, h.ownEntry (of_decide_eq_true may.committed) h.commit_le,
    before ▸ h.sound.configs_uncommitted may.settled,
    h.commit.imp Nat.le_of_eq fun ⟨_, _, quorum⟩ => (before ▸ quorum).elim id id⟩
  rw [h.config_eq once]
  show Raft.Majority s.node.membership.voters q
  rcases may.shares with same | same
  · exact same ▸ latter.1
  · exact same ▸ latter.2.resolve_left fun none => h.voters (same.symm.trans none)

/-! The three functions call each other, and so do their lemmas. They hold for any fuel. -/

mutual

theorem advanceCommit_fuel {s : Step} (h : Leads c s) (only : c.before.isLeader → c.AppendsOnlyConfigs s.node.log) :
    ∀ fuel, Leads c (s.advanceCommit fuel)
  | 0 => h
  | fuel + 1 => by
    rw [Step.advanceCommit]
    split
    case isFalse => exact h
    obtain ⟨leader, gt, present⟩ := ‹_ ∧ _›
    obtain ⟨own, quorum⟩ := h.indexOnMajority leader (Nat.zero_lt_of_lt gt) present
    exact continueChange (h.raiseCommit gt own quorum) (h.led own) (Step.raiseCommit_log.symm ▸ only (h.led own)) fuel
termination_by structural fuel => fuel

theorem continueChange {s : Step} (h : Leads c s) (leader : c.before.isLeader)
    (only : c.AppendsOnlyConfigs s.node.log) : ∀ fuel, Leads c (s.continueChange fuel)
  | 0 => h
  | fuel + 1 => by
    have append := fun may => appendMembership (next := { s.node.membership with oldVoters := [] }) h only may fuel
    unfold Step.continueChange
    split
    case h_2 => exact h
    cases ‹fuel + 1 = _›
    split <;> split
    next ready => exact append ⟨ready.1, by simpa using ready.2, h.voters, .inl rfl⟩
    next => exact h
    next => exact h.becomeFollower leader
    next => exact h
termination_by structural fuel => fuel

theorem appendMembership {s : Step} {next : Membership} (h : Leads c s) (only : c.AppendsOnlyConfigs s.node.log)
    (may : s.MayAppend next) : ∀ fuel, Leads c (s.appendMembership next fuel)
  | 0 => h
  | fuel + 1 => by
    have once := h.log_eq only may.settled
    have appended := (h.append_membership once may.voters (h.mayChangeTo once may)).broadcast sendAhead
    refine advanceCommit_fuel appended (fun _ => .inr ?_) fuel
    rw [Step.broadcast_log Step.sendAhead_log, Step.append_log, Log.abs_append, once, ← Context.log, List.drop_left]
    exact List.cons_ne_nil _ _
termination_by structural fuel => fuel

end

variable (h : Leads c s)
include h

theorem advanceCommit (once : c.before.isLeader → s.node.log = c.before.log) : Leads c s.advanceCommit :=
  h.advanceCommit_fuel (.inl <| once ·) _

theorem changeMembers (once : s.node.log = c.before.log) (wanted : Membership) : Leads c (s.changeMembers wanted) := by
  unfold Step.changeMembers
  split
  next ok => exact h.appendMembership (.inl once) (Step.nextMembership_mayAppend ok) _
  next => exact h.effect (.mute rfl)

end Leads

end Core
