//! Executes the [offline operations](raft_node_core::decisions::lifecycle::offline). Each blocks while it asks the other servers.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use raft_core::{Log, Membership, NodeId};
use raft_node_core::decisions::lifecycle::offline::{self, Refusal};
use raft_node_core::decisions::lifecycle::{
    Answers, Member, MemberIdentity, Mode, NodeView, Obstacle, Record,
};
use raft_node_core::messages::inquiry::{Answer, Inquiry, Sender};
use raft_node_core::storage::log_store::{Files, LogStore};
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::storage::{SNAPSHOT_DIRECTORY, alarms_file};
use raft_node_core::threads::large_stack;
use raft_node_core::{Alarm, Identity, Members, NodeError, StoredAlarms, startup};
use tokio::runtime::Runtime;

use super::error::LifecycleError;
use super::identity_file;
use super::search::{PAUSE, runtime};
use crate::interface::options::Options;
use crate::net::{Connector, Inquirer};
use crate::runtime::record_file;
use crate::runtime::running_node::{
    RunningNode, check, checked_startup, config, directory, existing_directory, read_small_files,
};

/// Creates the data of a server with a fixed id that has found none. An initial member may have lost its volume, so it
/// takes part in no election until it gets a [bootstrap] request or finds its cluster.
///
/// # Errors
///
/// There is data already, or it cannot be created.
pub fn create_data(options: &Options) -> Result<(), NodeError> {
    check(options)?;
    let directory = directory(options)?;
    startup::refuse_existing(&*directory)?;
    // The record goes first, because a log without it counts as requested.
    let member_identity =
        MemberIdentity::with_fixed_id(options.id, &options.address, &options.founders);
    record_file::write(&SmallFiles::new(directory), &Record::of_empty_directory(&member_identity))?;
    RunningNode::create_data(options)
}

/// Waits until all seeds run, and has them bootstrap a cluster.
///
/// # Errors
///
/// A server has data, or the caller `gives_up`.
pub fn bootstrap(
    options: &Options,
    gives_up: &(dyn Fn() -> bool + Sync),
) -> Result<(), LifecycleError> {
    let (settings, founders) = (options.settings(), &options.founders);
    // With fixed ids, a certificate has to name the id.
    let expected = |address: &str| {
        let founder = founders.iter().find(|(_, at)| *at == address);
        founder.filter(|_| settings.mode == Mode::FixedIds).map(|(id, _)| *id)
    };
    with_client(options, |client| {
        let mut requested = BTreeSet::new();
        loop {
            let ask = |addresses| client.ask(&addresses, expected);
            let obstacle = match offline::bootstrap(&settings, founders, ask) {
                Ok(disks) => {
                    // The disks that were requested may have had data before others took their place.
                    if requested.is_empty() {
                        requested = disks;
                    }
                    client.send(&settings.seeds, Sender::Bootstrap(requested.clone()), expected);
                    Obstacle::NotFormed
                }
                Err(Refusal::HasData(_, disks)) if !requested.is_disjoint(&disks) => return Ok(()),
                Err(Refusal::NotReady(obstacle)) => obstacle,
                Err(refusal) => return Err(refusal.into()),
            };
            if gives_up() {
                return Err(LifecycleError::GaveUp(obstacle));
            }
            std::thread::sleep(PAUSE);
        }
    })
}

/// Checks that a backup may be restored at this server.
///
/// # Errors
///
/// That could create a second cluster.
pub fn permit_restore(options: &Options) -> Result<(), LifecycleError> {
    with_client(options, |client| {
        Ok(offline::restore(&options.settings(), |it| client.ask(&it, |_| None))?)
    })
}

/// Checks that a stopped server may be recovered, and then has its log rewritten.
///
/// # Errors
///
/// That could create a second cluster or spread a diverged state, or the data cannot be opened or written. The call
/// can be repeated.
pub(crate) fn recover<T>(
    options: &Options,
    rewrite_log: impl FnOnce() -> Result<T, NodeError>,
) -> Result<T, LifecycleError> {
    let (stopped, lock) = Stopped::open(options)?;
    stopped.recover(|| {
        drop(lock);
        rewrite_log()
    })
}

/// Makes the configured address that of a stopped server's directory.
///
/// # Errors
///
/// The directory is a copy, or cannot be opened or written.
pub fn confirm_move(options: &Options) -> Result<(), LifecycleError> {
    let (Stopped { files, member, node, .. }, _lock) = Stopped::open(options)?;
    let record = with_client(options, |client| {
        let ask = |it| client.ask(&it, |at| member.expected_at(&node, at));
        Ok(offline::confirm_move(&member, &node, ask)?)
    })?;
    Ok(record_file::write(&files, &record)?)
}

/// The lifecycle of a server that does not run.
pub(crate) struct Stopped<'s> {
    options: &'s Options,
    files: Arc<SmallFiles>,
    member: Member,
    node: NodeView,
}

impl<'s> Stopped<'s> {
    /// Also returns the log, which locks the data.
    fn open(options: &'s Options) -> Result<(Self, LogStore), NodeError> {
        let directory = existing_directory(options)?;
        let (store, state) = checked_startup(&directory, options)?.open_log(&directory)?;
        Ok((Stopped::with_log(options, store.identity(), &state.log)?, store))
    }

    pub(crate) fn with_log(
        options: &'s Options,
        identity: &Identity,
        log: &Log,
    ) -> Result<Self, NodeError> {
        let files = SmallFiles::new(existing_directory(options)?);
        let membership = config(options).membership_at(log, log.last_index());
        let node = NodeView::at_rest(identity, Members::at_rest(membership), log.last());
        let member = options.member(record_file::read(&files)?, &node);
        Ok(Stopped { options, files, member, node })
    }

    /// Returns the latest configuration with which the server has run, whatever is left of its log.
    pub(crate) fn remembered_membership(&self) -> Option<Arc<Membership>> {
        self.member.record().cluster.membership.clone()
    }

    pub(crate) fn recover<T>(
        self,
        rewrite_log: impl FnOnce() -> Result<T, NodeError>,
    ) -> Result<T, LifecycleError> {
        let Stopped { options, files, member, node } = self;
        let alarms = StoredAlarms::read(&files)
            .map_err(NodeError::file(files.directory.path(alarms_file::FILE)))?;
        // A disputed state is not refused, because a recovery is how an operator settles a dispute.
        if let Some(Alarm::Differs(index)) = alarms.differing.get(&options.id)
            && !options.tolerates_divergence
        {
            return Err(Refusal::Diverged(*index).into());
        }
        let record = with_client(options, |client| {
            let ask = |it| client.ask(&it, |at| member.expected_at(&node, at));
            Ok(offline::recover(&member, &node, ask)?)
        })?;
        // The new log does not have the former members, and the old log must not lose its fence.
        let former_members = record.former_members.clone();
        record_file::write(&files, &Record { former_members, ..member.record().clone() })?;
        let recovery = rewrite_log()?;
        record_file::write(&files, &record)?;
        Ok(recovery)
    }
}

/// The damaged data of a server that uses discovery. No other process can open it meanwhile.
pub struct Damaged {
    /// The error with which a start would fail.
    pub error: NodeError,
    /// The initial members of its cluster, if they can still be read.
    founders: Option<BTreeSet<NodeId>>,
    _lock: Files,
}

/// Reads all that the start of a server with discovery would read, except its state.
///
/// # Errors
///
/// The data is in use. Other errors that are not damage are left to the start.
pub fn find_damage(options: &Options) -> Result<Option<Damaged>, NodeError> {
    let Ok(directory) = existing_directory(options) else { return Ok(None) };
    let identity = startup::stored_identity(&*directory).ok().flatten();
    let mut founders = identity.as_ref().map(|it| it.founders.clone());
    let mut read = || {
        let member_identity = match identity_file::taken(&*directory) {
            Err(NodeError::NoData { .. }) => return Ok(()),
            member_identity => member_identity?,
        };
        founders = Some(member_identity.founders.keys().copied().collect());
        let options = Options {
            id: member_identity.id,
            founders: member_identity.founders,
            ..options.clone()
        };
        let (_lock, state) = checked_startup(&directory, &options)?.open_log(&directory)?;
        read_small_files(&SmallFiles::new(directory.clone()))?;
        let snapshots =
            SnapshotStore::inside(&directory, u64::MAX).map_err(NodeError::file(&options.data))?;
        startup::verify_snapshot(&snapshots, &state)
    };
    let is_own = identity.is_none_or(|it| it.cluster == options.cluster);
    let Some(error) = read().err().filter(|it| is_own && it.damaged_file().is_some()) else {
        return Ok(None);
    };
    // Locking creates missing log files. This marks that there was a log, so that no start takes them for a new one.
    let locked =
        directory.directory(SNAPSHOT_DIRECTORY).and_then(|_| startup::open_files(&*directory));
    let in_use = |error: std::io::Error| NodeError::OpenLog {
        path: options.data.clone(),
        error: error.into(),
    };
    Ok(Some(Damaged { error, founders, _lock: locked.map_err(in_use)? }))
}

impl Damaged {
    /// Returns the file that is damaged.
    pub fn path(&self) -> &Path {
        self.error.damaged_file().unwrap_or(Path::new(""))
    }

    /// Waits until the data may be moved aside, after this many earlier `attempts`.
    ///
    /// # Errors
    ///
    /// There were too many, or the caller `gives_up`.
    pub fn permit_healing(
        &self,
        options: &Options,
        attempts: usize,
        gives_up: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), LifecycleError> {
        let (settings, founders) = (options.settings(), self.founders.as_ref());
        with_client(options, |client| {
            loop {
                match offline::heal(&settings, attempts, founders, |it| client.ask(&it, |_| None)) {
                    Err(Refusal::NoQuorum) if !gives_up() => std::thread::sleep(PAUSE),
                    permitted => return Ok(permitted?),
                }
            }
        })
    }
}

struct Client<'c> {
    runtime: Runtime,
    connector: Connector,
    cluster: &'c str,
    /// The members that earlier answers have named, by their addresses. With fixed ids, TLS needs to know whom it dials.
    named: RefCell<BTreeMap<String, NodeId>>,
}

/// Does the work on another thread, because this one may belong to an asynchronous runtime.
fn with_client<T: Send>(
    options: &Options,
    work: impl FnOnce(&Client) -> Result<T, LifecycleError> + Send,
) -> Result<T, LifecycleError> {
    let (connector, cluster) = (options.connector(), &options.cluster);
    let named = RefCell::default();
    large_stack::run(|| work(&Client { runtime: runtime()?, connector, cluster, named }))
        .map_err(NodeError::file("thread"))?
}

impl Client<'_> {
    fn ask(
        &self,
        addresses: &BTreeSet<String>,
        expected: impl Fn(&str) -> Option<NodeId>,
    ) -> Answers {
        self.send(addresses, Sender::Anonymous, expected)
    }

    fn send(
        &self,
        addresses: &BTreeSet<String>,
        sender: Sender,
        expected: impl Fn(&str) -> Option<NodeId>,
    ) -> Answers {
        let inquiry = Inquiry::new(self.cluster, sender);
        self.runtime.block_on(async {
            let (mut inquirer, mut answers) =
                (Inquirer::new(&self.connector, inquiry), Answers::new());
            inquirer.ask(addresses, |at| expected(at).or(self.named.borrow().get(at).copied()));
            while let Some((address, answer)) = inquirer.next().await {
                if let Answer::Member(report) = &answer {
                    let members = report.members.iter().map(|(id, at)| (at.clone(), *id));
                    self.named.borrow_mut().extend(members);
                }
                answers.insert(address, answer);
            }
            answers
        })
    }
}
