import Lean.Data.Json
import Raft.Decide

/-! # Judges steps by the obligations of the theorem

    lake build Raft.Decide && lake env lean --run Judge.lean < steps.jsonl

Each line of the input is a `Step` in JSON. For each, one line of the output has the names of the
obligations that the step breaks. A line that is not a step ends the program with exit code 2.

A structure is an object with all of its fields, among them the inherited ones. A constructor is
its name, or `{"name": {arguments}}` if it has arguments. `none` is `null`. -/

open Lean (Json FromJson fromJson?)

namespace Raft

/-- Unlike a derived parser, this does not take a missing field for `null`. -/
def field {α : Type} [FromJson α] (json : Json) (name : String) : Except String α :=
  (json.getObjVal? name >>= fromJson?).mapError fun error => s!"{name}: {error}"

deriving instance FromJson for Config, Role, Progress, Read

instance : FromJson Entry where
  fromJson? j := return ⟨← field j "term", ← field j "command", ← field j "config"⟩

instance : FromJson Stored where
  fromJson? j :=
    return ⟨← field j "term", ← field j "vote", ← field j "log", ← field j "snapshot"⟩

instance : FromJson State where
  fromJson? j := return {
    toStored := ← fromJson? j, role := ← field j "role", commit := ← field j "commit",
    machine := ← field j "machine", votes := ← field j "votes",
    followers := ← field j "followers", round := ← field j "round", reads := ← field j "reads" }

deriving instance FromJson for Offer, Body, Message, Send, Input

instance : FromJson Step where
  fromJson? j := return {
    self := ← field j "self", founders := ← field j "founders", before := ← field j "before",
    after := ← field j "after", input := ← field j "input", disk := ← field j "disk",
    applied := ← field j "applied", write := ← field j "write", sends := ← field j "sends",
    serves := ← field j "serves" }

end Raft

def main : IO UInt32 := do
  let stdin ← IO.getStdin
  let stdout ← IO.getStdout
  let mut number := 0
  repeat
    let line ← stdin.getLine
    if line.isEmpty then break
    number := number + 1
    match Json.parse line >>= fromJson? (α := Raft.Step) with
    | .ok step =>
      stdout.putStrLn (" ".intercalate (step.broken.map (·.name)))
      stdout.flush
    | .error error =>
      IO.eprintln s!"line {number} is not a step: {error}"
      return 2
  return 0
