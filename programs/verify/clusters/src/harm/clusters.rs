//! Builds the clusters in which a wrong step may do harm, from the step itself.
//!
//! The first clusters have only what the step needs, so their runs are easy to read. The harm may need more, and nothing tells
//! what. So each later cluster gets a random half of the other features (swarm testing, Groce et al. 2012).

use std::collections::BTreeSet;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::cluster::budget::{ANY, Bounds, Members};
use raft_checker::config::{BoundedConfig, Network};
use raft_core::{Input, LeaderStability, Limits, Membership, Message, Node, NodeId, Role};
use raft_steps::{Case, Failure as WrongStep, Fault, Stimulus};
use raft_trace::{ApplyMode, DiskMode, Settings};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::configurations;
use raft_view::protocol::Protocol;

/// The limits of the built-in configurations. With one entry in a message, logs can differ in every way.
const SMALL_LIMITS: Limits = Limits { batch: 1, window: 2, reads: 1024 };

const MAX_SERVERS: u64 = 5;

/// The number of clusters for one wrong step.
const CLUSTERS: usize = 24;

/// Returns the clusters to search, the simplest first.
pub(super) fn of(wrong: &WrongStep, protocol: &dyn Protocol) -> Vec<BoundedConfig> {
    let (needs, rng) = (Needs::of(wrong, protocol), &mut Rng::with_seed(0));
    let origins = needs.origins();
    let mut all =
        origins.iter().map(|(voters, size)| needs.cluster(voters, *size, Vec::new())).collect_vec();
    while all.len() < CLUSTERS {
        let (voters, size) = &origins[rng.usize(..origins.len())];
        let size = [*size, *size, 3, 3, 4, 5][rng.usize(..6)];
        let servers = (size + rng.u64(..3)).min(MAX_SERVERS);
        let changes = (0..3 * rng.u8(..2)).map(|_| any_members(servers, rng)).collect();
        all.push(needs.with_more(rng).cluster(voters, size, changes));
    }
    all
}

/// What a cluster needs besides elections and crashes.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the features are independent")]
struct Needs {
    /// The settings, but for the number of servers.
    settings: Settings,
    initial_voters: BTreeSet<NodeId>,
    /// The memberships in the step's logs and in its request, in that order.
    memberships: Vec<Members>,
    commands: bool,
    reads: bool,
    snapshots: bool,
    transfers: bool,
}

impl Needs {
    fn of(wrong @ WrongStep { case, fault, .. }: &WrongStep, protocol: &dyn Protocol) -> Needs {
        let node = &case.server.node;
        let (input, offered) = match &case.stimulus {
            Stimulus::Input(input, offered) => (Some(input), &offered[..]),
            _ => (None, &[][..]),
        };
        let message =
            if let Some(Input::Receive { message, .. }) = input { Some(message) } else { None };
        let leads = if let Role::Leader(leadership) = &node.role { Some(leadership) } else { None };
        let logs = [&case.server.log[..], offered];
        let mut memberships =
            logs.iter().flat_map(|it| configurations(it)).flat_map(|it| targets(it)).collect_vec();
        if let Some(Input::ChangeMembers { voters, learners, .. }) = input {
            memberships.push(Members { voters: voters.clone(), learners: learners.clone() });
        }
        memberships.retain(|it| !it.voters.is_empty() && it.voters.is_disjoint(&it.learners));
        let is_about_reads = matches!(
            fault,
            Fault::Broken(Obligation::ReadNotesCommit | Obligation::ReadWaitsForMajority, _)
        );
        Needs {
            settings: settings(wrong, protocol),
            initial_voters: node.config.voters.clone(),
            memberships,
            // The logs of a step have commands even if its fault does not depend on them.
            commands: matches!(input, Some(Input::Propose { .. })),
            reads: is_about_reads
                || matches!(input, Some(Input::Read { .. }))
                || leads.is_some_and(|it| !it.reads.is_empty()),
            snapshots: node.log.base().index.0 > 0
                || matches!(input, Some(Input::SnapshotTaken { .. }))
                || matches!(
                    message,
                    Some(Message::InstallSnapshot(_) | Message::InstallSnapshotReply(_))
                ),
            transfers: matches!(input, Some(Input::TransferLeadership { .. }))
                || matches!(message, Some(Message::TimeoutNow(_)))
                || matches!(message, Some(Message::RequestVote(it)) if it.leadership_transfer)
                || leads.is_some_and(|it| it.transfer.is_some()),
        }
    }

    /// Returns each set of voters of the step, with its own size and with three. The step's log need not be reachable from
    /// its initial voters, so a cluster may begin with any of them.
    fn origins(&self) -> Vec<(BTreeSet<NodeId>, u64)> {
        let all = std::iter::once(&self.initial_voters)
            .chain(self.memberships.iter().map(|it| &it.voters));
        // A server that joins knows no initial voters.
        let all = all.filter(|it| !it.is_empty()).cloned().pad_using(1, |_| [NodeId(2)].into());
        let sizes = |it: BTreeSet<NodeId>| {
            [(it.len() as u64).min(MAX_SERVERS), 3].map(|size| (it.clone(), size))
        };
        all.flat_map(sizes).unique().collect()
    }

    fn with_more(&self, rng: &mut Rng) -> Needs {
        let mut more = self.clone();
        for feature in
            [&mut more.commands, &mut more.reads, &mut more.snapshots, &mut more.transfers]
        {
            *feature |= rng.bool();
        }
        // These make every run longer, so they are rarer.
        let settings = &mut more.settings;
        if rng.u8(..3) == 0 {
            settings.disk = DiskMode::Queued;
        }
        if rng.u8(..4) == 0 {
            settings.apply = ApplyMode::Separate;
        }
        if rng.u8(..4) == 0 {
            settings.stability = LeaderStability::default();
        }
        more
    }

    /// Returns a cluster with wide bounds, which begins with `size` voters in the place of the step's `origin`. Operators ask for
    /// the step's memberships, and for the `others`.
    fn cluster(&self, origin: &BTreeSet<NodeId>, size: u64, others: Vec<Members>) -> BoundedConfig {
        let members = requests(size, [self.renamed_memberships(origin, size), others].concat());
        let named = members.iter().flat_map(|it| it.voters.union(&it.learners));
        let servers = named.map(|it| it.0).fold(size, u64::max);
        let any_if = |is_on| if is_on { ANY } else { 0 };
        let bounds = Bounds {
            max_term: 6,
            proposals: 3 * u8::from(self.commands),
            heartbeats: u8::MAX,
            reads: 3 * u8::from(self.reads),
            crashes: ANY,
            duplicates: u8::MAX,
            snapshots: any_if(self.snapshots),
            transfers: any_if(self.transfers),
            changes: if members.is_empty() { 0 } else { 4 },
            members,
            pending_writes: None,
            in_flight: usize::MAX,
        };
        BoundedConfig {
            settings: Settings { servers, spares: servers - size, ..self.settings.clone() },
            network: Network::Any,
            bounds,
            ..BoundedConfig::named(&format!("{servers} servers"))
        }
    }

    /// Returns the step's memberships. Their servers are renamed, so that those of `origin` come first. If the cluster has more
    /// initial voters than `origin`, each membership comes with and without them.
    fn renamed_memberships(&self, origin: &BTreeSet<NodeId>, size: u64) -> Vec<Members> {
        let members = self.memberships.iter().flat_map(|it| it.voters.union(&it.learners));
        let spares = members.filter(|it| !origin.contains(it)).unique();
        let names =
            origin.iter().zip(1..=size).chain(spares.zip(size + 1..=MAX_SERVERS)).collect_vec();
        let renamed = |ids: &BTreeSet<NodeId>| {
            names.iter().filter(|it| ids.contains(it.0)).map(|it| NodeId(it.1)).collect()
        };
        let added: BTreeSet<NodeId> = (origin.len() as u64 + 1..=size).map(NodeId).collect();
        let members = |it: &Members| {
            let (voters, learners): (BTreeSet<_>, BTreeSet<_>) =
                (renamed(&it.voters), renamed(&it.learners));
            [
                Members { voters: &voters | &added, learners: learners.clone() },
                Members { voters, learners },
            ]
        };
        self.memberships.iter().flat_map(members).collect()
    }
}

fn any_members(servers: u64, rng: &mut Rng) -> Members {
    let mut members = Members::default();
    for id in (1..=servers).map(NodeId) {
        match rng.u8(..6) {
            0..3 => members.voters.insert(id),
            3 => members.learners.insert(id),
            _ => false,
        };
    }
    members
}

/// Returns the requests that lead from `size` initial voters to each of the wanted memberships.
fn requests(size: u64, wanted: Vec<Members>) -> Vec<Members> {
    let initial = Members { voters: (1..=size).map(NodeId).collect(), learners: BTreeSet::new() };
    let mut all = Vec::new();
    for wanted in wanted {
        // A new voter has to be a learner first.
        let with_learners =
            Members { learners: &wanted.voters - &initial.voters, ..initial.clone() };
        for it in [with_learners, wanted] {
            if it != initial && !it.voters.is_empty() && !all.contains(&it) {
                all.push(it);
            }
        }
    }
    all
}

/// Returns the requests that lead to a membership: for a joint one, first that for its old voters.
fn targets(Membership { old_voters, voters, learners, .. }: &Membership) -> [Members; 2] {
    [
        Members { voters: old_voters.clone(), learners: BTreeSet::new() },
        Members { voters: voters.clone(), learners: learners.clone() },
    ]
}

/// Returns the step's settings. Its limits, its slow disk and its slow state machine are kept only if the fault needs them.
fn settings(WrongStep { case, fault, .. }: &WrongStep, protocol: &dyn Protocol) -> Settings {
    let is_right_after = |simplify: fn(&mut Node)| {
        let mut simpler = case.clone();
        simplify(&mut simpler.server.node);
        let found =
            simpler.judge(protocol).err().or_else(|| simpler.judge_progress(protocol).err());
        found != Some(*fault)
    };
    let node = &case.server.node;
    let needs_limits = is_right_after(|it| it.config.limits = SMALL_LIMITS) || is_batch(case);
    let is_about_disk = matches!(
        fault,
        Fault::Broken(Obligation::StateIsWritten | Obligation::PromiseWaitsForDisk, _)
    );
    let needs_slow_disk = is_about_disk || node.disk.issued > node.disk.durable;
    let needs_lag = node.last_applied < node.commit_index
        && is_right_after(|it| {
            (it.last_applied, it.apply_requested) = (it.commit_index, it.commit_index);
        });
    Settings {
        limits: if needs_limits { node.config.limits } else { SMALL_LIMITS },
        // The slices have pre-vote and check quorum only where the plainer ones found nothing.
        stability: node.config.stability,
        disk: if needs_slow_disk { DiskMode::Queued } else { DiskMode::Atomic },
        apply: if needs_lag { ApplyMode::Separate } else { ApplyMode::AtOnce },
        ..Settings::of_servers(1)
    }
}

/// Returns whether the step gets several entries in one message, which only a leader with larger batches sends.
fn is_batch(case: &Case) -> bool {
    let Stimulus::Input(Input::Receive { message, .. }, _) = &case.stimulus else { return false };
    matches!(message, Message::AppendEntries(it) if it.entries.len() > 1)
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, Effect, HaltReason, Index, Paper, PersistentState};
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

    fn settings_of_clusters(protocol: &Silent) -> Vec<Settings> {
        let slice =
            slices(Scale::DEFAULT).into_iter().find(|it| it.name == "stable-probes").unwrap();
        let wrong = enumerate(&slice.size, protocol, 1, &Watch::default()).stall.unwrap();
        let all = of(&wrong, protocol);
        assert!(!all.is_empty());
        all.into_iter().map(|it| it.settings).collect()
    }

    #[test]
    fn every_cluster_has_check_quorum_if_the_wrong_step_needs_it() {
        let all = settings_of_clusters(&Silent(|it| it.stability.check_quorum));
        assert!(all.iter().all(|it| it.stability.check_quorum));
    }

    #[test]
    fn every_cluster_has_batches_if_the_wrong_step_needs_them() {
        assert!(
            settings_of_clusters(&Silent(|it| it.limits.batch > 1))
                .iter()
                .all(|it| it.limits.batch > 1)
        );
    }
}
