import Refinement.Leader.Membership

/-! # A leader checks its quorum, and hands over

No obligation looks at who has answered, or at the target of a transfer. -/

namespace Core

variable {c : Context} {s s' : Step} {to : NodeId}

theorem Step.recordAnswer_log : (s.recordAnswer to).node.log = s.node.log := by
  unfold recordAnswer
  split
  · rfl
  · exact updateLeadership_log _

namespace Leads

variable (h : Leads c s)
include h

theorem recordAnswer (follower : NodeId) : Leads c (s.recordAnswer follower) := by
  unfold Step.recordAnswer
  split
  · exact h
  · exact h.updateLeadership fun _ justified => { justified with }

theorem checkQuorum (leader : c.before.isLeader) : Leads c s.checkQuorum := by
  have cleared : Leads c (s.updateLeadership ({ · with answered := [] })) :=
    h.updateLeadership fun _ justified => { justified with }
  fun_cases Step.checkQuorum <;> first | exact h | exact cleared | exact cleared.becomeFollower leader

theorem sendTimeoutNowIfCaughtUp (follower : NodeId) : Leads c (s.sendTimeoutNowIfCaughtUp follower).1 := by
  unfold Step.sendTimeoutNowIfCaughtUp
  split
  · exact h.effect (.mute rfl)
  · exact h

theorem beginTransfer (ok : s.beginTransfer to = .ok s') : Leads c s' := by
  revert ok
  fun_cases Step.beginTransfer <;> intro ok <;> cases ok
  exact h.updateLeadership fun _ justified => { justified with }

theorem transferLeadership (to : NodeId) : Leads c (s.transferLeadership to) := by
  dsimp only [Step.transferLeadership]
  split
  next => exact h.effect (.mute rfl)
  next ok =>
    have asked := (h.beginTransfer ok).sendTimeoutNowIfCaughtUp to
    split
    · exact asked
    · exact asked.sendBatch to

theorem endTransfer (leader : c.before.isLeader) (once : s.node.log = c.before.log) : Leads c s.endTransfer := by
  refine continueChange ?_ leader (.inl ((Step.updateLeadership_log _).trans once)) _
  exact h.updateLeadership fun _ justified => { justified with }

end Leads

end Core
