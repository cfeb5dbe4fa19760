//! Chooses the state from which a simulation resumes: either a rarely visited state, or a state that comes close to
//! satisfying a goal: a formula for which a query needs a run, such as a negated invariant.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::archive::{Archive, Detail};
use super::walk::Walk;
use crate::query::closeness::Closeness;
use crate::search::bounded_cluster::BoundedCluster;

/// The number of iterations in the first round. Each round starts with new archives, and the next ten rounds each
/// double in length.
pub(super) const FIRST_ROUND: u64 = 1000;

/// The capacity of each coverage archive.
const MAX_STATES: usize = 1 << 13;

/// The number of states archived per closeness score (how nearly a state satisfies a query's formula). It is divided
/// among the formulas.
const MAX_CLOSE_STATES: usize = 1 << 9;

pub(super) struct Guidance {
    /// One archive per level of detail. The useful level depends on the goal, so every archive sees every state.
    by_coverage: Vec<Archive>,
    /// For each formula that the search tries to satisfy, one archive per closeness score (how nearly a state satisfies
    /// it) seen so far. Keeping only the closest states often leads to a dead end.
    by_goal: Vec<BTreeMap<Closeness, Archive>>,
}

impl Guidance {
    pub(super) fn new(
        system: &BoundedCluster,
        details: &[Detail],
        start: &Walk,
        rng: &mut Rng,
    ) -> Guidance {
        let mut guidance = Guidance {
            by_coverage: details.iter().map(|it| Archive::new(*it, MAX_STATES, start)).collect(),
            by_goal: start.closeness(system).iter().map(|_| BTreeMap::new()).collect(),
        };
        guidance.approach_goals(system, start, rng);
        guidance
    }

    /// Returns the run to extend next.
    pub(super) fn choose(&mut self, rng: &mut Rng) -> Walk {
        if !self.by_goal.is_empty() && rng.u8(..3) == 0 {
            let goal = rng.usize(..self.by_goal.len());
            let archives = &mut self.by_goal[goal];
            let rank = rng.usize(..archives.len()).min(rng.usize(..archives.len()));
            if let Some(archive) = archives.values_mut().nth_back(rank >> rng.u8(..3)) {
                return archive.rare_state(rng);
            }
        }
        // The coarser archives are chosen more often.
        let details = ..self.by_coverage.len();
        self.by_coverage[rng.usize(details).min(rng.usize(details))].rare_state(rng)
    }

    /// Offers the state after a step to the archives.
    pub(super) fn visit(&mut self, system: &BoundedCluster, walk: &Walk, rng: &mut Rng) {
        let changes = self.by_coverage.iter_mut().map(|it| it.visit(walk, rng)).filter(|it| *it);
        // Computing the closeness costs as much as a step, and it seldom changes unless the kind of state does.
        if changes.count() > 0 {
            self.approach_goals(system, walk, rng);
        }
    }

    fn approach_goals(&mut self, system: &BoundedCluster, walk: &Walk, rng: &mut Rng) {
        let capacity = MAX_CLOSE_STATES / self.by_goal.len().max(1);
        for (archives, closeness) in self.by_goal.iter_mut().zip(walk.closeness(system)) {
            let new = || Archive::new(Detail::Outline, capacity, walk);
            archives.entry(closeness).or_insert_with(new).visit(walk, rng);
        }
    }
}
