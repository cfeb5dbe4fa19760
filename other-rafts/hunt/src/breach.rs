//! The checks, their severities and their violations. Check names are stable, because users list them as known findings.

use raft_view::obligations::Obligation;
use raft_view::properties::Property;

/// A rule that a hunt checks.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Check {
    /// A proof obligation of `specs/obligations.md`, as far as the servers' views reveal it.
    Obligation(Obligation),
    /// A property of `docs/results.md`.
    Property(Property),
    /// A leader's next index for a follower is above its match index.
    NextAboveMatch,
    /// A snapshot stores the latest configuration of the entries that it replaces.
    SnapshotHasItsMembers,
    /// If membership changes take effect when applied, a leader appends a change only after the previous one is committed.
    ChangeAfterApply,
    /// If membership changes take effect when applied, a candidate wins with at most one unapplied change in its log.
    CandidateKnowsItsMembers,
    /// Once faults stop and the cluster has recovered, its leader can still remove a server.
    MembersCanChange,
    /// A check that the driver defines, with its name.
    Own(String),
    /// A server that has never been a voter does not become leader.
    OnlyVotersLead,
    /// A command is acknowledged to its client only after it is committed.
    DoneIsCommitted,
    /// An acknowledged command is never lost.
    DoneIsNeverLost,
    /// A command that was refused is never applied.
    RefusedIsNeverApplied,
    /// A command is applied at most once, however often its client retries.
    RetryCountsOnce,
    /// A follower's election timer expires if it hears from no leader and grants no vote.
    TimerRunsOut,
    /// Once faults stop and the cluster has recovered, a retried read is eventually served or refused.
    ReadEnds,
}

/// The severity of a violation, from worst to mildest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Harm {
    /// A safety property of the Raft paper's Figure 3 is violated, a read is stale, or a client got a false result.
    Damage,
    /// A server panics, or a check that the driver defines fails.
    Halt,
    /// A connected majority makes no progress.
    Stall,
    /// A proof obligation is violated, so data loss may follow.
    Danger,
    /// An index or a timer violates a rule of the Raft paper's Figure 2, but safety does not depend on that rule.
    Slip,
}

impl Check {
    /// Returns the name that reports use for this check.
    pub fn name(&self) -> &str {
        match self {
            Check::Obligation(obligation) => obligation.name(),
            Check::Property(property) => property.name(),
            Check::NextAboveMatch => "next-above-match",
            Check::SnapshotHasItsMembers => "snapshot-has-its-members",
            Check::ChangeAfterApply => "change-after-apply",
            Check::CandidateKnowsItsMembers => "candidate-knows-its-members",
            Check::MembersCanChange => "members-can-change",
            Check::Own(name) => name,
            Check::OnlyVotersLead => "only-voters-lead",
            Check::DoneIsCommitted => "done-is-committed",
            Check::DoneIsNeverLost => "done-is-never-lost",
            Check::RefusedIsNeverApplied => "refused-is-never-applied",
            Check::RetryCountsOnce => "retry-counts-once",
            Check::TimerRunsOut => "timer-runs-out",
            Check::ReadEnds => "read-ends",
        }
    }

    /// Returns the rule as a sentence, with its section in the paper or the thesis.
    pub fn sentence(&self) -> String {
        let sentence = match self {
            Check::Obligation(it) => {
                return format!("{} ({}).", it.sentence().trim_end_matches('.'), it.source());
            }
            Check::Property(Property::NobodyHalts) => {
                "A server never panics, whatever the network, timers and crashes do."
            }
            Check::Property(Property::Monotonic) => {
                "The commit index, the applied index and a match index never decrease (Figure 2, State)."
            }
            Check::Property(property) => property.sentence(),
            Check::NextAboveMatch => {
                "The next index of a follower is above its match index (Figure 2, State)."
            }
            Check::SnapshotHasItsMembers => {
                "A snapshot stores the latest configuration of the entries that it replaces (7)."
            }
            Check::ChangeAfterApply => {
                "If membership changes take effect when applied, a leader appends one only after \
                 the previous one is committed."
            }
            Check::CandidateKnowsItsMembers => {
                "If membership changes take effect when applied, a candidate wins with at most one unapplied change."
            }
            Check::MembersCanChange => {
                "A leader that all servers follow removes a server when it is asked to (6; thesis 4.1)."
            }
            Check::Own(_) => "This check is defined by the driver.",
            Check::OnlyVotersLead => {
                "A server that has never been a voter does not become leader (thesis 4.2.1)."
            }
            Check::DoneIsCommitted => {
                "A command is acknowledged to its client only after it is committed (5.3)."
            }
            Check::DoneIsNeverLost => "An acknowledged command is never lost.",
            Check::RefusedIsNeverApplied => "A command that was refused is never applied.",
            Check::RetryCountsOnce => {
                "A command is applied once, however often its client retries (8; thesis 6.3)."
            }
            Check::TimerRunsOut => {
                "A follower starts an election after an election timeout without hearing from a \
                 leader or granting a vote (Figure 2, Followers)."
            }
            Check::ReadEnds => {
                "Under a stable leader, a read that is retried is served or refused (8; thesis 6.4)."
            }
        };
        sentence.to_owned()
    }

    /// Returns the severity of violating this check.
    pub fn harm(&self) -> Harm {
        use Property as P;
        match self {
            Check::Property(
                P::ElectionSafety
                | P::LeaderAppendOnly
                | P::LogMatching
                | P::LeaderCompleteness
                | P::StateMachineSafety
                | P::SnapshotIsPrefix
                | P::Reads,
            )
            | Check::DoneIsNeverLost
            | Check::RefusedIsNeverApplied
            | Check::RetryCountsOnce => Harm::Damage,
            Check::Property(P::NobodyHalts) | Check::Own(_) => Harm::Halt,
            Check::Property(P::CanRecover | P::TransferEnds)
            | Check::MembersCanChange
            | Check::ReadEnds => Harm::Stall,
            Check::Property(P::Monotonic) | Check::NextAboveMatch | Check::TimerRunsOut => {
                Harm::Slip
            }
            _ => Harm::Danger,
        }
    }
}

/// A violation of a check at one step.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Breach {
    /// The violated check.
    pub check: Check,
    /// Distinguishes violations of the same check: for example `vote`, or a panic message without its numbers.
    pub variety: String,
    /// A sentence that describes the violation.
    pub detail: String,
    /// The violating step, counted from 1. For a stall, the last step before faults were stopped to test recovery.
    pub step: usize,
}

impl Breach {
    pub(crate) fn new(check: impl Into<Check>, detail: String) -> Breach {
        Breach { check: check.into(), variety: String::new(), detail, step: 0 }
    }

    pub(crate) fn by(self, variety: &str) -> Breach {
        Breach { variety: variety.to_owned(), ..self }
    }

    /// Returns the name used to group findings and to list them as known, such as `promise-waits-for-disk: vote`.
    pub fn name(&self) -> String {
        let colon = if self.variety.is_empty() { "" } else { ": " };
        format!("{}{colon}{}", self.check.name(), self.variety)
    }

    pub(crate) fn harm(&self) -> Harm {
        self.check.harm()
    }

    /// Returns whether this violation could be a consequence of `cause`. Raft's safety proof builds up in the order votes,
    /// membership, elections, logs, commits. A bug can only break checks at its own position in that order or a later one.
    pub(crate) fn may_follow(&self, cause: &Breach) -> bool {
        use Obligation as O;
        let place = |breach: &Breach| match &breach.check {
            Check::Obligation(O::TermNeverFalls | O::OneVotePerTerm) => 0,
            Check::Obligation(O::PromiseWaitsForDisk) if breach.variety == "vote" => 0,
            Check::Obligation(O::MajorityElects | O::VoteNeedsUpToDateLog) => 2,
            Check::Obligation(
                O::LeaderOnlyAppends
                | O::FollowerKeepsWhatAgrees
                | O::AcknowledgementIsTrue
                | O::PromiseWaitsForDisk,
            ) => 3,
            Check::Obligation(obligation) if *obligation != O::ChangeAfterCommit => 4,
            Check::DoneIsCommitted => 5,
            _ => 1,
        };
        place(self) >= place(cause)
    }

    pub(crate) fn is_like(&self, other: &Breach) -> bool {
        (&self.check, &self.variety) == (&other.check, &other.variety)
    }
}

impl From<Obligation> for Check {
    fn from(obligation: Obligation) -> Check {
        Check::Obligation(obligation)
    }
}

impl From<Property> for Check {
    fn from(property: Property) -> Check {
        Check::Property(property)
    }
}
