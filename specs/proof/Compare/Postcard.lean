/-! # Postcard: the format in which the Rust sends cases and gets answers

A number has seven bits in each byte, the lowest first. A list begins with its length, and a constructor with its
number if the type has several. Nothing has a name. -/

namespace Compare

/-- Reads from a position on. Beyond the end it reads zeros, so the caller checks the position at last. -/
abbrev Reader := ReaderT ByteArray (StateM Nat)

class Postcard (α : Type) where
  read : Reader α
  write : ByteArray → α → ByteArray

export Postcard (write)

def readNumber (bytes : ByteArray) (position : Nat) (shift sum : UInt64) : Nat × Nat :=
  if h : position < bytes.size then
    let sum := sum ||| (bytes[position] &&& 127).toUInt64 <<< shift
    if bytes[position] < 128 then (sum.toNat, position + 1) else readNumber bytes (position + 1) (shift + 7) sum
  else (0, position + 1)

def writeNumber (out : ByteArray) (number : Nat) : ByteArray :=
  if number < 128 then out.push number.toUInt8 else writeNumber (out.push (number.toUInt8 ||| 128)) (number / 128)

instance : Postcard Nat := ⟨fun bytes position => readNumber bytes position 0 0, writeNumber⟩

def readItems {α : Type} (item : Reader α) (reversed : List α) : (count : Nat) → Reader (List α)
  | 0 => pure reversed.reverse
  | count + 1 => do readItems item ((← item) :: reversed) count

@[instance_reducible] def list {α : Type} (item : Postcard α) : Postcard (List α) where
  -- If the two sides disagree about a format, any number may be taken for a length.
  read := do readItems item.read [] (min (← Postcard.read) (← readThe ByteArray).size)
  write out items := items.foldl item.write (write out items.length)

instance {α : Type} [item : Postcard α] : Postcard (List α) := list item

/-- A `u8` is written as it is. -/
@[instance_reducible] def bytes : Postcard (List Nat) where
  read input position :=
    let (count, first) := readNumber input position 0 0
    let byte (place : Nat) : Nat := (input[first + place]?.getD 0).toNat
    ((min count input.size).foldRev (fun place _ rest => byte place :: rest) [], first + count)
  write out items := items.foldl (·.push ·.toUInt8) (write out items.length)

/-- A field, with its format if that is not the one of its type. -/
syntax field := ident ("[" term "]")?

open Lean in
/-- `postcard T | a x y | b` is the format of a type with the constructors `a` and `b`, in the order of the Rust. -/
macro "postcard " type:term:max alternatives:many1(group(" | " ident field*)) : command => do
  let count := alternatives.size
  let mut reader ← `(unreachable!)
  let mut writers := #[]
  for (alternative, number) in alternatives.zipIdx.reverse do
    let constructor : Ident := ⟨alternative.raw[1]⟩
    let fields := alternative.raw[2].getArgs
    let names : Array Ident := fields.map (⟨·[0]⟩)
    let formats : Array Term ← fields.mapM fun it => if it[1].isNone then `(inferInstance) else pure ⟨it[1][1]⟩
    let mut reads ← `(pure (.$constructor $names*))
    for (name, format) in (names.zip formats).reverse do
      reads ← `(Postcard.read (self := $format) >>= fun $name => $reads)
    reader ← if number + 1 = count then pure reads else `(if tag = $(quote number) then $reads else $reader)
    let mut writes ← if count = 1 then `(out) else `(writeNumber out $(quote number))
    for (name, format) in names.zip formats do
      writes ← `(Postcard.write (self := $format) $writes $name)
    writers := writers.push (← `(.$constructor $names*), writes)
  if count > 1 then reader ← `(Postcard.read >>= fun (tag : Nat) => $reader)
  let (patterns, results) := writers.unzip
  -- Inlined, these would take longer to compile than the model.
  `(@[noinline] def reader : Reader $type := $reader
    @[noinline] def writer (out : ByteArray) : $type → ByteArray $[| $patterns => $results]*
    instance : Postcard $type := ⟨reader, writer⟩)

/-- The encodings of what a variant of Raft declares, with its defaults: its settings, its durable state and its volatile
state. The model has none of them. `model.rs` passes them as lists of bytes, such as `0,0;0;`. -/
initialize variantDefaults : List ByteArray ← do
  let lists := ((← IO.getEnv "VARIANT_DEFAULTS").getD "").splitOn ";"
  return lists.map fun it => ⟨((it.splitOn ",").filterMap (·.toNat?.map (·.toUInt8))).toArray⟩

/-- The format of a structure that has these further bytes at its end in the Rust. -/
@[instance_reducible] def followedBy {α : Type} (more : ByteArray) (format : Postcard α) : Postcard α where
  read input position := let (value, next) := format.read input position; (value, next + more.size)
  write out value := format.write out value ++ more

variable {α β : Type} [Postcard α] [Postcard β]

postcard Bool | false | true
postcard (Option α) | none | some value
postcard (α × β) | mk first second
postcard (Except α β) | ok value | error reason

end Compare
