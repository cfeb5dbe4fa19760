//! Shows the consequence of a wrong step: searches one cluster for a run that breaks Figure 3 or harms a client.
//!
//! The other searches stop at the first violated property, which is usually an auxiliary invariant that fails long before
//! users would notice. This one takes such a violation as a stage on its way. Its limits are counts and it uses one thread, so its
//! result is reproducible.

use std::collections::HashMap;
use std::sync::Arc;

use raft_core::Paper;
use raft_explore::control::Control;
use raft_steps::{Failure, Fault};
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::properties::PropertySet;
use raft_view::protocol::{Protocol, SharedProtocol};
use raft_view::verdict::Network;

use super::likeness::Likeness;
use super::mutants::Mutant;
use super::symptoms::{self, Symptom};
use crate::check::trace;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::server::Server;
use crate::cluster::{Cluster, InFlight};
use crate::config::BoundedConfig;
use crate::node_properties::property_checks::{check_graphs, check_stability, sample_recovery};
use crate::node_properties::recovers_on_any_graph;
use crate::runs::cause::fault_of;
use crate::search::bounded_cluster::BoundedCluster;
pub use crate::search::simulation::stages::Harm;
use crate::search::simulation::stages::{Bug, StagedSearch};

/// A run from empty disks in which a bug does harm.
#[derive(Clone, Debug)]
pub struct Damage {
    /// The kind of harm.
    pub harm: Harm,
    /// The run. Its settings leave out the lesser violations on the way, so that a replay ends at the harm.
    pub trace: ClusterTrace,
    /// The harm, if no property describes it.
    pub symptom: Option<Symptom>,
}

impl Damage {
    /// Returns whether this is the harm that a fault suggests, or a worse one.
    pub fn is_expected_of(&self, fault: Fault) -> bool {
        self.harm <= expected_harm(fault)
    }
}

/// Searches a cluster, over any network, for the harm of the bug that makes a step wrong. The servers run the mutant if given,
/// and raft-core otherwise. `attempt` counts the searches for this step: it is the seed, and later ones take more steps.
pub fn search(
    wrong: &Failure,
    mutant: Option<&Mutant>,
    config: &BoundedConfig,
    attempt: u64,
    control: &Control,
) -> Option<Damage> {
    let shared = mutant.map_or(Arc::new(Paper) as SharedProtocol, |it| Arc::new(it.clone()));
    let config = BoundedConfig { bounds: config.bounds.for_any_network(), ..config.clone() };
    let system =
        BoundedCluster::running(config.clone(), Network::Bounded, shared).without_futures();
    let mut bug = KnownBug {
        settings: &config.settings,
        protocol: protocol(mutant),
        fault: wrong.fault,
        likeness: Likeness::to(&wrong.case),
        wrong_steps: HashMap::new(),
        stalls: HashMap::new(),
    };
    let (harm, actions) =
        StagedSearch::new(&system, &mut bug, 1 + attempt / 8, control).run(attempt)?;
    let about = format!("the harm of a step that violates {}", wrong.fault.name());
    Some(bug.damage(harm, trace(&config, actions, &about)))
}

/// Returns the mutant if given, and unmodified raft-core otherwise.
pub fn protocol(mutant: Option<&Mutant>) -> &(dyn Protocol + Sync) {
    mutant.map_or(&Paper, |mutant| mutant)
}

fn expected_harm(fault: Fault) -> Harm {
    if let Fault::Stalls(..) = fault { Harm::Stall } else { Harm::Unsafe }
}

/// A bug of which one wrong step is known. Runs repeat their steps and states, so it remembers its answers by fingerprint.
struct KnownBug<'a> {
    settings: &'a Settings,
    protocol: &'a dyn Protocol,
    fault: Fault,
    likeness: Likeness,
    wrong_steps: HashMap<u64, bool>,
    stalls: HashMap<u64, bool>,
}

impl Bug for KnownBug<'_> {
    fn likeness(&self, servers: &mut dyn Iterator<Item = &Server>) -> u32 {
        self.likeness.of(servers)
    }

    fn is_wrong(&mut self, server: &Server, action: &Action) -> bool {
        let judge = || fault_of(server, self.settings, self.protocol, action).is_some();
        *self.wrong_steps.entry(fingerprint((server, action))).or_insert_with(judge)
    }

    fn stalls(&mut self, cluster: &Cluster) -> bool {
        self.is_stuck(cluster) || symptoms::find(self.settings, self.protocol, cluster).is_some()
    }

    fn expected_harm(&self) -> Harm {
        expected_harm(self.fault)
    }
}

impl KnownBug<'_> {
    /// Returns whether a liveness property is violated if the messages in flight are lost. They would multiply the fair runs.
    fn is_stuck(&mut self, cluster: &Cluster) -> bool {
        let (settings, protocol) = (self.settings, self.protocol);
        *self.stalls.entry(fingerprint(&cluster.servers)).or_insert_with(|| {
            let quiet = &Cluster { network: InFlight::default(), ..cluster.clone() };
            let fails = |(broken, _): (PropertySet, _)| !broken.is_empty();
            fails(check_stability(settings, protocol, quiet))
                || fails(sample_recovery(settings, protocol, quiet))
                || recovers_on_any_graph::is_claimed(settings)
                    && fails(check_graphs(settings, protocol, quiet))
        })
    }

    /// Completes a run that the search has found: a stall needs the steps that show it.
    fn damage(&mut self, harm: Harm, mut trace: ClusterTrace) -> Damage {
        let (mut cluster, mut broken) =
            (Cluster::boot(self.settings, self.protocol), PropertySet::default());
        for action in &trace.actions {
            broken.extend(
                cluster.act(self.settings, self.protocol, action).map_or_default(|it| it.broken),
            );
        }
        trace.settings.except = broken.iter().filter(|it| Harm::of(*it) > harm).collect();
        let mut symptom = None;
        if Harm::worst(broken) != Some(harm) {
            if self.is_stuck(&cluster) {
                trace.actions.extend(cluster.in_flight().cloned().map(Action::Drop));
            } else {
                symptom = symptoms::find(self.settings, self.protocol, &cluster);
                trace.actions.extend(symptom.iter().flat_map(|it| it.steps.clone()));
            }
        }
        Damage { harm, trace, symptom }
    }
}
