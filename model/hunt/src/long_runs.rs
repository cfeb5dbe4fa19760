//! Long runs that go on from each other. With one seed they are the same every time.

use std::ops::RangeInclusive;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_driver::{DriverError, Input};
use rustc_hash::FxHashMap;

use crate::capabilities::{Capabilities, Feature};
use crate::cluster::Cluster;
use crate::hosts::{Hosts, hash, place};
use crate::incident::Incident;
use crate::judge::ledger::log;
use crate::mix::{Mix, Theme};
use crate::reach::Reach;
use crate::recovery::{self, Trial};
use crate::relations::relations;
use crate::shapes::Shapes;
use crate::situations::{Situation, Situations};
use crate::walk::{Goal, Group, Stop, Walk};

/// The share of the steps that attempts to recover may have, in percent.
const RECOVERY_SHARE: u64 = 30;

/// The share of the steps that plain runs have, in percent. They reach what no move aims at.
const PLAIN_SHARE: u64 = 10;

/// The share of the steps that absences have, in percent.
const ABSENCE_SHARE: u64 = 40;

/// The most clusters that runs for damage keep, for one number of servers and one theme.
const ROOM_FOR_DAMAGE: usize = 300;

/// A first cluster with a greater [bulk](Cluster::bulk) gets less room for its copies.
const USUAL_BULK: usize = 300;

/// The single steps of a plain run.
const PLAIN_STEPS: usize = 200;

/// The runs with one number of servers and one theme.
struct Ground {
    theme: Theme,
    shapes: Shapes,
    situations: Situations,
    /// How often a recovery was tried from each relation.
    recoveries: FxHashMap<u64, u32>,
    /// Its share of the steps.
    weight: u64,
    steps: u64,
    steps_in_recovery: u64,
    /// The steps of the runs of each [`Kind`].
    steps_by_kind: [u64; 3],
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Single steps from the first cluster on.
    Plain,
    /// The absence of a server, and what follows from it.
    Absence,
    /// Some moves after a rare shape or a rare step.
    Moves,
}

pub(crate) struct LongRuns {
    rng: Rng,
    goal: Goal,
    grounds: Vec<Ground>,
    /// Whether each run is plain: single steps from the first cluster on, with one mix.
    is_plain: bool,
}

/// What runs need of their thread.
pub(crate) struct Means<'m, 'd> {
    pub(crate) hosts: &'m mut Hosts<'d>,
    pub(crate) capabilities: &'m Capabilities,
    pub(crate) reach: &'m mut Reach,
}

impl LongRuns {
    /// Returns the runs of one of some threads, which look for causes from these clusters on, and keep at most so many.
    ///
    /// The threads share out the grounds, so that each ground goes as deep as the time allows.
    pub(crate) fn for_causes(
        firsts: &[Cluster],
        capabilities: &Capabilities,
        (thread, threads): (usize, usize),
        room: usize,
        rng: Rng,
    ) -> LongRuns {
        let choices =
            |feature| if capabilities.has(feature) { &[true, false][..] } else { &[false] };
        let themes =
            itertools::iproduct!(firsts, choices(Feature::Snapshots), choices(Feature::Members));
        let themes = themes.map(|(first, &snapshots, &members)| {
            // Three servers show most causes soonest. Four matter where the members change.
            let weight = match (first.size(), members) {
                (3, _) => 24,
                (4, true) => 6,
                (5, _) => 8,
                (2 | 4, _) => 2,
                _ => 1,
            };
            (
                first,
                Theme { snapshots, members },
                weight * (2 + u64::from(snapshots)) * (2 + u64::from(members)),
            )
        });
        // The first thread also has to search, so it gets the grounds with the fewest features.
        let themes = themes.sorted_by_key(|(_, theme, _)| (theme.members, theme.snapshots));
        // The grounds lie on a line, each as long as its weight. Each thread gets an equal part of the line.
        let all: u64 = themes.clone().map(|(.., weight)| weight).sum();
        let (own, mut end) = (thread as u64 * all..(thread as u64 + 1) * all, 0);
        let grounds = themes.filter_map(|(first, theme, weight)| {
            let begin = end;
            end = begin + weight * threads as u64;
            let part =
                end.min(own.end).checked_sub(begin.max(own.start)).filter(|part| *part > 0)?;
            let room = usize::try_from(part * room as u64 / all).unwrap_or(room);
            Some(Ground::new(first.clone(), theme, part, room.max(20)))
        });
        LongRuns { rng, goal: Goal::Cause, grounds: grounds.collect(), is_plain: false }
    }

    /// Returns plain runs, which look for damage alone.
    pub(crate) fn plain(firsts: &[Cluster], capabilities: &Capabilities, rng: Rng) -> LongRuns {
        let runs = LongRuns::for_causes(firsts, capabilities, (0, 1), 0, rng);
        LongRuns { goal: Goal::Damage, is_plain: true, ..runs }
    }

    /// Returns runs that look for the damage of a broken obligation. They begin at the clusters that are added.
    pub(crate) fn for_damage(rng: Rng) -> LongRuns {
        LongRuns { rng, goal: Goal::Damage, grounds: Vec::new(), is_plain: false }
    }

    /// Adds a cluster from which later runs may go on, with the features that its run has used.
    pub(crate) fn add(&mut self, cluster: &Cluster) {
        let snapshots = cluster.count(|it| *it == Input::Snapshot) > 0;
        let members = cluster.count(|it| matches!(it, Input::ChangeMembers { .. })) > 0;
        let theme = Theme { snapshots, members };
        let fits =
            |it: &&mut Ground| (it.shapes.first().size(), it.theme) == (cluster.size(), theme);
        if let Some(ground) = self.grounds.iter_mut().find(fits) {
            ground.shapes.keep(cluster, &mut self.rng);
            return;
        }
        // Damage needs more servers than its cause, and seldom a further feature.
        let weight = [1, 1, 8, 12, 12][place(cluster.size())] * if snapshots { 1 } else { 2 };
        let steps = self.grounds.iter().map(|it| it.steps / it.weight).min().unwrap_or(0) * weight;
        let ground = Ground::new(cluster.clone(), theme, weight, ROOM_FOR_DAMAGE);
        self.grounds.push(Ground { steps, steps_in_recovery: steps, ..ground });
    }

    /// Takes the next run. Returns how it has ended, and how its side runs have: probes, and attempts to recover.
    pub(crate) fn next(&mut self, means: &mut Means<'_, '_>) -> Result<Vec<Incident>, DriverError> {
        let LongRuns { rng, goal, grounds, is_plain } = self;
        let Some(ground) = grounds.iter_mut().min_by_key(|it| it.steps * 100 / it.weight) else {
            return Ok(Vec::new());
        };
        let Means { hosts, capabilities, reach } = means;
        let kind = if *is_plain { Kind::Plain } else { ground.due(*goal) };
        let (shapes, situations, theme) =
            (&mut ground.shapes, &mut ground.situations, ground.theme);
        let rare = (kind == Kind::Moves && rng.bool()).then(|| situations.choose(rng)).flatten();
        let mut cluster = match &rare {
            Some((cluster, ..)) => cluster.clone(),
            None if kind == Kind::Plain => shapes.first().clone(),
            None if kind == Kind::Absence && *goal == Goal::Cause && rng.u8(..4) > 0 => {
                shapes.first().clone()
            }
            None => shapes.choose(rng),
        };
        let mix = match kind {
            Kind::Plain if *is_plain => Mix::plain(capabilities),
            Kind::Plain => Mix::plain(capabilities).within(theme),
            Kind::Absence => Mix::draw(rng, capabilities, theme).mild(),
            Kind::Moves => Mix::draw(rng, capabilities, theme),
        };
        let (began, longest, goal) = (hosts.steps, shapes.longest(), *goal);
        let walk = Walk {
            cluster: &mut cluster,
            hosts,
            capabilities,
            reach,
            rng,
            situations,
            longest,
            mix,
            goal,
        };
        let allowance = (ground.steps * RECOVERY_SHARE / 100).checked_sub(ground.steps_in_recovery);
        let recoveries = &mut ground.recoveries;
        let mut run = LongRun {
            recoveries,
            walk,
            shapes,
            may_recover: allowance.is_some() || (kind == Kind::Plain && !*is_plain),
            in_recovery: 0,
            incidents: Vec::new(),
        };
        let walked = match rare {
            _ if kind == Kind::Plain => run.plain(),
            _ if kind == Kind::Absence => run.absence(theme),
            Some((_, server, chosen)) => run.after_rare_step(server, chosen),
            None => run.moves(2..=4),
        };
        let (mut incidents, in_recovery) = (run.incidents, run.in_recovery);
        let steps = hosts.steps - began;
        ground.steps += steps + 1;
        ground.steps_in_recovery +=
            if kind == Kind::Absence { in_recovery / 2 } else { in_recovery };
        ground.steps_by_kind[kind as usize] += steps + 1;
        reach.steps += steps;
        reach.count(&cluster);
        if let Err(Stop::Driver(error)) = walked {
            return Err(error);
        }
        incidents.push(Incident::new(cluster, None));
        Ok(incidents)
    }
}

impl Ground {
    fn new(first: Cluster, theme: Theme, weight: u64, room: usize) -> Ground {
        let room = (room * USUAL_BULK / first.bulk().max(USUAL_BULK)).max(4);
        let (shapes, situations) = (Shapes::new(first, room / 2), Situations::new(room / 2));
        Ground {
            theme,
            shapes,
            situations,
            recoveries: FxHashMap::default(),
            weight,
            steps: 0,
            steps_in_recovery: 0,
            steps_by_kind: [0; 3],
        }
    }

    /// Returns the kind of run that has had less than its share.
    fn due(&self, goal: Goal) -> Kind {
        let lacks = |kind, share| self.steps_by_kind[kind as usize] * 100 < self.steps * share;
        match goal {
            Goal::Cause if lacks(Kind::Plain, PLAIN_SHARE) => Kind::Plain,
            Goal::Cause if lacks(Kind::Absence, ABSENCE_SHARE) => Kind::Absence,
            Goal::Damage if lacks(Kind::Absence, ABSENCE_SHARE / 3) => Kind::Absence,
            _ => Kind::Moves,
        }
    }
}

/// One long run.
struct LongRun<'r, 'd> {
    walk: Walk<'r, 'd>,
    shapes: &'r mut Shapes,
    recoveries: &'r mut FxHashMap<u64, u32>,
    /// Whether attempts to recover have had less than their share of the steps.
    may_recover: bool,
    in_recovery: u64,
    incidents: Vec<Incident>,
}

impl LongRun<'_, '_> {
    fn plain(&mut self) -> Result<(), Stop> {
        (0..PLAIN_STEPS).try_for_each(|_| self.walk.single_step())?;
        self.recover(Some(self.last()))
    }

    /// Goes on from the step of a server, for which a run has done so some times before.
    fn after_rare_step(&mut self, server: u64, before: u32) -> Result<(), Stop> {
        if before == 0 && self.walk.goal == Goal::Damage {
            probe(&mut self.walk, &mut self.incidents)?;
        }
        let is_fresh = self.walk.rng.u32(..=before) == 0;
        self.recover(is_fresh.then_some(server))?;
        if is_fresh && self.walk.cluster.events.last().is_some_and(|it| it.crash_after.is_some()) {
            aside(&mut self.walk, &mut self.incidents, |walk| walk.rival_of(server))?;
        }
        self.walk.move_after(server)?;
        self.look_around(if is_fresh { 50 } else { 10 })?;
        self.moves(0..=2)
    }

    /// Makes some moves, and looks at the shapes that they lead to.
    fn moves(&mut self, number: RangeInclusive<u8>) -> Result<(), Stop> {
        for _ in 0..self.walk.rng.u8(number) {
            self.walk.any_move()?;
            self.look_around(5)?;
        }
        Ok(())
    }

    /// Lets a server be absent, come back, and show in several ways what it has made of that.
    fn absence(&mut self, theme: Theme) -> Result<(), Stop> {
        let Some(absence) = self.walk.absence(theme)? else { return Ok(()) };
        self.look_around(0)?;
        for _ in 0..if absence.has_stale_members() { 2 } else { 0 } {
            self.try_recovery(Some(absence.server))?;
        }
        if self.walk.chance(90) {
            self.walk.return_of(absence)?;
            self.look_around(0)?;
        }
        if self.walk.chance(if absence.has_stale_members() { 15 } else { 60 }) {
            self.try_recovery(Some(absence.server))?;
        }
        aside(&mut self.walk, &mut self.incidents, |walk| walk.aftermath(absence))?;
        self.walk.takeover(absence)?;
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
            probe(walk, &mut self.incidents)?;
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
        if self.may_recover { self.try_recovery(due) } else { Ok(()) }
    }

    /// Lets a copy of the cluster recover, with the servers that have the rarest relation. Unless one is `due` with
    /// some server, a relation that was tried often is seldom tried again.
    fn try_recovery(&mut self, due: Option<u64>) -> Result<(), Stop> {
        let (is_due, last) = (due.is_some(), due.unwrap_or_else(|| self.last()));
        let (walk, tried) = (&mut self.walk, &mut *self.recoveries);
        let mut trials = recovery::trials(walk.cluster);
        // The fewer servers are up, the more each is needed. With all of them, each has to catch up.
        let (size, fewest) =
            (walk.cluster.ledger.servers.len(), trials.iter().map(|it| it.up.len()).min());
        trials.retain(|trial| trial.up.len() == size || Some(trial.up.len()) == fewest);
        walk.rng.shuffle(&mut trials);
        let keys = |trial: &Trial| {
            let key = |(_, it): (_, Situation)| hash(&(it.outline, trial.up.len() == size));
            relations(walk.cluster, &trial.up).into_iter().map(key).collect_vec()
        };
        let rarest = |keys: &[u64]| {
            keys.iter().map(|key| tried.get(key).copied().unwrap_or(0)).min().unwrap_or(20)
        };
        let trials = trials.into_iter().map(|trial| (keys(&trial), trial));
        // A leader repairs what the others get wrong, so half of the recoveries that are due go without it.
        let down = walk.newest_leader(Group::ALL).filter(|_| is_due && walk.rng.bool());
        let rating = |(keys, trial): &(Vec<u64>, Trial)| {
            let has_leader = down.is_some_and(|it| trial.up.contains(&it));
            (is_due && !trial.up.contains(&last), has_leader, rarest(keys))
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
}

/// Makes some moves in a copy of the cluster, and notes what they find.
fn aside<'w, 'd>(
    walk: &mut Walk<'w, 'd>,
    incidents: &mut Vec<Incident>,
    moves: impl FnOnce(&mut Walk<'w, 'd>) -> Result<(), Stop>,
) -> Result<(), Stop> {
    let cluster = walk.cluster.clone();
    let ended = moves(walk);
    if let Err(Stop::Driver(_)) = ended {
        return ended;
    }
    incidents.push(Incident::new(std::mem::replace(walk.cluster, cluster), None));
    Ok(())
}

/// Tries to elect each server that lacks a decided entry, in a copy of the cluster without faults.
fn probe(walk: &mut Walk<'_, '_>, incidents: &mut Vec<Incident>) -> Result<(), Stop> {
    let (ledger, mix) = (&walk.cluster.ledger, std::mem::take(&mut walk.mix));
    let lacking = ledger.servers.iter().filter(|it| ledger.decided_in(log(it)) < ledger.decided());
    for server in lacking.map(|it| it.id.0).collect_vec() {
        aside(walk, incidents, |walk| walk.campaign(server, Group::ALL, 3))?;
    }
    walk.mix = mix;
    Ok(())
}
