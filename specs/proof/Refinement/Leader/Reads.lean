import Refinement.Leader.Sending

/-! # A leader registers reads and serves them

A read stays as it was registered, so it is always one of the `dueReads`. -/

namespace Core.Leads

variable {c : Context} {s : Step} {leadership : Leadership} {id : ReadId}

/-- A new read waits for the commit index before the step, and for the next round. -/
theorem registerRead (valid : c.Valid) (leader : c.before.isLeader) (input : c.input = .read id)
    (ok : Step.registerRead { node := c.before } id = .ok s) : Leads c s := by
  have h := start valid leader
  revert ok
  fun_cases Step.registerRead <;> intro ok <;> cases ok
  rename_i leadership role _ committed _ _ _
  have justified := h.justified role
  have own := ((Log.termAt_present valid.sound.formed.snapshot).1 (Decidable.not_not.1 committed)).2.2
  refine h.setLeadership role { justified with
    round := Nat.le_succ_of_le justified.round
    due := List.forall_mem_append.2 ⟨justified.due, List.forall_mem_singleton.2 ⟨Nat.succ_pos _, ?_⟩⟩ } (Nat.le_succ _)
  obtain rfl : c.before.role.leadership = leadership := congrArg Role.leadership role
  rw [Raft.Step.dueReads, if_pos ⟨Node.isLeader_iff.1 leader, rfl⟩, show c.idle.input = _ from input]
  exact List.mem_append_right _ (List.mem_ite_nil_right.2 ⟨own, .head _⟩)

/-- The servers that `serveReads` counts have confirmed the round. -/
theorem leadsMajority (h : Leads c s) (role : s.node.role = .leader leadership) {round : ReadRound} (pos : 0 < round)
    (majority : s.leadsMajority fun id => (leadership.followers.lookup id).any (·.ackedRound ≥ round)) :
    c.Quorate (s.node.log.abs c.data) (c.idle.confirms round) := by
  refine h.quorate (Membership.quorum majority fun id agrees => ?_)
  simp only [Raft.Step.confirms, Bool.or_eq_true, Bool.and_eq_true, Option.any_eq_true, List.any_eq_true,
    decide_eq_true_eq] at agrees ⊢
  refine agrees.imp (·.trans h.sound.id) fun ⟨progress, found, le⟩ => ?_
  obtain ⟨ack, mem, same, ge⟩ := ((h.justified role).acked _ (mem_of_lookup found)).round.resolve_left
    (Nat.ne_of_gt (Nat.lt_of_lt_of_le pos le))
  exact ⟨ack, mem, same, Nat.le_trans le ge⟩

theorem serveReads_loop (h : Leads c s) (fuel : Nat) : Leads c (Step.serveReads.loop fuel s) := by
  fun_induction Step.serveReads.loop <;> try exact h
  rename_i s leadership role read reads first _ ready _ ih
  have justified := h.justified role
  obtain ⟨⟨pos, due⟩, rest⟩ := List.forall_mem_cons.1 (first ▸ justified.due)
  have shorter := h.setLeadership (next := { leadership with reads }) role { justified with due := rest }
  exact ih (shorter.effect (.read due (Nat.le_trans ready.2 h.sound.applied) (h.leadsMajority role pos ready.1)))

theorem serveReads (h : Leads c s) : Leads c s.serveReads := by
  unfold Step.serveReads
  split
  · exact h.serveReads_loop _
  · exact h

theorem read (valid : c.Valid) (leader : c.before.isLeader) (input : c.input = .read id) :
    Leads c (Step.read { node := c.before } id) := by
  unfold Step.read
  split
  next ok => exact ((registerRead valid leader input ok).broadcast sendHeartbeat).serveReads
  next => exact (start valid leader).effect (.mute rfl)

end Core.Leads
