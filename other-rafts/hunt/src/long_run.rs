//! One long run: its moves, the clusters that it keeps for later runs, and what it tries on the side.

use std::ops::RangeInclusive;

use itertools::Itertools as _;
use rustc_hash::FxHashMap;

use crate::absence::Absence;
use crate::capabilities::Feature;
use crate::hosts::hash;
use crate::incident::Incident;
use crate::judge::ledger::log;
use crate::mix::Theme;
use crate::recovery::{self, Trial};
use crate::relations::relations;
use crate::shapes::Shapes;
use crate::situations::Situation;
use crate::walk::{Goal, Group, Stop, Walk};

/// The single steps of a plain run.
const PLAIN_STEPS: usize = 200;

pub(crate) struct LongRun<'r, 'd> {
    pub(crate) walk: Walk<'r, 'd>,
    pub(crate) shapes: &'r mut Shapes,
    pub(crate) recoveries: &'r mut FxHashMap<u64, u32>,
    /// Whether attempts to recover have had less than their share of the steps.
    pub(crate) may_recover: bool,
    pub(crate) in_recovery: u64,
    pub(crate) incidents: Vec<Incident>,
}

impl LongRun<'_, '_> {
    pub(crate) fn plain(&mut self) -> Result<(), Stop> {
        (0..PLAIN_STEPS).try_for_each(|_| self.walk.single_step())?;
        self.recover(Some(self.last()))
    }

    /// Goes on from the step of a server, for which a run has done so some times before.
    pub(crate) fn after_rare_step(&mut self, server: u64, before: u32) -> Result<(), Stop> {
        if before == 0 && self.walk.goal == Goal::Damage {
            self.probe()?;
        }
        let is_fresh = self.walk.rng.u32(..=before) == 0;
        self.recover(is_fresh.then_some(server))?;
        if is_fresh && self.walk.cluster.events.last().is_some_and(|it| it.crash_after.is_some()) {
            self.aside(|run| run.walk.rival_of(server))?;
        }
        self.walk.move_after(server)?;
        self.look_around(if is_fresh { 50 } else { 10 })?;
        self.moves(0..=2)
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
        let Some(absence) = self.walk.absence(theme)? else { return Ok(()) };
        if self.walk.capabilities.has(Feature::Reads) && self.walk.cluster.leads(absence.server) {
            (0..3).try_for_each(|_| self.aside(|run| run.walk.stale_read(absence.server)))?;
        }
        self.look_around(0)?;
        for _ in 0..if absence.has_stale_members() { 2 } else { 0 } {
            self.try_recovery(Some(absence.server), 60)?;
        }
        let mut is_stuck = false;
        if self.walk.chance(90) {
            is_stuck = self.walk.return_of(absence)?;
            self.look_around(0)?;
        }
        if is_stuck || self.walk.chance(if absence.has_stale_members() { 15 } else { 40 }) {
            self.try_recovery(Some(absence.server), if is_stuck { 0 } else { 60 })?;
        }
        self.aside(|run| run.walk.aftermath(absence))?;
        if (theme.snapshots || theme.members) && self.walk.chance(60) {
            self.aside(|run| run.walk.sequel(absence).and_then(|()| run.takeover(absence)))?;
        }
        self.takeover(absence)
    }

    fn takeover(&mut self, absence: Absence) -> Result<(), Stop> {
        if self.walk.takeover(absence)? {
            self.try_recovery(Some(absence.server), 100)?;
        }
        self.look_around(10)
    }

    /// Keeps the cluster after a move if it is rare in some way, and tries what may follow from it. A recovery is
    /// due in so many percent of the moves.
    fn look_around(&mut self, percent: u8) -> Result<(), Stop> {
        let walk = &mut self.walk;
        if walk.cluster.steps <= walk.longest {
            for (server, relation) in relations(walk.cluster, &walk.cluster.ids().collect_vec()) {
                walk.situations.note(relation, walk.cluster, server, walk.rng);
            }
        }
        if self.shapes.keep(walk.cluster, walk.rng) && walk.goal == Goal::Damage {
            self.probe()?;
        }
        let is_due = self.walk.chance(percent);
        self.recover(is_due.then(|| self.last()))
    }

    /// Returns the server of the last step.
    fn last(&self) -> u64 {
        self.walk.cluster.events.last().map_or(0, |event| event.server)
    }

    /// Tries a recovery, unless those have had their share of the steps.
    fn recover(&mut self, due: Option<u64>) -> Result<(), Stop> {
        if self.may_recover { self.try_recovery(due, 50) } else { Ok(()) }
    }

    /// Lets a copy of the cluster recover, with the servers that have the rarest relation. Unless one is `due` with
    /// some server, a relation that was tried often is seldom tried again. A leader repairs what the others get wrong,
    /// so `without_leader` percent of the recoveries that are due go without it.
    fn try_recovery(&mut self, due: Option<u64>, without_leader: u8) -> Result<(), Stop> {
        let (is_due, last) = (due.is_some(), due.unwrap_or_else(|| self.last()));
        let (walk, tried) = (&mut self.walk, &mut *self.recoveries);
        let mut trials = recovery::trials(walk.cluster);
        // The fewer servers are up, the more each is needed. With all of them, each has to catch up.
        let (size, fewest) =
            (walk.cluster.ledger.servers.len(), trials.iter().map(|it| it.up.len()).min());
        trials.retain(|trial| trial.up.len() == size || Some(trial.up.len()) == fewest);
        walk.rng.shuffle(&mut trials);
        let (leader, is_down) = (walk.newest_leader(Group::ALL), walk.chance(without_leader));
        let keys = |trial: &Trial| {
            let key = |(_, it): (_, Situation)| hash(&(it.outline, trial.up.len() == size));
            relations(walk.cluster, &trial.up).into_iter().map(key).collect_vec()
        };
        let rarest = |keys: &[u64]| {
            keys.iter().map(|key| tried.get(key).copied().unwrap_or(0)).min().unwrap_or(20)
        };
        let trials = trials.into_iter().map(|trial| (keys(&trial), trial));
        let rating = |(keys, trial): &(Vec<u64>, Trial)| {
            let is_unfit = leader.is_some_and(|it| trial.up.contains(&it) == is_down);
            (is_due && !trial.up.contains(&last), is_due && is_unfit, rarest(keys))
        };
        let Some((keys, mut trial)) = trials.min_by_key(rating) else { return Ok(()) };
        if !is_due && walk.rng.u32(..=rarest(&keys).saturating_pow(2)) > 0 {
            return Ok(());
        }
        for key in keys {
            *tried.entry(key).or_default() += 1;
        }
        // The server of the last step gets the first chance to lead, half of the time.
        let first = trial.up.iter().position(|id| *id == last && walk.rng.bool());
        let first = first.unwrap_or_else(|| walk.rng.usize(..trial.up.len()));
        trial.up.rotate_left(first);
        let (mut cluster, began) = (walk.cluster.clone(), walk.hosts.steps);
        recovery::attempt(&mut cluster, walk.hosts, walk.capabilities, &trial)
            .map_err(Stop::Driver)?;
        self.in_recovery += walk.hosts.steps - began;
        walk.reach.recoveries += 1;
        self.incidents.push(Incident::new(cluster, Some((walk.cluster.events.len(), trial))));
        Ok(())
    }

    /// Makes some moves in a copy of the cluster, and notes what they find.
    fn aside(&mut self, moves: impl FnOnce(&mut Self) -> Result<(), Stop>) -> Result<(), Stop> {
        let cluster = self.walk.cluster.clone();
        let ended = moves(self);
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
