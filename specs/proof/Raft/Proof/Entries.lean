import Raft.Proof.Elections

/-! # Where entries come from

Every entry in any log was appended in a reign of the entry's term. -/

namespace Raft.Proof

variable {r : Lawful} {i j k t u : Nat} {n : ServerId} {s : Step} {a b : Reign} {l x y : Log}

/-- Before time `i`, the leader has had `x` as a prefix of its log. -/
def Led (r : Lawful) (i : Nat) (a : Reign) (x : Log) : Prop :=
  ∃ k < i, ∃ s, Acts r k a s ∧ x <+: s.after.log

theorem Acts.led (h : Acts r k a s) (hx : x <+: s.after.log) : Led r (k + 1) a x :=
  ⟨k, Nat.lt_succ_self k, s, h, hx⟩

theorem Led.won (h : Led r i a x) : Won r a := have ⟨_, _, _, acts, _⟩ := h; acts.won

theorem Led.start (h : Led r i a x) : a.start < i :=
  have ⟨_, lt, _, acts, _⟩ := h; Nat.lt_of_le_of_lt acts.start lt

theorem Led.mono (h : Led r i a x) (le : i ≤ j) : Led r j a x :=
  h.imp fun _ h => ⟨Nat.lt_of_lt_of_le h.1 le, h.2⟩

theorem Led.prefix (h : Led r i a l) (hx : x <+: l) : Led r i a x :=
  have ⟨k, lt, s, acts, hl⟩ := h; ⟨k, lt, s, acts, hx.trans hl⟩

theorem Led.base (h : Led r i a x) : Led r i a a.base :=
  have ⟨k, lt, s, acts, _⟩ := h
  ⟨k, lt, s, acts, acts.base_prefix.trans (acts.does.appends acts.leads)⟩

/-- The logs of one reign do not conflict. -/
theorem Led.comparable (hx : Led r i a x) (hy : Led r j a y) : Comparable x y := by
  obtain ⟨k, -, s, acts, hx⟩ := hx
  obtain ⟨k', -, s', acts', hy⟩ := hy
  exact Comparable.mono ((Nat.le_total k k').imp (acts.log_prefix acts') (acts'.log_prefix acts))
    hx hy

theorem Sent.led {o : Offer} (h : Sent r i ⟨n, t, .offer o⟩) : ∃ a, Led r i a o.log ∧ a.term = t :=
  have ⟨k, lt, a, s, acts, term, log, _⟩ := h.offer
  ⟨a, ⟨k, lt, s, acts, log⟩, term⟩

theorem Acts.new_term (h : Acts r k a s) (hx : x <+: s.after.log) (new : ¬x <+: s.before.log) :
    lastTerm x = a.term := by
  obtain ⟨appends, terms⟩ := h.does.keeps .leaderOnlyAppends h.leads
  obtain ⟨x, e, rfl⟩ := exists_concat (x := x) fun h => new (h ▸ List.nil_prefix)
  obtain ⟨v, rfl⟩ := (concat_prefix_or hx appends).resolve_left new
  obtain ⟨w, eq⟩ := hx
  rw [lastTerm_concat, ← h.term]
  exact terms e (by simp [← eq])

/-- An entry of a leader's log was there at its election, or one of its steps appended it. -/
theorem Led.appended (h : Led r i a x) :
    x <+: a.base ∨ ∃ k < i, ∃ s, Acts r k a s ∧ x <+: s.after.log ∧ ¬x <+: s.before.log := by
  obtain ⟨k, early, s, acts, hx⟩ := h
  induction k using Nat.strongRecOn generalizing s with | _ k ih
  by_cases old : x <+: s.before.log
  case neg => exact .inr ⟨k, early, s, acts, hx, old⟩
  rcases acts.previous with ⟨-, base⟩ | ⟨j, lt, s', acts, eq⟩
  · exact .inl (base ▸ old)
  · exact ih j lt (by omega) s' acts (eq ▸ old)

/-- Each entry of `l` was appended before time `i`, in a reign of its term, which is at most `t`. -/
def Created (r : Lawful) (i t : Nat) (l : Log) : Prop :=
  ∀ x, x <+: l → x ≠ [] → ∃ a, Led r i a x ∧ a.term = lastTerm x ∧ a.term ≤ t

theorem Created.mono (h : Created r i t l) (time : i ≤ j) (term : t ≤ u) (hy : y <+: l) :
    Created r j u y := fun x hx ne =>
  (h x (hx.trans hy) ne).imp fun _ h => ⟨h.1.mono time, h.2.1, Nat.le_trans h.2.2 term⟩

theorem Created.lastTerm_le (h : Created r i t l) (hx : x <+: l) : lastTerm x ≤ t := by
  by_cases ne : x = []
  · simp [ne]
  · obtain ⟨a, -, _, _⟩ := h x hx ne; omega

/-- The invariant of the logs, in memory and on disk. -/
theorem created_disk {d : Stored} (mem : d ∈ disk r i n) : Created r i d.term d.log := by
  induction i using Nat.strongRecOn generalizing n d with | _ i ih
  cases i with
  | zero => simp_all [disk_zero, Created]
  | succ i =>
  rcases mem_disk_succ mem with old | ⟨s, does, rfl⟩
  · exact (ih i (by omega) old).mono (by omega) (Nat.le_refl _) List.prefix_rfl
  have old {x} (hx : x <+: s.before.log) : Created r (i + 1) s.after.term x :=
    (does.before ▸ ih i (by omega) state_mem_disk).mono (by omega) does.term_le hx
  by_cases leads : s.Leads
  · obtain ⟨a, acts, -⟩ := does.acts leads
    intro x hx ne
    by_cases h : x <+: s.before.log
    · exact old h x List.prefix_rfl ne
    · exact ⟨a, acts.led hx, (acts.new_term hx h).symm, Nat.le_of_eq acts.term.symm⟩
  rcases does.keeps .followerKeepsWhatAgrees leads with same | ⟨o, offer, -, taken | cut, -⟩
  · exact old (same ▸ List.prefix_rfl)
  · obtain ⟨l, sent⟩ := does.offer offer
    obtain ⟨k, lt, a, s', acts, term, log, -⟩ := sent.offer
    have := ih (k + 1) (by omega) (state_mem_disk (n := a.leader))
    rw [acts.does.after] at this
    exact this.mono (by omega) (Nat.le_of_eq (acts.term.trans term)) (taken.trans log)
  · exact old cut

theorem created_state (r : Lawful) (i n) : Created r i (r.state i n).term (r.state i n).log :=
  created_disk state_mem_disk

theorem Does.created (h : Does r i n s) : Created r (i + 1) s.after.term s.after.log :=
  h.after ▸ created_state r (i + 1) n

theorem Led.created (h : Led r i a l) : Created r i a.term l :=
  have ⟨_, lt, _, acts, hl⟩ := h
  acts.does.created.mono lt (Nat.le_of_eq acts.term) hl

theorem Won.created (h : Won r a) : Created r a.start a.term a.base :=
  h.term ▸ h.base ▸ created_state r a.start a.leader

/-- Each entry of `l` was appended in a reign of its term that is among `authors`. -/
def WrittenBy (r : Lawful) (authors : Reign → Prop) (l : Log) : Prop :=
  ∀ x, x <+: l → x ≠ [] → ∃ i a, Led r i a x ∧ a.term = lastTerm x ∧ authors a

theorem Created.writtenBy (h : Created r i t l) : WrittenBy r (·.start < i) l := fun x hx ne =>
  have ⟨a, led, term, _⟩ := h x hx ne
  ⟨i, a, led, term, led.start⟩

theorem WrittenBy.sorted {authors} (h : WrittenBy r authors l) : Sorted l := fun x y hx hy => by
  by_cases ne : y = []
  · simp_all
  · obtain ⟨_, a, led, term, -⟩ := h y hy ne
    exact term ▸ led.created.lastTerm_le hx

theorem Created.sorted (h : Created r i t l) : Sorted l := h.writtenBy.sorted

/-- A candidate has no entry of its own term. -/
theorem candidate_lastTerm (role : (r.state i n).role = .candidate) :
    lastTerm (r.state i n).log < (r.state i n).term := by
  induction i using Nat.strongRecOn with | _ i ih
  obtain ⟨k, lt, s, does, eq⟩ := last_step (r := r) (i := i) (n := n) (by simp [role])
  have := ih k lt
  have := (created_state r k n).lastTerm_le List.prefix_rfl
  have := (does.keeps .candidateShowsItsLog).1
  have := does.before
  grind only [Step.Was]

theorem Won.lastTerm_lt (h : Won r a) (hx : x <+: a.base) : lastTerm x < a.term :=
  Nat.lt_of_le_of_lt (h.created.sorted _ _ hx List.prefix_rfl)
    (h.term ▸ h.base ▸ candidate_lastTerm h.candidate)

theorem Won.ne_nil (h : Won r a) (own : lastTerm x = a.term) : x ≠ [] :=
  ne_nil_of_lastTerm (own ▸ h.lastTerm_lt List.nil_prefix)

/-- An entry of the leader's term comes after all that it had at its election. -/
theorem Led.base_prefix (h : Led r i a x) (own : a.term = lastTerm x) : a.base <+: x :=
  (h.base.comparable h).resolve_right fun hx => by have := h.won.lastTerm_lt hx; omega

/-- A leader's entries are its own, or come from reigns that started earlier. -/
theorem Led.writtenBy (h : Led r i a l) : WrittenBy r (fun b => b = a ∨ b.start < a.start) l := by
  intro x hx ne
  rcases (h.prefix hx).appended with old | ⟨k, -, s, acts, hx, new⟩
  · obtain ⟨b, led, term, -⟩ := h.won.created x old ne
    exact ⟨_, b, led, term, .inr led.start⟩
  · exact ⟨_, a, acts.led hx, (acts.new_term hx new).symm, .inl rfl⟩

end Raft.Proof
