import Raft.Proof.Logs
import Raft.Proof.Steps

/-! # Disks

A crash can take back the newest states of a server. But the images that were ever durable, then
those under way, and last the state in memory, form one chain of the relation `Follows`. -/

namespace Raft.Proof

variable {r : Lawful} {i j t : Nat} {n : ServerId} {s : Step} {d d' d'' : Stored}

/-- A server can get from `d` to `d'` by time `i`: its term does not fall, its vote stays within a
term, and it gives up entries only for an offer that conflicts with them. -/
structure Follows (r : Lawful) (i : Nat) (d d' : Stored) : Prop where
  term : d.term ≤ d'.term
  vote : d'.term = d.term → d.vote = none ∨ d'.vote = d.vote
  log : ∀ x, x <+: d.log → x <+: d'.log
    ∨ ∃ l t o, Sent r i ⟨l, t, .offer o⟩ ∧ d.term ≤ t ∧ ¬Comparable x o.log

theorem Follows.refl : Follows r i d d := ⟨Nat.le_refl _, fun _ => .inr rfl, fun _ => .inl⟩

theorem Follows.mono (h : Follows r i d d') (le : i ≤ j) : Follows r j d d' :=
  ⟨h.term, h.vote, fun x hx =>
    (h.log x hx).imp_right fun ⟨l, t, o, sent, h⟩ => ⟨l, t, o, sent.mono le, h⟩⟩

theorem Follows.trans (h : Follows r i d d') (h' : Follows r i d' d'') : Follows r i d d'' where
  term := Nat.le_trans h.term h'.term
  vote := by have := h.term; have := h'.term; have := h.vote; have := h'.vote; grind
  log x hx := (h.log x hx).elim (fun hx => (h'.log x hx).imp_right
    fun ⟨l, t, o, sent, le, conflict⟩ => ⟨l, t, o, sent, Nat.le_trans h.term le, conflict⟩) .inr

/-- Every step moves forward. -/
theorem Does.follows (h : Does r i n s) : Follows r i s.before.toStored s.after.toStored := by
  refine ⟨h.term_le, (h.keeps .oneVotePerTerm).1, fun x hx => ?_⟩
  by_cases leads : s.Leads
  · exact .inl (hx.trans (h.appends leads))
  rcases h.keeps .followerKeepsWhatAgrees leads with same | ⟨o, offer, new, -, keeps, -⟩
  · exact .inl (same ▸ hx)
  obtain ⟨l, sent⟩ := h.offer offer
  by_cases agrees : x <+: o.log
  · exact .inl ((prefix_common hx agrees).trans keeps)
  · exact .inr ⟨l, _, o, sent, h.term_le, fun h => h.elim agrees fun h => new (h.trans hx)⟩

theorem Does.written (h : Does r i n s) (mem : d ∈ s.write.toList) : d = s.after.toStored := by
  have := h.keeps .stateIsWritten
  simp_all [Step.Keeps, Step.diskAfter]

/-- The newest image is the state. -/
theorem disk_last : (disk r i n).getLast? = some (r.state i n).toStored := by
  induction i with
  | zero => rw [disk_zero, state_zero]; rfl
  | succ i ih =>
    cases change r i n with
    | quiet state images => grind [List.getLast?_tail]
    | step s does => rw [does.diskAfter, does.after]; exact does.keeps .stateIsWritten
    | crash _ _ _ state images => rw [state, images]; rfl

theorem state_mem_disk : (r.state i n).toStored ∈ disk r i n := List.mem_of_getLast? disk_last

/-- A new image is the state after a step. -/
theorem mem_disk_succ (mem : d ∈ disk r (i + 1) n) :
    d ∈ disk r i n ∨ ∃ s, Does r i n s ∧ d = s.after.toStored := by
  cases change r i n with
  | quiet _ images => grind [List.mem_of_mem_tail]
  | step s does =>
    rw [does.diskAfter, Step.diskAfter, List.mem_append, ← does.diskBefore] at mem
    exact mem.imp_right fun mem => ⟨s, does, does.written mem⟩
  | crash _ _ _ _ images => grind

/-- Every image is followed by the state. -/
theorem follows_state (mem : d ∈ disk r i n) : Follows r i d (r.state i n).toStored := by
  induction i with
  | zero => rw [disk_zero, List.mem_singleton] at mem; rw [mem, state_zero]; exact .refl
  | succ i ih =>
    rcases mem_disk_succ mem with old | ⟨s, does, rfl⟩
    case inr => rw [does.after]; exact .refl
    refine .mono ?_ (Nat.le_succ i)
    cases change r i n with
    | quiet state => exact state ▸ ih old
    | step s does => exact does.after ▸ (does.before ▸ ih old).trans does.follows
    | crash _ _ _ state images =>
      rw [images, List.mem_singleton] at mem; rw [mem, state]; exact .refl

/-- Each image is followed by all newer ones. -/
theorem disk_chain : (disk r i n).Pairwise (Follows r i) := by
  induction i with
  | zero => simp [disk_zero]
  | succ i ih =>
    replace ih := ih.imp (·.mono (Nat.le_succ i))
    cases change r i n with
    | quiet _ images => rcases images with h | ⟨h, -⟩ <;> simp only [h, ih, ih.tail]
    | crash _ _ _ _ images => simp [images]
    | step s does =>
      rw [does.diskAfter, Step.diskAfter, List.pairwise_append]
      refine ⟨does.diskBefore ▸ ih, by cases s.write <;> simp, fun d mem d' new => ?_⟩
      rw [does.written new, ← does.after]
      exact follows_state (does.diskAfter ▸ List.mem_append_left _ mem)

/-- The image is, or was, the durable state of `n` by time `i`. -/
def Durable (r : Lawful) (i : Nat) (n : ServerId) (d : Stored) : Prop :=
  ∃ k ≤ i, (disk r k n).head? = some d

theorem Durable.mono (h : Durable r i n d) (le : i ≤ j) : Durable r j n d :=
  h.imp fun _ h => ⟨Nat.le_trans h.1 le, h.2⟩

theorem exists_durable (r : Lawful) (i n) : ∃ d ∈ disk r i n, Durable r i n d :=
  have ne := List.ne_nil_of_mem (state_mem_disk (r := r) (i := i) (n := n))
  ⟨_, List.head_mem ne, i, Nat.le_refl i, List.head?_eq_some_head ne⟩

/-- Whatever a crash leaves follows all that was ever durable. -/
theorem Durable.follows (h : Durable r i n d) (mem : d' ∈ disk r i n) : Follows r i d d' := by
  obtain ⟨k, le, head⟩ := h
  induction le generalizing d' with
  | refl =>
    obtain ⟨rest, eq⟩ := List.head?_eq_some_iff.1 head
    rcases List.mem_cons.1 (eq ▸ mem) with rfl | mem
    · exact .refl
    · exact List.rel_of_pairwise_cons (eq ▸ disk_chain) mem
  | step _ ih =>
    refine .mono ?_ (Nat.le_succ _)
    rcases mem_disk_succ mem with old | ⟨s, does, rfl⟩
    · exact ih old
    · exact (does.before ▸ ih state_mem_disk).trans does.follows

/-- Of two durable images of a server, one follows the other. -/
theorem Durable.total (h : Durable r i n d) (h' : Durable r j n d') :
    Follows r j d d' ∨ Follows r i d' d := by
  obtain ⟨k, le, head⟩ := h
  obtain ⟨k', le', head'⟩ := h'
  rcases Nat.le_total k k' with h | h
  · exact .inl ((Durable.follows ⟨k, h, head⟩ (List.mem_of_head? head')).mono le')
  · exact .inr ((Durable.follows ⟨k', h, head'⟩ (List.mem_of_head? head)).mono le)

/-- From time `i` on, the term of `n` is never below `t`, whatever crashes come. -/
def Reached (r : Lawful) (i : Nat) (n : ServerId) (t : Nat) : Prop :=
  ∀ j, i ≤ j → t ≤ (r.state j n).term

theorem Reached.mono (h : Reached r i n t) (le : i ≤ j) : Reached r j n t :=
  fun k hk => h k (Nat.le_trans le hk)

theorem Durable.reached (h : Durable r i n d) : Reached r i n d.term :=
  fun _ le => ((h.mono le).follows state_mem_disk).term

/-- No crash raises the commit index. -/
theorem snapshot_le_commit (mem : d ∈ disk r i n) : d.snapshot ≤ (r.state i n).commit := by
  induction i with
  | zero => simp_all [disk_zero]
  | succ i ih =>
    rcases mem_disk_succ mem with old | ⟨s, does, rfl⟩
    case inr => rw [does.after]; exact does.keeps .snapshotIsCommitted
    cases change r i n with
    | quiet state => exact state ▸ ih old
    | step s does => exact does.after ▸ Nat.le_trans (does.before ▸ ih old) does.commit_le
    | crash _ _ _ state images => simp_all

end Raft.Proof
