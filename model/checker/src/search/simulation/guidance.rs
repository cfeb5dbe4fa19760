//! The choice of the state from which a simulation goes on: a rare one, or one in which much of a query's goal is true.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::archive::{Archive, Detail};
use super::walk::Walk;
use crate::query::closeness::Closeness;
use crate::search::bounded_cluster::BoundedCluster;

/// The most states of an archive of all states.
const MOST_STATES: usize = 1 << 13;

/// The most states of the archives for all goals with one closeness.
const MOST_CLOSE_STATES: usize = 1 << 9;

pub(super) struct Guidance {
    /// Which detail matters depends on the goal, so each of these sees all states.
    by_coverage: [Archive; Detail::ALL.len()],
    /// For each goal, an archive for each closeness to it that was seen. The closest states alone are often a dead end.
    by_goal: Vec<BTreeMap<Closeness, Archive>>,
}

impl Guidance {
    pub(super) fn new(system: &BoundedCluster, start: &Walk, rng: &mut Rng) -> Guidance {
        let mut guidance = Guidance {
            by_coverage: Detail::ALL.map(|detail| Archive::new(detail, MOST_STATES, start)),
            by_goal: start.closeness(system).iter().map(|_| BTreeMap::new()).collect(),
        };
        guidance.approach_goals(system, start, rng);
        guidance
    }

    /// Returns the run that is continued next.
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

    /// Notes the state after a step.
    pub(super) fn visit(&mut self, system: &BoundedCluster, walk: &Walk, rng: &mut Rng) {
        let changes = self.by_coverage.each_mut().map(|archive| archive.visit(walk, rng));
        // Closeness costs as much as a step, and seldom changes alone.
        if changes.contains(&true) {
            self.approach_goals(system, walk, rng);
        }
    }

    fn approach_goals(&mut self, system: &BoundedCluster, walk: &Walk, rng: &mut Rng) {
        let capacity = MOST_CLOSE_STATES / self.by_goal.len().max(1);
        for (archives, closeness) in self.by_goal.iter_mut().zip(walk.closeness(system)) {
            let new = || Archive::new(Detail::Outline, capacity, walk);
            archives.entry(closeness).or_insert_with(new).visit(walk, rng);
        }
    }
}
