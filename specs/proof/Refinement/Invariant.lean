import Raft.Clauses
import Raft.Proof.Logs
import Refinement.Meaning

/-! # The invariant of a node, and what a step has to achieve

`step_lawful` in `Step.lean` says: in a `Valid` context, every input that it `Admits` leads to a `Lawful` step.
`Follower` and `Leader` prove that, and `Simulation` uses nothing else of the handlers. -/

namespace Core

open Raft (lastTerm latestConfig Stored)

/-! ## A node by itself -/

structure Node.Formed (node : Node) (data : Data) : Prop where
  snapshot : node.log.snapshot.Names data
  /-- A server that joins has no voters until its log names some. -/
  membership : node.membership.abs = latestConfig ⟨node.config.voters, []⟩ (node.log.abs data)
  base : node.log.snapshot.lastIncludedIndex ≤ node.applyRequested
  requested : node.applyRequested ≤ node.commitIndex
  commit : node.commitIndex ≤ node.log.lastIndex
  parts : node.disk.unsynced.Pairwise (·.first < ·.first)
  voteMark : ∀ mark ∈ node.disk.unsyncedVote, mark ≤ node.disk.issued

def Node.FitsRole (node : Node) : Prop :=
  match node.role with
  | .follower .. | .preCandidate _ => True
  | .candidate _ => node.votedFor = some node.id
  | .leader leadership => node.votedFor = some node.id ∧ node.membership.voters ≠ []
    ∧ (node.id :: leadership.followers.map (·.1)).Nodup
    ∧ (∀ it ∈ leadership.followers, it.2.matchIndex ≤ node.log.lastIndex) ∧ ∀ read ∈ leadership.reads, 0 < read.round

/-- The disk `d`, as it is after the write `mark`, has all of the node that waits for no later write. -/
structure Node.Believes (node : Node) (data : Data) (mark : Mark) (d : Stored) : Prop where
  vote : (∀ waits ∈ node.disk.unsyncedVote, waits ≤ mark) → d.term = node.currentTerm ∧ d.vote = node.votedFor
  log : ∀ index, (∀ part ∈ node.disk.unsynced, part.first ≤ index → part.mark ≤ mark) →
    (node.log.abs data).take index <+: d.log

/-- The tasks take the state machine from one list of entries to another. Each only adds entries, up to its index.
Its result is `backed` once the write that it waits for is durable. -/
def Queued (data : Data) (backed : Mark → Raft.Log → Prop) : Raft.Log → List Task → Raft.Log → Prop
  | machine, [], last => machine = last
  | machine, task :: tasks, last =>
    let result := task.abs data machine
    (machine <+: result ∧ result.length = task.index) ∧ backed task.after result ∧ Queued data backed result tasks last

/-! ## The surroundings of a step -/

structure Context where
  data : Data
  founders : Ids
  before : Node
  /-- What the disk has, which is the state after the write `synced`, and then the state after each write under way. -/
  disk : List Stored
  synced : Mark
  /-- How many entries the state machine has applied. -/
  applied : Nat
  /-- What the input stands for. -/
  input : Raft.Input

namespace Context

variable (c : Context)

/-- The whole log before the step. -/
def log : Raft.Log := c.before.log.abs c.data

/-- The step in the words of the obligations, without its messages and its reads. -/
def step (s : Step) : Raft.Step where
  self := c.before.id
  founders := ⟨c.founders, []⟩
  before := c.before.abs c.data
  input := c.input
  disk := c.disk
  applied := c.applied
  after := s.node.abs c.data
  write := s.write.map fun _ => s.node.persistent.abs c.data

/-- The step that does nothing. It has the `heard`, `hasVote`, `acks` and `dueReads` of every step within the term. -/
def idle : Raft.Step := c.step { node := c.before }

/-- Every disk from the write `after` on has these entries. -/
def Backs (after : Mark) (entries : Raft.Log) : Prop :=
  ∀ j d, c.disk[j]? = some d → after ≤ c.synced + j → entries <+: d.log

end Context

/-- What holds between any two operations of a step, whatever the role. -/
structure Sound (c : Context) (s : Step) : Prop where
  formed : s.node.Formed c.data
  believes : ∀ j d, c.disk[j]? = some d → s.node.Believes c.data (c.synced + j) d
  config : s.node.config = c.before.config
  durable : s.node.disk.durable ≤ c.synced
  applied : s.node.lastApplied ≤ c.applied
  issued : s.node.disk.issued = c.before.disk.issued + if s.writes then 1 else 0
  written : c.before.persistent.write (s.write.getD {}) = s.node.persistent
  tasks : Queued c.data c.Backs (c.before.handed c.data) (s.effects.flatMap (·.tasks)) (s.node.handed c.data)

namespace Context

variable (c : Context)

/-- What the host and the past provide. The last three are from the theorem, for the time before the step. -/
structure Valid : Prop where
  sound : Sound c { node := c.before }
  role : c.before.FitsRole
  founders : c.before.config.voters = c.founders ∨ c.before.config.voters = []
  marks : c.synced + c.disk.length = c.before.disk.issued + 1
  newest : c.disk.getLast? = some (c.before.persistent.abs c.data)
  applied : c.applied ≤ c.before.applyRequested
  /-- A candidate has no entry of its term. -/
  candidate : c.before.role.abs = .candidate → ∀ x, x <+: c.log → lastTerm x < c.before.currentTerm
  /-- Log Matching holds between the node and a request. -/
  matching : ∀ sender term o, c.input = .receive ⟨sender, term, .offer o⟩ →
    ∀ x y, x <+: c.log → y <+: o.log → x.length = y.length → lastTerm x = lastTerm y → x = y
  /-- What the two take for committed does not conflict. -/
  committed : ∀ sender term o, c.input = .receive ⟨sender, term, .offer o⟩ →
    c.log.take c.before.commitIndex <+: o.log.take o.commit ∨ o.log.take o.commit <+: c.log.take c.before.commitIndex

/-- The message of `sender` is the input of the step. -/
def Receives (sender : NodeId) (message : Message) : Prop :=
  message.obliges → ∃ body, message.Means c.data c.before.id body ∧ c.input = .receive ⟨sender, message.term, body⟩

/-- The host may give this input. -/
def Admits : Input → Prop
  | .receive sender message => c.Receives sender message
  | .read id => c.input = .read id
  | .durable mark => mark ≤ c.synced
  | .applied index => index ≤ c.applied
  | .snapshotTaken index handle => index ≤ c.applied ∧ (c.data handle).map Entry.abs = c.log.take index
  | _ => True

/-- The obligations allow this effect of the step `s`. Its write is not among its effects yet. -/
def Permits (s : Step) : Effect → Prop
  | .persist .. => False
  | .send to message after => message.obliges →
    ∃ body, message.Means c.data to body ∧ (c.step s).MaySend ⟨message.term, body, after.getD 0 - c.synced⟩
  | .readReady id index => (c.step s).MayServe id index
  | _ => True

end Context

/-- The step keeps the obligations and the invariant. -/
structure Lawful (c : Context) (s : Step) : Prop where
  sound : Sound c s
  role : s.node.FitsRole
  keeps : ∀ o, (c.step s).Keeps o
  effects : ∀ effect ∈ s.effects, c.Permits s effect
  /-- Beyond the obligations: a leader changes the voters only by joint consensus. -/
  joint : (c.step s).Leads → ∀ next ∈ Raft.configs ((s.node.log.abs c.data).drop c.log.length),
    Raft.Proof.Succeeds next c.idle.config

end Core
