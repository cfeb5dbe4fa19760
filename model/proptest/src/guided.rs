//! Guided runs, which go on from rare states as `raftcheck check --strategy simulation` does. They reach much further than
//! runs from the start. But they are no fair sample, so they count for no demand.

use std::sync::Arc;

use raft_checker::config::{BoundedConfig, Network};
use raft_checker::runs::generator::settings;
use raft_checker::runs::lenient::{LenientRun, Test};
use raft_checker::runs::scope::Scope;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::find_failure;
use raft_view::bounds::ANY;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;

use crate::tally::mark;

/// Takes about this many steps within the scope of a configuration, and returns a run that fails the test.
pub(crate) fn failure_within<'a>(
    (config, scope): (&BoundedConfig, &Scope),
    (test, protocol): (Test<'a>, &SharedProtocol),
    seed: u64,
    steps: u64,
) -> Option<LenientRun<'a>> {
    let mut config = BoundedConfig { bounds: scope.bounds.clone(), ..config.clone() };
    config.queries = test.invariants.to_vec();
    let skipped = if test.checks_built_in { PropertySet::default() } else { PropertySet::all() };
    let system = BoundedCluster::running(config, Network::Bounded, Arc::clone(protocol));
    let system = system.without_futures().skipping(skipped).with_its_queries();
    let actions = find_failure(&system, test, seed, steps)?;
    Some(test.run_actions(&scope.settings, &actions))
}

/// The same for a cluster of this size, with random settings and wide bounds.
pub(crate) fn failure_of_servers<'a>(
    servers: u64,
    test: (Test<'a>, &SharedProtocol),
    seed: u64,
    steps: u64,
) -> Option<LenientRun<'a>> {
    /// The number of settings that share the steps.
    const SETTINGS: u64 = 4;
    (0..SETTINGS).map(|it| mark((seed, it))).find_map(|seed| {
        let mut config = BoundedConfig::named("guided");
        config.settings = settings(servers, 0, u16::try_from(seed >> 48).unwrap_or_default());
        let bounds = &mut config.bounds;
        (bounds.max_term, bounds.proposals, bounds.reads) = (6, 4, 4);
        (bounds.snapshots, bounds.transfers) = (ANY, ANY);
        let (settings, bounds) = (config.settings.clone(), config.bounds.clone());
        let scope = Scope { settings, bounds, script: Vec::new() }.over_any_network();
        failure_within((&config, &scope), test, seed, steps / SETTINGS)
    })
}
