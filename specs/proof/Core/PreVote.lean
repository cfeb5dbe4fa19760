import Core.Election

/-! # `pre_vote.rs`: asking before a new term (thesis, section 9.6) -/

namespace Core.Step

def countPreVotes (s : Step) : Step :=
  match s.node.role with
  | .preCandidate preVotes => if s.areEnoughVotes preVotes then s.startElection false else s
  | _ => s

def askForPreVotes (s : Step) : Step :=
  let s := effect { s with node.role := .preCandidate [s.node.id] } .resetElectionTimer
  let request : PreVote := { term := s.node.currentTerm, lastLog := s.node.log.last }
  let requests := s.node.otherVoters.map (Effect.send · (.preVote request) none)
  countPreVotes { s with effects := s.effects ++ requests }

/-- Of `election.rs`. -/
def electionTimeout (s : Step) : Step :=
  if s.node.isLeader || !s.mayCampaign then s
  else if s.node.config.stability.preVote then s.askForPreVotes
  else s.startElection false

def grantsPreVote (s : Step) (request : PreVote) : Bool :=
  request.term ≥ s.node.currentTerm
    && !s.node.isLeader
    && !(s.node.role matches .follower _ true)
    && request.lastLog.isAtLeast s.node.log.last

def preVote (s : Step) (preCandidate : NodeId) (request : PreVote) : Step :=
  let reply : PreVoteReply :=
    { term := s.node.currentTerm, requestTerm := request.term, granted := s.grantsPreVote request }
  s.reply preCandidate (.preVoteReply reply) s.node.disk.unsyncedVote

def preVoteReply (s : Step) (sender : NodeId) (reply : PreVoteReply) : Step :=
  match s.node.role with
  | .preCandidate preVotes =>
    if reply.requestTerm = s.node.currentTerm ∧ reply.granted
    then countPreVotes { s with node.role := .preCandidate (preVotes.insert sender) } else s
  | _ => s

end Core.Step
