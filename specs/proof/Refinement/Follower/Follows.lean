import Refinement.Quiet

/-! # The invariant of a step in which the server does not lead

Such a step changes the node first, and then sends at most one kind of message that obliges it. `Follows` holds until
then, and `Follows.reply` takes the last step. -/

namespace Core

open Raft (lastTerm)

variable {c : Context} {s s' : Step}

/-- The input is a request of the leader of `term`. -/
def Context.Offers (c : Context) (term : Term) (o : Raft.Offer) : Prop :=
  ∃ sender, c.input = .receive ⟨sender, term, .offer o⟩

theorem Context.Offers.offer {o} (h : c.Offers s.node.currentTerm o) : o ∈ (c.step s).offer := by
  obtain ⟨sender, input⟩ := h
  simp [Raft.Step.offer, Raft.Step.heard, Context.step, input, Node.abs, Node.persistent, PersistentState.abs]

/-- A candidate has begun its term in this step, or counts only true votes. -/
def Campaigns (c : Context) (node : Node) (votes : Ids) : Prop :=
  node.votedFor = some c.before.id ∧ node.log.abs c.data = c.log
    ∧ (c.before.currentTerm < node.currentTerm ∧ votes = []
      ∨ c.before.role.abs = .candidate ∧ node.currentTerm = c.before.currentTerm ∧ ∀ id ∈ votes, c.idle.hasVote id)

structure Follows (c : Context) (s : Step) : Prop where
  sound : Sound c s
  role : s.node.role.abs ≠ .leader
  /-- Within its term it did not lead, and keeps its vote. -/
  term : c.before.currentTerm < s.node.currentTerm ∨ s.node.currentTerm = c.before.currentTerm
    ∧ c.before.role.abs ≠ .leader ∧ (c.before.votedFor = none ∨ s.node.votedFor = c.before.votedFor)
  candidate : ∀ votes, s.node.role = .candidate votes → Campaigns c s.node votes
  log : s.node.log.abs c.data = c.log ∨ ∃ o, c.Offers s.node.currentTerm o ∧ ¬o.log <+: c.log
    ∧ s.node.log.abs c.data = o.log ∧ c.log.take c.before.commitIndex <+: o.log
  commit : s.node.commitIndex = c.before.commitIndex ∨ c.before.commitIndex < s.node.commitIndex
    ∧ ∃ o, c.Offers s.node.currentTerm o ∧ (s.node.log.abs c.data).take s.node.commitIndex <+: o.log.take o.commit
  effects : ∀ effect ∈ s.effects, effect.isMute

/-- The step has changed neither the log nor the commit index yet. -/
structure Untouched (c : Context) (s : Step) : Prop where
  log : s.node.log = c.before.log
  commit : s.node.commitIndex = c.before.commitIndex

theorem Follows.start (valid : c.Valid) (role : ¬c.before.isLeader) : Follows c { node := c.before } := by
  rw [Node.isLeader_iff] at role
  refine ⟨valid.sound, role, .inr ⟨rfl, role, .inr rfl⟩, fun votes (is : c.before.role = _) => ?_,
    .inl rfl, .inl rfl, nofun⟩
  refine ⟨by simpa [Node.FitsRole, is] using valid.role, rfl, .inr ⟨by rw [is]; rfl, rfl, fun id mem => ?_⟩⟩
  simp [Raft.Step.hasVote, Context.idle, Context.step, Node.abs, is, Role.abs, Role.votes, mem]

namespace Follows

variable (h : Follows c s)
include h

theorem isLeader : s.node.isLeader = false := by simpa [← Node.isLeader_iff] using h.role

theorem quiet (q : Quiet c s s') : Follows c s' := by
  obtain ⟨sound, term, vote, log, commit, -, role, effects⟩ := q
  have ⟨_, _, _, _, _, _, mute⟩ := h
  refine ⟨sound, ?_, ?_, ?_, ?_, ?_, fun effect mem => (effects effect mem).elim (mute effect) id⟩
  all_goals simp only [Campaigns, term, vote, log, commit, role]; assumption

/-- It may become a follower or a pre-candidate at any time. -/
theorem setRole {role : Role} (follower : role.abs = .follower) : Follows c { s with node.role := role } :=
  { h with
    sound := h.sound.setRole role
    role := by simp [follower]
    candidate := fun _ (is : role = _) => by simp [is, Role.abs] at follower }

theorem becomeFollower (leader : Option NodeId) : Follows c (s.becomeFollower leader) := by
  have follows := h.setRole (role := .follower leader (leader.isSome && s.node.config.stability.needsContact)) rfl
  exact follows.quiet
    { follows.sound.quiet_rfl with sound := h.sound.becomeFollower leader, effects := Step.becomeFollower_effects }

theorem not_leads : ¬(c.step s).Leads := fun leads =>
  leads.elim (fun ⟨was, (same : s.node.currentTerm = c.before.currentTerm)⟩ =>
    h.term.elim (by omega) (·.2.1 was)) h.role

theorem campaigns (role : s.node.role.abs = .candidate) : Campaigns c s.node s.node.role.votes := by
  cases is : s.node.role <;> simp [is, Role.abs] at role
  exact h.candidate _ is

theorem keeps (valid : c.Valid) (o : Raft.Obligation) : (c.step s).Keeps o := by
  have notLeads := h.not_leads
  cases o
  case termNeverFalls => exact ⟨h.term.elim Nat.le_of_lt (Nat.le_of_eq ·.1.symm), nofun⟩
  case oneVotePerTerm => exact ⟨fun same => (h.term.resolve_left (Nat.not_lt.2 (Nat.le_of_eq same))).2.2, nofun⟩
  case candidateShowsItsLog =>
    refine ⟨fun role => ?_, nofun⟩
    obtain ⟨-, log, since⟩ := h.campaigns role
    exact ⟨log, since.symm.imp (fun old => ⟨old.1, old.2.1⟩) (·.1)⟩
  case majorityElects =>
    refine ⟨fun role id (mem : id ∈ s.node.role.votes) => ?_, (absurd · h.role)⟩
    obtain ⟨-, -, ⟨-, none⟩ | ⟨-, same, true⟩⟩ := h.campaigns role
    · cases none ▸ mem
    · have same : (c.step s).after.term = c.idle.after.term := same
      simp only [Raft.Step.hasVote, Raft.Step.heard, same]
      exact true id mem
  case followerKeepsWhatAgrees =>
    refine fun _ => h.log.imp_right fun ⟨o, offers, new, taken, committed⟩ => ⟨o, offers.offer, new, ?_⟩
    rw [show (c.step s).after.log = _ from taken]
    exact ⟨.inl List.prefix_rfl, (Raft.Proof.common_prefix ..).2, committed⟩
  case followerLearnsCommit =>
    refine fun _ => h.commit.imp_right fun ⟨lt, o, offers, told⟩ => ?_
    refine ⟨lt, Nat.le_trans h.sound.formed.commit (Nat.le_of_eq h.sound.length.symm), ?_⟩
    exact .inr ⟨o, offers.offer, .inl told⟩
  case snapshotIsCommitted => exact h.sound.snapshotIsCommitted
  case appliesWhatIsCommitted => exact h.sound.appliesWhatIsCommitted
  case stateIsWritten => exact h.sound.stateIsWritten valid
  case leaderOnlyAppends | commitInOwnTerm | changeAfterCommit => exact (absurd · notLeads)
  case majorityCommits => exact ⟨(absurd · h.role), (absurd · notLeads)⟩
  case readNotesCommit => exact (absurd · h.role)
  case readWaitsForMajority => exact ⟨(absurd · h.role), nofun⟩
  all_goals exact nofun

theorem fitsRole : s.node.FitsRole := by
  unfold Node.FitsRole
  split <;> try trivial
  · exact h.sound.id ▸ (h.candidate _ ‹_›).1
  · exact absurd (congrArg Role.abs ‹_›) h.role

theorem lawful (valid : c.Valid) : Lawful c s :=
  ⟨h.sound, h.fitsRole, h.keeps valid, fun effect mem => Context.permits_mute (h.effects effect mem),
    (absurd · h.not_leads)⟩

/-- The step ends with messages that it may send. -/
theorem sends (valid : c.Valid) {effects : List Effect}
    (may : ∀ effect ∈ effects, effect.tasks = [] ∧ c.Permits s effect) :
    Lawful c { s with effects := s.effects ++ effects } :=
  ⟨h.sound.emit (may · · |>.1), h.fitsRole, h.keeps valid, fun effect mem =>
    (List.mem_append.1 mem).elim ((h.lawful valid).effects effect) (may effect · |>.2), (h.lawful valid).joint⟩

end Follows

/-- Every disk from the write `mark` on has the node's term and vote, and its log up to `index`. -/
structure Durable (c : Context) (s : Step) (mark : Mark) (index : Index) : Prop where
  begun : mark - c.synced < (c.step s).diskAfter.length
  has : ∀ d ∈ (c.step s).diskAfter.drop (mark - c.synced),
    d.term = s.node.currentTerm ∧ d.vote = s.node.votedFor ∧ (s.node.log.abs c.data).take index <+: d.log

namespace Sound

variable (h : Sound c s) (valid : c.Valid) {index : Index}
include h valid

theorem length_diskAfter : c.synced + (c.step s).diskAfter.length = s.node.disk.issued + 1 := by
  have := valid.marks
  have := h.issued
  cases write : s.write <;> simp_all [Raft.Step.diskAfter, Context.step, Step.writes] <;> omega

/-- The newest write has everything. -/
theorem durable_issued : Durable c s s.node.disk.issued index := by
  have length := h.length_diskAfter valid
  obtain ⟨older, eq⟩ := List.getLast?_eq_some_iff.1 (h.stateIsWritten valid)
  have waits : s.node.disk.issued - c.synced = older.length := by simp [eq] at length; omega
  refine ⟨by simp [eq, waits], fun d mem => ?_⟩
  obtain rfl : d = (c.step s).after.toStored := by simpa [eq, waits] using mem
  exact ⟨rfl, rfl, List.take_prefix ..⟩

/-- Without a write under way, so has the disk. -/
theorem durable_pending : Durable c s (s.node.disk.pending.getD 0) index := by
  have newest := h.durable_issued valid (index := index)
  have := h.durable
  unfold DiskProgress.pending
  split; exact newest
  have same : s.node.disk.issued - c.synced = 0 - c.synced := by omega
  exact ⟨same ▸ newest.begun, same ▸ newest.has⟩

/-- A step that writes nothing can rely on the write of the vote, and on the durable index. -/
theorem durable_vote (silent : s.write = none) (le : index ≤ s.node.durableIndex) :
    Durable c s (s.node.disk.unsyncedVote.getD 0) index := by
  have length := h.length_diskAfter valid
  have disk : (c.step s).diskAfter = c.disk := by simp [Raft.Step.diskAfter, Context.step, silent]
  have voteMark := h.formed.voteMark
  have nonempty := List.length_pos_of_mem (List.mem_of_getLast? valid.newest)
  refine ⟨by cases vote : s.node.disk.unsyncedVote <;> simp_all <;> omega, fun d mem => ?_⟩
  obtain ⟨j, at_j⟩ := List.getElem?_of_mem (disk ▸ mem)
  rw [List.getElem?_drop] at at_j
  have ⟨term, vote⟩ := (h.believes _ d at_j).vote fun waits (eq : _ = _) => by simp [eq]; omega
  exact ⟨term, vote, (List.take_prefix_take_left le).trans (h.durableIndex at_j)⟩

end Sound

/-- A reply waits for this step's write, or else for an `earlier` one that backs it. -/
theorem Follows.reply (h : Follows c s) (valid : c.Valid) {to : NodeId} {message : Message} {earlier : Option Mark}
    (index : Index) (backs : s.write = none → Durable c s (earlier.getD 0) index)
    (may : ∀ mark, Durable c s mark index →
      ∃ body, message.Means c.data to body ∧ (c.step s).MaySend ⟨message.term, body, mark - c.synced⟩) :
    Lawful c (s.reply to message earlier) := by
  refine h.sends valid fun effect mem => List.mem_singleton.1 mem ▸ ⟨rfl, fun _ => may _ ?_⟩
  split
  · exact h.sound.durable_issued valid
  · exact backs (by simpa [Step.writes] using ‹¬s.writes›)

/-- A higher term makes any server a follower. -/
theorem Follows.adoptTerm (valid : c.Valid) {term : Term} (higher : c.before.currentTerm < term) :
    Follows c (Step.adoptTerm { node := c.before } term) := by
  exact ⟨(valid.sound.becomeFollower none).writeVote valid term none, nofun, .inl higher, nofun, .inl rfl, .inl rfl,
    fun effect mem => (Step.becomeFollower_effects (leader := none) effect mem).resolve_left nofun⟩

end Core
