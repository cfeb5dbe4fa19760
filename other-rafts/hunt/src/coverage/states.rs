//! The clusters from which long runs go on: one for each *shape* that a run has reached.
//!
//! A shape has the roles and the logs, with terms as ranks, and without the numbers of the servers. Runs begin more
//! often at shapes that were seldom chosen, so rare ones are not lost among the usual ones.

use std::collections::BTreeMap;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_driver::{Role, View};
use raft_view::obligations::whole_log::configurations;
use rustc_hash::FxHashMap;

use crate::cluster::Cluster;
use crate::safety_oracle::ledger::{Reign, log};
use crate::target::path::hash;

/// The most steps and the greatest [`depth`] of a cluster that is kept, beyond those of the first one.
const MOST_STEPS: usize = 150;
const DEEPEST: usize = 10;

struct Kept {
    cluster: Cluster,
    shape: u64,
    chosen: u32,
}

pub(crate) struct Shapes {
    first: Cluster,
    /// The most clusters of one depth. Then a new one takes the place of one that was chosen often.
    room: usize,
    by_depth: BTreeMap<usize, Vec<Kept>>,
    /// The depth of each shape that is kept, and its place there.
    places: FxHashMap<u64, (usize, usize)>,
}

impl Shapes {
    /// Returns shapes that begin with one cluster, and have room for so many.
    pub(crate) fn new(first: Cluster, room: usize) -> Shapes {
        let (room, by_depth) = ((room / DEEPEST).max(1), BTreeMap::new());
        Shapes { first, room, by_depth, places: FxHashMap::default() }
    }

    /// Returns the cluster from which the next run goes on. Each depth is as likely as any other.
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

    /// Returns the most steps of a cluster that is kept.
    pub(crate) fn longest(&self) -> usize {
        self.first.steps + MOST_STEPS
    }

    pub(crate) fn first(&self) -> &Cluster {
        &self.first
    }

    /// Keeps a cluster if its shape is new, and returns whether it is.
    pub(crate) fn keep(&mut self, cluster: &Cluster, rng: &mut Rng) -> bool {
        let depth = depth(cluster);
        if depth > self::depth(&self.first) + DEEPEST || cluster.steps > self.longest() {
            return false;
        }
        let shape = shape(cluster);
        if let Some((depth, place)) = self.places.get(&shape) {
            // Another way to a shape has left other messages behind.
            let known = self.by_depth.get_mut(depth).map(|all| &mut all[*place].cluster);
            if let Some(known) =
                known.filter(|it| cluster.steps <= it.steps + 4 && rng.u8(..5) == 0)
            {
                *known = cluster.clone();
            }
            return false;
        }
        let all = self.by_depth.entry(depth).or_default();
        let kept = Kept { cluster: cluster.clone(), shape, chosen: 0 };
        let mut place = all.len();
        if place < self.room {
            all.push(kept);
        } else {
            let some = [(); 3].map(|()| rng.usize(..all.len()));
            place = some.into_iter().max_by_key(|it| all[*it].chosen).unwrap_or_default();
            self.places.remove(&std::mem::replace(&mut all[place], kept).shape);
        }
        self.places.insert(shape, (depth, place));
        true
    }
}

/// Returns how much has happened: the number of leaders, and of the entries that they were asked for.
fn depth(cluster: &Cluster) -> usize {
    let asked = |reign: &Reign| {
        let own = reign.log.iter().filter(|entry| entry.term == reign.term);
        own.filter(|entry| entry.payload != raft_core::Payload::Noop).count()
    };
    cluster.ledger.reigns.iter().map(|reign| 1 + asked(reign)).sum()
}

fn shape(cluster: &Cluster) -> u64 {
    let ledger = &cluster.ledger;
    let terms = ledger
        .servers
        .iter()
        .flat_map(|it| log(it).iter().map(|entry| entry.term).chain(it.leads()));
    let terms = terms.sorted_unstable().dedup().collect_vec();
    let rank = |term| terms.partition_point(|it| *it <= term);
    let outline = |(server, shown): (&std::sync::Arc<raft_view::View<'static>>, &View)| {
        let entries = log(server).iter().map(|entry| rank(entry.term)).collect_vec();
        let members = configurations(log(server))
            .map(|it| (it.voters.len(), it.old_voters.len(), it.is_voter(server.id)))
            .collect_vec();
        let leads = shown.role == Role::Leader;
        let has_led = ledger.reigns.iter().filter(|reign| reign.leader == server.id).count().min(2);
        let commit = if leads { shown.commit } else { 0 };
        // Without a log, the state machine is all that there is to see.
        let applied = if entries.is_empty() { shown.applied } else { 0 };
        let (term, snapshot) = (rank(server.term), shown.snapshot.index);
        hash(&(leads, term, snapshot, entries, members, commit, applied, has_led))
    };
    let servers = ledger.servers.iter().zip(cluster.ids().map(|id| &**cluster.view(id)));
    hash(&(servers.map(outline).sorted_unstable().collect_vec(), ledger.decided()))
}
