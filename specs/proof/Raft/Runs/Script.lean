import Raft.Decide
import Raft.Proof.Events
import Raft.Safety

/-! # From a finite script to a run

A script says what happens, and nothing in it is trusted: it yields a `Run` only after a check
that the world allows each event, and that each step keeps the obligations. -/

namespace Raft.Runs

/-- One event at one server. It may depend on the time, and on the cluster at that time. -/
structure Move where
  server : ServerId
  event : Nat → Cluster → Event
  /-- The step is a deliberate mistake. -/
  wrong : Bool := false

/-- One line of a script. -/
structure Action where
  moves : List Move

def Action.all (actions : List Action) : Action := ⟨actions.flatMap (·.moves)⟩

structure Script where
  founders : Config := { voters := [1, 2, 3] }
  actions : List Action

/-- `Cluster.Allows`, where a step has to break exactly the obligations in `broken`. -/
def Possible (c : Cluster) (founders : Config) (broken : List Obligation) (now : Nat)
    (n : ServerId) : Event → Bool
  | .step input r =>
    ((c.hosts n).step founders n input r).broken = broken && match input with
      | .receive m => m ∈ c.network
      | .read id => id = now
      | .other => true
  | .flush => true
  | .sync => 1 < (c.hosts n).disk.length
  | .apply count => (c.hosts n).lastApplied + count ≤ (c.hosts n).state.machine.length
  | .crash left survived => left ∈ (c.hosts n).disk && survived ≤ (c.hosts n).lastApplied

theorem allows_of_possible {c founders broken now n event} {kept : Obligation → Prop}
    (excused : ∀ o ∈ broken, ¬kept o) (possible : Possible c founders broken now n event) :
    c.Allows kept founders now n event := by
  cases event with
  | step input r =>
    simp only [Possible, Bool.and_eq_true, decide_eq_true_eq] at possible
    obtain ⟨rfl, arrives⟩ := possible
    refine ⟨fun o ho => Decidable.by_contra fun h => excused o (Step.mem_broken.2 h) ho, ?_⟩
    cases input <;> simp_all
  | _ => simp_all [Possible, Cluster.Allows]

namespace Script

variable (s : Script)

def moves : List Move := (Action.all s.actions).moves

def length : Nat := s.moves.length

/-- After the end of the script, nothing happens but `flush`. -/
def move (i : Nat) : Move := s.moves[i]?.getD { server := 0, event := fun _ _ => .flush }

def cluster : Nat → Cluster
  | 0 => {}
  | i + 1 => (cluster i).next (s.move i).server ((s.move i).event i (cluster i))

def event (i : Nat) : Event := (s.move i).event i (s.cluster i)

/-- All events can happen. A wrong step breaks exactly `mistake`, and other steps break nothing. -/
def Valid (mistake : List Obligation) : Prop :=
  ∀ i ∈ List.range s.length, Possible (s.cluster i) s.founders
    (if (s.move i).wrong then mistake else []) i (s.move i).server (s.event i)

instance (mistake : List Obligation) : Decidable (s.Valid mistake) := by
  unfold Valid; infer_instance

theorem allowed {kept : Obligation → Prop} {mistake : List Obligation} (valid : s.Valid mistake)
    (excused : ∀ o ∈ mistake, ¬kept o) (i : Nat) :
    (s.cluster i).Allows kept s.founders i (s.move i).server (s.event i) := by
  by_cases within : i < s.moves.length
  · refine allows_of_possible ?_ (valid i (List.mem_range.2 within))
    split <;> simp_all
  · simp [event, move, within, Cluster.Allows]

def run {kept : Obligation → Prop} {mistake : List Obligation} (valid : s.Valid mistake)
    (excused : ∀ o ∈ mistake, ¬kept o) : Run kept where
  founders := s.founders
  cluster := s.cluster
  server i := (s.move i).server
  event := s.event
  starts := rfl
  happens i := (Cluster.happens_iff.2 ⟨s.allowed valid excused i, rfl⟩).1
  keeps i := (Cluster.happens_iff.2 ⟨s.allowed valid excused i, rfl⟩).2

end Script

end Raft.Runs
