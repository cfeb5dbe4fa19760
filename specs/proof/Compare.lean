import Compare.Formats
import Core.Step

/-! # The model as a program, for `raftgate compare`

It reads frames from its input: a length of four bytes, the lowest first, and so many bytes. Those are cases, one
after the other. It answers each frame with a frame of the answers. `conformance/comparison/case` has both types. -/

namespace Compare
open Core

inductive Case
  | step (node : Node) (input : Input)
  | restart (config : Config) (disk : PersistentState) (applied : Index)
  | write (disk : PersistentState) (write : Write)
  /-- The first start, by `Config::new` with these arguments. `first_start` in `comparison.rs` asks for it. -/
  | boot (arguments : Config)

inductive Answer
  | step (node : Node) (effects : List Effect)
  | restart (result : Except HaltReason Node)
  | write (disk : PersistentState)

section
variable [Postcard Log]
postcard Case | step node input | restart config disk applied | write disk write | boot arguments
postcard Answer | step node effects | restart result | write disk
end

def Case.log : Case → Log
  | .step node _ => node.log
  | .restart _ disk _ | .write disk _ => disk.log
  | .boot _ => {}

def Case.answer : Case → Answer
  | .step node input => let (node, effects) := Core.step node input; .step node effects
  | .restart config disk applied => .restart (Node.restart config disk applied)
  | .write disk change => .write (disk.write change)
  | .boot ⟨id, founders, limits, stability⟩ => .restart (Node.boot (.new id founders limits stability))

/-- Answers a frame. `known` is the log of the last case, with its bytes. -/
def answerAll (cases : ByteArray) (known : Log × ByteArray) : IO (ByteArray × Log × ByteArray) := do
  let mut (position, answers, known) := (0, ByteArray.empty, known)
  while position < cases.size do
    let (case, next) := let _ := knowing known.1 known.2; (Postcard.read : Reader Case) cases position
    if next > cases.size then throw (.userError "a case ends too early")
    -- As in `knowing`: an equal log at another address is only written once more.
    unless unsafe ptrEq case.log known.1 do known := (case.log, write .empty case.log)
    (position, answers) := let _ := knowing known.1 known.2; (next, write answers case.answer)
  return (answers, known)

end Compare

def main : IO Unit := do
  let (input, output) := (← IO.getStdin, ← IO.getStdout)
  let mut known : Core.Log × ByteArray := ({}, Compare.write .empty ({} : Core.Log))
  repeat
    let length ← input.read 4
    if length.size < 4 then break
    let (answers, last) ← Compare.answerAll (← input.read (length.data.foldr (·.toUSize + 256 * ·) 0)) known
    known := last
    output.write ⟨#[0, 8, 16, 24].map fun shift => (answers.size >>> shift).toUInt8⟩
    output.write answers
    output.flush
