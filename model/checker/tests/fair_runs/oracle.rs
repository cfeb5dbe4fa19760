//! Decides a liveness property by plain fixpoints. A set of states is a `bool` for each state.

use itertools::Itertools as _;
use raft_checker::cluster::server::Server;
use raft_checker::config::BoundedConfig;
use raft_checker::fair_runs::{Answer, Fairness};
use raft_view::protocol::SharedProtocol;

use super::continuations::{Continuations, Edge, Live};
use super::faults::FaultyRuns;
use super::properties::Property;
use super::steps::{Numbered, Steps, place};

/// The decided answers, from best to worst.
pub(super) static ANSWERS: [Answer; 3] =
    [Answer::EveryFairRun, Answer::ProbabilityOne, Answer::Violated];
const EVERY_FAIR_RUN: usize = 0;
const PROBABILITY_ONE: usize = 1;
const VIOLATED: usize = 2;

pub(super) struct Oracle {
    steps: Steps,
    faults: FaultyRuns,
    /// For each outcome of the faults: each permitted live set, with the state in which its continuations start.
    starts: Vec<Vec<(u8, usize)>>,
    graph: Continuations,
    servers: usize,
}

impl Oracle {
    pub(super) fn new(
        config: &BoundedConfig,
        protocol: SharedProtocol,
        fairness: Fairness,
    ) -> Oracle {
        let mut steps = Steps::new(config.settings.clone(), protocol);
        let faults = FaultyRuns::explore(config, &mut steps);
        let servers = faults.outcomes[0].servers.len();
        let everybody: u8 = (1 << servers) - 1;
        let first_set = if fairness.all_up { everybody } else { 1 };
        let (mut distinct, mut starts) = (Numbered::<Live>::new(), Vec::new());
        for outcome in &faults.outcomes {
            let in_force = outcome.in_force(&steps);
            let start = |live: u8| {
                let is_live = |place: usize| live & (1 << place) != 0;
                let is_enough = in_force.iter().all(|it| it.has_majority(|id| is_live(place(id))));
                let kept =
                    (0..servers).map(|place| is_live(place).then_some(outcome.servers[place]));
                is_enough.then(|| (live, distinct.number(kept.collect())))
            };
            starts.push((first_set..=everybody).filter_map(start).collect_vec());
        }
        let graph = Continuations::unfold(distinct.values, fairness.deliveries, &mut steps);
        Oracle { steps, faults, starts, graph, servers }
    }

    /// Returns the possible answers, which are several only if the horizon matters. Returns `None` if the property is
    /// vacuous, because no response is ever pending.
    pub(super) fn answers(&self, property: &Property) -> Option<&'static [Answer]> {
        let (mut best, mut worst, mut is_vacuous) = (EVERY_FAIR_RUN, EVERY_FAIR_RUN, true);
        for value in 0..if property.binds_server { self.servers } else { 1 } {
            let needed = property.always_live(value);
            let starts = self.pending(property, value).into_iter().flat_map(|it| &self.starts[it]);
            let starts = starts.filter(|it| it.0 & needed == needed).map(|it| it.1).collect_vec();
            if starts.is_empty() {
                continue;
            }
            let waiting = self.waiting(property, value, starts);
            let (lower, upper) = self.graph.answer_range(&waiting, self.servers);
            (best, worst, is_vacuous) = (best.max(lower), worst.max(upper), false);
        }
        (!is_vacuous).then(|| &ANSWERS[best..=worst])
    }

    fn server(&self, number: usize) -> &Server {
        &self.steps.servers.values[number]
    }

    /// Returns the outcomes of the runs with faults in which the response is pending for one value of the variable.
    fn pending(&self, property: &Property, value: usize) -> Vec<usize> {
        let FaultyRuns { outcomes, outcome_of, successors } = &self.faults;
        let (mut is_triggered, mut is_answered) = (Vec::new(), Vec::new());
        for outcome in outcomes {
            let servers = outcome.servers.iter().map(|it| Some(self.server(*it))).collect_vec();
            is_triggered.push(property.is_triggered(&servers, value));
            is_answered.push(property.is_answered(&servers, value));
        }
        let triggered = (0..outcome_of.len()).filter(|it| is_triggered[outcome_of[*it]]).collect();
        let next = |state: usize| successors[state].iter().copied();
        let pending =
            reachable(outcome_of.len(), triggered, next, |it| !is_answered[outcome_of[it]]);
        members(&pending).map(|it| outcome_of[it]).sorted_unstable().dedup().collect()
    }

    /// Returns the states that the continuations reach before the response is true.
    fn waiting(&self, property: &Property, value: usize, starts: Vec<usize>) -> Vec<bool> {
        let Continuations { clusters, cluster_of, edges, .. } = &self.graph;
        let mut is_answered = vec![None; clusters.len()];
        let waits = |state: usize| {
            let cluster = cluster_of[state];
            !*is_answered[cluster].get_or_insert_with(|| {
                let servers = clusters[cluster].iter().map(|it| it.map(|it| self.server(it)));
                property.is_answered(&servers.collect_vec(), value)
            })
        };
        reachable(edges.len(), starts, |state| edges[state].iter().map(|it| it.to), waits)
    }
}

impl Continuations {
    /// Returns the best and the worst answer that are consistent with the states within the horizon.
    fn answer_range(&self, waiting: &[bool], servers: usize) -> (usize, usize) {
        let is_beyond = |state: usize| self.edges[state].is_empty();
        let may_leave =
            |state| is_beyond(state) || self.edges[state].iter().any(|it| !waiting[it.to]);
        if self.can_reach(waiting, may_leave) != waiting {
            return (VIOLATED, VIOLATED);
        }
        let loops = self.has_livelock(waiting) || self.has_fair_cycle(waiting, servers);
        let best = if loops { PROBABILITY_ONE } else { EVERY_FAIR_RUN };
        (best, if members(waiting).any(is_beyond) { VIOLATED } else { best })
    }

    /// Returns the states from which a path within a set leads to a target in that set.
    fn can_reach(&self, within: &[bool], is_target: impl Fn(usize) -> bool) -> Vec<bool> {
        let targets = members(within).filter(|it| is_target(*it)).collect();
        let previous = |state: usize| self.predecessors[state].iter().copied();
        reachable(within.len(), targets, previous, |it| within[it])
    }

    /// The Emerson-Lei fixpoint: the largest set within which every state can reach, for each server, the end of a
    /// period that did not postpone the server's election timer.
    fn has_fair_cycle(&self, waiting: &[bool], servers: usize) -> bool {
        is_fixpoint_inhabited(waiting, |set| {
            (0..servers).fold(set.to_vec(), |set, place| {
                let is_fair = |edge: &Edge| {
                    set[edge.to] && edge.postponed.is_some_and(|it| it & (1 << place) == 0)
                };
                self.can_reach(&set, |state| self.edges[state].iter().any(is_fair))
            })
        })
    }

    /// Returns whether a run can stay within a set and within one period for ever.
    fn has_livelock(&self, waiting: &[bool]) -> bool {
        is_fixpoint_inhabited(waiting, |set| {
            let mut kept = set.to_vec();
            // Most edges lead to later states, so a backward sweep removes whole paths at once.
            for state in members(set).rev() {
                kept[state] =
                    self.edges[state].iter().any(|it| it.postponed.is_none() && kept[it.to]);
            }
            kept
        })
    }
}

/// Shrinks a set until it no longer changes, and returns whether a state is left.
fn is_fixpoint_inhabited(start: &[bool], shrink: impl Fn(&[bool]) -> Vec<bool>) -> bool {
    let mut set = start.to_vec();
    loop {
        let smaller = shrink(&set);
        if smaller == set {
            return set.contains(&true);
        }
        set = smaller;
    }
}

fn members(set: &[bool]) -> impl DoubleEndedIterator<Item = usize> {
    (0..set.len()).filter(move |it| set[*it])
}

/// Returns the states on the paths that begin in `open` and consist of allowed states only.
fn reachable<Next: Iterator<Item = usize>>(
    states: usize,
    mut open: Vec<usize>,
    next: impl Fn(usize) -> Next,
    mut is_allowed: impl FnMut(usize) -> bool,
) -> Vec<bool> {
    let mut found = vec![false; states];
    while let Some(state) = open.pop() {
        if !found[state] && is_allowed(state) {
            found[state] = true;
            open.extend(next(state));
        }
    }
    found
}
