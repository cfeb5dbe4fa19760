//! Implements [`Partition`] for Raft: how a step changes the [`Key`], and which features of a server the properties
//! read.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use itertools::Itertools as _;
use raft_core::{AppendOutcome, Entry, Index, Membership, Message, NodeId, Term};
use raft_explore::merged::{Features, Partition, Rank};
use raft_explore::{Findings, Initial, MAX_SERVERS, ServerStep};
use raft_view::history::History;
use raft_view::notation::describe_entry;
use rustc_hash::FxHashMap;

use super::key::{Change, Disk, Key, Lead};
use crate::cluster::budget::Used;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::server::{Reaction, leadership};
use crate::cluster::unfolded_server::UnfoldedServer;
use crate::cluster::{Cluster, place};
use crate::query::projection::{Parts, Projection};
use crate::search::bounded_cluster::{BoundedCluster, ViewedServer};

/// How much of each server's state the key contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only the disks. That is precise enough to prove the built-in properties for raft-core.
    Disks,
    /// The disks, the roles, the commit indexes, and any other volatile state that the queries read. This produces many
    /// more cells.
    Volatile,
}

/// The [`Partition`] of one cluster.
pub struct RaftPartition {
    start: Key,
    size: usize,
    detail: Detail,
    /// The parts of a server's state that the cluster's queries read.
    parts: Parts,
    /// The longest log that the bounds allow.
    max_length: u64,
    /// Assigns an id to each distinct pair (current term, log) found on a disk.
    contents: Mutex<FxHashMap<(Term, Vec<Entry>), u32>>,
}

/// A part of a server that properties read.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Feature(Kind);

#[derive(Clone, PartialEq, Eq, Hash)]
enum Kind {
    Log(Log),
    Commit(Log, Index),
    Votes(Log, Term, Vec<NodeId>),
    Match(Log, NodeId, Index),
    View(Box<Projection>),
}

/// A server's in-memory log and, if it is a leader, its term and the membership under which it was elected.
type Log = (Vec<Entry>, Option<Term>, Option<Arc<Membership>>);

fn small(number: u64) -> u8 {
    u8::try_from(number).unwrap_or(u8::MAX)
}

fn short_hash(value: impl std::hash::Hash) -> u16 {
    let [low, high, ..] = fingerprint(value).to_le_bytes();
    u16::from_le_bytes([low, high])
}

impl RaftPartition {
    /// Creates the partition for a cluster and its queries.
    pub fn new(cluster: &BoundedCluster, detail: Detail) -> RaftPartition {
        let bounds = &cluster.config().bounds;
        let mut partition = RaftPartition {
            start: Key::default(),
            size: usize::try_from(cluster.config().settings.servers).unwrap_or(MAX_SERVERS),
            detail,
            parts: Parts::of(cluster.goals().formulas()),
            max_length: bounds.max_term
                + u64::from(bounds.proposals)
                + 2 * u64::from(bounds.changes),
            contents: Mutex::default(),
        };
        partition.start = partition.key_after_script(cluster);
        partition
    }

    /// Takes the steps of the script as the search would, so that the key gets their ghost variables.
    fn key_after_script(&self, cluster: &BoundedCluster) -> Key {
        let (config, protocol, mut key) = (cluster.config(), cluster.protocol(), Key::default());
        let servers = Cluster::boot(&config.settings, protocol).servers;
        let mut servers = servers.into_iter().map(ViewedServer::from).collect_vec();
        for (slot, server) in key.slots.iter_mut().zip(&servers) {
            (slot.disk, slot.detail) = (self.disk(&server.view), self.detail(server));
        }
        for action in config.script().start(protocol).actions {
            let Some(at) = action.server().map(place) else { continue };
            let mut after = servers[at].server.clone();
            let Reaction { sent, facts } =
                after.run(&config.settings, protocol, &action).unwrap_or_default();
            let step =
                ServerStep { server: after.into(), sent, facts, findings: Findings::default() };
            if let Some(change) = self.change(&servers[at], &step) {
                key.apply(self.size, at, &change);
            }
            servers[at] = step.server;
        }
        key
    }

    fn contents(&self) -> MutexGuard<'_, FxHashMap<(Term, Vec<Entry>), u32>> {
        self.contents.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn disk(&self, view: &UnfoldedServer) -> Disk {
        let mut contents = self.contents();
        let next = u32::try_from(contents.len()).expect("memory ends before the numbers do");
        Disk {
            content: *contents.entry((view.disk_term, view.durable.clone())).or_insert(next),
            vote: view.disk_vote.map_or(0, |it| small(it.0)),
            term: small(view.disk_term.0),
            last_term: view.durable.last().map_or(0, |it| small(it.term.0)),
            length: small(view.durable.len() as u64),
        }
    }

    fn detail(&self, server: &ViewedServer) -> u16 {
        match self.detail {
            Detail::Disks => 0,
            Detail::Volatile => short_hash((
                self.parts.clone().with_built_in().local(server),
                server.view.term,
                &server.view.log,
            )),
        }
    }

    /// Formats the term and log of each disk in a key, sorted and without server ids.
    pub(crate) fn describe(&self, key: &Key) -> String {
        let contents = self.contents();
        let describe = |disk: Disk| {
            let ((term, log), _) = contents.iter().find(|(_, number)| **number == disk.content)?;
            Some(format!("T{term} [{}]", log.iter().map(describe_entry).join(" ")))
        };
        key.slots[..self.size].iter().filter_map(|it| describe(it.disk)).sorted().join(", ")
    }
}

fn lead(ViewedServer { server, view }: &ViewedServer) -> Option<Lead> {
    let read_round = small(leadership(server.node()?)?.read_round.0);
    Some(Lead { log: short_hash(&view.log), term: small(view.term.0), read_round })
}

impl Partition<BoundedCluster> for RaftPartition {
    type Key = Key;
    type Change = Change;
    type Feature = Feature;

    fn initial_key(&self, _: &Initial<BoundedCluster>) -> Key {
        self.start.clone()
    }

    fn change(&self, before: &ViewedServer, step: &ServerStep<BoundedCluster>) -> Option<Change> {
        let (mut grants, mut round) = ([0; MAX_SERVERS], None);
        for envelope in &step.sent {
            match &envelope.message {
                Message::RequestVoteReply(it) if it.granted => {
                    grants[place(envelope.to)] = small(it.term.0);
                }
                Message::AppendEntriesReply(it)
                    if it.outcome != AppendOutcome::StaleTerm && it.read_round.0 > 0 =>
                {
                    round = round.max(Some((small(it.term.0), small(it.read_round.0))));
                }
                _ => {}
            }
        }
        let (after, [old, new]) = (&step.server, [&before.view, &step.server.view]);
        let keeps_disk = (old.disk_term, old.disk_vote, &old.durable)
            == (new.disk_term, new.disk_vote, &new.durable);
        let round_of = |it: &ViewedServer| Some(leadership(it.server.node()?)?.read_round);
        let keeps_lead = new.leads.is_none()
            || (old.leads, &old.log, round_of(before)) == (new.leads, &new.log, round_of(after));
        let detail = self.detail(after);
        (!keeps_disk || !keeps_lead || round.is_some() || detail != self.detail(before)).then(
            || Change {
                disk: self.disk(new),
                detail,
                lead: lead(after).filter(|_| !keeps_lead),
                grants,
                round,
            },
        )
    }

    fn apply(&self, key: &mut Key, place: usize, change: &Change) {
        key.apply(self.size, place, change);
    }

    fn rename_change(&self, change: &Change, places: &[usize]) -> Change {
        change.renamed(places)
    }

    fn rename_key(&self, key: &Key, places: &[usize]) -> Key {
        key.renamed(places)
    }

    fn signature(&self, key: &Key, place: usize) -> u64 {
        key.signature(place)
    }

    /// The stage is the sum of the terms on the disks, because those terms never decrease. The order within a stage is
    /// chosen so that nearly every other change of the key increases it.
    fn rank(&self, key: &Key, used: Used, history: &History) -> Rank {
        let sum = |of: &dyn Fn(Disk) -> u64| key.slots.iter().map(|it| of(it.disk)).sum::<u64>();
        let Used { proposals, reads, crashes, snapshots, transfers, changes, .. } = used;
        // A delayed leader may commit an entry again, in a lower term than the recorded term. So a lower term must rank
        // higher.
        let commits =
            history.decided.iter().map(|it| 9 - it.committed_in.map_or(8, |term| term.0.min(8)));
        let parts = [
            // A bug can make a log grow without bound. Cells with overlong logs come last, so that they do not starve
            // the other cells.
            sum(&|it| u64::from(it.length).saturating_sub(self.max_length)),
            sum(&|it| (it.vote != 0).into()) + history.terms_won.len() as u64,
            [proposals, reads, crashes, snapshots, transfers, changes].map(u64::from).iter().sum(),
            commits.sum(),
            255u64.saturating_sub(history.reads.len() as u64),
            sum(&|it| it.last_term.into()),
            sum(&|it| it.length.into()),
        ];
        Rank {
            stage: sum(&|it| it.term.into()),
            order: parts.iter().fold(0, |all, it| all << 8 | u64::from(small(*it))),
        }
    }

    /// Lists the fields that `check_cluster` reads, except the disks, which are part of the key. The view is
    /// destructured exhaustively, so that a new field does not compile until it is classified here.
    fn features(&self, server: &ViewedServer) -> Features<Feature> {
        let UnfoldedServer {
            log,
            leads,
            elected_in,
            commit,
            term,
            votes,
            matches,
            id: _,
            durable: _,
            disk_term: _,
            disk_vote: _,
            // Only a witness reads this field, so it cannot hide a violation.
            commands_applied: _,
        } = &server.view;
        // Election Safety and Log Matching compare this feature between two servers. Leader Completeness reads it from
        // a single server.
        let log = || (log.clone(), *leads, elected_in.clone());
        let single = [Kind::Commit(log(), *commit), Kind::Votes(log(), *term, votes.clone())];
        let matches = matches.iter().map(|(follower, index)| Kind::Match(log(), *follower, *index));
        Features {
            pairwise: Feature(Kind::Log(log())),
            single: single.into_iter().chain(matches).map(Feature).collect(),
            view: Feature(Kind::View(Box::new(self.parts.project(server)))),
        }
    }
}
