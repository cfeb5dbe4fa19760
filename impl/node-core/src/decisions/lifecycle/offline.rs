//! What happens outside a running server: a bootstrap request, a restore, a recovery, a confirmed move, or self-healing.
//!
//! Each operation gets a function that sends one round of inquiries to some addresses.

use std::collections::BTreeSet;

use raft_core::{Index, Membership, NodeId};

use super::identity::Deployment;
use super::member::{Member, NodeView};
use super::newcomer::{Obstacle, initial_members};
use super::record::{Fence, Record};
use super::round::{Answers, Unasked, has_answering_majority, reports, unasked, with_quorum};
use super::settings::{Guard, Mode, Settings};
use crate::messages::inquiry::{Answer, Profile, Status};
use crate::types::{AddressBook, Addresses};

/// How often a server heals before an operator has to look at its disk.
const MAX_HEALINGS: usize = 3;

/// The reason why an operation is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the variants and their fields")]
pub enum Refusal {
    /// The address of a server with data, and the random numbers of its initial members.
    #[error(
        "{0:?} already belongs to a cluster, so a new cluster cannot be bootstrapped. Let this \
         server join that cluster, or correct the addresses"
    )]
    HasData(String, BTreeSet<u64>),
    /// The address of an empty initial member.
    #[error(
        "{0:?} is fenced, because it has met a cluster with this name; its log says where. To \
         create a new cluster all the same, stop and wipe all servers first"
    )]
    HasMetCluster(String),
    /// The seeds cannot bootstrap a cluster yet.
    #[error(transparent)]
    NotReady(#[from] Obstacle),
    /// The server was wiped, or has never been a member.
    #[error(
        "this server's log is empty, so a recovery would give up all data. Recover a server that \
         has data, or restore a backup"
    )]
    EmptyLog,
    /// The address of a server whose cluster has a quorum.
    #[error(
        "a cluster with this name is running at {0:?}, and a second one would be a split brain. \
         Let this server join that cluster, or stop all of its servers first"
    )]
    ClusterRuns(String),
    /// A cluster may be running there.
    #[error(transparent)]
    Unasked(#[from] Unasked),
    /// The directory must not count as a member.
    #[error(transparent)]
    Fenced(Fence),
    /// The damaged directory may have the last copy of some writes.
    #[error(
        "no quorum of this server's cluster answers through the seeds. Start the other members, \
         or salvage one if all are corrupt"
    )]
    NoQuorum,
    /// The disk keeps damaging data.
    #[error(
        "this server has already self-healed {MAX_HEALINGS} times. Replace the disk, or remove \
         the directories `damaged-*` to allow more"
    )]
    HealedTooOften,
    /// The index at which the consistency check has outvoted this server.
    #[error(
        "this server's state differs from the majority's at index {0}, and a recovery would spread \
         it. Recover another server, or restore a backup. To accept this state all the same, remove \
         the files `findings` and `expect-findings`"
    )]
    Diverged(Index),
    /// The entry is compacted, does not exist, or is no command.
    #[error(
        "this server has no command at index {index}; its log has the entries after {base}, up to {last}"
    )]
    NoCommand { index: Index, base: Index, last: Index },
    /// The index that was to be dropped, and the index of the failure.
    #[error(
        "this server has stopped at the entry of index {1}, not at {0}; only the entry at which \
         it stopped can be dropped"
    )]
    FailedElsewhere(Index, Index),
    /// The index that was to be dropped.
    #[error(
        "this server has not stopped at exactly the entry of index {0}, so that command may have been \
         acknowledged. Call `Service::recover` here and start the server: its error names the entry to drop"
    )]
    NotFailed(Index),
}

/// Returns the bootstrap request to send to the seeds: the random number of each one's disk. With discovery that is its id,
/// and with fixed ids, which `founders` then lists, it is the disk's name.
///
/// # Errors
///
/// Some seed is not known to be empty.
pub fn bootstrap(
    settings: &Settings,
    founders: &Addresses,
    mut ask: impl FnMut(BTreeSet<String>) -> Answers,
) -> Result<BTreeSet<u64>, Refusal> {
    if settings.mode == Mode::FixedIds {
        return empty_disks(founders, &ask(founders.values().cloned().collect()));
    }
    let deployment = Deployment::of_seeds(settings);
    let mut answers = deployment.filter(ask(settings.seeds.clone()));
    let callers = answers.values().flat_map(Answer::callers).cloned().collect();
    answers.extend(deployment.filter(ask(callers)));
    if let Some((address, report)) = reports(&answers).next() {
        let ids = report.profile.founders.iter().map(|id| id.0);
        return Err(Refusal::HasData(address.clone(), ids.collect()));
    }
    Ok(initial_members(&settings.seeds, &answers)?.into_keys().map(|id| id.0).collect())
}

/// Returns the disks of the initial members with fixed ids, if all of them answer and are empty.
///
/// Behind NAT they advertise other addresses, so only the id tells who has answered.
fn empty_disks(founders: &Addresses, answers: &Answers) -> Result<BTreeSet<u64>, Refusal> {
    let profiles = || reports(answers).map(|(at, it)| (at.clone(), &it.profile));
    if let Some((at, it)) = profiles().find(|(_, it)| !it.has_empty_log()) {
        return Err(Refusal::HasData(at, it.founder_disks.values().copied().collect()));
    }
    if let Some((at, _)) = profiles().find(|(_, it)| it.status == Status::Fenced) {
        return Err(Refusal::HasMetCluster(at));
    }
    let disk = |(id, at): (&NodeId, &String)| {
        let is_meant = |it: &&Profile| it.id == *id && it.founders.iter().eq(founders.keys());
        match answers.get(at) {
            Some(Answer::Silent(why) | Answer::Unknown(why)) => {
                Err(Obstacle::Silent(at.clone(), why.clone()))
            }
            answer => (answer.and_then(Answer::profile).filter(is_meant).map(|it| it.disk))
                .ok_or_else(|| Obstacle::OtherMember(at.clone(), *id)),
        }
    };
    Ok(founders.iter().map(disk).collect::<Result<_, _>>()?)
}

/// Decides whether a backup may be restored, or a state imported, at a server.
///
/// # Errors
///
/// That could create a second cluster.
pub fn restore(
    settings: &Settings,
    ask: impl FnMut(BTreeSet<String>) -> Answers,
) -> Result<(), Refusal> {
    permit_new_cluster(settings, &Deployment::of_seeds(settings), &BTreeSet::new(), ask)
}

/// Decides whether a stopped server may be recovered. Returns the record to store after its log has the
/// [new membership](recovered_membership).
///
/// # Errors
///
/// That could create a second cluster, or an empty one.
pub fn recover(
    member: &Member,
    node: &NodeView,
    ask: impl FnMut(BTreeSet<String>) -> Answers,
) -> Result<Record, Refusal> {
    if node.last.index == Index::ZERO {
        return Err(Refusal::EmptyLog);
    }
    let (settings, mut peers) = (&member.settings, member.peers(node));
    peers.extend(member.remembered_members().into_values());
    // A directory with another address and other seeds starts a separate deployment, like a backup restored elsewhere.
    let is_separate = !settings.assigns_address()
        && member.has_new_address()
        && settings.seeds.is_disjoint(&peers);
    let former_members = match member.members(node).len() {
        _ if is_separate => BTreeSet::new(),
        // The recovery is being repeated.
        1 => &peers | &member.record().former_members,
        _ => peers,
    };
    let (address, cluster) = (settings.address.clone(), member.record().cluster.clone());
    let known = former_members.iter().chain(cluster.aliases.values()).cloned().collect();
    let own = member.profile(node);
    let deployment = Deployment::new(settings, Some(&own), known);
    permit_new_cluster(settings, &deployment, &former_members, ask)?;
    Ok(Record { address, former_members, cluster, ..Record::default() })
}

/// Returns the configuration in which server `own` votes alone, and all other members are removed. The recovery becomes
/// part of the cluster's identity under the name `recovery`, which has to be a random number.
///
/// `known` has the configuration in the log, and after it the one in the record if the log is damaged.
pub fn recovered_membership<'m>(
    own: NodeId,
    known: impl IntoIterator<Item = &'m Membership>,
    recovery: u64,
) -> Membership {
    let (mut book, mut recoveries) = (AddressBook::default(), BTreeSet::new());
    for members in known {
        let earlier = AddressBook::of(members);
        recoveries.extend(earlier.recoveries(members));
        book.removed.extend(earlier.removed.into_iter().chain(members.members()));
        book.addresses.extend(earlier.addresses.into_iter().filter(|(id, _)| *id == own));
    }
    // It may have been removed, or was about to be.
    book.removed.remove(&own);
    book.note_recoveries(&recoveries, recovery);
    Membership { context: book.encode(), ..Membership::of_voters([own].into()) }
}

/// Takes an operator's word that a stopped server has moved. Returns the record to store.
///
/// # Errors
///
/// The directory is fenced, or its original answers.
pub fn confirm_move(
    member: &Member,
    node: &NodeView,
    ask: impl FnOnce(BTreeSet<String>) -> Answers,
) -> Result<Record, Refusal> {
    let (mut record, answers) = (member.record().clone(), ask(member.addresses_to_ask(node)));
    let original = reports(&answers)
        .find(|(_, it)| it.profile.status != Status::Fenced && member.is_original(node, it));
    if let Some(fence) =
        record.fence.clone().or(original.map(|(at, _)| Fence::Duplicate(at.clone())))
    {
        return Err(Refusal::Fenced(fence));
    }
    record.move_to(&member.settings.address);
    Ok(record)
}

/// Decides whether a server may move its damaged data aside and join under a new id, after this many earlier `attempts`.
/// `founders` are the initial members of its cluster, if they are still known.
///
/// # Errors
///
/// No quorum works without this server, so the cluster may still need the data.
pub fn heal(
    settings: &Settings,
    attempts: usize,
    founders: Option<&BTreeSet<NodeId>>,
    ask: impl FnMut(BTreeSet<String>) -> Answers,
) -> Result<(), Refusal> {
    if attempts >= MAX_HEALINGS {
        return Err(Refusal::HealedTooOften);
    }
    let answers =
        ask_with_members(settings, &Deployment::of_seeds(settings), &BTreeSet::new(), ask);
    // A server believes in its leader for a moment after the quorum is gone, so the voters have to answer too.
    let is_live = reports(&answers).any(|(_, it)| {
        it.profile.has_leader()
            && founders.is_none_or(|own| *own == it.profile.founders)
            && has_answering_majority(&answers, it)
    });
    if is_live || !settings.has(Guard::HealingQuorum) { Ok(()) } else { Err(Refusal::NoQuorum) }
}

fn permit_new_cluster(
    settings: &Settings,
    deployment: &Deployment,
    members: &BTreeSet<String>,
    ask: impl FnMut(BTreeSet<String>) -> Answers,
) -> Result<(), Refusal> {
    let answers = ask_with_members(settings, deployment, members, ask);
    match with_quorum(&answers).next() {
        Some((at, _)) if settings.has(Guard::RivalCheck) => Err(Refusal::ClusterRuns(at.clone())),
        _ if let Some(it) = unasked(&answers).filter(|_| settings.has(Guard::Unasked)) => {
            Err(it.into())
        }
        _ => Ok(()),
    }
}

/// Asks the seeds and some `members`, and then the members that their answers name, because the former may be only a part of a quorum.
fn ask_with_members(
    settings: &Settings,
    deployment: &Deployment,
    members: &BTreeSet<String>,
    mut ask: impl FnMut(BTreeSet<String>) -> Answers,
) -> Answers {
    let mut addresses = &settings.seeds | members;
    addresses.remove(&settings.address);
    let mut answers = deployment.filter(ask(addresses));
    let members = reports(&answers).flat_map(|(_, it)| it.members.values());
    let others = members.filter(|it| **it != settings.address && !answers.contains_key(*it));
    answers.extend(ask(others.cloned().collect()));
    deployment.filter(answers)
}
