import Raft.Proof.Disks

/-! # Messages

Every message on the network comes from a step, and the image that it waited for has been durable.
`Sent.origin` says so; no later file looks into an outbox. -/

namespace Raft.Proof

variable {r : Lawful} {i t : Nat} {n : ServerId} {s : Step} {d : Stored} {body : Body}

/-- In the step `s` at time `k`, server `n` has sent a message that waits for the image `d`. -/
structure Posts (r : Lawful) (k : Nat) (n : ServerId) (s : Step) (body : Body) (d : Stored) :
    Prop where
  does : Does r k n s
  send : ∃ waits, ⟨s.after.term, body, waits⟩ ∈ s.sends ∧ d ∈ s.diskAfter.drop waits

/-- The message is in the outbox at time `i`. Its image is durable, or will be after `waits` more
writes, and the term of the server has not fallen since. -/
def Pending (r : Lawful) (i : Nat) (n : ServerId) (m : Send) : Prop :=
  ∃ k < i, ∃ s d, Posts r k n s m.body d ∧ s.after.term = m.term
    ∧ (∀ j, k < j → j ≤ i → m.term ≤ (r.state j n).term)
    ∧ (m.waits = 0 ∧ Durable r i n d ∨ (disk r i n)[m.waits]? = some d)

theorem durable_of_first (h : (disk r i n)[0]? = some d) : Durable r i n d :=
  ⟨i, Nat.le_refl i, List.head?_eq_getElem? ▸ h⟩

theorem Pending.next {m : Send} {waits : Nat} (h : Pending r i n m)
    (term : (r.state i n).term ≤ (r.state (i + 1) n).term) (zero : m.waits = 0 → waits = 0)
    (image : ∀ d, m.waits ≠ 0 → (disk r i n)[m.waits]? = some d →
      (disk r (i + 1) n)[waits]? = some d) :
    Pending r (i + 1) n { m with waits } := by
  obtain ⟨k, lt, s, d, posts, same, terms, place⟩ := h
  refine ⟨k, by omega, s, d, posts, same, by grind, ?_⟩
  by_cases h : m.waits = 0
  · exact .inl ⟨zero h, (place.elim (·.2) fun p => durable_of_first (h ▸ p)).mono (by omega)⟩
  · exact .inr (image d h (place.resolve_left (h ·.1)))

theorem Does.pending {m : Send} (h : Does r i n s) (mem : m ∈ s.sends) : Pending r (i + 1) n m := by
  have term := (h.keeps .termNeverFalls).2 m mem
  have lt := (h.keeps .promiseWaitsForDisk m mem).1
  refine ⟨i, by omega, s, s.diskAfter[m.waits], ⟨h, m.waits, term ▸ mem, ?_⟩, term.symm, ?_, ?_⟩
  · rw [List.drop_eq_getElem_cons lt]; exact List.mem_cons_self
  · have := h.after; grind
  · simp [h.diskAfter]

/-- The invariant of the outbox. -/
theorem pending {m : Send} (mem : m ∈ (host r i n).outbox) : Pending r i n m := by
  induction i generalizing m with
  | zero => simp [host_zero] at mem
  | succ i ih =>
    have same (state : r.state (i + 1) n = r.state i n) (images : disk r (i + 1) n = disk r i n)
        (mem : m ∈ (host r i n).outbox) : Pending r (i + 1) n m :=
      (ih mem).next (by simp [state]) id (by simp [images])
    by_cases h : n = r.server i
    case neg =>
      have h := host_other h
      exact same (congrArg Host.state h) (congrArg Host.disk h) (h ▸ mem)
    subst h
    have state : r.state .. = _ := congrArg Host.state (host_server (r := r) (i := i))
    have images : disk .. = _ := congrArg Host.disk (host_server (r := r) (i := i))
    rw [host_server] at mem
    cases h : r.event i <;> rw [h] at mem state images
    case step =>
      have does := does_of_event h
      refine (List.mem_append.1 mem).elim (fun mem => ?_) does.pending
      refine (ih mem).next (does.after ▸ does.term_le) id fun d _ h => ?_
      exact images ▸ (List.getElem?_append_left (List.getElem?_eq_some_iff.1 h).1).trans h
    case flush => exact same state images (List.mem_filter.1 mem).1
    case apply => exact same state images mem
    case crash => cases mem
    case sync =>
      obtain ⟨m, old, rfl⟩ := List.mem_map.1 mem
      refine (ih old).next (state ▸ Nat.le_refl _) (by omega) fun d ne h => ?_
      rw [images, Host.next, List.getElem?_tail, Nat.sub_one_add_one ne]
      exact h

/-- Where a message comes from. If the image has the message's term, as it has for all but offers,
then the sender never again is in a lower term. -/
theorem Sent.origin (h : Sent r i ⟨n, t, body⟩) :
    ∃ k < i, ∃ s d, Posts r k n s body d ∧ s.after.term = t ∧ Durable r i n d
      ∧ (d.term = t → Reached r (k + 1) n t) := by
  induction i with
  | zero => simp [Sent, r.starts] at h
  | succ i ih =>
    rw [Sent, r.goesOn] at h
    rcases List.mem_append.1 h with old | new
    · obtain ⟨k, lt, s, d, posts, term, durable, reached⟩ := ih old
      exact ⟨k, by omega, s, d, posts, term, durable.mono (by omega), reached⟩
    split at new
    case h_2 => cases new
    simp only [List.mem_map, List.mem_filter, decide_eq_true_eq, Message.mk.injEq] at new
    obtain ⟨m, ⟨mem, zero⟩, rfl, rfl, rfl⟩ := new
    obtain ⟨k, lt, s, d, posts, term, terms, place⟩ := pending mem
    have durable := place.elim (·.2) fun p => durable_of_first (zero ▸ p)
    refine ⟨k, by omega, s, d, posts, term, durable.mono (by omega), fun same j lt => ?_⟩
    exact (Nat.le_total j i).elim (terms j lt) (same ▸ durable.reached j)

/-- A request for votes shows the log of a candidate whose term is durable. -/
theorem Sent.request {last index : Nat} (h : Sent r i ⟨n, t, .requestVote last index⟩) :
    ∃ k ≤ i, Reached r k n t ∧ last = lastTerm (r.state k n).log
      ∧ index = (r.state k n).log.length := by
  obtain ⟨k, lt, s, d, ⟨does, _, mem, image⟩, rfl, -, reached⟩ := h.origin
  exact ⟨k + 1, lt, reached ((does.keeps .promiseWaitsForDisk _ mem).2 d image),
    does.after ▸ ((does.keeps .candidateShowsItsLog).2 _ mem).2⟩

/-- A vote is durable, and answers a request with a log that was up-to-date for the voter. -/
theorem Sent.vote {c : ServerId} (h : Sent r i ⟨n, t, .vote c⟩) :
    ∃ d k last index, Durable r i n d ∧ d.term = t ∧ d.vote = some c
      ∧ Follows r i d (r.state k n).toStored ∧ Sent r i ⟨c, t, .requestVote last index⟩
      ∧ (lastTerm (r.state k n).log < last
        ∨ lastTerm (r.state k n).log = last ∧ (r.state k n).log.length ≤ index) := by
  obtain ⟨k, lt, s, d, ⟨does, _, mem, image⟩, rfl, durable, -⟩ := h.origin
  obtain ⟨term, vote⟩ := (does.keeps .promiseWaitsForDisk _ mem).2 d image
  have follows := (follows_state (does.diskAfter ▸ List.mem_of_mem_drop image)).mono lt
  have fresh := does.keeps .voteNeedsUpToDateLog _ mem
  split at fresh
  next _ _ _ last index eq heard =>
    cases eq
    obtain ⟨sent, rfl⟩ := does.heard heard
    exact ⟨d, k + 1, last, index, durable, term, vote, follows, fresh.1 ▸ sent.mono (by omega),
      does.after ▸ fresh.2⟩
  next => exact fresh.elim
  next other _ => exact (other c rfl).elim

/-- An acknowledgement answers an offer of its term, and stands for durable entries. -/
theorem Sent.ack {index round : Nat} (h : Sent r i ⟨n, t, .ack index round⟩) :
    ∃ k < i, ∃ s d l o, Does r k n s ∧ s.after.term = t
      ∧ Sent r k ⟨l, t, .offer o⟩ ∧ round ≤ o.round
      ∧ Durable r i n d ∧ d.term = t ∧ s.after.log.take index <+: d.log
      ∧ index ≤ s.after.log.length ∧ (s.after.log.take index <+: o.log ∨ index ≤ s.after.commit
        ∨ lastTerm (s.after.log.take index) = t) := by
  obtain ⟨k, lt, s, d, ⟨does, _, mem, image⟩, rfl, durable, -⟩ := h.origin
  obtain ⟨term, stored⟩ := (does.keeps .promiseWaitsForDisk _ mem).2 d image
  obtain ⟨o, offer, round, rest⟩ := does.keeps .acknowledgementIsTrue _ mem
  obtain ⟨l, sent⟩ := does.offer offer
  exact ⟨k, lt, s, d, l, o, does, rfl, sent, round, durable, term, stored, rest⟩

/-- Each figure that a leader of term `t` keeps for a follower is 0, or was acknowledged by time `i`. -/
structure Acknowledged (r : Lawful) (i t : Nat) (p : Progress) : Prop where
  index : p.index = 0 ∨ ∃ index round, Sent r i ⟨p.follower, t, .ack index round⟩
    ∧ p.index ≤ index
  round : p.round = 0 ∨ ∃ index round, Sent r i ⟨p.follower, t, .ack index round⟩
    ∧ p.round ≤ round

/-- The invariant of what a leader believes of its followers. -/
theorem Does.acks {p : Progress} (h : Does r i n s) (mem : p ∈ s.acks) :
    Acknowledged r i s.after.term p := by
  induction i using Nat.strongRecOn generalizing s p with | _ i ih
  rcases List.mem_append.1 mem with old | new
  · split at old
    case isFalse => cases old
    rename_i was
    obtain ⟨k, lt, s', does, eq⟩ := last_step (r := r) (i := i) (n := n) (by simp [h.before, was])
    rw [h.before] at eq
    rw [← eq] at was old
    rw [was.2]
    have later (m) (sent : Sent r k m) : Sent r i m := sent.mono (Nat.le_of_lt lt)
    constructor
    · rcases (does.keeps .majorityCommits).1 was.1 p old with zero | ⟨a, mem, _⟩
      · exact .inl zero
      · have := (ih k lt does mem).index; grind only
    · rcases (does.keeps .readWaitsForMajority).1 was.1 p old with zero | ⟨a, mem, _⟩
      · exact .inl zero
      · have := (ih k lt does mem).round; grind only
  · split at new
    case h_2 => cases new
    rename_i heard
    obtain ⟨sent, rfl⟩ := h.heard heard
    cases List.mem_singleton.1 new
    constructor <;> exact .inr ⟨_, _, sent, Nat.le_refl _⟩

end Raft.Proof
