import Refinement.Quiet

/-! # The invariant of a leader's step

`Leads` holds between any two operations of a step in which the server acts as a leader, and it makes the step `Lawful`.
The other files of this folder show that each function of a leader keeps it.

Such a step stays in its term. So what the server knows in it, such as its `acks`, is what it knows in `c.idle`. -/

namespace Core

open Raft (configs latestConfig)

variable {c : Context} {s s' : Step} {leadership : Leadership}

namespace Context

variable (c : Context)

/-- A quorum agrees: of the configuration before the step, or of the latest one in `log`. -/
def Quorate (log : Raft.Log) (agrees : NodeId → Bool) : Prop :=
  c.idle.config.Quorum agrees ∨ (latestConfig ⟨c.founders, []⟩ log).Quorum agrees

/-- The follower has acknowledged this index and this round in the term. Zero needs no acknowledgement. -/
structure Acked (follower : NodeId) (index : Index) (round : ReadRound) : Prop where
  within : index ≤ c.log.length
  index : index = 0 ∨ ∃ a ∈ c.idle.acks, a.follower = follower ∧ index ≤ a.index
  round : round = 0 ∨ ∃ a ∈ c.idle.acks, a.follower = follower ∧ round ≤ a.round

/-- What a leader believes of its followers and its reads rests on what it knows. -/
structure Justifies (leadership : Leadership) : Prop where
  distinct : (c.before.id :: leadership.followers.map (·.1)).Nodup
  acked : ∀ it ∈ leadership.followers, c.Acked it.1 it.2.matchIndex it.2.ackedRound
  round : c.before.role.leadership.readRound ≤ leadership.readRound
  /-- A positive round needs an acknowledgement even of a follower that the step has added. -/
  due : ∀ read ∈ leadership.reads, 0 < read.round ∧ ⟨read.id, read.readIndex, read.round⟩ ∈ c.idle.dueReads

/-- A leader with this commit index may append the configuration `next`. -/
def MayChangeTo (commit : Index) (next : Raft.Config) : Prop :=
  Raft.Proof.Succeeds next c.idle.config ∧ ∃ index ≤ commit, c.idle.OwnEntry index ∧ configs (c.log.drop index) = []
    ∧ (index ≤ c.before.commitIndex ∨ c.idle.config.Quorum (c.idle.holds index))

/-- The effects of a leader that has this log, this commit index and this role. -/
inductive Emits (log : Raft.Log) (commit : Index) (role : Role) : Effect → Prop
  | mute {effect : Effect} : effect.isMute → Emits log commit role effect
  | offer {to : NodeId} {message : Message} {o : Raft.Offer} :
    message.term = c.before.currentTerm → message.Means c.data to (.offer o) → o.log <+: log → o.commit ≤ commit →
    (role.abs = .leader → o.round ≤ role.leadership.readRound) → Emits log commit role (.send to message none)
  | read {read : Raft.Read} : read ∈ c.idle.dueReads → read.index ≤ c.applied →
    c.Quorate log (c.idle.confirms read.round) → Emits log commit role (.readReady read.id read.index)

end Context

/-- The server led before the step and stays in its term, though it may have stepped down. Or it has just won. -/
structure Leads (c : Context) (s : Step) : Prop where
  valid : c.Valid
  sound : Sound c s
  term : s.node.currentTerm = c.before.currentTerm
  vote : s.node.votedFor = c.before.votedFor
  elected : c.before.isLeader ∨ c.before.role.abs = .candidate ∧ c.idle.config.Quorum c.idle.hasVote
  role : s.node.role.abs = .leader ∨ c.before.isLeader ∧ s.node.role.abs = .follower
  justified : ∀ {leadership}, s.node.role = .leader leadership → c.Justifies leadership
  voters : s.node.membership.voters ≠ []
  /-- It has only appended: entries of its term, with at most one configuration. -/
  log : ∃ new, s.node.log.abs c.data = c.log ++ new ∧ (∀ entry ∈ new, entry.term = c.before.currentTerm)
    ∧ ∀ next ∈ configs new, configs new = [next] ∧ c.MayChangeTo s.node.commitIndex next
  /-- Its commit index has risen only to an entry of its term that a quorum holds. -/
  commit : s.node.commitIndex = c.before.commitIndex ∨ c.before.commitIndex < s.node.commitIndex
    ∧ c.idle.OwnEntry s.node.commitIndex ∧ c.Quorate (s.node.log.abs c.data) (c.idle.holds s.node.commitIndex)
  effects : ∀ effect ∈ s.effects, c.Emits (s.node.log.abs c.data) s.node.commitIndex s.node.role effect

/-- An effect stays allowed when the leader appends for the first time, commits, begins a round or steps down. -/
theorem Context.Emits.mono {log log' : Raft.Log} {commit commit' : Index} {role role' : Role} {effect : Effect}
    (h : c.Emits log commit role effect) (grows : log' = log ∨ log = c.log ∧ log <+: log') (rises : commit ≤ commit')
    (round : role'.abs = .leader → role.abs = .leader ∧ role.leadership.readRound ≤ role'.leadership.readRound) :
    c.Emits log' commit' role' effect := by
  cases h with
  | mute mute => exact .mute mute
  | offer term means isPrefix le begun =>
    exact .offer term means (grows.elim (· ▸ isPrefix) (isPrefix.trans ·.2)) (Nat.le_trans le rises)
      fun leader => Nat.le_trans (begun (round leader).1) (round leader).2
  | read due applied quorum =>
    refine .read due applied ?_
    rcases grows with rfl | ⟨rfl, -⟩
    · exact quorum
    · exact .inl (quorum.elim id id)

namespace Leads

/-! ## How it begins -/

theorem start (valid : c.Valid) (leader : c.before.isLeader) : Leads c { node := c.before } := by
  have abs := Node.isLeader_iff.1 leader
  have fits := valid.role
  rw [Node.FitsRole, Role.eq_leader abs] at fits
  obtain ⟨-, voters, distinct, within, pos⟩ := fits
  refine ⟨valid, valid.sound, rfl, rfl, .inl leader, .inl abs, fun {leadership} role => ?_, voters,
    ⟨[], (List.append_nil _).symm, nofun, nofun⟩, .inl rfl, nofun⟩
  obtain rfl : c.before.role.leadership = leadership := congrArg Role.leadership role
  have was : c.idle.before.role = .leader ∧ c.idle.after.term = c.idle.before.term := ⟨abs, rfl⟩
  refine ⟨distinct, fun it mem => ?_, Nat.le_refl _, fun read mem => ⟨pos read mem, ?_⟩⟩
  · have ack : ⟨it.1, it.2.matchIndex, it.2.ackedRound⟩ ∈ c.idle.acks := by
      rw [Raft.Step.acks, if_pos was]
      exact List.mem_append_left _ (List.mem_map.2 ⟨it, mem, rfl⟩)
    exact ⟨Nat.le_trans (within it mem) (Nat.le_of_eq valid.sound.length.symm),
      .inr ⟨_, ack, rfl, Nat.le_refl _⟩, .inr ⟨_, ack, rfl, Nat.le_refl _⟩⟩
  · rw [Raft.Step.dueReads, if_pos was]
    exact List.mem_append_left _ (List.mem_map.2 ⟨read, mem, rfl⟩)

variable (h : Leads c s)
include h

/-! ## The operations that all handlers share -/

theorem quiet (quiet : Quiet c s s') : Leads c s' where
  valid := h.valid
  sound := quiet.sound
  term := quiet.term.trans h.term
  vote := quiet.vote.trans h.vote
  elected := h.elected
  role := quiet.role ▸ h.role
  justified := quiet.role ▸ h.justified
  voters := quiet.membership ▸ h.voters
  log := quiet.log ▸ quiet.commit ▸ h.log
  commit := quiet.log ▸ quiet.commit ▸ h.commit
  effects effect mem := (quiet.effects effect mem).elim (quiet.log ▸ quiet.commit ▸ quiet.role ▸ h.effects effect) .mute

theorem effect {effect : Effect} (emits : c.Emits (s.node.log.abs c.data) s.node.commitIndex s.node.role effect)
    (none : effect.tasks = [] := by rfl) : Leads c (s.effect effect) :=
  { h with
    sound := h.sound.effect none
    effects := List.forall_mem_append.2 ⟨h.effects, List.forall_mem_singleton.2 emits⟩ }

theorem setLeadership {next : Leadership} (role : s.node.role = .leader leadership) (justified : c.Justifies next)
    (round : leadership.readRound ≤ next.readRound := by exact Nat.le_refl _) :
    Leads c { s with node.role := .leader next } :=
  { h with
    sound := h.sound.setRole _
    role := .inl rfl
    justified := fun | rfl => justified
    effects := fun effect mem => (h.effects effect mem).mono (.inl rfl) (Nat.le_refl _) fun _ => role ▸ ⟨rfl, round⟩ }

theorem updateLeadership {change : Leadership → Leadership}
    (justified : ∀ leadership, c.Justifies leadership → c.Justifies (change leadership))
    (round : ∀ leadership, (change leadership).readRound = leadership.readRound := by exact fun _ => rfl) :
    Leads c (s.updateLeadership change) := by
  unfold Step.updateLeadership
  split
  next role => exact h.setLeadership role (justified _ (h.justified role)) (Nat.le_of_eq (round _).symm)
  next => exact h

/-- Only a server that led before the step may step down in it. -/
theorem becomeFollower (leader : c.before.isLeader) : Leads c (s.becomeFollower none) :=
  { h with
    sound := h.sound.becomeFollower _
    role := .inr ⟨leader, rfl⟩
    justified := nofun
    effects := fun effect mem => (Step.becomeFollower_effects effect mem).elim
      (fun mem => (h.effects effect mem).mono (.inl rfl) (Nat.le_refl _) nofun) .mute }

/-! ## What follows from it -/

theorem isPrefix : c.log <+: s.node.log.abs c.data := h.log.elim fun new log => ⟨new, log.1.symm⟩

theorem length_le : c.log.length ≤ s.node.log.lastIndex := h.sound.length ▸ h.isPrefix.length_le

/-- A leader does not commit what it appends in the same step. -/
theorem commit_le : s.node.commitIndex ≤ c.log.length :=
  h.commit.elim (· ▸ Nat.le_trans h.valid.sound.formed.commit (Nat.le_of_eq h.valid.sound.length.symm)) (·.2.1.1)

/-- The leader counts by the latest configuration. -/
theorem quorate {agrees : NodeId → Bool} (quorum : s.node.membership.abs.Quorum agrees) :
    c.Quorate (s.node.log.abs c.data) agrees := .inr (h.sound.latestConfig h.valid h.voters ▸ quorum)

/-- After this rewriting, what the server knows in the step is by definition what it knows in `c.idle`. -/
theorem step_eq : c.step s = c.step { s with node.currentTerm := c.before.currentTerm } := by rw [← h.term]

theorem leads : (c.step s).Leads := h.role.symm.imp_left fun ⟨leader, _⟩ => ⟨Node.isLeader_iff.1 leader, h.term⟩

theorem fitsRole : s.node.FitsRole := by
  have voted : c.before.votedFor = some c.before.id := by
    have fits := h.valid.role
    have elected := h.elected.imp Node.isLeader_iff.1 (·.1)
    unfold Node.FitsRole at fits
    split at fits <;> simp_all [Role.abs]
  unfold Node.FitsRole
  rw [h.vote, h.sound.id]
  split <;> try trivial
  have justified := h.justified ‹_›
  exact ⟨voted, h.voters, justified.distinct,
    fun it mem => Nat.le_trans (justified.acked it mem).within h.length_le, (justified.due · · |>.1)⟩

theorem keeps (o : Raft.Obligation) : (c.step s).Keeps o := by
  have notCandidate : s.node.role.abs ≠ .candidate := by rcases h.role with role | ⟨-, role⟩ <;> simp [role]
  have justified (leader : s.node.role.abs = .leader) := h.justified (Role.eq_leader leader)
  obtain ⟨new, log, terms, change⟩ := h.log
  have appended : (s.node.log.abs c.data).drop c.log.length = new := log ▸ List.drop_left
  subst appended
  cases o
  case termNeverFalls => exact ⟨Nat.le_of_eq h.term.symm, nofun⟩
  case oneVotePerTerm => exact ⟨fun _ => .inr h.vote, nofun⟩
  case candidateShowsItsLog => exact ⟨(absurd · notCandidate), nofun⟩
  case voteNeedsUpToDateLog | leaderSendsItsLog | acknowledgementIsTrue | promiseWaitsForDisk =>
    exact List.forall_mem_nil _
  case followerKeepsWhatAgrees | followerLearnsCommit => exact absurd h.leads
  case snapshotIsCommitted => exact h.sound.snapshotIsCommitted
  case appliesWhatIsCommitted => exact h.sound.appliesWhatIsCommitted
  case stateIsWritten => exact h.sound.stateIsWritten h.valid
  all_goals rw [h.step_eq]
  case majorityElects =>
    exact ⟨(absurd · notCandidate), fun _ => h.elected.imp (⟨Node.isLeader_iff.1 ·, rfl⟩) (.imp_left (⟨·, rfl⟩))⟩
  case leaderOnlyAppends => exact fun _ => ⟨h.isPrefix, terms⟩
  case majorityCommits =>
    exact ⟨fun leader => List.forall_mem_map.2 fun it mem => ((justified leader).acked it mem).index,
      fun _ => h.commit.imp_right (.imp_right (·.2))⟩
  case commitInOwnTerm => exact fun _ lt => (h.commit.resolve_left (Nat.ne_of_gt lt)).2.1
  case changeAfterCommit => exact fun _ next mem => (change next mem).imp_right fun may => .inr ⟨may.1.overlaps, may.2⟩
  case readNotesCommit =>
    exact fun leader => ⟨fun _ => (justified leader).round, List.forall_mem_map.2 fun read mem =>
      ⟨_, ((justified leader).due read mem).2, rfl, Nat.le_refl _, Nat.le_refl _⟩⟩
  case readWaitsForMajority =>
    exact ⟨fun leader => List.forall_mem_map.2 fun it mem => ((justified leader).acked it mem).round, nofun⟩

theorem permits {effect : Effect} (mem : effect ∈ s.effects) : c.Permits s effect := by
  cases h.effects effect mem with
  | mute mute => exact Context.permits_mute mute
  | offer term means isPrefix commit round =>
    refine fun _ => ⟨_, means, term.trans h.term.symm, ?_, h.leads, isPrefix, commit, round⟩
    rw [Option.getD_none, Nat.zero_sub]
    exact List.length_pos_of_mem (List.mem_append_left _ (List.mem_of_getLast? h.valid.newest))
  | read due applied quorum =>
    rw [Context.Permits, h.step_eq]
    exact ⟨_, due, rfl, Nat.le_refl _, applied, quorum⟩

theorem lawful : Lawful c s := by
  refine ⟨h.sound, h.fitsRole, h.keeps, fun _ => h.permits, fun _ next mem => ?_⟩
  obtain ⟨new, log, -, change⟩ := h.log
  rw [log, List.drop_left] at mem
  exact (change next mem).2.1

end Leads

end Core
