import Cluster.Durability

/-! # From a script to a run

Nothing in a script is trusted. It extends a run by one event at a time, and an event that the host does not allow is
left out. The words of `Safety.lean` are decidable here, so the kernel can compute what the run shows. -/

namespace Core

/-- `Host.Allows`, for a network that cuts no message into parts. -/
def Host.possible (h : Host) (world : World) (self : NodeId) : Event → Bool
  | .start config => h.node.isNone && config.id = self && (config.voters = world.founders || config.voters = [])
  | .step (.receive sender message) => ⟨sender, self, message⟩ ∈ world.network
  | .step (.durable mark) => mark ≤ h.durable
  | .step (.applied index) => index ≤ h.machine.length
  | .step (.snapshotTaken index handle) => index ≤ h.machine.length && world.data handle = h.machine.take index
  | .step (.read id) => id = world.now
  | _ => true

theorem Host.allows_of_possible {h : Host} {world self event} (possible : h.possible world self event) :
    h.Allows world self event := by
  unfold Host.possible at possible
  unfold Host.Allows Message.IsPartOf
  split <;> grind [Option.isNone_iff_eq_none]

namespace Script

/-- A cluster, and what happens in it next. -/
structure Moment where
  cluster : Cluster
  server : NodeId
  event : Event

def Moment.next (m : Moment) (data : Data) : Cluster := m.cluster.next data m.server m.event

/-- The moment at time `i`, if `past` has led to `present` and nothing but `flush` follows. `past` is newest first. -/
def moment (data : Data) (past : List Moment) (present : Cluster) (i : Nat) : Moment :=
  past.reverse[i]?.getD ⟨(i - past.length).repeat (·.next data 0 .flush) present, 0, .flush⟩

/-- The conditions of `Run`. -/
def IsRun (founders : Ids) (data : Data) (m : Nat → Moment) : Prop :=
  (m 0).cluster = {} ∧ ∀ i, (m (i + 1)).cluster = (m i).next data
    ∧ ((m i).cluster.hosts (m i).server).Allows ⟨founders, data, i, (m i).cluster.network⟩ (m i).server (m i).event

theorem IsRun.extend {founders data past present a event} (run : IsRun founders data (moment data past present))
    (allowed : (present.hosts a).Allows ⟨founders, data, past.length, present.network⟩ a event) :
    IsRun founders data (moment data (⟨present, a, event⟩ :: past) (present.next data a event)) := by
  generalize new : moment data (_ :: past) _ = m
  have before i (earlier : i < past.length) : m i = moment data past present i := by
    simp [← new, moment, List.getElem?_append_left, earlier]
  have now : m past.length = ⟨present, a, event⟩ := by simp [← new, moment]
  have after k :
      m (past.length + 1 + k) = ⟨k.repeat (·.next data 0 .flush) (present.next data a event), 0, .flush⟩ := by
    simp [← new, moment]
  have same i (notLater : i ≤ past.length) : (m i).cluster = (moment data past present i).cluster := by
    rcases Nat.lt_or_eq_of_le notLater with earlier | rfl
    · rw [before i earlier]
    · simp [now, moment, Nat.repeat]
  refine ⟨(same 0 (by omega)).trans run.1, fun i => ?_⟩
  rcases Nat.lt_trichotomy i past.length with earlier | rfl | later
  · rw [same _ earlier, before i earlier]; exact run.2 i
  · rw [after 0, now]; exact ⟨rfl, allowed⟩
  · obtain ⟨k, rfl⟩ := Nat.exists_eq_add_of_le later
    rw [Nat.add_assoc _ k, after, after]; exact ⟨rfl, trivial⟩

/-- A run until now. It keeps its clusters, so that the kernel computes each of them once. -/
structure State where
  founders : Ids
  data : Data
  past : List Moment := []
  cluster : Cluster := {}
  /-- The number of messages of the network that have arrived, or are lost. -/
  passed : Nat := 0
  noSnapshot : data Snapshot.none.handle = [] := by rfl
  isRun : IsRun founders data (moment data past cluster) := by exact ⟨rfl, fun _ => ⟨rfl, trivial⟩⟩

def State.run (s : State) : Run where
  founders := s.founders
  data := s.data
  cluster i := (moment s.data s.past s.cluster i).cluster
  server i := (moment s.data s.past s.cluster i).server
  event i := (moment s.data s.past s.cluster i).event
  noSnapshot := s.noSnapshot
  starts := s.isRun.1
  allowed i := (s.isRun.2 i).2
  goesOn i := (s.isRun.2 i).1

/-! ## Actions -/

abbrev Action := State → State

def all (actions : List Action) : Action := fun s => actions.foldl (fun s action => action s) s

def happens (a : NodeId) (event : Event) : Action := fun s =>
  if possible : (s.cluster.hosts a).possible ⟨s.founders, s.data, s.past.length, s.cluster.network⟩ a event then
    { s with
      past := ⟨s.cluster, a, event⟩ :: s.past
      cluster := s.cluster.next s.data a event
      isRun := s.isRun.extend (Host.allows_of_possible possible) }
  else s

/-- What a host has to do next for its disk, its messages and its state machine. -/
def nextWork (h : Host) : Option Event := h.node.bind fun node =>
  if !h.writes.isEmpty then some .sync
  else if node.disk.durable < h.durable then some (.step (.durable h.durable))
  else if !h.outbox.isEmpty then some .flush
  else if !h.tasks.isEmpty then some .apply
  else if node.lastApplied < h.machine.length then some (.step (.applied h.machine.length))
  else none

def works (a : NodeId) (fuel : Nat := 100) : Action := fun s =>
  match fuel, nextWork (s.cluster.hosts a) with
  | fuel + 1, some event => works a fuel (happens a event s)
  | _, _ => s

/-- `a` takes a step, and its host does all the work that follows from it. -/
def handles (a : NodeId) (input : Input) : Action := all [happens a (.step input), works a]

/-- These servers get each other's messages until they are quiet. All other messages are lost. -/
def talk (servers : Ids) (fuel : Nat := 100) : Action := fun s =>
  match fuel, s.cluster.network[s.passed]? with
  | fuel + 1, some ⟨sender, to, message⟩ =>
    let s := { s with passed := s.passed + 1 }
    talk servers fuel (if sender ∈ servers ∧ to ∈ servers then handles to (.receive sender message) s else s)
  | _, _ => s

def starts (a : NodeId) (voters : Ids) : Action :=
  happens a (.start { id := a, voters, stability := { preVote := true, checkQuorum := true } })

def reads (a : NodeId) : Action := fun s => handles a (.read s.past.length) s

end Script

/-! ## Deciding the words of the statement -/

deriving instance DecidableEq for Event

local instance {α} (option : Option α) (p : α → Prop) [DecidablePred p] : Decidable (∃ x, option = some x ∧ p x) :=
  decidable_of_iff (option.any (p ·)) (by simp [Option.any_eq_true])

variable (r : Run)

instance (i a term : Nat) : Decidable (r.Leads i a term) := by unfold Run.Leads; infer_instance

instance (i a term : Nat) (x : List Entry) : Decidable (r.Commits i a term x) := by unfold Run.Commits; infer_instance

instance (j a i index : Nat) : Decidable (r.Serves j a i index) :=
  match event : r.event j with
  | .step input => decidable_of_iff
    (r.server j = a ∧ ∃ node, (r.host j a).node = some node ∧ .readReady i index ∈ (step node input).2)
    (by simp [Run.Serves, event])
  | .start _ | .flush | .sync | .apply | .crash _ => isFalse (by simp [Run.Serves, event])

instance (i index term : Nat) (command : Bytes) : Decidable (r.Proposes i command index term) :=
  match event : r.event i with
  | .step input => by
    cases input
    case propose commands =>
      refine decidable_of_iff (∃ node, (r.host i (r.server i)).node = some node ∧ ∃ place ≤ index,
        commands[place]? = some command ∧ .proposed (index - place) term ∈ (step node (.propose commands)).2) ⟨?_, ?_⟩
      · exact fun ⟨node, up, place, _, given, mem⟩ => ⟨node, commands, _, place, up, event, mem, given, by omega⟩
      · rintro ⟨node, _, first, place, up, same, mem, given, rfl⟩
        cases event.symm.trans same
        exact ⟨node, up, place, by omega, given, by simpa⟩
    all_goals exact isFalse (by simp [Run.Proposes, event])
  | .start _ | .flush | .sync | .apply | .crash _ => isFalse (by simp [Run.Proposes, event])

end Core
