import Cluster.Durability
import Refinement.Step

/-! # What the operations of a step leave as it is -/

namespace Core.Step

variable (s : Step)

/-- Goes through the branches of an unfolded operation, each of which consists of operations that have their lemma. -/
macro "frame" : tactic => `(tactic| (
  try dsimp only
  repeat' split
  all_goals first | rfl | (simp [*] <;> rfl)))

theorem foldl_keeps {α} (part : Step → α) {each : Step → NodeId → Step} (keeps : ∀ s to, part (each s to) = part s)
    (ids : Ids) : part (ids.foldl each s) = part s := by
  induction ids generalizing s <;> simp [*]

theorem broadcast_keeps {α} (part : Step → α) {each : Step → NodeId → Step} (keeps : ∀ s to, part (each s to) = part s) :
    part (s.broadcast each) = part s := by
  unfold broadcast; split <;> simp [foldl_keeps _ part keeps]

/-! ## The log and the members -/

def content : Log × Membership := (s.node.log, s.node.membership)

@[simp] theorem effect_content (it) : (s.effect it).content = s.content := rfl
@[simp] theorem adoptTerm_content (term) : (s.adoptTerm term).content = s.content := rfl
@[simp] theorem becomeFollower_content (leader) : (s.becomeFollower leader).content = s.content := rfl
@[simp] theorem send_content (to message) : (s.send to message).content = s.content := by simp [send, effect, content]
@[simp] theorem halt_content (reason) : (s.halt reason).content = s.content := by simp [halt, effect, content]
@[simp] theorem updateLeadership_content (change) : (s.updateLeadership change).content = s.content := by
  unfold updateLeadership; frame
@[simp] theorem setProgress_content (to progress) : (s.setProgress to progress).content = s.content := by
  unfold setProgress; frame
@[simp] theorem sendEntries_content (to max) : (s.sendEntries to max).1.content = s.content := by
  unfold sendEntries; frame
@[simp] theorem sendBatch_content (to) : (s.sendBatch to).content = s.content := by
  unfold sendBatch; frame
@[simp] theorem sendAhead_content (to) : (s.sendAhead to).content = s.content := by
  unfold sendAhead; generalize _ + 1 = fuel
  induction fuel generalizing s <;> unfold sendAhead.loop <;> frame
@[simp] theorem sendHeartbeat_content (to) : (s.sendHeartbeat to).content = s.content := by
  unfold sendHeartbeat; frame
@[simp] theorem broadcast_content {each : Step → NodeId → Step} (keeps : ∀ s to, (each s to).content = s.content) :
    (s.broadcast each).content = s.content := s.broadcast_keeps content keeps
@[simp] theorem requestApply_content : s.requestApply.content = s.content := by
  unfold requestApply; frame
@[simp] theorem raiseCommit_content (index) : (s.raiseCommit index).content = s.content := by
  rw [raiseCommit, requestApply_content]; frame
@[simp] theorem leaderSilent_content : s.leaderSilent.content = s.content := by
  unfold leaderSilent; frame
@[simp] theorem recordAnswer_content (to) : (s.recordAnswer to).content = s.content := by
  unfold recordAnswer; frame
@[simp] theorem checkQuorum_content : s.checkQuorum.content = s.content := by
  unfold checkQuorum; frame
@[simp] theorem requestVote_content (to request) : (s.requestVote to request).content = s.content := by
  unfold requestVote; frame
@[simp] theorem sendTimeoutNowIfCaughtUp_content (to) : (s.sendTimeoutNowIfCaughtUp to).1.content = s.content := by
  unfold sendTimeoutNowIfCaughtUp; frame
@[simp] theorem followerConflicts_content (to index hint) : (s.followerConflicts to index hint).content = s.content := by
  unfold followerConflicts; frame
@[simp] theorem serveReads_content : s.serveReads.content = s.content := by
  have loop (fuel s) : (serveReads.loop fuel s).content = s.content := by
    induction fuel generalizing s <;> unfold serveReads.loop <;> frame
  unfold serveReads; frame
@[simp] theorem applied_content (index) : (s.applied index).content = s.content := by
  unfold applied; frame
@[simp] theorem read_content (id) : (s.read id).content = s.content := by
  unfold read; fun_cases s.registerRead id <;> frame
@[simp] theorem transferLeadership_content (to) : (s.transferLeadership to).content = s.content := by
  unfold transferLeadership; fun_cases s.beginTransfer to <;> frame

/-! ## The reports of proposals -/

def reports : List (Index × Term) := s.effects.filterMap fun | .proposed first term => some (first, term) | _ => none

@[simp] theorem send_reports (to message) : (s.send to message).reports = s.reports := by simp [send, effect, reports]
@[simp] theorem halt_reports (reason) : (s.halt reason).reports = s.reports := by simp [halt, effect, reports]
@[simp] theorem updateLeadership_reports (change) : (s.updateLeadership change).reports = s.reports := by
  unfold updateLeadership; frame
@[simp] theorem setProgress_reports (to progress) : (s.setProgress to progress).reports = s.reports := by
  unfold setProgress; frame
@[simp] theorem sendEntries_reports (to max) : (s.sendEntries to max).1.reports = s.reports := by
  unfold sendEntries; frame
@[simp] theorem sendBatch_reports (to) : (s.sendBatch to).reports = s.reports := by
  unfold sendBatch; frame
@[simp] theorem sendAhead_reports (to) : (s.sendAhead to).reports = s.reports := by
  unfold sendAhead; generalize _ + 1 = fuel
  induction fuel generalizing s <;> unfold sendAhead.loop <;> frame
@[simp] theorem adoptMembership_reports : s.adoptMembership.reports = s.reports := by
  have := (foldl_keeps · reports sendBatch_reports)
  unfold adoptMembership; frame
@[simp] theorem append_reports (entries) : (s.append entries).reports = s.reports := by
  unfold append; frame

/-! ## The term, the role and the snapshot -/

def standing : Term × Bool × Snapshot := (s.node.currentTerm, s.node.isLeader, s.node.log.snapshot)

@[simp] theorem replyToAppend_standing (to outcome round) : (s.replyToAppend to outcome round).standing = s.standing := rfl
@[simp] theorem reply_standing (to message after) : (s.reply to message after).standing = s.standing := rfl
@[simp] theorem requestApply_standing : s.requestApply.standing = s.standing := by
  unfold requestApply; frame
@[simp] theorem raiseCommit_standing (index) : (s.raiseCommit index).standing = s.standing := by
  rw [raiseCommit, requestApply_standing]; frame
@[simp] theorem adoptMembership_standing : s.adoptMembership.standing = s.standing := by
  have := (foldl_keeps · node (each := sendBatch) fun _ _ => sendEntries_node ..)
  unfold adoptMembership; dsimp only; split <;> simp [standing, Node.isLeader, *]
@[simp] theorem append_standing (entries) : (s.append entries).standing = s.standing := by
  unfold append; frame
@[simp] theorem store_standing (index entries) : (s.store index entries).standing = s.standing := by
  have cut (first) : standing { s with node.log := s.node.log.truncateFrom first } = s.standing := by
    unfold Log.truncateFrom; frame
  induction entries generalizing index <;> unfold store <;> frame

end Core.Step
