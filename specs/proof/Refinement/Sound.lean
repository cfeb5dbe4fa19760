import Refinement.Invariant
import Refinement.Log

/-! # The operations of a step keep it `Sound`

Each lemma is about one change of the node, whatever its role. -/

namespace Core

open Raft (lastTerm latestConfig)

variable {c : Context} {s : Step} {data : Data} {backed : Mark → Raft.Log → Prop} {index : Index} {j : Nat}
  {d : Raft.Stored}

theorem Queued.append {first middle last : Raft.Log} {tasks more : List Task}
    (h : Queued data backed first tasks middle) (h' : Queued data backed middle more last) :
    Queued data backed first (tasks ++ more) last := by
  induction tasks generalizing first with
  | nil => exact (h : first = middle) ▸ h'
  | cons task tasks ih => exact ⟨h.1, h.2.1, ih h.2.2⟩

theorem Queued.isPrefix {first last : Raft.Log} {tasks : List Task} (h : Queued data backed first tasks last) :
    first <+: last := by
  induction tasks generalizing first with
  | nil => exact (h : first = last) ▸ List.prefix_rfl
  | cons task tasks ih => exact h.1.1.trans (ih h.2.2)

theorem Queued.entries {machine : Raft.Log} {entries : List Entry} (next : machine.length + 1 = index)
    (h : ∀ x, x <+: machine ++ entries.map Entry.abs → backed 0 x) :
    Queued data backed machine (Effect.apply index entries).tasks (machine ++ entries.map Entry.abs) := by
  induction entries generalizing machine index with
  | nil => exact (List.append_nil _).symm
  | cons entry entries ih =>
    rw [List.map_cons, List.append_cons] at h
    rw [List.map_cons, List.append_cons]
    exact ⟨⟨List.prefix_append .., List.length_append.trans next⟩, h _ (List.prefix_append ..),
      ih (by simpa [Task.abs]) h⟩

/-- The log up to `index` is replaced by `entries` from there on, and these members are in force. Both a leader's
`append` and a follower's `store` come to this. -/
def Step.put (s : Step) (index : Index) (entries : List Entry) (membership : Membership) : Step :=
  let s := Step.writeLog { s with node.log := (s.node.log.truncateFrom (index + 1)).append entries }
    (.append (index + 1) entries)
  { s with
    node.disk.unsynced := s.node.disk.unsynced.filter (·.first < index + 1) ++ [⟨index + 1, s.node.disk.issued⟩]
    node.membership := membership }

/-- The log is replaced by a snapshot. -/
def Step.install (s : Step) (snapshot : Snapshot) : Step :=
  let s := Step.writeLog { s with node.log := s.node.log.install snapshot } (.install snapshot)
  let base := snapshot.lastIncludedIndex
  Step.effect { s with
    node.disk.unsynced := [⟨1, s.node.disk.issued⟩]
    node.applyRequested := base
    node.commitIndex := base
    node.membership := s.node.config.membershipAt s.node.log base } (.restore snapshot s.node.disk.issued)

/-- The node learns that the writes up to `mark` are durable. -/
def Step.synced (s : Step) (mark : Mark) : Step :=
  { s with node.disk := { s.node.disk with
      durable := mark
      unsynced := s.node.disk.unsynced.filter (·.mark > mark)
      unsyncedVote := s.node.disk.unsyncedVote.filter (· > mark) } }

/-- The mark of this step's write, if it writes now. -/
def Step.mark (s : Step) : Mark := if s.writes then s.node.disk.issued else s.node.disk.issued + 1

namespace Sound

variable (h : Sound c s)
include h

theorem length : (s.node.log.abs c.data).length = s.node.log.lastIndex := Log.length_abs h.formed.snapshot

theorem id : s.node.id = c.before.id := congrArg Config.id h.config

theorem mark : s.mark = c.before.disk.issued + 1 := by
  have := h.issued; unfold Step.mark; split <;> simp_all

theorem voteMark : ∀ mark ∈ s.node.disk.unsyncedVote, mark ≤ s.mark := fun mark mem =>
  Nat.le_trans (h.formed.voteMark mark mem) (by unfold Step.mark; split <;> omega)

/-- No disk of the context has this step's write. -/
theorem unwritten (valid : c.Valid) (disk : c.disk[j]? = some d) : ¬s.mark ≤ c.synced + j := by
  have := (List.getElem?_eq_some_iff.1 disk).1
  have := valid.marks
  have := h.mark
  omega

/-- Every disk has the log up to the durable index. -/
theorem durableIndex (disk : c.disk[j]? = some d) : (s.node.log.abs c.data).take s.node.durableIndex <+: d.log := by
  by_cases zero : s.node.durableIndex = 0
  · simp [zero]
  refine (h.believes j d disk).log _ fun part mem le => ?_
  have parts := h.formed.parts
  unfold Node.durableIndex at le zero
  cases unsynced : s.node.disk.unsynced <;> rw [unsynced] at mem parts le zero
  · cases mem
  · simp only [List.head?_cons, Option.elim_some] at le zero
    rcases List.mem_cons.1 mem with rfl | mem
    · omega
    · have := List.rel_of_pairwise_cons parts mem; omega

/-- A write holds one change of the log. So it is right only if the step has not changed the log before. -/
theorem written_log (once : s.node.log = c.before.log) (write : LogWrite) :
    c.before.persistent.write { s.write.getD {} with log := write } = s.node.persistent.write { log := write } := by
  have := h.written
  cases write <;> simp_all [PersistentState.write, Node.persistent]

theorem setRole (role : Role) : Sound c { s with node.role := role } :=
  { h with formed := { h.formed with }, believes := fun j d disk => { h.believes j d disk with } }

theorem emit {effects : List Effect} (none : ∀ effect ∈ effects, effect.tasks = []) :
    Sound c { s with effects := s.effects ++ effects } :=
  { h with tasks := by simpa [List.flatMap_eq_nil_iff.2 none] using h.tasks }

theorem effect {effect : Effect} (none : effect.tasks = []) : Sound c (s.effect effect) := h.emit (by simpa)

theorem becomeFollower (leader : Option NodeId) : Sound c (s.becomeFollower leader) :=
  (h.setRole _).emit fun effect mem => by
    split at mem <;> simp at mem
    rcases mem with rfl | ⟨_, -, rfl⟩ <;> rfl

theorem setApplied (le : index ≤ c.applied) : Sound c { s with node.lastApplied := index } :=
  { h with formed := { h.formed with }, believes := fun j d disk => { h.believes j d disk with }, applied := le }

theorem setCommit (ge : s.node.commitIndex ≤ index) (le : index ≤ s.node.log.lastIndex) :
    Sound c { s with node.commitIndex := index } :=
  { h with
    formed := { h.formed with requested := Nat.le_trans h.formed.requested ge, commit := le }
    believes := fun j d disk => { h.believes j d disk with } }

theorem writeVote (valid : c.Valid) (term : Term) (vote : Option NodeId) :
    Sound c (Step.writeVote { s with node.currentTerm := term, node.votedFor := vote }) :=
  { h with
    formed := { h.formed with voteMark := fun _ mem => Nat.le_of_eq (Option.some.inj mem).symm }
    believes := fun j d disk => { h.believes j d disk with
      vote := fun waits => absurd (waits _ rfl) (h.unwritten valid disk) }
    issued := h.mark
    written := congrArg (fun d : PersistentState => PersistentState.mk term vote d.log) h.written }

theorem synced {mark : Mark} (le : mark ≤ c.synced) : Sound c (s.synced mark) :=
  { h with
    formed := { h.formed with
      parts := h.formed.parts.filter _
      voteMark := fun waits mem => h.formed.voteMark waits (Option.mem_filter_iff.1 mem).1 }
    believes := fun j d disk =>
      { vote := fun waits => (h.believes j d disk).vote fun m mem => by
          by_cases later : m > mark
          · exact waits m (Option.mem_filter_iff.2 ⟨mem, by simpa⟩)
          · omega
        log := fun index waits => (h.believes j d disk).log index fun part mem first => by
          by_cases later : part.mark > mark
          · exact waits part (List.mem_filter.2 ⟨mem, by simpa⟩) first
          · omega }
    durable := le }

/-- The entries that are handed over are committed, and on every disk. -/
theorem requestApply : Sound c s.requestApply := by
  dsimp only [Step.requestApply]
  have le : (if s.node.disk.unsyncedVote.isNone then s.node.durableIndex else 0) ≤ s.node.durableIndex := by
    split <;> omega
  generalize (if s.node.disk.unsyncedVote.isNone then s.node.durableIndex else 0) = durable at le ⊢
  split; exact h
  rename_i nonempty
  generalize count : min s.node.commitIndex durable - s.node.applyRequested = n at nonempty
  have handed := Log.take_entriesFrom h.formed.snapshot h.formed.base n
  have pos : n ≠ 0 := by rintro rfl; simp [Log.entriesFrom] at nonempty
  have ⟨_, _, base, requested, commit, _, _⟩ := h.formed
  have length : (s.node.log.entriesFrom (s.node.applyRequested + 1) n).length = n := by
    have := congrArg List.length handed
    simp [h.length] at this; omega
  rw [length]
  refine { h with
    formed := { h.formed with base := Nat.le_add_right_of_le base, requested := by simp [Step.effect]; omega }
    believes := fun j d disk => { h.believes j d disk with }
    tasks := ?_ }
  simp only [Step.effect, List.flatMap_append, List.flatMap_singleton, Node.handed, ← handed]
  refine h.tasks.append (.entries (by simp [Node.handed, h.length]; omega) fun x hx j d disk _ => ?_)
  refine hx.trans (.trans ?_ (h.durableIndex disk))
  exact handed ▸ List.take_prefix_take_left (by omega)

theorem abs_put (le : s.node.commitIndex ≤ index) (entries : List Entry) (membership : Membership) :
    (s.put index entries membership).node.log.abs c.data
      = (s.node.log.abs c.data).take index ++ entries.map Entry.abs := by
  have ⟨names, _, _, _, _, _, _⟩ := h.formed
  exact (Log.abs_append entries).trans (by rw [Log.abs_truncateFrom names (by omega)])

/-- A step changes its log once, and behind its commit index. -/
theorem put (valid : c.Valid) (once : s.node.log = c.before.log) (ge : s.node.commitIndex ≤ index)
    (le : index ≤ s.node.log.lastIndex) {entries : List Entry} {membership : Membership}
    (latest : membership.abs
      = latestConfig ⟨s.node.config.voters, []⟩ ((s.node.log.abs c.data).take index ++ entries.map Entry.abs)) :
    Sound c (s.put index entries membership) := by
  have abs := h.abs_put ge entries membership
  have snapshot : (s.put index entries membership).node.log.snapshot = s.node.log.snapshot := Log.truncateFrom_snapshot
  have names := snapshot ▸ h.formed.snapshot
  have kept {i} (lt : i ≤ index) :
      ((s.put index entries membership).node.log.abs c.data).take i = (s.node.log.abs c.data).take i := by
    rw [abs, List.take_append_of_le_length (by simp [h.length]; omega), List.take_take, Nat.min_eq_left lt]
  refine ⟨⟨names, abs ▸ latest, snapshot ▸ h.formed.base, h.formed.requested, ?_, ?_, h.voteMark⟩,
    fun j d disk => ⟨(h.believes j d disk).vote, fun i waits => ?_⟩, h.config, h.durable, h.applied, h.mark,
    h.written_log once _, ?_⟩
  · rw [← Log.length_abs names, abs]
    exact Nat.le_trans ge (by simp [h.length]; omega)
  · exact List.pairwise_append.2 ⟨h.formed.parts.filter _, by simp, by simp⟩
  · have within : i ≤ index := Nat.le_of_not_lt fun lt =>
      h.unwritten valid disk (waits _ (List.mem_append_right _ (.head _)) lt)
    exact kept within ▸ (h.believes j d disk).log i fun part mem first =>
      waits part (List.mem_append_left _ (List.mem_filter.2 ⟨mem, by simp; omega⟩)) first
  · exact (congrArg _ (kept (Nat.le_trans h.formed.requested ge))).mpr h.tasks

/-- A snapshot from the leader replaces the log, if it has all that is committed. -/
theorem install (valid : c.Valid) {snapshot : Snapshot} (names : snapshot.Names c.data)
    (keeps : (s.node.log.abs c.data).take s.node.commitIndex <+: snapshot.abs c.data) :
    Sound c (s.install snapshot) := by
  refine ⟨⟨names, Config.membershipAt_abs (log := ⟨snapshot, []⟩) _ names, Nat.le_refl _, Nat.le_refl _, Nat.le_refl _,
      List.pairwise_singleton .., h.voteMark⟩,
    fun j d disk => ⟨(h.believes j d disk).vote, fun i waits => ?_⟩, h.config, h.durable, h.applied, h.mark,
    congrArg (fun d : PersistentState => { d with log := ⟨snapshot, []⟩ }) h.written, ?_⟩
  · cases i with
    | zero => exact List.nil_prefix
    | succ i => exact absurd (waits _ (.head _) (Nat.succ_pos i)) (h.unwritten valid disk)
  · refine List.flatMap_append ▸ h.tasks.append
      ⟨⟨(List.take_prefix_take_left h.formed.requested).trans keeps, names.index⟩,
      fun j d disk le => absurd le (h.unwritten valid disk), ?_⟩
    show snapshot.abs c.data = (snapshot.abs c.data ++ []).take snapshot.lastIncludedIndex
    simp [← names.index]

/-- A snapshot of the server's own state machine leaves the whole log as it is. -/
theorem compact (once : s.node.log = c.before.log) {snapshot : Snapshot} (names : snapshot.Names c.data)
    (abs : (s.node.log.compact snapshot).abs c.data = s.node.log.abs c.data)
    (le : snapshot.lastIncludedIndex ≤ s.node.applyRequested) :
    Sound c (Step.writeLog { s with node.log := s.node.log.compact snapshot } (.compact snapshot)) := by
  refine ⟨⟨names, h.formed.membership.trans (congrArg _ abs.symm), le, h.formed.requested, ?_,
      h.formed.parts, h.voteMark⟩,
    fun j d disk => ⟨(h.believes j d disk).vote, fun i waits => ?_⟩, h.config, h.durable, h.applied, h.mark,
    h.written_log once _, ?_⟩
  · show _ ≤ (s.node.log.compact snapshot).lastIndex
    rw [← Log.length_abs (log := s.node.log.compact snapshot) names, abs, h.length]; exact h.formed.commit
  · exact (abs ▸ (h.believes j d disk).log i waits :)
  · exact (congrArg _ (congrArg (List.take s.node.applyRequested) abs)).mpr h.tasks

end Sound

end Core
