//! Another order for the steps of a run. In a random run, a server of an old term soon hears of the new one. Steps that do not
//! depend on each other can happen in any order, though, and a search that sorts them must not confuse the results.

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::cluster::Cluster;
use raft_trace::Action;
use rustc_hash::FxHashMap;

use super::cases::Case;

/// Returns a run over any network in which each server takes the same steps. It begins with the causal past of a random step,
/// and goes on with that of another. The first `fixed` steps stay in their places.
pub(super) fn reordered(case: &Case, run: &[Action], fixed: usize, rng: &mut Rng) -> Vec<Action> {
    let (settings, protocol) = (&case.config.settings, &*case.protocol());
    let run = run.iter().filter(|it| it.server().is_some()).collect_vec();
    let mut servers = Cluster::boot(settings, protocol).servers;
    let (mut latest, mut senders, mut causes) =
        (FxHashMap::default(), FxHashMap::default(), Vec::new());
    for (step, action) in run.iter().enumerate() {
        let sender = if let Action::Deliver(it) = action { Some(senders[it]) } else { None };
        causes.push([latest.insert(action.server(), step), sender]);
        let server = servers.iter_mut().find(|it| Some(it.id) == action.server()).unwrap();
        for envelope in server.run(settings, protocol, action).unwrap().sent {
            senders.entry(envelope).or_insert(step);
        }
    }
    let (mut targets, mut order) = ((0..run.len()).collect_vec(), Vec::new());
    rng.shuffle(&mut targets[fixed..]);
    for target in targets {
        add_with_causes(target, &causes, &mut order);
    }
    let mut actions = Vec::new();
    for (place, step) in order.iter().enumerate() {
        // The network keeps a copy of each message that arrives again.
        if let Action::Deliver(it) = run[*step]
            && order[place + 1..].iter().any(|later| run[*later] == run[*step])
        {
            actions.push(Action::Duplicate(it.clone()));
        }
        actions.push(run[*step].clone());
    }
    actions
}

fn add_with_causes(step: usize, causes: &[[Option<usize>; 2]], order: &mut Vec<usize>) {
    if !order.contains(&step) {
        causes[step].into_iter().flatten().for_each(|it| add_with_causes(it, causes, order));
        order.push(step);
    }
}
