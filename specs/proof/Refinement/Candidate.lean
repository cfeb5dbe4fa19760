import Refinement.Follower.Follows
import Refinement.Leader.Replies

/-! # A candidate counts votes

This is the one place where a step that began as `Follows` can go on as `Leads`. -/

namespace Core

variable {c : Context} {s s' : Step} {votes : Ids}

/-- The invariant between any two operations of a step. -/
def Behaves (c : Context) (s : Step) : Prop := Follows c s ∨ Leads c s

theorem Behaves.start (valid : c.Valid) : Behaves c { node := c.before } :=
  if leader : c.before.isLeader then .inr (.start valid leader) else .inl (.start valid leader)

theorem Behaves.sound (h : Behaves c s) : Sound c s := h.elim (·.sound) (·.sound)

theorem Behaves.quiet (h : Behaves c s) (q : Quiet c s s') : Behaves c s' := h.imp (·.quiet q) (·.quiet q)

theorem Behaves.lawful (h : Behaves c s) (valid : c.Valid) : Lawful c s := h.elim (·.lawful valid) (·.lawful)

/-- A candidate adds a true vote to those that it has, and leads if they are a quorum. -/
theorem Context.Valid.countVotes (valid : c.Valid) (q : Quiet c { node := c.before } s)
    (once : s.node.log = c.before.log) (role : s.node.role = .candidate votes) {voter : NodeId}
    (vote : c.idle.hasVote voter) :
    Behaves c (Step.countVotes { s with node.role := .candidate (votes.insert voter) }) := by
  have candidate : c.before.role.abs = .candidate := congrArg Role.abs (q.role.symm.trans role)
  have h := (Follows.start valid (by simp [Node.isLeader_iff, candidate])).quiet q
  obtain ⟨own, log, since⟩ := h.candidate votes role
  have counted := Ids.forall_mem_insert (P := (c.idle.hasVote ·)) vote
    (since.resolve_left fun new => Nat.ne_of_gt new.1 q.term).2.2
  dsimp only [Step.countVotes]
  split
  next enough =>
    replace enough : c.before.membership.hasMajority (· ∈ votes.insert voter) := q.membership ▸ enough
    have voters : c.before.membership.voters ≠ [] := fun none => by
      simp [Membership.hasMajority, none, majority] at enough
    have quorum := Membership.quorum enough fun id mem => counted id (of_decide_eq_true mem)
    exact .inr (Leads.becomeLeader (s := s) valid q once candidate voters
      ((congrArg (Raft.Config.Quorum · _) (valid.sound.latestConfig valid voters)).mpr quorum))
  next =>
    exact .inl { h with
      sound := h.sound.setRole _
      role := nofun
      candidate := fun | _, rfl => ⟨own, log, .inr ⟨candidate, q.term, counted⟩⟩ }

/-- Its own vote is a true one when no write of it is under way. -/
theorem Context.Valid.countOwnVote (valid : c.Valid) (q : Quiet c { node := c.before } s)
    (once : s.node.log = c.before.log) : Behaves c s.countOwnVote := by
  unfold Step.countOwnVote
  split
  case h_2 => exact (Behaves.start valid).quiet q
  rename_i votes role durable
  have own : c.before.votedFor = some c.before.id := by
    simpa [Node.FitsRole, show c.before.role = _ from q.role.symm.trans role] using valid.role
  refine valid.countVotes q once role (Bool.or_eq_true_iff.2 (.inr (Bool.and_eq_true_iff.2
    ⟨decide_eq_true q.sound.id, List.all_eq_true.2 fun d mem => ?_⟩)))
  obtain ⟨j, disk⟩ := List.getElem?_of_mem mem
  have ⟨term, vote⟩ := (q.sound.believes j d disk).vote (by simp [durable])
  simpa using ⟨term.trans q.term, by rw [vote, q.vote, q.sound.id, own]⟩

theorem Context.Valid.requestVoteReply (valid : c.Valid) {voter : NodeId} {reply : RequestVoteReply}
    (receives : c.Receives voter (.requestVoteReply reply)) :
    Behaves c (Step.requestVoteReply { node := c.before } voter reply) := by
  fun_cases Step.requestVoteReply <;> try exact .start valid
  rename_i votes role counts
  obtain ⟨_, rfl, input⟩ := receives counts.2
  refine valid.countVotes valid.sound.quiet_rfl rfl role ?_
  simp [Raft.Step.hasVote, Raft.Step.heard, Context.idle, Context.step, input, Message.term, counts.1, Node.abs,
    Node.persistent, PersistentState.abs]

end Core
