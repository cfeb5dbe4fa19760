//! Chooses the next run: its profile (topology and feature set), its kind, its seed from the corpus, and its fault rates.

use fastrand::Rng;
use itertools::Itertools as _;
use raft_driver::{DriverError, Input, Offers};

use crate::cluster::{Capabilities, Cluster, Feature, FeatureSet};
use crate::coverage::transitions::TransitionCorpus;
use crate::coverage::{Reach, StateCorpus};
use crate::fuzz_target::{Tally, Target, Topology, place};
use crate::generator::budget::{Budget, Kind};
use crate::generator::fault_rates::FaultRates;
use crate::generator::run::Run;
use crate::generator::walk::{Goal, Stop, Walk};
use crate::shrink::execution::Execution;

/// The corpus size of each profile in an escalation (the search from a violated obligation for the damage that it allows).
const ESCALATION_CAPACITY: usize = 300;

/// If the initial cluster's [memory footprint](Cluster::footprint) exceeds this, the corpus capacity shrinks in proportion.
const USUAL_FOOTPRINT: usize = 300;

/// One combination of topology and features, with its own corpus and budget.
struct Profile {
    features: FeatureSet,
    states: StateCorpus,
    transitions: TransitionCorpus,
    /// This profile's share of the steps, relative to the other profiles.
    weight: u64,
    budget: Budget,
}

pub(crate) struct Scheduler {
    rng: Rng,
    goal: Goal,
    profiles: Vec<Profile>,
    majorities: TransitionCorpus,
    /// A seed that the next run must use, with the index of its profile.
    upcoming: Option<(usize, Cluster)>,
    /// Whether all runs are unguided, as a baseline for comparisons.
    is_plain: bool,
}

impl Scheduler {
    /// Returns the scheduler with which one worker looks for root causes. It keeps about `capacity` seeds.
    ///
    /// The profiles are divided among the workers, so that each corpus gets more runs and reaches longer histories.
    pub(crate) fn for_causes(
        roots: &[Cluster],
        capabilities: &Capabilities,
        (thread, threads): (usize, usize),
        capacity: usize,
        rng: Rng,
    ) -> Scheduler {
        let choices =
            |feature| if capabilities.has(feature) { &[true, false][..] } else { &[false] };
        let [snapshots, members, timed] =
            [Feature::Snapshots, Feature::Members, Feature::Clock].map(choices);
        let sets = itertools::iproduct!(roots, snapshots, members, timed);
        let sets =
            sets.filter(|(first, _, members, _)| **members || !first.topology.has_new_members());
        let sets = sets.map(|(first, &snapshots, &members, &is_timed)| {
            let features = FeatureSet { snapshots, members, is_timed };
            (first, features, weight(first.topology, features, capabilities))
        });
        // Worker 0 loses some of its time to the exhaustive searches, so it gets the profiles with the fewest features.
        let sets = sets.sorted_by_key(|(_, features, _)| (features.members, features.snapshots));
        // Lay the profiles end to end, each as long as its weight, and give each worker an equal segment.
        let all: u64 = sets.clone().map(|(.., weight)| weight).sum();
        let (own, mut end) = (thread as u64 * all..(thread as u64 + 1) * all, 0);
        let profiles = sets.filter_map(|(first, features, weight)| {
            let begin = end;
            end = begin + weight * threads as u64;
            let part =
                end.min(own.end).checked_sub(begin.max(own.start)).filter(|part| *part > 0)?;
            let capacity = usize::try_from(part * capacity as u64 / all).unwrap_or(capacity);
            Some(Profile::new(first.clone(), features, part, capacity.max(20)))
        });
        Scheduler { goal: Goal::Cause, profiles: profiles.collect(), ..Scheduler::for_damage(rng) }
    }

    /// Returns a scheduler of unguided runs, which stop only at actual failures.
    pub(crate) fn plain(roots: &[Cluster], capabilities: &Capabilities, rng: Rng) -> Scheduler {
        let runs = Scheduler::for_causes(roots, capabilities, (0, 1), 0, rng);
        Scheduler { goal: Goal::Damage, is_plain: true, ..runs }
    }

    /// Returns a scheduler that searches for the damage of a known violation. It has no seeds until [`Scheduler::add`].
    pub(crate) fn for_damage(rng: Rng) -> Scheduler {
        let (goal, majorities) = (Goal::Damage, TransitionCorpus::new(0));
        Scheduler { rng, goal, profiles: Vec::new(), majorities, upcoming: None, is_plain: false }
    }

    /// Adds a seed, and makes the next run start from it and deliver its in-flight messages.
    pub(crate) fn resume_from(&mut self, cluster: Cluster) {
        self.upcoming = Some((self.add(&cluster), cluster));
    }

    /// Adds a seed to the profile for its topology and the features it has used, creating one if needed. Returns its index.
    pub(crate) fn add(&mut self, cluster: &Cluster) -> usize {
        let snapshots = cluster.count(|it| *it == Input::Snapshot) > 0;
        let members = cluster.count(|it| matches!(it, Input::ChangeMembers { .. })) > 0;
        let features = FeatureSet {
            snapshots,
            members,
            is_timed: cluster.clocks.is_some_and(|it| it.is_timed()),
        };
        let fits = |it: &Profile| {
            (it.states.first().topology, it.features) == (cluster.topology, features)
        };
        if let Some(place) = self.profiles.iter().position(fits) {
            self.profiles[place].states.keep(cluster, &mut self.rng);
            return place;
        }
        // Favour large clusters without snapshots: data loss tends to need more servers than its cause, not more features.
        let weight = [1, 1, 8, 12, 12][place(cluster.size())] * if snapshots { 1 } else { 2 };
        let steps =
            self.profiles.iter().map(|it| it.budget.steps / it.weight).min().unwrap_or(0) * weight;
        let profile = Profile::new(cluster.clone(), features, weight, ESCALATION_CAPACITY);
        self.profiles.push(Profile { budget: Budget::starting_at(steps), ..profile });
        self.profiles.len() - 1
    }

    /// Executes the next run. Returns the executions of its forks, followed by the run's own.
    pub(crate) fn next(
        &mut self,
        target: &mut Target<'_>,
        capabilities: &Capabilities,
        reach: &mut Reach,
    ) -> Result<Vec<Execution>, DriverError> {
        let Scheduler { rng, goal, profiles, majorities, upcoming, is_plain } = self;
        let (place, given) = upcoming.take().unzip();
        let least = || profiles.iter().position_min_by_key(|it| it.budget.steps * 100 / it.weight);
        let Some(place) = place.or_else(least) else { return Ok(Vec::new()) };
        let (profile, is_given) = (&mut profiles[place], given.is_some());
        let has_jobs = capabilities.has(Feature::Jobs);
        let kind = if *is_plain {
            Kind::Plain
        } else {
            profile.budget.due(*goal, profile.features, has_jobs)
        };
        let (mut cluster, rare) =
            given.map_or_else(|| profile.seed(kind, *goal, rng), |it| (it, None));
        let may_recover = profile.budget.may_recover() || (kind == Kind::Plain && !*is_plain);
        let Profile { ref mut states, ref mut transitions, features, .. } = *profile;
        let rates = match kind {
            Kind::Plain if *is_plain => FaultRates::plain(capabilities),
            Kind::Plain => FaultRates::plain(capabilities).within(features),
            Kind::Isolation | Kind::Overlap => FaultRates::draw(rng, capabilities, features).mild(),
            Kind::LateJob => FaultRates::draw(rng, capabilities, features).sparing_jobs(),
            Kind::Moves => FaultRates::draw(rng, capabilities, features),
        };
        let (began, max_steps, goal) = (target.steps, states.max_steps(), *goal);
        let salt = if capabilities.offers == Offers::default() { 0 } else { rng.u64(..) };
        (target.explores, target.tally) = (true, Tally::default());
        let walk = Walk {
            cluster: &mut cluster,
            target,
            capabilities,
            reach,
            rng,
            transitions,
            max_steps,
            rates,
            goal,
            features,
            salt,
            late_job_at: None,
            ongoing: Vec::new(),
        };
        let executions = Vec::new();
        let mut run = Run { walk, states, majorities, may_recover, in_recovery: 0, executions };
        // The seed may have been saved when only some of the clocks had advanced.
        let in_step = if features.is_timed { run.walk.end_interval() } else { Ok(()) };
        let walked = in_step.and_then(|()| match rare {
            _ if is_given => run.flush(),
            _ if kind == Kind::Plain => run.plain(),
            _ if kind == Kind::Isolation => run.isolation(),
            _ if kind == Kind::Overlap => run.overlaps(),
            _ if kind == Kind::LateJob => run.late_job(),
            Some((server, chosen)) => run.after_rare_step(server, chosen),
            None => run.moves(2..=4),
        });
        let (mut executions, in_recovery) = (run.executions, run.in_recovery);
        target.explores = false;
        profile.budget.count(kind, target.steps - began + 1, in_recovery);
        reach.count(&cluster, target.steps - began, target.tally);
        if let (Err(Stop::Driver(error)), None) = (walked, target.interruption) {
            return Err(error);
        }
        executions.push(Execution::new(cluster, None));
        Ok(executions)
    }
}

/// Returns a profile's relative share of the steps in the search for root causes.
fn weight(topology: Topology, features: FeatureSet, capabilities: &Capabilities) -> u64 {
    // Three servers expose most bugs fastest. Four servers get more weight when the membership can change.
    let servers = match (topology.servers, topology.initial, features.members) {
        (3, 3, _) => 24,
        (5, 5, _) | (4, 3, _) => 8,
        (4, _, true) | (3, 2, _) => 6,
        (2 | 4 | 5, 2.., _) => 2,
        _ => 1,
    };
    // Favour firing timers directly, which takes fewer steps than virtual time. For safety, only leases need virtual time.
    let timers = match (capabilities.has(Feature::Clock), capabilities.has(Feature::Leases)) {
        (true, true) if !features.is_timed => 2,
        (true, false) if !features.is_timed => 5,
        _ => 1,
    };
    servers * timers * if features.snapshots { 3 } else { 2 } * if features.members { 2 } else { 1 }
}

impl Profile {
    fn new(first: Cluster, features: FeatureSet, weight: u64, capacity: usize) -> Profile {
        let capacity = (capacity * USUAL_FOOTPRINT / first.footprint().max(USUAL_FOOTPRINT)).max(4);
        let (states, transitions) =
            (StateCorpus::new(first, capacity / 2), TransitionCorpus::new(capacity / 2));
        Profile { features, states, transitions, weight, budget: Budget::starting_at(0) }
    }

    /// Chooses the cluster from which a run starts. For a seed of the transition corpus, also returns the server that
    /// took the rare step, and how often the seed was chosen before.
    fn seed(&mut self, kind: Kind, goal: Goal, rng: &mut Rng) -> (Cluster, Option<(u64, u32)>) {
        let rare = (kind == Kind::Moves && rng.bool()).then(|| self.transitions.choose(rng));
        if let Some((cluster, server, chosen)) = rare.flatten() {
            return (cluster, Some((server, chosen)));
        }
        // Scenarios usually need a healthy cluster, so they mostly start from the initial one.
        let is_first = matches!(kind, Kind::Plain | Kind::Overlap | Kind::LateJob)
            || (kind == Kind::Isolation && goal == Goal::Cause && rng.u8(..4) > 0);
        (if is_first { self.states.first().clone() } else { self.states.choose(rng) }, None)
    }
}
