//! Tries all local transitions of one configuration on production servers.

use std::cell::OnceCell;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use raft_checker::cluster::rename::Renaming;
use raft_checker::control::Control;
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::notation::{action_kind, role_name};

use super::completed_tests::CompletedTests;
use super::denied_acknowledgement::denies_an_acknowledgement;
use super::fault_variant::{
    DivergedIn, FaultVariant, ServerUnderTest, is_batch, plainly, stable_hash,
};
use super::transition_paths::{LocalTransition, Paths};
use super::{Conformed, Found, Progress};
use crate::lockstep::{Divergence, Lockstep};
use crate::refinement_mapping::Refinement;

/// One of this many batches is interrupted by crashes.
const BATCHES: u64 = 16;

/// The most steps that follow the first one in a long batch.
const LONGEST: u64 = 5;

/// A difference, and the actions after the step that led to it.
type Later = Box<(DivergedIn, Vec<Action>)>;

/// A copy of both servers in the state in which some transitions begin, made when it is first needed. It is
/// `None` if the servers cannot be copied in this state.
type Before<'a> = OnceCell<Result<Option<Lockstep<'a>>, Divergence>>;

/// All transitions of a configuration, which several threads try.
pub(super) struct Trial<'a> {
    settings: &'a Settings,
    refinement: &'a Refinement,
    paths: &'a Paths,
    tried: &'a CompletedTests,
    next: AtomicUsize,
    stop: AtomicBool,
}

impl<'a> Trial<'a> {
    pub(super) fn new(
        settings: &'a Settings,
        refinement: &'a Refinement,
        paths: &'a Paths,
        tried: &'a CompletedTests,
    ) -> Trial<'a> {
        let (next, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
        Trial { settings, refinement, paths, tried, next, stop }
    }

    /// Tries the transitions of one state after the other, until there are no more, a difference is
    /// found, or the check is stopped. Returns the results of this thread.
    pub(super) fn run(&self, control: &Control, progress: &Progress) -> Conformed {
        let mut own = Conformed::default();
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

    /// Tries one transition, and notes the result.
    fn cover(&self, number: usize, before: &Before<'a>, own: &mut Conformed) {
        let step = &self.paths.steps()[number];
        let (id, mut actions) = self.paths.path(step);
        let server = ServerUnderTest { settings: self.settings, refinement: self.refinement, id };
        let Err(differs) = self.step(server, number, &actions, before, own) else {
            let key = (action_kind(&step.action), role_name(self.paths.server(step)));
            *own.covered.entry(key).or_default() += 1;
            return;
        };
        let ((divergence, variant), later) = *differs;
        actions.extend(later);
        let about = format!("what happens to {id} until production differs");
        let trace = ClusterTrace { settings: self.settings.clone(), about, actions };
        own.divergence = Some(Found { divergence, trace, server: id, variant });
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

    /// Returns whether no earlier configuration has tried a step with the one that follows it.
    fn is_new_pair(&self, step: &[u64], next: &Action) -> bool {
        let renamed = self.paths.renamings().iter().map(|by| by.action(next));
        self.tried.add(step.iter().zip(renamed).map(stable_hash).min())
    }

    /// Tries one transition in every way in which no earlier configuration has tried it.
    fn step(
        &self,
        server: ServerUnderTest<'a>,
        number: usize,
        path: &[Action],
        reached: &Before<'a>,
        own: &mut Conformed,
    ) -> Result<(), Later> {
        let step = &self.paths.steps()[number];
        let Some((action, before)) = path.split_last() else { return Ok(()) };
        let at_once = |difference| Box::new((difference, Vec::new()));
        let at_state = || match reached.get_or_init(|| server.after(before, &[])?.copied()) {
            Ok(copy) => Ok(copy.as_ref()),
            Err(divergence) => Err(at_once(plainly(divergence.clone()))),
        };
        let hashes = self.hashes(step);
        let is_new = self.tried.add(hashes.iter().min());
        if is_new {
            self.alone(server, number, action, (before, at_state()?), own).map_err(at_once)?;
        }
        let first_way = self.paths.is_first_way(number);
        own.second_ways += u64::from(!first_way);
        let mut has_new_pairs = false;
        let can_follow =
            |later: &[Action]| !denies_an_acknowledgement(self.settings, server.id, path, later);
        for next in self.paths.next(step) {
            let batch = is_batch(action, &next);
            if !batch && first_way
                || !can_follow(std::slice::from_ref(&next))
                || !self.is_new_pair(&hashes, &next)
            {
                continue;
            }
            has_new_pairs = true;
            let outcome = if batch {
                together(server, at_state()?, before, &[action, &next], own)
            } else {
                own.followed += 1;
                after(server, at_state()?, before, [action, &next])
                    .map_err(|divergence| (divergence, FaultVariant::SecondWay))
            };
            outcome.map_err(|difference| Box::new((difference, vec![next])))?;
        }
        if !is_new {
            own.tried_before += u64::from(!has_new_pairs);
            return Ok(());
        }
        let longest = 2 + stable_hash((action, number)) % (LONGEST - 1);
        let run = self.paths.run(self.settings, step, usize::try_from(longest).unwrap_or(2));
        if run.len() > 1 && can_follow(&run) {
            let actions: Vec<&Action> = std::iter::once(action).chain(&run).collect();
            let outcome = together(server, at_state()?, before, &actions, own);
            own.longer += 1;
            outcome.map_err(|difference| Box::new((difference, run.clone())))?;
        }
        Ok(())
    }

    /// Performs the step alone: with crashes inside it, and with failing disk operations. `at_state` is a copy
    /// of both servers after the actions before it, if they can be copied.
    fn alone(
        &self,
        server: ServerUnderTest<'a>,
        number: usize,
        action: &Action,
        (before, at_state): (&[Action], Option<&Lockstep<'a>>),
        own: &mut Conformed,
    ) -> Result<(), DivergedIn> {
        // A copy has the files of the key-value store, but not the open store. So it takes the place of the
        // servers unless the step changes the store.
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

/// Performs two steps one after the other, and compares.
fn after<'a>(
    server: ServerUnderTest<'a>,
    at_state: Option<&Lockstep<'a>>,
    before: &[Action],
    steps: [&Action; 2],
) -> Result<(), Divergence> {
    let mut lockstep = server.again(at_state, before, &steps)?;
    steps.into_iter().try_for_each(|action| lockstep.act(action))?;
    lockstep.compare()
}

/// Performs several steps as one batch, and compares. Tries crashes inside some batches.
fn together<'a>(
    server: ServerUnderTest<'a>,
    at_state: Option<&Lockstep<'a>>,
    before: &[Action],
    actions: &[&Action],
    own: &mut Conformed,
) -> Result<(), DivergedIn> {
    own.batches += 1;
    let batch = FaultVariant::Batch { steps: actions.len() };
    let differs = |divergence| (divergence, batch);
    let mut lockstep = server.again(at_state, before, actions).map_err(differs)?;
    if stable_hash((&lockstep.model, actions)).is_multiple_of(BATCHES) {
        let crashed = server.with_crashes(&mut lockstep, actions)?;
        own.crash_points += crashed.moments;
        own.disks += crashed.disks;
        return Ok(());
    }
    lockstep.act_together(actions).map_err(differs)?;
    lockstep.compare().map_err(differs)
}
