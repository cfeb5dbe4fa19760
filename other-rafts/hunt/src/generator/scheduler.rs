//! Long runs that go on from each other. With one seed they are the same every time.

use fastrand::Rng;
use itertools::Itertools as _;
use raft_driver::{DriverError, Input, Offers};

use crate::cluster::Cluster;
use crate::cluster::capabilities::{Capabilities, Feature, Theme};
use crate::coverage::reach::Reach;
use crate::coverage::states::Shapes;
use crate::coverage::transitions::Situations;
use crate::generator::budget::{Budget, Kind};
use crate::generator::fault_rates::Mix;
use crate::generator::run::LongRun;
use crate::generator::walk::{Goal, Stop, Walk};
use crate::shrink::execution::Incident;
use crate::target::Hosts;
use crate::target::path::{Roster, place};
use crate::target::tally::Tally;

/// The most clusters that runs for damage keep, for one number of servers and one theme.
const ROOM_FOR_DAMAGE: usize = 300;

/// A first cluster with a greater [bulk](Cluster::bulk) gets less room for its copies.
const USUAL_BULK: usize = 300;

/// The runs with one number of servers and one theme.
struct Ground {
    theme: Theme,
    shapes: Shapes,
    situations: Situations,
    /// Its share of the steps.
    weight: u64,
    budget: Budget,
}

pub(crate) struct LongRuns {
    rng: Rng,
    goal: Goal,
    grounds: Vec<Ground>,
    /// As in [`LongRun`].
    majorities: Situations,
    /// The cluster at which the next run begins, with the place of its ground.
    upcoming: Option<(usize, Cluster)>,
    /// Whether each run is plain: single steps from the first cluster on, with one mix.
    is_plain: bool,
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
        let [snapshots, members, timed] =
            [Feature::Snapshots, Feature::Members, Feature::Clock].map(choices);
        let themes = itertools::iproduct!(firsts, snapshots, members, timed);
        let themes =
            themes.filter(|(first, _, members, _)| **members || !first.roster.has_joiners());
        let themes = themes.map(|(first, &snapshots, &members, &is_timed)| {
            let theme = Theme { snapshots, members, is_timed };
            (first, theme, weight(first.roster, theme, capabilities))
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
        LongRuns { goal: Goal::Cause, grounds: grounds.collect(), ..LongRuns::for_damage(rng) }
    }

    /// Returns plain runs, which look for damage alone.
    pub(crate) fn plain(firsts: &[Cluster], capabilities: &Capabilities, rng: Rng) -> LongRuns {
        let runs = LongRuns::for_causes(firsts, capabilities, (0, 1), 0, rng);
        LongRuns { goal: Goal::Damage, is_plain: true, ..runs }
    }

    /// Returns runs that look for the damage of a broken obligation. They begin at the clusters that are added.
    pub(crate) fn for_damage(rng: Rng) -> LongRuns {
        let (goal, majorities) = (Goal::Damage, Situations::new(0));
        LongRuns { rng, goal, grounds: Vec::new(), majorities, upcoming: None, is_plain: false }
    }

    /// Adds a cluster, and lets the messages that are under way in it arrive in the next run.
    pub(crate) fn go_on_from(&mut self, cluster: Cluster) {
        self.upcoming = Some((self.add(&cluster), cluster));
    }

    /// Adds a cluster from which later runs may go on, with the features that its run has used. Returns the place of
    /// its ground.
    pub(crate) fn add(&mut self, cluster: &Cluster) -> usize {
        let snapshots = cluster.count(|it| *it == Input::Snapshot) > 0;
        let members = cluster.count(|it| matches!(it, Input::ChangeMembers { .. })) > 0;
        let theme =
            Theme { snapshots, members, is_timed: cluster.clocks.is_some_and(|it| it.is_timed()) };
        let fits = |it: &Ground| (it.shapes.first().roster, it.theme) == (cluster.roster, theme);
        if let Some(place) = self.grounds.iter().position(fits) {
            self.grounds[place].shapes.keep(cluster, &mut self.rng);
            return place;
        }
        // Damage needs more servers than its cause, and seldom a further feature.
        let weight = [1, 1, 8, 12, 12][place(cluster.size())] * if snapshots { 1 } else { 2 };
        let steps =
            self.grounds.iter().map(|it| it.budget.steps / it.weight).min().unwrap_or(0) * weight;
        let ground = Ground::new(cluster.clone(), theme, weight, ROOM_FOR_DAMAGE);
        self.grounds.push(Ground { budget: Budget::starting_at(steps), ..ground });
        self.grounds.len() - 1
    }

    /// Takes the next run. Returns how it has ended, and how its side runs have: probes, and attempts to recover.
    pub(crate) fn next(
        &mut self,
        hosts: &mut Hosts<'_>,
        capabilities: &Capabilities,
        reach: &mut Reach,
    ) -> Result<Vec<Incident>, DriverError> {
        let LongRuns { rng, goal, grounds, majorities, upcoming, is_plain } = self;
        let (place, given) = upcoming.take().unzip();
        let least = || grounds.iter().position_min_by_key(|it| it.budget.steps * 100 / it.weight);
        let Some(place) = place.or_else(least) else { return Ok(Vec::new()) };
        let (ground, is_given) = (&mut grounds[place], given.is_some());
        let kind = if *is_plain {
            Kind::Plain
        } else {
            ground.budget.due(*goal, ground.theme, capabilities)
        };
        let (mut cluster, rare) =
            given.map_or_else(|| ground.beginning(kind, *goal, rng), |it| (it, None));
        let may_recover = ground.budget.may_recover() || (kind == Kind::Plain && !*is_plain);
        let Ground { ref mut shapes, ref mut situations, theme, .. } = *ground;
        let mix = match kind {
            Kind::Plain if *is_plain => Mix::plain(capabilities),
            Kind::Plain => Mix::plain(capabilities).within(theme),
            Kind::Absence | Kind::Overlap => Mix::draw(rng, capabilities, theme).mild(),
            Kind::LateJob => Mix::draw(rng, capabilities, theme).sparing_jobs(),
            Kind::Moves => Mix::draw(rng, capabilities, theme),
        };
        let (began, longest, goal) = (hosts.steps, shapes.longest(), *goal);
        let salt = if capabilities.offers == Offers::default() { 0 } else { rng.u64(..) };
        (hosts.explores, hosts.tally) = (true, Tally::default());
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
            is_timed: theme.is_timed,
            salt,
            stalled: None,
            ongoing: Vec::new(),
        };
        let incidents = Vec::new();
        let mut run = LongRun { walk, shapes, majorities, may_recover, in_recovery: 0, incidents };
        // A cluster may have been kept in the middle of a passage of time.
        let in_step = if theme.is_timed { run.walk.end_passage() } else { Ok(()) };
        let walked = in_step.and_then(|()| match rare {
            _ if is_given => run.flush(),
            _ if kind == Kind::Plain => run.plain(),
            _ if kind == Kind::Absence => run.absence(theme),
            _ if kind == Kind::Overlap => run.overlaps(theme),
            _ if kind == Kind::LateJob => run.late_job(theme),
            Some((server, chosen)) => run.after_rare_step(server, chosen),
            None => run.moves(2..=4),
        });
        let (mut incidents, in_recovery) = (run.incidents, run.in_recovery);
        hosts.explores = false;
        ground.budget.count(kind, hosts.steps - began + 1, in_recovery);
        reach.count(&cluster, hosts.steps - began, hosts.tally);
        if let (Err(Stop::Driver(error)), None) = (walked, hosts.excuse) {
            return Err(error);
        }
        incidents.push(Incident::new(cluster, None));
        Ok(incidents)
    }
}

/// Returns the share of the steps that a ground has in the runs for causes.
fn weight(roster: Roster, theme: Theme, capabilities: &Capabilities) -> u64 {
    // Three servers show most causes soonest. Four matter where the members change.
    let servers = match (roster.servers, roster.founders, theme.members) {
        (3, 3, _) => 24,
        (5, 5, _) | (4, 3, _) => 8,
        (4, _, true) | (3, 2, _) => 6,
        (2 | 4 | 5, 2.., _) => 2,
        _ => 1,
    };
    // Timers by hand get further. Only a lease needs timed runs for its safety.
    let timers = match (capabilities.has(Feature::Clock), capabilities.has(Feature::Leases)) {
        (true, true) if !theme.is_timed => 2,
        (true, false) if !theme.is_timed => 5,
        _ => 1,
    };
    servers * timers * if theme.snapshots { 3 } else { 2 } * if theme.members { 2 } else { 1 }
}

impl Ground {
    fn new(first: Cluster, theme: Theme, weight: u64, room: usize) -> Ground {
        let room = (room * USUAL_BULK / first.bulk().max(USUAL_BULK)).max(4);
        let (shapes, situations) = (Shapes::new(first, room / 2), Situations::new(room / 2));
        Ground { theme, shapes, situations, weight, budget: Budget::starting_at(0) }
    }

    /// Returns the cluster at which a run begins. After a rare step, it also returns the server that has taken it, and
    /// how often it was chosen before.
    fn beginning(
        &mut self,
        kind: Kind,
        goal: Goal,
        rng: &mut Rng,
    ) -> (Cluster, Option<(u64, u32)>) {
        let rare = (kind == Kind::Moves && rng.bool()).then(|| self.situations.choose(rng));
        if let Some((cluster, server, chosen)) = rare.flatten() {
            return (cluster, Some((server, chosen)));
        }
        // The plot of an absence mostly needs a cluster that works.
        let is_first = matches!(kind, Kind::Plain | Kind::Overlap | Kind::LateJob)
            || (kind == Kind::Absence && goal == Goal::Cause && rng.u8(..4) > 0);
        (if is_first { self.shapes.first().clone() } else { self.shapes.choose(rng) }, None)
    }
}
