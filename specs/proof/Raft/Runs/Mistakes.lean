import Raft.Runs.Damage

/-! # One mistake for each obligation

Each script has one wrong step, and ends in damage. The kernel checks both when it accepts the
definition: see `Counterexample`. The voters are S1, S2 and S3 unless a script names others. -/

namespace Raft.Runs

/-! ## Elections -/

/-- S3 obeys a deposed leader, and goes back to its term. Two leaders commit and apply different
entries at index 1. -/
def obeysDeposedLeader : Counterexample .termNeverFalls where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.sendsLog,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 1, S2.applies 1,
    wrongly <| (S3.accepts S1).but ({ · with term := 1 }),
    S1.countsAckOf S3, S1.commits 1, S1.applies 1]
  damage := .differentEntries S1 S2

/-- S3 votes for two candidates of one term. Both win. -/
def votesTwice : Counterexample .oneVotePerTerm where
  actions := [
    S1.isElectedBy [S3],
    S2.campaigns, wrongly <| S3.votesFor S2, S2.winsWith S3]
  damage := .twoLeaders S1 S2

/-- S3 asks for votes with its current term in place of the term of its last entry. It wins with
an empty log, and a committed entry is lost. -/
def claimsCurrentTerm : Counterexample .candidateShowsItsLog where
  actions := [
    S1.isElectedBy [S3], S1.appends 10, S1.replicatesTo [S2], S1.commits 1,
    wrongly <| S3.campaigns.saying (.requestVote (lastTerm := 2) (lastIndex := 0)),
    S2.votesFor S3, S3.winsWith S2]
  damage := .lostEntry S1 S3

/-- S3 votes for a log that is longer than its own, but ends in an older term. The winner lacks a
committed entry. -/
def votesForLongerLog : Counterexample .voteNeedsUpToDateLog where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.appends 11,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 1,
    S1.refuses S2, S1.campaigns, wrongly <| S3.votesFor S1, S1.winsWith S3]
  damage := .lostEntry S2 S1

/-- S1 counts a delayed vote of term 1 in term 2. The voter has since elected S2, so term 2 has two
leaders. -/
def countsOldVote : Counterexample .majorityElects where
  actions := [
    S1.campaigns, S3.votesFor S1, S2.refuses S1,
    S2.isElectedBy [S3],
    S1.campaigns, wrongly <| S1.winsWith S3]
  damage := .twoLeaders S1 S2

/-! ## Replication -/

/-- The leader withdraws an entry that seems to have timed out, and uses its index again. A late
acknowledgement of the old entry commits the new one, which the next leader lacks. -/
def withdrawsEntry : Counterexample .leaderOnlyAppends where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.sendsLog, S2.accepts S1,
    wrongly <| (S1.appends 11).but fun s => { s with log := s.log.drop 1 },
    S1.countsAckOf S2, S1.commits 1,
    S2.isElectedBy [S3]]
  damage := .lostEntry S1 S2

/-- S1 has stepped down, but repeats AppendEntries, now with the new term. S3 takes it for the
leader and overwrites a committed entry, which the next leader lacks. -/
def retriesAfterSteppingDown : Counterexample .leaderSendsItsLog where
  actions := [
    S1.isElectedBy [S2], S1.appends 10,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 1,
    S1.refuses S2, wrongly S1.sendsLog, S3.accepts S1,
    S1.isElectedBy [S3]]
  damage := .lostEntry S2 S1

/-- S2 gets two requests out of order, and cuts its log off after the older one, although nothing
conflicts. It had acknowledged the entry that it drops, and then leads without it. -/
def truncatesWithoutConflict : Counterexample .followerKeepsWhatAgrees where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.sendsLog,
    S1.appends 11, S1.replicatesTo [S2], S1.commits 2,
    wrongly <| (S2.accepts S1 (older := 1)).but fun s => { s with log := s.log.take 1 },
    S2.isElectedBy [S3]]
  damage := .lostEntry S1 S2

/-- S1 answers a heartbeat with the length of its log, which ends in an entry of an old term. The
leader commits an entry that only it has, and the next leader lacks it. -/
def acknowledgesWholeLog : Counterexample .acknowledgementIsTrue where
  actions := [
    S1.isElectedBy [S2], S1.appends 10,
    S2.isElectedBy [S3], S2.sendsLog, S2.appends 20,
    wrongly <| (S1.accepts S2).saying (.ack (index := 1) (round := 0)),
    S2.countsAckOf S1, S2.commits 1,
    S1.isElectedBy [S3]]
  damage := .lostEntry S2 S1

/-! ## Commitment -/

/-- The leader counts itself for an entry that it is still writing. After its crash only S2 has the
committed entry, and the other two elect a leader without it. -/
def countsItselfEarly : Counterexample .majorityCommits where
  actions := [
    S1.isElectedBy [S3], (S1.appends 10).onSlowDisk, S1.replicatesTo [S2],
    wrongly <| S1.commits 1,
    S1.crashes, S3.isElectedBy [S1]]
  damage := .lostEntry S1 S3

/-- Figure 8, without the entry that all logs share, so that each term is lower by one. S1 commits
an entry of an earlier term because a majority has it. S5 still wins, with another entry there. -/
def figure8 : Counterexample .commitInOwnTerm where
  founders := { voters := [1, 2, 3, 4, 5] }
  actions := [
    -- (a)
    S1.isElectedBy [S2, S3], S1.appends 10, S1.sendsLog, S2.accepts S1,
    -- (b)
    S1.crashes, S5.refuses S1, S5.isElectedBy [S3, S4], S5.appends 20,
    -- (c)
    S5.crashes, S1.refuses S5, S1.isElectedBy [S2, S3], S1.replicatesTo [S2, S3],
    wrongly <| S1.commits 1,
    -- (d)
    S1.crashes, S5.refuses S1, S5.isElectedBy [S3, S4]]
  damage := .lostEntry S1 S5

/-- S1 takes the commit index from a heartbeat that does not cover its last entry. It applies that
entry, of an old term, where the leader has applied another. -/
def commitsBeyondRequest : Counterexample .followerLearnsCommit where
  actions := [
    S1.isElectedBy [S2], S1.appends 10,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 1, S2.applies 1,
    S2.sendsLog (upTo := some 0),
    wrongly <| (S1.accepts S2).but ({ · with commit := 1 }),
    S1.applies 1]
  damage := .differentEntries S1 S2

/-- The bug in single-server changes that was found in 2015. S2 adds a server before it has
committed an entry of its term, unaware that S1 began to add another. The two configurations have
disjoint majorities, and S1 wins without the entry that S2 committed. -/
def changesBeforeFirstCommit : Counterexample .changeAfterCommit where
  founders := { voters := [1, 2, 3, 4] }
  actions := [
    S1.isElectedBy [S2, S3], S1.appends 0, S1.replicatesTo [S2, S3], S1.commits 1,
    S1.appendsConfig { voters := [1, 2, 3, 4, 5] }, S1.sendsLog, S5.accepts S1,
    S2.isElectedBy [S3, S4],
    wrongly <| S2.appendsConfig { voters := [1, 2, 3, 4, 6] },
    S2.replicatesTo [S3, S6], S2.commits 2,
    S1.refuses S2, S1.isElectedBy [S4, S5]]
  damage := .lostEntry S2 S1

/-! ## State machines and disks -/

/-- The snapshot of S1 covers an entry that is not committed. S1 loads it after a crash, while the
next leader applies another entry at that index. -/
def snapshotsWholeLog : Counterexample .snapshotIsCommitted where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, wrongly <| S1.takesSnapshot 1, S1.crashes,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 1, S2.applies 1]
  damage := .differentEntries S1 S2

/-- The leader applies an entry as soon as it has appended it. The next leader applies another
entry at that index. -/
def appliesOnAppend : Counterexample .appliesWhatIsCommitted where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, wrongly <| S1.applies 1,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 1, S2.applies 1]
  damage := .differentEntries S1 S2

/-- S2 saves a snapshot, and drops the entries after it from its disk, but not from its memory.
After a crash it leads without a committed entry that it had acknowledged. -/
def savesSnapshotAlone : Counterexample .stateIsWritten where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.replicatesTo [S2], S1.commits 1,
    S1.appends 11, S1.replicatesTo [S2], S1.commits 2,
    S2.applies 1,
    wrongly <| (S2.takesSnapshot 1).writing fun s => { s.toStored with log := s.log.take 1 },
    S2.crashes, S2.isElectedBy [S3]]
  damage := .lostEntry S1 S2

/-- S3 sends its vote before the vote is durable. A crash makes it forget, it votes again in that
term, and both candidates win. -/
def votesBeforeWriting : Counterexample .promiseWaitsForDisk where
  actions := [
    S1.campaigns, wrongly (S3.votesFor S1).onSlowDisk.atOnce, S1.winsWith S3,
    S3.crashes, S2.isElectedBy [S3]]
  damage := .twoLeaders S1 S2

/-! ## Reads -/

/-- A new leader notes its commit index for a read before it has committed an entry of its term.
That index is behind, so the read misses an entry that the former leader committed. -/
def readsBeforeFirstCommit : Counterexample .readNotesCommit where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.replicatesTo [S2], S1.commits 1,
    S2.isElectedBy [S3], wrongly S2.notesRead, S2.replicatesTo [S3], S2.servesReads]
  damage := .staleRead S1

/-- S1 serves a read without asking whether it still leads. It has been deposed, and the read
misses an entry that its successor committed. -/
def readsWithoutAsking : Counterexample .readWaitsForMajority where
  actions := [
    S1.isElectedBy [S2], S1.appends 10, S1.replicatesTo [S2], S1.commits 1, S1.applies 1,
    S2.isElectedBy [S3], S2.appends 20, S2.replicatesTo [S3], S2.commits 2,
    S1.notesRead, wrongly S1.servesReads]
  damage := .staleRead S2

def counterexample : (o : Obligation) → Counterexample o
  | .termNeverFalls => obeysDeposedLeader
  | .oneVotePerTerm => votesTwice
  | .candidateShowsItsLog => claimsCurrentTerm
  | .voteNeedsUpToDateLog => votesForLongerLog
  | .majorityElects => countsOldVote
  | .leaderOnlyAppends => withdrawsEntry
  | .leaderSendsItsLog => retriesAfterSteppingDown
  | .followerKeepsWhatAgrees => truncatesWithoutConflict
  | .acknowledgementIsTrue => acknowledgesWholeLog
  | .majorityCommits => countsItselfEarly
  | .commitInOwnTerm => figure8
  | .followerLearnsCommit => commitsBeyondRequest
  | .changeAfterCommit => changesBeforeFirstCommit
  | .snapshotIsCommitted => snapshotsWholeLog
  | .appliesWhatIsCommitted => appliesOnAppend
  | .stateIsWritten => savesSnapshotAlone
  | .promiseWaitsForDisk => votesBeforeWriting
  | .readNotesCommit => readsBeforeFirstCommit
  | .readWaitsForMajority => readsWithoutAsking

end Raft.Runs
