import Raft.Proof.Completeness

/-! # Reads

Section 8. When a read arrives that is later served, no leader of a higher term has been elected
yet. So the leader's commit index covers all that is chosen. -/

namespace Raft.Proof

variable {r : Lawful} {i j k : Nat} {n : ServerId} {s s' : Step} {a b : Reign} {l x : Log}
  {read : Read}

/-- The read arrived in the step `s` of the reign. The leader had committed an entry of its term,
and the read waits for that commit index and for a round that had not been sent. -/
structure Arrives (r : Lawful) (a : Reign) (read : Read) (s : Step) : Prop where
  acts : Acts r read.id a s
  own : lastTerm s.before.committed = a.term
  index : s.before.commit ≤ read.index
  round : s.before.round < read.round

/-- Every read that waits has arrived in the same reign. -/
theorem Acts.due (h : Acts r k a s) (mem : read ∈ s.dueReads) :
    read.id ≤ k ∧ ∃ s', Arrives r a read s' := by
  induction k using Nat.strongRecOn generalizing s read with | _ k ih
  unfold Step.dueReads at mem
  split at mem
  case isFalse => cases mem
  rename_i was
  rcases List.mem_append.1 mem with old | new
  · obtain ⟨j, lt, s', acts, eq⟩ := h.previous.resolve_left (by simp [was.1])
    obtain ⟨due, mem, id, _, _⟩ :=
      (acts.does.keeps .readNotesCommit (eq ▸ was.1)).2 read (eq ▸ old)
    obtain ⟨_, s', acts, own, _, _⟩ := ih j lt acts mem
    exact ⟨by omega, s', id ▸ acts, own, by omega, by omega⟩
  split at new
  case h_2 => cases new
  rename_i id input
  cases h.does.reads id input
  obtain ⟨own, rfl⟩ : lastTerm s.before.committed = s.before.term ∧ read = _ := by simpa using new
  exact ⟨Nat.le_refl _, s, h, own.trans h.term_before, Nat.le_refl _, Nat.lt_succ_self _⟩

/-- A server that confirms the round of a read had not left the term when the read arrived. -/
theorem Arrives.confirmed {t} (h : Arrives r a read s) (serves : Acts r j a s')
    (confirms : s'.confirms read.round n) (reached : Reached r read.id n t) : t ≤ a.term := by
  simp only [Step.confirms, Bool.or_eq_true, Bool.and_eq_true, decide_eq_true_eq, List.any_eq_true,
    serves.does.self] at confirms
  rcases confirms with rfl | ⟨p, mem, rfl, _⟩
  · exact h.acts.term_before ▸ h.acts.does.before ▸ reached _ (Nat.le_refl _)
  have := h.round
  obtain ⟨_, _, sent, _⟩ := (serves.does.acks mem).round.resolve_left (by omega)
  obtain ⟨k, -, acking, -, _, o, does, term, offer, _, -⟩ := (serves.term ▸ sent).ack
  obtain ⟨k', _, b, offering, acts, same, -, -, round⟩ := offer.offer
  cases (agree acts.won h.acts.won).unique same
  have late : ¬k' < read.id := fun lt => by
    obtain ⟨role, -, -, -, _⟩ := acts.before h.acts lt
    have := round role
    omega
  exact term ▸ does.after ▸ reached (k + 1) (by omega)

/-- Take the first leader of a higher term, if one was elected before the read arrived. One of its
electors would have confirmed the read. -/
theorem Arrives.no_successor (h : Arrives r a read s) (serves : Acts r j a s') (le : read.id ≤ j)
    (quorum : s'.ByQuorum (s'.confirms read.round)) (hb : Won r b) (early : b.start < read.id) :
    b.term ≤ a.term := by
  induction start : b.start using Nat.strongRecOn generalizing b with | _ _ ih
  refine Nat.le_of_not_lt fun higher => ?_
  obtain ⟨l, ge, hl, confirmers⟩ := serves.does.byQuorum serves.leads quorum
  have led := serves.led hl
  have theirs : HasCommits r (·.start < b.start) b.base l := by
    intro c y z first commit hz _
    have term := ih _ (start ▸ first) commit.won (by omega) rfl
    rcases Nat.eq_or_lt_of_le term with same | lt
    case inr =>
      exact (((agree serves.won commit.won).complete lt commit).trans serves.base_prefix).trans ge
    obtain ⟨d, ⟨k, _, _, acts, hy⟩, term, -⟩ :=
      hb.created y (commit.within.trans hz) (commit.won.ne_nil commit.own)
    cases (agree acts.won serves.won).unique (by rw [term, commit.own, same])
    exact (hy.trans (acts.before serves (by omega)).2.2.1).trans ge
  have ours : HasCommits r (fun c => c = a ∨ c.start < a.start) l b.base := by
    intro c y z _ commit hz _
    have := commit.own ▸ led.created.lastTerm_le (commit.within.trans hz)
    exact (agree hb commit.won).complete (by omega) commit
  have overlap := quorums_meet hb.created.writtenBy led.writtenBy theirs ours
    fun c d hc hd _ _ => (agree hc hd).unique
  obtain ⟨p, electors, elects⟩ := hb.quorum
  obtain ⟨n, hp, hq⟩ := overlap p _ electors confirmers
  have := h.confirmed serves hq ((elects n hp).reached.mono (by omega))
  omega

/-- The index of a confirmed read covers all that was chosen when it arrived. -/
theorem Arrives.covers (h : Arrives r a read s) (serves : Acts r j a s') (le : read.id ≤ j)
    (quorum : s'.ByQuorum (s'.confirms read.round)) (chosen : Chosen r read.id x) :
    x.length ≤ read.index := by
  rcases chosen with rfl | ⟨k, lt, b, step, l, acts, -, commit, hx⟩
  · exact Nat.zero_le _
  have term := h.no_successor serves le quorum acts.won (Nat.lt_of_le_of_lt acts.start lt)
  refine Nat.le_trans ?_ h.index
  rcases Nat.eq_or_lt_of_le term with same | lower
  · cases (agree acts.won serves.won).unique same
    exact Nat.le_trans (List.prefix_take_iff.1 hx).2 (acts.before h.acts lt).2.2.2.1
  · have base := (agree serves.won acts.won).complete lower commit
    have led := h.acts.led (x := s.before.committed)
      ((List.take_prefix ..).trans (h.acts.does.appends h.acts.leads))
    exact (List.prefix_take_iff.1 ((hx.trans base).trans (led.base_prefix h.own.symm))).2

/-- The same, for any read that a step may serve. -/
theorem Does.covers (does : Does r j n s) (due : read ∈ s.dueReads)
    (quorum : s.ByQuorum (s.confirms read.round)) :
    read.id ≤ j ∧ ∀ x, Chosen r read.id x → x.length ≤ read.index := by
  obtain ⟨a, acts, -⟩ := does.acts <| .inl <| Classical.byContradiction fun h => by
    rw [Step.Was] at h
    rw [Step.dueReads, if_neg h] at due
    cases due
  obtain ⟨le, s, arrives⟩ := acts.due due
  exact ⟨le, fun _ => arrives.covers acts le quorum⟩

/-- A state machine has each chosen log that is not longer than what it has applied. -/
theorem Chosen.applied (chosen : Chosen r i x) (short : x.length ≤ (host r j n).lastApplied) :
    x <+: r.applied j n :=
  have comparable := chosen.comparable (settled r j n).machine
  List.prefix_take_iff.2 ⟨comparable.prefix (Nat.le_trans short applied_le), short⟩

/-- A served read sees all that was chosen when it arrived. -/
theorem served {input reaction} (event : r.event j = .step input reaction)
    (mem : i ∈ reaction.serves) : i ≤ j ∧ ∀ x, Chosen r i x → x <+: r.applied j (r.server j) := by
  have does := does_of_event event
  obtain ⟨read, due, rfl, applied, quorum⟩ := (does.keeps .readWaitsForMajority).2 i mem
  exact (does.covers due quorum).imp_right fun covers x chosen =>
    chosen.applied (Nat.le_trans (covers x chosen) applied)

end Raft.Proof
