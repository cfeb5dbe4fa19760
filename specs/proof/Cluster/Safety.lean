import Cluster.Run

/-! # The statement: `theorem Core.safe (r : Run) : r.Safe`

`i`, `j`, `k` are times, `a`, `b` servers, and `x`, `y` lists of entries. `x <+: y` is "`x` is a prefix of `y`". -/

namespace Core

/-- A log with the entries that its snapshot has replaced. -/
def Log.whole (log : Log) (data : Data) : List Entry := data log.snapshot.handle ++ log.entries

def lastTermOf (entries : List Entry) : Term := (entries.getLast?.map (·.term)).getD 0

namespace Run

variable (r : Run)

/-! What `a` has at time `i`. While it is down, its log is that of its disk, and its snapshot is committed. -/

def host (i a : Nat) : Host := (r.cluster i).hosts a
def log (i a : Nat) : List Entry := ((r.host i a).node.elim (r.host i a).disk.log (·.log)).whole r.data
def commitIndex (i a : Nat) : Index := (r.host i a).node.elim (r.host i a).disk.log.base.index (·.commitIndex)
def committed (i a : Nat) : List Entry := (r.log i a).take (r.commitIndex i a)
def applied (i a : Nat) : List Entry := (r.host i a).machine

def Leads (i a term : Nat) := ∃ node, (r.host i a).node = some node ∧ node.isLeader ∧ node.currentTerm = term
/-- At time `i`, the leader `a` raises its commit index within its term, and then it covers `x`. -/
def Commits (i a term : Nat) (x : List Entry) := r.Leads i a term
  ∧ (∃ node, (r.host (i + 1) a).node = some node ∧ node.currentTerm = term)
  ∧ r.commitIndex i a < r.commitIndex (i + 1) a ∧ x <+: r.committed (i + 1) a
/-- At time `i`, `x` is what `a` has applied, or what it takes for committed. -/
def Decided (i a : Nat) (x : List Entry) := x = r.applied i a ∨ x = r.committed i a
/-- At time `j`, `a` says that the read which arrived at time `i` is ready, with this read index. -/
def Serves (j a i index : Nat) := r.server j = a ∧ ∃ node input, (r.host j a).node = some node
  ∧ r.event j = .step input ∧ .readReady i index ∈ (step node input).2
/-- `entries` has all that was decided anywhere until time `i`, even if a crash came between. -/
def IsFresh (i : Nat) (entries : List Entry) := ∀ k ≤ i, ∀ b x, r.Decided k b x → x <+: entries

-- The five properties of the paper's Figure 3.
def ElectionSafety := ∀ i j a b term, r.Leads i a term → r.Leads j b term → a = b
def LeaderAppendOnly := ∀ i j a term, i ≤ j → r.Leads i a term → r.Leads j a term → r.log i a <+: r.log j a
def LogMatching := ∀ i j a b x y, x <+: r.log i a → y <+: r.log j b →
  x.length = y.length → lastTermOf x = lastTermOf y → x = y
def LeaderCompleteness := ∀ i j a b term later x,
  r.Commits i a term x → r.Leads j b later → term < later → x <+: r.log j b
def StateMachineSafety := ∀ i j a b x y, r.Decided i a x → r.Decided j b y → x <+: y ∨ y <+: x

/-- The leader's state machine is fresh when a read is ready. -/
def LinearizableReads := ∀ i j a index, r.Serves j a i index → i ≤ j ∧ r.IsFresh i (r.applied j a)
/-- So is the state machine of any server, such as a follower, whenever it has applied the read index. -/
def FollowerReads := ∀ i j k a b index,
  r.Serves j a i index → index ≤ (r.applied k b).length → r.IsFresh i (r.applied k b)
/-- A server decides only what a leader has committed before. -/
def CommitsAreReal := ∀ i b x, r.Decided i b x → x = [] ∨ ∃ k < i, ∃ a term, r.Commits k a term x
/-- A state machine that does its next task has applied as many entries as the task says. -/
def TasksAreInOrder := ∀ i a, ∀ task ∈ (r.host i a).tasks.head?, (task.run r.data (r.applied i a)).length = task.index

def Safe := r.ElectionSafety ∧ r.LeaderAppendOnly ∧ r.LogMatching ∧ r.LeaderCompleteness ∧ r.StateMachineSafety
  ∧ r.LinearizableReads ∧ r.FollowerReads ∧ r.CommitsAreReal ∧ r.TasksAreInOrder

end Core.Run
