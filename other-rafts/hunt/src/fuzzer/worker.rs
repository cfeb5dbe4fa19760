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
use crate::fuzzer::options::Method;
use crate::fuzzer::shared_state::Board;
use crate::generator::scheduler::{LongRuns, Means};
use crate::script::Script;
use crate::shrink::execution::{self, Incident, Size};
use crate::shrink::finding::Finding;
use crate::shrink::reproducer::Claim;
use crate::target::Hosts;
use crate::target::path::{self, MOST_SERVERS, hash};

/// The most clusters that all threads keep for their long runs. Each takes some 20 kB.
const ROOM: usize = 20_000;

/// The most pursuits of a thread.
const MOST_PURSUITS: usize = 8;

/// For so many steps, a pursuit gets its whole share. Then it gets a fourth of it.
const EAGER_STEPS: u64 = 60_000;

/// The runs that look for the damage of one cause.
struct Pursuit {
    cause: Arc<Breach>,
    runs: LongRuns,
    steps: u64,
    /// The steps that it may still take.
    credit: i64,
    /// For each number of servers, the steps after which an incident is shortened again.
    next_short_incident: [u64; MOST_SERVERS],
}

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
    has_seen_slowness: bool,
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
        Hunter {
            hosts,
            reach: Reach::default(),
            capabilities,
            board,
            thread,
            seed,
            pursuits: Vec::new(),
            has_seen_slowness: false,
        }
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
            let mut means = Means {
                hosts: &mut self.hosts,
                capabilities: self.capabilities,
                reach: &mut self.reach,
            };
            for incident in runs.next(&mut means)? {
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
        Ok(incidents
            .iter()
            .flat_map(Incident::causes)
            .any(|cause| self.board.rank(cause).is_some()))
    }

    /// Gives all its time to the pursuits, as long as they are eager.
    pub(crate) fn pursue_eagerly(&mut self) -> Result<(), DriverError> {
        let is_eager = |hunter: &Hunter<'_>, it: &Pursuit| {
            it.steps < EAGER_STEPS / 4 && hunter.is_open(&it.cause)
        };
        while self.board.is_open() && self.pursuits.iter().any(|it| is_eager(self, it)) {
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
            board.options.knows(cause) || (rank.harm == Harm::Stall && self.has_seen_slowness);
        if confirmed.is_err() && self.hosts.is_cut_off() && is_usual {
            return Ok(());
        }
        let Some((finding, incident)) = confirmed? else {
            self.has_seen_slowness |= rank.harm == Harm::Stall;
            // Servers that were only slow to recover are no mystery, and neither are those with threads.
            if rank.harm != Harm::Stall && self.hosts.has_threads {
                self.hosts.dropped += 1;
            } else if rank.harm != Harm::Stall {
                board.doubt(cause, self.hosts.difference.take());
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
            let runs = LongRuns::for_damage(Rng::with_seed(hash(&(self.seed, cause.name()))));
            let cause = Arc::clone(cause);
            self.pursuits.push(Pursuit {
                cause,
                runs,
                steps: 0,
                credit: 0,
                next_short_incident: [0; MOST_SERVERS],
            });
        }
        let pursuit = &mut self.pursuits[place];
        let due = &mut pursuit.next_short_incident[path::place(incident.cluster.size())];
        if (is_best || pursuit.steps >= *due) && self.board.is_open() {
            *due = 2 * pursuit.steps + EAGER_STEPS / 4;
            let claim = Claim::of(incident, cause, self.capabilities);
            let script = claim.shorten(&mut self.hosts, incident, || self.board.may_shorten());
            let short = execution::follow_loosely(&mut self.hosts, self.capabilities, &script);
            if let Some(short) = self.hosts.unless_dropped(short)?
                && short.cause().is_some()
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
            let cause = Arc::clone(&self.pursuits[place].cause);
            let is_eager = self.pursuits[place].steps < EAGER_STEPS;
            let share = if is_eager { steps } else { steps.div_ceil(4) };
            self.pursuits[place].credit +=
                if self.is_open(&cause) { share.cast_signed() } else { 0 };
            while self.pursuits[place].credit > 0 && self.board.is_open() {
                let (pursuit, began) = (&mut self.pursuits[place], self.reach.steps);
                let mut means = Means {
                    hosts: &mut self.hosts,
                    capabilities: self.capabilities,
                    reach: &mut self.reach,
                };
                // After a broken obligation, a server may be in a state that its driver cannot show.
                let incidents = pursuit.runs.next(&mut means).unwrap_or_default();
                let taken = self.reach.steps - began + 1;
                (pursuit.steps, pursuit.credit) =
                    (pursuit.steps + taken, pursuit.credit - taken.cast_signed());
                for incident in &incidents {
                    incident
                        .cluster
                        .cause()
                        .map_or(Ok(()), |cause| self.report(incident, cause))?;
                }
            }
            if self.board.options.until_first && !is_eager {
                self.board.close();
            }
        }
        Ok(())
    }
}
