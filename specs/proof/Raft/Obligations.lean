import Raft.Server

/-! # The obligations

What one server owes the others in one step. Each looks at that step alone.
`specs/obligations.md` has them in words, and `model/view/src/obligations` in Rust. -/

namespace Raft.Step

variable (s : Step)

/-! ## What the server knows in the step -/

/-- It had this role before the step, and stays in that term. -/
def Was (role : Role) : Prop := s.before.role = role ∧ s.after.term = s.before.term

/-- It acts as a leader. A leader may step down at the end of the step. -/
def Leads : Prop := s.Was .leader ∨ s.after.role = .leader

/-- The message that it receives, if that is of its term. -/
def heard : Option Message :=
  match s.input with
  | .receive m => if m.term = s.after.term then some m else none
  | _ => none

/-- The request of the leader of its term. -/
def offer : Option Offer :=
  match s.heard with
  | some ⟨_, _, .offer o⟩ => some o
  | _ => none

/-- What a crash can leave after the step. -/
def diskAfter : List Stored := s.disk ++ s.write.toList

def config : Config := latestConfig s.founders s.before.log

/-- A leader that appends a configuration may count by the former one, or by the new one. -/
def ByQuorum (agrees : ServerId → Bool) : Prop :=
  s.config.Quorum agrees ∨ (latestConfig s.founders s.after.log).Quorum agrees

/-- `n` has voted for it in this term. Its own vote counts when it is durable. -/
def hasVote (n : ServerId) : Bool :=
  (s.before.role = .candidate && s.after.term = s.before.term && n ∈ s.before.votes)
    || s.heard = some ⟨n, s.after.term, .vote s.self⟩
    || (n = s.self && s.disk.all fun d => d.term = s.after.term && d.vote = some n)

/-- The acknowledgements of this term that it has got. -/
def acks : List Progress :=
  (if s.before.role = .leader ∧ s.after.term = s.before.term then s.before.followers else [])
    ++ match s.heard with
      | some ⟨n, _, .ack index round⟩ => [⟨n, index, round⟩]
      | _ => []

/-- `n` has its log up to `index`. It counts itself when these entries are durable. -/
def holds (index : Nat) (n : ServerId) : Bool :=
  s.acks.any (fun a => a.follower = n && index ≤ a.index)
    || (n = s.self && s.disk.all fun d => s.before.log.take index <+: d.log)

/-- `n` has followed it since `round` began. -/
def confirms (round : Nat) (n : ServerId) : Bool :=
  n = s.self || s.acks.any fun a => a.follower = n && round ≤ a.round

/-- Its log had an entry of its term at `index` before the step. -/
def OwnEntry (index : Nat) : Prop :=
  index ≤ s.before.log.length ∧ lastTerm (s.before.log.take index) = s.before.term

/-- The reads that it may keep or serve, and the least that each has to wait for. -/
def dueReads : List Read :=
  if s.before.role = .leader ∧ s.after.term = s.before.term then
    s.before.reads ++ match s.input with
      | .read id =>
        if lastTerm s.before.committed = s.before.term
        then [⟨id, s.before.commit, s.before.round + 1⟩] else []
      | _ => []
  else []

end Step

inductive Obligation
  | termNeverFalls | oneVotePerTerm | candidateShowsItsLog | voteNeedsUpToDateLog | majorityElects
  | leaderOnlyAppends | leaderSendsItsLog | followerKeepsWhatAgrees | acknowledgementIsTrue
  | majorityCommits | commitInOwnTerm | followerLearnsCommit | changeAfterCommit
  | snapshotIsCommitted | appliesWhatIsCommitted | stateIsWritten | promiseWaitsForDisk
  | readNotesCommit | readWaitsForMajority
  deriving DecidableEq

/-- The step keeps the obligation. -/
def Step.Keeps (s : Step) : Obligation → Prop
  | .termNeverFalls =>
    s.before.term ≤ s.after.term ∧ ∀ m ∈ s.sends, m.term = s.after.term
  | .oneVotePerTerm =>
    -- A vote stays for its term, and a server sends no other.
    (s.after.term = s.before.term → s.before.vote = none ∨ s.after.vote = s.before.vote)
    ∧ ∀ m ∈ s.sends, match m.body with
      | .vote candidate => s.after.vote = some candidate
      | _ => True
  | .candidateShowsItsLog =>
    -- A candidate has begun a new term, and keeps its log.
    (s.after.role = .candidate →
      s.after.log = s.before.log ∧ (s.Was .candidate ∨ s.before.term < s.after.term))
    -- Its requests name the end of that log.
    ∧ ∀ m ∈ s.sends, match m.body with
      | .requestVote term index =>
        s.after.role = .candidate ∧ term = lastTerm s.after.log ∧ index = s.after.log.length
      | _ => True
  | .voteNeedsUpToDateLog =>
    -- A vote answers the request of this step, whose log is at least as up-to-date.
    ∀ m ∈ s.sends, match m.body, s.heard with
      | .vote candidate, some ⟨sender, _, .requestVote term index⟩ =>
        sender = candidate ∧ (lastTerm s.after.log < term
          ∨ lastTerm s.after.log = term ∧ s.after.log.length ≤ index)
      | .vote _, _ => False
      | _, _ => True
  | .majorityElects =>
    -- It counts only votes that it has got, and leads only with a majority of them.
    (s.after.role = .candidate → ∀ n ∈ s.after.votes, s.hasVote n)
    ∧ (s.after.role = .leader → s.Was .leader ∨ s.Was .candidate ∧ s.config.Quorum s.hasVote)
  | .leaderOnlyAppends =>
    s.Leads → s.before.log <+: s.after.log
      ∧ ∀ e ∈ s.after.log.drop s.before.log.length, e.term = s.after.term
  | .leaderSendsItsLog =>
    -- An offer is a prefix of a leader's log, with at most its commit index and its round.
    ∀ m ∈ s.sends, match m.body with
      | .offer o => s.Leads ∧ o.log <+: s.after.log ∧ o.commit ≤ s.after.commit
        ∧ (s.after.role = .leader → o.round ≤ s.after.round)
      | _ => True
  | .followerKeepsWhatAgrees =>
    -- The log changes only for an offer that it lacks. It becomes a prefix of the offer or of itself,
    -- and keeps what the two share, and what is committed.
    ¬s.Leads → s.after.log = s.before.log ∨ ∃ o ∈ s.offer,
      ¬o.log <+: s.before.log
      ∧ (s.after.log <+: o.log ∨ s.after.log <+: s.before.log)
      ∧ common s.before.log o.log <+: s.after.log ∧ s.before.committed <+: s.after.log
  | .acknowledgementIsTrue =>
    -- The leader has the acknowledged prefix too: it is in the offer, or committed, or ends with an
    -- entry of this term, which only that leader creates.
    ∀ m ∈ s.sends, match m.body with
      | .ack index round => ∃ o ∈ s.offer, round ≤ o.round ∧ index ≤ s.after.log.length
        ∧ (s.after.log.take index <+: o.log ∨ index ≤ s.after.commit
          ∨ lastTerm (s.after.log.take index) = s.after.term)
      | _ => True
  | .majorityCommits =>
    -- A match index rests on an acknowledgement.
    (s.after.role = .leader → ∀ p ∈ s.after.followers,
      p.index = 0 ∨ ∃ a ∈ s.acks, a.follower = p.follower ∧ p.index ≤ a.index)
    -- The commit index rises only to what a majority holds.
    ∧ (s.Leads → s.after.commit = s.before.commit
      ∨ s.before.commit < s.after.commit ∧ s.ByQuorum (s.holds s.after.commit))
  | .commitInOwnTerm =>
    s.Leads → s.before.commit < s.after.commit → s.OwnEntry s.after.commit
  | .followerLearnsCommit =>
    -- The commit index rises only within the log: over what is applied, or an offer has committed.
    -- A log that ends in the leader's term is a prefix of the leader's, even beyond the offer.
    ¬s.Leads → s.after.commit = s.before.commit
      ∨ s.before.commit < s.after.commit ∧ s.after.commit ≤ s.after.log.length
        ∧ (s.after.committed <+: s.before.machine
          ∨ ∃ o ∈ s.offer, s.after.committed <+: o.log.take o.commit
            ∨ s.after.commit ≤ o.commit ∧ lastTerm s.after.log = s.after.term)
  | .changeAfterCommit =>
    -- At most one new configuration. It keeps the former's majorities, or else it meets them, and an
    -- entry of this term is committed with no configuration after it: earlier, or by the former one.
    let new := configs (s.after.log.drop s.before.log.length)
    s.Leads → ∀ c ∈ new, new = [c] ∧ (c.Refines s.config
      ∨ s.config.Overlaps c ∧ ∃ index ≤ s.after.commit,
        s.OwnEntry index ∧ configs (s.before.log.drop index) = []
        ∧ (index ≤ s.before.commit ∨ s.config.Quorum (s.holds index)))
  | .snapshotIsCommitted =>
    s.after.snapshot ≤ s.after.commit
  | .appliesWhatIsCommitted =>
    s.after.machine = s.before.machine
      ∨ s.before.machine <+: s.after.machine ∧ s.after.machine <+: s.after.committed
  | .stateIsWritten =>
    s.diskAfter.getLast? = some s.after.toStored
  | .promiseWaitsForDisk =>
    -- A message waits for a write that has begun. Every disk from that write on backs its promise.
    ∀ m ∈ s.sends, m.waits < s.diskAfter.length ∧ ∀ d ∈ s.diskAfter.drop m.waits, match m.body with
      | .requestVote .. => d.term = m.term
      | .vote candidate => d.term = m.term ∧ d.vote = some candidate
      | .ack index _ => d.term = m.term ∧ s.after.log.take index <+: d.log
      | .offer _ => True
  | .readNotesCommit =>
    -- A leader's round never falls, and each read that it keeps waits for at least what is due.
    s.after.role = .leader → (s.Was .leader → s.before.round ≤ s.after.round)
      ∧ ∀ r ∈ s.after.reads, ∃ d ∈ s.dueReads, d.id = r.id ∧ d.index ≤ r.index ∧ d.round ≤ r.round
  | .readWaitsForMajority =>
    -- A follower's round rests on an acknowledgement.
    (s.after.role = .leader → ∀ p ∈ s.after.followers,
      p.round = 0 ∨ ∃ a ∈ s.acks, a.follower = p.follower ∧ p.round ≤ a.round)
    -- A read is served when its index is applied, and a majority has confirmed its round.
    ∧ ∀ id ∈ s.serves, ∃ r ∈ s.dueReads,
      r.id = id ∧ r.index ≤ s.applied ∧ s.ByQuorum (s.confirms r.round)

end Raft
