//! The rules of Figure 2 that a solution can be seen to break.

use serde::Serialize;

/// A rule of Figure 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Rule {
    PersistTerm,
    PersistVote,
    PersistLog,
    VolatileState,
    HigherTerm,
    TermOnlyRises,
    KeepVote,
    StartElection,
    StaleCandidate,
    OneVote,
    UpToDate,
    GrantVote,
    Majority,
    LastLog,
    StaleLeader,
    PrevLog,
    Conflict,
    Append,
    FollowerCommit,
    OnlyLeaders,
    SendFromLog,
    MatchIndex,
    ResetMatchIndex,
    CommitMajority,
    CommitOwnTerm,
    Apply,
}

impl Rule {
    /// Returns the box of the figure, and the rule.
    pub(crate) fn text(self) -> (&'static str, &'static str) {
        match self {
            Self::PersistTerm | Self::PersistVote | Self::PersistLog => (
                "State",
                "currentTerm, votedFor and the log are on stable storage before a server responds to an RPC",
            ),
            Self::VolatileState => (
                "State",
                "a server starts as a follower, and knows of no commitment beyond its snapshot",
            ),
            Self::HigherTerm => (
                "All Servers",
                "if a request or a reply has a term above currentTerm, the server takes that term and becomes a follower",
            ),
            Self::TermOnlyRises => {
                ("State", "currentTerm is the latest term that the server has seen, and only rises")
            }
            Self::KeepVote => (
                "State",
                "votedFor is the candidate that has got the server's vote in the current term",
            ),
            Self::StartElection => (
                "Candidates",
                "to start an election, a server increments currentTerm and votes for itself",
            ),
            Self::StaleCandidate => {
                ("RequestVote, rule 1", "reply false if the request's term is below currentTerm")
            }
            Self::OneVote | Self::GrantVote => (
                "RequestVote, rule 2",
                "a vote is granted if votedFor is null or the candidate, and the candidate's log is at least as up-to-date",
            ),
            Self::UpToDate => (
                "RequestVote, rule 2",
                "the candidate's log has to be at least as up-to-date as the receiver's. The later last term decides; \
                 with equal last terms, the longer log does (section 5.4.1)",
            ),
            Self::Majority => (
                "Candidates",
                "a candidate becomes leader with the votes of a majority, all given in its current term",
            ),
            Self::LastLog => (
                "RequestVote",
                "lastLogIndex and lastLogTerm are those of the candidate's last entry",
            ),
            Self::StaleLeader => {
                ("AppendEntries, rule 1", "reply false if the request's term is below currentTerm")
            }
            Self::PrevLog => (
                "AppendEntries, rule 2",
                "reply false if, and only if, the log has no entry at prevLogIndex whose term is prevLogTerm",
            ),
            Self::Conflict => (
                "AppendEntries, rule 3",
                "an entry and all after it are deleted if, and only if, a new entry has its index and another term",
            ),
            Self::Append => (
                "AppendEntries, rule 4",
                "the new entries that are not in the log already are appended",
            ),
            Self::FollowerCommit => (
                "AppendEntries, rule 5",
                "after the rules before it have passed, commitIndex rises to the lesser of leaderCommit and the index of \
                 the request's last new entry",
            ),
            Self::OnlyLeaders => (
                "Leaders",
                "only the leader of a term appends commands and sends AppendEntries in that term",
            ),
            Self::SendFromLog => (
                "AppendEntries",
                "prevLogIndex and prevLogTerm are those of the leader's entry directly before the entries that it sends",
            ),
            Self::MatchIndex => (
                "State",
                "matchIndex is the highest entry that is known to be replicated on a server. A successful reply shows \
                 that only for what its request carried, and only in the term of that request",
            ),
            Self::ResetMatchIndex => ("State", "matchIndex is 0 again after each election"),
            Self::CommitMajority | Self::CommitOwnTerm => (
                "Leaders",
                "commitIndex rises to N if a majority has matchIndex of at least N, and entry N is of currentTerm \
                 (section 5.4.2, Figure 8)",
            ),
            Self::Apply => {
                ("All Servers", "a server applies the entries of its log up to commitIndex")
            }
        }
    }
}
