import Raft.Proof.Events
import Refinement.Simulation.Messages
import Refinement.Sound

/-! # A host and its twin

The twin of a host is a host of the obligations. Its state, its disks and its state machine are functions of the host's.
Its outbox has at least what the host's messages mean. -/

namespace Core

open Raft (Stored)

theorem Queued.weaken {data : Data} {backed backed' : Mark → Raft.Log → Prop} {first last : Raft.Log}
    {tasks : List Task} (h : Queued data backed first tasks last)
    (weaker : ∀ after x, x <+: last → backed after x → backed' after x) : Queued data backed' first tasks last := by
  induction tasks generalizing first with
  | nil => exact h
  | cons task tasks ih => exact ⟨h.1, weaker _ _ h.2.2.isPrefix h.2.1, ih h.2.2⟩

theorem Task.abs_map (task : Task) (data : Data) (machine : List Entry) :
    task.abs data (machine.map Entry.abs) = (task.run data machine).map Entry.abs := by
  cases task <;> simp [abs, run, Snapshot.abs]

namespace Host

variable (h : Host) (data : Data)

/-- The disk, and then the disk after each write under way. -/
def images : List PersistentState := h.writes.scanl (·.write ·.2) h.disk

def disks : List Stored := h.images.map (·.abs data)

/-- It holds of each disk that a crash can leave from now on, with the mark of its last write. -/
def Always (holds : Mark → Stored → Prop) : Prop := ∀ j d, (h.disks data)[j]? = some d → holds (h.durable + j) d

/-- Every disk from the write `after` on has these entries. -/
def Backs (after : Mark) (entries : Raft.Log) : Prop := h.Always data fun mark d => after ≤ mark → entries <+: d.log

/-- While the host is down, its twin is in the state that the crash has left. -/
def state : Raft.State :=
  h.node.elim { h.disk.abs data with commit := h.disk.log.base.index, machine := h.machine.map Entry.abs } (·.abs data)

variable (founders : Ids) (n : NodeId)

/-- The invariant of a node, and how it fits the disk and the state machine of its host. -/
structure Runs (node : Node) : Prop where
  id : node.id = n
  founders : node.config.voters = founders ∨ node.config.voters = []
  formed : node.Formed data
  role : node.FitsRole
  believes : h.Always data (node.Believes data)
  durable : node.disk.durable ≤ h.durable
  issued : node.disk.issued = h.durable + h.writes.length
  newest : h.writes.foldl (·.write ·.2) h.disk = node.persistent
  applied : node.lastApplied ≤ h.machine.length

/-- The host keeps its invariant, and `twin` is its twin. -/
structure Twin (twin : Raft.Host) : Prop where
  state : twin.state = h.state data
  disk : twin.disk = h.disks data
  lastApplied : twin.lastApplied = h.machine.length
  outbox : ∀ it ∈ h.outbox, it.1.sender = n ∧ it.1.Among data (⟨·, ·, it.2 - h.durable⟩ ∈ twin.outbox)
  marks : h.writes.map (·.1) = List.range' (h.durable + 1) h.writes.length
  names : ∀ image ∈ h.images, image.log.snapshot.Names data
  /-- No crash leaves a state machine that is ahead of the log. -/
  machine : h.Backs data 0 (h.machine.map Entry.abs)
  tasks : Queued data (h.Backs data) (h.machine.map Entry.abs) h.tasks (h.state data).machine
  up : ∀ node, h.node = some node → h.Runs data founders n node
  down : h.node = none → h.writes = [] ∧ h.tasks = [] ∧ h.durable = 0

variable {h data founders n}

theorem disk_mem_images : h.disk ∈ h.images := List.mem_of_head? List.head?_scanl

theorem state_of_node {node : Node} (up : h.node = some node) : h.state data = node.abs data := by rw [state, up]; rfl

theorem Always.now {holds} (always : h.Always data holds) : holds h.durable (h.disk.abs data) :=
  always 0 _ (by rw [disks, images, List.getElem?_map, List.getElem?_scanl_zero]; rfl)

theorem always_of_idle {holds} (idle : h.writes = []) (now : holds h.durable (h.disk.abs data)) :
    h.Always data holds := by
  rintro (_ | j) d image <;> rw [disks, images, idle, List.scanl_nil] at image <;> cases image
  exact now

theorem Twin.machine_prefix {twin} (t : h.Twin data founders n twin) :
    h.machine.map Entry.abs <+: twin.state.machine := t.state ▸ t.tasks.isPrefix

theorem Twin.queued {twin node} (t : h.Twin data founders n twin) (up : h.node = some node) :
    Queued data (h.Backs data) (h.machine.map Entry.abs) h.tasks (node.handed data) :=
  (state_of_node up ▸ t.tasks : Queued _ _ _ _ (node.abs data).machine)

/-- A host that is down has nothing but its disk and its state machine. -/
theorem twin_of_down {disk : PersistentState} {machine : List Entry} (names : disk.log.snapshot.Names data)
    (within : machine.map Entry.abs <+: disk.log.abs data) :
    Twin { disk, machine } data founders n
      ⟨Host.state { disk, machine } data, [disk.abs data], [], machine.length⟩ where
  state := rfl
  disk := by rw [disks, images, List.scanl_nil]; rfl
  lastApplied := rfl
  outbox := List.forall_mem_nil _
  marks := rfl
  names := by rwa [images, List.scanl_nil, List.forall_mem_singleton]
  machine := always_of_idle rfl fun _ => within
  tasks := rfl
  up _ := (nomatch ·)
  down _ := ⟨rfl, rfl, rfl⟩

end Host

/-- The twin in the cluster `c` can answer the host's `event` with `answer`, and is its twin again. -/
structure Answers (world : World) (n : NodeId) (h : Host) (event : Event) (c : Raft.Cluster) (answer : Raft.Event) :
    Prop where
  allowed : c.Allows Raft.allObligations ⟨world.founders, []⟩ world.now n answer
  twin : (h.next world.data n event).Twin world.data world.founders n ((c.hosts n).next answer)
  leaving : ∀ it ∈ h.leaving event, it.Among world.data (⟨it.sender, ·, ·⟩ ∈ (c.next n answer).network) := by
    exact List.forall_mem_nil _
  /-- The twin serves no read itself. It is enough that it may. -/
  serves : ∀ input, event = .step input → ∀ node id index, h.node = some node →
    .readReady id index ∈ (step node input).2 → ∃ input reaction, answer = .step input reaction
      ∧ ((c.hosts n).step ⟨world.founders, []⟩ n input reaction).MayServe id index := by rintro _ ⟨⟩

end Core
