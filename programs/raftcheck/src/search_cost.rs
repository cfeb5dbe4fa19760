//! Estimates the CPU time of a search, for the advice after a stopped one. No verdict depends on it.
//!
//! The estimate is a product of constant factors, each raised to the power of one quantity of the configuration. It never
//! falls when a bound is raised. To update it, replace the measurements in the tests below: a test that fails prints
//! factors that fit them.

use raft_checker::cluster::budget::ANY;
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::query::Kind;
use raft_trace::{ApplyMode, DiskMode};

use crate::chosen_search::ChosenSearch;

/// One number for each of the [`quantities`].
type Numbers = [f64; 19];

/// The factors of the exact search, over either network.
const EXACT: Numbers = [
    3.56e-3, 1.55, 5.33, 1.1, 1.19, 1.01, 1.63, 3.61, 1.6, 5.41, 4.51, 7.2, 3.91, 6.67, 2.05, 2.05,
    11.5, 4.25e-6, 67.3,
];

/// The factors of the layered search. Those for a quantity that no measurement has are guesses.
const LAYERED: Numbers = [
    3.7e-3, 1.04, 3.82, 1.0, 1.15, 1.13, 1.36, 2.68, 1.0, 3.42, 1.5, 21.3, 1.97, 1.5, 1.51, 1.0,
    1.0, 1.0, 1.0,
];

/// Returns the CPU seconds that a check is likely to take, with the engine that would run it. A script is ignored.
pub(crate) fn cpu_seconds(search: &ChosenSearch<'_>, config: &BoundedConfig) -> f64 {
    let factors = if search.engine(config) == Strategy::Layered { &LAYERED } else { &EXACT };
    product(factors, &quantities(search, config))
}

fn product(factors: &Numbers, quantities: &Numbers) -> f64 {
    factors.iter().zip(quantities).map(|(factor, quantity)| factor.powf(*quantity)).product()
}

fn quantities(search: &ChosenSearch<'_>, config: &BoundedConfig) -> Numbers {
    let BoundedConfig { settings, bounds, .. } = config;
    let number = |it: u64| f64::from(u8::try_from(it).unwrap_or(u8::MAX));
    let flag = |is_set: bool| f64::from(u8::from(is_set));
    // An unbounded kind of event needs no counter in the state, so it costs about as much as a single event.
    let events = |bound: u8| if bound == ANY { 1.0 } else { (f64::from(bound) + 1.0).log2() };
    let peers = number(settings.servers.saturating_sub(1));
    let (terms, commands) = (number(bounds.max_term), f64::from(bounds.proposals));
    let is_bounded = search.network(config) == Network::Bounded;
    let has_liveness = config.recover
        || config.recover_on_any_graph
        || config.queries.iter().any(|it| it.kind == Kind::Liveness);
    [
        1.0,
        peers * peers,
        terms,
        peers * terms,
        commands,
        peers * commands,
        terms * commands,
        bounds.reads.into(),
        events(bounds.crashes),
        events(bounds.snapshots),
        events(bounds.transfers),
        bounds.changes.into(),
        flag(settings.disk == DiskMode::Queued) * terms * terms,
        flag(settings.apply == ApplyMode::Separate),
        flag(settings.stability.pre_vote),
        flag(settings.stability.check_quorum),
        flag(has_liveness),
        flag(is_bounded),
        flag(is_bounded) * number(bounds.in_flight as u64),
    ]
}

#[cfg(test)]
mod tests {
    use itertools::Itertools as _;

    use super::*;
    use crate::chosen_search::tests::with_line;

    /// The greatest ratio between an estimate and a measurement.
    const MAX_ERROR: f64 = 3.0;

    /// The arguments of `raftcheck check`, and the CPU seconds that it takes with `--strategy exact` or a bounded network.
    const EXACT_TIMES: &[(&str, f64)] = &[
        ("--servers=3 --terms=1 --commands=3", 0.8),
        ("--servers=3 --terms=2 --commands=1 --crashes=any", 6.7),
        ("--servers=3 --terms=2 --commands=2", 8.2),
        ("--servers=3 --terms=3 --commands=0 --crashes=any", 10.0),
        ("--servers=3 --terms=3 --commands=1", 23.0),
        ("--servers=3 --terms=3 --commands=2", 120.0),
        ("--servers=3 --terms=4 --commands=0", 26.0),
        ("--servers=4 --terms=2 --commands=0 --crashes=any", 8.0),
        ("--servers=4 --terms=2 --commands=1", 30.0),
        // This search was stopped, so the time is a lower bound.
        ("--servers=5 --terms=2 --commands=0", 400.0),
        ("--servers=5 --terms=1 --commands=1", 64.0),
        ("--servers=3 --terms=2 --commands=1 --crashes=any --snapshots=any", 48.0),
        ("--servers=3 --terms=1 --commands=1 --crashes=any --snapshots=any --apply=separate", 10.0),
        ("--servers=3 --terms=2 --commands=1 --reads=1 --apply=separate", 118.0),
        ("--servers=3 --terms=3 --commands=0 --reads=1 --crashes=1", 50.0),
        ("--servers=4 --terms=2 --commands=0 --reads=1 --crashes=any", 28.0),
        ("--servers=3 --terms=3 --commands=1 --transfers=1", 120.0),
        ("--servers=3 --terms=2 --commands=1 --transfers=any --crashes=any", 22.0),
        ("--servers=3 --terms=2 --commands=1 --members=1,2", 22.0),
        ("--servers=3 --terms=2 --commands=0 --members=1,2 --crashes=any", 10.0),
        ("--servers=3 --terms=2 --commands=0 --crashes=1 --disk=queued", 352.0),
        ("--servers=3 --terms=1 --commands=0 --reads=1 --crashes=1 --disk=queued", 2.0),
        (
            "--servers=3 --terms=2 --commands=0 --reads=1 --transfers=any --crashes=any --pre-vote --check-quorum",
            94.0,
        ),
        ("--servers=3 --terms=2 --commands=1 --crashes=1 --recovery=all", 60.0),
        ("--servers=3 --terms=3 --commands=1 --snapshots=1 --in-flight=2 --heartbeats=0", 2.4),
        ("--servers=3 --terms=2 --commands=1 --in-flight=4", 300.0),
    ];

    /// The same with the layered search.
    const LAYERED_TIMES: &[(&str, f64)] = &[
        ("--servers=3 --terms=3 --commands=2", 3.5),
        ("--servers=3 --terms=4 --commands=1", 5.1),
        ("--servers=3 --terms=5 --commands=0", 3.3),
        ("--servers=3 --terms=4 --commands=3", 108.0),
        ("--servers=4 --terms=4 --commands=0", 1.2),
        ("--servers=5 --terms=2 --commands=2", 1.1),
        ("--servers=5 --terms=3 --commands=1", 2.3),
        ("--servers=5 --terms=4 --commands=0", 1.9),
        ("--servers=7 --terms=2 --commands=1", 1.0),
        ("--servers=7 --terms=3 --commands=0", 0.9),
        ("--servers=3 --terms=3 --commands=1 --crashes=any --snapshots=any", 3.0),
        ("--servers=5 --terms=3 --commands=1 --crashes=any --snapshots=any", 4.5),
        ("--servers=5 --terms=2 --commands=1 --reads=1", 0.9),
        ("--servers=5 --terms=3 --commands=0 --pre-vote", 0.7),
        ("--servers=4 --terms=2 --commands=1 --members=1,2,3", 4.0),
        ("--servers=5 --terms=2 --commands=0 --crashes=any --members=1,2,3,4", 1.4),
        (
            "--servers=5 --terms=2 --commands=0 --pre-vote --check-quorum --batch=4 --crashes=any --snapshots=any",
            0.6,
        ),
        (
            "--servers=5 --terms=2 --commands=1 --pre-vote --check-quorum --batch=4 --crashes=any --snapshots=any",
            1.2,
        ),
        (
            "--servers=3 --terms=3 --commands=1 --pre-vote --check-quorum --batch=4 --crashes=any --snapshots=any",
            6.4,
        ),
        (
            "--servers=5 --terms=4 --commands=0 --pre-vote --check-quorum --batch=512 --window=8192 --crashes=any --snapshots=any",
            5.8,
        ),
        (
            "--servers=5 --terms=2 --commands=1 --pre-vote --check-quorum --batch=512 --window=8192 --crashes=any --snapshots=any --disk=queued",
            27.0,
        ),
        (
            "--servers=5 --terms=2 --commands=1 --crashes=any --snapshots=any --members=1,2,3,4",
            50.0,
        ),
    ];

    /// Fits the factors by least squares on the logarithms. A weak pull towards the old factors keeps those that the
    /// measurements leave open. A factor of at least 1 stays at least 1, so that no bound makes a search cheaper.
    fn fitted(old: &Numbers, rows: &[(Numbers, f64)]) -> Numbers {
        let mut factors = *old;
        for place in (0..old.len()).cycle().take(100_000) {
            let (pull, least) = if old[place] < 1.0 { (0.001, 0.0) } else { (0.2, 1.0) };
            let (mut slope, mut weight) = (pull * (old[place] / factors[place]).ln(), pull);
            for (quantities, seconds) in rows {
                slope += quantities[place] * (seconds / product(&factors, quantities)).ln();
                weight += quantities[place].powi(2);
            }
            factors[place] = (factors[place] * (slope / weight).exp()).max(least);
        }
        factors
    }

    fn assert_reproduces(factors: &Numbers, times: &[(&str, f64)]) {
        // A measurement has crashes only if it says so.
        let quantities = |line: &str| {
            let crashes = if line.contains("--crashes") { "" } else { " --crashes=0" };
            with_line(&format!("{line}{crashes}"), |search, chosen| quantities(search, &chosen[0]))
        };
        let rows = times.iter().map(|&(line, seconds)| (quantities(line), seconds)).collect_vec();
        for ((line, _), (quantities, seconds)) in times.iter().zip(&rows) {
            let estimate = product(factors, quantities);
            assert!(
                (seconds / MAX_ERROR..=seconds * MAX_ERROR).contains(&estimate),
                "{line} takes {seconds} s, not {estimate:.1} s. These factors fit best: [{}]",
                fitted(factors, &rows)
                    .map(|it| if it < 0.1 { format!("{it:.2e}") } else { format!("{it:.2}") })
                    .join(", ")
            );
        }
    }

    #[test]
    fn the_estimates_of_the_exact_search_are_near_its_measured_times() {
        assert_reproduces(&EXACT, EXACT_TIMES);
    }

    #[test]
    fn the_estimates_of_the_layered_search_are_near_its_measured_times() {
        assert_reproduces(&LAYERED, LAYERED_TIMES);
    }
}
