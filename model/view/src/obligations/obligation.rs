//! The table of the obligations: the name of each, its place in the paper, and its sentence.

macro_rules! obligations {
    ($($variant:ident $name:literal $source:literal $sentence:literal;)+) => {
        /// What one server owes the others in one step.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Obligation {
            $(#[doc = concat!($sentence, " (", $source, ")")] $variant,)+
        }

        impl Obligation {
            /// All obligations.
            pub const ALL: &'static [Obligation] = &[$(Obligation::$variant,)+];

            /// Returns its name in reports and in the proof.
            pub const fn name(self) -> &'static str {
                match self { $(Obligation::$variant => $name,)+ }
            }

            /// Returns its place in the paper or in the thesis.
            pub const fn source(self) -> &'static str {
                match self { $(Obligation::$variant => $source,)+ }
            }

            /// Returns what it says, in one sentence.
            pub const fn sentence(self) -> &'static str {
                match self { $(Obligation::$variant => $sentence,)+ }
            }
        }
    };
}

obligations! {
    TermNeverFalls "term-never-falls" "5.1"
        "A server's term never decreases, and its messages carry that term.";
    OneVotePerTerm "one-vote-per-term" "5.2"
        "A server votes for at most one candidate in a term, and remembers that vote.";
    CandidateShowsItsLog "candidate-shows-its-log" "5.2; 5.4.1"
        "A candidate starts a new term, advertises its last log entry, and does not change its log.";
    VoteNeedsUpToDateLog "vote-needs-up-to-date-log" "5.4.1"
        "A server votes only for a requesting candidate whose log is at least as up-to-date as its own.";
    MajorityElects "majority-elects" "5.2; 6"
        "A candidate leads only with votes of its term from a majority of its latest configuration.";
    LeaderOnlyAppends "leader-only-appends" "5.3"
        "A leader changes its log only by appending entries of its own term.";
    LeaderSendsItsLog "leader-sends-its-log" "5.3; 7"
        "Only a leader sends entries or snapshots: parts of its log, with at most its commit index and round.";
    FollowerKeepsWhatAgrees "follower-keeps-what-agrees" "5.3; Figure 13"
        "A non-leader accepts entries only from its leader, and keeps those that match or are committed.";
    AcknowledgementIsTrue "acknowledgement-is-true" "5.3"
        "A follower acknowledges only entries that it shares with its leader, or knows to be committed.";
    MajorityCommits "majority-commits" "5.3; 6"
        "A leader commits only what a majority of its latest configuration has acknowledged in this term.";
    CommitInOwnTerm "commit-in-own-term" "5.4.2; Figure 8"
        "A leader moves its commit index only to an entry of its own term.";
    FollowerLearnsCommit "follower-learns-commit" "5.3"
        "A non-leader advances its commit index only over entries that its leader has committed, or it has applied.";
    ChangeAfterCommit "change-after-commit" "6; thesis 4.1; Ongaro 2015"
        "A new configuration keeps the former's majorities, or meets them and follows the former's commit in the leader's term.";
    SnapshotIsCommitted "snapshot-is-committed" "7"
        "A snapshot replaces only committed entries.";
    AppliesWhatIsCommitted "applies-what-is-committed" "5.3"
        "The state machine gets committed entries, in the order of the log.";
    StateIsWritten "state-is-written" "Figure 2, State"
        "A server's disk writes match its term, vote and log.";
    PromiseWaitsForDisk "promise-waits-for-disk" "Figure 2, State; thesis 3.8"
        "A vote request, vote or acknowledgement is sent only when no crash can undo it.";
    ReadNotesCommit "read-notes-commit" "8; thesis 6.4"
        "A leader that has committed in its term gives a read its commit index and a new round.";
    ReadWaitsForMajority "read-waits-for-majority" "8; thesis 6.4"
        "A read is served when a majority has acknowledged its round, and its index is applied.";
}
