import Refinement.Leader.Leads

/-! # What a leader sends

Every request is made from the leader's log, its commit index and its round. So `nextIndex` and `pace` may be anything:
they only choose the part of the log. -/

namespace Core

variable {c : Context} {s : Step} {leadership : Leadership} {follower : NodeId} {progress : Progress}

theorem mem_of_lookup {α β : Type} [BEq α] [LawfulBEq α] {pairs : List (α × β)} {key : α} {value : β}
    (h : pairs.lookup key = some value) : (key, value) ∈ pairs := by
  obtain ⟨_, _, rfl, -⟩ := List.lookup_eq_some_iff.1 h
  exact List.mem_append_right _ (.head _)

/-! ## Sending leaves the log alone -/

namespace Step

theorem broadcast_induction {P : Step → Prop} {toEach : Step → NodeId → Step} (first : P s)
    (next : ∀ s to, P s → P (toEach s to)) : P (s.broadcast toEach) := by
  unfold broadcast
  split
  · exact List.foldlRecOn _ _ first fun s h to _ => next s to h
  · exact first

theorem broadcast_log {toEach : Step → NodeId → Step} (each : ∀ {s} to, (toEach s to).node.log = s.node.log) :
    (s.broadcast toEach).node.log = s.node.log :=
  broadcast_induction (P := (·.node.log = s.node.log)) rfl fun _ to same => (each to).trans same

theorem updateLeadership_log (change : Leadership → Leadership) :
    (s.updateLeadership change).node.log = s.node.log := by
  unfold updateLeadership; split <;> rfl

theorem setProgress_log : (s.setProgress follower progress).node.log = s.node.log := updateLeadership_log _

theorem sendEntries_node (to : NodeId) (max : Nat) : (s.sendEntries to max).1.node = s.node := by
  fun_cases sendEntries <;> rfl

theorem sendBatch_log (to : NodeId) : (s.sendBatch to).node.log = s.node.log := congrArg _ (sendEntries_node ..)

/-- The loop does two things: it sends entries, and it moves the follower's `nextIndex`. -/
theorem sendAhead_induction {P : Step → Prop} {to : NodeId} (first : P s)
    (send : ∀ s max, P s → P (s.sendEntries to max).1)
    (move : ∀ s progress nextIndex, P s → s.progress to = some progress →
      P (s.setProgress to { progress with nextIndex })) : P (s.sendAhead to) := by
  unfold sendAhead
  generalize s.node.log.entries.length + 1 = fuel
  induction fuel generalizing s with
  | zero => exact first
  | succ fuel ih =>
    dsimp only [sendAhead.loop]
    split; exact first
    rename_i found
    split; exact first
    split; exact send _ _ first
    exact ih (move _ _ _ (send _ _ first) (by rwa [progress, sendEntries_node]))

theorem sendAhead_log (to : NodeId) : (s.sendAhead to).node.log = s.node.log :=
  sendAhead_induction (P := (·.node.log = s.node.log)) rfl (fun _ _ same => by rwa [sendEntries_node])
    fun _ _ _ same _ => setProgress_log.trans same

end Step

/-! ## Sending keeps the invariant -/

namespace Leads

variable (h : Leads c s)
include h

theorem acked (found : s.progress follower = some progress) :
    c.Acked follower progress.matchIndex progress.ackedRound := by
  unfold Step.progress at found
  split at found
  · exact (h.justified ‹_›).acked _ (mem_of_lookup found)
  · cases found

theorem setProgress (acked : c.Acked follower progress.matchIndex progress.ackedRound) :
    Leads c (s.setProgress follower progress) :=
  h.updateLeadership fun leadership justified => { justified with
    distinct := by
      dsimp only
      rw [List.map_map, List.map_congr_left (g := (·.1)) fun it _ => by dsimp only [Function.comp]; split <;> simp [*]]
      exact justified.distinct
    acked := List.forall_mem_map.2 fun it mem => by
      split
      · exact acked
      · exact justified.acked it mem }

theorem broadcast {toEach : Step → NodeId → Step} (each : ∀ {s}, Leads c s → ∀ to, Leads c (toEach s to)) :
    Leads c (s.broadcast toEach) := Step.broadcast_induction h fun _ to h => each h to

/-- A request with a position of the log, and entries that follow it there. -/
theorem sendAppendEntries {prevLog : LogPosition} {entries : List Entry} (to : NodeId)
    (role : s.node.role = .leader leadership) (present : s.node.log.termAt prevLog.index = .present prevLog.term)
    (follow : entries.map Entry.abs <+: (s.node.log.abs c.data).drop prevLog.index) :
    Leads c (s.send to <|
      .appendEntries ⟨s.node.currentTerm, prevLog, entries, s.node.commitIndex, leadership.readRound⟩) := by
  obtain ⟨-, within, term⟩ := (Log.termAt_present h.sound.formed.snapshot).1 present
  refine h.effect (.offer h.term ⟨_, List.length_take_of_le (h.sound.length ▸ within), term, rfl⟩ ?_ (Nat.le_refl _)
    fun _ => role ▸ Nat.le_refl _)
  simpa using (List.prefix_append_right_inj ((s.node.log.abs c.data).take prevLog.index)).2 follow

theorem sendEntries (to : NodeId) (max : Nat) : Leads c (s.sendEntries to max).1 := by
  have formed := h.sound.formed
  dsimp only [Step.sendEntries]
  split
  case h_2 => exact h
  rename_i nextIndex _ _ _ role _
  split
  next => exact h.effect (.offer h.term ⟨formed.snapshot, rfl⟩ (List.prefix_append ..)
    (Nat.le_trans formed.base formed.requested) fun _ => role ▸ Nat.le_refl _)
  next => exact h.effect (.mute rfl)
  next present =>
    refine h.sendAppendEntries to role present ?_
    cases nextIndex with
    | zero => simp [Log.entriesFrom, Log.allFrom, Log.offset]
    | succ index =>
      rw [← Log.allFrom_abs formed.snapshot ((Log.termAt_present formed.snapshot).1 present).1]
      exact (List.take_prefix ..).map _

theorem sendHeartbeat (to : NodeId) : Leads c (s.sendHeartbeat to) := by
  have h := h.sendEntries to 0
  dsimp only [Step.sendHeartbeat]
  split
  case h_2 => exact h
  rename_i role _
  split
  · exact h.sendAppendEntries to role (by simp [Log.termAt]) List.nil_prefix
  · exact h

theorem sendBatch (to : NodeId) : Leads c (s.sendBatch to) := h.sendEntries to _

theorem sendAhead (to : NodeId) : Leads c (s.sendAhead to) :=
  Step.sendAhead_induction h (fun _ max h => h.sendEntries to max) fun _ _ _ h found => h.setProgress (h.acked found :)

theorem heartbeat : Leads c s.heartbeat := h.broadcast sendHeartbeat

end Leads

end Core
