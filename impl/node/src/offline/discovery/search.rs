//! The rounds of inquiries of a server with an empty disk, and its answers to the inquiries of others.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_node_core::NodeError;
use raft_node_core::decisions::lifecycle::{MemberIdentity, Newcomer, Obstacle};
use raft_node_core::messages::inquiry::{Inquiry, Sender};
use raft_node_core::threads::lock::Locked as _;
use tokio::runtime::Runtime;
use tracing::{info, warn};

use super::error::LifecycleError;
use super::identity_file::{self, Stored};
use crate::interface::options::Options;
use crate::net::{Connector, Incoming, Inquirer, LISTENING, NetError, Opening, WARNING};
use crate::runtime::running_node::{check, check_listener, directory};

/// The pause between two rounds.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// The time after which a server that has stopped calling no longer prevents a bootstrap. A member calls twice a second.
const CALLER_LIFETIME: Duration = Duration::from_secs(30);

/// Returns the stored identity of a server. With an empty disk, it blocks until it has found one, or `gives_up`. The id
/// and the initial members in `options` do not count. Must not be called on an asynchronous runtime.
///
/// # Errors
///
/// After any error it can be called again.
pub fn find_identity(
    options: &Options,
    gives_up: &dyn Fn() -> bool,
) -> Result<MemberIdentity, LifecycleError> {
    check(options)?;
    check_listener(options)?;
    let directory = directory(options)?;
    let _lock = identity_file::lock(&*directory)?;
    let id = match identity_file::open(&directory, &options.cluster, rand::random())? {
        Stored::Member(identity) => return Ok(identity),
        Stored::Id(id) => id,
    };
    let search = Arc::new(Search {
        newcomer: Mutex::new(Newcomer::new(Arc::new(options.settings()), id)),
        calls: Mutex::default(),
        cluster: options.cluster.clone(),
        connector: options.connector(),
    });
    let (port, address) = search
        .connector
        .listen(&options.cluster, options.listen)
        .map_err(|error| error.at(options.listen))?;
    let identity = runtime()?.block_on(async {
        let answering = search.clone();
        let listening = port.serve(move |incoming| answering.clone().answer(incoming));
        tokio::spawn(listening.map_err(|error| NodeError::Listen { address, error })?);
        search.run(gives_up).await.map_err(LifecycleError::GaveUp)
    })?;
    info!(%id, is_founder = identity.founders.contains_key(&id), "discovered the cluster");
    Ok(identity_file::take(&directory, &options.cluster, identity, rand::random())?)
}

pub(super) fn runtime() -> Result<Runtime, NodeError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(NodeError::file("runtime"))
}

struct Search {
    newcomer: Mutex<Newcomer>,
    /// The latest call from each of the newcomer's callers.
    calls: Mutex<BTreeMap<String, Instant>>,
    cluster: String,
    connector: Connector,
}

impl Search {
    async fn run(&self, gives_up: &dyn Fn() -> bool) -> Result<MemberIdentity, Obstacle> {
        let began = Instant::now();
        let mut next_warning = began + WARNING;
        loop {
            let has_listened = began.elapsed() >= LISTENING;
            match self.round(has_listened).await {
                Ok(identity) => return Ok(identity),
                // A short timeout does not cut the listening short.
                Err(Obstacle::Unconfirmed) if !has_listened => {}
                Err(obstacle) if gives_up() => return Err(obstacle),
                Err(obstacle) if Instant::now() >= next_warning => {
                    warn!(%obstacle, "this server has no data; waiting to join or bootstrap a cluster");
                    next_warning = Instant::now() + WARNING;
                }
                Err(_) => {}
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn round(&self, has_listened: bool) -> Result<MemberIdentity, Obstacle> {
        self.calls.locked().retain(|_, time| time.elapsed() < CALLER_LIFETIME);
        self.newcomer.locked().retain_callers(|it| self.calls.locked().contains_key(it));
        self.newcomer.locked().begin_round();
        let confirms = self.newcomer.locked().seeks_confirmation();
        let sender = if confirms { Sender::Confirming } else { Sender::Anonymous };
        let mut inquirer = Inquirer::new(&self.connector, Inquiry::new(&self.cluster, sender));
        loop {
            inquirer.ask(self.newcomer.locked().unanswered(), |_| None);
            match inquirer.next().await {
                Some((address, answer)) => self.newcomer.locked().receive(&address, answer),
                None => return self.newcomer.locked().end_round(has_listened),
            }
        }
    }

    async fn answer(self: Arc<Self>, incoming: Incoming) -> Result<(), NetError> {
        // It gets no answer: for a member, this server is still down.
        if matches!(incoming.opening, Opening::Hello(_)) {
            return Ok(());
        }
        let answer = {
            let mut newcomer = self.newcomer.locked();
            match incoming.sender(&self.cluster) {
                _ if !newcomer.settings().is_addressee(incoming.dialled()) => {}
                Sender::Member(member) => {
                    newcomer.contacted_by(&member.address);
                    let is_caller = newcomer.answer().callers().any(|it| *it == member.address);
                    self.calls.locked().extend(is_caller.then(|| (member.address, Instant::now())));
                }
                Sender::Bootstrap(ids) => newcomer.request_bootstrap(ids),
                Sender::Confirming => newcomer.confirm(),
                Sender::Anonymous | Sender::Peer(_) => {}
            }
            newcomer.answer()
        };
        incoming.answer(&self.cluster, &answer).await
    }
}
