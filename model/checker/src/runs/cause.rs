//! Finds the steps of a failing run that violate an obligation, and the one among them that has caused the failure.

use std::collections::BTreeSet;

use raft_core::NodeId;
use raft_steps::Fault;
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::notation::describe_action;
use raft_view::properties::PropertySet;
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::Server;
use crate::cluster::unfolded_server::UnfoldedServer;
use crate::node_properties::property_checks::check_cluster;

/// The wrong steps of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// All of them, counted from 0.
    pub wrong_steps: Vec<usize>,
    step: Step,
    fault: Fault,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Taken(usize),
    /// A timer after the last step. A fair run omits a timer that changes nothing, so it has no number.
    Idle(Action),
}

impl Cause {
    /// Returns the cause of the failure at the end of a run, if a step is wrong.
    ///
    /// The cause is the last wrong step before the cluster was damaged for good: an invariant is broken from there to the end.
    /// The damage of an earlier step has been repaired, and a later step only acts on a damaged cluster.
    pub fn of(trace: &ClusterTrace, protocol: &dyn Protocol) -> Option<Cause> {
        // The obligations are those of Raft itself.
        trace.settings.variant.eq(&raft_core::Variant::default()).then_some(())?;
        let settings = &trace.settings;
        let (mut cluster, mut faults) = (Cluster::boot(settings, protocol), Vec::new());
        let (mut ill_formed, mut damaged_since) = (BTreeSet::new(), None);
        for (place, action) in trace.actions.iter().enumerate() {
            if let Some(server) = action.server().and_then(|id| cluster.server(id)) {
                let fault = fault_of(server, settings, protocol, action);
                // A server stays ill-formed in the steps after the one that is to blame.
                let is_inherited = match fault {
                    Some(Fault::IllFormed(_)) => !ill_formed.insert(server.id),
                    Some(_) => ill_formed.contains(&server.id),
                    None => ill_formed.remove(&server.id),
                };
                faults.extend(fault.filter(|_| !is_inherited).map(|it| (place, it)));
            }
            cluster.act(settings, protocol, action).ok()?;
            damaged_since =
                damaged_since.or(Some(place)).filter(|_| !broken_in(&cluster).is_empty());
        }
        let in_time = faults.iter().rfind(|it| damaged_since.is_none_or(|since| it.0 <= since));
        let (step, fault) = match in_time.or(faults.first()) {
            Some(&(place, fault)) => (Step::Taken(place), fault),
            None => wrong_timer(&cluster, settings, protocol)?,
        };
        Some(Cause { wrong_steps: faults.into_iter().map(|it| it.0).collect(), step, fault })
    }

    /// Names the wrong step of a run that violates no property, if it is among those taken.
    pub fn sentence_without_failure(&self) -> Option<String> {
        let Step::Taken(place) = self.step else { return None };
        Some(format!("Step {} violates {}: {}.", place + 1, self.fault.name(), self.fault.wrong()))
    }

    /// Names the step and what it does wrong, and then the other wrong steps.
    pub fn sentences(&self) -> String {
        let (name, wrong) = (self.fault.name(), self.fault.wrong());
        let place = match &self.step {
            Step::Taken(place) => *place,
            Step::Idle(timer) => {
                let timer = describe_action(timer);
                return format!(
                    "The cause is step \"{timer}\", which violates {name} from then on: {wrong}."
                );
            }
        };
        let others =
            self.wrong_steps.iter().filter(|it| **it != place).map(|it| (it + 1).to_string());
        let others = match others.collect::<Vec<_>>().as_slice() {
            [] => String::new(),
            [only] => format!(" Step {only} is wrong too."),
            all => format!(" Steps {} are wrong too.", all.join(", ")),
        };
        format!("The cause is step {}, which violates {name}: {wrong}.{others}", place + 1)
    }
}

/// Returns the obligation that a server violates in an action, if any.
pub(crate) fn fault_of(
    server: &Server,
    settings: &Settings,
    protocol: &dyn Protocol,
    action: &Action,
) -> Option<Fault> {
    let cases = server.cases(settings, protocol, action);
    cases
        .iter()
        .find_map(|it| it.judge(protocol).err().or_else(|| it.judge_progress(protocol).err()))
}

/// Returns the invariants of the whole cluster that a state breaks, also those in `except`.
fn broken_in(cluster: &Cluster) -> PropertySet {
    let servers: Vec<UnfoldedServer> = cluster.servers.iter().map(UnfoldedServer::of).collect();
    check_cluster(&Vec::from_iter(&servers), &cluster.history).0
}

fn wrong_timer(
    cluster: &Cluster,
    settings: &Settings,
    protocol: &dyn Protocol,
) -> Option<(Step, Fault)> {
    let timers = |server: NodeId| {
        [
            Action::EndTransfer { server },
            Action::CheckQuorum { server },
            Action::Heartbeat { server },
            Action::ElectionTimeout { server },
        ]
    };
    cluster.servers.iter().find_map(|server| {
        timers(server.id).into_iter().find_map(|timer| {
            let fault = fault_of(server, settings, protocol, &timer)?;
            Some((Step::Idle(timer), fault))
        })
    })
}
