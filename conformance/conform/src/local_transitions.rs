//! Tests every local transition of one configuration on production servers: alone, with faults, and together with the
//! steps that can follow it. Worker threads share the states between them, and all stop at the first divergence.

use std::cell::OnceCell;
use std::num::NonZeroU64;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use raft_checker::cluster::rename::Renaming;
use raft_checker::control::Control;
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::notation::{action_kind, role_name};

use super::causality::Causality;
use super::completed_tests::CompletedTests;
use super::fault_variant::{
    DivergedIn, FaultVariant, ServerUnderTest, is_batch, is_possible_batch, plainly, stable_hash,
};
use super::left_out::LeftOut;
use super::transition_paths::{LocalTransition, Paths};
use super::{Conformed, Found, Progress};
use crate::lockstep::{Divergence, Lockstep};
use crate::refinement_mapping::Refinement;

/// One in this many batches is also tested with crashes.
const CRASHED_BATCH_INTERVAL: u64 = 16;

/// The maximum number of steps that follow the first step of a batch.
const MAX_FOLLOWING_STEPS: u64 = 5;

/// A difference, and all actions that led to it.
type Differs = Box<(DivergedIn, Vec<Action>)>;

/// A copy of both servers in the state in which some transitions begin, made when it is first needed. It is
/// `None` if the servers cannot be copied in this state.
type Before<'a> = OnceCell<Result<Option<Lockstep<'a>>, Divergence>>;

/// The actions that lead to a state, and a copy of both servers after them if there is one.
type Start<'s, 'a> = (&'s [Action], Option<&'s Lockstep<'a>>);

/// The results of one thread.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) done: Conformed,
    pub(super) left_out: LeftOut,
}

/// The work that the threads share: all local transitions of a configuration, and the index of the next state to test.
pub(super) struct Trial<'a> {
    settings: &'a Settings,
    refinement: &'a Refinement,
    paths: &'a Paths,
    tried: &'a CompletedTests,
    /// One in this many transitions is tested.
    sample: NonZeroU64,
    /// Built lazily, because it is needed only after a divergence.
    causality: OnceLock<Causality>,
    next: AtomicUsize,
    stop: AtomicBool,
}

impl<'a> Trial<'a> {
    pub(super) fn new(
        settings: &'a Settings,
        refinement: &'a Refinement,
        paths: &'a Paths,
        tried: &'a CompletedTests,
        sample: NonZeroU64,
    ) -> Trial<'a> {
        let (next, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
        Trial { settings, refinement, paths, tried, sample, causality: OnceLock::new(), next, stop }
    }

    /// Tries the transitions of one state after the other, until there are no more, a difference is
    /// found, or the check is stopped. Returns the results of this thread.
    pub(super) fn run(&self, control: &Control, progress: &Progress) -> Tally {
        let mut own = Tally::default();
        let is_over = || self.stop.load(Ordering::Relaxed) || control.stopped().is_some();
        while !is_over() {
            let state = self.next.fetch_add(1, Ordering::Relaxed);
            let Some(steps) = self.paths.steps_from(state) else { break };
            let before = Before::default();
            for number in steps {
                if is_over() {
                    break;
                }
                self.cover(*number, &before, &mut own);
                progress.tried.fetch_add(1, Ordering::Relaxed);
            }
        }
        own
    }

    /// Tests one transition, unless sampling skips it, and records the result in `own`.
    fn cover(&self, number: usize, before: &Before<'a>, own: &mut Tally) {
        let step = &self.paths.steps()[number];
        if !(number as u64).is_multiple_of(self.sample.get()) {
            own.left_out.not_sampled += 1;
            return;
        }
        let (id, actions) = self.paths.path(step);
        let server = ServerUnderTest { settings: self.settings, refinement: self.refinement, id };
        let Err(differs) = self.step(server, number, &actions, before, own) else {
            let key = (action_kind(&step.action), role_name(self.paths.server(step)));
            *own.done.covered.entry(key).or_default() += 1;
            return;
        };
        let ((divergence, variant), actions) = *differs;
        let about = format!("what happens to {id} until production differs");
        let trace = ClusterTrace { settings: self.settings.clone(), about, actions };
        own.done.divergence = Some(Found { divergence, trace, server: id, variant });
        self.stop.store(true, Ordering::Relaxed);
    }

    /// Returns a hash of a step under each renaming of the servers.
    fn hashes(&self, step: &LocalTransition) -> Vec<u64> {
        let server = self.paths.server(step);
        let hash = |by: &Renaming| {
            stable_hash((self.settings, by.server(server), by.action(&step.action)))
        };
        self.paths.renamings().iter().map(hash).collect()
    }

    /// Returns a hash of a step and its successor that is invariant under renaming of the servers.
    fn pair_hash(&self, step: &[u64], next: &Action) -> Option<u64> {
        let renamed = self.paths.renamings().iter().map(|by| by.action(next));
        step.iter().zip(renamed).map(stable_hash).min()
    }

    /// Runs every test of one transition that an earlier configuration has not already run.
    fn step(
        &self,
        server: ServerUnderTest<'a>,
        number: usize,
        path: &[Action],
        reached: &Before<'a>,
        own: &mut Tally,
    ) -> Result<(), Differs> {
        let step = &self.paths.steps()[number];
        let Some((action, before)) = path.split_last() else { return Ok(()) };
        let from = (server, before, reached);
        let hashes = self.hashes(step);
        let is_new = self.tried.add(hashes.iter().min());
        if is_new {
            self.judge(from, &[action], own, |start, own| {
                self.alone(server, number, action, start, &mut own.done)
            })?;
        }
        let first_way = self.paths.is_first_way(number);
        own.done.second_ways += u64::from(!first_way);
        // Other pairs need no test here: their second step is tested as a transition of the next state, after the same
        // shortest path.
        let is_pair = |next: &Action| !first_way || is_batch(action, next);
        own.left_out.idle_pairs += self.paths.following(step, false).filter(is_pair).count() as u64;
        let mut has_new_pairs = false;
        for next in self.paths.next(step).filter(is_pair) {
            let (pair, hash) = ([action, &next], self.pair_hash(&hashes, &next));
            if !self.tried.add(hash) {
                continue;
            }
            has_new_pairs = true;
            let fits = is_batch(action, &next);
            let batch = fits && is_possible_batch(self.settings, self.paths.server(step), pair);
            own.left_out.impossible_batches += u64::from(fits && !batch);
            let test = if batch { together } else { in_turn };
            if !self.judge(from, &pair, own, |start, own| test(server, start, &pair, own))? {
                self.tried.remove(hash);
            }
        }
        if !is_new {
            own.done.tried_before += u64::from(!has_new_pairs);
            return Ok(());
        }
        let longest = 2 + stable_hash((action, number)) % (MAX_FOLLOWING_STEPS - 1);
        let run = self.paths.run(self.settings, step, usize::try_from(longest).unwrap_or(2));
        if run.len() > 1 {
            let actions: Vec<&Action> = std::iter::once(action).chain(&run).collect();
            self.judge(from, &actions, own, |start, own| together(server, start, &actions, own))?;
        }
        Ok(())
    }

    /// Runs `test` on `actions` after the shortest path to their state. If it diverges but no cluster can produce that
    /// sequence, the test is repeated after another path, and that result counts. Returns false if the test was skipped
    /// because there is no other path.
    fn judge(
        &self,
        (server, shortest, reached): (ServerUnderTest<'a>, &[Action], &Before<'a>),
        actions: &[&Action],
        own: &mut Tally,
        test: impl Fn(Start<'_, 'a>, &mut Tally) -> Result<(), DivergedIn>,
    ) -> Result<bool, Differs> {
        let test_after = |path: &[Action], reached: &Before<'a>, own: &mut Tally| {
            let outcome = match reached.get_or_init(|| server.after(path, &[])?.copied()) {
                Ok(copy) => test((path, copy.as_ref()), own),
                Err(divergence) => Err(plainly(divergence.clone())),
            };
            let trace = path.iter().chain(actions.iter().copied()).cloned();
            outcome.map_err(|difference| Box::new((difference, trace.collect::<Vec<_>>())))
        };
        let Err(differs) = test_after(shortest, reached, own) else { return Ok(true) };
        let causality = self.causality.get_or_init(|| Causality::of(self.settings, self.paths));
        match causality.path_for(server.id, shortest, actions) {
            Some(path) if path != shortest => {
                own.left_out.impossible_paths += 1;
                test_after(&path, &Before::default(), own).map(|()| true)
            }
            // Only sequences may be skipped. The checker has seen each single transition in a cluster, so its
            // divergence is always reported.
            None if actions.len() > 1 => {
                own.left_out.impossible_sequences += 1;
                Ok(false)
            }
            _ => Err(differs),
        }
    }

    /// Performs the step alone: with crashes inside it, and with failing disk operations. `at_state` is a copy
    /// of both servers after the actions before it, if they can be copied.
    fn alone(
        &self,
        server: ServerUnderTest<'a>,
        number: usize,
        action: &Action,
        (before, at_state): Start<'_, 'a>,
        own: &mut Conformed,
    ) -> Result<(), DivergedIn> {
        // A copy has the key-value store's files but not the open store, so it can be used only if the step does not
        // change the store.
        let copy = at_state.filter(|_| !self.paths.changes_state_machine(number));
        let mut lockstep = server.again(copy, before, &[action]).map_err(plainly)?;
        if self.paths.is_first_of_its_state(number) {
            let asked = lockstep.accepts();
            own.asked += asked.map_err(|divergence| (divergence, FaultVariant::Asked))?;
        }
        let crashed = server.with_crashes(&mut lockstep, &[action])?;
        own.crash_points += crashed.moments;
        own.disks += crashed.disks;
        let alike = copy.is_some()
            || ServerUnderTest::operations(at_state, action) == Some(crashed.operations);
        for operation in 0..crashed.operations {
            let lockstep = server.again(at_state.filter(|_| alike), before, &[action]);
            own.faults += 1;
            server.with_fault(lockstep.map_err(plainly)?, action, operation)?;
        }
        Ok(())
    }
}

/// Performs steps one after the other, and compares.
fn in_turn<'a>(
    server: ServerUnderTest<'a>,
    (before, at_state): Start<'_, 'a>,
    actions: &[&Action],
    own: &mut Tally,
) -> Result<(), DivergedIn> {
    own.done.followed += 1;
    let differs = |divergence| (divergence, FaultVariant::SecondWay);
    let mut lockstep = server.again(at_state, before, actions).map_err(differs)?;
    actions.iter().try_for_each(|action| lockstep.act(action)).map_err(differs)?;
    lockstep.compare().map_err(differs)
}

/// Performs several steps as one batch, and compares. Tries crashes inside some batches.
fn together<'a>(
    server: ServerUnderTest<'a>,
    (before, at_state): Start<'_, 'a>,
    actions: &[&Action],
    own: &mut Tally,
) -> Result<(), DivergedIn> {
    own.done.batches += 1;
    own.done.longer += u64::from(actions.len() > 2);
    let batch = FaultVariant::Batch { steps: actions.len() };
    let differs = |divergence| (divergence, batch);
    let mut lockstep = server.again(at_state, before, actions).map_err(differs)?;
    if stable_hash((&lockstep.model, actions)).is_multiple_of(CRASHED_BATCH_INTERVAL) {
        let crashed = server.with_crashes(&mut lockstep, actions)?;
        own.done.crash_points += crashed.moments;
        own.done.disks += crashed.disks;
        return Ok(());
    }
    own.left_out.batches_without_crashes += 1;
    lockstep.act_together(actions).map_err(differs)?;
    lockstep.compare().map_err(differs)
}
