//! One run, from the bootstrap to the last check.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use serde::Serialize;

use crate::cluster::Cluster;
use crate::environment::programs::Programs;
use crate::feature::{Feature, Features};
use crate::plan::Plan;
use crate::procedures;
use crate::violation::{Checked, Property, Stop};

/// The result of a run.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// Its input.
    #[serde(flatten)]
    pub plan: Plan,
    /// The number of rounds that were completed.
    pub rounds: usize,
    /// The number of acknowledged writes.
    pub writes: u64,
    /// How often each feature had its [effect](Feature::effect).
    pub effects: BTreeMap<Feature, u64>,
    /// The wall time, in seconds.
    pub seconds: u64,
    /// Why it has ended early, if it has.
    pub stop: Option<Stop>,
    /// The procedure and the faults of its last round.
    pub last_round: Features,
}

/// Runs a plan, until its end or until it `is_cancelled`. The timeline, the histories, and the servers' logs and data go
/// into `directory`, which has to be absolute and empty.
pub fn run(
    plan: Plan,
    programs: &Arc<Programs>,
    directory: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> Report {
    let (began, cluster) =
        (Instant::now(), Cluster::new(&plan, programs.clone(), directory, is_cancelled));
    let (effects, last_round) = Default::default();
    let mut report =
        Report { plan, rounds: 0, writes: 0, effects, seconds: 0, stop: None, last_round };
    let mut cluster = match cluster {
        Ok(cluster) => cluster,
        Err(error) => return Report { stop: Some(error.into()), ..report },
    };
    let played = play(&mut cluster, &report.plan, &mut report.rounds);
    cluster.shared.journal.note(format_args!("the run ends: {played:?}"));
    cluster.disable_all();
    Report {
        stop: played.and(cluster.stop_clients()).and(cluster.shared.journal.check()).err(),
        writes: cluster.shared.writes.load(Ordering::Relaxed),
        effects: cluster.shared.journal.effects(),
        seconds: began.elapsed().as_secs(),
        last_round: cluster.suspects,
        ..report
    }
}

fn play(cluster: &mut Cluster, plan: &Plan, completed: &mut usize) -> Checked {
    let rounds = plan.rounds(&mut cluster.random);
    procedures::bootstrap(cluster)?;
    for round in rounds {
        cluster.suspects = round.into_iter().collect();
        if let Some(feature) = round {
            cluster.shared.journal.note(format_args!("round {}: {feature}", *completed + 1));
            procedures::play(cluster, feature)?;
        } else {
            cluster.await_writes(100)?;
            cluster.settle()?;
        }
        *completed += 1;
    }
    cluster.shared.journal.note("the final checks begin");
    if cluster.has(Feature::TwoVersions) {
        procedures::finish_upgrade(cluster)?;
    }
    cluster.stop_clients()?;
    cluster.await_equal_states()?;
    // What is left after this was on the disks.
    cluster.disable_all();
    cluster.enable_all();
    cluster.converge()?;
    let at = cluster.any_server();
    cluster.read_state(at, u64::MAX, Property::NothingLost)?;
    cluster.await_equal_states()
}
