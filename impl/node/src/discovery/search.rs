//! The rounds of inquiries of a server with an empty disk, and its answers to the inquiries of others.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tracing::{info, warn};

use super::decision::{Answers, Newcomer, Obstacle};
use super::seat_file::{self, Stored};
use crate::error::NodeError;
use crate::membership::Seat;
use crate::net::{Connector, Incoming, NetError, Opening, printable};
use crate::options::{Network, Options};
use crate::protocol::inquiry::{Inquiry, Standing};
use crate::protocol::wire::MAX_VOTERS;
use crate::runtime::running_node::{check, directory};
use crate::threads::lock::Locked as _;

/// The pause between two rounds.
const PAUSE: Duration = Duration::from_millis(100);

/// The time for which a server listens before it founds a cluster. If all initial members have lost their disks, the
/// members that joined later still dial them, at least twice a second.
const LISTENING: Duration = Duration::from_secs(1);

/// The time before each warning. While servers start and elect a leader, obstacles are normal.
const WARNING: Duration = Duration::from_secs(5);

/// The reason why a server has no seat.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// Its options, its disk or its port are at fault.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// It has given up, at this obstacle.
    #[error(transparent)]
    GaveUp(Obstacle),
}

/// Returns the stored seat of a server. With an empty disk, it blocks until it has found one, or `gives_up`. The id and
/// the founders in `options` do not count. Must not be called on an asynchronous runtime.
///
/// # Errors
///
/// After any error it can be called again.
pub fn find_seat(
    options: &Options,
    network: &Network,
    seeds: &BTreeSet<String>,
    gives_up: &dyn Fn() -> bool,
) -> Result<Seat, SearchError> {
    check(options)?;
    let directory = directory(options)?;
    let _lock = seat_file::lock(&*directory)?;
    let id = match seat_file::open(&directory, &options.cluster, rand::random())? {
        Stored::Seat(seat) => return Ok(seat),
        Stored::Id(id) => id,
    };
    let search = Arc::new(Search {
        newcomer: Newcomer { id, address: options.address.clone(), seeds: seeds.clone() },
        inquiry: Inquiry { cluster: options.cluster.clone() },
        connector: network.connector(options),
        addresses: Mutex::new(seeds.clone()),
    });
    let (port, address) = search.connector.listen(&options.cluster, options.listen)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let seat = runtime.map_err(NodeError::file("runtime"))?.block_on(async {
        let answering = search.clone();
        let listening = port.serve(move |incoming| answering.clone().answer(incoming));
        tokio::spawn(listening.map_err(|error| NodeError::Listen { address, error })?);
        search.run(gives_up).await.map_err(SearchError::GaveUp)
    })?;
    info!(%id, is_founder = seat.founders.contains_key(&id), "this server has found its cluster");
    Ok(seat_file::take(&directory, &options.cluster, seat, rand::random())?)
}

struct Search {
    newcomer: Newcomer,
    inquiry: Inquiry,
    connector: Connector,
    /// The seeds, and the servers that have greeted this one's former self.
    addresses: Mutex<BTreeSet<String>>,
}

impl Search {
    async fn run(self: &Arc<Self>, gives_up: &dyn Fn() -> bool) -> Result<Seat, Obstacle> {
        let began = Instant::now();
        let (mut next_warning, mut earlier) = (began + WARNING, Answers::new());
        loop {
            let (has_listened, answers) = (began.elapsed() >= LISTENING, self.ask_all().await);
            let founds =
                || answers.values().flatten().all(|it| matches!(it, Standing::Empty { .. }));
            match self.newcomer.decide(&earlier, &answers) {
                Ok(seat) if has_listened || !founds() => return Ok(seat),
                Err(obstacle) if gives_up() => return Err(obstacle),
                Err(obstacle) if Instant::now() >= next_warning => {
                    warn!(%obstacle, "this server has no data, and waits for its cluster");
                    next_warning = Instant::now() + WARNING;
                }
                _ => {}
            }
            earlier = answers;
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn ask_all(self: &Arc<Self>) -> Answers {
        let (addresses, mut asked) = (self.addresses.locked().clone(), JoinSet::new());
        for address in addresses.into_iter().filter(|it| *it != self.newcomer.address) {
            let search = self.clone();
            asked.spawn(async move {
                let answer = search.connector.inquire(&address, &search.inquiry).await;
                (address, answer.map_err(|error| printable(&error.to_string())))
            });
        }
        asked.join_all().await.into_iter().collect()
    }

    async fn answer(self: Arc<Self>, incoming: Incoming) -> Result<(), NetError> {
        let Opening::Hello(hello) = &incoming.opening else {
            return incoming.answer(&self.inquiry.cluster, &self.newcomer.standing()).await;
        };
        // It gets no answer: for a member, this server is still down.
        let mut addresses = self.addresses.locked();
        if hello.cluster == self.inquiry.cluster && addresses.len() < 2 * MAX_VOTERS {
            addresses.insert(hello.address.clone());
        }
        Ok(())
    }
}
