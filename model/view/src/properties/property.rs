//! The names of the properties and their witnesses, and the sentences that they check.

use serde::{Deserialize, Serialize};

/// The properties, in the order in which they are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Property {
    /// See [`election_safety`](super::election_safety).
    ElectionSafety,
    /// See [`leader_append_only`](super::leader_append_only).
    LeaderAppendOnly,
    /// See [`log_matching`](super::log_matching).
    LogMatching,
    /// See [`leader_completeness`](super::leader_completeness).
    LeaderCompleteness,
    /// See [`state_machine_safety`](super::state_machine_safety).
    StateMachineSafety,
    /// See [`committed_on_majority`](super::committed_on_majority).
    CommittedOnMajority,
    /// See [`own_term_commit`](super::own_term_commit).
    OwnTermCommit,
    /// See raft-checker's `node_properties::commit_not_stalled`.
    CommitNotStalled,
    /// See [`monotonic`](super::monotonic).
    Monotonic,
    /// See [`vote_once`](super::vote_once).
    VoteOnce,
    /// See raft-checker's `node_properties::snapshot_prefix`.
    SnapshotIsPrefix,
    /// See raft-checker's `node_properties::votes_are_facts`.
    VotesAreFacts,
    /// See raft-checker's `node_properties::match_is_fact`.
    MatchIsFact,
    /// See raft-checker's `node_properties::commit_is_fact`.
    CommitIsFact,
    /// See raft-checker's `node_properties::disk_is_fact`.
    DiskIsFact,
    /// See raft-checker's `node_properties::promise_is_durable`.
    PromiseIsDurable,
    /// See [`reads`](super::reads).
    Reads,
    /// See raft-checker's `node_properties::can_recover`.
    CanRecover,
    /// See raft-checker's `node_properties::recovers_on_any_graph`.
    RecoversOnAnyGraph,
    /// See raft-checker's `node_properties::honest_pre_votes`.
    PreVotesAreHonest,
    /// See raft-checker's `node_properties::undisturbed`.
    Undisturbed,
    /// See raft-checker's `node_properties::no_captive_leader`.
    NoCaptiveLeader,
    /// See raft-checker's `node_properties::transfer_ends`.
    TransferEnds,
    /// See raft-checker's `node_properties::latest_membership`.
    LatestMembership,
    /// See raft-checker's `node_properties::one_change_at_a_time`.
    OneChangeAtATime,
    /// See raft-checker's `node_properties::nothing_rejected`.
    NothingRejected,
    /// See raft-checker's `node_properties::nothing_rejected`.
    NobodyHalts,
}

impl Property {
    /// Returns its bit in the findings of an exploration.
    pub const fn bit(self) -> u64 {
        1 << self as u64
    }

    /// All properties.
    pub const ALL: [Property; 27] = [
        Property::ElectionSafety,
        Property::LeaderAppendOnly,
        Property::LogMatching,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::CommittedOnMajority,
        Property::OwnTermCommit,
        Property::CommitNotStalled,
        Property::Monotonic,
        Property::VoteOnce,
        Property::SnapshotIsPrefix,
        Property::VotesAreFacts,
        Property::MatchIsFact,
        Property::CommitIsFact,
        Property::DiskIsFact,
        Property::PromiseIsDurable,
        Property::Reads,
        Property::CanRecover,
        Property::RecoversOnAnyGraph,
        Property::PreVotesAreHonest,
        Property::Undisturbed,
        Property::NoCaptiveLeader,
        Property::TransferEnds,
        Property::LatestMembership,
        Property::OneChangeAtATime,
        Property::NothingRejected,
        Property::NobodyHalts,
    ];

    /// Returns its name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Property::ElectionSafety => "election-safety",
            Property::LeaderAppendOnly => "leader-append-only",
            Property::LogMatching => "log-matching",
            Property::LeaderCompleteness => "leader-completeness",
            Property::StateMachineSafety => "state-machine-safety",
            Property::CommittedOnMajority => "committed-on-majority",
            Property::OwnTermCommit => "own-term-commit",
            Property::CommitNotStalled => "commit-not-stalled",
            Property::Monotonic => "monotonic",
            Property::VoteOnce => "vote-once",
            Property::SnapshotIsPrefix => "snapshot-is-prefix",
            Property::VotesAreFacts => "votes-are-facts",
            Property::MatchIsFact => "match-is-fact",
            Property::CommitIsFact => "commit-is-fact",
            Property::DiskIsFact => "disk-is-fact",
            Property::PromiseIsDurable => "promise-is-durable",
            Property::Reads => "reads",
            Property::CanRecover => "can-recover",
            Property::RecoversOnAnyGraph => "recovers-on-any-graph",
            Property::PreVotesAreHonest => "pre-votes-are-honest",
            Property::Undisturbed => "undisturbed",
            Property::NoCaptiveLeader => "no-captive-leader",
            Property::TransferEnds => "transfer-ends",
            Property::LatestMembership => "latest-membership",
            Property::OneChangeAtATime => "one-change-at-a-time",
            Property::NothingRejected => "nothing-rejected",
            Property::NobodyHalts => "nobody-halts",
        }
    }

    /// Returns the sentence of the paper (or the thesis) in our words, with its source.
    pub const fn sentence(self) -> &'static str {
        match self {
            Property::ElectionSafety => {
                "At most one leader can be elected in a given term (paper, Figure 3; 5.2)."
            }
            Property::LeaderAppendOnly => {
                "A leader never overwrites or deletes entries in its log, it only appends new ones \
                 (paper, Figure 3; 5.3)."
            }
            Property::LogMatching => {
                "If two logs contain an entry with the same index and term, they are identical in \
                 all entries up through that index (paper, Figure 3; 5.3)."
            }
            Property::LeaderCompleteness => {
                "An entry committed in a term is in the logs of the leaders of all higher terms \
                 (paper, Figure 3; 5.4)."
            }
            Property::StateMachineSafety => {
                "If a server has applied an entry at an index, no server ever applies a different \
                 one there (paper, Figure 3; 5.4.3)."
            }
            Property::CommittedOnMajority => {
                "A committed entry is on the disks of a majority of the voters: those of the latest \
                 committed configuration, or those that its leader counted (paper, 5.3; thesis, 4.1)."
            }
            Property::OwnTermCommit => {
                "A leader commits by counting replicas only entries of its own term (paper, 5.4.2 \
                 and Figure 8)."
            }
            Property::CommitNotStalled => {
                "A leader commits what is on a majority and of its own term, at once (paper, \
                 Figure 2, Leaders)."
            }
            Property::Monotonic => {
                "Terms, commit_index, last_applied and match_index only increase (paper, Figure 2, \
                 State)."
            }
            Property::VoteOnce => {
                "A server votes at most once in a term, across crashes (paper, 5.2 and Figure 2)."
            }
            Property::SnapshotIsPrefix => {
                "An installed snapshot stands for exactly the entries that it replaces (paper, 7 \
                 and Figure 13)."
            }
            Property::VotesAreFacts => {
                "A leader has the votes of a majority for its term, and they are on the voters' \
                 disks (paper, 5.2)."
            }
            Property::MatchIsFact => {
                "match_index is the highest entry known to be replicated: the follower's disk holds \
                 it (paper, Figure 2, State; 5.3)."
            }
            Property::CommitIsFact => {
                "commit_index is the highest entry known to be committed: a leader has committed it \
                 (paper, Figure 2, State)."
            }
            Property::DiskIsFact => {
                "Term, vote and log are on the disk or on their way, and a server knows which \
                 (paper, Figure 2, State)."
            }
            Property::PromiseIsDurable => {
                "What a reply confirms is on stable storage before it leaves (paper, Figure 2, \
                 State; thesis, 10.2.1)."
            }
            Property::Reads => {
                "A read sees everything that was committed when it began (paper, 8; thesis, 6.4)."
            }
            Property::CanRecover => {
                "From every state, any majority that can talk again elects a leader, commits, and \
                 agrees (paper, 5.4.3 and 5.6)."
            }
            Property::RecoversOnAnyGraph => {
                "From every state, whichever links are cut, while a majority is mutually connected, a \
                 leader is elected, commits, and stays (thesis, 6.2 and 9.6)."
            }
            Property::NothingRejected => {
                "Correct servers never send what a correct server must reject (the step contract)."
            }
            Property::NobodyHalts => {
                "A correct server never contradicts its own disk or state machine (the step \
                 contract)."
            }
            _ => self.sentence_of_addition(),
        }
    }

    /// Returns the sentence of a property of stable leaders or of members that change.
    const fn sentence_of_addition(self) -> &'static str {
        match self {
            Property::PreVotesAreHonest => {
                "A server gives a pre-vote if it would vote for the sender, and changes nothing \
                 (thesis, 9.6)."
            }
            Property::Undisturbed => {
                "A server outside the majority that is in contact with a leader neither deposes it \
                 nor raises the term there (thesis, 4.2.3 and 9.6)."
            }
            Property::NoCaptiveLeader => {
                "A leader that hears no majority between two checks does not lead after the second \
                 (thesis, 6.2)."
            }
            Property::TransferEnds => {
                "A leadership transfer ends with the target leading, or with the leader accepting \
                 proposals again (thesis, 3.10)."
            }
            Property::LatestMembership => {
                "A server uses the latest configuration in its log, whether or not it is committed \
                 (paper, 6)."
            }
            Property::OneChangeAtATime => {
                "The voters change only through a joint configuration, and a change begins when the one \
                 before it is complete (paper, 6; thesis, 4.3)."
            }
            _ => "",
        }
    }

    /// Returns the situation that must have occurred for the property to mean something.
    pub const fn witness(self) -> Witness {
        match self {
            Property::ElectionSafety => Witness::TwoLeadersOfDifferentTerms,
            Property::LeaderAppendOnly => Witness::LeaderBuildsOnOlderEntry,
            Property::LogMatching => Witness::ConflictTruncated,
            Property::LeaderCompleteness => Witness::LeaderAfterCommit,
            Property::StateMachineSafety => Witness::AppliedEverywhere,
            Property::CommittedOnMajority => Witness::CommittedWithoutOne,
            Property::OwnTermCommit => Witness::OlderTermHeldBack,
            Property::CommitNotStalled => Witness::SeveralCommittedAtOnce,
            Property::Monotonic => Witness::LateAcknowledgement,
            Property::VoteOnce => Witness::SecondVoteRefused,
            Property::SnapshotIsPrefix => Witness::SnapshotInstalled,
            Property::VotesAreFacts => Witness::LeaderLeftBehind,
            Property::MatchIsFact => Witness::MatchKnown,
            Property::CommitIsFact => Witness::CommitLearned,
            Property::DiskIsFact => Witness::LogWriteWaits,
            Property::PromiseIsDurable => Witness::MessageWaited,
            Property::Reads => Witness::ReadServed,
            Property::CanRecover => Witness::RecoveredWithoutLeader,
            Property::RecoversOnAnyGraph => Witness::ElectedBesideOutsider,
            Property::PreVotesAreHonest => Witness::PreVoteInContact,
            Property::Undisturbed => Witness::OutsiderOfContact,
            Property::NoCaptiveLeader => Witness::LeaderWithoutQuorum,
            Property::TransferEnds => Witness::TransferElection,
            Property::LatestMembership => Witness::UncommittedMembership,
            Property::OneChangeAtATime => Witness::JointCommitted,
            Property::NothingRejected => Witness::LateLeaderAnswered,
            Property::NobodyHalts => Witness::RestartedWithLog,
        }
    }

    /// Returns whether a violation ends the search. A rejection or a halt does not: it is noted,
    /// and the search goes on to find other violations.
    pub const fn ends_search(self) -> bool {
        !matches!(self, Property::NothingRejected | Property::NobodyHalts)
    }
}

/// Situations that show that a property had something to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Witness {
    /// Two servers lead at once, in different terms.
    TwoLeadersOfDifferentTerms,
    /// A leader appended a command to a log that ends in, or holds, entries of an older term.
    LeaderBuildsOnOlderEntry,
    /// A follower removed conflicting entries.
    ConflictTruncated,
    /// A leader was elected after an entry was committed in a lower term.
    LeaderAfterCommit,
    /// Every server has applied a client's command.
    AppliedEverywhere,
    /// An entry was committed that one server does not have.
    CommittedWithoutOne,
    /// A leader saw an older term's entry on a majority and did not commit it.
    OlderTermHeldBack,
    /// A leader committed several entries in one step.
    SeveralCommittedAtOnce,
    /// A leader received an acknowledgement of less than it already knew.
    LateAcknowledgement,
    /// A server refused a vote because it had voted for another candidate in that term.
    SecondVoteRefused,
    /// A follower replaced its log by a snapshot.
    SnapshotInstalled,
    /// A server leads while another one is in a later term.
    LeaderLeftBehind,
    /// A leader knows that a follower has some of its log.
    MatchKnown,
    /// A server that does not lead has learned which entries are committed.
    CommitLearned,
    /// A change of the log waits for the disk.
    LogWriteWaits,
    /// A message had to wait for the disk.
    MessageWaited,
    /// A read was served.
    ReadServed,
    /// A majority recovered from a state in which none of its servers led.
    RecoveredWithoutLeader,
    /// A leader was elected and stayed, beside a server that only its followers reach.
    ElectedBesideOutsider,
    /// A server in contact with its leader was asked for a pre-vote.
    PreVoteInContact,
    /// A leader is in contact with a majority, and a server outside it is up.
    OutsiderOfContact,
    /// A leader stepped down because no majority answered.
    LeaderWithoutQuorum,
    /// The target of a transfer started its election.
    TransferElection,
    /// A server uses a configuration that it does not know to be committed.
    UncommittedMembership,
    /// A leader committed a joint configuration.
    JointCommitted,
    /// A server answered a leader of an older term.
    LateLeaderAnswered,
    /// A server restarted with entries on its disk.
    RestartedWithLog,
}

impl Witness {
    /// Returns its bit in the findings of an exploration.
    pub const fn bit(self) -> u64 {
        1 << self as u64
    }

    /// All witnesses, in the order of their properties.
    pub const ALL: [Witness; 27] = {
        let mut all = [Witness::ReadServed; 27];
        let mut place = 0;
        while place < all.len() {
            all[place] = Property::ALL[place].witness();
            place += 1;
        }
        all
    };

    /// Returns its name on the command line and in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Witness::TwoLeadersOfDifferentTerms => "two-leaders-of-different-terms",
            Witness::LeaderBuildsOnOlderEntry => "leader-builds-on-older-entry",
            Witness::ConflictTruncated => "conflict-truncated",
            Witness::LeaderAfterCommit => "leader-after-commit",
            Witness::AppliedEverywhere => "applied-everywhere",
            Witness::CommittedWithoutOne => "committed-without-one",
            Witness::OlderTermHeldBack => "older-term-held-back",
            Witness::SeveralCommittedAtOnce => "several-committed-at-once",
            Witness::LateAcknowledgement => "late-acknowledgement",
            Witness::SecondVoteRefused => "second-vote-refused",
            Witness::SnapshotInstalled => "snapshot-installed",
            Witness::LeaderLeftBehind => "leader-left-behind",
            Witness::MatchKnown => "match-known",
            Witness::CommitLearned => "commit-learned",
            Witness::LogWriteWaits => "log-write-waits",
            Witness::MessageWaited => "message-waited",
            Witness::ReadServed => "read-served",
            Witness::RecoveredWithoutLeader => "recovered-without-leader",
            Witness::ElectedBesideOutsider => "elected-beside-outsider",
            Witness::PreVoteInContact => "pre-vote-in-contact",
            Witness::OutsiderOfContact => "outsider-of-contact",
            Witness::LeaderWithoutQuorum => "leader-without-quorum",
            Witness::TransferElection => "transfer-election",
            Witness::UncommittedMembership => "uncommitted-membership",
            Witness::JointCommitted => "joint-committed",
            Witness::LateLeaderAnswered => "late-leader-answered",
            Witness::RestartedWithLog => "restarted-with-log",
        }
    }
}
