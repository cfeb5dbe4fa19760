import Refinement.Sound

/-! # What is the same in every role

Three obligations follow from `Sound` alone. And some operations are `Quiet`: the other obligations do not see them. -/

namespace Core

variable {c : Context} {s s' : Step} {index : Index}

namespace Sound

variable (h : Sound c s)
include h

theorem snapshotIsCommitted : (c.step s).Keeps .snapshotIsCommitted := Nat.le_trans h.formed.base h.formed.requested

theorem appliesWhatIsCommitted : (c.step s).Keeps .appliesWhatIsCommitted :=
  .inr ⟨h.tasks.isPrefix, List.take_prefix_take_left h.formed.requested⟩

theorem stateIsWritten (valid : c.Valid) : (c.step s).Keeps .stateIsWritten := by
  have written := h.written
  show (c.disk ++ (s.write.map _).toList).getLast? = some (s.node.persistent.abs c.data)
  cases write : s.write
  · rw [write] at written
    simpa [← written, PersistentState.write] using valid.newest
  · simp

/-- A node that has voters uses the latest configuration, whether or not it knows the founders. -/
theorem latestConfig (valid : c.Valid) (voters : s.node.membership.voters ≠ []) :
    Raft.latestConfig ⟨c.founders, []⟩ (s.node.log.abs c.data) = s.node.membership.abs := by
  have same := h.config ▸ h.formed.membership
  rcases valid.founders with founder | joiner
  · exact (founder ▸ same).symm
  · unfold Raft.latestConfig at same ⊢
    cases latest : (Raft.configs (s.node.log.abs c.data)).getLast? <;> rw [latest] at same
    · exact absurd (joiner ▸ congrArg Raft.Config.voters same) voters
    · exact same.symm

end Sound

theorem Node.isLeader_iff {node : Node} : node.isLeader ↔ node.role.abs = .leader := by
  unfold isLeader; cases node.role <;> simp [Role.abs]

theorem Role.eq_leader {role : Role} (abs : role.abs = .leader) : role = .leader role.leadership := by
  cases role <;> first | rfl | cases abs

/-- What `has_majority` counts is a quorum. -/
theorem Membership.quorum {m : Membership} {agrees more : NodeId → Bool} (h : m.hasMajority agrees)
    (implies : ∀ id, agrees id → more id) : m.abs.Quorum more := by
  have le (voters : Ids) := List.countP_mono_left (l := voters) fun id _ => implies id
  have := le m.voters
  have := le m.oldVoters
  simp [hasMajority, majority, isJoint] at h
  exact ⟨by show m.voters.length < 2 * m.voters.countP more; omega,
    h.2.imp_right fun _ => by show m.oldVoters.length < 2 * m.oldVoters.countP more; omega⟩

/-- No obligation is about the effect by itself. -/
def Effect.isMute : Effect → Bool
  | .persist .. | .readReady .. => false
  | .send _ message _ => !message.obliges
  | _ => true

theorem Context.permits_mute {effect : Effect} (mute : effect.isMute) : c.Permits s effect := by
  cases effect <;> simp_all [Effect.isMute, Permits]

theorem Step.becomeFollower_effects {leader : Option NodeId} :
    ∀ effect ∈ (s.becomeFollower leader).effects, effect ∈ s.effects ∨ effect.isMute :=
  fun effect mem => (List.mem_append.1 mem).imp_right fun mem => by
    split at mem <;> simp at mem
    rcases mem with rfl | ⟨_, -, rfl⟩ <;> rfl

/-- From `s` to `s'`, nothing changes that depends on the role. -/
structure Quiet (c : Context) (s s' : Step) : Prop where
  sound : Sound c s'
  term : s'.node.currentTerm = s.node.currentTerm
  vote : s'.node.votedFor = s.node.votedFor
  log : s'.node.log.abs c.data = s.node.log.abs c.data
  commit : s'.node.commitIndex = s.node.commitIndex
  membership : s'.node.membership = s.node.membership
  role : s'.node.role = s.node.role
  effects : ∀ effect ∈ s'.effects, effect ∈ s.effects ∨ effect.isMute

namespace Sound

variable (h : Sound c s)
include h

theorem quiet_rfl : Quiet c s s := ⟨h, rfl, rfl, rfl, rfl, rfl, rfl, fun _ => .inl⟩

theorem quiet_emit {effects : List Effect} (inert : ∀ effect ∈ effects, effect.isMute ∧ effect.tasks = []) :
    Quiet c s { s with effects := s.effects ++ effects } :=
  { h.quiet_rfl with
    sound := h.emit (inert · · |>.2)
    effects := fun effect mem => (List.mem_append.1 mem).imp_right (inert effect · |>.1) }

theorem quiet_effect (effect : Effect) (mute : effect.isMute := by rfl) (none : effect.tasks = [] := by rfl) :
    Quiet c s (s.effect effect) := h.quiet_emit (by simp [mute, none])

theorem quiet_setApplied (le : index ≤ c.applied) : Quiet c s { s with node.lastApplied := index } :=
  { h.quiet_rfl with sound := h.setApplied le }

theorem quiet_synced {mark : Mark} (le : mark ≤ c.synced) : Quiet c s (s.synced mark) :=
  { h.quiet_rfl with sound := h.synced le }

theorem quiet_requestApply : Quiet c s s.requestApply := by
  have sound := h.requestApply
  dsimp only [Step.requestApply] at sound ⊢
  generalize (if s.node.disk.unsyncedVote.isNone then s.node.durableIndex else 0) = durable at sound ⊢
  split
  · exact h.quiet_rfl
  rw [if_neg ‹_›] at sound
  exact { h.quiet_rfl with
    sound
    effects := fun effect mem => (List.mem_append.1 mem).imp_right fun mem => by rw [List.mem_singleton.1 mem]; rfl }

end Sound

theorem Context.Valid.quiet_snapshotTaken (valid : c.Valid) {handle : Bytes}
    (admits : c.Admits (.snapshotTaken index handle)) :
    Quiet c { node := c.before } (Step.snapshotTaken { node := c.before } index handle) := by
  have h := valid.sound
  have names := h.formed.snapshot
  dsimp only [Step.snapshotTaken]
  split; exact h.quiet_rfl
  split
  case h_2 => exact h.quiet_effect _
  split; exact h.quiet_effect _
  rename_i term present _
  obtain ⟨ge, le, last⟩ := (Log.termAt_present names).1 present
  let snapshot : Snapshot := ⟨index, term, handle, c.before.log.membershipAt index⟩
  have covers : snapshot.abs c.data = (c.before.log.abs c.data).take index := admits.2
  have abs := Log.abs_compact names (snapshot := snapshot) ge covers
  have new : snapshot.Names c.data :=
    ⟨by rw [covers, List.length_take, h.length]; exact Nat.min_eq_left le, covers ▸ last,
      covers ▸ Log.membershipAt_abs names ge⟩
  exact { h.quiet_rfl with sound := h.compact rfl new abs (Nat.le_trans admits.1 valid.applied), log := abs }

end Core
