import Refinement.Follower.Follows

/-! # A server asks for votes, and grants them -/

namespace Core

variable {c : Context} {s : Step}

namespace Follows

variable (h : Follows c s) (valid : c.Valid) (same : Untouched c s)
include h valid same

/-- The requests name the end of the log, and wait for the write of the new term. -/
theorem startElection (leadershipTransfer : Bool) : Lawful c (s.startElection leadershipTransfer) := by
  have higher : c.before.currentTerm < s.node.currentTerm + 1 := by have := h.term; omega
  have log : s.node.log.abs c.data = c.log := congrArg (·.abs c.data) same.log
  have candidate : Follows c _ := {
    sound := (h.sound.writeVote valid (s.node.currentTerm + 1) (some s.node.id)).setRole (.candidate [])
    role := nofun
    term := .inl higher
    candidate := fun _ is => ⟨congrArg some h.sound.id, log, .inl ⟨higher, (Role.candidate.inj is).symm⟩⟩
    log := .inl log
    commit := .inl same.commit
    effects := h.effects }
  have candidate := candidate.quiet (candidate.sound.quiet_effect .resetElectionTimer)
  have durable := candidate.sound.durable_pending valid (index := 0)
  refine candidate.sends valid fun effect mem => ?_
  obtain ⟨to, -, rfl⟩ := List.mem_map.1 mem
  exact ⟨rfl, fun _ => ⟨_, rfl, rfl, durable.begun, rfl, (Log.lastTerm_abs h.sound.formed.snapshot).symm,
    h.sound.length.symm, fun d mem => (durable.has d mem).1⟩⟩

theorem countPreVotes : Lawful c s.countPreVotes := by
  unfold Step.countPreVotes
  repeat' split
  all_goals first | exact h.startElection valid same _ | exact h.lawful valid

theorem askForPreVotes : Lawful c s.askForPreVotes := by
  have h := h.setRole (role := .preCandidate [s.node.id]) rfl
  have h := h.quiet (h.sound.quiet_effect .resetElectionTimer)
  exact (h.quiet (h.sound.quiet_emit (List.forall_mem_map.2 fun _ _ => ⟨rfl, rfl⟩))).countPreVotes valid
    ⟨same.log, same.commit⟩

theorem electionTimeout : Lawful c s.electionTimeout := by
  unfold Step.electionTimeout
  split; exact h.lawful valid
  split; exact h.askForPreVotes valid same
  exact h.startElection valid same _

theorem preVoteReply (sender : NodeId) (reply : PreVoteReply) : Lawful c (s.preVoteReply sender reply) := by
  unfold Step.preVoteReply
  repeat' split
  · exact (h.setRole rfl).countPreVotes valid ⟨same.log, same.commit⟩
  all_goals exact h.lawful valid

theorem timeoutNow (request : TimeoutNow) : Lawful c (s.timeoutNow request) := by
  unfold Step.timeoutNow
  split; exact h.lawful valid
  exact h.startElection valid same _

omit same in
/-- A server that has not voted in its term may vote. -/
theorem castVote (free : s.node.votedFor = none) (candidate : NodeId) :
    Follows c (Step.writeVote { s with node.votedFor := some candidate }) :=
  { h with
    sound := h.sound.writeVote valid _ _
    term := h.term.imp_right fun ⟨term, role, vote⟩ => ⟨term, role, .inl (vote.elim id (· ▸ free))⟩
    candidate := fun votes is => nomatch free.symm.trans (h.candidate votes is).1 }

omit same in
/-- A vote answers a request of this term, whose log is up-to-date, and waits until it is durable. -/
theorem grant {candidate : NodeId} {request : RequestVote} (receives : c.Receives candidate (.requestVote request))
    (term : request.term = s.node.currentTerm) (voted : s.node.votedFor = some candidate)
    (fresh : request.lastLog.isAtLeast s.node.log.last) : Lawful c (s.replyToRequestVote candidate true) := by
  obtain ⟨_, rfl, input⟩ := receives rfl
  refine h.reply valid 0 (h.sound.durable_vote valid · (Nat.zero_le _)) fun _ durable =>
    ⟨_, rfl, rfl, durable.begun, voted, ⟨request.lastLog.term, request.lastLog.index, ?_, ?_⟩,
      fun d mem => ⟨(durable.has d mem).1, (durable.has d mem).2.1.trans voted⟩⟩
  · simp [Raft.Step.heard, Context.step, input, Message.term, term, Node.abs, Node.persistent, PersistentState.abs]
  · rw [show (c.step s).after.log = s.node.log.abs c.data from rfl, Log.lastTerm_abs h.sound.formed.snapshot,
      h.sound.length]
    simpa [LogPosition.isAtLeast, show s.node.log.last.index = s.node.log.lastIndex from rfl] using fresh

omit same in
theorem requestVote {candidate : NodeId} {request : RequestVote}
    (receives : c.Receives candidate (.requestVote request)) (adopted : request.term ≤ s.node.currentTerm) :
    Lawful c (s.requestVote candidate request) := by
  unfold Step.requestVote
  split; exact (h.quiet (h.sound.quiet_effect _)).lawful valid
  rename_i grants
  simp only [Step.grantsVote, Bool.not_eq_true', Bool.not_eq_false, Bool.and_eq_true, decide_eq_true_eq] at grants
  obtain ⟨⟨current, free⟩, fresh⟩ := grants
  extract_lets follower reset _ voter
  obtain ⟨h, same⟩ : Follows c follower ∧ follower.node.persistent = s.node.persistent := by
    unfold follower
    split <;> first | exact ⟨h.becomeFollower _, rfl⟩ | exact ⟨h, rfl⟩
  replace h : Follows c reset := h.quiet (h.sound.quiet_effect _)
  obtain ⟨term, vote, log⟩ : reset.node.currentTerm = _ ∧ reset.node.votedFor = _ ∧ reset.node.log = _ :=
    PersistentState.mk.inj same
  rw [← log] at fresh
  rw [← vote] at free
  unfold voter
  split
  · exact h.grant valid receives (by omega) ‹_› fresh
  · exact (h.castVote valid (by clear vote; cases voted : reset.node.votedFor <;> simp_all) _).grant valid receives
      (by show _ = reset.node.currentTerm; omega) rfl fresh

end Follows

end Core
