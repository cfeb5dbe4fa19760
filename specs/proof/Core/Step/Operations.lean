import Core.Node

/-! # `step.rs`: the operations that all handlers share -/

namespace Core

/-- A step in progress. A method that changes it in Rust returns the new one here. -/
structure Step where
  node : Node
  effects : List Effect := []
  write : Option Write := none

namespace Step

def effect (s : Step) (effect : Effect) : Step := { s with effects := s.effects ++ [effect] }

def halt (s : Step) (reason : HaltReason) : Step := s.effect (.halt reason)

def writes (s : Step) : Bool := s.write.isSome

/-- Changes this step's write. The first change issues the next mark. -/
def currentWrite (s : Step) (change : Write → Write) : Step :=
  { s with
    node.disk.issued := if s.writes then s.node.disk.issued else s.node.disk.issued + 1
    write := some (change (s.write.getD {})) }

def writeVote (s : Step) : Step :=
  let s := s.currentWrite fun write => { write with vote := some ⟨s.node.currentTerm, s.node.votedFor⟩ }
  { s with node.disk.unsyncedVote := some s.node.disk.issued }

def writeLog (s : Step) (log : LogWrite) : Step := s.currentWrite fun write => { write with log := some log }

def issueWrite (s : Step) : List Effect := (s.write.map (.persist s.node.disk.issued)).toList ++ s.effects

def becomeFollower (s : Step) (leader : Option NodeId) : Step :=
  let effects : List Effect := match s.node.role with
    | .leader leadership =>
      .resetElectionTimer :: leadership.reads.map fun read => .readRefused read.id (.notLeader leader)
    | _ => []
  let inContact := leader.isSome && s.node.config.stability.needsContact
  { s with node.role := .follower leader inContact, effects := s.effects ++ effects }

def adoptTerm (s : Step) (term : Term) : Step :=
  let s := s.becomeFollower none
  writeVote { s with node.currentTerm := term, node.votedFor := none }

def send (s : Step) (to : NodeId) (message : Message) : Step := s.effect (.send to message none)

def reply (s : Step) (to : NodeId) (message : Message) (earlier : Option Mark) : Step :=
  s.effect (.send to message (if s.writes then some s.node.disk.issued else earlier))

/-- `if let Role::Leader(leadership) = &mut self.node.role` -/
def updateLeadership (s : Step) (change : Leadership → Leadership) : Step :=
  match s.node.role with
  | .leader leadership => { s with node.role := .leader (change leadership) }
  | _ => s

end Core.Step
