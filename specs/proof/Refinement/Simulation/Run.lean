import Refinement.Simulation.Choice
import Refinement.Simulation.Host
import Refinement.Simulation.Step

/-! # Every run of hosts has a twin that keeps the obligations

The two runs have their events at the same times and at the same servers. -/

namespace Core

/-- The twin can answer every event that its host allows. -/
theorem Host.Twin.answers {twin : Raft.Proof.Lawful} {world : World} {n : NodeId} {h : Host} {event : Event}
    (handlers : HandlersAreLawful) (t : h.Twin world.data world.founders n ((twin.cluster world.now).hosts n))
    (network : world.Within (twin.cluster world.now)) (allowed : h.Allows world n event) :
    ∃ answer, Answers world n h event (twin.cluster world.now) answer := by
  cases event with
  | start => exact t.start allowed
  | flush => exact t.flush
  | sync => exact t.sync
  | apply => exact t.apply
  | crash survived => exact t.crash survived
  | step =>
    cases node : h.node with
    | none => exact t.idles (by simp only [Host.next, node]) rfl fun _ _ => node
    | some => exact t.step handlers node network allowed

namespace Run

variable (r : Run)

/-- What the hosts can know at time `i`. -/
def world (i : Nat) : World := ⟨r.founders, r.data, i, (r.cluster i).network⟩

/-- At all times each host has its twin in the lawful run `twin`, which answers its events. -/
structure Twin (twin : Raft.Proof.Lawful) : Prop where
  founders : twin.founders = ⟨r.founders, []⟩
  server : twin.server = r.server
  hosts : ∀ i n, (r.host i n).Twin r.data r.founders n ((twin.cluster i).hosts n)
  network : ∀ i, (r.world i).Within (twin.cluster i)
  answers : ∀ i, Answers (r.world i) (r.server i) (r.host i (r.server i)) (r.event i) (twin.cluster i) (twin.event i)

theorem twin_at_first (n : NodeId) : Host.Twin {} r.data r.founders n {} := by
  have empty : Snapshot.none.abs r.data = [] := congrArg (List.map _) r.noSnapshot
  have disk : PersistentState.abs {} r.data = {} := by simp only [PersistentState.abs, Log.abs, empty]; rfl
  have twin := Host.twin_of_down (data := r.data) (founders := r.founders) (n := n) (disk := {}) (machine := [])
    (by constructor <;> rw [empty] <;> rfl) List.nil_prefix
  rwa [Host.state, Option.elim, disk] at twin

/-- Take the lawful run that answers each event if it can. By induction it always can. -/
theorem exists_twin (handlers : HandlersAreLawful) : ∃ twin, r.Twin twin := by
  obtain ⟨twin, founders, server, takes⟩ := Raft.Proof.exists_lawful ⟨r.founders, []⟩ r.server fun i =>
    Answers (r.world i) (r.server i) (r.host i (r.server i)) (r.event i)
  let Related (i) :=
    (∀ n, (r.host i n).Twin r.data r.founders n ((twin.cluster i).hosts n)) ∧ (r.world i).Within (twin.cluster i)
  have answers (i) (related : Related i) :
      Answers (r.world i) (r.server i) (r.host i (r.server i)) (r.event i) (twin.cluster i) (twin.event i) :=
    have ⟨_, answers⟩ := (related.1 (r.server i)).answers (world := r.world i) handlers related.2 (r.allowed i)
    takes i _ answers.allowed answers
  suffices ∀ i, Related i from ⟨twin, founders, server, (this · |>.1), (this · |>.2), fun i => answers i (this i)⟩
  intro i
  induction i with
  | zero =>
    simp only [Related, host, world, r.starts, twin.starts]
    exact ⟨r.twin_at_first, List.forall_mem_nil _⟩
  | succ i ih =>
    simp only [Related, host, world, r.goesOn, twin.goesOn, server]
    refine ⟨fun n => ?_,
      List.forall_mem_append.2 ⟨fun it mem => (ih.2 it mem).mono (List.mem_append_left _), (answers i ih).leaving⟩⟩
    simp only [Cluster.next, Raft.Cluster.next]
    split
    next same => exact same ▸ (answers i ih).twin
    next => exact ih.1 n

end Core.Run
