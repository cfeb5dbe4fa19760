import Cluster.Safety

/-! # The statement for clients: `theorem Core.durable (r : Run) : r.Durable`

Figure 3 says that logs agree. This says that they have the commands of the clients, and that no crash takes them away. -/

namespace Core

/-- The first entry has index 1. -/
def entryAt (entries : List Entry) : Index → Option Entry
  | 0 => none
  | before + 1 => entries[before]?

/-- The log of the node, or that of the disk while it is down. -/
def Host.log (h : Host) : Log := h.node.elim h.disk.log (·.log)

/-- The host may delete any snapshot but that of the log on its disk, and those that a write under way can name (7). -/
def Host.MayDelete (h : Host) (handle : Bytes) (index : Index) : Prop :=
  handle ≠ h.disk.log.snapshot.handle ∧ (index ≤ h.disk.log.base.index ∨ h.log.base.index < index)

/-- The input tells the node of a snapshot that is not out of date. -/
def Input.Brings (node : Node) (handle : Bytes) : Input → Prop
  | .snapshotTaken index taken => taken = handle ∧ node.log.base.index < index
  | .receive _ (.installSnapshot request) =>
    request.snapshot.handle = handle ∧ node.commitIndex < request.snapshot.lastIncludedIndex
  | _ => False

/-- More than half of the voters have the property. This is false if there are no voters. -/
def Majority (voters : Ids) (property : NodeId → Prop) : Prop :=
  ∃ servers : Ids, servers.Sublist voters ∧ voters.length < 2 * servers.length ∧ ∀ a ∈ servers, property a

/-- A joint configuration needs a majority of its old voters too. -/
def Quorum (members : Membership) (property : NodeId → Prop) : Prop :=
  Majority members.voters property ∧ (members.oldVoters = [] ∨ Majority members.oldVoters property)

namespace Run

variable (r : Run)

/-- At time `i`, a node is given `command` in a batch, and reports that it has this index and term. -/
def Proposes (i : Nat) (command : Bytes) (index term : Nat) := ∃ node commands first place,
  (r.host i (r.server i)).node = some node ∧ r.event i = .step (.propose commands)
  ∧ .proposed first term ∈ (step node (.propose commands)).2 ∧ commands[place]? = some command ∧ index = first + place

/-- Whatever is decided at the index and with the term of a proposal is that command. -/
def Validity := ∀ i j a x command index entry, r.Proposes i command index entry.term → r.Decided j a x →
  entryAt x index = some entry → entry.payload = .command command

/-- A command that is decided was proposed before, for that index. -/
def NoCreation := ∀ j a x command index term, r.Decided j a x → entryAt x index = some ⟨term, .command command⟩ →
  ∃ i < j, r.Proposes i command index term

/-- A start with sound settings succeeds, with all that the disk has. Terms and indexes on a disk end at 2^63 (1). -/
def Recovery := ∀ i config, let disk := (r.host i (r.server i)).disk
  r.event i = .start config → (config.voters = [] ∨ config.id ∈ config.voters) →
  0 < config.limits.batch → 0 < config.limits.window → disk.currentTerm ≤ diskLimit → disk.log.base.index ≤ diskLimit →
  ∃ node, (r.host (i + 1) (r.server i)).node = some node ∧ ⟨node.currentTerm, node.votedFor, node.log⟩ = disk

/-- `has i a handle` says that `a` has the file of that snapshot at time `i`. Hosts store and delete files as in (7). -/
structure Stores (has : Nat → NodeId → Bytes → Prop) : Prop where
  stored : ∀ i node input handle, (r.host i (r.server i)).node = some node → r.event i = .step input →
    input.Brings node handle → has (i + 1) (r.server i) handle
  deleted : ∀ i a handle, has i a handle → ¬has (i + 1) a handle → (r.host i a).MayDelete handle (r.data handle).length

/-- The snapshot that a start has to load is never deleted. -/
def SnapshotIsKept := ∀ has, r.Stores has → ∀ i a,
  (r.host i a).disk.log.base.index = 0 ∨ has i a (r.host i a).disk.log.snapshot.handle

/-- A host acknowledges a command when an entry with the index and the term of its proposal is applied. -/
def Acknowledged (command : Bytes) (index : Nat) := ∃ i j a entry,
  r.Proposes i command index entry.term ∧ entryAt (r.applied j a) index = some entry

/-- An acknowledged command is at its index in the state of every server that has applied that far, at any time. It is at
no other index, unless a host has proposed it for that one too. -/
def AcknowledgedWritesSurvive := ∀ command index, r.Acknowledged command index → ∀ k b,
  (index ≤ (r.applied k b).length → ∃ term, entryAt (r.applied k b) index = some ⟨term, .command command⟩)
  ∧ ∀ other term, entryAt (r.applied k b) other = some ⟨term, .command command⟩ → ∃ i, r.Proposes i command other term

/-- At time `k`, the disk of `b` has the entry at this index, in its log or in the snapshot that the log starts from. If
there is such a snapshot, `b` has its file. Memory and in-flight writes do not count. -/
def OnDisk (has : Nat → NodeId → Bytes → Prop) (k index : Nat) (entry : Entry) (b : NodeId) :=
  let log := (r.host k b).disk.log
  entryAt (log.whole r.data) index = some entry ∧ (log.base.index = 0 ∨ has k b log.snapshot.handle)

/-- The voters of the last configuration in `x`, or else the initial members. Of C_old,new, they are the new voters. -/
def votersAfter (x : List Entry) : Ids := (x.filterMap (·.membership)).getLast?.elim r.founders (·.voters)

/-- From the time `j` at which a command can be acknowledged, it is always on the disks of a majority of the voters at its
index. It is also on the disks of a quorum of each later configuration, from the time at which that is decided.

A command between C_old,new and C_new need not reach the old voters, since C_new alone can commit it: see
`old_voters_may_lack_a_command`. -/
def AcknowledgedWritesAreOnDisks := ∀ has, r.Stores has → ∀ i j a command index entry,
  r.Proposes i command index entry.term → entryAt (r.applied j a) index = some entry → ∀ k ≥ j,
  let onDisk := r.OnDisk has k index ⟨entry.term, .command command⟩
  Majority (r.votersAfter ((r.applied j a).take index)) onDisk
  ∧ ∀ time ≤ k, ∀ b x, r.Decided time b x → ∀ later > index, ∀ term members,
    entryAt x later = some ⟨term, .membership members⟩ → Quorum members onDisk

def Durable := r.Validity ∧ r.NoCreation ∧ r.Recovery ∧ r.SnapshotIsKept ∧ r.AcknowledgedWritesSurvive
  ∧ r.AcknowledgedWritesAreOnDisks

end Core.Run
