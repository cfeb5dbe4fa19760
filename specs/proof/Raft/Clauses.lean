import Raft.Obligations

/-! # The obligations, sorted by what they restrict

A step keeps the obligations if it would keep them in silence, and may send each of its messages, and may serve each of
its reads. So a proof about code can look at one effect at a time. -/

namespace Raft.Step

variable (s : Step)

/-- All that the obligations ask of one message. -/
def MaySend (m : Send) : Prop :=
  m.term = s.after.term ∧ m.waits < s.diskAfter.length ∧ match m.body with
    | .requestVote term index =>
      s.after.role = .candidate ∧ term = lastTerm s.after.log ∧ index = s.after.log.length
      ∧ ∀ d ∈ s.diskAfter.drop m.waits, d.term = m.term
    | .vote candidate =>
      s.after.vote = some candidate
      ∧ (∃ term index, s.heard = some ⟨candidate, s.after.term, .requestVote term index⟩
        ∧ (lastTerm s.after.log < term ∨ lastTerm s.after.log = term ∧ s.after.log.length ≤ index))
      ∧ ∀ d ∈ s.diskAfter.drop m.waits, d.term = m.term ∧ d.vote = some candidate
    | .offer o =>
      s.Leads ∧ o.log <+: s.after.log ∧ o.commit ≤ s.after.commit ∧ (s.after.role = .leader → o.round ≤ s.after.round)
    | .ack index round =>
      (∃ o ∈ s.offer, round ≤ o.round ∧ index ≤ s.after.log.length
        ∧ (s.after.log.take index <+: o.log ∨ index ≤ s.after.commit))
      ∧ ∀ d ∈ s.diskAfter.drop m.waits, d.term = m.term ∧ s.after.log.take index <+: d.log

/-- All that they ask of a read that is served. `index` is at least the index that the read has to see. -/
def MayServe (id index : Nat) : Prop :=
  ∃ r ∈ s.dueReads, r.id = id ∧ r.index ≤ index ∧ r.index ≤ s.applied ∧ s.ByQuorum (s.confirms r.round)

variable {s}

theorem keeps_of_clauses {sends : List Send} {serves : List Nat} (silent : ∀ o, s.Keeps o)
    (maySend : ∀ m ∈ sends, s.MaySend m) (mayServe : ∀ id ∈ serves, ∃ index, s.MayServe id index) (o : Obligation) :
    Keeps { s with sends, serves } o := by
  have silent := silent o
  cases o
  case termNeverFalls => exact ⟨silent.1, fun m mem => (maySend m mem).1⟩
  case oneVotePerTerm | candidateShowsItsLog =>
    refine ⟨silent.1, fun m mem => ?_⟩
    obtain ⟨-, -, may⟩ := maySend m mem
    split <;> simp_all
  case voteNeedsUpToDateLog =>
    intro ⟨_, body, _⟩ mem
    obtain ⟨-, -, may⟩ := maySend _ mem
    cases body <;> try trivial
    obtain ⟨-, ⟨_, _, heard, fresh⟩, -⟩ := may
    rw [show Step.heard { s with sends, serves } = _ from heard]
    exact ⟨rfl, fresh⟩
  case leaderSendsItsLog =>
    intro ⟨_, body, _⟩ mem
    obtain ⟨-, -, may⟩ := maySend _ mem
    cases body <;> trivial
  case acknowledgementIsTrue =>
    intro ⟨_, body, _⟩ mem
    obtain ⟨-, -, may⟩ := maySend _ mem
    cases body <;> try trivial
    obtain ⟨⟨o, offer, round, within, why⟩, -⟩ := may
    exact ⟨o, offer, round, within, why.imp_right .inl⟩
  case promiseWaitsForDisk =>
    intro ⟨_, body, _⟩ mem
    obtain ⟨-, begun, may⟩ := maySend _ mem
    refine ⟨begun, fun d mem => ?_⟩
    cases body
    · exact may.2.2.2 d mem
    · exact may.2.2 d mem
    · trivial
    · exact may.2 d mem
  case readWaitsForMajority =>
    refine ⟨silent.1, fun id mem => ?_⟩
    obtain ⟨_, r, due, same, -, rest⟩ := mayServe id mem
    exact ⟨r, due, same, rest⟩
  all_goals exact silent

end Raft.Step
