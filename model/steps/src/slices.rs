//! The slices that `raftcheck steps` enumerates.
//!
//! The product of all parts of a state is too large at any useful size. So each slice varies the parts that meet in
//! one topic, completely, and leaves the others plain. Random cases mix all parts.

use crate::size::Size;
#[allow(clippy::enum_glob_use, reason = "the slices are a table of these")]
use crate::size::Varies::*;

/// A part of all states and inputs that is enumerated completely.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Slice {
    /// Its name on the command line.
    pub name: &'static str,
    /// What is in it, in a few words.
    pub about: &'static str,
    /// Its size.
    pub size: Size,
}

/// The bounds of the largest slices. Above the default, every slice grows by the difference. Below it, no slice is
/// larger than this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scale {
    /// The number of servers; at least 2.
    pub servers: u64,
    /// The entries of a log.
    pub entries: u64,
    /// The terms.
    pub terms: u64,
}

impl Scale {
    /// The scale of `raftcheck steps` without options.
    pub const DEFAULT: Scale = Scale::new(5, 4, 4);

    /// Returns a scale.
    pub const fn new(servers: u64, entries: u64, terms: u64) -> Scale {
        Scale { servers, entries, terms }
    }

    /// Returns the size of the random cases that go with the slices.
    pub fn of_sample(self) -> Size {
        Size::everything(self.servers + 2, 2 * self.entries, 2 * self.terms, 3)
    }

    fn apply(self, size: Size) -> Size {
        let scaled = |own: u64, default: u64, wanted: u64| {
            if wanted > default { own + wanted - default } else { own.min(wanted) }
        };
        Size {
            servers: scaled(size.servers, Scale::DEFAULT.servers, self.servers),
            entries: scaled(size.entries, Scale::DEFAULT.entries, self.entries),
            terms: scaled(size.terms, Scale::DEFAULT.terms, self.terms),
            ..size
        }
    }
}

/// Returns the slices at a scale. Those with the plainest states come first, so that a wrong step is shown in one
/// of these.
pub fn slices(scale: Scale) -> Vec<Slice> {
    let all = [elections_and_logs(), disk_and_reads(), members_and_stability(), mixes(), pairs()];
    all.into_iter()
        .flatten()
        .map(|(name, about, size)| Slice { name, about, size: scale.apply(size) })
        .collect()
}

type Row = (&'static str, &'static str, Size);

#[rustfmt::skip]
fn elections_and_logs() -> Vec<Row> {
    vec![
        ("roles", "every role, with every message", Size::new(3, 2, 2, &[
            Follower, Candidate, Leader, Votes, Commit, Snapshots, Matches, Payloads,
            LocalInputs, ElectionInputs, OfferInputs, AckInputs, RefusalInputs,
        ])),
        ("votes", "votes, and candidates' logs", Size::new(3, 4, 4, &[
            Follower, Candidate, Leader, Votes, LocalInputs, ElectionInputs,
        ])),
        ("elections", "election quorums", Size { writes: 1, ..Size::new(5, 1, 4, &[
            Candidate, ClusterSize, LocalInputs, ElectionInputs,
        ]) }),
        ("follower", "entries and snapshots arrive", Size::new(3, 4, 4, &[
            Follower, Commit, Snapshots, LocalInputs, ElectionInputs, OfferInputs,
        ])),
        ("deposed", "other roles get entries", Size::new(3, 2, 4, &[
            Candidate, Leader, Commit, Snapshots, OfferInputs,
        ])),
        ("leader", "acknowledgements, snapshots", Size::new(3, 4, 4, &[
            Leader, Commit, Snapshots, Matches, LocalInputs, AckInputs,
        ])),
        ("commits", "commit quorums", Size::new(5, 4, 2, &[
            Leader, ClusterSize, Commit, Matches, AckInputs,
        ])),
        ("hints", "next indexes and rejections", Size { paces: 1, ..Size::new(2, 4, 4, &[
            Leader, Snapshots, Matches, RefusalInputs,
        ]) }),
        ("batches", "batches and windows", Size { paces: 1, limits: 3, ..Size::new(2, 4, 2, &[
            Leader, Snapshots, Matches, LocalInputs, AckInputs,
        ]) }),
    ]
}

#[rustfmt::skip]
fn disk_and_reads() -> Vec<Row> {
    vec![
        ("disk", "writes in flight", Size { writes: 2, ..Size::new(2, 2, 2, &[
            Follower, Candidate, Leader, Votes, Snapshots, Matches,
            LocalInputs, ElectionInputs, OfferInputs, AckInputs,
        ]) }),
        ("overwrites", "a follower's queued writes", Size { writes: 2, ..Size::new(2, 3, 2, &[
            Follower, Commit, Snapshots, LocalInputs, OfferInputs,
        ]) }),
        ("own-disk", "a leader's queued writes", Size { writes: 1, ..Size::new(5, 2, 2, &[
            Leader, ClusterSize, Commit, Matches, LocalInputs, AckInputs,
        ]) }),
        ("applying", "a state machine that lags", Size { writes: 1, ..Size::new(2, 4, 1, &[
            Follower, Leader, Commit, Snapshots, Lag, LocalInputs, OfferInputs, AckInputs,
        ]) }),
        ("reads", "pending reads", Size { reads: 2, ..Size::new(2, 2, 2, &[
            Leader, Commit, Lag, LocalInputs, AckInputs,
        ]) }),
        ("rounds", "read confirmation rounds", Size { reads: 2, paces: 1, ..Size::new(2, 1, 2, &[
            Follower, Leader, Snapshots, LocalInputs, OfferInputs, AckInputs, RefusalInputs,
        ]) }),
        ("read-majorities", "read quorums", Size { reads: 2, ..Size::new(5, 1, 1, &[
            Leader, ClusterSize, Commit, LocalInputs, AckInputs,
        ]) }),
    ]
}

#[rustfmt::skip]
fn members_and_stability() -> Vec<Row> {
    vec![
        ("joining", "membership entries arrive", Size { changes: 2, ..Size::new(2, 2, 2, &[
            Follower, Commit, Snapshots, Founders, LocalInputs, OfferInputs,
        ]) }),
        ("learners", "learners do not count", Size { changes: 1, ..Size::new(3, 1, 2, &[
            Candidate, Leader, Commit, Matches, Joint, Learners,
            LocalInputs, ElectionInputs, AckInputs, ChangeInputs,
        ]) }),
        ("joint-elections", "joint consensus: elections", Size { changes: 1, ..Size::new(5, 1, 2, &[
            Candidate, Joint, ElectionInputs,
        ]) }),
        ("joint-commits", "joint consensus: commits", Size { changes: 1, ..Size::new(5, 1, 1, &[
            Leader, Commit, Matches, Joint, AckInputs,
        ]) }),
        ("joint-reads", "joint consensus: reads", Size { changes: 1, reads: 1, ..Size::new(3, 1, 1, &[
            Leader, Commit, Matches, Joint, Learners, LocalInputs, AckInputs,
        ]) }),
        ("changes", "membership changes begin and end", Size { changes: 1, ..Size::new(3, 2, 2, &[
            Leader, Commit, Matches, Joint, LocalInputs, AckInputs, ChangeInputs,
        ]) }),
        ("large-changes", "arbitrary changes of voters", Size { changes: 1, ..Size::new(5, 1, 1, &[
            Leader, Commit, Learners, ChangeInputs,
        ]) }),
        ("late-changes", "entries after a change", Size { changes: 1, ..Size::new(2, 4, 1, &[
            Follower, Leader, Commit, Snapshots, Matches, Joint, LocalInputs, AckInputs, ChangeInputs,
        ]) }),
        ("lost-changes", "a change is overwritten", Size { changes: 1, ..Size::new(2, 3, 2, &[
            Follower, OfferInputs,
        ]) }),
        ("two-changes", "one change after another", Size { changes: 2, ..Size::new(2, 2, 2, &[
            Leader, Commit, Matches, Joint, Transfers, LocalInputs, AckInputs, ChangeInputs,
        ]) }),
        ("stability", "pre-vote, check quorum, transfer", Size::new(3, 1, 2, &[
            Follower, Candidate, Leader, Votes, Commit, Snapshots, Matches, Stability, Transfers,
            LocalInputs, ElectionInputs, OfferInputs, AckInputs,
        ])),
    ]
}

#[rustfmt::skip]
fn mixes() -> Vec<Row> {
    vec![
        ("queued-changes", "a change waits for the disk", Size { writes: 1, changes: 1, ..Size::new(2, 2, 2, &[
            Candidate, Leader, Commit, Matches, Joint, LocalInputs, AckInputs, ChangeInputs,
        ]) }),
        ("queued-members", "a follower writes a change", Size { writes: 1, changes: 1, ..Size::new(2, 2, 2, &[
            Follower, Commit, Snapshots, LocalInputs, OfferInputs,
        ]) }),
        ("queued-reads", "pending reads and writes", Size { writes: 1, reads: 1, ..Size::new(2, 2, 2, &[
            Leader, Commit, Matches, Lag, LocalInputs, AckInputs,
        ]) }),
        ("stable-votes", "joint consensus: pre-vote", Size { changes: 1, ..Size::new(3, 1, 2, &[
            Candidate, Joint, Stability, ElectionInputs,
        ]) }),
        ("stable-changes", "check quorum during a change", Size { changes: 1, ..Size::new(2, 1, 2, &[
            Follower, Leader, Commit, Matches, Joint, Stability, Transfers,
            LocalInputs, ElectionInputs, AckInputs, ChangeInputs,
        ]) }),
        ("contexts", "configurations carry a context", Size { changes: 1, ..Size::new(2, 2, 2, &[
            Follower, Leader, Commit, Snapshots, Contexts, LocalInputs, OfferInputs, AckInputs, ChangeInputs,
        ]) }),
        ("own-messages", "a message from the server itself", Size::new(2, 1, 2, &[
            Follower, Candidate, Leader, Commit, Snapshots, Stability, OwnMessages,
            ElectionInputs, OfferInputs, AckInputs, RefusalInputs,
        ])),
        ("repeated-reads", "two reads share an id", Size { reads: 2, ..Size::new(2, 1, 1, &[
            Leader, Commit, Lag, RepeatedReads, LocalInputs, AckInputs,
        ]) }),
        ("stable-probes", "check quorum: windows, snapshots", Size { paces: 1, limits: 2, ..Size::new(2, 3, 1, &[
            Leader, Snapshots, Matches, Stability, LocalInputs, AckInputs,
        ]) }),
        ("stable-reads", "check quorum: pending reads", Size { reads: 1, ..Size::new(3, 1, 1, &[
            Leader, Commit, Stability, Transfers, LocalInputs, AckInputs,
        ]) }),
    ]
}

/// Small slices in which the remaining pairs of roles, features and inputs meet. `tests/pairs.rs` names a missing pair.
#[rustfmt::skip]
fn pairs() -> Vec<Row> {
    vec![
        ("stable-learners", "check quorum: a promotion", Size { changes: 1, ..Size::new(2, 1, 2, &[
            Leader, Commit, Matches, Joint, Learners, Stability, Transfers,
            LocalInputs, ElectionInputs, AckInputs, RefusalInputs, ChangeInputs,
        ]) }),
        ("learning", "learners arrive in every role", Size { changes: 1, ..Size::new(2, 1, 2, &[
            Follower, Candidate, Leader, Snapshots, Learners, Stability, Transfers, OfferInputs,
        ]) }),
        ("joined", "a server that has joined later", Size { changes: 1, ..Size::new(2, 1, 1, &[
            Follower, Joint, Learners, Founders, Contexts, Stability, Transfers,
            LocalInputs, ElectionInputs, RefusalInputs,
        ]) }),
        ("new-members", "a membership replaces another", Size { changes: 1, ..Size::new(2, 1, 2, &[
            Follower, Candidate, Leader, Snapshots, Joint, Learners, Founders, OfferInputs,
        ]) }),
        ("new-contexts", "a context replaces another", Size { changes: 1, ..Size::new(2, 1, 2, &[
            Follower, Candidate, Leader, Snapshots, Founders, Contexts, OfferInputs, AckInputs, ChangeInputs,
        ]) }),
        ("learner-commands", "commands beside learners", Size { changes: 1, ..Size::new(2, 2, 1, &[
            Follower, Leader, Commit, Snapshots, Learners, Founders, Contexts, Payloads,
            LocalInputs, AckInputs, ChangeInputs,
        ]) }),
        ("busy-leader", "reads and probes, every input", Size { reads: 1, paces: 1, ..Size::new(2, 1, 1, &[
            Leader, Commit, Stability, Transfers,
            LocalInputs, ElectionInputs, OfferInputs, AckInputs, RefusalInputs, ChangeInputs,
        ]) }),
        ("busy-host", "writes and lag, every input", Size { writes: 1, limits: 1, ..Size::new(2, 1, 1, &[
            Leader, Commit, Snapshots, Lag, Payloads, Stability, Transfers,
            LocalInputs, ElectionInputs, OfferInputs, AckInputs, RefusalInputs, ChangeInputs,
        ]) }),
        ("busy-follower", "writes and lag in other roles", Size { writes: 1, limits: 1, ..Size::new(2, 1, 2, &[
            Follower, Candidate, Commit, Snapshots, Lag, Payloads, Stability, LocalInputs, ChangeInputs,
        ]) }),
        ("busy-learners", "a promotion: reads, writes, lag", Size { writes: 1, changes: 1, reads: 1, paces: 1, limits: 1, ..Size::new(2, 1, 1, &[
            Leader, Commit, Snapshots, Lag, Learners, ChangeInputs,
        ]) }),
        ("busy-changes", "joint consensus: reads, probes", Size { changes: 1, reads: 1, paces: 1, ..Size::new(2, 1, 1, &[
            Leader, Joint, Founders, Contexts, Transfers, ChangeInputs,
        ]) }),
        ("busy-members", "joint consensus: writes, lag", Size { writes: 1, changes: 1, limits: 1, ..Size::new(2, 1, 1, &[
            Follower, Leader, Commit, Lag, Joint, Founders, Contexts, LocalInputs,
        ]) }),
    ]
}
