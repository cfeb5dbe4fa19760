//! One fuzzing thread: executes runs, confirms and shrinks failures, and searches on from violated obligations for damage.
//!
//! Other workers' findings affect only what is reported and how long such a search (an *escalation*) lasts. The search
//! for root causes therefore depends only on the worker's random seed.

use std::sync::Arc;

use fastrand::Rng;
use raft_driver::DriverError;

use crate::breach::{Breach, Harm};
use crate::cluster::{Capabilities, Cluster};
use crate::coverage::Reach;
use crate::fuzz_target::{Target, hash};
use crate::fuzzer::escalation::{EAGER_STEPS, Escalation};
use crate::fuzzer::options::Method;
use crate::fuzzer::shared_state::SharedState;
use crate::generator::Scheduler;
use crate::script::Script;
use crate::shrink::execution::{self, Execution, Size};
use crate::shrink::{Finding, Shrinker};

/// The total number of seeds in all workers' corpora. Each takes about 20 kB.
const CORPUS_CAPACITY: usize = 20_000;

const MAX_ESCALATIONS: usize = 8;

pub(crate) struct Worker<'h> {
    pub(crate) target: Target<'h>,
    pub(crate) reach: Reach,
    pub(super) capabilities: &'h Capabilities,
    pub(super) shared: &'h SharedState<'h>,
    /// The index of this worker among the workers of all shards.
    thread: usize,
    seed: u64,
    escalations: Vec<Escalation>,
    /// Whether a suspected stall has ever failed confirmation, which means that the cluster was only slow to recover.
    saw_slow_recovery: bool,
}

impl<'h> Worker<'h> {
    pub(crate) fn new(
        mut target: Target<'h>,
        capabilities: &'h Capabilities,
        shared: &'h SharedState<'h>,
        thread: usize,
    ) -> Worker<'h> {
        target.has_threads = capabilities.offers.threads;
        let thread = shared.options.shard.place() * shared.options.threads.max(1) + thread;
        let seed = hash(&(shared.options.seed, thread as u64));
        let (reach, escalations, saw_slow_recovery) = Default::default();
        Worker { target, reach, capabilities, shared, thread, seed, escalations, saw_slow_recovery }
    }

    /// Returns the scheduler of this worker. `roots` holds the initial cluster of each topology.
    pub(crate) fn scheduler(&self, roots: &[Cluster]) -> Scheduler {
        let (options, rng) = (self.shared.options, Rng::with_seed(self.seed));
        let threads = options.threads.max(1);
        if options.method == Method::PlainSteps {
            return Scheduler::plain(roots, self.capabilities, rng);
        }
        let share = (self.thread, threads * options.shard.count());
        Scheduler::for_causes(roots, self.capabilities, share, CORPUS_CAPACITY / threads, rng)
    }

    /// Executes runs until `thirds` thirds of the time limit or of the step limit are used up.
    pub(crate) fn run(&mut self, runs: &mut Scheduler, thirds: u32) -> Result<(), DriverError> {
        let shared = self.shared;
        let most = shared.options.most_steps.map(|most| most.saturating_mul(thirds.into()) / 3);
        let is_within = |reach: &Reach| most.is_none_or(|most| reach.steps < most);
        let has_time = || shared.is_running() && shared.is_before(thirds);
        while self.reach.runs == 0 || (has_time() && is_within(&self.reach)) {
            let began = self.reach.steps;
            for execution in runs.next(&mut self.target, self.capabilities, &mut self.reach)? {
                self.consider(&execution)?;
            }
            // An empty run counts as one step, so that the step limit is always reached.
            self.reach.steps = self.reach.steps.max(began + 1);
            self.escalate(self.reach.steps - began)?;
        }
        Ok(())
    }

    /// Replays a script, skipping impossible steps. Returns whether it leads to a finding.
    pub(crate) fn examine(&mut self, script: &Script) -> Result<bool, DriverError> {
        let executions = execution::follow_loosely(&mut self.target, self.capabilities, script)
            .and_then(|cluster| execution::at_end(&mut self.target, self.capabilities, cluster));
        let executions = self.target.unless_dropped(executions)?.unwrap_or_default();
        executions.iter().try_for_each(|execution| self.consider(execution))?;
        let mut causes = executions.iter().flat_map(Execution::causes);
        Ok(causes.any(|cause| self.shared.rank(cause).is_some()))
    }

    /// Runs only the escalations (searches for damage), until each is resolved or has taken a quarter of `EAGER_STEPS`.
    pub(crate) fn escalate_eagerly(&mut self) -> Result<(), DriverError> {
        let is_young = |it: &Escalation| it.steps < EAGER_STEPS / 4;
        while self.shared.is_running()
            && self.escalations.iter().any(|it| is_young(it) && self.is_unresolved(&it.cause))
        {
            self.escalate(100)?;
        }
        Ok(())
    }

    fn consider(&mut self, execution: &Execution) -> Result<(), DriverError> {
        for cause in execution.causes() {
            let is_plain = self.shared.options.method == Method::PlainSteps;
            if cause.harm() == Harm::Danger && execution.effect(cause).is_none() && is_plain {
                continue;
            }
            let is_best = self.shared.wants(cause, execution.rank(cause));
            self.report(execution, cause)?;
            if cause.harm() == Harm::Danger && !execution.cluster.is_over && !is_plain {
                self.add_to_escalation(cause, execution, is_best)?;
            }
        }
        Ok(())
    }

    /// Confirms a failure and publishes it at once, then shrinks it and publishes it again.
    fn report(&mut self, execution: &Execution, cause: &Breach) -> Result<(), DriverError> {
        let (shared, rank) = (self.shared, execution.rank(cause));
        if !shared.wants(cause, rank) {
            return Ok(());
        }
        let shrinker = Shrinker::of(execution, cause, self.capabilities);
        let confirmed =
            Finding::confirmed(&mut self.target, &shrinker, &shrinker.script(execution));
        // A timeout here makes the hunt incomplete only if this run was likely to change the result.
        let is_usual =
            shared.options.knows(cause) || (rank.harm == Harm::Stall && self.saw_slow_recovery);
        if confirmed.is_err() && self.target.timed_out() && is_usual {
            return Ok(());
        }
        let Some((finding, execution)) = confirmed? else {
            self.saw_slow_recovery |= rank.harm == Harm::Stall;
            // Stalls (slow recoveries) and thread races may fail to reproduce. Otherwise, suspect a nondeterministic driver.
            if rank.harm != Harm::Stall && self.target.has_threads {
                self.target.dropped += 1;
            } else if rank.harm != Harm::Stall {
                shared.note_unconfirmed(cause, self.target.cache.difference.take());
            }
            return Ok(());
        };
        shared.post(finding);
        if shared.options.knows(cause) {
            return Ok(());
        }
        let script = shrinker.shrink(&mut self.target, &execution, || shared.may_shrink());
        match Finding::confirmed(&mut self.target, &shrinker, &script) {
            Err(_) if self.target.timed_out() => {}
            shorter => shorter?.into_iter().for_each(|(shorter, _)| shared.post(shorter)),
        }
        if shared.options.until_first && rank.harm != Harm::Danger {
            shared.close();
        }
        Ok(())
    }

    /// Adds an execution to the corpus of the escalation that searches for damage from `cause`. Sometimes a shrunk copy is
    /// added too, because damage is easier to reach before the other servers have moved on.
    fn add_to_escalation(
        &mut self,
        cause: &Arc<Breach>,
        execution: &Execution,
        is_best: bool,
    ) -> Result<(), DriverError> {
        let place = self.escalations.iter().position(|it| it.cause.is_like(cause));
        let place = place.unwrap_or(self.escalations.len());
        if place == MAX_ESCALATIONS
            || self.shared.options.knows(cause)
            || !self.is_unresolved(cause)
        {
            return Ok(());
        }
        if place == self.escalations.len() {
            self.escalations.push(Escalation::new(Arc::clone(cause), self.seed));
        }
        let escalation = &mut self.escalations[place];
        if self.shared.is_running() && escalation.should_shrink(execution.cluster.size(), is_best) {
            let shrinker = Shrinker::of(execution, cause, self.capabilities);
            let script = shrinker.shrink(&mut self.target, execution, || self.shared.may_shrink());
            let short = execution::follow_loosely(&mut self.target, self.capabilities, &script);
            if let Some(short) = self.target.unless_dropped(short)?
                && short.violations.cause().is_some()
                && !short.is_over
            {
                escalation.runs.resume_from(short);
            }
        }
        escalation.runs.add(&execution.cluster);
        Ok(())
    }

    /// Returns whether a cause still lacks the ideal counterexample: damage, possible over TCP, with three or more servers.
    fn is_unresolved(&self, cause: &Breach) -> bool {
        self.shared.rank(cause).is_some_and(|best| {
            best.harm != Harm::Damage || best.needs_disorder || best.size == Size::Small
        })
    }

    /// Divides `steps` among the escalations that still lack an ideal counterexample, and runs them.
    fn escalate(&mut self, steps: u64) -> Result<(), DriverError> {
        let open =
            self.escalations.iter().filter(|it| self.is_unresolved(&it.cause)).count().max(1);
        let steps = steps.div_ceil(open as u64);
        for place in 0..self.escalations.len() {
            let is_eager = self.escalations[place].steps < EAGER_STEPS;
            if self.is_unresolved(&self.escalations[place].cause) {
                self.escalations[place].earn(steps);
            }
            while self.escalations[place].has_budget() && self.shared.is_running() {
                let (escalation, began) = (&mut self.escalations[place], self.reach.steps);
                let ran =
                    escalation.runs.next(&mut self.target, self.capabilities, &mut self.reach);
                escalation.steps += self.reach.steps - began + 1;
                // Ignore driver errors: after a violation, a server may be in a state that its driver cannot represent.
                for execution in &ran.unwrap_or_default() {
                    if let Some(cause) = execution.cluster.violations.cause() {
                        self.report(execution, cause)?;
                    }
                }
            }
            if self.shared.options.until_first && !is_eager {
                self.shared.close();
            }
        }
        Ok(())
    }
}
