//! One run: plays a scenario, adds new states to the corpus, and forks the cluster to check liveness.

use std::ops::RangeInclusive;

use itertools::Itertools as _;

use crate::cluster::Feature;
use crate::coverage::transitions::{self, TransitionCorpus};
use crate::coverage::{Activity, StateCorpus};
use crate::generator::fault_rates::FaultRates;
use crate::generator::scenarios::isolation::Isolation;
use crate::generator::walk::{Goal, Group, Stop, Walk};
use crate::liveness_oracle::{self, Recovery, Workload};
use crate::safety_oracle::ghost_state::log;
use crate::script::StepFault;
use crate::shrink::execution::Execution;

const PLAIN_STEPS: usize = 200;

/// How many times one run tries to overlap its pair of activities, each time on a clone of the prepared cluster.
const OVERLAPS: usize = 3;

const EPISODES: usize = 3;

pub(crate) struct Run<'r, 'd> {
    pub(crate) walk: Walk<'r, 'd>,
    pub(crate) states: &'r mut StateCorpus,
    /// Hit counts of [majority signatures](transitions::majority). At a failover, only rare ones get a liveness check.
    pub(crate) majorities: &'r mut TransitionCorpus,
    /// Whether the budget has steps left for liveness checks (recovery attempts).
    pub(crate) may_recover: bool,
    pub(crate) in_recovery: u64,
    pub(crate) executions: Vec<Execution>,
}

impl Run<'_, '_> {
    pub(crate) fn plain(&mut self) -> Result<(), Stop> {
        (0..PLAIN_STEPS).try_for_each(|_| self.walk.single_step())?;
        self.recover(self.last())
    }

    /// Continues from a seed in which `server` took a rare step. `before` counts the earlier runs from this seed.
    pub(crate) fn after_rare_step(&mut self, server: u64, before: u32) -> Result<(), Stop> {
        if before == 0 && self.walk.goal == Goal::Damage {
            self.probe()?;
        }
        let is_fresh = self.walk.rng.u32(..=before) == 0;
        if is_fresh {
            self.recover(server)?;
        }
        match self.walk.cluster.events.last().and_then(|it| it.fault.as_ref()) {
            Some(StepFault::Crash(_)) if is_fresh => {
                self.in_fork(|run| run.walk.rival_of(server))?;
            }
            Some(StepFault::Error(_)) if is_fresh => {
                (0..3)
                    .try_for_each(|_| self.in_fork(|run| run.walk.rival_after_restart(server)))?;
            }
            _ => {}
        }
        self.walk.move_after(server)?;
        self.update_corpus(if is_fresh { 50 } else { 10 })?;
        self.moves(0..=2)
    }

    /// Delivers the messages in flight, without faults, in three forks.
    pub(crate) fn flush(&mut self) -> Result<(), Stop> {
        self.walk.rates = FaultRates::default();
        (0..3).try_for_each(|_| self.in_fork(|run| run.walk.flush()))
    }

    /// Makes a random number of moves, and updates the corpus after each.
    pub(crate) fn moves(&mut self, number: RangeInclusive<u8>) -> Result<(), Stop> {
        // Most moves would drop the messages of the buggy step, but delivering them is often enough to cause the damage.
        if self.walk.goal == Goal::Damage && self.walk.chance(15) {
            self.in_fork(|run| run.walk.flush())?;
        }
        for _ in 0..self.walk.rng.u8(number) {
            self.walk.any_move()?;
            self.update_corpus(5)?;
        }
        Ok(())
    }

    /// Isolates a server, reconnects it, and tests its resulting state in several forks.
    pub(crate) fn isolation(&mut self) -> Result<(), Stop> {
        let Some(isolation) = self.walk.isolation(None)? else { return Ok(()) };
        if self.walk.capabilities.has(Feature::Reads) && self.walk.cluster.leads(isolation.server) {
            (0..3).try_for_each(|_| self.in_fork(|run| run.walk.stale_read(isolation.server)))?;
        }
        self.update_corpus(0)?;
        let mut is_stuck = false;
        if self.walk.chance(90) {
            is_stuck = self.walk.reconnect(isolation)?;
            self.update_corpus(0)?;
        }
        if is_stuck || self.walk.chance(40) {
            self.try_recovery(isolation.server, if is_stuck { 0 } else { 60 })?;
        }
        self.in_fork(|run| run.walk.deliver_delayed(isolation))?;
        if (self.walk.features.snapshots || self.walk.features.members) && self.walk.chance(60) {
            self.in_fork(|run| {
                run.walk.revisit_old_state(isolation).and_then(|()| run.takeover(isolation))
            })?;
        }
        self.takeover(isolation)
    }

    /// Keeps a background job pending through several cluster events. After each event, a fork lets the job finish.
    pub(crate) fn late_job(&mut self) -> Result<(), Stop> {
        let Some(server) = self.walk.begin_late_job()? else { return Ok(()) };
        for _ in 0..EPISODES {
            if !self.walk.has_job(server) {
                break;
            }
            self.walk.episode(server)?;
            self.in_fork(|run| {
                run.walk.end_late_job(server)?;
                run.sometimes_recover(server)?;
                // Restart at once to expose what the job wrote to disk, before a later write can repair it.
                run.walk.restart(server)?;
                run.sometimes_recover(server)
            })?;
        }
        Ok(())
    }

    fn sometimes_recover(&mut self, server: u64) -> Result<(), Stop> {
        if self.walk.chance(15) { self.try_recovery(server, 50) } else { Ok(()) }
    }

    /// Overlaps a rarely covered pair of activities, and then fails the leader.
    pub(crate) fn overlaps(&mut self) -> Result<(), Stop> {
        let walk = &mut self.walk;
        let activities = Activity::possible(walk.capabilities, walk.features);
        let pair = walk.reach.pairs.rare(&activities, walk.features.is_timed, walk.rng);
        let Some(pair) = pair else { return Ok(()) };
        let Some(leader) = walk.prepare(pair)? else { return Ok(()) };
        (0..OVERLAPS).try_for_each(|_| {
            self.in_fork(|run| run.walk.overlap(leader, pair).and_then(|()| run.failover(leader)))
        })
    }

    /// Replaces the leader `former`. For each other server, a fork lets the new leader talk to that server alone. The main
    /// run lets the new leader commit a command, and then tries a stale read at `former`.
    fn failover(&mut self, former: u64) -> Result<(), Stop> {
        self.recover_if_rare()?;
        let others = self.walk.cut_off_from(former);
        let Some(leader) = self.walk.replace(former, others)? else { return Ok(()) };
        for server in self.walk.cluster.ids().filter(|id| *id != leader) {
            self.in_fork(|run| {
                run.walk.deliver_all(Group::of([leader, server]))?;
                run.recover_if_rare()
            })?;
        }
        let walk = &mut self.walk;
        walk.propose(leader)?;
        walk.deliver_all(others)?;
        let rest = Group::of(walk.cluster.ids().filter(|id| !others.has(*id)));
        walk.deliver_all(rest)?;
        if walk.capabilities.has(Feature::Reads) {
            walk.stale_read(former)?;
        }
        self.update_corpus(0)
    }

    /// Checks that the cluster recovers without its leader, but only on the 1st, 8th, 64th, ... hit of a majority signature.
    fn recover_if_rare(&mut self) -> Result<(), Stop> {
        let leader = self.walk.newest_leader(Group::ALL);
        let mut recoveries = liveness_oracle::hardest_recoveries(self.walk.cluster);
        recoveries.retain(|recovery| leader.is_none_or(|id| !recovery.up.contains(&id)));
        for mut recovery in recoveries {
            let count =
                self.majorities.count(transitions::majority(self.walk.cluster, &recovery.up));
            if count == 8_u32.pow(count.ilog(8)) {
                self.walk.rng.shuffle(&mut recovery.up);
                self.attempt(recovery)?;
            }
        }
        Ok(())
    }

    fn takeover(&mut self, isolation: Isolation) -> Result<(), Stop> {
        if self.walk.takeover(isolation)? {
            self.try_recovery(isolation.server, 100)?;
        }
        self.update_corpus(10)
    }

    /// Adds the cluster to the corpus if its state is new, and checks liveness with a probability of `percent`.
    fn update_corpus(&mut self, percent: u8) -> Result<(), Stop> {
        let walk = &mut self.walk;
        if self.states.keep(walk.cluster, walk.rng) && walk.goal == Goal::Damage {
            self.probe()?;
        }
        if self.walk.cluster.clocks.is_some() && !self.walk.features.is_timed && self.walk.chance(5)
        {
            let rates = std::mem::take(&mut self.walk.rates);
            self.in_fork(|run| run.walk.repeat_pre_votes())?;
            self.walk.rates = rates;
        }
        if self.walk.chance(percent) { self.recover(self.last()) } else { Ok(()) }
    }

    /// Returns the server of the last step.
    fn last(&self) -> u64 {
        self.walk.cluster.events.last().map_or(0, |event| event.server)
    }

    /// Checks liveness, if the budget allows.
    fn recover(&mut self, server: u64) -> Result<(), Stop> {
        if self.may_recover { self.try_recovery(server, 50) } else { Ok(()) }
    }

    /// Checks liveness in a fork, preferring a majority that contains `server`. A live leader masks its followers' bugs, so
    /// `without_leader` percent of the attempts prefer a majority that excludes the leader.
    fn try_recovery(&mut self, server: u64, without_leader: u8) -> Result<(), Stop> {
        let walk = &mut self.walk;
        let mut recoveries = liveness_oracle::hardest_recoveries(walk.cluster);
        walk.rng.shuffle(&mut recoveries);
        let (leader, is_down) = (walk.newest_leader(Group::ALL), walk.chance(without_leader));
        let unfitness = |Recovery { up, .. }: &Recovery| {
            (!up.contains(&server), leader.is_some_and(|it| up.contains(&it) == is_down))
        };
        let Some(mut recovery) = recoveries.into_iter().min_by_key(unfitness) else {
            return Ok(());
        };
        // Half of the time, `server` campaigns first.
        let first = recovery.up.iter().position(|id| *id == server && walk.rng.bool());
        let first = first.unwrap_or_else(|| walk.rng.usize(..recovery.up.len()));
        recovery.up.rotate_left(first);
        // Recovery in virtual time takes many steps, so it is tried less often.
        let percent = if walk.features.is_timed { 50 } else { 10 };
        if walk.cluster.clocks.is_some() && walk.chance(percent) {
            recovery.workload = Workload::Timed;
        } else if walk.capabilities.conventions.recovers_quietly && walk.rng.bool() {
            recovery.workload = Workload::Quiet;
        }
        self.attempt(recovery)
    }

    fn attempt(&mut self, recovery: Recovery) -> Result<(), Stop> {
        let walk = &mut self.walk;
        let (mut cluster, began) = (walk.cluster.clone(), walk.target.steps);
        liveness_oracle::attempt(&mut cluster, walk.target, walk.capabilities, &recovery)
            .map_err(Stop::Driver)?;
        self.in_recovery += walk.target.steps - began;
        walk.reach.recoveries += 1;
        self.executions.push(Execution::new(cluster, Some((walk.cluster.events.len(), recovery))));
        Ok(())
    }

    /// Runs `moves` on a clone of the cluster, and keeps the resulting execution.
    fn in_fork(&mut self, moves: impl FnOnce(&mut Self) -> Result<(), Stop>) -> Result<(), Stop> {
        let (cluster, ongoing) = (self.walk.cluster.clone(), self.walk.ongoing.clone());
        let ended = moves(self);
        self.walk.ongoing = ongoing;
        if let Err(Stop::Driver(_)) = ended {
            return ended;
        }
        self.executions.push(Execution::new(std::mem::replace(self.walk.cluster, cluster), None));
        Ok(())
    }

    /// Tries to elect each server that lacks a committed entry, in a fork without faults.
    fn probe(&mut self) -> Result<(), Stop> {
        let (ghost, rates) = (&self.walk.cluster.ghost, std::mem::take(&mut self.walk.rates));
        let lacking = ghost.servers.iter().filter(|it| ghost.decided_in(log(it)) < ghost.decided());
        for server in lacking.map(|it| it.id.0).collect_vec() {
            self.in_fork(|run| run.walk.campaign(server, Group::ALL, 3))?;
        }
        self.walk.rates = rates;
        Ok(())
    }
}
