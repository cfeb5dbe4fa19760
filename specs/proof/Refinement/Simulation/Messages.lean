import Refinement.Invariant
import Refinement.Log

/-! # Messages and their parts

The network of the obligations does not cut messages. So where a node sends AppendEntries, its twin sends an offer for
every prefix of the log that the request stands for. Each part of the request means one of them. -/

namespace Core

variable {data : Data} {to : NodeId} {message sent : Message}

/-- Whatever the addressee can get of the envelope means a term and a body that are `known`, or obliges nobody. -/
def Envelope.Among (envelope : Envelope) (data : Data) (known : Term → Raft.Body → Prop) : Prop :=
  ∀ message : Message, message.IsPartOf envelope.message → message.obliges →
    ∃ body, message.Means data envelope.to body ∧ known message.term body

theorem Envelope.Among.mono {envelope : Envelope} {known known' : Term → Raft.Body → Prop}
    (h : envelope.Among data known) (more : ∀ {term body}, known term body → known' term body) :
    envelope.Among data known' :=
  fun message part obliges => (h message part obliges).imp fun _ => And.imp_right more

/-- The body, and for an offer also the offers of all prefixes of its log. -/
def parts : Raft.Body → List Raft.Body
  | .offer o => .offer o :: (List.range (o.log.length + 1)).map fun n => .offer { o with log := o.log.take n }
  | body => [body]

theorem maySend_parts {s : Raft.Step} {term waits : Nat} {body part : Raft.Body} (h : s.MaySend ⟨term, body, waits⟩)
    (mem : part ∈ parts body) : s.MaySend ⟨term, part, waits⟩ := by
  cases body <;> rcases List.mem_cons.1 mem with rfl | mem <;> try first | exact h | cases mem
  obtain ⟨n, -, rfl⟩ := List.mem_map.1 mem
  obtain ⟨term, begun, leads, log, rest⟩ := h
  exact ⟨term, begun, leads, (List.take_prefix ..).trans log, rest⟩

/-- A part ends at some entry of the request, so it stands for the prefix up to that entry. -/
theorem Message.Means.part {body : Raft.Body} (h : sent.Means data to body) (part : message.IsPartOf sent) :
    message.term = sent.term ∧ ∃ it ∈ parts body, message.Means data to it := by
  rcases part with rfl | ⟨request, skip, count, rfl, rfl⟩
  · exact ⟨rfl, body, by cases body <;> exact List.mem_cons_self, h⟩
  obtain ⟨earlier, index, term, rfl⟩ := h
  refine ⟨rfl, _, .tail _ (List.mem_map.2 ⟨earlier.length + min (skip + count) request.entries.length, ?_, rfl⟩),
    earlier ++ (request.entries.take skip).map Entry.abs, ?_, ?_, ?_⟩
  · simp only [List.mem_range, List.length_append, List.length_map]; omega
  · rw [List.length_append, List.length_map, index]; rfl
  · rw [lastTerm_append_abs, term]; rfl
  · simp only [AppendEntries.part, List.take_length_add_append, ← List.map_take, ← List.take_eq_take_min,
      List.append_assoc, ← List.map_append, ← List.take_add]

/-- For the messages of a step there are finitely many that its twin may send, and that cover all their parts. -/
theorem exists_sends {c : Context} {s : Step} {effects : List Effect} (h : ∀ effect ∈ effects, c.Permits s effect) :
    ∃ sends : List Raft.Send, (∀ m ∈ sends, (c.step s).MaySend m) ∧ ∀ sender to message after,
      .send to message after ∈ effects →
        Envelope.Among ⟨sender, to, message⟩ c.data (⟨·, ·, after.getD 0 - c.synced⟩ ∈ sends) := by
  induction effects with
  | nil => exact ⟨[], List.forall_mem_nil _, fun _ _ _ _ mem => (List.not_mem_nil mem).elim⟩
  | cons effect effects ih =>
    obtain ⟨sends, may, covered⟩ := ih fun _ mem => h _ (.tail _ mem)
    by_cases first : ∃ to message after, effect = .send to message after ∧ message.obliges
    · obtain ⟨to, message, after, rfl, obliges⟩ := first
      obtain ⟨body, means, allowed⟩ := h _ List.mem_cons_self obliges
      refine ⟨(parts body).map (⟨message.term, ·, after.getD 0 - c.synced⟩) ++ sends,
        List.forall_mem_append.2 ⟨List.forall_mem_map.2 fun _ => maySend_parts allowed, may⟩, ?_⟩
      rintro sender _ _ _ (_ | ⟨_, mem⟩)
      · intro _ part _
        obtain ⟨term, it, mem, means⟩ := means.part part
        exact ⟨it, means, List.mem_append_left _ (List.mem_map.2 ⟨it, mem, by rw [term]⟩)⟩
      · exact (covered sender _ _ _ mem).mono (List.mem_append_right _)
    · refine ⟨sends, may, ?_⟩
      rintro sender to message after (_ | ⟨_, mem⟩)
      · rintro _ (rfl | ⟨_, _, _, rfl, -⟩) obliges
        · exact (first ⟨_, _, _, rfl, obliges⟩).elim
        · exact (first ⟨_, _, _, rfl, rfl⟩).elim
      · exact covered sender _ _ _ mem

end Core
