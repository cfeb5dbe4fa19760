import Raft.Obligations

/-! # The obligations can be computed

Whether a step keeps an obligation is decidable, by functions that the kernel can evaluate. -/

namespace Raft

/-! ## Quorums -/

instance (voters : List ServerId) (p : ServerId → Bool) : Decidable (Majority voters p) := by
  unfold Majority; infer_instance

instance (c : Config) (p : ServerId → Bool) : Decidable (c.Quorum p) := by
  unfold Config.Quorum; infer_instance

namespace Config

def members (c : Config) : List ServerId := (c.voters ++ c.oldVoters).eraseDups

private theorem quorum_of_more {c : Config} {p q : ServerId → Bool}
    (more : ∀ n ∈ c.members, p n → q n) (h : c.Quorum p) : c.Quorum q := by
  simp only [members, List.mem_eraseDups, List.mem_append] at more
  have new := List.countP_mono_left fun n hn => more n (.inl hn)
  have old := List.countP_mono_left fun n hn => more n (.inr hn)
  unfold Quorum Majority at *
  exact ⟨by omega, h.2.imp_right fun _ => by omega⟩

/-- All ways to choose some of the servers. -/
def sides : List ServerId → List (List ServerId)
  | [] => [[]]
  | n :: rest => (sides rest).flatMap fun side => [side, n :: side]

private theorem filter_mem_sides (p : ServerId → Bool) : ∀ servers, servers.filter p ∈ sides servers
  | [] => by simp [sides]
  | n :: rest =>
    List.mem_flatMap.2 ⟨_, filter_mem_sides p rest, by cases h : p n <;> simp [h]⟩

/-- Two configurations overlap unless a partition leaves a quorum of each on its own side. -/
theorem overlaps_iff_no_split (c d : Config) :
    c.Overlaps d ↔ ∀ side ∈ sides c.members, ¬(c.Quorum (· ∈ side) ∧ d.Quorum (· ∉ side)) := by
  constructor
  · intro overlaps side _ ⟨hc, hd⟩
    simpa using overlaps _ _ hc hd
  · intro noSplit p q hc hd
    refine Classical.byContradiction fun apart => noSplit _ (filter_mem_sides p _) ⟨?_, ?_⟩
    · exact quorum_of_more (fun n hn hp => by simp [hn, hp]) hc
    · exact quorum_of_more
        (fun n _ hq => decide_eq_true fun hn => apart ⟨n, (List.mem_filter.1 hn).2, hq⟩) hd

instance (c d : Config) : Decidable (c.Overlaps d) :=
  decidable_of_iff _ (overlaps_iff_no_split c d).symm

/-- To try the quorums of `c` that have only its own members is enough. -/
theorem refines_iff_sides (c d : Config) :
    c.Refines d ↔ ∀ side ∈ sides c.members, c.Quorum (· ∈ side) → d.Quorum (· ∈ side) := by
  refine ⟨fun refines _ _ => refines _, fun all p hc => ?_⟩
  have hd := all _ (filter_mem_sides p _) (quorum_of_more (fun n hn hp => by simp [hn, hp]) hc)
  exact quorum_of_more (fun n _ hn => (List.mem_filter.1 (of_decide_eq_true hn)).2) hd

instance (c d : Config) : Decidable (c.Refines d) :=
  decidable_of_iff _ (refines_iff_sides c d).symm

end Config

/-! ## Steps -/

namespace Step

variable (s : Step)

instance (role : Role) : Decidable (s.Was role) := by unfold Was; infer_instance
instance : Decidable s.Leads := by unfold Leads; infer_instance
instance (p : ServerId → Bool) : Decidable (s.ByQuorum p) := by unfold ByQuorum; infer_instance
instance (index : Nat) : Decidable (s.OwnEntry index) := by unfold OwnEntry; infer_instance

/-- A claim about every message sent is decided for each kind of message in turn. -/
@[instance_reducible]
private def byKind {p : Send → Prop} {sends : List Send}
    (requestVote : ∀ term waits last index, Decidable (p ⟨term, .requestVote last index, waits⟩) :=
      by intros; dsimp only; infer_instance)
    (vote : ∀ term waits candidate, Decidable (p ⟨term, .vote candidate, waits⟩) :=
      by intros; dsimp only; infer_instance)
    (offer : ∀ term waits o, Decidable (p ⟨term, .offer o, waits⟩) :=
      by intros; dsimp only; infer_instance)
    (ack : ∀ term waits index round, Decidable (p ⟨term, .ack index round, waits⟩) :=
      by intros; dsimp only; infer_instance) :
    Decidable (∀ m ∈ sends, p m) :=
  let _ : DecidablePred p
    | ⟨term, .requestVote last index, waits⟩ => requestVote term waits last index
    | ⟨term, .vote candidate, waits⟩ => vote term waits candidate
    | ⟨term, .offer o, waits⟩ => offer term waits o
    | ⟨term, .ack index round, waits⟩ => ack term waits index round
  List.decidableBAll p sends

/-- The step comes last, so that the kernel substitutes it into one case and not into all. -/
instance : ∀ (o : Obligation) (s : Step), Decidable (s.Keeps o) := by
  intro o
  cases o <;> intro s <;> dsimp only [Keeps]
  case oneVotePerTerm | candidateShowsItsLog => exact instDecidableAnd (dq := byKind)
  case leaderSendsItsLog | acknowledgementIsTrue | promiseWaitsForDisk => exact byKind
  case voteNeedsUpToDateLog => rcases s.heard with _ | ⟨_, _, _ | _ | _ | _⟩ <;> exact byKind
  all_goals infer_instance

end Step

/-! ## The list of obligations -/

namespace Obligation

def all : List Obligation :=
  [termNeverFalls, oneVotePerTerm, candidateShowsItsLog, voteNeedsUpToDateLog, majorityElects,
    leaderOnlyAppends, leaderSendsItsLog, followerKeepsWhatAgrees, acknowledgementIsTrue,
    majorityCommits, commitInOwnTerm, followerLearnsCommit, changeAfterCommit,
    snapshotIsCommitted, appliesWhatIsCommitted, stateIsWritten, promiseWaitsForDisk,
    readNotesCommit, readWaitsForMajority]

theorem mem_all (o : Obligation) : o ∈ all := by cases o <;> decide

def name : Obligation → String
  | termNeverFalls => "term-never-falls"
  | oneVotePerTerm => "one-vote-per-term"
  | candidateShowsItsLog => "candidate-shows-its-log"
  | voteNeedsUpToDateLog => "vote-needs-up-to-date-log"
  | majorityElects => "majority-elects"
  | leaderOnlyAppends => "leader-only-appends"
  | leaderSendsItsLog => "leader-sends-its-log"
  | followerKeepsWhatAgrees => "follower-keeps-what-agrees"
  | acknowledgementIsTrue => "acknowledgement-is-true"
  | majorityCommits => "majority-commits"
  | commitInOwnTerm => "commit-in-own-term"
  | followerLearnsCommit => "follower-learns-commit"
  | changeAfterCommit => "change-after-commit"
  | snapshotIsCommitted => "snapshot-is-committed"
  | appliesWhatIsCommitted => "applies-what-is-committed"
  | stateIsWritten => "state-is-written"
  | promiseWaitsForDisk => "promise-waits-for-disk"
  | readNotesCommit => "read-notes-commit"
  | readWaitsForMajority => "read-waits-for-majority"

end Obligation

/-- The obligations that the step breaks. -/
def Step.broken (s : Step) : List Obligation := Obligation.all.filter (¬s.Keeps ·)

theorem Step.mem_broken {s : Step} {o : Obligation} : o ∈ s.broken ↔ ¬s.Keeps o := by
  simp [broken, Obligation.mem_all]

end Raft
