//! Executes the [offline operations](crate::lifecycle::offline). Each blocks while it asks the other servers.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::NodeId;
use tokio::runtime::Runtime;

use super::error::LifecycleError;
use super::search::{PAUSE, runtime};
use crate::error::NodeError;
use crate::large_stack;
use crate::lifecycle::offline::{self, Refusal};
use crate::lifecycle::{Answers, Member, NodeView, Obstacle, Record};
use crate::membership::{AddressBook, Members};
use crate::net::{Connector, Inquirer};
use crate::options::{Network, Options};
use crate::protocol::inquiry::{Inquiry, Sender};
use crate::runtime::record_file;
use crate::runtime::running_node::{checked_startup, existing_directory};
use crate::storage::directory::Directory;
use crate::storage::log_store::LogStore;

/// Waits until all seeds run, and has them bootstrap a cluster.
///
/// # Errors
///
/// A server has data, or the caller `gives_up`.
pub fn bootstrap(
    options: &Options,
    network: &Network,
    gives_up: &(dyn Fn() -> bool + Sync),
) -> Result<(), LifecycleError> {
    let settings = network.settings(options);
    with_client(options, network, |client| {
        let mut requested = None;
        loop {
            let obstacle = match offline::bootstrap(&settings, |it| client.ask(&it, |_| None)) {
                Ok(founders) => {
                    // Other ids are other disks, and those that were requested may have had data in between.
                    let request = Sender::Bootstrap(requested.get_or_insert(founders).clone());
                    client.send(&settings.seeds, request, |_| None);
                    Obstacle::NotFounded(settings.seeds.first().cloned().unwrap_or_default())
                }
                Err(Refusal::HasData(_, founders)) if requested.as_ref() == Some(&founders) => {
                    return Ok(());
                }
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
pub fn permit_restore(options: &Options, network: &Network) -> Result<(), LifecycleError> {
    with_client(options, network, |client| {
        Ok(offline::restore(&network.settings(options), |it| client.ask(&it, |_| None))?)
    })
}

/// Checks that a stopped server may be recovered, and then has its log rewritten.
///
/// # Errors
///
/// That could create a second cluster, or the data cannot be opened or written. The call can be repeated.
pub fn recover<T>(
    options: &Options,
    network: &Network,
    rewrite_log: impl FnOnce() -> Result<T, NodeError>,
) -> Result<T, LifecycleError> {
    let Stopped { directory, member, node, lock } = Stopped::open(options, network)?;
    let record = with_client(options, network, |client| {
        Ok(offline::recover(&member, &node, |it| {
            client.ask(&it, |at| member.expected_at(&node, at))
        })?)
    })?;
    // The new log does not have the former members, and the old log must not lose its fence.
    let former_members = record.former_members.clone();
    record_file::write(&*directory, &Record { former_members, ..member.record().clone() })?;
    drop(lock);
    let recovery = rewrite_log()?;
    record_file::write(&*directory, &record)?;
    Ok(recovery)
}

/// Makes the configured address that of a stopped server's directory.
///
/// # Errors
///
/// The directory is a copy, or cannot be opened or written.
pub fn confirm_move(options: &Options, network: &Network) -> Result<(), LifecycleError> {
    let Stopped { directory, member, node, lock: _lock } = Stopped::open(options, network)?;
    let record = with_client(options, network, |client| {
        let ask = |it| client.ask(&it, |at| member.expected_at(&node, at));
        Ok(offline::confirm_move(&member, &node, ask)?)
    })?;
    Ok(record_file::write(&*directory, &record)?)
}

/// The data of a server that does not run.
struct Stopped {
    directory: Arc<dyn Directory>,
    member: Member,
    node: NodeView,
    lock: LogStore,
}

impl Stopped {
    fn open(options: &Options, network: &Network) -> Result<Stopped, NodeError> {
        let directory = existing_directory(options)?;
        let startup = checked_startup(&directory, options)?;
        let (lock, state) = startup.open_log(&directory)?;
        let membership = startup.config.membership_at(&state.log, state.log.last_index());
        let members =
            Members { book: AddressBook::of(&membership), membership, are_changing: false };
        let node = NodeView::at_rest(lock.identity(), members, state.log.last());
        let member = network.member(options, record_file::read(&*directory)?, &node);
        Ok(Stopped { directory, member, node, lock })
    }
}

struct Client<'c> {
    runtime: Runtime,
    connector: Connector,
    cluster: &'c str,
}

/// Does the work on another thread, because this one may belong to an asynchronous runtime.
fn with_client<T: Send>(
    options: &Options,
    network: &Network,
    work: impl FnOnce(&Client) -> Result<T, LifecycleError> + Send,
) -> Result<T, LifecycleError> {
    let (connector, cluster) = (network.connector(options), &options.cluster);
    large_stack::run(|| work(&Client { runtime: runtime()?, connector, cluster }))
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
        let inquiry = Inquiry { cluster: self.cluster.to_owned(), sender };
        self.runtime.block_on(async {
            let (mut inquirer, mut answers) =
                (Inquirer::new(&self.connector, inquiry), Answers::new());
            inquirer.ask(addresses, expected);
            while let Some((address, answer)) = inquirer.next().await {
                answers.insert(address, answer);
            }
            answers
        })
    }
}
