import Refinement.Leader.Reads
import Refinement.Leader.Stability

/-! # A leader hears from its followers

A follower's `matchIndex` and `ackedRound` rise only here, and only to what its reply of this term says. -/

namespace Core

variable {c : Context} {s : Step} {sender : NodeId} {term : Term} {index : Index} {round : ReadRound}

theorem Context.Acked.max {index' : Index} {round' : ReadRound} (h : c.Acked sender index round)
    (h' : c.Acked sender index' round') : c.Acked sender (max index index') (max round round') := by
  refine ⟨Nat.max_le.2 ⟨h.within, h'.within⟩, ?_, ?_⟩ <;> rw [Nat.max_def] <;> split
  · exact h'.index
  · exact h.index
  · exact h'.round
  · exact h.round

/-- The input is an acknowledgement, and validation has found its index within the log. -/
theorem Context.Valid.acked (valid : c.Valid) (leader : c.before.isLeader)
    (input : c.input = .receive ⟨sender, term, .ack index round⟩)
    (accepted : MessageValidation.accepted c.before term round index = none) (current : term = c.before.currentTerm) :
    c.Acked sender index round := by
  subst current
  have heard : c.idle.heard = some ⟨sender, c.before.currentTerm, .ack index round⟩ := by
    rw [Raft.Step.heard, show c.idle.input = _ from input]; exact if_pos rfl
  have ack : ⟨sender, index, round⟩ ∈ c.idle.acks := by
    rw [Raft.Step.acks, heard]; exact List.mem_append_right _ (.head _)
  refine ⟨?_, .inr ⟨_, ack, rfl, Nat.le_refl _⟩, .inr ⟨_, ack, rfl, Nat.le_refl _⟩⟩
  rw [MessageValidation.accepted, Role.eq_leader (Node.isLeader_iff.1 leader)] at accepted
  simp [MessageValidation.ensure] at accepted
  exact Nat.le_trans accepted.2 (Nat.le_of_eq valid.sound.length.symm)

namespace Leads

/-- The reply belongs to this leadership and goes on to `handle`, or it is dropped. -/
theorem followerAnswers (h : Leads c s) {handle : Step → Step}
    (acked : term = c.before.currentTerm → c.Acked sender index round)
    (handles : ∀ {s'}, Leads c s' → s'.node.log = s.node.log → c.Acked sender index round → Leads c (handle s')) :
    Leads c ((s.followerAnswers sender term round).elim s handle) := by
  unfold Step.followerAnswers
  split; exact h
  rename_i current
  have acked := acked ((Decidable.not_not.1 current).trans h.term)
  cases found : s.progress sender with
  | none => exact h
  | some progress =>
    have old := h.acked found
    refine handles ((h.setProgress ?_).recordAnswer sender) (Step.recordAnswer_log.trans Step.setProgress_log) acked
    exact { old with round := (old.max acked).round }

theorem followerMatches (h : Leads c s) (once : s.node.log = c.before.log) (acked : c.Acked sender index round) :
    Leads c (s.followerMatches sender index) := by
  dsimp only [Step.followerMatches]
  split; exact h
  have old := h.acked ‹_›
  refine h.setProgress ?_
    |>.advanceCommit (fun _ => Step.setProgress_log.trans once)
    |>.sendAhead sender
    |>.sendTimeoutNowIfCaughtUp sender
  split <;> exact { old.max acked with round := old.round }

theorem followerConflicts (h : Leads c s) (prevIndex : Index) (hint : LogPosition) :
    Leads c (s.followerConflicts sender prevIndex hint) := by
  fun_cases Step.followerConflicts <;> try exact h
  exact sendBatch (h.setProgress (by exact (h.acked ‹_› :))) sender

variable (valid : c.Valid) (leader : c.before.isLeader)
include valid leader

theorem appendEntriesReply {reply : AppendEntriesReply} (receives : c.Receives sender (.appendEntriesReply reply))
    (checked : MessageValidation.check c.before sender (.appendEntriesReply reply) = none) :
    Leads c (Step.appendEntriesReply { node := c.before } sender reply) := by
  have h := start valid leader
  obtain ⟨term, _ | index | ⟨prevIndex, hint⟩, round⟩ := reply
  · exact h.serveReads
  all_goals
    obtain ⟨_, rfl, input⟩ := receives rfl
    simp only [MessageValidation.check, Option.orElse_eq_orElse, Option.orElse_eq_or, Option.or_eq_none_iff] at checked
  · exact serveReads (h.followerAnswers (valid.acked leader input checked.2.2) followerMatches)
  · exact serveReads (h.followerAnswers (valid.acked leader input checked.2.2.2) fun h _ _ => h.followerConflicts ..)

theorem installSnapshotReply {reply : InstallSnapshotReply} (receives : c.Receives sender (.installSnapshotReply reply))
    (checked : MessageValidation.check c.before sender (.installSnapshotReply reply) = none) :
    Leads c (Step.installSnapshotReply { node := c.before } sender reply) := by
  have h := start valid leader
  obtain ⟨term, _ | index, round⟩ := reply
  · exact h
  obtain ⟨_, rfl, input⟩ := receives rfl
  simp only [MessageValidation.check, Option.orElse_eq_orElse, Option.orElse_eq_or, Option.or_eq_none_iff] at checked
  exact h.followerAnswers (valid.acked leader input checked.2.2)
    fun h once acked => (h.followerMatches once acked).serveReads

end Leads

end Core
