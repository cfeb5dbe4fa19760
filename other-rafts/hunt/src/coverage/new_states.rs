//! State coverage: decides whether a run has reached a new cluster state, and keeps one seed for each.
//!
//! A state's *signature* hashes the roles and logs. It replaces terms by their ranks and ignores server ids, so
//! symmetric states are equal. Seeds that were rarely chosen are preferred.

use std::collections::BTreeMap;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_driver::{Role, View};
use raft_view::obligations::whole_log::configurations;
use rustc_hash::FxHashMap;

use crate::cluster::Cluster;
use crate::fuzz_target::hash;
use crate::safety_oracle::ghost_state::{Tenure, log};

/// A seed may be at most `MAX_STEPS` steps and `MAX_DEPTH` levels of [`depth`] beyond the corpus's first cluster.
const MAX_STEPS: usize = 150;
const MAX_DEPTH: usize = 10;

struct Seed {
    cluster: Cluster,
    signature: u64,
    chosen: u32,
}

pub(crate) struct StateCorpus {
    first: Cluster,
    /// The maximum number of seeds per `depth`. At the limit, a new seed evicts a frequently chosen seed.
    capacity: usize,
    by_depth: BTreeMap<usize, Vec<Seed>>,
    /// For each signature, the depth and index of its seed in `by_depth`.
    places: FxHashMap<u64, (usize, usize)>,
}

impl StateCorpus {
    pub(crate) fn new(first: Cluster, capacity: usize) -> StateCorpus {
        let (capacity, by_depth) = ((capacity / MAX_DEPTH).max(1), BTreeMap::new());
        StateCorpus { first, capacity, by_depth, places: FxHashMap::default() }
    }

    /// Chooses the next run's seed: usually a rarely chosen seed at a uniformly random `depth`, sometimes the first cluster.
    pub(crate) fn choose(&mut self, rng: &mut Rng) -> Cluster {
        let depths = self.by_depth.len();
        let level = (depths > 0 && rng.u8(..100) >= 3).then(|| rng.usize(..depths));
        let Some(all) = level.and_then(|level| self.by_depth.values_mut().nth(level)) else {
            return self.first.clone();
        };
        let some = [(); 3].map(|()| rng.usize(..all.len()));
        let place = some.into_iter().min_by_key(|it| all[*it].chosen).unwrap_or_default();
        all[place].chosen += 1;
        all[place].cluster.clone()
    }

    pub(crate) fn max_steps(&self) -> usize {
        self.first.steps + MAX_STEPS
    }

    pub(crate) fn first(&self) -> &Cluster {
        &self.first
    }

    /// Adds a cluster to the corpus if its signature is new and it is within the limits. Returns whether it was added.
    pub(crate) fn keep(&mut self, cluster: &Cluster, rng: &mut Rng) -> bool {
        let depth = depth(cluster);
        if depth > self::depth(&self.first) + MAX_DEPTH || cluster.steps > self.max_steps() {
            return false;
        }
        let signature = signature(cluster);
        if let Some((depth, place)) = self.places.get(&signature) {
            // Sometimes replace the seed: another route to the same state leaves different messages in flight.
            let known = self.by_depth.get_mut(depth).map(|all| &mut all[*place].cluster);
            if let Some(known) =
                known.filter(|it| cluster.steps <= it.steps + 4 && rng.u8(..5) == 0)
            {
                *known = cluster.clone();
            }
            return false;
        }
        let all = self.by_depth.entry(depth).or_default();
        let kept = Seed { cluster: cluster.clone(), signature, chosen: 0 };
        let mut place = all.len();
        if place < self.capacity {
            all.push(kept);
        } else {
            let some = [(); 3].map(|()| rng.usize(..all.len()));
            place = some.into_iter().max_by_key(|it| all[*it].chosen).unwrap_or_default();
            self.places.remove(&std::mem::replace(&mut all[place], kept).signature);
        }
        self.places.insert(signature, (depth, place));
        true
    }
}

/// Measures the progress of a run: the number of leaders, plus the entries other than no-ops that they appended.
fn depth(cluster: &Cluster) -> usize {
    let asked = |tenure: &Tenure| {
        let own = tenure.log.iter().filter(|entry| entry.term == tenure.term);
        own.filter(|entry| entry.payload != raft_core::Payload::Noop).count()
    };
    cluster.ghost.tenures.iter().map(|tenure| 1 + asked(tenure)).sum()
}

fn signature(cluster: &Cluster) -> u64 {
    let ghost = &cluster.ghost;
    let terms = ghost
        .servers
        .iter()
        .flat_map(|it| log(it).iter().map(|entry| entry.term).chain(it.leads()));
    let terms = terms.sorted_unstable().dedup().collect_vec();
    let rank = |term| terms.partition_point(|it| *it <= term);
    let signature = |(server, shown): (&std::sync::Arc<raft_view::View<'static>>, &View)| {
        let entries = log(server).iter().map(|entry| rank(entry.term)).collect_vec();
        let members = configurations(log(server))
            .map(|it| (it.voters.len(), it.old_voters.len(), it.is_voter(server.id)))
            .collect_vec();
        let leads = shown.role == Role::Leader;
        let has_led =
            ghost.tenures.iter().filter(|tenure| tenure.leader == server.id).count().min(2);
        let commit = if leads { shown.commit } else { 0 };
        // If the driver hides its log, the applied index is the only sign of progress.
        let applied = if entries.is_empty() { shown.applied } else { 0 };
        let (term, snapshot) = (rank(server.term), shown.snapshot.index);
        hash(&(leads, term, snapshot, entries, members, commit, applied, has_led))
    };
    let servers = ghost.servers.iter().zip(cluster.ids().map(|id| &**cluster.view(id)));
    hash(&(servers.map(signature).sorted_unstable().collect_vec(), ghost.decided()))
}
