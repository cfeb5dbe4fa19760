/-! # What a server is, and what it can do in one step

This file has data only. Nothing here restricts a step: `Obligations.lean` does that. -/

namespace Raft

abbrev ServerId := Nat

/-- The servers that vote. `oldVoters` is empty unless the configuration is joint (section 6). -/
structure Config where
  voters : List ServerId
  oldVoters : List ServerId := []
  deriving DecidableEq

def Majority (voters : List ServerId) (agrees : ServerId → Bool) : Prop :=
  voters.length < 2 * voters.countP agrees

def Config.Quorum (c : Config) (agrees : ServerId → Bool) : Prop :=
  Majority c.voters agrees ∧ (c.oldVoters = [] ∨ Majority c.oldVoters agrees)

/-- Every quorum of `c` has a server in common with every quorum of `d`. -/
def Config.Overlaps (c d : Config) : Prop :=
  ∀ p q, c.Quorum p → d.Quorum q → ∃ n, p n ∧ q n

/-- Every quorum of `c` is a quorum of `d`, as when `c` is C_old,new and `d` is C_old. -/
def Config.Refines (c d : Config) : Prop := ∀ p, c.Quorum p → d.Quorum p

/-- An entry has a command, or a new configuration. -/
structure Entry where
  term : Nat
  command : Nat := 0
  config : Option Config := none
  deriving DecidableEq

/-- A whole log, with the entries that a snapshot has replaced. The first entry has index 1, so
`log.take i` is the log up to index `i`. `a <+: b` says that `a` is a prefix of `b`. -/
abbrev Log := List Entry

def lastTerm (log : Log) : Nat := (log.getLast?.map (·.term)).getD 0

def configs (log : Log) : List Config := log.filterMap (·.config)

def latestConfig (founders : Config) (log : Log) : Config := (configs log).getLast?.getD founders

/-- The longest common prefix. -/
def common : Log → Log → Log
  | a :: as, b :: bs => if a = b then a :: common as bs else []
  | _, _ => []

/-- The persistent state of Figure 2. A snapshot has replaced the log up to index `snapshot`. -/
structure Stored where
  term : Nat := 0
  vote : Option ServerId := none
  log : Log := []
  snapshot : Nat := 0
  deriving DecidableEq

inductive Role | follower | candidate | leader
  deriving DecidableEq

/-- What a leader believes that a follower has acknowledged: an index, and a round of reads. -/
structure Progress where
  follower : ServerId
  index : Nat
  round : Nat := 0

/-- A read that waits until `index` is applied, and a quorum has acknowledged `round`. -/
structure Read where
  id : Nat
  index : Nat
  round : Nat

/-- All that a server has in its memory. -/
structure State extends Stored where
  role : Role := .follower
  commit : Nat := 0
  /-- The entries that it has handed to its state machine, one by one or as a snapshot. -/
  machine : Log := []
  /-- While it is a candidate: the votes that it has counted. -/
  votes : List ServerId := []
  /-- While it leads: its followers, the newest round that it may have sent, and the reads. -/
  followers : List Progress := []
  round : Nat := 0
  reads : List Read := []

def State.committed (s : State) : Log := s.log.take s.commit

/-- AppendEntries or InstallSnapshot. It stands for the sender's log up to the last entry that the
request covers, although only a position and a few entries, or a snapshot, are on the wire. -/
structure Offer where
  log : Log
  commit : Nat := 0
  round : Nat := 0
  deriving DecidableEq

/-- The messages on which safety rests. All others, such as pre-votes, oblige nobody. -/
inductive Body
  | requestVote (lastTerm lastIndex : Nat)
  | vote (candidate : ServerId)
  | offer (offer : Offer)
  /-- A refusal that accepts the leader's term acknowledges index 0. -/
  | ack (index round : Nat)
  deriving DecidableEq

structure Message where
  sender : ServerId
  term : Nat
  body : Body
  deriving DecidableEq

/-- A message that leaves when `waits` more writes of its sender are durable. -/
structure Send where
  term : Nat
  body : Body
  waits : Nat := 0

inductive Input
  | receive (message : Message)
  | read (id : Nat)
  /-- A timeout, a proposal, a durable write, any other message, or no reason at all. -/
  | other
  deriving DecidableEq

/-- What a server does in one step. -/
structure Reaction where
  after : State
  /-- The new content of its disk, which becomes durable later, or never. -/
  write : Option Stored := none
  sends : List Send := []
  /-- The reads that it answers from its state machine. -/
  serves : List Nat := []

/-- One step of one server, with all that is needed to judge it. -/
structure Step extends Reaction where
  self : ServerId
  founders : Config
  before : State
  input : Input
  /-- What a crash can leave: the durable state, then the state after each write under way. -/
  disk : List Stored
  /-- How many entries of `before.machine` the state machine has applied. -/
  applied : Nat

end Raft
