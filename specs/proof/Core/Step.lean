import Core.Commit
import Core.MessageValidation
import Core.Replication
import Core.Snapshot

/-! # `step.rs`: one step of a server -/

namespace Core

def Step.receive (s : Step) (sender : NodeId) (message : Message) : Step :=
  match MessageValidation.check s.node sender message with
  | some rejection => s.effect (.rejected rejection)
  | none =>
    let adopted := if message.term > s.node.currentTerm then s.adoptTerm message.term else s
    match message with
    | .requestVote request =>
      if s.contactRefusesVote request then s.replyToRequestVote sender false else adopted.requestVote sender request
    | .requestVoteReply reply => adopted.requestVoteReply sender reply
    | .appendEntries request => adopted.appendEntries sender request
    | .appendEntriesReply reply => adopted.appendEntriesReply sender reply
    | .installSnapshot request => adopted.installSnapshot sender request
    | .installSnapshotReply reply => adopted.installSnapshotReply sender reply
    | .preVote request => s.preVote sender request
    | .preVoteReply reply => adopted.preVoteReply sender reply
    | .timeoutNow request => adopted.timeoutNow request

def Step.handle (s : Step) : Input → Step
  | .electionTimeout => s.electionTimeout
  | .heartbeat => s.heartbeat
  | .propose commands => s.propose commands
  | .read id => s.read id
  | .leaderSilent => s.leaderSilent
  | .checkQuorum => s.checkQuorum
  | .transferLeadership to => s.transferLeadership to
  | .endTransfer => s.endTransfer
  | .changeMembers voters learners context => s.changeMembers { voters, learners, context }
  | .receive sender message => s.receive sender message
  | .durable mark => s.durable mark
  | .applied index => s.applied index
  | .snapshotTaken index handle => s.snapshotTaken index handle

/-- Handles one input. Returns the node after it, and the effects. -/
def step (node : Node) (input : Input) : Node × List Effect :=
  let s := Step.handle { node } input
  (s.node, s.issueWrite)

end Core
