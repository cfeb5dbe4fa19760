import Core.Commit.Applying
import Core.Step.Append

/-! # `append_entries.rs`: log replication (section 5.3), the follower's side -/

namespace Core.Step

def follow (s : Step) (leader : NodeId) : Step := s.becomeFollower (some leader) |>.effect .resetElectionTimer

def hasEntry (s : Step) (prevLog : LogPosition) : Bool :=
  match s.node.log.termAt prevLog.index with
  | .compacted => true
  | .present term => term = prevLog.term
  | .beyond => false

def store (s : Step) (prevIndex : Index) : (entries : List Entry) → Step
  | [] => s
  | entry :: rest =>
    if s.hasEntry ⟨entry.term, prevIndex + 1⟩ then s.store (prevIndex + 1) rest else
    let firstMissing := prevIndex + 1
    let reverts := (s.node.log.allFrom firstMissing).any (·.membership.isSome)
    let s := append { s with node.log := s.node.log.truncateFrom firstMissing } (entry :: rest)
    if reverts then s.adoptMembership else s

def confirmed (s : Step) (lastNew : Index) : Index :=
  if s.writes then lastNew else min lastNew s.node.durableIndex

def conflict (s : Step) (prevLog : LogPosition) : AppendOutcome :=
  .conflict prevLog.index ((s.node.log.lastWithin prevLog).getD s.node.log.base)

def replyToAppend (s : Step) (leader : NodeId) (outcome : AppendOutcome) (readRound : ReadRound) : Step :=
  s.reply leader (.appendEntriesReply { term := s.node.currentTerm, outcome, readRound }) s.node.disk.unsyncedVote

def appendEntries (s : Step) (leader : NodeId) (request : AppendEntries) : Step :=
  let ⟨term, prevLog, entries, leaderCommit, readRound⟩ := request
  if term < s.node.currentTerm then s.replyToAppend leader .staleTerm readRound else
  let s := s.follow leader
  if !s.hasEntry prevLog then s.replyToAppend leader (s.conflict prevLog) readRound else
  let lastNew := prevLog.index + entries.length
  let s := s.store prevLog.index entries |>.raiseCommit (min leaderCommit lastNew)
  s.replyToAppend leader (.matched (s.confirmed lastNew)) readRound

end Core.Step
