import Core.Node

/-! # `message_validation.rs`: what no correct server can have sent

A check returns the reason of a rejection, or nothing. `<|>` takes the first reason, as `?` does in Rust. -/

namespace Core.MessageValidation

def ensure (condition : Bool) (otherwise : Rejection) : Option Rejection :=
  if condition then none else some otherwise

def isPosition (position : LogPosition) : Bool :=
  (position.index == 0) == (position.term == 0) && position.index ≤ numberLimit

def requestVote (request : RequestVote) : Option Rejection :=
  ensure (isPosition request.lastLog && request.lastLog.term < request.term) .malformed

def appendEntries (request : AppendEntries) : Option Rejection :=
  let ascending := termsAscend (max request.prevLog.term 1) request.entries request.term
  let inRange : Bool := request.prevLog.index + request.entries.length ≤ numberLimit
  ensure (isPosition request.prevLog && ascending && inRange && request.entries.all (·.isValid)) .malformed

def position (snapshot : Snapshot) : LogPosition := ⟨snapshot.lastIncludedTerm, snapshot.lastIncludedIndex⟩

def snapshot (snapshot : Snapshot) (term : Term) : Option Rejection :=
  let last := position snapshot
  ensure (isPosition last && last.index > 0 && last.term ≤ term && snapshot.membership.all (·.isValid)) .malformed

def secondLeader (node : Node) (sender : NodeId) (term : Term) : Option Rejection :=
  let known := if term = node.currentTerm then node.knownLeader else none
  ensure (known.all (· = sender)) .secondLeader

def contradictsCommitted (node : Node) (prevLog : LogPosition) (entries : List Entry) : Option Rejection :=
  if prevLog.index > node.commitIndex then none else
  let agrees : Bool := match node.log.termAt prevLog.index with
    | .present committed => committed = prevLog.term
    | _ => true
  ensure agrees .contradictsCommitted <|> match entries with
    | [] => none
    | entry :: rest => contradictsCommitted node ⟨entry.term, prevLog.index + 1⟩ rest

def accepted (node : Node) (term : Term) (round : ReadRound) (index : Index) : Option Rejection :=
  let sent : Bool := match node.role, term == node.currentTerm with
    | .leader leadership, true => round ≤ leadership.readRound && index ≤ node.log.lastIndex
    | _, _ => term ≤ node.currentTerm
  ensure sent .acknowledgesUnsent

def check (node : Node) (sender : NodeId) (message : Message) : Option Rejection :=
  let term := message.term
  let lowest := if message matches .preVote _ | .preVoteReply _ then 0 else 1
  let ifCurrent (verdict : Option Rejection) := if term ≥ node.currentTerm then verdict else none
  ensure (sender ≠ node.id) .ownMessage
  <|> ensure (term ≥ lowest && term ≤ numberLimit) .malformed
  <|> match message with
    | .requestVote request => requestVote request
    | .requestVoteReply reply => ensure (!reply.granted || term ≤ node.currentTerm) .acknowledgesUnsent
    | .appendEntries request =>
      appendEntries request
      <|> ifCurrent (secondLeader node sender term <|> contradictsCommitted node request.prevLog request.entries)
    | .appendEntriesReply reply =>
      match reply.outcome with
      | .staleTerm => none
      | .matched matchIndex => accepted node term reply.readRound matchIndex
      | .conflict prevLogIndex hint =>
        ensure (0 < prevLogIndex && hint.index ≤ prevLogIndex && isPosition hint && hint.term ≤ term) .malformed
        <|> accepted node term reply.readRound 0
    | .installSnapshot request =>
      snapshot request.snapshot term
      <|> ifCurrent (secondLeader node sender term <|> contradictsCommitted node (position request.snapshot) [])
    | .installSnapshotReply reply =>
      match reply.outcome with
      | .staleTerm => none
      | .covered index => accepted node term reply.readRound index
    | .preVote request => ensure (isPosition request.lastLog && request.lastLog.term ≤ request.term) .malformed
    | .preVoteReply reply => ensure (!reply.granted || term ≤ reply.requestTerm) .malformed
    | .timeoutNow _ => ifCurrent (secondLeader node sender term)

end Core.MessageValidation
