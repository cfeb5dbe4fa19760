import Refinement.Durability.Frames

/-! # The four ways in which a step can change the log -/

namespace Core

/-- The log has only grown, by entries that the node makes itself: no command, and no configuration without voters. -/
def Grown (before : Log) (content : Log × Membership) : Prop := (content.2.isJoint → content.2.isValid)
  ∧ ∃ own, content.1 = before.append own ∧ ∀ entry ∈ own, entry.isValid ∧ ∀ command, entry.payload ≠ .command command

namespace Grown

variable {log : Log} {s : Step}

theorem append (h : Grown log s.content) (entry : Entry) (valid : entry.isValid)
    (own : ∀ command, entry.payload ≠ .command command) : Grown log (s.append [entry]).content := by
  obtain ⟨joint, earlier, grown, all⟩ := h
  refine ⟨?_, earlier ++ [entry], ?_, List.forall_mem_append.2 ⟨all, List.forall_mem_singleton.2 ⟨valid, own⟩⟩⟩
  · have adopts (s : Step) : s.adoptMembership.content.2 = s.node.config.membershipAt s.node.log s.node.log.lastIndex := by
      have := (Step.foldl_keeps · Step.content Step.sendBatch_content)
      unfold Step.adoptMembership; frame
    cases members : entry.membership
    · simpa [Step.append, members, Step.content, Step.writeLog, Step.currentWrite] using joint
    · simp_all [Step.append, Entry.isValid, Step.writeLog, Step.currentWrite, Config.membershipAt, Log.membershipAt,
        Log.lastIndex, Log.append, List.take_of_length_le]
  · simp_all [Step.content, Step.append_log, Log.append]

theorem countVotes (h : Grown log s.content) : Grown log s.countVotes.content := by
  fun_cases Step.countVotes s <;> try exact h
  rw [Step.becomeLeader, Step.broadcast_content _ Step.sendBatch_content]
  exact append (by exact h) _ rfl nofun

theorem countOwnVote (h : Grown log s.content) : Grown log s.countOwnVote.content := by
  fun_cases Step.countOwnVote s <;> first | exact h | exact countVotes (by exact h)

theorem startElection (h : Grown log s.content) {transfer} : Grown log (s.startElection transfer).content :=
  countOwnVote (by exact h)

theorem countPreVotes (h : Grown log s.content) : Grown log s.countPreVotes.content := by
  fun_cases Step.countPreVotes s <;> first | exact h | exact h.startElection

theorem changes (h : Grown log s.content) (fuel : Nat) :
    Grown log (s.advanceCommit fuel).content ∧ Grown log (s.continueChange fuel).content
    ∧ ∀ next, next.isValid → Grown log (s.appendMembership next fuel).content := by
  induction fuel generalizing s with
  | zero => simp [Step.advanceCommit, Step.continueChange, Step.appendMembership, h]
  | succ fuel ih =>
    refine ⟨?_, ?_, fun next valid => ?_⟩
    · unfold Step.advanceCommit; dsimp only; split
      · exact (ih (by simpa)).2.1
      · exact h
    · unfold Step.continueChange
      repeat' split
      all_goals try exact h
      cases ‹fuel + 1 = _›
      exact (ih h).2.2 _ (h.1 ‹_›)
    · unfold Step.appendMembership
      exact (ih (by simpa using h.append ⟨_, .membership next⟩ valid nofun)).1

theorem followerMatches (h : Grown log s.content) {to index} : Grown log (s.followerMatches to index).content := by
  unfold Step.followerMatches; split
  · exact h
  · simp only [Step.sendTimeoutNowIfCaughtUp_content, Step.sendAhead_content]
    exact (changes (by simpa) _).1

theorem followerAnswers (h : Grown log s.content) {to term round} {next : Step → Step}
    (grows : ∀ s : Step, Grown log s.content → Grown log (next s).content) :
    Grown log ((s.followerAnswers to term round).elim s next).content := by
  unfold Step.followerAnswers
  cases s.progress to <;> split <;> first | exact h | exact grows _ (by simpa)

theorem changeMembers (h : Grown log s.content) {wanted} : Grown log (s.changeMembers wanted).content := by
  unfold Step.changeMembers
  fun_cases s.nextMembership wanted <;> try exact h
  exact (h.changes _).2.2 _ (by simp_all [Membership.isValid])

end Grown

inductive LogChange (node : Node) (input : Input) (s : Step) : Prop
  | grows : Grown node.log s.content → LogChange node input s
  | proposes (commands) : input = .propose commands → (node.log.lastIndex + 1, node.currentTerm) ∈ s.reports →
    LogChange node input s
  | follows {term snapshot} : s.standing = (term, false, snapshot) → (node.isLeader → term ≠ node.currentTerm) →
    snapshot = node.log.snapshot ∨ input.Brings node snapshot.handle ∧ node.commitIndex < snapshot.lastIncludedIndex →
    LogChange node input s
  | compacts : input.Brings node s.node.log.snapshot.handle → node.log.base.index < s.node.log.base.index →
    s.node.log.lastIndex ≤ node.log.lastIndex → LogChange node input s

namespace Step

variable {node : Node}

theorem mem_reports {s : Step} {first term} : .proposed first term ∈ s.issueWrite ↔ (first, term) ∈ s.reports := by
  simp only [issueWrite, reports, List.mem_append, List.mem_filterMap]
  exact ⟨fun mem => ⟨_, mem.resolve_left (by simp), rfl⟩, fun ⟨it, mem, eq⟩ => by cases it <;> cases eq; exact .inr mem⟩

/-- A proposal that is reported is in the log, whole and in its order. -/
theorem propose_reported {commands first term} (mem : (first, term) ∈ (propose { node } commands).reports) :
    first = node.log.lastIndex + 1
    ∧ (propose { node } commands).node.log = node.log.append (commands.map (⟨term, .command ·⟩)) := by
  revert mem
  fun_cases propose { node } commands <;> try exact (List.not_mem_nil · |>.elim)
  rw [broadcast_keeps _ reports sendAhead_reports, append_reports, broadcast_log sendAhead_log, append_log]
  intro mem
  obtain ⟨index, term⟩ := Prod.mk.inj (List.mem_singleton.1 mem)
  exact ⟨index, by rw [term]; rfl⟩

/-- A leader takes no entries and no snapshot of its own term. -/
theorem term_ne_of_leader {sender message} (sound : MessageValidation.check node sender message = none)
    (offers : message matches .appendEntries _ | .installSnapshot _) (leads : node.isLeader) :
    message.term ≠ node.currentTerm := by
  have known : node.knownLeader = some node.id := by grind [Node.isLeader, Node.knownLeader]
  intro same
  cases message <;> simp at offers <;>
    simp [MessageValidation.check, MessageValidation.ensure, MessageValidation.secondLeader, same, known] at sound <;> grind

theorem receive_change (h : Grown node.log (content { node })) (sender message) :
    LogChange node (.receive sender message) (receive { node } sender message) := by
  unfold receive; split
  · exact .grows h
  have second := term_ne_of_leader ‹_›
  extract_lets s
  obtain ⟨grown, log, commit, term⟩ : Grown node.log s.content ∧ s.node.log = node.log
      ∧ s.node.commitIndex = node.commitIndex ∧ message.term ≤ s.node.currentTerm := by
    unfold s; split
    · exact ⟨h, rfl, rfl, Nat.le_refl _⟩
    · exact ⟨h, rfl, rfl, by omega⟩
  clear_value s
  cases message <;> dsimp only [Message.term] at term second ⊢
  case requestVote => refine .grows ?_; split <;> first | exact h | simpa
  case preVote => exact .grows h
  case requestVoteReply it _ =>
    refine .grows ?_; fun_cases s.requestVoteReply sender it <;> first | exact grown | exact .countVotes (by exact grown)
  case preVoteReply it _ =>
    refine .grows ?_; fun_cases s.preVoteReply sender it <;> first | exact grown | exact .countPreVotes (by exact grown)
  case timeoutNow it _ => refine .grows ?_; fun_cases s.timeoutNow it <;> first | exact grown | exact grown.startElection
  case appendEntriesReply =>
    refine .grows ?_; rw [appendEntriesReply, serveReads_content]; split
    · exact grown
    · exact grown.followerAnswers fun _ => (·.followerMatches)
    · exact grown.followerAnswers (by simp)
  case installSnapshotReply =>
    refine .grows ?_; rw [installSnapshotReply]; split
    · exact grown
    · exact grown.followerAnswers fun _ h => by simpa using h.followerMatches
  case appendEntries =>
    unfold appendEntries; dsimp only; split
    · exact .grows grown
    exact .follows (term := s.node.currentTerm) (snapshot := s.node.log.snapshot) (by split <;> simp <;> rfl)
      (fun leads => by have := second rfl leads; omega) (.inl (log ▸ rfl))
  case installSnapshot request _ =>
    unfold installSnapshot; dsimp only; split
    · exact .grows grown
    have other (leads : node.isLeader) : s.node.currentTerm ≠ node.currentTerm := by have := second rfl leads; omega
    unfold acceptSnapshot; dsimp only; split
    · exact .grows grown
    have new : node.commitIndex < request.snapshot.lastIncludedIndex := commit ▸ Nat.not_le.1 ‹_›
    split
    · exact .follows (snapshot := s.node.log.snapshot) (by simp; rfl) other (.inl (log ▸ rfl))
    · exact .follows (snapshot := request.snapshot) (by simp; rfl) other (.inr ⟨⟨rfl, new⟩, new⟩)

theorem handle_change {data} (names : node.log.snapshot.Names data)
    (joint : node.membership.isJoint → node.membership.isValid) (input) : LogChange node input (handle { node } input) := by
  have h : Grown node.log (content { node }) := ⟨joint, [], by simp [content, Log.append], nofun⟩
  cases input <;> dsimp only [handle]
  case receive => exact receive_change h ..
  case propose commands =>
    fun_cases propose { node } commands <;> try exact .grows h
    exact .proposes _ rfl (by rw [broadcast_keeps _ reports sendAhead_reports, append_reports]; exact .head _)
  case snapshotTaken index handle =>
    unfold snapshotTaken
    repeat' split
    all_goals try exact .grows h
    have later : node.log.base.index < index := Nat.not_le.1 ‹_›
    have within := ((Log.termAt_present names).1 ‹_›).2.1
    refine .compacts ⟨rfl, later⟩ later ?_
    show index + (node.log.entries.drop (index - node.log.base.index)).length ≤ _
    grind [Log.lastIndex]
  all_goals refine .grows ?_
  case electionTimeout =>
    fun_cases electionTimeout { node } <;> first | exact h | exact h.startElection | exact .countPreVotes (by exact h)
  case changeMembers => exact h.changeMembers
  case endTransfer => exact (Grown.changes (by simpa) _).2.1
  case durable mark =>
    fun_cases durable { node } mark <;> try exact h
    rw [requestApply_content]; exact (Grown.changes (.countOwnVote (by exact h)) _).1
  all_goals simpa [heartbeat]

end Core.Step
