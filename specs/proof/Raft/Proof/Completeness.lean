import Raft.Proof.Commits

/-! # One leader for a term, and leader completeness

The heart of the proof: any two reigns `Agree`. With changes of the configuration each half needs
the other, so both are proved at once, by induction on the times at which the two reigns start: on the
later one, then on their sum. The commits in question may happen at any time, even after the later
election. -/

namespace Raft.Proof

variable {r : Lawful} {i j t : Nat} {n : ServerId} {a b : Reign} {l x y : Log}

/-- Reign `a` is no rival of `b`, and if its term is higher it starts with all that `b` commits. -/
structure Agree (r : Lawful) (a b : Reign) : Prop where
  unique : a.term = b.term → a = b
  complete : b.term < a.term → ∀ {x l}, Commit r b x l → x <+: a.base

/-- No leader of the term of a commit, or a higher one, has a log that conflicts with it. -/
theorem Agree.comparable (h : Agree r a b) (commit : Commit r b x l) (led : Led r i a y)
    (le : b.term ≤ a.term) : Comparable x y := by
  rcases Nat.eq_or_lt_of_le le with same | lt
  · cases h.unique same.symm
    exact commit.led.elim fun _ h => (h.prefix commit.within).comparable led
  · exact (led.base.comparable led).mono (h.complete lt commit) List.prefix_rfl

/-- Reign `b` and each reign that starts before time `i` agree, both ways. -/
def AgreesUntil (r : Lawful) (b : Reign) (i : Nat) : Prop :=
  ∀ c, Won r c → c.start < i → Agree r c b ∧ Agree r b c

section
variable (agrees : AgreesUntil r b i) (commit : Commit r b x l)
include agrees commit

/-- Nothing that is chosen by time `i` conflicts with the commit. -/
theorem AgreesUntil.chosen (chosen : Chosen r i y) : Comparable x y := by
  rcases chosen with rfl | ⟨k, lt, c, s, l', acts, -, commit', hy⟩
  · exact .inr List.nil_prefix
  obtain ⟨cb, bc⟩ := agrees c acts.won (Nat.lt_of_le_of_lt acts.start lt)
  rcases Nat.le_total b.term c.term with le | le
  · exact cb.comparable commit (acts.led (hy.trans (List.take_prefix ..))) le
  · obtain ⟨_, led⟩ := commit.led
    exact (bc.comparable commit' led le).symm.mono commit.within hy

/-- A server that is counted for a commit before time `i`, or has left its term by then, did hold it.
Even an acknowledgement of entries that it only knew as committed is true: they cannot conflict. -/
theorem AgreesUntil.held (unique : UniqueUntil r i) (counts : Counts r j n b.term x)
    (past : j < i ∨ ∃ t, Reached r i n t ∧ b.term < t) :
    ∃ d, Durable r j n d ∧ d.term = b.term ∧ x <+: d.log := by
  rcases counts with held | ⟨index, round, sent, long⟩
  · exact held
  obtain ⟨k, _, s, d, _, o, does, term, offer, -, durable, same, stored, le, why⟩ := sent.ack
  have early : k + 1 < i := Nat.lt_of_not_le fun le => by
    obtain ⟨t, left, _⟩ := past.resolve_left (by omega)
    have := does.after ▸ left _ le; omega
  have led {c y} (led : Led r (k + 1) c y) (term : c.term = b.term) : Comparable x y :=
    (agrees c led.won (Nat.lt_trans led.start early)).1.comparable commit led (by omega)
  refine ⟨d, durable, same, .trans (Comparable.prefix ?_ (by simp; omega)) stored⟩
  rcases why with offered | committed | own
  · obtain ⟨c, h, term⟩ := offer.led
    exact led ((h.prefix offered).mono (by omega)) term
  · have settled := (unique.mono (Nat.le_of_lt early)).settled n
    exact agrees.chosen commit <| (does.after ▸ settled.committed).mono (by omega)
      (List.take_prefix_take_left committed)
  · obtain ⟨c, h, term, -⟩ := does.created _ (List.take_prefix ..) (commit.won.ne_nil own)
    exact led h (term.trans own)

/-- No offer up to time `i` takes a commit away from a server that held it. -/
theorem AgreesUntil.kept {d d' : Stored} (follows : Follows r i d d') (term : d.term = b.term)
    (held : x <+: d.log) : x <+: d'.log :=
  (follows.log x held).resolve_right fun ⟨_, _, _, sent, _, conflict⟩ =>
    have ⟨c, led, _⟩ := sent.led
    conflict ((agrees c led.won led.start).1.comparable commit led (by omega))

/-- A log that is as up-to-date as a commit has it. -/
theorem AgreesUntil.upToDate (created : Created r i t y) (fresh : UpToDate y x) : x <+: y := by
  have own := commit.own
  have pos : 0 < b.term := commit.won.lastTerm_lt List.nil_prefix
  obtain ⟨c, led, term, -⟩ :=
    created y List.prefix_rfl (ne_nil_of_lastTerm (by unfold UpToDate at fresh; omega))
  have agree := (agrees c led.won led.start).1
  rcases fresh with lt | ⟨same, le⟩
  · exact (agree.complete (by omega) commit).trans (led.base_prefix term)
  · exact (agree.comparable commit led (by omega)).prefix le

end

/-- Section 5.4.3: a server that is counted for a commit votes only for candidates that have it. -/
theorem voter_has (won : Won r a) (agrees : AgreesUntil r b a.start) (commit : Commit r b x l)
    (unique : UniqueUntil r a.start) (lt : b.term < a.term) (counts : Counts r j n b.term x)
    (elects : Elects r a.start n a.leader a.term a.base) : x <+: a.base := by
  obtain ⟨d, durable, term, held⟩ := agrees.held commit unique counts (.inr ⟨_, elects.reached, lt⟩)
  obtain ⟨d', k, durable', term', -, follows, fresh⟩ := elects.voter
  have first := (durable.total durable').resolve_right fun h => by have := h.term; omega
  have kept := agrees.kept commit (first.trans follows) term held
  have := kept.length_le
  have := (created_state r k n).sorted _ _ kept List.prefix_rfl
  exact agrees.upToDate commit won.created (by unfold UpToDate at fresh ⊢; omega)

/-- The induction hypothesis: two reigns agree if the later one starts before `latest`, or starts
then and the two start earlier in sum. -/
def AgreeBelow (r : Lawful) (latest sum : Nat) : Prop :=
  ∀ a b, Won r a → Won r b →
    max a.start b.start < latest ∨ max a.start b.start = latest ∧ a.start + b.start < sum →
    Agree r a b

/-- All pairs of reigns that come before `a` and `b` in the induction agree. -/
abbrev AgreeBefore (r : Lawful) (a b : Reign) : Prop :=
  AgreeBelow r (max a.start b.start) (a.start + b.start)

/-- Take the commit with the shortest log that the winner lacks. Then the two logs know of each
other's changes, so one of the electors was counted for the commit. -/
theorem complete_step (ih : AgreeBefore r a b) (ha : Won r a)
    (lt : b.term < a.term) (commit : Commit r b x l) : x <+: a.base := by
  induction length : l.length using Nat.strongRecOn generalizing x l with | _ _ shorter
  refine Classical.byContradiction fun lacks => lacks ?_
  have hb := commit.won
  have agrees : AgreesUntil r b a.start := fun c hc _ =>
    ⟨ih c b hc hb (by omega), ih b c hb hc (by omega)⟩
  obtain ⟨i, led⟩ := commit.led
  have ours : HasCommits r (·.start < a.start) a.base l := by
    intro c y z early commit' hz _
    have hy := commit'.within.trans hz
    rcases Nat.lt_or_ge b.term c.term with higher | le
    · have := commit'.led.elim fun _ h => (h.prefix commit'.within).base_prefix commit'.own.symm
      have has := (agrees c commit'.won early).1.complete higher commit
      exact (lacks ((has.trans this).trans hy)).elim
    · have := (agrees c commit'.won early).2.comparable commit' (led.prefix commit.within) le
      exact (this.resolve_right fun h => lacks (h.trans hy)).trans commit.within
  have theirs : HasCommits r (fun c => c = b ∨ c.start < b.start) l a.base := by
    rintro c y z (rfl | early) commit' hz short
    · exact shorter _ (length ▸ short) commit' rfl
    · have := commit'.own ▸ led.created.lastTerm_le (commit'.within.trans hz)
      exact (ih a c ha commit'.won (by omega)).complete (by omega) commit'
  have overlap := quorums_meet ha.created.writtenBy led.writtenBy ours theirs
    fun c d hc hd _ author => (ih c d hc hd (by rcases author with rfl | _ <;> omega)).unique
  obtain ⟨p, electors, elects⟩ := ha.quorum
  obtain ⟨_, q, holders, counts⟩ := commit.quorum
  obtain ⟨n, hp, hq⟩ := overlap p q electors holders
  have unique : UniqueUntil r a.start := fun c d hc hd _ _ => (ih c d hc hd (by omega)).unique
  exact voter_has ha agrees commit unique lt (counts n hq) (elects n hp)

/-- Two winners of a term have each other's commits, so they have an elector in common. -/
theorem unique_step (ih : AgreeBefore r a b) (ha : Won r a) (hb : Won r b)
    (same : a.term = b.term) : a = b := by
  have has {a b} (ih : AgreeBefore r a b) (ha : Won r a) (hb : Won r b)
      (same : a.term = b.term) : HasCommits r (·.start < a.start) a.base b.base := by
    intro c y z early commit hz _
    have := commit.own ▸ ha.lastTerm_lt (commit.within.trans hz)
    exact (ih b c hb commit.won (by omega)).complete (by omega) commit
  have overlap := quorums_meet ha.created.writtenBy hb.created.writtenBy (has ih ha hb same)
    (has (fun c d hc hd _ => ih c d hc hd (by omega)) hb ha same.symm)
    fun c d hc hd _ _ => (ih c d hc hd (by omega)).unique
  obtain ⟨p, electors, elects⟩ := ha.quorum
  obtain ⟨q, electors', elects'⟩ := hb.quorum
  obtain ⟨n, hp, hq⟩ := overlap p q electors electors'
  exact ha.eq_of_leader hb ((elects n hp).unique (same ▸ elects' n hq)) same

/-- Election safety and leader completeness, for reigns. -/
theorem agree (ha : Won r a) (hb : Won r b) : Agree r a b := by
  induction latest : max a.start b.start using Nat.strongRecOn generalizing a b with | _ _ earlier
  induction sum : a.start + b.start using Nat.strongRecOn generalizing a b with | _ _ smaller
  have ih : AgreeBefore r a b := fun c d hc hd before => before.elim
    (fun lt => earlier _ (latest ▸ lt) hc hd rfl)
    fun ⟨same, lt⟩ => smaller _ (sum ▸ lt) hc hd (same.trans latest) rfl
  exact ⟨unique_step ih ha hb, fun lt _ _ => complete_step ih ha lt⟩

theorem uniqueUntil (r : Lawful) (i : Nat) : UniqueUntil r i :=
  fun _ _ ha hb _ _ => (agree ha hb).unique

theorem settled (r : Lawful) (i : Nat) (n : ServerId) : Settled r i n := (uniqueUntil r i).settled n

/-- Chosen logs never conflict. -/
theorem Chosen.comparable {j} (hx : Chosen r i x) (hy : Chosen r j y) : Comparable x y := by
  rcases hx with rfl | ⟨_, -, b, s, l, acts, -, commit, hx⟩
  · exact .inl List.nil_prefix
  have agrees : AgreesUntil r b j := fun c hc _ => ⟨agree hc acts.won, agree acts.won hc⟩
  exact (agrees.chosen commit hy).mono hx List.prefix_rfl

end Raft.Proof
