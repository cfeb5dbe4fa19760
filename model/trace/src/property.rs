//! The table of properties. Each has a name, a sentence, and a witness against vacuity.
//!
//! The searches call these functions in every step, and this crate is not optimised. So they are `#[inline]`.

use serde::{Deserialize, Serialize};

macro_rules! properties {
    ($(
        $(#[$about:meta])+ $property:ident $name:literal $sentence:literal
        $(#[$situation:meta])+ $witness:ident $witness_name:literal;
    )+) => {
        /// The properties, in the order in which they are reported.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Property {
            $($(#[$about])+ $property,)+
        }

        impl Property {
            /// All properties.
            pub const ALL: [Property; [$($name),+].len()] = [$(Property::$property),+];

            /// Returns its name in reports.
            #[inline]
            pub const fn name(self) -> &'static str {
                match self { $(Property::$property => $name,)+ }
            }

            /// Returns the sentence of the paper (or the thesis) in our words, with its source.
            #[inline]
            pub const fn sentence(self) -> &'static str {
                match self { $(Property::$property => $sentence,)+ }
            }

            /// Returns the situation that must have occurred, or else the property holds vacuously.
            #[inline]
            pub const fn witness(self) -> Witness {
                match self { $(Property::$property => Witness::$witness,)+ }
            }
        }

        /// Situations that show that a property had something to check.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Witness {
            $($(#[$situation])+ $witness,)+
        }

        impl Witness {
            /// All witnesses, in the order of their properties.
            pub const ALL: [Witness; Property::ALL.len()] = [$(Witness::$witness),+];

            /// Returns its name on the command line and in reports.
            #[inline]
            pub const fn name(self) -> &'static str {
                match self { $(Witness::$witness => $witness_name,)+ }
            }
        }
    };
}

// A row has a property with its name, its sentence, and its witness with its name. The place of a row is the bit of
// both in the findings of a search.
properties! {
    /// See raft-view's `properties::election_safety`.
    ElectionSafety "election-safety"
        "At most one leader can be elected in a given term (paper, Figure 3; 5.2)."
        /// Two servers lead at once, in different terms.
        TwoLeadersOfDifferentTerms "two-leaders-of-different-terms";
    /// See raft-view's `properties::leader_append_only`.
    LeaderAppendOnly "leader-append-only"
        "A leader never overwrites or deletes entries in its log, it only appends new ones \
         (paper, Figure 3; 5.3)."
        /// A leader appended a command to a log that ends in, or holds, entries of an older term.
        LeaderBuildsOnOlderEntry "leader-builds-on-older-entry";
    /// See raft-view's `properties::log_matching`.
    LogMatching "log-matching"
        "If two logs contain an entry with the same index and term, they are identical in \
         all entries up through that index (paper, Figure 3; 5.3)."
        /// A follower removed conflicting entries.
        ConflictTruncated "conflict-truncated";
    /// See raft-view's `properties::leader_completeness`.
    LeaderCompleteness "leader-completeness"
        "An entry committed in a term is in the logs of the leaders of all higher terms \
         (paper, Figure 3; 5.4)."
        /// A leader was elected after an entry was committed in a lower term.
        LeaderAfterCommit "leader-after-commit";
    /// See raft-view's `properties::state_machine_safety`.
    StateMachineSafety "state-machine-safety"
        "If a server has applied an entry at an index, no server ever applies a different \
         one there (paper, Figure 3; 5.4.3)."
        /// Every server has applied an entry.
        AppliedEverywhere "applied-everywhere";
    /// See raft-view's `properties::committed_on_majority`.
    CommittedOnMajority "committed-on-majority"
        "A committed entry is on the disks of a majority of the voters: those of the latest \
         committed configuration, or those that its leader counted (paper, 5.3; thesis, 4.1)."
        /// An entry was committed that one server does not have.
        CommittedWithoutOne "committed-without-one";
    /// See raft-view's `properties::own_term_commit`.
    OwnTermCommit "own-term-commit"
        "A leader commits by counting replicas only entries of its own term (paper, 5.4.2 \
         and Figure 8)."
        /// A leader saw an older term's entry on a majority and did not commit it.
        OlderTermHeldBack "older-term-held-back";
    /// See raft-checker's `node_properties::commit_not_stalled`.
    CommitNotStalled "commit-not-stalled"
        "A leader immediately commits an entry of its own term that is on a majority (paper, \
         Figure 2, Leaders)."
        /// A leader committed several entries in one step.
        SeveralCommittedAtOnce "several-committed-at-once";
    /// See raft-view's `properties::monotonic`.
    Monotonic "monotonic"
        "Terms, commit_index, last_applied and match_index only increase (paper, Figure 2, \
         State)."
        /// A leader received an acknowledgement of less than it already knew.
        LateAcknowledgement "late-acknowledgement";
    /// See raft-view's `properties::vote_once`.
    VoteOnce "vote-once"
        "A server votes at most once in a term, across crashes (paper, 5.2 and Figure 2)."
        /// A server refused a vote because it had voted for another candidate in that term.
        SecondVoteRefused "second-vote-refused";
    /// See raft-checker's `node_properties::snapshot_prefix`.
    SnapshotIsPrefix "snapshot-is-prefix"
        "An installed snapshot stands for exactly the entries that it replaces (paper, 7 \
         and Figure 13)."
        /// A follower replaced its log by a snapshot.
        SnapshotInstalled "snapshot-installed";
    /// See raft-checker's `node_properties::votes_are_facts`.
    VotesAreFacts "votes-are-facts"
        "A leader has the votes of a majority for its term, and they are on the voters' \
         disks (paper, 5.2)."
        /// A server leads while another one is in a later term.
        LeaderLeftBehind "leader-left-behind";
    /// See raft-checker's `node_properties::match_is_fact`.
    MatchIsFact "match-is-fact"
        "match_index is the highest entry known to be replicated: the follower's disk holds \
         it (paper, Figure 2, State; 5.3)."
        /// A leader knows that a follower has some of its log.
        MatchKnown "match-known";
    /// See raft-checker's `node_properties::commit_is_fact`.
    CommitIsFact "commit-is-fact"
        "commit_index is the highest entry known to be committed: a leader has committed it \
         (paper, Figure 2, State)."
        /// A server that does not lead has learned which entries are committed.
        CommitLearned "commit-learned";
    /// See raft-checker's `node_properties::disk_is_fact`.
    DiskIsFact "disk-is-fact"
        "Term, vote and log are durable or being written, and a server knows which (paper, Figure \
         2, State)."
        /// A change of the log waits for the disk.
        LogWriteWaits "log-write-waits";
    /// See raft-checker's `node_properties::promise_is_durable`.
    PromiseIsDurable "promise-is-durable"
        "What a reply confirms is on stable storage before the reply is sent (paper, Figure 2, \
         State; thesis, 10.2.1)."
        /// A message had to wait for the disk.
        MessageWaited "message-waited";
    /// See raft-view's `properties::reads`.
    Reads "reads"
        "A read sees everything that was committed when it began (paper, 8; thesis, 6.4)."
        /// A read was served.
        ReadServed "read-served";
    /// See raft-checker's `node_properties::can_recover`.
    CanRecover "can-recover"
        "From every state, any majority that can talk again elects a leader, commits, and \
         agrees (paper, 5.4.3 and 5.6)."
        /// A majority recovered from a state in which none of its servers led.
        RecoveredWithoutLeader "recovered-without-leader";
    /// See raft-checker's `node_properties::recovers_on_any_graph`.
    RecoversOnAnyGraph "recovers-on-any-graph"
        "From every state, whichever links are cut, while a majority is mutually connected, a \
         leader is elected, commits, and stays (thesis, 6.2 and 9.6)."
        /// A leader was elected and stayed, beside a server that only its followers reach.
        ElectedBesideOutsider "elected-beside-outsider";
    /// See raft-checker's `node_properties::honest_pre_votes`.
    PreVotesAreHonest "pre-votes-are-honest"
        "A server grants a pre-vote if it would vote for the sender, and does not change its \
         state (thesis, 9.6)."
        /// A server in contact with its leader was asked for a pre-vote.
        PreVoteInContact "pre-vote-in-contact";
    /// See raft-checker's `node_properties::undisturbed`.
    Undisturbed "undisturbed"
        "A server outside the majority that is in contact with a leader neither deposes it \
         nor raises the term there (thesis, 4.2.3 and 9.6)."
        /// A leader is in contact with a majority, and a server outside it is up.
        OutsiderOfContact "outsider-of-contact";
    /// See raft-checker's `node_properties::no_captive_leader`.
    NoCaptiveLeader "no-captive-leader"
        "A leader that does not hear from a majority between two quorum checks steps down by the \
         second (thesis, 6.2)."
        /// A leader stepped down because no majority answered.
        LeaderWithoutQuorum "leader-without-quorum";
    /// See raft-checker's `node_properties::transfer_ends`.
    TransferEnds "transfer-ends"
        "A leadership transfer ends with the target leading, or with the leader accepting \
         proposals again (thesis, 3.10)."
        /// The target of a transfer started its election.
        TransferElection "transfer-election";
    /// See raft-checker's `node_properties::latest_membership`.
    LatestMembership "latest-membership"
        "A server uses the latest configuration in its log, whether or not it is committed \
         (paper, 6)."
        /// A server uses a configuration that it does not know to be committed.
        UncommittedMembership "uncommitted-membership";
    /// See raft-checker's `node_properties::one_change_at_a_time`.
    OneChangeAtATime "one-change-at-a-time"
        "The voters change only through a joint configuration, and a change begins when the one \
         before it is complete (paper, 6; thesis, 4.3)."
        /// A leader committed a joint configuration.
        JointCommitted "joint-committed";
    /// See raft-checker's `node_properties::nothing_rejected`.
    NothingRejected "nothing-rejected"
        "Correct servers never send what a correct server must reject (the step contract)."
        /// A server answered a leader of an older term.
        LateLeaderAnswered "late-leader-answered";
    /// See raft-checker's `node_properties::nothing_rejected`.
    NobodyHalts "nobody-halts"
        "A correct server never contradicts its own disk or state machine (the step \
         contract)."
        /// A server restarted with entries on its disk.
        RestartedWithLog "restarted-with-log";
}

impl Property {
    /// Returns its bit in the findings of an exploration.
    #[inline]
    pub const fn bit(self) -> u64 {
        1 << self as u64
    }

    /// Returns whether it is an auxiliary invariant: it detects a bug early, but is neither in Figure 3 nor felt by a
    /// client. So a correct variant of Raft may violate it.
    #[inline]
    pub const fn is_auxiliary(self) -> bool {
        use Property as P;
        matches!(
            self,
            P::CommittedOnMajority
                | P::OwnTermCommit
                | P::CommitNotStalled
                | P::Monotonic
                | P::VoteOnce
                | P::SnapshotIsPrefix
                | P::VotesAreFacts
                | P::MatchIsFact
                | P::CommitIsFact
                | P::DiskIsFact
                | P::PromiseIsDurable
                | P::PreVotesAreHonest
                | P::LatestMembership
                | P::OneChangeAtATime
                | P::NothingRejected
        )
    }

    /// Returns whether a violation ends the search. A rejection or a halt does not: it is noted,
    /// and the search goes on to find other violations.
    #[inline]
    pub const fn ends_search(self) -> bool {
        !matches!(self, Property::NothingRejected | Property::NobodyHalts)
    }
}

impl Witness {
    /// Returns its bit in the findings of an exploration.
    #[inline]
    pub const fn bit(self) -> u64 {
        1 << self as u64
    }
}
