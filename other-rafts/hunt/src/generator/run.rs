//! One long run: its moves, the clusters that it keeps for later runs, and what it tries on the side.

use std::ops::RangeInclusive;

use itertools::Itertools as _;

use crate::cluster::capabilities::{Feature, Theme};
use crate::coverage::pairs::Activity;
use crate::coverage::states::Shapes;
use crate::coverage::transitions::{self, Situations};
use crate::generator::fault_rates::Mix;
use crate::generator::scenarios::isolation::Absence;
use crate::generator::walk::{Goal, Group, Stop, Walk};
use crate::liveness_oracle::{self, Manner, Trial};
use crate::safety_oracle::ledger::log;
use crate::script::Mishap;
use crate::shrink::execution::Incident;

/// The single steps of a plain run.
const PLAIN_STEPS: usize = 200;

/// The ways in which one run lets its pair meet. They share the steps that prepare it.
const OVERLAPS: usize = 3;

/// The most episodes that a late job outlasts.
const EPISODES: usize = 3;

pub(crate) struct LongRun<'r, 'd> {
    pub(crate) walk: Walk<'r, 'd>,
    pub(crate) shapes: &'r mut Shapes,
    /// The [majorities](transitions::majority) that overlaps have left.
    pub(crate) majorities: &'r mut Situations,
    /// Whether attempts to recover have had less than their share of the steps.
    pub(crate) may_recover: bool,
    pub(crate) in_recovery: u64,
    pub(crate) incidents: Vec<Incident>,
}

impl LongRun<'_, '_> {
    pub(crate) fn plain(&mut self) -> Result<(), Stop> {
        (0..PLAIN_STEPS).try_for_each(|_| self.walk.single_step())?;
        self.recover(self.last())
    }

    /// Goes on from the step of a server, for which a run has done so some times before.
    pub(crate) fn after_rare_step(&mut self, server: u64, before: u32) -> Result<(), Stop> {
        if before == 0 && self.walk.goal == Goal::Damage {
            self.probe()?;
        }
        let is_fresh = self.walk.rng.u32(..=before) == 0;
        if is_fresh {
            self.recover(server)?;
        }
        match self.walk.cluster.events.last().and_then(|it| it.mishap.as_ref()) {
            Some(Mishap::Crash(_)) if is_fresh => self.aside(|run| run.walk.rival_of(server))?,
            Some(Mishap::Error(_)) if is_fresh => {
                (0..3).try_for_each(|_| self.aside(|run| run.walk.rival_after_restart(server)))?;
            }
            _ => {}
        }
        self.walk.move_after(server)?;
        self.look_around(if is_fresh { 50 } else { 10 })?;
        self.moves(0..=2)
    }

    /// Lets the messages arrive that are under way, without faults, in a few ways.
    pub(crate) fn flush(&mut self) -> Result<(), Stop> {
        self.walk.mix = Mix::default();
        (0..3).try_for_each(|_| self.aside(|run| run.walk.flush()))
    }

    /// Makes some moves, and looks at the shapes that they lead to.
    pub(crate) fn moves(&mut self, number: RangeInclusive<u8>) -> Result<(), Stop> {
        // The messages that a wrong step has sent are often enough for its damage, and most moves lose them.
        if self.walk.goal == Goal::Damage && self.walk.chance(15) {
            self.aside(|run| run.walk.flush())?;
        }
        for _ in 0..self.walk.rng.u8(number) {
            self.walk.any_move()?;
            self.look_around(5)?;
        }
        Ok(())
    }

    /// Lets a server be absent, come back, and show in several ways what it has made of that.
    pub(crate) fn absence(&mut self, theme: Theme) -> Result<(), Stop> {
        let Some(absence) = self.walk.absence(theme, None)? else { return Ok(()) };
        if self.walk.capabilities.has(Feature::Reads) && self.walk.cluster.leads(absence.server) {
            (0..3).try_for_each(|_| self.aside(|run| run.walk.stale_read(absence.server)))?;
        }
        self.look_around(0)?;
        let mut is_stuck = false;
        if self.walk.chance(90) {
            is_stuck = self.walk.return_of(absence)?;
            self.look_around(0)?;
        }
        if is_stuck || self.walk.chance(40) {
            self.try_recovery(absence.server, if is_stuck { 0 } else { 60 })?;
        }
        self.aside(|run| run.walk.aftermath(absence))?;
        if (theme.snapshots || theme.members) && self.walk.chance(60) {
            self.aside(|run| run.walk.sequel(absence).and_then(|()| run.takeover(absence)))?;
        }
        self.takeover(absence)
    }

    /// Keeps a job waiting for some episodes. After each, it ends in a copy of the cluster.
    pub(crate) fn late_job(&mut self, theme: Theme) -> Result<(), Stop> {
        let Some(server) = self.walk.begin_late_job(theme)? else { return Ok(()) };
        for _ in 0..EPISODES {
            if !self.walk.has_job(server) {
                break;
            }
            self.walk.episode(server, theme)?;
            self.aside(|run| {
                run.walk.end_late_job(server)?;
                run.sometimes_recover(server)?;
                // Only a restart shows what the job has done to the disk, and the next write may repair that.
                run.walk.restart(server)?;
                run.sometimes_recover(server)
            })?;
        }
        Ok(())
    }

    fn sometimes_recover(&mut self, server: u64) -> Result<(), Stop> {
        if self.walk.chance(15) { self.try_recovery(server, 50) } else { Ok(()) }
    }

    /// Lets a rare pair of activities meet, and the leader fail then.
    pub(crate) fn overlaps(&mut self, theme: Theme) -> Result<(), Stop> {
        let walk = &mut self.walk;
        let activities = Activity::possible(walk.capabilities, theme);
        let pair = walk.reach.pairs.rare(&activities, theme.is_timed, walk.rng);
        let Some(pair) = pair else { return Ok(()) };
        let Some(leader) = walk.prepare(pair)? else { return Ok(()) };
        (0..OVERLAPS).try_for_each(|_| {
            self.aside(|run| run.walk.overlap(leader, pair).and_then(|()| run.failover(leader)))
        })
    }

    /// Replaces a leader. Its successor reaches only one server, or else commits while the former leader has clients.
    fn failover(&mut self, former: u64) -> Result<(), Stop> {
        self.recover_if_rare()?;
        let others = self.walk.cut_off_from(former);
        let Some(leader) = self.walk.replace(former, others)? else { return Ok(()) };
        for server in self.walk.cluster.ids().filter(|id| *id != leader) {
            self.aside(|run| {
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
        self.look_around(0)
    }

    /// Tries each recovery without the leader, if its like has seldom occurred: the 1st, the 8th, the 64th time.
    fn recover_if_rare(&mut self) -> Result<(), Stop> {
        let leader = self.walk.newest_leader(Group::ALL);
        let mut trials = liveness_oracle::hardest_trials(self.walk.cluster);
        trials.retain(|trial| leader.is_none_or(|id| !trial.up.contains(&id)));
        for mut trial in trials {
            let count = self.majorities.count(transitions::majority(self.walk.cluster, &trial.up));
            if count == 8_u32.pow(count.ilog(8)) {
                self.walk.rng.shuffle(&mut trial.up);
                self.attempt(trial)?;
            }
        }
        Ok(())
    }

    fn takeover(&mut self, absence: Absence) -> Result<(), Stop> {
        if self.walk.takeover(absence)? {
            self.try_recovery(absence.server, 100)?;
        }
        self.look_around(10)
    }

    /// Keeps the cluster after a move if it is rare in some way, and tries what may follow from it. A recovery is
    /// due in so many percent of the moves.
    fn look_around(&mut self, percent: u8) -> Result<(), Stop> {
        let walk = &mut self.walk;
        if self.shapes.keep(walk.cluster, walk.rng) && walk.goal == Goal::Damage {
            self.probe()?;
        }
        if self.walk.cluster.clocks.is_some() && !self.walk.is_timed && self.walk.chance(5) {
            let mix = std::mem::take(&mut self.walk.mix);
            self.aside(|run| run.walk.pester())?;
            self.walk.mix = mix;
        }
        if self.walk.chance(percent) { self.recover(self.last()) } else { Ok(()) }
    }

    /// Returns the server of the last step.
    fn last(&self) -> u64 {
        self.walk.cluster.events.last().map_or(0, |event| event.server)
    }

    /// Tries a recovery, unless those have had their share of the steps.
    fn recover(&mut self, server: u64) -> Result<(), Stop> {
        if self.may_recover { self.try_recovery(server, 50) } else { Ok(()) }
    }

    /// Lets a copy of the cluster recover, if possible with a certain server. A leader repairs what the others get
    /// wrong, so `without_leader` percent of the recoveries go without it.
    fn try_recovery(&mut self, server: u64, without_leader: u8) -> Result<(), Stop> {
        let walk = &mut self.walk;
        let mut trials = liveness_oracle::hardest_trials(walk.cluster);
        walk.rng.shuffle(&mut trials);
        let (leader, is_down) = (walk.newest_leader(Group::ALL), walk.chance(without_leader));
        let unfitness = |Trial { up, .. }: &Trial| {
            (!up.contains(&server), leader.is_some_and(|it| up.contains(&it) == is_down))
        };
        let Some(mut trial) = trials.into_iter().min_by_key(unfitness) else { return Ok(()) };
        // That server gets the first chance to lead, half of the time.
        let first = trial.up.iter().position(|id| *id == server && walk.rng.bool());
        let first = first.unwrap_or_else(|| walk.rng.usize(..trial.up.len()));
        trial.up.rotate_left(first);
        // A recovery by timers takes many steps.
        let percent = if walk.is_timed { 50 } else { 10 };
        if walk.cluster.clocks.is_some() && walk.chance(percent) {
            trial.manner = Manner::Timed;
        } else if walk.capabilities.conventions.recovers_quietly && walk.rng.bool() {
            trial.manner = Manner::Quiet;
        }
        self.attempt(trial)
    }

    fn attempt(&mut self, trial: Trial) -> Result<(), Stop> {
        let walk = &mut self.walk;
        let (mut cluster, began) = (walk.cluster.clone(), walk.hosts.steps);
        liveness_oracle::attempt(&mut cluster, walk.hosts, walk.capabilities, &trial)
            .map_err(Stop::Driver)?;
        self.in_recovery += walk.hosts.steps - began;
        walk.reach.recoveries += 1;
        self.incidents.push(Incident::new(cluster, Some((walk.cluster.events.len(), trial))));
        Ok(())
    }

    /// Makes some moves in a copy of the cluster, and notes what they find.
    fn aside(&mut self, moves: impl FnOnce(&mut Self) -> Result<(), Stop>) -> Result<(), Stop> {
        let (cluster, ongoing) = (self.walk.cluster.clone(), self.walk.ongoing.clone());
        let ended = moves(self);
        self.walk.ongoing = ongoing;
        if let Err(Stop::Driver(_)) = ended {
            return ended;
        }
        self.incidents.push(Incident::new(std::mem::replace(self.walk.cluster, cluster), None));
        Ok(())
    }

    /// Tries to elect each server that lacks a decided entry, in a copy of the cluster without faults.
    fn probe(&mut self) -> Result<(), Stop> {
        let (ledger, mix) = (&self.walk.cluster.ledger, std::mem::take(&mut self.walk.mix));
        let lacking =
            ledger.servers.iter().filter(|it| ledger.decided_in(log(it)) < ledger.decided());
        for server in lacking.map(|it| it.id.0).collect_vec() {
            self.aside(|run| run.walk.campaign(server, Group::ALL, 3))?;
        }
        self.walk.mix = mix;
        Ok(())
    }
}
