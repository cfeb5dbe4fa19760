//! The bugs that can be switched on.

/// A mistake that a real system has made. `bugs.toml` and `fixes.toml` have the sources.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Bug {
    // Elections
    /// A follower clears its vote when it hears the leader of the same term.
    VoteErased,
    /// A candidate counts a vote of an older term.
    OldVote,
    /// A candidate counts answers instead of voters.
    VoteCountedTwice,
    /// A voter whose whole log is in a snapshot takes its last term for 0.
    CompactedVoter,
    /// A candidate does not yield to the leader of its own term.
    CandidateIgnoresLeader,
    /// A server does not adopt the higher term in a refused pre-vote.
    PreVoteTermIgnored,

    // Replication and commitment
    /// A leader that steps down drops the entries after its commit index.
    StepdownRollback,
    /// A follower truncates its log where an append overlaps it, even without a conflict.
    OverlapTruncated,
    /// At a conflict, a follower drops all entries after its own commit index.
    ConflictRollsBackToCommit,
    /// The hint of a refusal is the end of the follower's log, even if that conflicts.
    HintOwnEnd,
    /// A follower acknowledges its whole log, not only what the append has matched.
    AckOwnEnd,
    /// A follower commits up to the end of its log, not only what the append has matched.
    CommitPastMatch,
    /// Every refusal lowers the next index, even a late or repeated one.
    LateRefusalObeyed,
    /// A leader commits an entry of an older term by counting its copies.
    #[value(name = "figure-8")]
    Figure8,
    /// A leader counts an acknowledgement of an older term.
    OldAck,
    /// A leader keeps the match indexes of its earlier leadership.
    MatchSurvivesElection,

    // Persistence
    /// A candidate does not store its new term and its own vote.
    CandidacyNotStored,
    /// A new term and the cleared vote are two writes, and the vote goes first.
    TermAndVoteTorn,
    /// A follower acknowledges entries before it stores them.
    AckBeforeWrite,
    /// A crash after an installed snapshot is stored leaves conflicting entries in the log.
    ConflictSurvivesCrash,

    // Snapshots
    /// An installed snapshot is added to the state machine instead of replacing it.
    SnapshotMerges,
    /// A follower does not answer a snapshot that brings it nothing new.
    OldSnapshotUnanswered,
    /// A snapshot replaces the whole log, even the entries after it that agree.
    SnapshotDropsMatched,
    /// An installed snapshot leaves a conflicting entry at its last index.
    SnapshotKeepsConflict,
    /// A follower takes the last term of a snapshot for its current term.
    SnapshotSetsTerm,
    /// Entries from the start of the log are placed after the follower's snapshot.
    PrevZeroAppends,
    /// A leader sends an empty append if the next entry is the last of its snapshot.
    AppendInsteadOfSnapshot,
    /// A follower refuses a snapshot that ends before its own log does.
    LongLogRefusesSnapshot,
    /// A follower refuses an append that begins inside its snapshot.
    CompactedPrevRefused,

    // Reads
    /// A leader answers a read without asking whether it still leads.
    ReadUnconfirmed,
    /// A new leader answers reads before it has committed an entry of its term.
    ReadBeforeCommit,
    /// An answer to the probe of an earlier read confirms a later read.
    OldProbeConfirms,
    /// The probe of a read carries a commit index beyond the follower's match index.
    ProbeCommits,

    // Members
    /// A new leader changes the members before it has committed an entry of its term.
    ChangeBeforeCommit,
    /// A leader replaces one voter by another without a joint configuration.
    SwapSkipsJoint,
    /// A leader that removes itself still counts its own copy of an entry.
    RemovedLeaderCounts,
    /// A leader that is no member any more looks up its own progress at a proposal.
    RemovedLeaderProposes,
    /// A server that takes itself for a learner does not vote.
    LearnerRefusesVote,
    /// A server keeps the members of an entry that it has truncated.
    TruncationKeepsMembers,
    /// A restart goes back to the last members that the server has applied.
    RestartForgetsChange,
    /// A leader leaves only a joint configuration that it has begun itself.
    JointForgotten,
    /// A leader appends the end of a joint configuration at each commit until it applies one.
    JointLeftTwice,

    // Snapshots together with members
    /// A snapshot records the latest members, even if they are not committed.
    SnapshotLatestConfig,
    /// A server looks for its former members only in the log when a change is truncated.
    RollbackNeedsEntry,
    /// An installed snapshot does not replace members that came at a higher index.
    SnapshotKeepsMembers,
    /// A follower ignores a snapshot in which it is only one of the old voters.
    OutgoingVoterRefusesSnapshot,

    // Those of `fixes.toml`: the disk
    /// The late report of an older write overwrites that of a newer one.
    OlderReportOverwrites,
    /// The index up to which the log is stored does not fall at a truncation.
    StoredIndexSurvivesTruncation,
    /// A start cannot rebuild the index file of its snapshot.
    IndexFileNotRebuilt,
    /// A late job deletes a table of entries that a snapshot has deleted already.
    TableDeletedTwice,
    /// A candidate asks for votes before it stores its own, and ignores whether that write fails.
    AsksBeforeStoring,
    /// A server grants a vote that it has failed to write.
    UnwrittenVoteGranted,
    /// A follower keeps entries in memory that it has failed to write.
    UnwrittenEntriesStay,
    /// The log cannot take an entry again while a job holds its truncated copy.
    HeldEntryReturns,

    // The state machine and its clients
    /// An error of the state machine ends its job, and nobody is told.
    ApplyErrorSwallowed,
    /// The state machine drops the notice of a commit that follows a full batch.
    FullBatchDropsNotice,
    /// In the step in which it steps down, a leader still applies entries that it has not stored.
    FormerLeaderAppliesUnstored,
    /// What was applied is held to the present limit on unstored entries, not to that of its time.
    AppliedBeyondLoweredLimit,
    /// A confirmed read confirms those that came before it, even if it is a repeated one.
    RepeatedReadConfirms,

    // Sending
    /// A follower answers a heartbeat with the end of its own log.
    HeartbeatAcksOwnEnd,
    /// While the leader probes, a late refusal lowers the next index to the match index or below.
    NextFallsToMatch,
    /// The count of bytes under way is kept when the leader goes back to probing.
    WindowLeaks,
    /// A leader looks up the progress of a removed server when a slow read of the log ends.
    ReadForRemovedPeer,
    /// A leader looks up the progress of a removed server that answers a snapshot.
    AnswerOfRemovedServer,
    /// A snapshot that is deleted while it is read is sent as an empty one.
    DeletedSnapshotSent,
    /// A leader takes the answer of a follower that loads a snapshot for a refusal.
    BusyReceiverRewinds,
    /// A follower that has failed to load a snapshot takes none of its bytes again.
    FailedLoadStuck,

    // Joiners, transfers and timers
    /// A server that has not joined yet works out a change of the members before it refuses it.
    ChangeAtJoinerPanics,
    /// A learner that is promoted neither votes nor campaigns until it restarts.
    PromotedLearnerKeepsRole,
    /// The successor in a transfer asks for pre-votes.
    TransferAsksPreVotes,
    /// A leader tells its successor to campaign once, when the entries are sent and not stored.
    TransferBeforeStored,
    /// A successor campaigns while it writes entries, and the end of the write expects a follower.
    CampaignsWhileWriting,
    /// A leader takes proposals again as soon as it has told its successor to campaign.
    WritesDuringTransfer,
    /// A granted pre-vote resets the election timer.
    PreVoteResetsTimer,
}

#[cfg(test)]
mod tests {
    use clap::{Parser, ValueEnum};
    use serde::Deserialize;

    use super::Bug;

    #[derive(Deserialize)]
    struct File {
        bug: Vec<Listed>,
    }

    #[derive(Deserialize)]
    struct Listed {
        name: String,
        flags: String,
        mistake: String,
        harm: String,
        source: String,
        link: String,
    }

    #[derive(Deserialize)]
    struct Fixes {
        fix: Vec<Fix>,
    }

    #[derive(Deserialize)]
    struct Fix {
        switch: Option<String>,
        #[serde(default)]
        flags: String,
    }

    fn parse(name: &str, flags: &str) -> Bug {
        let words = ["driver", "--bug", name].into_iter().chain(flags.split_whitespace());
        crate::Switches::try_parse_from(words).unwrap().bug.unwrap()
    }

    #[test]
    fn the_files_and_the_enum_agree() {
        let file: File = toml::from_str(include_str!("../bugs.toml")).unwrap();
        let (of_bugs, of_fixes) = Bug::value_variants().split_at(file.bug.len());
        for (listed, bug) in file.bug.iter().zip(of_bugs) {
            let Listed { name, flags, mistake, harm, source, link } = listed;
            assert_eq!(parse(name, flags), *bug);
            let help = bug.to_possible_value().unwrap().get_help().unwrap().to_string();
            assert_eq!(*mistake, format!("{help}."));
            assert!(mistake.len() <= 90, "{name}");
            assert!(["safety", "stall", "panic", "monotonic"].contains(&harm.as_str()), "{name}");
            assert!(!source.is_empty() && link.starts_with("https://"), "{name}");
        }
        let fixes: Fixes = toml::from_str(include_str!("../fixes.toml")).unwrap();
        let switch = |fix: &Fix| Some(parse(fix.switch.as_ref()?, &fix.flags));
        let used: Vec<Bug> = fixes.fix.iter().filter_map(switch).collect();
        for bug in of_fixes {
            assert!(used.contains(bug), "{bug:?}");
        }
    }
}
