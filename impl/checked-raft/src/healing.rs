//! Self-healing: a server whose data is damaged moves it aside, and joins its cluster again under a new id.
//!
//! [`raft_node_core::decisions::lifecycle::offline::heal`] decides whether that is safe. The data goes into `damaged-1`, `damaged-2` and
//! so on inside the server's directory, which may be a mount point.

use std::fs;
use std::io;
use std::path::Path;
use std::time::Instant;

use raft_node::NodeError;
use raft_node::internal::discovery::{LifecycleError, operations};
use raft_node_core::storage::ballast;
use raft_node_core::storage::set_aside::{PREFIX, move_aside, move_durably};
use tracing::error;

use crate::config::{Config, STATE_DIRECTORY};

/// Returns how often the server's data has been moved aside.
fn attempts(config: &Config) -> usize {
    let entries = fs::read_dir(config.folder()).into_iter().flatten().flatten();
    entries
        .filter(|it| {
            it.file_name().to_string_lossy().starts_with(PREFIX) && it.path().join("raft").is_dir()
        })
        .count()
}

/// Moves damaged data aside, if that is permitted, and then returns what has happened. `is_state_empty` opens the state
/// in its new directory.
pub(crate) fn heal(
    config: &Config,
    is_cancelled: &(dyn Fn() -> bool + Sync),
    is_state_empty: &mut dyn FnMut() -> Result<bool, NodeError>,
) -> Result<Option<String>, NodeError> {
    if !config.heals {
        return Ok(None);
    }
    let (options, began) = (config.options()?, Instant::now());
    let Some(damaged) = operations::find_damage(&options)? else { return Ok(None) };
    error!(damage = %damaged.error, "this server's data is corrupt or missing; looking for a quorum to self-heal from");
    let gives_up = || is_cancelled() || began.elapsed() >= config.discovery_timeout;
    match damaged.permit_healing(&options, attempts(config), &gives_up) {
        Ok(()) => {}
        Err(LifecycleError::Node(error)) => return Err(error),
        Err(_) if is_cancelled() => return Err(damaged.error),
        // The start reports the damage, unless it does not need that file.
        Err(refusal) => {
            error!(
                %refusal,
                "cannot self-heal this server; its data stays in place, and startup fails if it \
                 needs the affected file"
            );
            return Ok(None);
        }
    }
    // The state goes first. After a crash, the next start then finds the same damage.
    let (home, state) = (config.folder(), config.state_folder());
    let aside = move_aside(&home, STATE_DIRECTORY).map_err(at(&state))?;
    let is_empty = is_state_empty();
    if !matches!(is_empty, Ok(true)) {
        fs::remove_dir_all(&state).map_err(at(&state))?;
        move_durably(&aside, &home, STATE_DIRECTORY).map_err(at(&aside))?;
        fs::remove_dir(&aside).map_err(at(&aside))?;
        is_empty?;
        let why = "self-healing cannot empty a state that lives outside the server's directory. Move both aside";
        return Err(NodeError::Config(format!("{why}. Original error: {}", damaged.error)));
    }
    // The ballast holds no data, and the new data needs its space.
    let _ = fs::remove_file(options.data.join(ballast::FILE));
    move_durably(&home, &aside, "raft").map_err(at(&options.data))?;
    let (file, aside) = (damaged.path().display(), aside.display());
    Ok(Some(format!(
        "{file} was corrupt or missing, so this server moved its data to {aside} and took a new id"
    )))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> NodeError {
    move |error| NodeError::File { path: path.to_owned(), error }
}
