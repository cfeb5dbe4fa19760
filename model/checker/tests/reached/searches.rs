//! Asks one search alone. In a check, random runs or a later search could find what an earlier one has missed.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_checker::check::{self, Verdict};
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::control::{Control, StopReason};
use raft_checker::query::{Kind, Query};
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::layered::{self, Alarm, ShownCell};
use raft_core::Paper;
use raft_explore::Findings;
use raft_support::watchdog::watched;
use raft_testing::by_tier;
use raft_view::properties::Property;

use super::cases::Case;
use crate::samples::hash;

/// Runs a search, and stops it once it has taken too many steps for a test. No count shows how long it evaluates queries, so
/// there is a limit on the time too. A stopped search gives no answer, so neither limit can cause a false alarm.
fn limited<T>(strategy: Strategy, search: impl FnOnce(&Control) -> T) -> T {
    let max_steps = match strategy {
        Strategy::Simulation => 2_000,
        Strategy::Layered => by_tier([1_000_000, 1_000_000, 10_000_000]),
        _ => by_tier([30_000, 30_000, 150_000]),
    };
    let (control, end) =
        (Control::default(), Instant::now() + Duration::from_secs(by_tier([5, 5, 10])));
    let look = || {
        if control.progress.transitions.load(Relaxed) > max_steps || Instant::now() > end {
            control.stop(StopReason::GrowthLimit);
        }
    };
    watched(Duration::from_millis(5), look, || search(&control))
}

/// Returns the positions of the queries that a search answers wrongly, because it misses their states. Returns `None` if it
/// answers none.
pub(super) fn missed(case: &Case, strategy: Strategy, queries: &[Query]) -> Option<Vec<usize>> {
    let config = BoundedConfig { queries: queries.to_vec(), ..case.config.clone() };
    if strategy != Strategy::Layered {
        return missed_by_check(case, &config, strategy);
    }
    let findings = layered(case, &config, None)?;
    let found = match queries.first()?.kind {
        Kind::Invariant => findings.broken,
        _ => findings.witnessed,
    };
    let found = found >> Property::ALL.len();
    let missed = (0..queries.len()).filter(|it| found >> it & 1 == 0).collect_vec();
    (findings.broken == 0 || missed.is_empty()).then_some(missed)
}

fn missed_by_check(case: &Case, config: &BoundedConfig, strategy: Strategy) -> Option<Vec<usize>> {
    let options = check::Options {
        strategy: Some(strategy),
        network: Some(if strategy.suits(config.network) { config.network } else { Network::Any }),
        symmetry: case.symmetry,
        skipped: case.skipped,
        mutant: case.mutant.is_some().then(|| case.protocol()),
        max_exact_states: 100,
        max_random_steps: 2_000,
        ..check::Options::default()
    };
    let reports = limited(strategy, |it| check::check(config, &options, it)).unwrap().queries;
    let is_answered = reports.iter().any(|it| it.verdict != Verdict::Incomplete);
    let missed = reports.iter().positions(|it| match it.query.kind {
        Kind::Invariant => matches!(it.verdict, Verdict::Holds | Verdict::Vacuous),
        _ => it.verdict == Verdict::Vacuous,
    });
    is_answered.then(|| missed.collect())
}

/// Builds the cluster with the reductions that a check would use.
fn cluster(case: &Case, config: &BoundedConfig) -> BoundedCluster {
    let cluster = match case.mutant.clone() {
        Some(it) => BoundedCluster::new(config.clone(), Network::Any, it).with_restarts_apart(),
        None => BoundedCluster::new(config.clone(), Network::Any, Paper),
    };
    cluster.with_its_queries().skipping(case.skipped).without_futures().watching_growth()
}

/// Returns what the cells may have. Returns `None` if the search has neither ended nor raised an alarm about a property.
pub(super) fn layered(
    case: &Case,
    config: &BoundedConfig,
    look: Option<&(dyn Fn(ShownCell<'_>) + Sync)>,
) -> Option<Findings> {
    config.obstacle_to_layers().is_none().then_some(())?;
    let symmetry = config.symmetry_check(None, Vec::new(), 1);
    let all_guesses = !hash(config.to_toml()).is_multiple_of(4);
    let options = layered::Options { threads: 1, symmetry: case.symmetry, all_guesses, look };
    let search = |it: &Control| layered::search(&cluster(case, config), &symmetry, options, it);
    let outcome = limited(Strategy::Layered, search);
    match outcome.alarm {
        None => Some(Findings { broken: 0, witnessed: outcome.possible }),
        Some((Alarm::Broken(broken), _)) => Some(Findings { broken, witnessed: 0 }),
        Some(_) => None,
    }
}
