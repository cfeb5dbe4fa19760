//! Builds the clusters in which a wrong step may do harm, from the step itself.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_checker::cluster::budget::{ANY, Bounds, Members};
use raft_checker::config::{BoundedConfig, Network};
use raft_core::{Input, LeaderStability, Limits, Membership, Message, Node, NodeId, Payload, Role};
use raft_steps::{Case, Failure as WrongStep, Fault, Stimulus};
use raft_trace::{ApplyMode, DiskMode, Settings};
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::configurations;
use raft_view::protocol::Protocol;

/// The limits of the built-in configurations. With one entry in a message, logs can differ in every way.
const SMALL_LIMITS: Limits = Limits { batch: 1, window: 2, reads: 1024 };

const MAX_SERVERS: u64 = 5;

/// What a cluster needs to take a wrong step, besides elections.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the features are independent")]
pub(super) struct Needs {
    /// The settings, but for the number of servers.
    settings: Settings,
    founders: BTreeSet<NodeId>,
    /// The memberships in the step's logs and in its request, in that order.
    memberships: Vec<Members>,
    commands: bool,
    pub(super) reads: u8,
    pub(super) crashes: bool,
    snapshots: bool,
    transfers: bool,
}

impl Needs {
    pub(super) fn of(
        wrong @ WrongStep { case, fault, .. }: &WrongStep,
        protocol: &dyn Protocol,
    ) -> Needs {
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
        // A server that joins knows no founders.
        let founders =
            [&node.config.voters].into_iter().chain(memberships.iter().map(|it| &it.voters));
        let founders =
            { founders }.find(|it| !it.is_empty()).cloned().unwrap_or_else(|| [NodeId(2)].into());
        let is_about_reads = matches!(
            fault,
            Fault::Broken(Obligation::ReadNotesCommit | Obligation::ReadWaitsForMajority, _)
        );
        let reads = leads.map_or(0, |it| it.reads.len())
            + usize::from(matches!(input, Some(Input::Read { .. })));
        let settings = settings(wrong, protocol);
        Needs {
            founders,
            memberships,
            commands: matches!(input, Some(Input::Propose { .. }))
                || logs.into_iter().flatten().any(|it| matches!(it.payload, Payload::Command(_))),
            reads: if reads > 1 { 2 } else { u8::from(reads > 0 || is_about_reads) },
            crashes: input.is_none() || settings.disk == DiskMode::Queued,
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
            settings,
        }
    }

    /// Returns the numbers of founders that are worth trying: that of the step, and three.
    pub(super) fn sizes(&self) -> Vec<u64> {
        [(self.founders.len() as u64).min(MAX_SERVERS), 3].into_iter().unique().collect()
    }

    /// Returns a small cluster over any network with only what the step needs, and with this many founders.
    pub(super) fn small_cluster(&self, founders: u64, max_term: u64) -> BoundedConfig {
        let members = self.requests(founders);
        let named = members.iter().flat_map(|it| it.voters.union(&it.learners));
        let servers = named.map(|it| it.0).fold(founders, u64::max);
        let bounds = Bounds {
            max_term,
            proposals: self.commands.into(),
            heartbeats: 1,
            reads: self.reads,
            crashes: any_if(self.crashes),
            duplicates: 0,
            snapshots: any_if(self.snapshots),
            transfers: self.transfers.into(),
            changes: if members.len() > 1 { 2 } else { u8::from(!members.is_empty()) },
            members,
            pending_writes: None,
            in_flight: usize::try_from(servers - 1).unwrap_or(0).max(2),
        };
        self.cluster(servers, founders, bounds)
    }

    /// Returns a cluster for random runs: it has the features of the step, crashes, commands, and wide bounds.
    pub(super) fn wide_cluster(&self, founders: u64) -> BoundedConfig {
        let has_changes = !self.memberships.is_empty();
        let servers = founders + u64::from(has_changes && founders < MAX_SERVERS);
        let bounds = Bounds {
            max_term: 5,
            proposals: 3,
            heartbeats: u8::MAX,
            reads: if self.reads > 0 { 3 } else { 0 },
            crashes: ANY,
            duplicates: u8::MAX,
            snapshots: any_if(self.snapshots),
            transfers: any_if(self.transfers),
            changes: 3 * u8::from(has_changes),
            members: if has_changes { usual_requests(servers, founders) } else { Vec::new() },
            pending_writes: None,
            in_flight: usize::MAX,
        };
        self.cluster(servers, founders, bounds)
    }

    /// Returns a wide cluster in which operators ask only for the step's own memberships.
    pub(super) fn wide_cluster_of_step(&self, founders: u64) -> BoundedConfig {
        let (wide, small) = (self.wide_cluster(founders).bounds, self.small_cluster(founders, 1));
        let bounds =
            Bounds { changes: small.bounds.changes, members: small.bounds.members.clone(), ..wide };
        BoundedConfig { bounds, ..small }
    }

    /// Returns these needs without commands. The logs of a step have some even if its fault does not depend on them.
    pub(super) fn without_commands(&self) -> Needs {
        Needs { commands: false, ..self.clone() }
    }

    /// Returns these needs with crashes, because the harm may need more than the step does.
    pub(super) fn with_crashes(&self) -> Needs {
        Needs { crashes: true, ..self.clone() }
    }

    /// Returns these needs with crashes that lose writes.
    pub(super) fn with_slow_disk(&self) -> Needs {
        let settings = Settings { disk: DiskMode::Queued, ..self.settings.clone() };
        Needs { settings, ..self.with_crashes() }
    }

    /// Returns these needs with pre-vote and check quorum. Without them, the next election ends many a stall.
    pub(super) fn with_stable_leader(&self) -> Needs {
        let settings = Settings { stability: LeaderStability::default(), ..self.settings.clone() };
        Needs { settings, ..self.clone() }
    }

    pub(super) fn with_every_feature(&self) -> Needs {
        let mut all = Needs {
            memberships: usual_requests(3, 3),
            reads: 2,
            snapshots: true,
            transfers: true,
            ..self.with_slow_disk()
        };
        all.settings.apply = ApplyMode::Separate;
        all
    }

    fn cluster(&self, servers: u64, founders: u64, bounds: Bounds) -> BoundedConfig {
        BoundedConfig {
            settings: Settings { servers, spares: servers - founders, ..self.settings.clone() },
            network: Network::Any,
            bounds,
            ..BoundedConfig::named(&format!("{servers} servers"))
        }
    }

    /// Returns the requests that lead to the step's memberships. Their servers are renamed, so that the founders come first.
    fn requests(&self, founders: u64) -> Vec<Members> {
        let members = self.memberships.iter().flat_map(|it| it.voters.union(&it.learners));
        let spares = members.filter(|it| !self.founders.contains(it)).unique();
        let names = self
            .founders
            .iter()
            .zip(1..=founders)
            .chain(spares.zip(founders + 1..=MAX_SERVERS))
            .collect_vec();
        let renamed = |ids: &BTreeSet<NodeId>| {
            names.iter().filter(|it| ids.contains(it.0)).map(|it| NodeId(it.1)).collect()
        };
        let initial =
            Members { voters: (1..=founders).map(NodeId).collect(), learners: BTreeSet::new() };
        let mut all = Vec::new();
        for Members { voters, learners } in &self.memberships {
            let wanted = Members { voters: renamed(voters), learners: renamed(learners) };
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
}

fn any_if(is_on: bool) -> u8 {
    if is_on { ANY } else { 0 }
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

/// Returns targets of membership changes: the first server alone, each founder removed, the last founder demoted, and the last
/// server added as a voter, as a learner, and in place of the first.
fn usual_requests(servers: u64, founders: u64) -> Vec<Members> {
    let of = |ids: &mut dyn Iterator<Item = u64>| Members {
        voters: ids.map(NodeId).collect(),
        ..Members::default()
    };
    let mut all = vec![of(&mut (1..=1)), of(&mut (1..=servers)), of(&mut (2..=servers))];
    all.extend((1..=founders).map(|removed| of(&mut (1..=founders).filter(|it| *it != removed))));
    all.extend(
        [founders, servers]
            .map(|last| Members { learners: [NodeId(last)].into(), ..of(&mut (1..last)) }),
    );
    all.retain(|it| !it.voters.is_empty());
    all
}
