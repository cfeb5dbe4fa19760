import Refinement.Simulation.Twin

/-! # The events of the host itself

The twin answers each of them with its event of the same name. A start is a step that raises the commit index. -/

namespace Core.Host.Twin

variable {world : World} {n : NodeId} {h : Host} {c : Raft.Cluster} {event : Event}
variable (t : h.Twin world.data world.founders n (c.hosts n))
include t

/-- Where the host has nothing to do, its twin applies no entry. -/
theorem idles (same : h.next world.data n event = h) (silent : h.leaving event = [] := by rfl)
    (down : ∀ input, event = .step input → h.node = none := by rintro _ ⟨⟩) :
    ∃ answer, Answers world n h event c answer :=
  ⟨.apply 0, {
    allowed := by simpa [Raft.Cluster.Allows, t.lastApplied] using t.machine_prefix.length_le
    twin := by rw [same]; exact t
    leaving := by rw [silent]; exact List.forall_mem_nil _
    serves := fun input step _ _ _ up => nomatch (down input step).symm.trans up }⟩

/-- A message whose write is durable is one that waits for no more writes. -/
theorem flush : ∃ answer, Answers world n h .flush c answer := by
  refine ⟨.flush, {
    allowed := trivial
    twin := { t with outbox := fun it mem => ?_, up := fun node up => { t.up node up with } }
    leaving := List.forall_mem_map.2 fun it mem => ?_ }⟩
  all_goals
    obtain ⟨mem, when⟩ := List.mem_filter.1 mem
    obtain ⟨sender, among⟩ := t.outbox it mem
    replace when := of_decide_eq_true when
  · exact ⟨sender, among.mono fun mem => List.mem_filter.2 ⟨mem, decide_eq_true (Nat.sub_ne_zero_of_lt when)⟩⟩
  · exact among.mono fun mem => List.mem_append_right _
      (List.mem_map.2 ⟨_, List.mem_filter.2 ⟨mem, decide_eq_true (Nat.sub_eq_zero_of_le when)⟩, by rw [sender]⟩)

/-- The disks that a crash can leave become fewer, so all that held of them still holds. -/
theorem sync : ∃ answer, Answers world n h .sync c answer := by
  obtain ⟨node, disk, durable, _ | ⟨⟨mark, write⟩, writes⟩, outbox, machine, tasks⟩ := h
  · exact t.idles rfl
  obtain ⟨(rfl : mark = durable + 1), marks⟩ := List.cons.inj t.marks
  let h : Host := ⟨node, disk, durable, (durable + 1, write) :: writes, outbox, machine, tasks⟩
  let h' := h.next world.data n .sync
  have images : h.images = disk :: h'.images := List.scanl_cons
  have disks : h.disks world.data = disk.abs world.data :: h'.disks world.data := congrArg (List.map _) images
  have keep {holds} (always : h.Always world.data holds) : h'.Always world.data holds := fun j d image =>
    (Nat.add_right_comm .. ▸ always (j + 1) d (disks ▸ image) : holds (durable + 1 + j) d)
  obtain _ | node := node
  · cases (t.down rfl).1
  have runs := t.up node rfl
  refine ⟨.sync, {
    allowed := by simp [Raft.Cluster.Allows, t.disk, Host.disks, Host.images]
    twin := { t with
      disk := congrArg List.tail (t.disk.trans disks)
      outbox := fun it mem => (t.outbox it mem).imp_right (·.mono fun mem => List.mem_map.2 ⟨_, mem, rfl⟩)
      marks
      names := fun image mem => t.names image (images ▸ List.mem_cons_of_mem _ mem)
      machine := keep t.machine
      tasks := t.tasks.weaken fun _ _ _ => keep
      up := ?_
      down := nofun } }⟩
  rintro _ ⟨⟩
  exact { runs with
    believes := keep runs.believes
    durable := Nat.le_succ_of_le runs.durable
    issued := runs.issued.trans (Nat.add_right_comm durable _ 1) }

/-- A task runs when its write is durable. Then every disk has its result. -/
theorem apply : ∃ answer, Answers world n h .apply c answer := by
  obtain ⟨node, disk, durable, writes, outbox, machine, _ | ⟨task, tasks⟩⟩ := h
  · exact t.idles rfl
  by_cases ready : task.after ≤ durable
  case neg => exact t.idles (if_neg ready)
  obtain _ | node := node
  · cases (t.down rfl).2.1
  obtain ⟨⟨grows, -⟩, backed, rest⟩ := t.tasks
  simp only [Task.abs_map] at grows backed rest
  have longer : machine.length ≤ (task.run world.data machine).length := by simpa using grows.length_le
  have runs := t.up node rfl
  refine ⟨.apply ((task.run world.data machine).length - (c.hosts n).lastApplied), { allowed := ?_, twin := ?_ }⟩
  · simpa [Raft.Cluster.Allows, t.lastApplied, t.state, longer] using rest.isPrefix.length_le
  simp only [Host.next, ready, if_true]
  exact { t with
    lastApplied := by simp [Raft.Host.next, t.lastApplied, longer]
    machine := fun j d image _ => backed j d image (Nat.le_add_right_of_le ready)
    tasks := rest
    up := by rintro _ ⟨⟩; exact { runs with applied := Nat.le_trans runs.applied longer }
    down := nofun }

/-- The snapshot and what the state machine has kept are both prefixes of the disk's log. -/
theorem crash (survived : Nat) : ∃ answer, Answers world n h (.crash survived) c answer := by
  have names := t.names _ disk_mem_images
  have kept := (List.take_prefix survived h.machine).map Entry.abs
  have within := kept.trans (t.machine.now (Nat.zero_le _))
  let after := h.next world.data n (.crash survived)
  have machine : ((c.hosts n).next (.crash (h.disk.abs world.data) (h.machine.take survived).length)).state.machine
      = after.machine.map Entry.abs := by
    have handed := List.prefix_iff_eq_take.1 (kept.trans t.machine_prefix)
    have stored := List.prefix_iff_eq_take.1 within
    have base := Log.take_base names
    simp only [List.length_map, PersistentState.abs, Snapshot.abs] at handed stored base
    simp only [after, Host.next, Raft.Host.next, PersistentState.abs]
    grind only
  refine ⟨.crash (h.disk.abs world.data) (h.machine.take survived).length, {
    allowed := ⟨t.disk ▸ List.mem_map_of_mem disk_mem_images, t.lastApplied ▸ List.length_take_le' ..⟩
    twin := ?_ }⟩
  have twin := twin_of_down (founders := world.founders) (n := n) (machine := after.machine) names <| by
    simp only [after, Host.next]
    split
    · exact List.prefix_append ..
    · exact within
  simp only [Raft.Host.next] at machine ⊢
  rw [machine, List.length_map]
  exact twin

omit t in
/-- A follower may take for committed what its state machine has. -/
theorem keeps_start {s : Raft.Step} {commit : Nat} (follower : s.before.role = .follower)
    (after : s.toReaction = { after := { s.before with commit } }) (disk : s.disk = [s.before.toStored])
    (snapshot : s.before.snapshot ≤ s.before.commit) (le : s.before.commit ≤ commit)
    (within : commit ≤ s.before.log.length) (machine : s.before.log.take commit = s.before.machine)
    (o : Raft.Obligation) : s.Keeps o := by
  obtain ⟨reaction, _⟩ := s
  dsimp only at after
  subst after
  cases o <;> simp_all [Raft.Step.Keeps, Raft.Step.Leads, Raft.Step.Was, Raft.Step.diskAfter, Raft.State.committed]
  all_goals omega

/-- The state machine is a prefix of the log, so the new node has handed over exactly what the machine has. -/
theorem start {config : Config} (allowed : h.Allows world n (.start config)) :
    ∃ answer, Answers world n h (.start config) c answer := by
  obtain ⟨node, disk, durable, writes, outbox, machine, tasks⟩ := h
  obtain ⟨rfl, id, founders⟩ := allowed
  obtain ⟨rfl, rfl, rfl⟩ := t.down rfl
  cases restarts : Node.restart config disk machine.length with
  | error => exact t.idles (by simp only [Host.next, restarts]; rfl)
  | ok node =>
  have names := t.names _ disk_mem_images
  have within := t.machine.now (Nat.zero_le _)
  have short : machine.length ≤ (disk.log.abs world.data).length := List.length_map Entry.abs ▸ within.length_le
  have handed : (disk.log.abs world.data).take machine.length = machine.map Entry.abs :=
    List.length_map Entry.abs ▸ (List.prefix_iff_eq_take.1 within).symm
  obtain ⟨base, started⟩ : disk.log.base.index ≤ machine.length ∧ node = ⟨config, disk.currentTerm, disk.votedFor,
      disk.log, config.membershipAt disk.log disk.log.lastIndex, {}, machine.length, machine.length, machine.length,
      .follower none false⟩ := by
    simp only [Node.restart] at restarts
    repeat' split at restarts
    all_goals cases restarts
    exact ⟨by omega, rfl⟩
  have state : node.abs world.data = { (c.hosts n).state with commit := machine.length } := by
    rw [t.state, started]
    exact congrArg (Raft.State.mk _ _ _ · _ _ _ _) handed
  refine ⟨.step .other { after := node.abs world.data }, { allowed := ⟨fun o _ => ?_, trivial⟩, twin := ?_ }⟩
  · refine keeps_start (commit := machine.length) ?_ (congrArg (Raft.Reaction.mk · _ _ _) state) ?_ ?_ ?_ ?_ ?_ o
    all_goals simp only [Raft.Host.step, t.state, t.disk, Host.disks, Host.images, List.scanl_nil]
    all_goals first | assumption | rfl | exact Nat.le_refl _
  simp only [Host.next, restarts, Except.toOption, Raft.Host.next, Option.toList, List.append_nil]
  subst started
  refine { t with state := rfl, tasks := handed.symm, up := ?_, down := nofun }
  rintro _ ⟨⟩
  exact {
    id, founders, role := trivial, issued := rfl, newest := rfl
    durable := Nat.le_refl _, applied := Nat.le_refl _
    formed := ⟨names, config.membershipAt_abs names, base, Nat.le_refl _, Log.length_abs names ▸ short, .nil, nofun⟩
    believes := always_of_idle rfl ⟨fun _ => ⟨rfl, rfl⟩, fun _ _ => List.take_prefix ..⟩ }

end Core.Host.Twin
