//! Decides where to search for the harm of a wrong step, and in which order.
//!
//! Every cluster has the settings that the step needs. Every search is limited by a count, so the same code gets the same
//! report on any machine.

use raft_checker::cluster::budget::{ANY, Bounds, Members};
use raft_checker::config::features::Feature;
use raft_checker::config::{BoundedConfig, Catalog, Network, Tier};
use raft_checker::evidence::damage::{self, Harm};
use raft_core::{Input, LeaderStability, Limits, Message, NodeId, Role};
use raft_steps::{Case, Failure as WrongStep, Fault, Stimulus};
use raft_trace::{ApplyMode, DiskMode, Settings};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::configurations;
use raft_view::protocol::Protocol;

/// The limits of one search for wrong data: under a second in level order, and about ten for the random runs.
const MAX_STATES: u64 = 400_000;
const MAX_RANDOM_STEPS: u64 = 1_200_000;

/// The limits of one search for a stall, which examines the fair runs from every state.
const MAX_STATES_FOR_STALL: u64 = 40_000;
const MAX_RANDOM_STEPS_FOR_STALL: u64 = 20_000;
const MAX_STATES_FOR_SYMPTOM: usize = 10_000;

/// The maximum number of built-in configurations that are chosen only by their features.
const MAX_OTHER_CONFIGS: usize = 12;

/// The limits of the built-in configurations. With one entry in a message, logs can differ in every way.
const SMALL_LIMITS: Limits = Limits { batch: 1, window: 2, reads: 1024 };

/// One search in one cluster.
pub(super) struct Attempt {
    pub(super) config: BoundedConfig,
    pub(super) method: Method,
}

#[derive(Clone, Copy)]
pub(super) enum Method {
    LevelOrder { harm: Harm, max_states: u64 },
    Random { harm: Harm, max_steps: u64 },
    Symptoms { max_states: usize },
}

/// Returns the searches in order: for the harm that the fault suggests, then for other harm that a client sees, and last
/// for a broken invariant.
pub(super) fn attempts(
    wrong: &WrongStep,
    protocol: &dyn Protocol,
    catalog: &Catalog,
) -> Vec<Attempt> {
    let plan = Plan { wrong, protocol, catalog };
    let mut all = [plan.for_wrong_data(Harm::WrongData), plan.for_stall()];
    if let Fault::Stalls(..) = wrong.fault {
        // The step is safe, but may drop a read.
        all[0].retain(|it| {
            matches!(it.method, Method::LevelOrder { .. }) && it.config.bounds.reads > 0
        });
        all.reverse();
        return all.into_iter().flatten().collect();
    }
    all.into_iter().flatten().chain(plan.for_wrong_data(Harm::Danger)).collect()
}

struct Plan<'a> {
    wrong: &'a WrongStep,
    protocol: &'a dyn Protocol,
    catalog: &'a Catalog,
}

impl Plan<'_> {
    fn for_wrong_data(&self, harm: Harm) -> Vec<Attempt> {
        let random = [self.around_step(), self.with_every_feature()];
        let random = random.map(|config| Attempt {
            config,
            method: Method::Random { harm, max_steps: MAX_RANDOM_STEPS },
        });
        self.built_in(harm, MAX_STATES).chain(random).collect()
    }

    fn for_stall(&self) -> Vec<Attempt> {
        let mut small = self.around_step();
        small.settings =
            Settings { disk: DiskMode::Atomic, apply: ApplyMode::AtOnce, ..small.settings };
        (small.bounds.max_term, small.bounds.in_flight, small.recover) = (3, 4, true);
        let mut plain = small.clone();
        plain.bounds = Bounds { proposals: 1, heartbeats: 0, reads: 0, crashes: 0, ..plain.bounds };
        let random = Method::Random { harm: Harm::Stall, max_steps: MAX_RANDOM_STEPS_FOR_STALL };
        let others = [
            Attempt {
                config: plain,
                method: Method::Symptoms { max_states: MAX_STATES_FOR_SYMPTOM },
            },
            Attempt { config: small, method: random },
        ];
        self.built_in(Harm::Stall, MAX_STATES_FOR_STALL).chain(others).collect()
    }

    /// Returns searches of the built-in configurations that suit the fault, and then of others that have all features of the
    /// step. A user's catalog may lack any of them.
    fn built_in(&self, harm: Harm, max_states: u64) -> impl Iterator<Item = Attempt> {
        let names = damage::configurations_for_harm(self.wrong, harm);
        let features = Features::of(self.wrong);
        let others = self.catalog.all().iter().filter(|it| {
            !names.contains(&it.name.as_str())
                && features.are_in(it)
                && (harm != Harm::Stall || it.recover && it.tier == Tier::Smoke)
        });
        let others: Vec<_> = others.take(MAX_OTHER_CONFIGS).cloned().collect();
        names.into_iter().filter_map(|name| self.catalog.find(name).ok()).chain(others).map(
            move |mut config| {
                config.settings = self.adapted(config.settings);
                config.recover_on_any_graph &=
                    config.settings.stability == LeaderStability::default();
                Attempt { config, method: Method::LevelOrder { harm, max_states } }
            },
        )
    }

    /// Returns the settings, changed as far as the step needs it.
    fn adapted(&self, mut settings: Settings) -> Settings {
        let of_step = &self.wrong.case.server.node.config;
        // The slices have pre-vote and check quorum only where the plainer ones found nothing.
        if of_step.stability != LeaderStability::off() {
            settings.stability = of_step.stability;
        }
        let mut case = self.wrong.case.clone();
        case.server.node.config.limits = settings.limits;
        if case.judge(self.protocol).is_ok() && case.judge_progress(self.protocol).is_ok()
            || is_batch(&case)
        {
            settings.limits = of_step.limits;
        }
        settings
    }

    /// Returns a cluster for random runs, with wide bounds and with the features that occur in the step.
    fn around_step(&self) -> BoundedConfig {
        let has = Features::of(self.wrong);
        let voters = self.wrong.case.server.node.membership.voters.len() as u64;
        self.cluster(voters.clamp(3, 5), &has)
    }

    fn with_every_feature(&self) -> BoundedConfig {
        let all = Features {
            snapshots: true,
            reads: true,
            transfers: true,
            changes: true,
            slow_disk: true,
            lag: true,
        };
        self.cluster(3, &all)
    }

    fn cluster(&self, voters: u64, has: &Features) -> BoundedConfig {
        let spares = u64::from(has.changes && voters < 5);
        let settings = self.adapted(Settings {
            servers: voters + spares,
            spares,
            limits: SMALL_LIMITS,
            stability: LeaderStability::off(),
            disk: if has.slow_disk { DiskMode::Queued } else { DiskMode::Atomic },
            apply: if has.lag { ApplyMode::Separate } else { ApplyMode::AtOnce },
        });
        let any_if = |is_on: bool| if is_on { ANY } else { 0 };
        let bounds = Bounds {
            max_term: 5,
            proposals: 3,
            heartbeats: u8::MAX,
            reads: 3 * u8::from(has.reads),
            crashes: ANY,
            duplicates: u8::MAX,
            snapshots: any_if(has.snapshots),
            transfers: any_if(has.transfers),
            changes: 3 * u8::from(has.changes),
            members: if has.changes { memberships(settings.servers, voters) } else { Vec::new() },
            in_flight: usize::MAX,
        };
        let network = Network::Bounded;
        BoundedConfig {
            settings,
            network,
            bounds,
            omits_crashes: false,
            ..BoundedConfig::named("custom")
        }
    }
}

/// Returns whether the step gets several entries in one message, which only a leader with larger batches sends.
fn is_batch(case: &Case) -> bool {
    let Stimulus::Input(Input::Receive { message, .. }, _) = &case.stimulus else { return false };
    matches!(message, Message::AppendEntries(it) if it.entries.len() > 1)
}

/// Returns the targets of membership changes: the first server alone, each initial voter removed, and the last server added
/// as a voter, as a learner, and in place of the first.
fn memberships(servers: u64, voters: u64) -> Vec<Members> {
    let of = |ids: &mut dyn Iterator<Item = u64>| Members {
        voters: ids.map(NodeId).collect(),
        ..Members::default()
    };
    let mut all = vec![of(&mut (1..=1)), of(&mut (1..=servers)), of(&mut (2..=servers))];
    all.extend((1..=voters).map(|removed| of(&mut (1..=voters).filter(|it| *it != removed))));
    all.push(Members { learners: [NodeId(servers)].into(), ..of(&mut (1..servers)) });
    all
}

/// The features that a cluster needs, besides elections, commands and crashes.
#[expect(clippy::struct_excessive_bools, reason = "the features are independent")]
struct Features {
    snapshots: bool,
    reads: bool,
    transfers: bool,
    changes: bool,
    slow_disk: bool,
    lag: bool,
}

impl Features {
    fn are_in(&self, config: &BoundedConfig) -> bool {
        let needs = [
            (self.snapshots, Feature::Snapshots),
            (self.reads, Feature::Reads),
            (self.transfers, Feature::Transfers),
            (self.changes, Feature::Members),
            (self.slow_disk, Feature::QueuedDisk),
            (self.lag, Feature::SeparateApply),
        ];
        needs.into_iter().all(|(is_needed, feature)| !is_needed || feature.is_in(config))
    }

    fn of(WrongStep { case, fault, .. }: &WrongStep) -> Features {
        use Obligation as O;
        let node = &case.server.node;
        let (input, offered) = match &case.stimulus {
            Stimulus::Input(input, offered) => (Some(input), &offered[..]),
            _ => (None, &[][..]),
        };
        let message =
            if let Some(Input::Receive { message, .. }) = input { Some(message) } else { None };
        let leads = if let Role::Leader(leadership) = &node.role { Some(leadership) } else { None };
        Features {
            snapshots: node.log.base().index.0 > 0
                || matches!(input, Some(Input::SnapshotTaken { .. }))
                || matches!(
                    message,
                    Some(Message::InstallSnapshot(_) | Message::InstallSnapshotReply(_))
                ),
            reads: matches!(fault, Fault::Broken(O::ReadNotesCommit | O::ReadWaitsForMajority, _))
                || matches!(input, Some(Input::Read { .. }))
                || leads.is_some_and(|it| !it.reads.is_empty()),
            transfers: matches!(input, Some(Input::TransferLeadership { .. }))
                || matches!(message, Some(Message::TimeoutNow(_)))
                || matches!(message, Some(Message::RequestVote(it)) if it.leadership_transfer)
                || leads.is_some_and(|it| it.transfer.is_some()),
            changes: matches!(input, Some(Input::ChangeMembers { .. }))
                || [&case.server.log[..], offered]
                    .iter()
                    .any(|it| configurations(it).next().is_some()),
            slow_disk: matches!(
                fault,
                Fault::Broken(O::StateIsWritten | O::PromiseWaitsForDisk, _)
            ) || node.disk.issued > node.disk.durable,
            lag: node.last_applied < node.commit_index,
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, Effect, HaltReason, Index, Node, Paper, PersistentState};
    use raft_steps::{Scale, Watch, enumerate, slices};
    use raft_view::protocol::Memory;

    use super::*;

    /// A leader that sends no heartbeats if its settings meet a condition.
    struct Silent(fn(&Config) -> bool);

    impl Protocol for Silent {
        fn step(
            &self,
            node: &mut Node,
            memory: &mut Memory,
            input: Input,
            effects: &mut Vec<Effect>,
        ) {
            if input != Input::Heartbeat || !self.0(&node.config) {
                Paper.step(node, memory, input, effects);
            }
        }

        fn restart(
            &self,
            config: Config,
            disk: PersistentState,
            applied: Index,
        ) -> Result<Node, HaltReason> {
            Paper.restart(config, disk, applied)
        }
    }

    fn settings_of_attempts(protocol: &Silent) -> Vec<Settings> {
        let slice =
            slices(Scale::DEFAULT).into_iter().find(|it| it.name == "stable-probes").unwrap();
        let wrong = enumerate(&slice.size, protocol, 1, &Watch::default()).stall.unwrap();
        let all = attempts(&wrong, protocol, &Catalog::embedded().unwrap());
        assert!(!all.is_empty());
        all.into_iter().map(|it| it.config.settings).collect()
    }

    #[test]
    fn every_cluster_has_check_quorum_if_the_wrong_step_needs_it() {
        let all = settings_of_attempts(&Silent(|it| it.stability.check_quorum));
        assert!(all.iter().all(|it| it.stability.check_quorum));
    }

    #[test]
    fn every_cluster_has_batches_if_the_wrong_step_needs_them() {
        assert!(
            settings_of_attempts(&Silent(|it| it.limits.batch > 1))
                .iter()
                .all(|it| it.limits.batch > 1)
        );
    }
}
