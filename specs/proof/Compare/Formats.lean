import Compare.Postcard
import Core.Node

/-! # The types of the model, with the constructors and the fields in the order of the Rust -/

namespace Compare
open Core

def defaultSettings : ByteArray := variantDefaults.getD 0 .empty
def defaultDurable : ByteArray := variantDefaults.getD 1 .empty
def defaultState : ByteArray := defaultDurable ++ variantDefaults.getD 2 .empty

postcard Core.Membership | mk voters oldVoters learners context[bytes]
postcard Payload | noop | command command[bytes] | membership membership
postcard Entry | mk term payload

postcard LogPosition | mk term index
postcard Snapshot | mk lastIncludedIndex lastIncludedTerm handle[bytes] membership
postcard Log | mk snapshot entries

postcard RequestVote | mk term lastLog leadershipTransfer
postcard RequestVoteReply | mk term granted
postcard AppendEntries | mk term prevLog entries leaderCommit readRound
postcard AppendOutcome | staleTerm | matched matchIndex | conflict prevLogIndex hint
postcard AppendEntriesReply | mk term outcome readRound
postcard InstallSnapshot | mk term snapshot readRound
postcard InstallOutcome | staleTerm | covered lastIncludedIndex
postcard InstallSnapshotReply | mk term outcome readRound
postcard PreVote | mk term lastLog
postcard PreVoteReply | mk term requestTerm granted
postcard TimeoutNow | mk term
postcard Message
  | requestVote request | requestVoteReply reply | appendEntries request | appendEntriesReply reply
  | installSnapshot request | installSnapshotReply reply | preVote request | preVoteReply reply | timeoutNow request

postcard Input
  | electionTimeout | heartbeat | propose commands[list bytes] | read id | leaderSilent | checkQuorum
  | transferLeadership to | endTransfer | changeMembers voters learners context[bytes] | receive sender message
  | durable mark | applied index | snapshotTaken index handle[bytes]
postcard VoteRecord | mk currentTerm votedFor
instance : Postcard VoteRecord := followedBy defaultDurable inferInstance
postcard LogWrite | append first entries | compact snapshot | install snapshot
postcard Write | mk vote log
postcard ReadRefusal | notLeader leader | nothingCommittedInTerm | tooManyReads
postcard TransferRefusal | notLeader leader | badTarget | transferUnderWay to
postcard MembershipRefusal
  | notLeader leader | transferUnderWay to | nothingCommittedInTerm | changeUnderWay | badMembers | notCaughtUp servers
postcard Rejection | ownMessage | malformed | secondLeader | contradictsCommitted | acknowledgesUnsent
postcard HaltReason
  | badConfig | badDisk | stateMachineBehindSnapshot | stateMachineAheadOfLog
  | durableUnissued | appliedUnrequested | snapshotUnapplied | nextIndexBeyondLog
postcard Effect
  | persist mark write | send to message after | apply first entries | restore snapshot after | resetElectionTimer
  | proposed first term | proposalRefused leader | transferRefused to reason | membershipRefused reason
  | readReady id readIndex | readRefused id reason | rejected rejection | halt reason

postcard Limits | mk batch window reads
postcard LeaderStability | mk preVote checkQuorum
postcard Config | mk id voters limits stability
instance : Postcard Config := followedBy defaultSettings inferInstance
postcard Unsynced | mk first mark
postcard DiskProgress | mk issued durable unsynced unsyncedVote
postcard Pace | probe | replicate
postcard Progress | mk nextIndex matchIndex pace ackedRound
postcard PendingRead | mk id readIndex round
postcard Leadership | mk followers readRound reads answered transfer
postcard Role | follower leader inContact | preCandidate preVotes | candidate votes | leader leadership

/-- The format of a log that is quick for one known log. Many cases in a row have the same long log, and most steps
leave it alone. To read and write it each time would take most of the model's time. -/
@[instance_reducible, noinline] def knowing (known : Log) (bytes : ByteArray) : Postcard Log where
  read input position :=
    let next := position + bytes.size
    if input.extract position next == bytes then (known, next) else Postcard.read input position
  -- Values never change, so one address means one log. An equal log at another address takes the slow way, to the
  -- same bytes. So the result does not depend on addresses, which is all that `unsafe` warns of here.
  write out log := if unsafe ptrEq log known then out ++ bytes else write out log

variable [Postcard Log]

postcard PersistentState | mk currentTerm votedFor log
instance : Postcard PersistentState := followedBy defaultDurable inferInstance
postcard Node | mk config currentTerm votedFor log membership disk commitIndex lastApplied applyRequested role
instance : Postcard Node := followedBy defaultState inferInstance

end Compare
