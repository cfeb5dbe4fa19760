//! The table of the ways in which a step breaks an obligation, each with its text.

macro_rules! clauses {
    (@unnamed "it") => { "the server" };
    (@unnamed "its") => { "the server's" };
    (@unnamed $article:tt) => { $article };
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
            /// Says it about an unnamed server: `the server's term decreases`.
            pub const fn text(self) -> &'static str {
                match self { $(Clause::$variant => concat!(clauses!(@unnamed $subject), " ", $rest),)+ }
            }

            /// Says it about the server with a name: `S1's term decreases`.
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
    TermFalls "its" "term decreases";
    SendsAnotherTerm "it" "sends a message with a term other than its own";
    ChangesVote "it" "changes or forgets its vote within a term";
    ForgetsGrantedVote "it" "grants a vote without recording it";
    CandidateChangesLog "its" "log changes while it campaigns";
    CampaignsWithoutNewTerm "it" "starts an election without a new term";
    AsksWithoutCampaign "it" "requests votes without being a candidate";
    MisstatesLog "its" "vote request misstates its last log entry";
    VotesForAnother "it" "votes for a server that did not request the vote";
    VotesForOlderLog "it" "votes for a log that is less up-to-date than its own";
    VotesWithoutRequest "it" "grants a vote without a request in its current term";
    CountsMissingVote "it" "counts a vote not received in this term, or its own vote before it is durable";
    LeadsWithoutCampaign "it" "becomes leader of a term in which it was not a candidate";
    LeadsWithoutMajority "it" "leads without the votes of a majority";
    LeaderOverwrites "it" "removes or overwrites entries as leader";
    AppendsAnotherTerm "it" "appends an entry of another term";
    SendsWithoutLeading "it" "sends a leader's request without being leader";
    SendsAnotherLog "it" "sends entries or a snapshot that do not match its log";
    OverstatesCommit "it" "advertises a commit index higher than its own";
    OverstatesRound "it" "sends a read round that it has not started";
    LogChangesWithoutRequest "its" "log changes without a request from the current leader";
    LogChangesNeedlessly "its" "log changes although it already contained everything in the request";
    MixesLogs "its" "new log is not a prefix of the leader's log or of its previous log";
    RemovesAgreeing "it" "removes entries that agree with its leader's";
    RemovesCommitted "it" "removes committed entries";
    AcksWithoutRequest "it" "acknowledges without a request in its current term";
    AcksLaterRound "it" "acknowledges a later round than that of the request";
    AcksMissingEntries "it" "acknowledges more entries than it has";
    AcksUncheckedEntries "it" "acknowledges entries that may differ from the leader's";
    OverstatesMatch "its" "match index for a follower exceeds what the follower acknowledged in this term";
    CommitFalls "its" "commit index decreases";
    CommitsWithoutMajority "it" "commits what no majority has on disk";
    CommitsAnotherTerm "it" "commits an entry of another term by counting replicas";
    CommitsUnwrittenEntry "it" "commits an entry in the step that appends it, before any disk has it";
    CommitBeyondLog "its" "commit index is beyond its log";
    CommitsUncheckedEntries "it" "commits entries without knowing that the leader committed them";
    TwoConfigurations "it" "appends two configurations at once";
    DisjointQuorums "the" "new configuration has a quorum that is disjoint from a quorum of the previous one";
    ChangesBeforeCommit "it" "changes membership before committing the previous configuration and an entry of its term";
    SnapshotBeyondCommit "its" "snapshot is beyond its commit index";
    UndoesApplied "it" "rolls back applied entries";
    AppliesUncommitted "it" "applies entries that do not match its committed log";
    WritesAnotherState "its" "disk writes do not match its in-memory state";
    WaitsForNoWrite "a" "message waits for a write that was never issued";
    AsksBeforeDurable "it" "asks for votes before its term is durable";
    VotesBeforeDurable "it" "grants a vote before that vote is durable";
    AcksBeforeDurable "it" "acknowledges before its term and these entries are durable";
    RoundFalls "its" "read round decreases";
    AcceptsReadBeforeCommit "it" "accepts a read before it has committed in its term";
    ReadWaitsTooLittle "a" "read waits for less than the commit index, or for a round that began before it";
    OverstatesAckedRound "it" "credits a follower with a read round that the follower has not \
        acknowledged in this term";
    ServesWithoutCommit "it" "serves a read without a commit in its term";
    ServesBeforeApplied "it" "serves a read before its index is applied";
    ServesWithoutMajority "it" "serves a read before a majority has acknowledged a round that began after it";
}
