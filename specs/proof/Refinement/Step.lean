import Refinement.Candidate
import Refinement.Follower.Election
import Refinement.Follower.Snapshot

/-! # Every step of the model is lawful

This file follows `Step.handle` and `Step.receive`. It hands each input to the lemma about its handler, or sees that the
handler has nothing to do in that role. -/

namespace Core

open MessageValidation

variable {c : Context} {s : Step} {sender : NodeId} {message : Message}

/-! ## A leader's functions do nothing at other servers -/

namespace Follows

variable (h : Follows c s)
include h

theorem role_ne (leadership : Leadership) : s.node.role ≠ .leader leadership := fun is => h.role (congrArg Role.abs is)

theorem serveReads_eq : s.serveReads = s := by
  unfold Step.serveReads; split <;> first | rfl | exact absurd ‹_› (h.role_ne _)

theorem followerAnswers_eq (term : Term) (round : ReadRound) : s.followerAnswers sender term round = none := by
  unfold Step.followerAnswers Step.progress; repeat' split
  all_goals first | rfl | exact absurd ‹_› (h.role_ne _)

theorem endTransfer_eq : s.endTransfer = s := by
  have same (change) : s.updateLeadership change = s := by
    unfold Step.updateLeadership; split <;> first | rfl | exact absurd ‹_› (h.role_ne _)
  rw [Step.endTransfer, same]
  unfold Step.continueChange; split <;> first | rfl | exact absurd ‹_› (h.role_ne _)

theorem advanceCommit_eq : s.advanceCommit = s := by simp [Step.advanceCommit, h.isLeader]

end Follows

/-! ## Messages -/

/-- Validation lets no request of another leader through to the leader of that term. -/
theorem secondLeader_rejects {node : Node} (leader : node.isLeader) (other : sender ≠ node.id) :
    secondLeader node sender node.currentTerm ≠ none := by
  rw [secondLeader, Node.knownLeader, Role.eq_leader (Node.isLeader_iff.1 leader)]
  simp [ensure, other.symm]

theorem sender_ne (checked : check c.before sender message = none) : sender ≠ c.before.id := by
  rintro rfl; simp [check, ensure] at checked

/-- The server after Figure 2's rule for all servers: "If RPC request or response contains term T > currentTerm". -/
def Context.adopted (c : Context) (term : Term) : Step :=
  if term > c.before.currentTerm then Step.adoptTerm { node := c.before } term else { node := c.before }

/-- It is as before, or a follower of the new term. -/
theorem Context.Valid.adopted (valid : c.Valid) (term : Term) :
    c.adopted term = { node := c.before } ∧ term ≤ c.before.currentTerm
      ∨ c.adopted term = Step.adoptTerm { node := c.before } term ∧ c.before.currentTerm < term
        ∧ Follows c (Step.adoptTerm { node := c.before } term) := by
  unfold Context.adopted
  split
  · exact .inr ⟨rfl, ‹_›, .adoptTerm valid ‹_›⟩
  · exact .inl ⟨rfl, by omega⟩

/-- The request of a leader is stale, or meets a server of its term that does not lead. -/
theorem Context.Valid.meets (valid : c.Valid) {term : Term} (other : sender ≠ c.before.id)
    (single : c.before.currentTerm ≤ term → secondLeader c.before sender term = none) :
    c.adopted term = { node := c.before } ∧ term < c.before.currentTerm
      ∨ c.before.currentTerm ≤ term ∧ Follows c (c.adopted term) ∧ Untouched c (c.adopted term)
        ∧ (c.adopted term).node.currentTerm = term := by
  rcases valid.adopted term with ⟨eq, le⟩ | ⟨eq, lt, follows⟩ <;> rw [eq]
  · rcases Nat.eq_or_lt_of_le le with rfl | lt
    · exact .inr ⟨le, .start valid (secondLeader_rejects · other (single le)), ⟨rfl, rfl⟩, rfl⟩
    · exact .inl ⟨rfl, lt⟩
  · exact .inr ⟨Nat.le_of_lt lt, follows, ⟨rfl, rfl⟩, rfl⟩

namespace Context.Valid

variable (valid : c.Valid)
include valid

/-- The step has one effect, which obliges nobody. -/
theorem mute (effect : Effect) (mute : effect.isMute := by rfl) (none : effect.tasks = [] := by rfl) :
    Lawful c (Step.effect { node := c.before } effect) :=
  ((Behaves.start valid).quiet (valid.sound.quiet_effect effect mute none)).lawful valid

theorem nothing : Lawful c { node := c.before } := (Behaves.start valid).lawful valid

theorem requestVote {request : RequestVote} (receives : c.Receives sender (.requestVote request))
    (other : sender ≠ c.before.id) : Lawful c ((c.adopted request.term).requestVote sender request) := by
  rcases valid.adopted request.term with ⟨eq, le⟩ | ⟨eq, -, follows⟩ <;> rw [eq]
  case inr => exact follows.requestVote valid receives (Nat.le_refl _)
  by_cases leader : c.before.isLeader
  case neg => exact (Follows.start valid leader).requestVote valid receives le
  -- A leader has voted for itself.
  have fits := valid.role
  rw [Node.FitsRole, Role.eq_leader (Node.isLeader_iff.1 leader)] at fits
  rw [Step.requestVote, if_pos (by simp [Step.grantsVote, fits.1, other.symm])]
  exact valid.mute _

theorem appendEntries {request : AppendEntries} (receives : c.Receives sender (.appendEntries request))
    (checked : check c.before sender (.appendEntries request) = none) :
    Lawful c ((c.adopted request.term).appendEntries sender request) := by
  have other := sender_ne checked
  have current (le : c.before.currentTerm ≤ request.term) : secondLeader c.before sender request.term = none
      ∧ contradictsCommitted c.before request.prevLog request.entries = none := by
    simp_all [check, Message.term]
  rcases valid.meets other (current · |>.1) with ⟨eq, stale⟩ | ⟨le, follows, same, term⟩
  · simp only [eq, Step.appendEntries, stale, if_true]
    exact valid.mute _
  · exact follows.appendEntries valid same receives term (current le).2

theorem installSnapshot {request : InstallSnapshot} (receives : c.Receives sender (.installSnapshot request))
    (checked : check c.before sender (.installSnapshot request) = none) :
    Lawful c ((c.adopted request.term).installSnapshot sender request) := by
  rcases valid.meets (term := request.term) (sender_ne checked) (fun _ => by simp_all [check, Message.term])
    with ⟨eq, stale⟩ | ⟨-, follows, same, term⟩
  · simp only [eq, Step.installSnapshot, stale, if_true]
    exact valid.mute _
  · exact follows.installSnapshot valid same receives term

/-- It is enough to look at a leader that stays in its term, and at any server that does not lead. -/
theorem byRole (handler : Step → Step) (term : Term)
    (leads : c.before.isLeader → Lawful c (handler { node := c.before }))
    (follows : ∀ {s}, Follows c s → Untouched c s → Lawful c (handler s)) : Lawful c (handler (c.adopted term)) := by
  rcases valid.adopted term with ⟨eq, -⟩ | ⟨eq, -, h⟩ <;> rw [eq]
  · exact if leader : c.before.isLeader then leads leader else follows (.start valid leader) ⟨rfl, rfl⟩
  · exact follows h ⟨rfl, rfl⟩

theorem receive (receives : c.Receives sender message) :
    Lawful c (Step.receive { node := c.before } sender message) := by
  unfold Step.receive
  split; exact valid.mute _
  rename_i checked
  cases message with
  | requestVote request =>
    dsimp only
    split; exact valid.mute _
    exact valid.requestVote receives (sender_ne checked)
  | requestVoteReply reply =>
    show Lawful c ((c.adopted reply.term).requestVoteReply sender reply)
    rcases valid.adopted reply.term with ⟨eq, -⟩ | ⟨eq, -, follows⟩ <;> rw [eq]
    · exact (valid.requestVoteReply receives).lawful valid
    · exact follows.lawful valid
  | appendEntries request => exact valid.appendEntries receives checked
  | installSnapshot request => exact valid.installSnapshot receives checked
  | appendEntriesReply reply =>
    refine valid.byRole (·.appendEntriesReply sender reply) _
      (Leads.appendEntriesReply valid · receives checked |>.lawful) fun h _ => ?_
    cases outcome : reply.outcome <;>
      simpa [Step.appendEntriesReply, outcome, h.followerAnswers_eq, h.serveReads_eq] using h.lawful valid
  | installSnapshotReply reply =>
    refine valid.byRole (·.installSnapshotReply sender reply) _
      (Leads.installSnapshotReply valid · receives checked |>.lawful) fun h _ => ?_
    cases outcome : reply.outcome <;>
      simpa [Step.installSnapshotReply, outcome, h.followerAnswers_eq] using h.lawful valid
  | preVote request => exact valid.mute _
  | preVoteReply reply =>
    refine valid.byRole (·.preVoteReply sender reply) _ (fun leader => ?_) (·.preVoteReply valid · _ _)
    rw [Step.preVoteReply, Role.eq_leader (Node.isLeader_iff.1 leader)]
    exact valid.nothing
  | timeoutNow request =>
    refine valid.byRole (·.timeoutNow request) _ (fun leader => ?_) (·.timeoutNow valid · _)
    simpa [Step.timeoutNow, leader] using valid.nothing

/-! ## The disk and the state machine -/

theorem durable {mark : Mark} (le : mark ≤ c.synced) : Lawful c (Step.durable { node := c.before } mark) := by
  dsimp only [Step.durable]
  split; exact valid.mute _
  split; exact valid.nothing
  have q := valid.sound.quiet_synced le
  have advanced : Behaves c (Step.synced { node := c.before } mark).countOwnVote.advanceCommit := by
    refine (valid.countOwnVote q rfl).imp (fun h : Follows .. => h.advanceCommit_eq.symm ▸ h)
      (Leads.advanceCommit · fun leader => ?_)
    rw [Step.countOwnVote, q.role, Role.eq_leader (Node.isLeader_iff.1 leader)]
    rfl
  exact (advanced.quiet advanced.sound.quiet_requestApply).lawful valid

theorem reportsApplied {index : Index} (le : index ≤ c.applied) :
    Lawful c (Step.applied { node := c.before } index) := by
  unfold Step.applied
  split; exact valid.mute _
  rcases (Behaves.start valid).quiet (valid.sound.quiet_setApplied le) with h | h
  · exact h.serveReads_eq.symm ▸ h.lawful valid
  · exact h.serveReads.lawful

end Context.Valid

/-- Whatever the host may give a node, the step keeps the obligations and the invariant. -/
theorem step_lawful {input : Input} (valid : c.Valid) (admits : c.Admits input) :
    Lawful c (Step.handle { node := c.before } input) := by
  rcases Decidable.em c.before.isLeader with leader | leader <;> cases input <;> dsimp only [Step.handle]
  case inl.receive | inr.receive => exact valid.receive admits
  case inl.durable | inr.durable => exact valid.durable admits
  case inl.applied | inr.applied => exact valid.reportsApplied admits
  case inl.snapshotTaken | inr.snapshotTaken =>
    exact ((Behaves.start valid).quiet (valid.quiet_snapshotTaken admits)).lawful valid
  -- A leader.
  case inl.electionTimeout => simpa [Step.electionTimeout, leader] using valid.nothing
  case inl.leaderSilent => rw [Step.leaderSilent, Role.eq_leader (Node.isLeader_iff.1 leader)]; exact valid.nothing
  case inl.heartbeat => exact (Leads.start valid leader).heartbeat.lawful
  case inl.propose => exact ((Leads.start valid leader).propose rfl _).lawful
  case inl.read => exact (Leads.read valid leader admits).lawful
  case inl.checkQuorum => exact ((Leads.start valid leader).checkQuorum leader).lawful
  case inl.transferLeadership => exact ((Leads.start valid leader).transferLeadership _).lawful
  case inl.endTransfer => exact ((Leads.start valid leader).endTransfer leader rfl).lawful
  case inl.changeMembers => exact ((Leads.start valid leader).changeMembers rfl _).lawful
  -- Any other server.
  case inr.electionTimeout => exact (Follows.start valid leader).electionTimeout valid ⟨rfl, rfl⟩
  case inr.leaderSilent =>
    fun_cases Step.leaderSilent
    · exact ((Follows.start valid leader).setRole rfl).lawful valid
    · exact valid.nothing
  case inr.endTransfer => exact (Follows.start valid leader).endTransfer_eq.symm ▸ valid.nothing
  -- The other inputs are for a leader. It refuses them, or does nothing.
  all_goals
    cases role : c.before.role
    case leader => simp [Node.isLeader, role] at leader
    all_goals
      simp only [Step.heartbeat, Step.broadcast, Step.propose, Node.isLeader, Step.read, Step.registerRead,
        Step.checkQuorum, Step.transferLeadership, Step.beginTransfer, Step.changeMembers, Step.nextMembership, role]
      first | exact valid.nothing | exact valid.mute _

end Core
