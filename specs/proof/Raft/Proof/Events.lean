import Raft.Cluster

/-! # An event as a guard and a function

`Cluster.Happens` is a relation, which is easy to read. Proofs and scripts need a function. -/

namespace Raft

/-- What an event does to its host. -/
def Host.next (h : Host) : Event → Host
  | .step _ r =>
    { h with state := r.after, disk := h.disk ++ r.write.toList, outbox := h.outbox ++ r.sends }
  | .flush => { h with outbox := h.outbox.filter (·.waits ≠ 0) }
  | .sync =>
    { h with disk := h.disk.tail, outbox := h.outbox.map fun m => { m with waits := m.waits - 1 } }
  | .apply count => { h with lastApplied := h.lastApplied + count }
  | .crash left survived =>
    let machine :=
      if survived ≤ left.snapshot then left.log.take left.snapshot
      else h.state.machine.take survived
    { state := { left with commit := left.snapshot, machine },
      disk := [left], lastApplied := machine.length }

def Cluster.next (c : Cluster) (n : ServerId) (event : Event) : Cluster where
  hosts m := if m = n then (c.hosts n).next event else c.hosts m
  network := c.network ++ match event with
    | .flush => ((c.hosts n).outbox.filter (·.waits = 0)).map fun m => ⟨n, m.term, m.body⟩
    | _ => []

/-- The event can happen at server `n` and time `now`, if servers keep the obligations in `kept`. -/
def Cluster.Allows (c : Cluster) (kept : Obligation → Prop) (founders : Config) (now : Nat)
    (n : ServerId) : Event → Prop
  | .step input r =>
    (∀ o, kept o → ((c.hosts n).step founders n input r).Keeps o) ∧ match input with
      | .receive m => m ∈ c.network
      | .read id => id = now
      | .other => True
  | .flush => True
  | .sync => 1 < (c.hosts n).disk.length
  | .apply count => (c.hosts n).lastApplied + count ≤ (c.hosts n).state.machine.length
  | .crash left survived => left ∈ (c.hosts n).disk ∧ survived ≤ (c.hosts n).lastApplied

/-- The two descriptions of an event are equivalent. -/
theorem Cluster.happens_iff {c c' : Cluster} {kept founders now n event} :
    (c.Happens c' now n event ∧ ∀ input reaction, event = .step input reaction →
      ∀ o, kept o → ((c.hosts n).step founders n input reaction).Keeps o)
    ↔ c.Allows kept founders now n event ∧ c' = c.next n event := by
  cases event with
  | step input reaction =>
    simp only [Happens, Allows, next, Host.next, set, List.append_nil, Event.step.injEq]
    cases input <;> grind
  | _ => simp [Happens, Allows, next, Host.next, set, and_assoc]

variable {kept : Obligation → Prop} (r : Run kept) (i : Nat)

theorem Run.allowed : (r.cluster i).Allows kept r.founders i (r.server i) (r.event i) :=
  (Cluster.happens_iff.1 ⟨r.happens i, r.keeps i⟩).1

theorem Run.goesOn : r.cluster (i + 1) = (r.cluster i).next (r.server i) (r.event i) :=
  (Cluster.happens_iff.1 ⟨r.happens i, r.keeps i⟩).2

end Raft
