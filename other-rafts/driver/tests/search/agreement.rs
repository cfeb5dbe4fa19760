//! Raft-core gives the same results from outside as in the checker's own cluster.

use std::collections::BTreeSet;
use std::path::Path;

use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::over_any_network;
use raft_cli::cargo::{cargo, executable};
use raft_core::{NodeId, Paper};
use raft_driver::{
    Bounds, CHECKED, Control, Driver, Members, Options, Pipe, Property, PropertySet, RaftCore,
    Recovery, Report, check_with,
};
use raft_explore::any_network;
use raft_testing::{by_tier, repository};
use raft_trace::{ApplyMode, DiskMode};
use raft_view::verdict::Network;

/// Small clusters with each feature: the number of servers, settings, and bounds.
const CLUSTERS: [(u64, &str, &str); 7] = [
    (3, "", "max_term = 2\nproposals = 0\ncrashes = \"any\""),
    (3, "", "max_term = 1\nproposals = 1\ncrashes = \"any\""),
    (2, "", "max_term = 2\nproposals = 1\ncrashes = \"any\"\nsnapshots = \"any\""),
    (2, "", "max_term = 2\nproposals = 0\nreads = 1\ncrashes = \"any\""),
    // No proposal: one that a leader refuses uses up the budget only in the checker's own cluster.
    (2, "", "max_term = 3\nproposals = 0\ntransfers = \"any\""),
    (2, "stability = { pre_vote = true, check_quorum = true }", "max_term = 2\nproposals = 0"),
    (3, "", "max_term = 1\nproposals = 0\nchanges = 1\nmembers = [{ voters = [1, 2] }]"),
];

/// Returns the configurations of [`CLUSTERS`]. Those of three servers are only in the full sweep.
fn clusters() -> impl Iterator<Item = BoundedConfig> {
    let chosen = CLUSTERS.into_iter().filter(|(servers, ..)| *servers <= by_tier([2, 2, 3]));
    chosen.take(raft_testing::by_tier([1, CLUSTERS.len()])).map(config)
}

/// Returns a cluster with the limits of `replication-3`, which the example `raft_core` has.
fn config((servers, settings, bounds): (u64, &str, &str)) -> BoundedConfig {
    let text = format!(
        "tier = \"deep\"\nabout = \"A test.\"\nleaves-out = \"Much.\"\nservers = {servers}\nbatch = 1\nwindow = 1\n\
         disk = \"atomic\"\napply = \"at-once\"\nnetwork = \"any\"\n{settings}\n[bounds]\nheartbeats = 0\nin_flight = 2\n{bounds}"
    );
    let mut config = BoundedConfig::parse(Path::new("small.toml"), &text).unwrap();
    if !bounds.contains("crashes") {
        config.bounds.crashes = 0;
    }
    config.settings.limits =
        Catalog::embedded().unwrap().find("replication-3").unwrap().settings.limits;
    config
}

fn bounds(config: &BoundedConfig) -> Bounds {
    let BoundedConfig { settings, bounds, .. } = config;
    let ids = |ids: &BTreeSet<NodeId>| ids.iter().map(|id| id.0).collect();
    Bounds {
        servers: settings.servers,
        terms: bounds.max_term,
        commands: bounds.proposals,
        crashes: bounds.crashes,
        snapshots: bounds.snapshots,
        reads: bounds.reads,
        transfers: bounds.transfers,
        changes: bounds.changes,
        members: bounds
            .members
            .iter()
            .map(|it| Members { voters: ids(&it.voters), learners: ids(&it.learners) })
            .collect(),
        check_quorum: settings.stability.check_quorum || settings.stability.pre_vote,
        failing_calls: false,
        recovery: if config.recover { Recovery::All } else { Recovery::None },
    }
}

fn check(driver: &dyn Driver, bounds: &Bounds, options: &Options) -> Report {
    check_with(driver, bounds, options, &Control::default()).unwrap()
}

/// Checks that a driver reaches as many tuples of servers, budgets and history as the checker's own cluster.
fn reaches_the_same(driver: &dyn Driver, config: &BoundedConfig) {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, Paper);
    let own =
        over_any_network(cluster, any_network::Options::default(), &Control::default()).outcome;
    // The two remember a released vote from different steps on.
    let except = PropertySet::from_iter([Property::VoteOnce]);
    let report =
        check(driver, &bounds(config), &Options { postpone: false, except, ..Options::default() });
    assert!(report.holds(), "{report}");
    assert_eq!(report.summary.server_tuples, Some(own.kept.tuples), "{:?}", config.bounds);
}

/// Returns the example `raft_core` as a driver. After `cargo test`, cargo finds it up to date.
fn pipe(mutant: &str) -> Pipe {
    let mut build = cargo();
    build.args(["build", "--locked", "--example=raft_core"]).current_dir(repository(""));
    let program = executable(&mut build, "raft_core").unwrap();
    Pipe::new(&format!("{} {mutant}", raft_cli::options::shell_word(program.to_str().unwrap())))
}

#[test]
fn the_library_reaches_the_states_of_the_checkers_own_cluster() {
    for config in clusters() {
        reaches_the_same(&RaftCore::new(&config.settings, Paper), &config);
    }
}

#[test]
fn the_pipe_reaches_the_states_of_the_checkers_own_cluster() {
    reaches_the_same(&pipe(""), &config(CLUSTERS[by_tier([3, 3, 0])]));
}

#[test]
fn a_mutant_behind_the_pipe_breaks_what_it_breaks_in_the_checkers_own_cluster() {
    // With more threads, the first violation depends on their order.
    let report =
        check(&pipe("EL-04"), &Bounds::default(), &Options { threads: 1, ..Options::default() });
    assert_eq!(report.summary.property, Some(Property::LeaderCompleteness), "{report}");
}

#[test]
fn postponed_steps_lose_no_step_of_a_server_and_no_witness() {
    for config in clusters() {
        let raft = RaftCore::new(&config.settings, Paper);
        let [all, postponed] = [false, true].map(|postpone| {
            check(&raft, &bounds(&config), &Options { postpone, ..Options::default() })
        });
        assert_eq!(postponed.views, all.views, "{:?}", config.bounds);
        assert_eq!(postponed.summary.properties_tested, all.summary.properties_tested);
        assert!(postponed.summary.distinct_states < all.summary.distinct_states);
    }
}

#[test]
fn raft_core_recovers_from_every_state_with_every_feature() {
    for config in clusters().skip(1) {
        let bounds = Bounds { recovery: Recovery::All, ..bounds(&config) };
        let report = raft_driver::check(&RaftCore::new(&config.settings, Paper), &bounds);
        assert!(
            report.holds() && report.summary.properties_tested.contains(&Property::CanRecover),
            "{report}"
        );
    }
}

/// Returns the first configuration that should expose a mutant, if the baseline has it and a driver can have it.
fn config_of(mutant: &Mutant) -> Option<BoundedConfig> {
    let baseline = include_str!("../../../../specs/baseline.toml");
    let fits = |BoundedConfig { name, settings, script, .. }: &BoundedConfig| {
        (settings.disk, settings.apply, settings.spares) == (DiskMode::Atomic, ApplyMode::AtOnce, 0)
            && script.is_empty()
            && baseline.contains(&format!("name = \"{name}\""))
    };
    Catalog::embedded().unwrap().find(mutant.configs.first()?).ok().filter(fits)
}

#[test]
#[ignore = "nightly: 58 mutants"]
fn mutants_break_the_properties_that_the_registry_names() {
    let mut killed = 0;
    for mutant in mutants::all().into_iter().step_by(by_tier([4, 4, 1])) {
        let Some((config, mut named)) =
            config_of(&mutant).zip(mutant.breaks.filter(|it| CHECKED.contains(it)))
        else {
            continue;
        };
        let mut bounds = bounds(&config);
        match mutant.id.as_str() {
            // Three break rules of raft-core that other Rafts need not have: next_index stays above match_index, and a
            // leader that transfers leadership first brings its target up to date, and takes no proposal. SN-04
            // needs the nightly tier in the checker's own cluster as well. LV-01 resets a timer too often, and the fair
            // schedule fires the timers of a driver itself.
            "RE-08" | "P-13" | "P-13b" | "SN-04" | "LV-01" => continue,
            // From outside, a transfer that never ends shows when the others have to recover without its target.
            "LV-14" => {
                (bounds.servers, bounds.commands, bounds.recovery) = (3, 0, Recovery::All);
                named = Property::CanRecover;
            }
            // A view may have a commit index below its snapshot.
            "SN-07" => named = Property::SnapshotIsPrefix,
            // From outside, only a command shows what a snapshot contains.
            "AT-11" => (bounds.terms, bounds.commands) = (1, 1),
            _ if named == Property::TransferEnds => bounds.recovery = Recovery::Sample,
            _ => {}
        }
        let except = PropertySet::all().without(PropertySet::from_iter([named]));
        let report = check(
            &RaftCore::new(&config.settings, mutant.clone()),
            &bounds,
            &Options { except, ..Options::default() },
        );
        assert_eq!(report.summary.property, Some(named), "{}: {report}", mutant.id);
        if mutant.id == "RE-07" {
            assert!(report.to_string().contains("The match index of n"), "{report}");
        }
        killed += 1;
    }
    assert_eq!(killed, by_tier([16, 16, 58]), "mutants that were tried");
}

#[test]
#[ignore = "nightly: searches of three servers to their end"]
fn negative_controls_survive() {
    let config = config(CLUSTERS[0]);
    let controls = mutants::all().into_iter().filter(|mutant| mutant.id.starts_with("NC-EL"));
    let holds = |mutant| {
        raft_driver::check(&RaftCore::new(&config.settings, mutant), &bounds(&config)).holds()
    };
    assert_eq!(controls.map(holds).collect::<Vec<_>>(), [true, true]);
}
