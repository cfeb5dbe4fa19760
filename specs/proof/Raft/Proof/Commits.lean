import Raft.Proof.Entries

/-! # Commits

All that a server takes for committed goes back to a leader that counted a quorum, and so does
every change to a configuration that does not refine the former one. Nothing here says yet that the
leader was right. -/

namespace Raft.Proof

variable {r : Lawful} {i j k t : Nat} {n : ServerId} {s : Step} {a : Reign} {l x y : Log}

/-- By time `i`, a leader of term `t` may count `n` as having `x`: it is durable there in that term,
or `n` has acknowledged so many entries. -/
def Counts (r : Lawful) (i : Nat) (n : ServerId) (t : Nat) (x : Log) : Prop :=
  (∃ d, Durable r i n d ∧ d.term = t ∧ x <+: d.log)
    ∨ ∃ index round, Sent r i ⟨n, t, .ack index round⟩ ∧ x.length ≤ index

/-- By time `i`, a leader of term `t` may count a quorum of the latest configuration in `l`. -/
def Counted (r : Lawful) (i t : Nat) (x l : Log) : Prop :=
  ∃ q, (latestConfig r.founders l).Quorum q ∧ ∀ n, q n → Counts r i n t x

theorem Counted.mono (h : Counted r i t x l) (le : i ≤ j) : Counted r j t x l :=
  have ⟨q, quorum, counts⟩ := h
  ⟨q, quorum, fun n mem => (counts n mem).imp (fun ⟨d, durable, h⟩ => ⟨d, durable.mono le, h⟩)
    fun ⟨index, round, sent, h⟩ => ⟨index, round, sent.mono le, h⟩⟩

/-- At some time the leader commits `x`, which ends in an entry of its own term. Its log then is
`l`, and it counts a quorum of the latest configuration in `l`. -/
structure Commit (r : Lawful) (a : Reign) (x l : Log) : Prop where
  led : ∃ i, Led r i a l
  within : x <+: l
  own : lastTerm x = a.term
  quorum : ∃ i, Counted r i a.term x l

/-- The quorum of the commit is complete by time `i`. -/
def CommitBy (r : Lawful) (i : Nat) (a : Reign) (x l : Log) : Prop :=
  Commit r a x l ∧ Counted r i a.term x l

theorem CommitBy.mono (h : CommitBy r i a x l) (le : i ≤ j) : CommitBy r j a x l :=
  ⟨h.1, h.2.mono le⟩

theorem Commit.won (h : Commit r a x l) : Won r a := h.led.elim fun _ => Led.won

/-- An own entry that a quorum holds is a commit, even if the commit index passes over it. -/
theorem Acts.commit {index : Nat} (h : Acts r k a s) (own : s.OwnEntry index)
    (ge : s.before.log <+: l) (le : l <+: s.after.log)
    (quorum : (latestConfig r.founders l).Quorum (s.holds index)) :
    CommitBy r k a (s.before.log.take index) l := by
  have term := own.2.trans h.term_before
  suffices counted : Counted r k a.term (s.before.log.take index) l from
    ⟨⟨⟨_, h.led le⟩, (List.take_prefix ..).trans ge, term, k, counted⟩, counted⟩
  refine ⟨_, quorum, fun n holds => ?_⟩
  simp only [Step.holds, Bool.or_eq_true, Bool.and_eq_true, decide_eq_true_eq, List.any_eq_true,
    List.all_eq_true, h.does.self] at holds
  rcases holds with ⟨p, mem, rfl, le⟩ | ⟨rfl, stored⟩
  · rcases (h.does.acks mem).index with zero | ⟨acked, round, sent, _⟩
    · exact (h.won.ne_nil term (by simp [show index = 0 by omega])).elim
    · exact .inr ⟨acked, round, h.term ▸ sent, by simp; omega⟩
  · obtain ⟨d, mem, durable⟩ := exists_durable r k a.leader
    have stored := stored d (h.does.diskBefore ▸ mem)
    have ge := (created_disk mem).lastTerm_le stored
    have le := h.does.before ▸ (follows_state mem).term
    exact .inl ⟨d, durable, by have := h.term_before; omega, stored⟩

/-- A leader that raises its commit index makes a commit. -/
theorem Acts.raises (h : Acts r k a s) (lt : s.before.commit < s.after.commit) :
    s.after.commit ≤ s.after.log.length
      ∧ ∃ l, l <+: s.after.log ∧ CommitBy r k a s.after.committed l := by
  have own := h.does.keeps .commitInOwnTerm h.leads lt
  have appends := h.does.appends h.leads
  obtain ⟨-, quorum⟩ := ((h.does.keeps .majorityCommits).2 h.leads).resolve_left (by omega)
  obtain ⟨l, ge, le, quorum⟩ := h.does.byQuorum h.leads quorum
  rw [State.committed, take_eq_of_prefix appends own.1]
  exact ⟨Nat.le_trans own.1 appends.length_le, l, le, h.commit own ge le quorum⟩

/-- It led before that step: the log with which it was elected has no entry of its term. -/
theorem Acts.commits {x : Log} (h : Acts r k a s) (lt : s.before.commit < s.after.commit)
    (hx : x <+: s.after.committed) : r.Commits k a.leader a.term x := by
  rw [Run.Commits, Run.Leads, h.does.before, h.does.after]
  refine ⟨⟨?_, h.term_before⟩, h.term, lt, hx⟩
  rcases h.previous with ⟨-, base⟩ | ⟨j, earlier, s', acts, -⟩
  · have own := (h.does.keeps .commitInOwnTerm h.leads lt).2.trans h.term_before
    exact absurd own (Nat.ne_of_lt (h.won.lastTerm_lt (base ▸ List.take_prefix ..)))
  · exact (acts.before h earlier).2.1

/-- A leader has committed `x`, or more, before time `i`. -/
def Chosen (r : Lawful) (i : Nat) (x : Log) : Prop :=
  x = [] ∨ ∃ k < i, ∃ a s l, Acts r k a s ∧ s.before.commit < s.after.commit
    ∧ Commit r a s.after.committed l ∧ x <+: s.after.committed

theorem Chosen.mono (h : Chosen r i y) (le : i ≤ j) (hx : x <+: y) : Chosen r j x := by
  rcases h with rfl | ⟨k, lt, a, s, l, acts, raised, commit, hy⟩
  · exact .inl (List.prefix_nil.1 hx)
  · exact .inr ⟨k, by omega, a, s, l, acts, raised, commit, hx.trans hy⟩

/-- No step takes a committed entry out of the log. -/
theorem Does.keeps_committed (h : Does r i n s) (le : s.before.commit ≤ s.before.log.length)
    (same : s.after.commit = s.before.commit) :
    s.after.commit ≤ s.after.log.length ∧ s.after.committed = s.before.committed := by
  have kept : s.before.committed <+: s.after.log := by
    by_cases leads : s.Leads
    · exact (List.take_prefix ..).trans (h.appends leads)
    rcases h.keeps .followerKeepsWhatAgrees leads with same | ⟨_, -, -, -, -, kept⟩
    · exact same ▸ List.take_prefix ..
    · exact kept
  have length : s.before.committed.length = s.after.commit := by simp [State.committed]; omega
  exact ⟨length ▸ kept.length_le, by rw [List.prefix_iff_eq_take.1 kept, length]; rfl⟩

theorem Does.commit_within (h : Does r i n s) (le : s.before.commit ≤ s.before.log.length) :
    s.after.commit ≤ s.after.log.length := by
  rcases Nat.eq_or_lt_of_le h.commit_le with same | lt
  · exact (h.keeps_committed le same.symm).1
  by_cases leads : s.Leads
  · obtain ⟨a, acts, -⟩ := h.acts leads
    exact (acts.raises lt).1
  · exact ((h.keeps .followerLearnsCommit leads).resolve_left (by omega)).2.1

/-- The commit index and the snapshots of a server are within their logs. -/
theorem commit_within (r : Lawful) (i : Nat) (n : ServerId) :
    (r.state i n).commit ≤ (r.state i n).log.length
      ∧ ∀ d ∈ disk r i n, d.snapshot ≤ d.log.length := by
  induction i with
  | zero => simp [state_zero, disk_zero]
  | succ i ih =>
  have step {s} (does : Does r i n s) := does.commit_within (does.before ▸ ih.1)
  refine ⟨?_, fun d mem => ?_⟩
  · cases change r i n with
    | quiet state => exact state ▸ ih.1
    | step s does => exact does.after ▸ step does
    | crash left _ mem state => rw [state]; exact ih.2 left mem
  · rcases mem_disk_succ mem with mem | ⟨s, does, rfl⟩
    · exact ih.2 d mem
    · exact Nat.le_trans (does.keeps .snapshotIsCommitted) (step does)

/-- Election safety, for the reigns that start before time `i`. -/
def UniqueUntil (r : Lawful) (i : Nat) : Prop :=
  ∀ a b, Won r a → Won r b → a.start < i → b.start < i → a.term = b.term → a = b

theorem UniqueUntil.mono (h : UniqueUntil r j) (le : i ≤ j) : UniqueUntil r i :=
  fun a b ha hb _ _ => h a b ha hb (by omega) (by omega)

/-- The committed entries of a server, its state machine and its snapshots are chosen. -/
structure Settled (r : Lawful) (i : Nat) (n : ServerId) : Prop where
  committed : Chosen r i (r.state i n).committed
  machine : Chosen r i (r.state i n).machine
  snapshots : ∀ d ∈ disk r i n, Chosen r i (d.log.take d.snapshot)

/-- A follower may commit beyond an offer only because its term has one leader: the leader that
sent the offer also created the follower's last entry. -/
theorem Does.chosen (h : Does r i n s) (unique : UniqueUntil r (i + 1))
    (ih : ∀ k ≤ i, ∀ n, Settled r k n) : Chosen r (i + 1) s.after.committed := by
  obtain ⟨committed, machine, -⟩ := ih i (Nat.le_refl i) n
  rw [h.before] at committed machine
  rcases Nat.eq_or_lt_of_le h.commit_le with same | lt
  · obtain ⟨-, eq⟩ := h.keeps_committed (h.before ▸ (Proof.commit_within r i n).1) same.symm
    exact committed.mono (by omega) (eq ▸ List.prefix_rfl)
  by_cases leads : s.Leads
  · obtain ⟨a, acts, -⟩ := h.acts leads
    obtain ⟨-, l, -, commit, -⟩ := acts.raises lt
    exact .inr ⟨i, by omega, a, s, l, acts, lt, commit, List.prefix_rfl⟩
  obtain ⟨-, -, applied | ⟨o, offer, why⟩⟩ :=
    (h.keeps .followerLearnsCommit leads).resolve_left (by omega)
  · exact machine.mono (by omega) applied
  obtain ⟨l, sent⟩ := h.offer offer
  obtain ⟨k, lt, a, s', acts, term, log, commit, -⟩ := sent.offer
  refine (ih (k + 1) lt a.leader).committed.mono (by omega) ?_
  rw [acts.does.after]
  rcases why with told | ⟨le, own⟩
  · exact told.trans (List.prefix_take_iff.2 ⟨(List.take_prefix ..).trans log, by simp; omega⟩)
  obtain ⟨b, led, same, -⟩ := h.created _ List.prefix_rfl (acts.won.ne_nil (own.trans term.symm))
  cases unique b a led.won acts.won led.start (by have := acts.start; omega) (by omega)
  have within := acts.does.after ▸ (Proof.commit_within r (k + 1) a.leader).1
  refine Comparable.prefix ?_ (by simp [State.committed]; omega)
  exact (led.comparable (acts.led List.prefix_rfl)).mono (List.take_prefix ..) (List.take_prefix ..)

/-- The invariant of the commit index, the state machine and the snapshots. -/
theorem UniqueUntil.settled (unique : UniqueUntil r i) (n : ServerId) : Settled r i n := by
  induction i using Nat.strongRecOn generalizing n with | _ i ih
  cases i with
  | zero => constructor <;> simp [state_zero, disk_zero, Chosen, State.committed]
  | succ i =>
  have ih (k) (le : k ≤ i) := ih k (by omega) (unique.mono (by omega))
  have later {x} (h : Chosen r i x) := h.mono (Nat.le_succ i) List.prefix_rfl
  have step {s} (does : Does r i n s) := does.chosen unique ih
  obtain ⟨committed, machine, old⟩ := ih i (by omega) n
  have snapshots (d) (mem : d ∈ disk r (i + 1) n) : Chosen r (i + 1) (d.log.take d.snapshot) := by
    rcases mem_disk_succ mem with mem | ⟨s, does, rfl⟩
    · exact later (old d mem)
    have le : s.after.snapshot ≤ s.after.commit := does.keeps .snapshotIsCommitted
    exact (step does).mono (by omega) (List.take_prefix_take_left le)
  cases change r i n with
  | quiet state => exact ⟨state ▸ later committed, state ▸ later machine, snapshots⟩
  | step s does =>
    refine ⟨?_, ?_, snapshots⟩ <;> rw [does.after]
    · exact step does
    rcases does.keeps .appliesWhatIsCommitted with same | ⟨-, within⟩
    · exact same ▸ does.before ▸ later machine
    · exact (step does).mono (by omega) within
  | crash left _ mem state _ survived =>
    refine ⟨?_, ?_, snapshots⟩ <;> rw [state]
    · exact later (old left mem)
    rcases survived with rfl | within
    · exact later (old left mem)
    · exact machine.mono (by omega) within

/-- A leader's commit index is within the log that it was elected with, or its own commit. -/
theorem Acts.committed (h : Acts r k a s) :
    s.before.commit ≤ a.base.length
      ∨ ∃ l, l <+: s.before.log ∧ CommitBy r k a s.before.committed l := by
  induction k using Nat.strongRecOn generalizing s with | _ k ih
  rcases h.previous with ⟨-, base⟩ | ⟨j, lt, s', acts, eq⟩
  · exact .inl (base ▸ h.does.before ▸ (commit_within r k a.leader).1)
  rw [← eq]
  rcases Nat.eq_or_lt_of_le acts.does.commit_le with same | lt
  case inr => exact .inr ((acts.raises lt).2.imp fun _ => .imp_right (·.mono (by omega)))
  rw [(acts.does.keeps_committed (acts.does.before ▸ (commit_within r j _).1) same.symm).2, ← same]
  exact (ih j lt acts).imp_right fun ⟨l, le, commit⟩ =>
    ⟨l, le.trans (acts.does.appends acts.leads), commit.mono (by omega)⟩

/-- Section 6: a configuration refines the former one. Or it overlaps that one, which its leader has
committed, with an entry of its own term, while its log was still shorter. -/
theorem Led.enabled {e : Entry} {c : Config} (h : Led r i a (x ++ [e])) (own : a.term = e.term)
    (config : e.config = some c) : c.Refines (latestConfig r.founders x)
      ∨ (latestConfig r.founders x).Overlaps c
        ∧ ∃ y l, CommitBy r i a y l ∧ l <+: x ∧ configs y = configs x := by
  obtain ⟨k, early, s, acts, hx, new⟩ := h.appended.resolve_left fun old => by
    simpa [own] using h.won.lastTerm_lt old
  have ge := (concat_prefix_or hx (acts.does.appends acts.leads)).resolve_left new
  have ⟨v, hv⟩ := ge
  obtain ⟨w, hw⟩ := hx
  have added : configs (s.after.log.drop s.before.log.length) = configs v ++ c :: configs w := by
    simp [← hw, ← hv, configs, config]
  obtain ⟨single, allowed⟩ := acts.does.keeps .changeAfterCommit acts.leads c (by simp [added])
  have former : configs x = configs s.before.log := by
    have : configs v = [] := by
      have := congrArg List.length (added.symm.trans single)
      simp at this; exact List.eq_nil_of_length_eq_zero (by omega)
    simp [← hv, this]
  rw [Step.config, acts.does.founders] at allowed
  rw [latestConfig_congr former, former]
  refine allowed.imp_right fun ⟨overlap, index, _, entry, last, how⟩ => ⟨overlap, ?_⟩
  have upTo : configs s.before.log = configs (s.before.log.take index) := by
    conv => lhs; rw [← List.take_append_drop index s.before.log, configs_append, last]
    exact List.append_nil _
  rcases how with le | quorum
  case inr =>
    have commit := acts.commit entry List.prefix_rfl (acts.does.appends acts.leads) quorum
    exact ⟨_, _, commit.mono (Nat.le_of_lt early), ge, upTo.symm⟩
  rcases acts.committed with old | ⟨l, hl, commit⟩
  · have := h.won.lastTerm_lt (x := s.before.log.take index) <|
      List.prefix_of_prefix_length_le (List.take_prefix ..) acts.base_prefix (by simp; omega)
    have := entry.2.trans acts.term_before
    omega
  · exact ⟨_, l, commit.mono (Nat.le_of_lt early), hl.trans ge,
      (configs_between (List.take_prefix_take_left le) (List.take_prefix ..) upTo).trans upTo.symm⟩

/-- `l'` has each commit that one of `authors` made with a proper prefix of `l` as its log. -/
def HasCommits (r : Lawful) (authors : Reign → Prop) (l l' : Log) : Prop :=
  ∀ a y z, authors a → Commit r a y z → z <+: l → z.length < l.length → y <+: l'

theorem WrittenBy.changesKnown {authors l'} (h : WrittenBy r authors l)
    (has : HasCommits r authors l l') : ChangesKnown r.founders l l' := by
  intro x e c hx config
  obtain ⟨i, a, led, own, author⟩ := h _ hx (by simp)
  rw [lastTerm_concat] at own
  refine (led.enabled own config).imp_right fun ⟨overlap, y, z, ⟨commit, _⟩, hz, former⟩ => ?_
  refine ⟨overlap, y, commit.within.trans hz, ?_, commit.own.trans own, former⟩
  refine has a y z author commit (hz.trans ((List.prefix_append ..).trans hx)) ?_
  have := hz.length_le; have := hx.length_le
  simp at this; omega

/-- Quorums of two logs meet, if each log has the commits that enabled the other's changes, and
their authors are not rivals for a term. -/
theorem quorums_meet {A B l'} (h : WrittenBy r A l) (h' : WrittenBy r B l')
    (has : HasCommits r A l l') (has' : HasCommits r B l' l)
    (unique : ∀ a b, Won r a → Won r b → A a → B b → a.term = b.term → a = b) :
    (latestConfig r.founders l).Overlaps (latestConfig r.founders l') := by
  refine overlaps_latest (h.changesKnown has) (h'.changesKnown has') h.sorted h'.sorted ?_
  intro x y hx hy ne ne' same
  obtain ⟨_, a, led, _, author⟩ := h x hx ne
  obtain ⟨_, b, led', _, author'⟩ := h' y hy ne'
  cases unique a b led.won led'.won author author' (by omega)
  exact led.comparable led'

end Raft.Proof
