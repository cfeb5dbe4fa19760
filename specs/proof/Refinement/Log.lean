import Raft.Proof.Logs
import Refinement.Meaning

/-! # `Log` reads and changes the whole log

The functions of `Core/Log.lean` count from the snapshot's end. After this file, no proof does. -/

namespace Core

open Raft (lastTerm configs latestConfig)

@[simp] theorem Entry.abs_term (entry : Entry) : entry.abs.term = entry.term := rfl

theorem configs_abs (entries : List Entry) :
    configs (entries.map Entry.abs) = (entries.filterMap (·.membership)).map (·.abs) := by
  simp [configs, List.filterMap_map, List.map_filterMap, Function.comp_def, Entry.abs]

theorem configs_abs_eq_nil {entries : List Entry} :
    configs (entries.map Entry.abs) = [] ↔ entries.any (·.membership.isSome) = false := by
  simp [configs_abs]

theorem lastTerm_append_abs (earlier : Raft.Log) (entries : List Entry) :
    lastTerm (earlier ++ entries.map Entry.abs) = (entries.getLast?.map (·.term)).getD (lastTerm earlier) := by
  cases h : entries.getLast? <;> simp [lastTerm, h]

namespace Log

variable {data : Data} {log : Log} {index first : Index} {term : Term}

theorem abs_append (entries : List Entry) : (log.append entries).abs data = log.abs data ++ entries.map Entry.abs := by
  simp [abs, append]

@[simp] theorem truncateFrom_snapshot : (log.truncateFrom first).snapshot = log.snapshot := by
  unfold truncateFrom; split <;> rfl

theorem truncateFrom_beyond : log.truncateFrom (log.lastIndex + 1) = log := by
  simp [truncateFrom, offset, lastIndex, Nat.not_le.2 (Nat.lt_succ_of_le (Nat.le_add_right ..))]

variable (names : log.snapshot.Names data)
include names

theorem length_abs : (log.abs data).length = log.lastIndex := by simp [abs, lastIndex, base, names.index]

theorem lastTerm_abs : lastTerm (log.abs data) = log.last.term := by
  rw [abs, lastTerm_append_abs, names.term]; rfl

theorem take_abs (le : log.snapshot.lastIncludedIndex ≤ index) : (log.abs data).take index
    = log.snapshot.abs data ++ (log.entries.take (index - log.snapshot.lastIncludedIndex)).map Entry.abs := by
  rw [abs, List.take_append, List.take_of_length_le (names.index ▸ le), names.index, List.map_take]

theorem take_base : (log.abs data).take log.snapshot.lastIncludedIndex = log.snapshot.abs data := by
  simp [take_abs names (Nat.le_refl _)]

theorem termAt_eq (index : Index) : log.termAt index =
    if index < log.snapshot.lastIncludedIndex then .compacted
    else if index ≤ log.lastIndex then .present (lastTerm ((log.abs data).take index)) else .beyond := by
  by_cases lt : index < log.snapshot.lastIncludedIndex
  · simp [termAt, base, lt]
  rw [take_abs names (by omega), lastTerm_append_abs, names.term, List.getLast?_take]
  unfold termAt entry offset lastIndex base
  grind

theorem termAt_present : log.termAt index = .present term ↔ log.snapshot.lastIncludedIndex ≤ index
    ∧ index ≤ log.lastIndex ∧ lastTerm ((log.abs data).take index) = term := by
  rw [termAt_eq names]; grind

theorem termAt_compacted : log.termAt index = .compacted ↔ index < log.snapshot.lastIncludedIndex := by
  rw [termAt_eq names]; grind

theorem termAt_beyond : log.termAt index = .beyond ↔ log.lastIndex < index := by
  have : log.snapshot.lastIncludedIndex ≤ log.lastIndex := Nat.le_add_right ..
  rw [termAt_eq names]; grind

/-- The entries after an index. -/
theorem allFrom_abs (le : log.snapshot.lastIncludedIndex ≤ index) :
    (log.allFrom (index + 1)).map Entry.abs = (log.abs data).drop index := by
  rw [abs, List.drop_append, List.drop_of_length_le (names.index ▸ le), names.index]
  simp [allFrom, offset, base, Nat.not_le.2 (Nat.lt_succ_of_le le)]

/-- The log up to an index, with the entries that follow it, is a prefix of the log. -/
theorem take_entriesFrom (le : log.snapshot.lastIncludedIndex ≤ index) (max : Nat) :
    (log.abs data).take index ++ (log.entriesFrom (index + 1) max).map Entry.abs
      = (log.abs data).take (index + max) := by
  rw [entriesFrom, List.map_take, allFrom_abs names le, List.take_add]

theorem abs_truncateFrom (le : log.snapshot.lastIncludedIndex ≤ index) :
    (log.truncateFrom (index + 1)).abs data = (log.abs data).take index := by
  rw [take_abs names le]
  simp [truncateFrom, offset, base, Nat.not_le.2 (Nat.lt_succ_of_le le), abs]

theorem abs_compact {snapshot : Snapshot} (le : log.snapshot.lastIncludedIndex ≤ snapshot.lastIncludedIndex)
    (covers : snapshot.abs data = (log.abs data).take snapshot.lastIncludedIndex) :
    (log.compact snapshot).abs data = log.abs data := by
  rw [abs, compact, covers, take_abs names le, List.append_assoc, ← List.map_append]
  simp only [base, List.take_append_drop, abs]

theorem membershipAt_abs (le : log.snapshot.lastIncludedIndex ≤ index) :
    (log.membershipAt index).map (·.abs) = (configs ((log.abs data).take index)).getLast? := by
  rw [take_abs names le, Raft.Proof.configs_append, configs_abs, List.getLast?_append, ← names.membership,
    List.getLast?_map, List.getLast?_filterMap, membershipAt, Option.map_or]
  rfl

end Log

/-- What a node computes from its whole log is the latest configuration. -/
theorem Config.membershipAt_abs {data : Data} {log : Log} (config : Config) (names : log.snapshot.Names data) :
    (config.membershipAt log log.lastIndex).abs = latestConfig ⟨config.voters, []⟩ (log.abs data) := by
  have := Log.membershipAt_abs (index := log.lastIndex) names (Nat.le_add_right ..)
  rw [List.take_of_length_le (Nat.le_of_eq (Log.length_abs names))] at this
  rw [latestConfig, ← this, membershipAt]
  cases log.membershipAt log.lastIndex <;> rfl

end Core
