import Raft.Proof.Properties
import Refinement.Simulation.Twin

/-! # A step of the node

The twin takes the same step. The invariant and the theorem for the past make the context `Valid`, so the step is
`Lawful`, and that restores the invariant. -/

namespace Core

open Raft.Proof (Sent)

variable {world : World} {n : NodeId} {h : Host} {node : Node} {twin : Raft.Host} {input : Input} {cause : Raft.Input}

/-- All that this folder needs of the handlers. It does not import them, so a change of one leaves it as it is. -/
def HandlersAreLawful : Prop :=
  ∀ {c : Context} {input : Input}, c.Valid → c.Admits input → Lawful c (Step.handle { node := c.before } input)

def Host.context (h : Host) (world : World) (node : Node) (input : Raft.Input) : Context :=
  ⟨world.data, world.founders, node, h.disks world.data, h.durable, h.machine.length, input⟩

/-- Every message that has left has its meaning in the network of the twins. -/
def World.Within (world : World) (c : Raft.Cluster) : Prop :=
  ∀ it ∈ world.network, it.Among world.data (⟨it.sender, ·, ·⟩ ∈ c.network)

theorem Step.mem_issueWrite {s : Step} {effect : Effect} (mem : effect ∈ s.issueWrite)
    (other : ∀ mark write, effect ≠ .persist mark write := by nofun) : effect ∈ s.effects :=
  (List.mem_append.1 mem).resolve_left fun mem =>
    have ⟨_, _, same⟩ := Option.map_eq_some_iff.1 (Option.mem_toList.1 mem)
    other _ _ same.symm

/-- The only write of a lawful step is the one that it issues at its end. -/
theorem Lawful.enqueue_writes {c : Context} {s : Step} (lawful : Lawful c s) (n : NodeId) :
    (h.enqueue n s.issueWrite).writes = h.writes ++ (s.write.map (s.node.disk.issued, ·)).toList := by
  refine congrArg (h.writes ++ ·) ?_
  rw [Step.issueWrite, List.filterMap_append, (List.filterMap_eq_nil_iff (l := s.effects)).2, List.append_nil]
  · cases s.write <;> rfl
  · intro effect mem
    cases effect <;> first | rfl | exact (lawful.effects _ mem).elim

namespace Host.Twin

/-- What the host may give to its node stands for an input that the twin may get. -/
theorem admits {c : Raft.Cluster} (t : h.Twin world.data world.founders n twin) (up : h.node = some node)
    (network : world.Within c) (allowed : h.Allows world n (.step input)) :
    ∃ cause, (h.context world node cause).Admits input
      ∧ (∀ m, cause = .receive m → m ∈ c.network) ∧ ∀ id, cause = .read id → id = world.now := by
  cases input
  case receive sender message =>
    by_cases obliges : message.obliges
    case neg => exact ⟨.other, (absurd · obliges), nofun, nofun⟩
    obtain ⟨sent, mem, part⟩ := allowed
    obtain ⟨body, means, mem⟩ := network _ mem message part obliges
    cases (t.up node up).id
    exact ⟨_, fun _ => ⟨body, means, rfl⟩, fun _ same => Raft.Input.receive.inj same ▸ mem, nofun⟩
  case read id => exact ⟨_, rfl, nofun, fun _ same => Raft.Input.read.inj same ▸ allowed⟩
  case snapshotTaken index handle =>
    refine ⟨.other, ⟨allowed.1, ?_⟩, nofun, nofun⟩
    have within := (t.queued up).isPrefix.trans (List.take_prefix ..)
    exact (congrArg _ allowed.2).trans <| List.map_take.trans
      (Raft.Proof.take_eq_of_prefix within (List.length_map Entry.abs ▸ allowed.1)).symm
  all_goals exact ⟨.other, allowed, nofun, nofun⟩

/-- The twin is a server of a lawful run, so the theorem holds of its log and of each offer that it can get. -/
theorem valid {r : Raft.Proof.Lawful} {i : Nat} (t : h.Twin world.data world.founders n ((r.cluster i).hosts n))
    (up : h.node = some node) (sent : ∀ m, cause = .receive m → Sent r i m) : (h.context world node cause).Valid := by
  have runs := t.up node up
  have state : r.state i n = node.abs world.data := t.state.trans (state_of_node up)
  have log : (r.state i n).log = (h.context world node cause).log := congrArg (·.log) state
  exact {
    sound := { runs with config := rfl, issued := rfl, written := rfl, tasks := rfl }
    role := runs.role
    founders := runs.founders
    marks := by simp [context, disks, images, runs.issued, Nat.add_assoc]
    newest := by simp [context, disks, images, List.getLast?_scanl, runs.newest]
    applied := by simpa [context] using (List.prefix_take_iff.1 (t.queued up).isPrefix).2
    candidate := fun role x hx => Nat.lt_of_le_of_lt
      ((Raft.Proof.created_state r i n).sorted x _ (log ▸ hx) List.prefix_rfl)
      (Nat.lt_of_lt_of_eq (Raft.Proof.candidate_lastTerm (state ▸ role)) (congrArg (·.term) state))
    matching := fun _ _ o received x y hx hy =>
      have ⟨k, _, a, _, acts, _, offered, _⟩ := (sent _ received).offer
      Raft.Proof.logMatching r i (k + 1) n a.leader x y (log ▸ hx) (acts.does.after ▸ hy.trans offered)
    committed := fun _ _ o received =>
      have ⟨k, _, a, _, acts, _, offered, commit, _⟩ := (sent _ received).offer
      have decided := Raft.Proof.stateMachineSafety r i (k + 1) n a.leader _ _ (.inr (congrArg _ state.symm))
        (.inr (congrArg _ acts.does.after.symm))
      Raft.Proof.Comparable.mono decided List.prefix_rfl <| List.prefix_take_iff.2
        ⟨(List.take_prefix ..).trans offered, Nat.le_trans (List.length_take_le ..) commit⟩ }

/-- The new disk is the node's state. So it has all that the node believes, and the result of every task. -/
theorem after {s : Step} {sends : List Raft.Send} (t : h.Twin world.data world.founders n twin)
    (up : h.node = some node) (lawful : Lawful (h.context world node cause) s)
    (covered : ∀ to message after, .send to message after ∈ s.effects →
      Envelope.Among ⟨n, to, message⟩ world.data (⟨·, ·, after.getD 0 - h.durable⟩ ∈ sends)) :
    Twin { h.enqueue n s.issueWrite with node := some s.node } world.data world.founders n
      (twin.next (.step cause { (h.context world node cause).step s with sends })) := by
  have runs := t.up node up
  have sound := lawful.sound
  let h' : Host := { h.enqueue n s.issueWrite with node := some s.node }
  have writes : h'.writes = h.writes ++ (s.write.map (s.node.disk.issued, ·)).toList := lawful.enqueue_writes n
  have tasks : h'.tasks = h.tasks ++ s.effects.flatMap (·.tasks) := by
    cases write : s.write <;> simp [h', enqueue, Step.issueWrite, write, Effect.tasks]
  have written : node.persistent.write (s.write.getD {}) = s.node.persistent := sound.written
  have issued : s.node.disk.issued = h.durable + h.writes.length + if s.write.isSome then 1 else 0 :=
    runs.issued ▸ sound.issued
  have images : h'.images = h.images ++ (s.write.map fun _ => s.node.persistent).toList := by
    rw [images, writes, List.scanl_append, show h'.disk = h.disk from rfl, runs.newest, ← written]
    cases s.write <;> simp [images]
  have disks : h'.disks world.data
      = h.disks world.data ++ (s.write.map fun _ => s.node.persistent.abs world.data).toList := by
    rw [disks, images]; cases s.write <;> simp [disks]
  have keep {holds} (old : h.Always world.data holds) (new : ∀ mark, holds mark (s.node.persistent.abs world.data)) :
      h'.Always world.data holds := fun j d image => by
    rw [disks, List.getElem?_append] at image
    split at image
    · exact old j d image
    · obtain ⟨_, -, rfl⟩ := Option.map_eq_some_iff.1 (Option.mem_toList.1 (List.mem_of_getElem? image))
      exact new _
  have queued := (t.queued up).append sound.tasks
  have backs (after x) (handed : x <+: s.node.handed world.data) (old : h.Backs world.data after x) :
      h'.Backs world.data after x := keep old fun _ _ => handed.trans (List.take_prefix ..)
  refine {
    state := rfl
    disk := (congrArg (· ++ _) t.disk).trans disks.symm
    lastApplied := t.lastApplied
    outbox := List.forall_mem_append.2
      ⟨fun it mem => (t.outbox it mem).imp_right (·.mono (List.mem_append_left _)), fun it mem => ?outbox⟩
    marks := ?marks
    names := images ▸ List.forall_mem_append.2 ⟨t.names, fun image mem => ?names⟩
    machine := backs _ _ queued.isPrefix t.machine
    tasks := tasks ▸ queued.weaken backs
    up := ?up
    down := (nomatch ·) }
  case outbox =>
    obtain ⟨effect, issued, posted⟩ := List.mem_filterMap.1 mem
    cases effect <;> cases posted
    exact ⟨rfl, (covered _ _ _ (Step.mem_issueWrite issued)).mono (List.mem_append_right _)⟩
  case marks =>
    show h'.writes.map _ = List.range' (h.durable + 1) h'.writes.length
    rw [writes, issued]
    cases s.write <;> simp [t.marks, List.range'_concat, Nat.add_right_comm]
  case names =>
    obtain ⟨_, -, rfl⟩ := Option.map_eq_some_iff.1 (Option.mem_toList.1 mem)
    exact sound.formed.snapshot
  case up =>
    rintro _ ⟨⟩
    show h'.Runs ..
    exact { sound with
      id := (congrArg (·.id) sound.config).trans runs.id
      founders := sound.config ▸ runs.founders
      role := lawful.role
      believes := keep sound.believes fun _ => ⟨fun _ => ⟨rfl, rfl⟩, fun _ _ => List.take_prefix ..⟩
      issued := by rw [writes, issued]; cases s.write <;> simp [Nat.add_assoc, h', enqueue]
      newest := by
        rw [writes, List.foldl_append, show h'.disk = h.disk from rfl, runs.newest, ← written]
        cases s.write <;> rfl }

/-- The twin takes the node's step, with the messages of `exists_sends`. -/
theorem step {r : Raft.Proof.Lawful} (handlers : HandlersAreLawful)
    (t : h.Twin world.data world.founders n ((r.cluster world.now).hosts n)) (up : h.node = some node)
    (network : world.Within (r.cluster world.now)) (allowed : h.Allows world n (.step input)) :
    ∃ answer, Answers world n h (.step input) (r.cluster world.now) answer := by
  obtain ⟨cause, admits, sent, named⟩ := t.admits up network allowed
  have lawful := handlers (t.valid up sent) admits
  obtain ⟨sends, maySend, covered⟩ := exists_sends lawful.effects
  let s := (h.context world node cause).step (Step.handle { node } input)
  have same : ((r.cluster world.now).hosts n).step ⟨world.founders, []⟩ n cause { s with sends }
      = { s with sends } := by
    rw [Raft.Host.step, t.state, t.disk, t.lastApplied, state_of_node up, ← (t.up node up).id]; rfl
  refine ⟨.step cause { s with sends }, { allowed := ⟨fun o _ => ?_, ?_⟩, twin := ?_, serves := ?_ }⟩
  · exact same ▸ Raft.Step.keeps_of_clauses (serves := []) lawful.keeps maySend nofun o
  · cases cause <;> first | exact sent _ rfl | exact named _ rfl | trivial
  · simp only [Host.next, up]
    exact t.after up lawful (covered n)
  · rintro _ ⟨⟩ _ id index up' ready
    cases up.symm.trans up'
    exact ⟨_, _, rfl, same ▸ lawful.effects (.readReady id index) (Step.mem_issueWrite ready)⟩

end Core.Host.Twin
