//! One thread of a hunt: it takes long runs, reports what they break, and pursues each broken obligation to its damage.
//!
//! What other threads have found decides only whether a run is reported, and how far a pursuit goes. So the runs in
//! which a thread looks for causes are the same in every hunt with one seed.

use std::sync::Arc;

use fastrand::Rng;
use raft_driver::DriverError;

use crate::breach::{Breach, Harm};
use crate::cluster::Cluster;
use crate::cluster::capabilities::Capabilities;
use crate::coverage::reach::Reach;
use crate::fuzzer::escalation::{EAGER_STEPS, Pursuit};
use crate::fuzzer::options::Method;
use crate::fuzzer::shared_state::Board;
use crate::generator::scheduler::LongRuns;
use crate::script::Script;
use crate::shrink::execution::{self, Incident, Size};
use crate::shrink::finding::Finding;
use crate::shrink::reproducer::Claim;
use crate::target::Hosts;
use crate::target::path::hash;

/// The most clusters that all threads keep for their long runs. Each takes some 20 kB.
const ROOM: usize = 20_000;

/// The most pursuits of a thread.
const MOST_PURSUITS: usize = 8;

pub(crate) struct Hunter<'h> {
    pub(crate) hosts: Hosts<'h>,
    pub(crate) reach: Reach,
    capabilities: &'h Capabilities,
    board: &'h Board<'h>,
    /// Its place among the threads of all shards.
    thread: usize,
    seed: u64,
    pursuits: Vec<Pursuit>,
    /// Whether a stall has turned out to be a slow recovery.
    saw_slow_recovery: bool,
}

impl<'h> Hunter<'h> {
    pub(crate) fn new(
        mut hosts: Hosts<'h>,
        capabilities: &'h Capabilities,
        board: &'h Board<'h>,
        thread: usize,
    ) -> Hunter<'h> {
        hosts.has_threads = capabilities.offers.threads;
        let thread = board.options.shard.place() * board.options.threads.max(1) + thread;
        let seed = hash(&(board.options.seed, thread as u64));
        let (reach, pursuits, saw_slow_recovery) = Default::default();
        Hunter { hosts, reach, capabilities, board, thread, seed, pursuits, saw_slow_recovery }
    }

    /// Returns the long runs of this thread, from these clusters on.
    pub(crate) fn long_runs(&self, firsts: &[Cluster]) -> LongRuns {
        let (options, rng) = (self.board.options, Rng::with_seed(self.seed));
        let threads = options.threads.max(1);
        if options.method == Method::PlainSteps {
            return LongRuns::plain(firsts, self.capabilities, rng);
        }
        let place = (self.thread, threads * options.shard.count());
        LongRuns::for_causes(firsts, self.capabilities, place, ROOM / threads, rng)
    }

    /// Takes long runs until so many thirds of the hunt are over.
    pub(crate) fn run(&mut self, runs: &mut LongRuns, thirds: u32) -> Result<(), DriverError> {
        let board = self.board;
        let most = board.options.most_steps.map(|most| most.saturating_mul(thirds.into()) / 3);
        let is_within = |reach: &Reach| most.is_none_or(|most| reach.steps < most);
        let has_time = || board.is_open() && board.is_before(thirds);
        while self.reach.runs == 0 || (has_time() && is_within(&self.reach)) {
            let began = self.reach.steps;
            for incident in runs.next(&mut self.hosts, self.capabilities, &mut self.reach)? {
                self.consider(&incident)?;
            }
            // A cluster in which nothing can happen must not take for ever either.
            self.reach.steps = self.reach.steps.max(began + 1);
            self.pursue(self.reach.steps - began)?;
        }
        Ok(())
    }

    /// Takes a run that comes from elsewhere, as far as that is possible. Returns whether it breaks anything.
    pub(crate) fn examine(&mut self, script: &Script) -> Result<bool, DriverError> {
        let incidents = execution::follow_loosely(&mut self.hosts, self.capabilities, script)
            .and_then(|cluster| execution::at_end(&mut self.hosts, self.capabilities, cluster));
        let incidents = self.hosts.unless_dropped(incidents)?.unwrap_or_default();
        incidents.iter().try_for_each(|incident| self.consider(incident))?;
        let mut causes = incidents.iter().flat_map(Incident::causes);
        Ok(causes.any(|cause| self.board.rank(cause).is_some()))
    }

    /// Gives all its time to the pursuits, as long as they are eager.
    pub(crate) fn pursue_eagerly(&mut self) -> Result<(), DriverError> {
        let is_young = |it: &Pursuit| it.steps < EAGER_STEPS / 4;
        while self.board.is_open()
            && self.pursuits.iter().any(|it| is_young(it) && self.is_open(&it.cause))
        {
            self.pursue(100)?;
        }
        Ok(())
    }

    fn consider(&mut self, incident: &Incident) -> Result<(), DriverError> {
        for cause in incident.causes() {
            let is_plain = self.board.options.method == Method::PlainSteps;
            if cause.harm() == Harm::Danger && incident.effect(cause).is_none() && is_plain {
                continue;
            }
            let is_best = self.board.wants(cause, incident.rank(cause));
            self.report(incident, cause)?;
            if cause.harm() == Harm::Danger && !incident.cluster.is_over && !is_plain {
                self.add_to_pursuit(cause, incident, is_best)?;
            }
        }
        Ok(())
    }

    /// Posts a run at once if it tells something new, and again when it is shortened.
    fn report(&mut self, incident: &Incident, cause: &Breach) -> Result<(), DriverError> {
        let (board, rank) = (self.board, incident.rank(cause));
        if !board.wants(cause, rank) {
            return Ok(());
        }
        let claim = Claim::of(incident, cause, self.capabilities);
        let confirmed = Finding::confirmed(&mut self.hosts, &claim, &claim.script(incident));
        // The end of the time leaves the result open only if this run could well have changed it.
        let is_usual =
            board.options.knows(cause) || (rank.harm == Harm::Stall && self.saw_slow_recovery);
        if confirmed.is_err() && self.hosts.is_cut_off() && is_usual {
            return Ok(());
        }
        let Some((finding, incident)) = confirmed? else {
            self.saw_slow_recovery |= rank.harm == Harm::Stall;
            // Servers that were only slow to recover are no mystery, and neither are those with threads.
            if rank.harm != Harm::Stall && self.hosts.has_threads {
                self.hosts.dropped += 1;
            } else if rank.harm != Harm::Stall {
                board.doubt(cause, self.hosts.cache.difference.take());
            }
            return Ok(());
        };
        board.post(finding);
        if board.options.knows(cause) {
            return Ok(());
        }
        let script = claim.shorten(&mut self.hosts, &incident, || board.may_shorten());
        match Finding::confirmed(&mut self.hosts, &claim, &script) {
            Err(_) if self.hosts.is_cut_off() => {}
            shorter => shorter?.into_iter().for_each(|(shorter, _)| board.post(shorter)),
        }
        if board.options.until_first && rank.harm != Harm::Danger {
            board.close();
        }
        Ok(())
    }

    /// Lets the pursuit of a cause go on from an incident. Now and then, and if it is the best so far, it also gets
    /// it without the steps that the cause does not need: there the other servers have not yet moved on.
    fn add_to_pursuit(
        &mut self,
        cause: &Arc<Breach>,
        incident: &Incident,
        is_best: bool,
    ) -> Result<(), DriverError> {
        let place = self.pursuits.iter().position(|it| it.cause.is_like(cause));
        let place = place.unwrap_or(self.pursuits.len());
        if place == MOST_PURSUITS || self.board.options.knows(cause) || !self.is_open(cause) {
            return Ok(());
        }
        if place == self.pursuits.len() {
            self.pursuits.push(Pursuit::new(Arc::clone(cause), self.seed));
        }
        let pursuit = &mut self.pursuits[place];
        if self.board.is_open() && pursuit.should_shrink(incident.cluster.size(), is_best) {
            let claim = Claim::of(incident, cause, self.capabilities);
            let script = claim.shorten(&mut self.hosts, incident, || self.board.may_shorten());
            let short = execution::follow_loosely(&mut self.hosts, self.capabilities, &script);
            if let Some(short) = self.hosts.unless_dropped(short)?
                && short.violations.cause().is_some()
                && !short.is_over
            {
                pursuit.runs.go_on_from(short);
            }
        }
        pursuit.runs.add(&incident.cluster);
        Ok(())
    }

    /// Returns whether a better run with this cause is still wanted: one with damage, that TCP can make.
    fn is_open(&self, cause: &Breach) -> bool {
        self.board.rank(cause).is_some_and(|best| {
            best.harm != Harm::Damage || best.needs_disorder || best.size == Size::Small
        })
    }

    /// Lets the pursuits share as many steps as the other runs have just taken.
    fn pursue(&mut self, steps: u64) -> Result<(), DriverError> {
        let open = self.pursuits.iter().filter(|it| self.is_open(&it.cause)).count().max(1);
        let steps = steps.div_ceil(open as u64);
        for place in 0..self.pursuits.len() {
            let is_eager = self.pursuits[place].steps < EAGER_STEPS;
            if self.is_open(&self.pursuits[place].cause) {
                self.pursuits[place].earn(steps);
            }
            while self.pursuits[place].has_budget() && self.board.is_open() {
                let (pursuit, began) = (&mut self.pursuits[place], self.reach.steps);
                let ran = pursuit.runs.next(&mut self.hosts, self.capabilities, &mut self.reach);
                pursuit.steps += self.reach.steps - began + 1;
                // Driver errors are ignored: after a violation, a server may be in a state that its driver cannot show.
                for incident in &ran.unwrap_or_default() {
                    if let Some(cause) = incident.cluster.violations.cause() {
                        self.report(incident, cause)?;
                    }
                }
            }
            if self.board.options.until_first && !is_eager {
                self.board.close();
            }
        }
        Ok(())
    }
}
