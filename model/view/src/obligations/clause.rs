//! The table of the ways in which a step breaks an obligation, each with its text.

macro_rules! clauses {
    (@after_name "it") => { " " };
    (@after_name "its") => { "'s " };
    (@after_name $article:tt) => { concat!(": ", $article, " ") };
    ($($variant:ident $subject:tt $rest:literal;)+) => {
        /// The clause of an obligation that a step breaks: what the server has done wrong.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Clause {
            $(#[doc = concat!("Of the server: ", $subject, " ", $rest, ".")] $variant,)+
        }

        impl Clause {
            /// Says it about "it": `its term falls`.
            pub const fn text(self) -> &'static str {
                match self { $(Clause::$variant => concat!($subject, " ", $rest),)+ }
            }

            /// Says it about the server with a name: `S1's term falls`.
            pub fn about(self, server: &str) -> String {
                let rest = match self {
                    $(Clause::$variant => concat!(clauses!(@after_name $subject), $rest),)+
                };
                format!("{server}{rest}")
            }
        }
    };
}

clauses! {
    TermFalls "its" "term falls";
    SendsAnotherTerm "it" "sends a message of another term";
    ChangesVote "it" "changes or forgets its vote within a term";
    ForgetsGrantedVote "it" "grants a vote that it does not remember";
    CandidateChangesLog "its" "log changes while it campaigns";
    CampaignsWithoutNewTerm "it" "campaigns without a new term";
    AsksWithoutCampaign "it" "asks for votes, and is no candidate";
    MisstatesLog "its" "request names another end of its log";
    VotesForAnother "it" "votes for a server that has not asked";
    VotesForOlderLog "it" "votes for a log that is less up-to-date than its own";
    VotesWithoutRequest "it" "grants a vote without a request of its term";
    CountsMissingVote "it" "counts a vote that it has not got in this term, or its own before it is durable";
    LeadsWithoutCampaign "it" "leads a term in which it was no candidate";
    LeadsWithoutMajority "it" "leads without the votes of a majority";
    LeaderOverwrites "it" "removes or overwrites entries while it leads";
    AppendsAnotherTerm "it" "appends an entry of another term";
    SendsWithoutLeading "it" "sends a leader's request, and does not lead";
    SendsAnotherLog "it" "sends what is no part of its log";
    OverstatesCommit "it" "sends more than its commit index";
    OverstatesRound "it" "sends a round of reads that it has not begun";
    LogChangesWithoutRequest "its" "log changes without a request of its term's leader";
    LogChangesNeedlessly "its" "log changes, though it had all of the request";
    MixesLogs "its" "new log is a prefix neither of its leader's nor of its former one";
    RemovesAgreeing "it" "removes entries that agree with its leader's";
    RemovesCommitted "it" "removes committed entries";
    AcksWithoutRequest "it" "acknowledges without a request of its term";
    AcksLaterRound "it" "acknowledges a later round than that of the request";
    AcksMissingEntries "it" "acknowledges more entries than it has";
    AcksUncheckedEntries "it" "acknowledges entries that need not be its leader's";
    OverstatesMatch "its" "match index of a follower is more than that one has acknowledged in this term";
    CommitFalls "its" "commit index falls";
    CommitsWithoutMajority "it" "commits what no majority has on disk";
    CommitsAnotherTerm "it" "commits by counting an entry of another term";
    CommitBeyondLog "its" "commit index is beyond its log";
    CommitsUncheckedEntries "it" "takes entries for committed that it does not know to be its leader's committed ones";
    TwoConfigurations "it" "appends two configurations at once";
    DisjointQuorums "the" "new configuration can decide without the former one";
    ChangesBeforeCommit "it" "has not committed the former configuration together with an entry of its term";
    SnapshotBeyondCommit "its" "snapshot is beyond its commit index";
    UndoesApplied "it" "takes entries back from its state machine";
    AppliesUncommitted "it" "applies what is not its committed log";
    WritesAnotherState "its" "writes give another state than it has";
    WaitsForNoWrite "a" "message waits for a write that nobody makes";
    AsksBeforeDurable "it" "asks for votes before its term is durable";
    VotesBeforeDurable "it" "grants a vote before that vote is durable";
    AcksBeforeDurable "it" "acknowledges before its term and these entries are durable";
    RoundFalls "its" "round of reads falls";
    AcceptsReadBeforeCommit "it" "accepts a read before it has committed in its term";
    ReadWaitsTooLittle "a" "read waits for less than the commit index, or for a round that began before it";
    OverstatesAckedRound "it" "credits a follower with a round that this one has not acknowledged in this term";
    ServesWithoutCommit "it" "serves a read without a commit in its term";
    ServesBeforeApplied "it" "serves a read before its index is applied";
    ServesWithoutMajority "it" "serves a read before a majority has acknowledged a round that began after it";
}
