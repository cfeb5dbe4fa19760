import Raft.Runs.Script

/-! # The words of a script

An action does what its name says, and does not ask whether that is right: `S1.commits 2` sets the
commit index, with or without a majority. The obligations judge it afterwards.

Unless a script says otherwise, a write is durable at once and a message leaves at once. A message
arrives only where the script has its receiver act on it. -/

namespace Raft.Runs

structure Server where
  id : ServerId

def S1 : Server := ⟨1⟩
def S2 : Server := ⟨2⟩
def S3 : Server := ⟨3⟩
def S4 : Server := ⟨4⟩
def S5 : Server := ⟨5⟩
def S6 : Server := ⟨6⟩

/-! ## A step, and ways to deviate from it -/

/-- How a server takes one step. -/
structure Plan where
  server : Server
  /-- Picks the input, given the time and the network. -/
  input : Nat → List Message → Input := fun _ _ => .other
  update : Input → State → State := fun _ s => s
  /-- What it writes and what it sends, given the new state. -/
  write : State → Option Stored := fun _ => none
  sends : Input → State → List Body := fun _ _ => []
  /-- Its messages wait until all of its writes are durable. -/
  waits : Bool := true
  /-- It answers all reads that were waiting. -/
  serves : Bool := false
  /-- What happens at the host right after the step. -/
  next : List Event := []

namespace Plan

variable (p : Plan)

def event (now : Nat) (c : Cluster) : Event :=
  let host := c.hosts p.server.id
  let input := p.input now c.network
  let after := p.update input host.state
  let write := p.write after
  let waits := if p.waits then (host.disk ++ write.toList).length - 1 else 0
  .step input {
    after, write
    sends := (p.sends input after).map fun body => { term := after.term, body, waits }
    serves := if p.serves then host.state.reads.map (·.id) else [] }

def action (wrong : Bool) : Action :=
  ⟨⟨p.server.id, p.event, wrong⟩ :: p.next.map fun e => ⟨p.server.id, fun _ _ => e, false⟩⟩

instance : Coe Plan Action := ⟨(·.action false)⟩

/-- It ends in another state. -/
def but (change : State → State) : Plan := { p with update := fun i s => change (p.update i s) }

/-- It sends something else. -/
def saying (body : Body) : Plan := { p with sends := fun _ _ => [body] }

/-- It writes something else. -/
def writing (stored : State → Stored) : Plan := { p with write := fun s => some (stored s) }

/-- Its write stays under way. -/
def onSlowDisk : Plan := { p with next := p.next.filter (!· matches .sync) }

/-- Its messages do not wait for the disk. -/
def atOnce : Plan := { p with waits := false }

private def durably : Plan := { p.writing (·.toStored) with next := .sync :: p.next }

private def sending (sends : Input → State → List Body) : Plan :=
  { p with sends, next := p.next ++ [.flush] }

end Plan

/-- Marks the step that breaks an obligation. -/
def wrongly (p : Plan) : Action := p.action true

namespace Server

variable (self : Server)

private def does (update : State → State) : Plan := { server := self, update := fun _ => update }

/-- It receives the newest message of a kind from `sender`, or the one that is `older` places
before that. If the message has a higher term, it first becomes a follower in that term. -/
private def receives (sender : Server) (kind : Body → Bool) (update : Body → State → State)
    (older : Nat := 0) : Plan where
  server := self
  input _ network :=
    match (network.reverse.filter fun m => m.sender = sender.id && kind m.body)[older]? with
    | some m => .receive m
    | none => .receive ⟨sender.id, 0, .ack 0 0⟩  -- Never sent, so the script is not valid.
  update
    | .receive m, s => update m.body <|
      if s.term < m.term then { s with term := m.term, vote := none, role := .follower } else s
    | _, s => s

/-! ## Elections -/

def campaigns : Plan :=
  self.does (fun s =>
      { s with term := s.term + 1, vote := some self.id, role := .candidate, votes := [] })
    |>.durably.sending fun _ s => [.requestVote (lastTerm s.log) s.log.length]

/-- It learns the term of the candidate, and gives no vote. -/
def refuses (candidate : Server) : Plan :=
  (self.receives candidate (· matches .requestVote ..) fun _ s => s).durably

def votesFor (candidate : Server) : Plan :=
  (self.refuses candidate).but ({ · with vote := some candidate.id })
    |>.sending fun _ _ => [.vote candidate.id]

def countsVoteOf (voter : Server) : Plan :=
  self.receives voter (· = .vote self.id) fun _ s => { s with votes := voter.id :: s.votes }

/-- It counts one more vote, and becomes leader. -/
def winsWith (voter : Server) : Plan :=
  (self.countsVoteOf voter).but ({ · with role := .leader, followers := [], reads := [] })

/-- A whole election, in the term after its own. -/
def isElectedBy (voters : List Server) : Action :=
  let rec ballots : List Server → List Action
    | [] => []
    | [last] => [last.votesFor self, self.winsWith last]
    | voter :: rest => voter.votesFor self :: self.countsVoteOf voter :: ballots rest
  .all (self.campaigns :: ballots voters)

/-! ## Replication -/

def appends (command : Nat) : Plan :=
  (self.does fun s => { s with log := s.log ++ [{ term := s.term, command }] }).durably

def appendsConfig (config : Config) : Plan :=
  (self.does fun s => { s with log := s.log ++ [{ term := s.term, config }] }).durably

/-- AppendEntries with its whole log, or with its log up to an index. -/
def sendsLog (upTo : Option Nat := none) : Plan :=
  (self.does fun s => s).atOnce.sending fun _ s =>
    [.offer { log := upTo.elim s.log s.log.take, commit := s.commit, round := s.round }]

/-- The receiver of AppendEntries in Figure 2. -/
def accepts (leader : Server) (older : Nat := 0) : Plan :=
  let update
    | .offer o, s => { s with
        role := .follower
        log := if o.log <+: s.log then s.log else o.log
        commit := max s.commit (min o.commit o.log.length) }
    | _, s => s
  (self.receives leader (· matches .offer _) update older).durably.sending fun
    | .receive ⟨_, _, .offer o⟩, _ => [.ack o.log.length o.round]
    | _, _ => []

def countsAckOf (follower : Server) : Plan :=
  self.receives follower (· matches .ack ..) fun
    | .ack index round, s => { s with followers := ⟨follower.id, index, round⟩ :: s.followers }
    | _, s => s

/-- It sends its log, and each of the followers accepts and acknowledges it. -/
def replicatesTo (followers : List Server) : Action :=
  .all (self.sendsLog :: followers.flatMap fun f => [f.accepts self, self.countsAckOf f])

def commits (index : Nat) : Plan := self.does ({ · with commit := index })

/-! ## State machines, reads and crashes -/

/-- Its state machine applies the next entry, which has this index. -/
def applies (index : Nat) : Plan :=
  { self.does fun s => { s with machine := s.log.take index } with next := [.apply 1] }

def takesSnapshot (index : Nat) : Plan := (self.does ({ · with snapshot := index })).durably

/-- A read arrives. The server notes its commit index, and begins a new round. -/
def notesRead : Plan where
  server := self
  input now _ := .read now
  update
    | .read id, s =>
      { s with round := s.round + 1, reads := ⟨id, s.commit, s.round + 1⟩ :: s.reads }
    | _, s => s

def servesReads : Plan := { self.does ({ · with reads := [] }) with serves := true }

/-- It loses its memory, its state machine and all writes under way, and starts again. -/
def crashes : Action :=
  ⟨[{ server := self.id, event := fun _ c => .crash ((c.hosts self.id).disk.headD {}) 0 }]⟩

end Server

end Raft.Runs
