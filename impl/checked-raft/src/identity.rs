//! Who a server is: by its configuration, by its disk, or by discovery. Each function returns its options, with
//! its true id and initial members.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use raft_node::internal::discovery::{find_identity, identity_file, operations};
use raft_node::{NodeError, Options, RunningNode};
use raft_node_core::decisions::lifecycle::MemberIdentity;
use raft_node_core::storage::directory::{Directory, OsDirectory};
use raft_node_core::threads::large_stack;

use crate::config::Config;
use crate::error::ServiceError;

/// Returns the options for a start, and creates the data if there is none. Discovery blocks until it has found the
/// cluster, its time is over, or it `is_cancelled`.
pub(crate) fn for_start(
    config: &Config,
    is_cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<Options, ServiceError> {
    match stored(config) {
        Err(NodeError::NoData { .. }) => {}
        stored => return Ok(stored?),
    }
    let (options, began) = (config.options()?, Instant::now());
    if options.seeds.is_none() {
        operations::create_data(&options)?;
        return Ok(options);
    }
    let gives_up = || is_cancelled() || began.elapsed() >= config.discovery_timeout;
    // On another thread, because this one may belong to a runtime.
    let found = large_stack::run(|| find_identity(&options, &gives_up));
    let found = found.map_err(|error| NodeError::File { path: "thread".into(), error })?;
    Ok(with_identity(options, Some(found?)))
}

/// Returns the options of a server that has data.
pub(crate) fn stored(config: &Config) -> Result<Options, NodeError> {
    let options = config.options()?;
    let has_identity = options.seeds.is_some() && options.data.is_dir();
    let member_identity =
        has_identity.then(|| identity_file::taken(&*directory(&options.data)?)).transpose()?;
    let options = with_identity(options, member_identity);
    RunningNode::check_identity(&options).map(|()| options)
}

/// Returns the options of the first server of a cluster that begins with a backup.
pub(crate) fn for_restore(config: &Config) -> Result<Options, NodeError> {
    let options = config.options()?;
    if !options.founders.keys().eq([&options.id]) {
        let why = "an imported or restored cluster begins with one server. Make this one the only \
             initial member, and let the others join";
        return Err(NodeError::Config(why.to_owned()));
    }
    let member_identity =
        options.seeds.as_ref().map(|_| identity_file::sole_founder(&options.address));
    Ok(with_identity(options, member_identity))
}

fn with_identity(mut options: Options, member_identity: Option<MemberIdentity>) -> Options {
    if let Some(member_identity) = &member_identity {
        (options.id, options.founders) = (member_identity.id, member_identity.founders.clone());
    }
    options.member_identity = member_identity;
    options
}

/// Opens a directory, which is created if it does not exist.
pub(crate) fn directory(path: &Path) -> Result<Arc<dyn Directory>, NodeError> {
    Ok(OsDirectory::at(path).map_err(|error| NodeError::File { path: path.to_owned(), error })?)
}
