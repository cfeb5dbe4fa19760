import Refinement.Simulation.Injective
import Refinement.Simulation.Run

/-! # A run is safe because its twin is

Each word of `Cluster/Safety.lean` is translated into the word of the same name in `Raft/Safety.lean`. The files of
this folder, in order:

* `Messages`, `Twin`: what a host and its messages are in the words of the obligations, and the invariant of a host.
* `Host`, `Step`: the twin can answer each event, and the invariant holds again.
* `Choice`, `Run`: the answers form a run that keeps the obligations.
* `Injective`: the translation loses nothing. -/

namespace Core.Run.Twin

open Raft.Proof (Chosen)

variable {r : Run} {twin : Raft.Proof.Lawful} (t : r.Twin twin) {i j a term index : Nat} {x : List Entry}
include t

theorem state (i a) : twin.state i a = (r.host i a).state r.data := (t.hosts i a).state

theorem log (i a) : (twin.state i a).log = (r.log i a).map Entry.abs := by
  rw [t.state, Host.state, Run.log]
  cases (r.host i a).node <;> exact List.map_append.symm

theorem commit (i a) : (twin.state i a).commit = r.commitIndex i a := by
  rw [t.state, Host.state, commitIndex]
  cases (r.host i a).node <;> rfl

theorem committed (i a) : (twin.state i a).committed = (r.committed i a).map Entry.abs := by
  rw [Raft.State.committed, t.log, t.commit, Run.committed, List.map_take]

theorem applied (i a) : twin.applied i a = (r.applied i a).map Entry.abs := by
  rw [Run.applied, List.prefix_iff_eq_take.1 (t.hosts i a).machine_prefix, List.length_map, ← (t.hosts i a).lastApplied]
  rfl

theorem leads : twin.Leads i a term ↔ r.Leads i a term := by
  rw [Raft.Run.Leads, t.state, Host.state, Leads]
  rcases (r.host i a).node with _ | node
  · simp
  · cases role : node.role <;> simp [Node.abs, Node.isLeader, Role.abs, role, PersistentState.abs, Node.persistent]

theorem decided (h : r.Decided i a x) : twin.Decided i a (x.map Entry.abs) :=
  h.imp (fun h => by rw [h, t.applied]) fun h => by rw [h, t.committed]

/-- A host whose commit index rises is up afterwards: no snapshot on its disk was beyond the commit index. -/
theorem stays_up (leads : r.Leads i a term) (raised : r.commitIndex i a < r.commitIndex (i + 1) a) :
    (r.host (i + 1) a).node ≠ none := by
  intro down
  obtain ⟨node, up, -⟩ := leads
  have disk : (r.host (i + 1) a).disk = (r.host i a).disk := by
    simp only [host, r.goesOn, Cluster.next, Host.next, Host.enqueue] at up down ⊢
    grind only
  have le := Raft.Proof.snapshot_le_commit (r := twin) (i := i) (n := a) (d := (r.host i a).disk.abs r.data)
    (show _ ∈ Raft.Host.disk _ from (t.hosts i a).disk ▸ List.mem_map_of_mem Host.disk_mem_images)
  rw [commitIndex.eq_1 r (i + 1), down, disk] at raised
  exact Nat.not_le.2 raised (t.commit i a ▸ le)

theorem commits : twin.Commits i a term (x.map Entry.abs) ↔ r.Commits i a term x := by
  rw [Raft.Run.Commits, Commits, t.leads, t.commit, t.commit, t.committed, map_abs_prefix]
  refine and_congr_right fun leads => and_congr_left fun ⟨raised, _⟩ => ?_
  obtain ⟨node, up⟩ := Option.ne_none_iff_exists'.1 (t.stays_up leads raised)
  simp [t.state, Host.state_of_node up, up, Node.abs, PersistentState.abs, Node.persistent]

/-- A ready read has an index `due`, which its leader has applied, and which is at most the read index. Any state
machine that has applied `due` is fresh. -/
theorem serves (h : r.Serves j a i index) : i ≤ j ∧ ∃ due, due ≤ index ∧ due ≤ (r.applied j a).length
    ∧ ∀ k b, due ≤ (r.applied k b).length → r.IsFresh i (r.applied k b) := by
  obtain ⟨rfl, node, input, up, event, ready⟩ := h
  obtain ⟨_, _, answer, read, due, rfl, le, applied, quorum⟩ := (t.answers j).serves input event node _ index up ready
  have does := Raft.Proof.does_of_event answer
  rw [t.founders, t.server] at does
  obtain ⟨arrived, covers⟩ := does.covers due quorum
  refine ⟨arrived, read.index, le, Nat.le_trans applied (Nat.le_of_eq (t.hosts j _).lastApplied), ?_⟩
  intro k b reached _ early _ x decided
  have chosen := (Raft.Proof.chosen_of_decided twin (t.decided decided)).mono early List.prefix_rfl
  rw [← map_abs_prefix, ← t.applied]
  exact chosen.applied <| Nat.le_trans (covers _ chosen) <|
    Nat.le_trans reached (Nat.le_of_eq (t.hosts k b).lastApplied.symm)

theorem safe : r.Safe := by
  obtain ⟨election, appends, matching, complete, machines, -, real⟩ := Raft.Proof.safe twin
  refine ⟨?_, ?_, ?_, ?_, ?_, ?_, ?_, ?_, ?_⟩
  · simpa only [Raft.Run.ElectionSafety, ElectionSafety, t.leads] using election
  · simpa only [Raft.Run.LeaderAppendOnly, LeaderAppendOnly, t.leads, t.log, map_abs_prefix] using appends
  · intro i j a b x y
    simpa only [t.log, map_abs_prefix, map_abs_inj, List.length_map, lastTerm_map_abs]
      using matching i j a b (x.map Entry.abs) (y.map Entry.abs)
  · intro i j a b term later x
    simpa only [t.commits, t.leads, t.log, map_abs_prefix] using complete i j a b term later (x.map Entry.abs)
  · intro i j a b x y hx hy
    simpa only [map_abs_prefix] using machines i j a b _ _ (t.decided hx) (t.decided hy)
  · intro i j a index serves
    obtain ⟨arrived, due, -, applied, fresh⟩ := t.serves serves
    exact ⟨arrived, fresh j a applied⟩
  · intro i j k a b index serves applied
    obtain ⟨-, due, le, -, fresh⟩ := t.serves serves
    exact fresh k b (Nat.le_trans le applied)
  · intro i b x decided
    simpa only [t.commits, List.map_eq_nil_iff] using real i b _ (t.decided decided)
  · intro i a task next
    obtain ⟨later, tasks⟩ := List.head?_eq_some_iff.1 next
    have index := (tasks ▸ (t.hosts i a).tasks : Queued _ _ _ (task :: later) _).1.2
    rwa [Task.abs_map, List.length_map] at index

end Core.Run.Twin

theorem Core.Run.safe_of_lawful (r : Run) (handlers : HandlersAreLawful) : r.Safe :=
  (r.exists_twin handlers).elim fun _ twin => twin.safe
