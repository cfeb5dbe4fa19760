//! Who a server is: by its configuration, by its disk, or by discovery.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use raft_node::discovery::{find_seat, operations, seat_file};
use raft_node::lifecycle::Seat;
use raft_node::storage::directory::{Directory, OsDirectory};
use raft_node::{Network, NodeError, Options, RunningNode, large_stack};

use crate::config::Config;
use crate::error::ServiceError;

/// The options of a server, with its true id and founders.
pub(crate) struct Identity {
    pub(crate) options: Options,
    pub(crate) network: Network,
}

impl Identity {
    /// Returns the identity for a start, and creates the data if there is none. Discovery blocks until it has found the
    /// cluster, its time is over, or it `is_cancelled`.
    pub(crate) fn for_start(
        config: &Config,
        is_cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Identity, ServiceError> {
        match Identity::stored(config) {
            Err(NodeError::NoData { .. }) => {}
            stored => return Ok(stored?),
        }
        let (options, began) = (config.options()?, Instant::now());
        if config.seeds.is_none() {
            operations::create_data(&options)?;
            return Ok(Identity::new(config, options, None));
        }
        let gives_up = || is_cancelled() || began.elapsed() >= config.discovery_timeout;
        // On another thread, because this one may belong to a runtime.
        let found = large_stack::run(|| find_seat(&options, &config.network(), &gives_up));
        let found = found.map_err(|error| NodeError::File { path: "thread".into(), error })?;
        Ok(Identity::new(config, options, Some(found.map_err(ServiceError::of_lifecycle)?)))
    }

    /// Returns the identity of a server that has data.
    pub(crate) fn stored(config: &Config) -> Result<Identity, NodeError> {
        let options = config.options()?;
        let has_seat = config.seeds.is_some() && options.data.is_dir();
        let seat = has_seat.then(|| seat_file::taken(&*directory(&options.data)?)).transpose()?;
        let identity = Identity::new(config, options, seat);
        RunningNode::check_identity(&identity.options).map(|()| identity)
    }

    /// Returns the identity of the first server of a cluster that begins with a backup.
    pub(crate) fn for_restore(config: &Config) -> Result<Identity, NodeError> {
        let options = config.options()?;
        if !options.founders.keys().eq([&options.id]) {
            let why = "an imported or restored cluster begins with one server. Make this one the only \
                 initial member, and let the others join";
            return Err(NodeError::Config(why.to_owned()));
        }
        let seat = config.seeds.as_ref().map(|_| seat_file::sole_founder(&options.address));
        Ok(Identity::new(config, options, seat))
    }

    fn new(config: &Config, mut options: Options, seat: Option<Seat>) -> Identity {
        if let Some(seat) = &seat {
            (options.id, options.founders) = (seat.id, seat.founders.clone());
        }
        Identity { options, network: Network { seat, ..config.network() } }
    }
}

/// Opens a directory, which is created if it does not exist.
pub(crate) fn directory(path: &Path) -> Result<Arc<dyn Directory>, NodeError> {
    Ok(OsDirectory::at(path).map_err(|error| NodeError::File { path: path.to_owned(), error })?)
}
