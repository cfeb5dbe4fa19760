import Core.Step

/-! # The host: what surrounds a node of raft-core

A host has a disk, a state machine, and the messages that have not left yet. It calls `Node.restart` and `step`, and
carries out the effects. `Host.Allows` is all that is assumed of it, and `Host.next` all that it does. Numbers in
brackets are those of the assumptions in `specs/host.md`. -/

namespace Core

/-- What the handle of a snapshot refers to: the entries that the state machine had applied (7). -/
abbrev Data := Bytes → List Entry

structure Envelope where
  sender : NodeId
  to : NodeId
  message : Message
  deriving DecidableEq

/-- Work for the state machine. -/
inductive Task
  | apply (index : Index) (entry : Entry)
  | restore (snapshot : Snapshot) (after : Mark)

/-- The write that has to be durable first. -/
def Task.after : Task → Mark
  | .apply .. => 0
  | .restore _ after => after

/-- The index that the state machine reports after the task. -/
def Task.index : Task → Index
  | .apply index _ => index
  | .restore snapshot _ => snapshot.lastIncludedIndex

def Task.run (data : Data) (machine : List Entry) : Task → List Entry
  | .apply _ entry => machine ++ [entry]
  | .restore snapshot _ => data snapshot.handle

structure Host where
  /-- Nothing before the first start, and after a crash. -/
  node : Option Node := none
  /-- What a crash leaves. -/
  disk : PersistentState := {}
  /-- The newest write of this process that is in `disk`, and the writes under way. -/
  durable : Mark := 0
  writes : List (Mark × Write) := []
  /-- Each message with the write that it waits for. -/
  outbox : List (Envelope × Mark) := []
  /-- The state machine, as the entries that it has applied (6), and what it has yet to do. -/
  machine : List Entry := []
  tasks : List Task := []

def Effect.tasks : Effect → List Task
  | .apply first entries => (entries.zipIdx first).map fun (entry, index) => .apply index entry
  | .restore snapshot after => [.restore snapshot after]
  | _ => []

/-- The host of `self` puts the effects of a step into its queues, in order (3). It need not even obey `halt`. -/
def Host.enqueue (h : Host) (self : NodeId) (effects : List Effect) : Host :=
  { h with
    writes := h.writes ++ effects.filterMap fun | .persist mark write => some (mark, write) | _ => none
    outbox := h.outbox ++ effects.filterMap fun
      | .send to message after => some (⟨self, to, message⟩, after.getD 0)
      | _ => none
    tasks := h.tasks ++ effects.flatMap (·.tasks) }

/-- The request with only `count` of its entries, after the first `skip`. -/
def AppendEntries.part (request : AppendEntries) (skip count : Nat) : AppendEntries :=
  let skipped : Log := ⟨⟨request.prevLog.index, request.prevLog.term, [], none⟩, request.entries.take skip⟩
  { request with prevLog := skipped.last, entries := (request.entries.drop skip).take count }

/-- A message arrives as it was sent, but AppendEntries may be cut into parts (2). -/
def Message.IsPartOf (message sent : Message) : Prop :=
  message = sent
    ∨ ∃ request skip count, sent = .appendEntries request ∧ message = .appendEntries (request.part skip count)

inductive Event
  | start (config : Config)
  | step (input : Input)
  /-- The messages leave whose writes are durable. -/
  | flush
  /-- The oldest write becomes durable. -/
  | sync
  /-- The state machine does its next task. -/
  | apply
  /-- The process dies. A state machine with storage of its own keeps `survived` of its entries. -/
  | crash (survived : Nat)

/-- What the host of `self` can know of the world at a time. -/
structure World where
  founders : Ids
  data : Data
  now : Nat
  /-- Every message that has ever left. -/
  network : List Envelope

/-- The event can happen. Timeouts, proposals, transfers and changes of the members can come at any time. -/
def Host.Allows (h : Host) (world : World) (self : NodeId) : Event → Prop
  -- A server is a founder or joins, and has any limits (1).
  | .start config => h.node = none ∧ config.id = self ∧ (config.voters = world.founders ∨ config.voters = [])
  -- It may get any message that has ever left for it, and no other (2).
  | .step (.receive sender message) => ∃ sent, ⟨sender, self, sent⟩ ∈ world.network ∧ message.IsPartOf sent
  -- The reports of the disk (4) and of the state machine (6, 7) may be late, but they are true.
  | .step (.durable mark) => mark ≤ h.durable
  | .step (.applied index) => index ≤ h.machine.length
  | .step (.snapshotTaken index handle) => index ≤ h.machine.length ∧ world.data handle = h.machine.take index
  -- A read is named by the time at which it arrives (8).
  | .step (.read id) => id = world.now
  | _ => True

/-- The host after the event. An event for which there is nothing to do changes nothing. -/
def Host.next (h : Host) (data : Data) (self : NodeId) : Event → Host
  | .start config => { h with node := (Node.restart config h.disk h.machine.length).toOption }
  | .step input => match h.node with
    | some node => { h.enqueue self (step node input).2 with node := some (step node input).1 }
    | none => h
  -- (5)
  | .flush => { h with outbox := h.outbox.filter (h.durable < ·.2) }
  -- (4)
  | .sync => match h.writes with
    | (mark, write) :: writes => { h with disk := h.disk.write write, durable := mark, writes }
    | [] => h
  -- (6)
  | .apply => match h.tasks with
    | task :: tasks => if task.after ≤ h.durable then { h with machine := task.run data h.machine, tasks } else h
    | [] => h
  -- All else is lost (5). The state machine loads the snapshot, if it has kept less (6).
  | .crash survived =>
    let kept := h.machine.take survived
    let snapshot := h.disk.log.snapshot
    { disk := h.disk, machine := if kept.length < snapshot.lastIncludedIndex then data snapshot.handle else kept }

/-- The messages that leave in the event. -/
def Host.leaving (h : Host) : Event → List Envelope
  | .flush => (h.outbox.filter (·.2 ≤ h.durable)).map (·.1)
  | _ => []

end Core
