import Raft.Proof.Messages

/-! # Elections

What a leader knows of its electors, and how one server's time as a leader unfolds. That a term
has only one leader comes much later, in `Completeness.lean`. -/

namespace Raft.Proof

variable {r : Lawful} {i j k t : Nat} {n c : ServerId} {s s' : Step} {l : Log}

/-- How a candidate or a leader goes on within its term. -/
structure Continues (a b : State) : Prop where
  term : a.term = b.term
  active : a.role ≠ .follower
  candidate : b.role = .candidate → a.role = .candidate ∧ a.log = b.log
  leader : a.role = .leader →
    b.role = .leader ∧ a.log <+: b.log ∧ a.commit ≤ b.commit ∧ a.round ≤ b.round

theorem Does.continues (h : Does r i n s) (active : s.after.role ≠ .follower)
    (term : s.after.term ≤ s.before.term) : Continues s.before s.after := by
  have := h.term_le
  have := h.commit_le
  have := h.appends
  have := (h.keeps .majorityElects).2
  have := (h.keeps .candidateShowsItsLog).1
  have := fun leader => (h.keeps .readNotesCommit leader).1
  have : s.after.role = .candidate ∨ s.after.role = .leader := by
    revert active; cases s.after.role <;> simp
  constructor <;> grind only [Step.Leads, Step.Was]

/-- A server that has reached a term for good cannot begin to campaign in it again. -/
theorem Reached.continues (h : Reached r i n t) (le : i ≤ j) (term : (r.state j n).term = t)
    (active : (r.state j n).role ≠ .follower) : Continues (r.state i n) (r.state j n) := by
  induction le with
  | refl =>
    exact ⟨rfl, active, (⟨·, rfl⟩), (⟨·, List.prefix_rfl, Nat.le_refl _, Nat.le_refl _⟩)⟩
  | @step j le ih =>
    cases change r j n with
    | quiet state => rw [state] at term active ⊢; exact ih term active
    | crash _ _ _ state => simp [state] at active
    | step s does =>
      have reached := h j le
      rw [does.before] at reached ih
      rw [does.after] at term active ⊢
      obtain ⟨same, active, candidate, leader⟩ := does.continues active (by omega)
      obtain ⟨_, _, _, _⟩ := ih (by omega) active
      constructor <;> grind only [→ List.IsPrefix.trans]

/-- By time `i`, server `n` has durably voted for `c` in term `t`, and the candidate's log `l` was
up-to-date for a later state of `n`. The candidate's term is durable too. -/
structure Elects (r : Lawful) (i : Nat) (n c : ServerId) (t : Nat) (l : Log) : Prop where
  voter : ∃ d k, Durable r i n d ∧ d.term = t ∧ d.vote = some c
    ∧ Follows r i d (r.state k n).toStored ∧ UpToDate l (r.state k n).log
  candidate : Reached r i c t

theorem Elects.mono (h : Elects r i n c t l) (le : i ≤ j) : Elects r j n c t l :=
  have ⟨d, k, durable, term, vote, follows, fresh⟩ := h.voter
  ⟨⟨d, k, durable.mono le, term, vote, follows.mono le, fresh⟩, h.candidate.mono le⟩

theorem Elects.reached (h : Elects r i n c t l) : Reached r i n t :=
  have ⟨_, _, durable, term, _⟩ := h.voter
  term ▸ durable.reached

/-- One vote per term. -/
theorem Elects.unique {c' l'} (h : Elects r i n c t l) (h' : Elects r j n c' t l') : c = c' := by
  obtain ⟨d, -, durable, _, _, -⟩ := h.voter
  obtain ⟨d', -, durable', _, _, -⟩ := h'.voter
  rcases durable.total durable' with h | h <;> have := h.vote <;> grind only

/-- Every vote that a candidate counts is a true one. -/
theorem Does.hasVote (h : Does r i c s) (campaigns : s.after.role = .candidate ∨ s.Was .candidate)
    (vote : s.hasVote n) : Elects r i n c s.after.term s.before.log := by
  induction i using Nat.strongRecOn generalizing s with | _ i ih
  simp only [Step.hasVote, Bool.or_eq_true, Bool.and_eq_true, decide_eq_true_eq, h.self,
    List.all_eq_true] at vote
  rcases vote with (⟨⟨role, term⟩, counted⟩ | heard) | ⟨rfl, own⟩
  · obtain ⟨k, lt, s', does, eq⟩ := last_step (r := r) (i := i) (n := c) (by simp [h.before, role])
    rw [h.before] at eq
    rw [← eq] at role counted
    rw [term, ← eq, ((does.keeps .candidateShowsItsLog).1 role).1]
    exact (ih k lt does (.inl role) ((does.keeps .majorityElects).1 role n counted)).mono (by omega)
  · obtain ⟨d, k, _, _, durable, term, vote, follows, request, fresh⟩ := (h.heard heard).1.vote
    obtain ⟨asked, le, reached, rfl, rfl⟩ := request.request
    have was : s.Was .candidate := campaigns.elim (fun role =>
      ((h.keeps .candidateShowsItsLog).1 role).2.resolve_right
        (Nat.not_lt.2 (h.before ▸ reached i le))) id
    have same := reached.continues le (by rw [h.before, was.2]) (by simp [h.before, was.1])
    rw [h.before] at same
    exact ⟨⟨d, k, durable, term, vote, follows, (same.candidate was.1).2 ▸ fresh⟩, reached.mono le⟩
  · obtain ⟨d, mem, durable⟩ := exists_durable r i n
    obtain ⟨term, vote⟩ := own d (h.diskBefore ▸ mem)
    exact ⟨⟨d, i, durable, term, vote, follows_state mem, .inr (by simp [h.before])⟩,
      term ▸ durable.reached⟩

/-- One server's time as a leader. It wins its term in the step at time `start`, with log `base`. -/
structure Reign where
  start : Nat
  leader : ServerId
  term : Nat
  base : Log

variable {a b : Reign}

/-- The reign is one of the run: a quorum of the latest configuration has elected its leader. -/
structure Won (r : Lawful) (a : Reign) : Prop where
  server : r.server a.start = a.leader
  candidate : (r.state a.start a.leader).role = .candidate
  term : (r.state a.start a.leader).term = a.term
  base : (r.state a.start a.leader).log = a.base
  leads : (r.state (a.start + 1) a.leader).role = .leader
  quorum : ∃ q, (latestConfig r.founders a.base).Quorum q
    ∧ ∀ n, q n → Elects r a.start n a.leader a.term a.base

theorem Won.reached (h : Won r a) : Reached r a.start a.leader a.term :=
  have ⟨q, quorum, elects⟩ := h.quorum
  have ⟨n, mem, _⟩ := overlaps_self _ q q quorum quorum
  (elects n mem).candidate

theorem Won.eq_of_start (ha : Won r a) (hb : Won r b) (start : a.start = b.start) : a = b := by
  obtain ⟨_, -, _, _, -, -⟩ := ha
  obtain ⟨_, -, _, _, -, -⟩ := hb
  cases a; cases b; grind only

/-- A server wins a term at most once. -/
theorem Won.eq_of_leader (ha : Won r a) (hb : Won r b) (leader : a.leader = b.leader)
    (term : a.term = b.term) : a = b := by
  have key {a b} (ha : Won r a) (hb : Won r b) (leader : a.leader = b.leader)
      (term : a.term = b.term) : ¬a.start < b.start := fun lt => by
    have candidate := leader ▸ hb.candidate
    have := ((ha.reached.mono (Nat.le_succ _)).continues lt (by rw [leader, hb.term, term])
      (by simp [candidate])).candidate candidate
    simp [ha.leads] at this
  have := key ha hb leader term
  have := key hb ha leader.symm term.symm
  exact ha.eq_of_start hb (by omega)

/-- The step `s` at time `k` is one of the reign. -/
structure Acts (r : Lawful) (k : Nat) (a : Reign) (s : Step) : Prop where
  won : Won r a
  start : a.start ≤ k
  does : Does r k a.leader s
  leads : s.Leads
  term : s.after.term = a.term

theorem Acts.term_before (h : Acts r k a s) : s.before.term = a.term :=
  (h.does.leads h.leads).1 ▸ h.term

/-- Every step of a leader belongs to a reign. -/
theorem Does.acts (h : Does r k n s) (leads : s.Leads) : ∃ a, Acts r k a s ∧ a.leader = n := by
  induction k using Nat.strongRecOn generalizing s with | _ k ih
  by_cases was : s.Was .leader
  · obtain ⟨j, lt, s', does, eq⟩ := last_step (r := r) (i := k) (n := n) (by simp [h.before, was.1])
    rw [h.before] at eq
    obtain ⟨a, acts, rfl⟩ := ih j lt does (.inr (eq ▸ was.1))
    have := acts.start
    exact ⟨a, ⟨acts.won, by omega, h, leads, by rw [was.2, ← eq, acts.term]⟩, rfl⟩
  have role := leads.resolve_left was
  obtain ⟨was, quorum⟩ := ((h.keeps .majorityElects).2 role).resolve_left was
  refine ⟨⟨k, n, s.after.term, s.before.log⟩, ⟨?_, Nat.le_refl _, h, leads, rfl⟩, rfl⟩
  exact ⟨h.server, by simp [h.before, was.1], by simp [h.before, was.2], by simp [h.before],
    by simp [h.after, role], _, h.founders ▸ quorum, fun _ => h.hasVote (.inr was)⟩

/-- A leader is in the state that a step of its reign has left. -/
theorem reign_of_leads (h : r.Leads i n t) :
    ∃ k < i, ∃ a s, Acts r k a s ∧ a.leader = n ∧ a.term = t ∧ s.after = r.state i n := by
  obtain ⟨k, lt, s, does, eq⟩ := last_step (r := r) (i := i) (n := n) (by simp [h.1])
  obtain ⟨a, acts, leader⟩ := does.acts (.inr (eq ▸ h.1))
  exact ⟨k, lt, a, s, acts, leader, by rw [← acts.term, eq, h.2], eq⟩

/-- Within a reign the log, the commit index and the round only grow. -/
theorem Acts.grows (h : Acts r k a s) (lt : k < j) (term : (r.state j a.leader).term = a.term)
    (active : (r.state j a.leader).role ≠ .follower) :
    s.after.role = .leader ∧ (r.state j a.leader).role = .leader
      ∧ s.after.log <+: (r.state j a.leader).log ∧ s.after.commit ≤ (r.state j a.leader).commit
      ∧ s.after.round ≤ (r.state j a.leader).round := by
  have goes := (h.won.reached.mono (Nat.le_succ_of_le h.start)).continues lt term active
  rw [h.does.after] at goes
  have role : s.after.role = .leader := by
    have := goes.active; have := (h.does.leads h.leads).2.2
    cases role : s.after.role <;> simp_all only [ne_eq, not_true]
  exact ⟨role, goes.leader role⟩

/-- The same, from the end of one step of a reign to the beginning of a later one. -/
theorem Acts.before (h : Acts r k a s) (h' : Acts r j a s') (lt : k < j) :
    s.after.role = .leader ∧ s'.before.role = .leader ∧ s.after.log <+: s'.before.log
      ∧ s.after.commit ≤ s'.before.commit ∧ s.after.round ≤ s'.before.round :=
  h'.does.before ▸ h.grows lt (h'.does.before ▸ h'.term_before)
    (h'.does.before ▸ (h'.does.leads h'.leads).2.1)

theorem Acts.log_prefix (h : Acts r k a s) (h' : Acts r j a s') (le : k ≤ j) :
    s.after.log <+: s'.after.log := by
  rcases Nat.eq_or_lt_of_le le with rfl | lt
  · rw [← h.does.after, h'.does.after]; exact List.prefix_rfl
  · exact (h.before h' lt).2.2.1.trans (h'.does.appends h'.leads)

/-- A step of a reign is its first, or goes on where an earlier one ended. -/
theorem Acts.previous (h : Acts r k a s) :
    s.before.role = .candidate ∧ s.before.log = a.base
      ∨ ∃ j < k, ∃ s', Acts r j a s' ∧ s'.after = s.before := by
  rcases Nat.eq_or_lt_of_le h.start with rfl | lt
  · exact .inl (h.does.before ▸ ⟨h.won.candidate, h.won.base⟩)
  have term := h.does.before ▸ h.term_before
  have goes := (h.won.reached.mono (Nat.le_succ _)).continues lt term
    (h.does.before ▸ (h.does.leads h.leads).2.1)
  obtain ⟨j, lt, b, s', acts, leader, term, eq⟩ :=
    reign_of_leads ⟨(goes.leader h.won.leads).1, term⟩
  exact .inr ⟨j, lt, s', acts.won.eq_of_leader h.won leader term ▸ acts, eq.trans h.does.before⟩

theorem Acts.base_prefix (h : Acts r k a s) : a.base <+: s.before.log := by
  induction k using Nat.strongRecOn generalizing s with | _ k ih
  rcases h.previous with ⟨-, base⟩ | ⟨j, lt, s', acts, eq⟩
  · exact base ▸ List.prefix_rfl
  · exact eq ▸ (ih j lt acts).trans (acts.does.appends acts.leads)

/-- An offer comes from a step of a reign of its term. -/
theorem Sent.offer {o : Offer} (h : Sent r i ⟨n, t, .offer o⟩) :
    ∃ k < i, ∃ a s, Acts r k a s ∧ a.term = t ∧ o.log <+: s.after.log
      ∧ o.commit ≤ s.after.commit ∧ (s.after.role = .leader → o.round ≤ s.after.round) := by
  obtain ⟨k, lt, s, d, ⟨does, _, mem, -⟩, rfl, -⟩ := h.origin
  obtain ⟨leads, rest⟩ := does.keeps .leaderSendsItsLog _ mem
  obtain ⟨a, acts, -⟩ := does.acts leads
  exact ⟨k, lt, a, s, acts, acts.term.symm, rest⟩

end Raft.Proof
