//! The generator of random runs. It has no randomness of its own.
//!
//! A schedule is a list of choices that are made without knowledge of the states. Each choice means
//! an action that is possible in the state where its turn comes, or nothing. So any part of a
//! schedule is a schedule as well.

use std::collections::BTreeSet;

use raft_core::{Bytes, Index, LeaderStability, Limits, Membership, NodeId, ReadId, Role, Term};
use raft_trace::{Action, ApplyMode, DiskMode, Envelope, Settings};

use crate::cluster::Cluster;
use crate::cluster::server::{Process, Server};

/// The kind of action to choose.
#[derive(Clone, Copy, Debug)]
enum Kind {
    DeliverNew,
    DeliverAny,
    Drop,
    Duplicate,
    Sync,
    Apply,
    Propose,
    Read,
    Heartbeat,
    ElectionTimeout,
    LeaderSilent,
    CheckQuorum,
    TransferLeadership,
    EndTransfer,
    ChangeMembers,
    StartSnapshot,
    FinishSnapshot,
    Crash,
    Restart,
}

/// The weight of each kind. Crashes are rare, because otherwise nothing would ever be committed.
const WEIGHTS: [(u16, Kind); 19] = [
    (80, Kind::DeliverNew),
    (30, Kind::DeliverAny),
    (8, Kind::Drop),
    (6, Kind::Duplicate),
    (40, Kind::Sync),
    (20, Kind::Apply),
    (18, Kind::Propose),
    (8, Kind::Read),
    (8, Kind::Heartbeat),
    (8, Kind::ElectionTimeout),
    (8, Kind::LeaderSilent),
    (2, Kind::CheckQuorum),
    (2, Kind::TransferLeadership),
    (2, Kind::EndTransfer),
    (6, Kind::ChangeMembers),
    (3, Kind::StartSnapshot),
    (6, Kind::FinishSnapshot),
    (3, Kind::Crash),
    (6, Kind::Restart),
];

/// A choice: of a kind, of a server or message, and of the details.
#[derive(Clone, Copy, Debug)]
pub struct Choice {
    kind: u16,
    which: u16,
    how: u16,
}

impl From<(u16, u16, u16)> for Choice {
    /// Makes a choice of three random numbers.
    fn from((kind, which, how): (u16, u16, u16)) -> Choice {
        Choice { kind, which, how }
    }
}

impl Choice {
    /// Returns the action that this choice means now. `done` actions were done before; the number
    /// makes commands and reads unique.
    pub fn action(self, settings: &Settings, cluster: &Cluster, done: usize) -> Option<Action> {
        let message = |wanted: &dyn Fn(&Envelope) -> bool| {
            let messages = cluster.network.keys().filter(|envelope| wanted(envelope));
            self.pick(messages.cloned().collect())
        };
        let server = |wanted: &dyn Fn(&Server, &Process) -> bool| {
            let running = cluster.servers.iter().filter(|server| {
                server.process.as_ref().is_some_and(|process| wanted(server, process))
            });
            Some(self.pick(running.collect())?.id)
        };
        let leads = |_: &Server, process: &Process| process.node.is_leader();
        let arrives = |envelope: &Envelope| is_up(cluster, envelope.to);
        Some(match self.kind() {
            Kind::DeliverNew => {
                let newest = cluster.network.keys().filter(|e| arrives(e)).map(term).max()?;
                Action::Deliver(message(&|e| arrives(e) && term(e) == newest)?)
            }
            Kind::DeliverAny => Action::Deliver(message(&arrives)?),
            Kind::Drop => Action::Drop(message(&|_| true)?),
            Kind::Duplicate => Action::Duplicate(message(&|_| true)?),
            Kind::Sync => {
                let server = server(&|_, process| !process.writes.is_empty())?;
                let waiting = process(cluster, server)?.writes.len();
                Action::Sync { server, writes: 1 + self.at_most(waiting - 1) }
            }
            Kind::Apply => {
                Action::Apply { server: server(&|_, process| !process.apply_queue.is_empty())? }
            }
            Kind::Propose => {
                let command = Bytes::from(format!("c{done}").as_str());
                Action::Propose { server: server(&leads)?, command }
            }
            Kind::Read => Action::Read { server: server(&leads)?, id: ReadId(done as u64) },
            Kind::Heartbeat => Action::Heartbeat { server: server(&leads)? },
            Kind::ElectionTimeout => {
                Action::ElectionTimeout { server: server(&|_, process| !process.node.is_leader())? }
            }
            Kind::LeaderSilent => {
                let in_contact = |_: &Server, process: &Process| {
                    matches!(process.node.role, Role::Follower { in_contact: true, .. })
                };
                Action::LeaderSilent { server: server(&in_contact)? }
            }
            Kind::CheckQuorum => Action::CheckQuorum { server: server(&leads)? },
            Kind::TransferLeadership => {
                let to = 1 + self.at_most(cluster.servers.len() - 1) as u64;
                Action::TransferLeadership { server: server(&leads)?, to: NodeId(to) }
            }
            Kind::EndTransfer => Action::EndTransfer { server: server(&leads)? },
            Kind::ChangeMembers => {
                let server = server(&leads)?;
                let (voters, learners) =
                    self.members(&process(cluster, server)?.node.membership, cluster);
                Action::ChangeMembers { server, voters, learners }
            }
            Kind::StartSnapshot => {
                let server = server(&|server, process| {
                    server.state_machine.len() as u64 > process.node.log.base().index.0
                })?;
                Action::StartSnapshot { server }
            }
            Kind::FinishSnapshot => {
                Action::FinishSnapshot { server: server(&|_, process| process.storing.is_some())? }
            }
            Kind::Crash => self.crash(settings, cluster.server(server(&|_, _| true)?)?)?,
            Kind::Restart => {
                let down = cluster.servers.iter().filter(|server| server.process.is_none());
                Action::Restart { server: self.pick(down.collect())?.id }
            }
        })
    }

    fn kind(self) -> Kind {
        let total: u16 = WEIGHTS.iter().map(|(weight, _)| weight).sum();
        let mut left = self.kind % total;
        for (weight, kind) in WEIGHTS {
            if left < weight {
                return kind;
            }
            left -= weight;
        }
        unreachable!("the rest of a division by the total is below it")
    }

    /// Returns other members: without one of the voters, with one more, or with one more learner. So most
    /// changes are accepted.
    fn members(self, now: &Membership, cluster: &Cluster) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        let (mut voters, mut learners) = (now.voters.clone(), now.learners.clone());
        let id = NodeId(1 + self.at_most(cluster.servers.len() - 1) as u64);
        if learners.remove(&id) {
            voters.insert(id);
        } else if voters.len() > 1 && voters.remove(&id) {
            // It leaves the cluster, or stays as a learner.
            learners.extend((self.how >> 8 & 1 == 1).then_some(id));
        } else if !voters.contains(&id) {
            learners.insert(id);
        }
        (voters, learners)
    }

    fn pick<T>(self, mut from: Vec<T>) -> Option<T> {
        let place = usize::from(self.which).checked_rem(from.len())?;
        Some(from.swap_remove(place))
    }

    fn at_most(self, limit: usize) -> usize {
        usize::from(self.how) % (limit + 1)
    }

    /// Returns a crash that keeps some of the waiting writes, and a part of the state machine that
    /// the disk then allows.
    fn crash(self, settings: &Settings, server: &Server) -> Option<Action> {
        let writes = &server.process.as_ref()?.writes;
        let writes_kept = self.at_most(writes.len());
        let mut disk = server.disk.clone();
        writes.iter().take(writes_kept).for_each(|(_, write)| disk.write(write));
        let base = disk.log.base().index;
        let applied = match settings.apply {
            ApplyMode::AtOnce => base,
            ApplyMode::Separate => base.max(Index(server.state_machine.len() as u64)),
        };
        let volatile = usize::try_from(applied.since(base)).ok()?;
        let applied_kept = base.plus(usize::from(self.how >> 4) % (volatile + 1));
        Some(Action::Crash { server: server.id, writes_kept, applied_kept })
    }
}

fn process(cluster: &Cluster, server: NodeId) -> Option<&Process> {
    cluster.server(server)?.process.as_ref()
}

fn is_up(cluster: &Cluster, server: NodeId) -> bool {
    process(cluster, server).is_some()
}

fn term(envelope: &Envelope) -> Term {
    envelope.message.term()
}

/// Returns the settings that a random number stands for. `spares` of the servers do not belong to the cluster at
/// first.
pub fn settings(servers: u64, spares: u64, random: u16) -> Settings {
    let mut rest = usize::from(random);
    let mut below = |limit: usize| {
        let digit = rest % limit;
        rest /= limit;
        digit
    };
    Settings {
        servers,
        spares,
        disk: [DiskMode::Atomic, DiskMode::Queued][below(2)],
        apply: [ApplyMode::AtOnce, ApplyMode::Separate][below(2)],
        stability: LeaderStability { pre_vote: below(2) == 1, check_quorum: below(2) == 1 },
        limits: Limits { batch: 1 + below(3), window: 1 + below(6), reads: 1 + below(3) },
    }
}
