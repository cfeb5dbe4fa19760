import Refinement.Leader.Sending

/-! # A leader appends to its log

It appends once in a step, so each lemma here asks that the log is still the one before the step. -/

namespace Core

open Raft (configs latestConfig)

variable {c : Context} {s : Step} {entries : List Entry}

/-! ## A leader has each follower once -/

theorem Ids.forall_mem_insert {P : NodeId → Prop} {id : NodeId} {ids : Ids} (new : P id) (old : ∀ it ∈ ids, P it) :
    ∀ it ∈ ids.insert id, P it := by
  fun_induction Ids.insert <;> simp_all

theorem Ids.ascending_insert {id : NodeId} {ids : Ids} (h : ids.Pairwise (· < ·)) :
    (ids.insert id).Pairwise (· < ·) := by
  fun_induction Ids.insert with
  | case1 => exact List.pairwise_singleton ..
  | case2 first rest lt =>
    exact .cons (List.forall_mem_cons.2 ⟨lt, fun _ mem => Nat.lt_trans lt (List.rel_of_pairwise_cons h mem)⟩) h
  | case3 => exact h
  | case4 first rest _ _ ih =>
    exact .cons (forall_mem_insert (by omega) fun _ => List.rel_of_pairwise_cons h) (ih h.of_cons)

theorem Node.peers_distinct (node : Node) : (node.id :: node.peers).Nodup := by
  have ascending : node.membership.members.Pairwise (· < ·) :=
    List.foldrRecOn _ _ .nil fun _ h _ _ => Ids.ascending_insert h
  exact List.nodup_cons.2 ⟨by simp [peers], (ascending.imp Nat.ne_of_lt).filter _⟩

theorem Sound.peers_distinct (h : Sound c s) (progress : NodeId → Progress) :
    (c.before.id :: (s.node.peers.map fun id => (id, progress id)).map (·.1)).Nodup := by
  simpa only [List.map_map, Function.comp_def, List.map_id', h.id] using s.node.peers_distinct

theorem Context.Acked.zero {follower : NodeId} : c.Acked follower 0 0 := ⟨Nat.zero_le _, .inl rfl, .inl rfl⟩

/-! ## `append` -/

namespace Step

/-- `append` is `put` at the end of the log. -/
theorem append_eq_put (entries : List Entry) : s.append entries =
    let put := s.put s.node.log.lastIndex entries s.node.membership
    if entries.any (·.membership.isSome) then put.adoptMembership else put := by
  rw [put, Log.truncateFrom_beyond]; rfl

theorem adoptMembership_log : s.adoptMembership.node.log = s.node.log := by
  dsimp only [adoptMembership]
  split
  · exact List.foldlRecOn (motive := fun s' : Step => s'.node.log = s.node.log) _ _ rfl
      fun _ same to _ => (sendBatch_log to).trans same
  · rfl

theorem append_log (entries : List Entry) : (s.append entries).node.log = s.node.log.append entries := by
  dsimp only [append]
  split
  · exact adoptMembership_log
  · rfl

end Step

namespace Leads

/-- A new follower starts with nothing acknowledged, and the others keep their progress. -/
theorem adoptMembership
    (h : Leads c { s with node.membership := s.node.config.membershipAt s.node.log s.node.log.lastIndex }) :
    Leads c s.adoptMembership := by
  dsimp only [Step.adoptMembership]
  split
  case h_2 => exact h
  rename_i leadership role
  have justified := h.justified role
  refine List.foldlRecOn _ _ (h.setLeadership role ?_) fun _ h to _ => h.sendBatch to
  refine { justified with distinct := h.sound.peers_distinct _, acked := List.forall_mem_map.2 fun id _ => ?_ }
  cases found : leadership.followers.lookup id
  · exact .zero
  · exact justified.acked _ (mem_of_lookup found)

variable (h : Leads c s) (once : s.node.log = c.before.log)
include h once

/-- While the log is as before the step, so is the configuration. -/
theorem config_eq : c.idle.config = s.node.membership.abs := by
  rw [← h.sound.latestConfig h.valid h.voters, once]; rfl

/-- Every quorum that the step has counted so far is one of the configuration before it. So it still counts. -/
theorem put {membership : Membership} (terms : ∀ entry ∈ entries, entry.term = s.node.currentTerm)
    (latest : membership.abs = latestConfig ⟨s.node.config.voters, []⟩ (c.log ++ entries.map Entry.abs))
    (voters : membership.voters ≠ [])
    (change : ∀ next ∈ configs (entries.map Entry.abs),
      configs (entries.map Entry.abs) = [next] ∧ c.MayChangeTo s.node.commitIndex next) :
    Leads c (s.put s.node.log.lastIndex entries membership) := by
  have before : s.node.log.abs c.data = c.log := congrArg (·.abs c.data) once
  have whole : (s.node.log.abs c.data).take s.node.log.lastIndex = c.log := by
    rw [← h.sound.length, List.take_length, before]
  have after := whole ▸ h.sound.abs_put h.sound.formed.commit entries membership
  exact { h with
    sound := h.sound.put h.valid once h.sound.formed.commit (Nat.le_refl _) (whole ▸ latest)
    voters
    log := ⟨_, after, List.forall_mem_map.2 (h.term ▸ terms), change⟩
    commit := h.commit.imp_right fun ⟨lt, own, quorum⟩ => ⟨lt, own, .inl ((before ▸ quorum).elim id id)⟩
    effects := fun effect mem =>
      (h.effects effect mem).mono (.inr ⟨before, before ▸ ⟨_, after.symm⟩⟩) (Nat.le_refl _) (⟨·, Nat.le_refl _⟩) }

/-- It appends entries that are no configurations. -/
theorem append (plain : ∀ entry ∈ entries, entry.term = s.node.currentTerm ∧ entry.membership = none) :
    Leads c (s.append entries) := by
  have any : entries.any (·.membership.isSome) = false := List.any_eq_false.2 fun entry mem => by simp [plain entry mem]
  have none := configs_abs_eq_nil.2 any
  rw [Step.append_eq_put, any]
  refine h.put once (plain · · |>.1) ?_ h.voters (by rw [none]; exact List.forall_mem_nil _)
  rw [h.sound.formed.membership, once]
  exact Raft.Proof.latestConfig_congr (by rw [Raft.Proof.configs_append, none, List.append_nil]; rfl)

/-- It appends a configuration. `adoptMembership` finds that one at the end of the log. -/
theorem append_membership {next : Membership} (voters : next.voters ≠ [])
    (may : c.MayChangeTo s.node.commitIndex next.abs) :
    Leads c (s.append [⟨s.node.currentTerm, .membership next⟩]) := by
  have put := h.put once (entries := [⟨s.node.currentTerm, .membership next⟩]) (membership := next)
    (List.forall_mem_singleton.2 rfl) (by rw [List.map_singleton, Raft.Proof.latestConfig_concat]; rfl) voters
    (List.forall_mem_singleton.2 ⟨rfl, may⟩)
  have latest (log : Log) : let log := log.append [⟨s.node.currentTerm, .membership next⟩]
      s.node.config.membershipAt log log.lastIndex = next := by
    simp [Config.membershipAt, Log.membershipAt, Log.lastIndex, Log.append, List.take_of_length_le, Entry.membership]
  rw [Step.append_eq_put]
  rw (occs := [2]) [← latest (s.node.log.truncateFrom (s.node.log.lastIndex + 1))] at put
  exact adoptMembership put

theorem propose (commands : List Bytes) : Leads c (s.propose commands) := by
  dsimp only [Step.propose]
  split; exact h.effect (.mute rfl)
  split; exact h
  split; exact h.effect (.mute rfl)
  exact ((h.effect (.mute rfl)).append once (List.forall_mem_map.2 fun _ _ => ⟨rfl, rfl⟩)).broadcast sendAhead

end Leads

/-- A candidate that has a quorum of votes begins with no acknowledgement and no read. -/
theorem Leads.becomeLeader (valid : c.Valid) (quiet : Quiet c { node := c.before } s) (once : s.node.log = c.before.log)
    (candidate : c.before.role.abs = .candidate) (voters : c.before.membership.voters ≠ [])
    (quorum : c.idle.config.Quorum c.idle.hasVote) : Leads c s.becomeLeader := by
  let next := s.node.log.lastIndex + 1
  suffices won : Leads c { s with node.role := .leader { followers := s.node.peers.map (·, .unknown next) } } from
    (won.append (entries := [⟨_, .noop⟩]) once (List.forall_mem_singleton.2 ⟨rfl, rfl⟩)).broadcast sendBatch
  have round : c.before.role.leadership.readRound = 0 := by
    revert candidate; cases c.before.role <;> simp [Role.abs, Role.leadership]
  exact {
    valid
    sound := quiet.sound.setRole _
    term := quiet.term
    vote := quiet.vote
    elected := .inr ⟨candidate, quorum⟩
    role := .inl rfl
    justified := fun
      | rfl => ⟨quiet.sound.peers_distinct _, List.forall_mem_map.2 fun _ _ => .zero, Nat.le_of_eq round, nofun⟩
    voters := quiet.membership ▸ voters
    log := ⟨[], quiet.log.trans (List.append_nil _).symm, nofun, nofun⟩
    commit := .inl quiet.commit
    effects := fun effect mem => .mute ((quiet.effects effect mem).resolve_left List.not_mem_nil) }

end Core
