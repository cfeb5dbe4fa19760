import Core.Types

/-! # `log.rs`: a snapshot of the entries up to a base, and the entries after it -/

namespace Core

structure LogPosition where
  term : Term
  index : Index
  deriving DecidableEq

/-- The order that Rust derives: `a` is at least as up-to-date as `b`. -/
def LogPosition.isAtLeast (a b : LogPosition) : Bool :=
  b.term < a.term || b.term = a.term && b.index ≤ a.index

structure Snapshot where
  lastIncludedIndex : Index
  lastIncludedTerm : Term
  handle : Bytes
  membership : Option Membership
  deriving DecidableEq

def Snapshot.none : Snapshot := ⟨0, 0, [], .none⟩

inductive TermAt
  | compacted
  | present (term : Term)
  | beyond
  deriving DecidableEq

structure Log where
  snapshot : Snapshot := .none
  entries : List Entry := []
  deriving DecidableEq

def termsAscend (newest : Term) (entries : List Entry) (to : Term) : Bool :=
  match entries with
  | [] => newest ≤ to
  | entry :: rest => newest ≤ entry.term && termsAscend entry.term rest to

namespace Log

def base (log : Log) : LogPosition := ⟨log.snapshot.lastIncludedTerm, log.snapshot.lastIncludedIndex⟩

def isValid (log : Log) : Bool :=
  (log.base.index == 0) == (log.base.term == 0)
    && log.base.index ≤ diskLimit
    && log.base.term ≤ diskLimit
    && termsAscend (max log.base.term 1) log.entries diskLimit
    && log.entries.all (·.isValid)
    && log.snapshot.membership.all (·.isValid)

def lastIndex (log : Log) : Index := log.base.index + log.entries.length

def last (log : Log) : LogPosition :=
  ⟨(log.entries.getLast?.map (·.term)).getD log.base.term, log.lastIndex⟩

def offset (log : Log) (index : Index) : Option Nat :=
  if index ≤ log.base.index then none else some (index - (log.base.index + 1))

def entry (log : Log) (index : Index) : Option Entry := (log.offset index).bind (log.entries[·]?)

def termAt (log : Log) (index : Index) : TermAt :=
  if index < log.base.index then .compacted
  else if index = log.base.index then .present log.base.term
  else (log.entry index).elim .beyond (.present ·.term)

def membershipAt (log : Log) (index : Index) : Option Membership :=
  let upTo := log.entries.take (index - log.base.index)
  (upTo.reverse.findSome? (·.membership)).or log.snapshot.membership

/-- `entries_from` with `usize::MAX`. -/
def allFrom (log : Log) (first : Index) : List Entry := (log.offset first).elim [] (log.entries.drop ·)

def entriesFrom (log : Log) (first : Index) (max : Nat) : List Entry := (log.allFrom first).take max

def append (log : Log) (entries : List Entry) : Log := { log with entries := log.entries ++ entries }

def truncateFrom (log : Log) (first : Index) : Log :=
  match log.offset first with
  | some keep => { log with entries := log.entries.take keep }
  | none => log

def compact (log : Log) (snapshot : Snapshot) : Log :=
  ⟨snapshot, log.entries.drop (snapshot.lastIncludedIndex - log.base.index)⟩

def install (_ : Log) (snapshot : Snapshot) : Log := ⟨snapshot, []⟩

def lastWithin (log : Log) (limit : LogPosition) : Option LogPosition :=
  let inRange := log.entries.take (limit.index - log.base.index)
  let agreeing := inRange.takeWhile (·.term ≤ limit.term)
  match agreeing.getLast? with
  | some last => some ⟨last.term, log.base.index + agreeing.length⟩
  | none => if log.base.index ≤ limit.index ∧ log.base.term ≤ limit.term then some log.base else none

end Core.Log
