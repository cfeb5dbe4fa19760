//! Checks the properties that span servers. A cell can represent millions of combinations of server states. But the
//! properties read only a few [features](super::Features) of each state, so it is enough to check a few combinations
//! that cover those features.

use std::sync::OnceLock;

use itertools::Itertools as _;
use rustc_hash::FxHashSet;

use super::local_steps::{LocalSteps, State};
use super::partition::{Features, Partition};
use super::state_sets::{Cover, SetId, StateSets};
use crate::concurrent_map::ConcurrentMap;
use crate::control::Control;
use crate::intern::{Interner, number};
use crate::system::{Findings, System};

/// The interned features of one state.
struct Described<S: System> {
    features: Features<u32>,
    /// The full server state, built on demand. Most states belong to no [`Cover`], and are never checked.
    server: OnceLock<Box<S::Server>>,
}

pub(super) struct Checks<S: System, P: Partition<S>> {
    features: Interner<P::Feature>,
    positions: ConcurrentMap,
    described: boxcar::Vec<Described<S>>,
}

/// A cell that has been closed under the steps that leave its key unchanged.
pub(super) struct Closed<'c> {
    pub(super) states: &'c [SetId],
    pub(super) history: u32,
    /// The transitions of each server, as (state before, state after, history after).
    pub(super) moves: &'c [&'c [(State, State, u32)]],
}

impl<S: System, P: Partition<S>> Checks<S, P> {
    pub(super) fn new() -> Checks<S, P> {
        Checks {
            features: Interner::new(),
            positions: ConcurrentMap::new(),
            described: boxcar::Vec::new(),
        }
    }

    fn described(&self, steps: &LocalSteps<'_, S, P>, state: State) -> &Described<S> {
        let position = self.positions.get_or_compute(state.0.into(), || {
            let Features { pairwise, single, view } =
                steps.partition.features(&steps.server(state));
            let id = |feature| self.features.intern_value(&feature);
            let features = Features {
                pairwise: id(pairwise),
                single: single.into_iter().map(id).collect(),
                view: id(view),
            };
            number(self.described.push(Described { features, server: OnceLock::new() }))
        });
        &self.described[position as usize]
    }

    pub(super) fn view(&self, steps: &LocalSteps<'_, S, P>, state: State) -> u32 {
        self.described(steps, state).features.view
    }

    fn server(&self, steps: &LocalSteps<'_, S, P>, state: State) -> &S::Server {
        self.described(steps, state).server.get_or_init(|| Box::new(steps.server(state)))
    }

    fn cover(&self, steps: &LocalSteps<'_, S, P>, states: &[State]) -> Cover {
        let (mut shown, mut views) = (FxHashSet::default(), FxHashSet::default());
        let mut cover = Cover { single: Vec::new(), pairwise: Vec::new(), views: Vec::new() };
        // Iterate in reverse: later states tend to cover more new features each, which makes the cover smaller.
        for state in states.iter().rev().copied() {
            let (features, before) = (&self.described(steps, state).features, shown.len());
            cover.pairwise.extend(shown.insert(features.pairwise).then_some(state));
            shown.extend(features.single.iter().copied());
            cover.single.extend((shown.len() > before).then_some(state));
            cover.views.extend(views.insert(features.view).then_some(state));
        }
        cover
    }

    /// Returns the violations and witnesses in a cell. The result is incomplete if the search was stopped.
    pub(super) fn findings(
        &self,
        steps: &LocalSteps<'_, S, P>,
        sets: &StateSets,
        cell: &Closed<'_>,
        control: &Control,
    ) -> Findings {
        let (system, history) = (steps.system, steps.history(cell.history));
        let covers = cell
            .states
            .iter()
            .map(|set| sets.cover(*set, |it| self.cover(steps, it)))
            .collect_vec();
        let servers =
            |states: &[State]| states.iter().map(|it| self.server(steps, *it)).collect_vec();
        let singles = covers.iter().map(|it| servers(&it.single)).collect_vec();
        let (mut findings, mut chosen) = (Findings::default(), Vec::new());
        for round in 0..singles.iter().map(Vec::len).max().unwrap_or(0) {
            chosen.clear();
            chosen.extend(singles.iter().map(|it| it[round % it.len()]));
            findings.extend(system.check(&chosen, history));
        }
        // Check all pairs of pairwise features. A server with only one such feature can be skipped, because the loop
        // above has already combined that feature with every feature of the other servers.
        let varying = covers.iter().positions(|it| it.pairwise.len() > 1).collect_vec();
        for [one, other] in varying.into_iter().array_combinations() {
            for pair in servers(&covers[one].pairwise)
                .into_iter()
                .cartesian_product(servers(&covers[other].pairwise))
            {
                (chosen[one], chosen[other]) = pair;
                findings.extend(system.check(&chosen, history));
            }
        }
        if !system.examines() {
            return findings;
        }
        let mut views = covers.iter().map(|it| servers(&it.views)).collect_vec();
        for_each_combination(&views, control, |all| {
            findings.extend(system.examine(all, &[], history));
        });
        for (place, moves) in cell.moves.iter().enumerate() {
            for (from, to, history_after) in *moves {
                views[place] = vec![self.server(steps, *from)];
                let (to, history_after) = (self.server(steps, *to), steps.history(*history_after));
                for_each_combination(&views, control, |before| {
                    chosen.copy_from_slice(before);
                    chosen[place] = to;
                    findings.extend(system.check_step((before, history), (&chosen, history_after)));
                });
            }
            views[place] = servers(&covers[place].views);
        }
        findings
    }
}

/// Calls `visit` with every way to choose one item from each list, until the search is stopped.
fn for_each_combination<T: Copy>(lists: &[Vec<T>], control: &Control, mut visit: impl FnMut(&[T])) {
    let (mut digits, mut chosen) =
        (vec![0; lists.len()], lists.iter().map(|it| it[0]).collect_vec());
    while control.stopped().is_none() {
        visit(&chosen);
        let Some(raised) =
            digits.iter().zip(lists).position(|(digit, list)| digit + 1 < list.len())
        else {
            return;
        };
        digits[..raised].fill(0);
        digits[raised] += 1;
        for place in 0..=raised {
            chosen[place] = lists[place][digits[place]];
        }
    }
}
