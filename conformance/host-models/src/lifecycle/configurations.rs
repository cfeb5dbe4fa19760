//! The bounds of the searches.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools as _;
use raft_node::lifecycle::{Guard, Mode};

use super::action::{Action, Kind};
use super::properties::Witness;

/// The guards that a search can switch off, by their names on the command line.
pub const GUARDS: [(&str, Guard); 10] = [
    ("two-rounds", Guard::TwoRounds),
    ("bootstrap-request", Guard::BootstrapRequest),
    ("keep-asking", Guard::KeepAsking),
    ("seeds-only", Guard::SeedsOnly),
    ("rival-check", Guard::RivalCheck),
    ("superseded", Guard::Superseded),
    ("copy-check", Guard::CopyCheck),
    ("voters-remove-nobody", Guard::VotersRemoveNobody),
    ("learners-first", Guard::LearnersFirst),
    ("healing-quorum", Guard::HealingQuorum),
];

/// The first three pods are the seeds.
pub(super) const SEEDS: usize = 3;

/// The configurations that would take more than minutes with larger bounds.
const AT_THEIR_LIMIT: [&str; 7] = [
    "replace-5",
    "recover-5",
    "recover-non-seed-4",
    "salvage-3",
    "move-twice-3",
    "lost-seeds-5",
    "staging-3",
];

/// A run has at most this many actions of these kinds together.
type Bound = (u8, &'static [Kind]);

#[derive(Clone, Debug)]
pub struct Configuration {
    pub name: &'static str,
    pub servers: usize,
    /// Otherwise a run begins with a complete cluster that has one write.
    pub begins_empty: bool,
    pub without: BTreeSet<Guard>,
    pub(super) mode: Mode,
    /// The actions with which every run begins.
    pub(super) opening: &'static [Action],
    pub(super) bounds: Vec<Bound>,
    pub(super) witnesses: &'static [Witness],
}

/// Returns the configurations of the merge tier. The `larger` ones allow one more action of their last bound.
#[rustfmt::skip]
pub fn configurations(larger: bool) -> Vec<Configuration> {
    use Kind::{
        Bootstrap, Copy, Crash, Damage, LoseDisk, LoseSeeds, Move, MoveAll, NetworkFault, OwnSeed, Recover, RecoverOnly,
        RecoverStaging, Resize, Respell, RestoreOnly, Stage, StopAll, Write,
    };
    use Mode::{Automatic, OnRequest};
    use Witness::{Complete, Fenced, Replaced, Split};
    const FAULTS: &[Kind] = &[Crash, NetworkFault];
    const CARELESS: &[Kind] = &[RecoverOnly, RestoreOnly];

    let formed = |name, servers, mode, bounds: &[Bound], witnesses| {
        let mut bounds = bounds.to_vec();
        if let Some((count, _)) = bounds.last_mut() {
            *count += u8::from(larger && !AT_THEIR_LIMIT.contains(&name));
        }
        Configuration { name, servers, begins_empty: false, without: [].into(), mode, opening: &[], bounds, witnesses }
    };
    let empty = |configuration| Configuration { begins_empty: true, ..configuration };
    vec![
        // The procedures of the manual.
        empty(formed("bootstrap-3", 3, Automatic, &[(1, &[Write]), (2, &[LoseDisk]), (1, FAULTS)], &[Complete, Replaced])),
        empty(formed("bootstrap-5", 5, OnRequest, &[(1, &[Bootstrap]), (1, FAULTS)], &[Complete])),
        empty(formed("bootstrap-once-3", 3, OnRequest, &[(1, &[Kind::DuplicatedBootstrap]), (1, &[Write]), (1, &[LoseSeeds])], &[])),
        formed("replace-3", 3, Automatic, &[(1, &[Write]), (2, &[LoseDisk, Respell]), (1, FAULTS)], &[Complete, Replaced]),
        formed("replace-5", 5, Automatic, &[(2, &[LoseDisk]), (1, FAULTS)], &[Complete, Replaced]),
        formed("resize-3", 3, Automatic, &[(2, &[Resize]), (1, &[LoseDisk]), (1, FAULTS)], &[Complete]),
        formed("move-3", 3, Automatic, &[(1, &[Move]), (1, &[Write]), (1, FAULTS)], &[Complete]),
        formed("move-twice-3", 3, Automatic, &[(2, &[Move, LoseDisk]), (0, FAULTS)], &[Complete, Replaced]),
        formed("move-all-3", 3, Automatic, &[(1, &[MoveAll]), (1, FAULTS)], &[Complete]),
        formed("recover-3", 3, Automatic, &[(1, &[Write]), (1, &[Recover]), (1, FAULTS)], &[Complete]),
        formed("recover-5", 5, Automatic, &[(1, &[Recover]), (0, FAULTS)], &[Complete]),
        formed("lost-seeds-5", 5, OnRequest, &[(1, &[LoseSeeds, Recover]), (0, FAULTS)], &[Complete]),
        Configuration { opening: &[Action::Recover(3)], ..formed("recover-non-seed-4", 4, OnRequest, &[(1, FAULTS)], &[Complete]) },
        empty(formed("import-3", 3, Automatic, &[(1, &[Kind::Import]), (0, FAULTS)], &[Complete])),
        formed("poison-3", 3, Automatic, &[(1, &[Kind::RecoverWithout]), (1, &[Write]), (0, FAULTS)], &[Complete]),
        formed("heal-3", 3, Automatic, &[(2, &[Damage]), (1, FAULTS)], &[Complete, Replaced]),
        Configuration {
            opening: &[Action::Damage(0)],
            ..formed("salvage-3", 3, Automatic, &[(2, &[Damage, LoseDisk, Recover])], &[Complete, Replaced])
        },
        // Operator errors.
        formed("wiped-seeds-5", 5, Automatic, &[(1, &[LoseSeeds]), (1, &[StopAll, NetworkFault])], &[]),
        formed("careless-3", 3, Automatic, &[(1, &[StopAll]), (2, CARELESS), (1, FAULTS)], &[Fenced, Split]),
        formed("careless-5", 5, OnRequest, &[(1, &[LoseSeeds]), (1, CARELESS)], &[Fenced]),
        Configuration {
            opening: &[Action::StopAll, Action::RestoreOnly(0), Action::RestoreOnly(1), Action::RestoreOnly(2)],
            ..formed("restore-everywhere-3", 3, Automatic, &[(1, &[LoseDisk]), (1, FAULTS)], &[Fenced, Split])
        },
        formed("copy-3", 3, Automatic, &[(1, &[Copy]), (1, &[Write]), (2, FAULTS)], &[Fenced]),
        formed("staging-3", 3, Automatic, &[(1, &[Stage]), (1, &[RecoverStaging]), (1, FAULTS)], &[Fenced]),
        formed("stranger-3", 3, Automatic, &[(1, &[OwnSeed]), (1, &[StopAll]), (1, FAULTS)], &[Split]),
    ]
}

impl Configuration {
    /// Returns the index of the bound on a kind of action, if the configuration has such actions.
    pub(super) fn bound_of(&self, kind: Kind) -> Option<usize> {
        self.bounds.iter().position(|(_, kinds)| kinds.contains(&kind))
    }

    /// Returns the number of pods, including those that the operator can create.
    pub(super) fn pods(&self) -> usize {
        let has = |kinds: &[Kind]| kinds.iter().any(|it| self.bound_of(*it).is_some());
        if has(&[Kind::MoveAll, Kind::Stage]) {
            return 2 * self.servers;
        }
        self.servers + usize::from(has(&[Kind::Resize, Kind::Move, Kind::Copy]))
    }
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = if self.mode == Mode::OnRequest { "manual" } else { "automatic" };
        write!(f, "{} servers, {SEEDS} seeds, {mode} bootstrap", self.servers)?;
        if !self.opening.is_empty() {
            write!(f, "; after {:?}", self.opening)?;
        }
        self.bounds.iter().filter(|(count, _)| *count > 0).try_for_each(|(count, kinds)| {
            write!(f, "; {count} x {}", kinds.iter().map(|it| it.name()).join(" or "))
        })
    }
}
