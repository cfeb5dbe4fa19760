import Raft.Obligations

/-! # What is assumed of the world

A `Run` has one event at each time, and `Happens` says what each event needs and does. Numbers in
brackets are those of the assumptions in `specs/obligations.md`. The data are from `Server.lean`:

* `ServerId` is any natural number. A `Config` is the voters, with the old voters if it is joint.
* `Stored` is a term, a vote, a whole log, and the index `snapshot` at which a snapshot ends (7).
* `State` adds what is only in memory, such as `role` and `commit`. Its `machine` is the entries
  that it has handed to its state machine. By default it is an empty follower in term 0.
* A `Message` is a sender, a term and a body: a request for votes, a vote, a leader's request or
  an acknowledgement (2, 7). A vote names its candidate. Where it does not, as in raft-core, the
  host must deliver it to its addressee alone (2). A `Send` is one that leaves when `waits` more writes are durable.
* An `Input` is the cause of a step: a message, a read, or `other`, such as a timeout or a proposal.
* A `Reaction` is the state `after` a step, at most one `write` (3), what it `sends`, and the reads
  that it `serves` (8). Only the obligations restrict it. -/

namespace Raft

/-- A server with its surroundings. -/
structure Host where
  state : State := {}
  /-- The durable state, then the state after each write under way. -/
  disk : List Stored := [{}]
  /-- The messages that have not left yet. -/
  outbox : List Send := []
  /-- How many entries of `state.machine` the state machine has applied. -/
  lastApplied : Nat := 0

structure Cluster where
  hosts : ServerId → Host := fun _ => {}
  /-- Every message that has ever left. -/
  network : List Message := []

def Cluster.set (c : Cluster) (n : ServerId) (h : Host) : Cluster :=
  { c with hosts := fun m => if m = n then h else c.hosts m }

inductive Event
  | step (input : Input) (reaction : Reaction) | flush | sync | apply (count : Nat)
  | crash (left : Stored) (survived : Nat)

/-- At time `now`, the event can happen at server `n`, and turns the cluster `c` into `c'`. -/
def Cluster.Happens (c c' : Cluster) (now : Nat) (n : ServerId) (event : Event) : Prop :=
  let h := c.hosts n
  match event with
  -- The server takes a step (3). It may get any message that has ever left, and no other (2).
  -- A read is named by the time at which it arrives (8).
  | .step input r =>
    (∀ m, input = .receive m → m ∈ c.network) ∧ (∀ id, input = .read id → id = now)
    ∧ c' = c.set n
      { h with state := r.after, disk := h.disk ++ r.write.toList, outbox := h.outbox ++ r.sends }
  -- The messages that wait for no write leave (5).
  | .flush =>
    let leaving : List Message := (h.outbox.filter (·.waits = 0)).map fun m =>
      { sender := n, term := m.term, body := m.body }
    c' = { c.set n { h with outbox := h.outbox.filter (·.waits ≠ 0) } with
      network := c.network ++ leaving }
  -- The oldest write becomes durable (4), so every message waits for one less.
  | .sync =>
    let outbox := h.outbox.map fun m => { m with waits := m.waits - 1 }
    1 < h.disk.length ∧ c' = c.set n { h with disk := h.disk.tail, outbox }
  -- The state machine applies the next entries that it was handed (6). A snapshot brings many.
  | .apply count =>
    h.lastApplied + count ≤ h.state.machine.length
    ∧ c' = c.set n { h with lastApplied := h.lastApplied + count }
  -- A crash leaves one of the disk's states (4), and loses the outbox and the memory (5). The
  -- commit index is not stored: it restarts at the snapshot, which has only committed entries.
  -- The state machine may have storage of its own, so `survived` of its applied entries remain.
  -- If that is no more than the snapshot, it loads the snapshot (6).
  | .crash left survived =>
    let machine :=
      if survived ≤ left.snapshot then left.log.take left.snapshot
      else h.state.machine.take survived
    left ∈ h.disk ∧ survived ≤ h.lastApplied ∧ c' = c.set n
      { state := { left with commit := left.snapshot, machine },
        disk := [left], outbox := [], lastApplied := machine.length }

/-- All that an obligation sees of a step. -/
def Host.step (h : Host) (founders : Config) (self : ServerId) (input : Input) (r : Reaction) :
    Step :=
  { r with self, founders, input, before := h.state, disk := h.disk, applied := h.lastApplied }

/-- An endless run from empty hosts and one founding configuration (1), in which every step keeps
the obligations in `kept`. At time `i`, `event i` happens at `server i`. -/
structure Run (kept : Obligation → Prop) where
  founders : Config
  cluster : Nat → Cluster
  server : Nat → ServerId
  event : Nat → Event
  starts : cluster 0 = {}
  happens : ∀ i, (cluster i).Happens (cluster (i + 1)) i (server i) (event i)
  keeps : ∀ i input reaction, event i = .step input reaction → ∀ o, kept o →
    (((cluster i).hosts (server i)).step founders (server i) input reaction).Keeps o

abbrev allObligations : Obligation → Prop := fun _ => True

end Raft
