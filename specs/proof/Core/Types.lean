/-! # `types.rs`: the numbers and names of the paper

The files of this folder are those of `model/core/src`, function for function. The comments that say why are there.
The model differs from the Rust in four ways:

* It has no `Rules`: it is the code with `Paper`, which production runs.
* Numbers have no limit. In Rust they stop at 2^64 - 1, far above what validation and a restart accept.
* A `BTreeSet` or a `BTreeMap` is an ascending list, and a loop counts down its `fuel`.
* Imports cannot form a cycle. Where Rust files call each other, a part of a file is in a folder of its name. -/

namespace Core

def numberLimit : Nat := 2 ^ 62
def diskLimit : Nat := 2 ^ 63

-- These are macros and not abbreviations, because `omega` does not look through those.
scoped macro "Term" : term => `(Nat)
scoped macro "Index" : term => `(Nat)
scoped macro "NodeId" : term => `(Nat)
scoped macro "Mark" : term => `(Nat)
scoped macro "ReadId" : term => `(Nat)
scoped macro "ReadRound" : term => `(Nat)

abbrev Bytes := List Nat

/-- A `BTreeSet<NodeId>`. -/
abbrev Ids := List NodeId

def Ids.insert (id : NodeId) : Ids → Ids
  | [] => [id]
  | first :: rest =>
    if id < first then id :: first :: rest
    else if id = first then first :: rest
    else first :: Ids.insert id rest

structure Membership where
  voters : Ids
  oldVoters : Ids := []
  learners : Ids := []
  context : Bytes := []
  deriving DecidableEq

def Membership.ofVoters (voters : Ids) : Membership := { voters }

def Membership.isValid (m : Membership) : Bool := !m.voters.isEmpty

def Membership.isJoint (m : Membership) : Bool := !m.oldVoters.isEmpty

def Membership.isVoter (m : Membership) (server : NodeId) : Bool :=
  server ∈ m.voters || server ∈ m.oldVoters

def Membership.members (m : Membership) : Ids :=
  (m.voters ++ m.oldVoters ++ m.learners).foldr Ids.insert []

inductive Payload
  | noop
  | command (bytes : Bytes)
  | membership (membership : Membership)
  deriving DecidableEq

structure Entry where
  term : Term
  payload : Payload
  deriving DecidableEq

def Entry.membership (entry : Entry) : Option Membership :=
  match entry.payload with
  | .membership membership => some membership
  | .noop | .command _ => none

def Entry.isValid (entry : Entry) : Bool := entry.membership.all (·.isValid)

end Core
