//! Self-healing: a server whose data is damaged moves it aside, and joins its cluster again under a new id.
//!
//! [`raft_node::lifecycle::offline::heal`] decides whether that is safe. The data goes into `damaged-1`, `damaged-2` and
//! so on inside the server's directory, which may be a mount point.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Instant;

use raft_node::NodeError;
use raft_node::discovery::{LifecycleError, operations};
use raft_node::storage::ballast;
use tracing::error;

use crate::config::Config;
use crate::identity::directory;

const PREFIX: &str = "damaged-";

/// Returns how often the server's data has been moved aside.
fn attempts(config: &Config) -> usize {
    let entries = fs::read_dir(config.folder()).into_iter().flatten().flatten();
    entries
        .filter(|it| {
            it.file_name().to_string_lossy().starts_with(PREFIX) && it.path().join("raft").is_dir()
        })
        .count()
}

/// Returns the configuration for a start. A server that has healed may be empty, and must not bootstrap a cluster.
pub(crate) fn afterwards(config: &Config) -> Config {
    let (healings, mut config) = (attempts(config), config.clone());
    if config.seeds.is_some() {
        config.bootstrap = config.bootstrap.after_healings(healings);
        config.creates_data |= config.heals && healings > 0;
    }
    config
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
    let (options, network, began) = (config.options()?, config.network(), Instant::now());
    let Some(damaged) = operations::find_damage(&options)? else { return Ok(None) };
    error!(damage = %damaged.error, "this server's data is corrupt or missing; looking for a quorum to self-heal from");
    let gives_up = || is_cancelled() || began.elapsed() >= config.discovery_timeout;
    match damaged.permit_healing(&options, &network, attempts(config), &gives_up) {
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
    let (aside, state) = (move_state_aside(config)?, config.state_folder());
    let is_empty = is_state_empty();
    if !matches!(is_empty, Ok(true)) {
        fs::remove_dir_all(&state).map_err(at(&state))?;
        move_durably(&aside, &config.folder(), "state")?;
        fs::remove_dir(&aside).map_err(at(&aside))?;
        is_empty?;
        let why = "self-healing cannot empty a state that lives outside the server's directory. Move both aside";
        return Err(NodeError::Config(format!("{why}. Original error: {}", damaged.error)));
    }
    // The ballast holds no data, and the new data needs its space.
    let _ = fs::remove_file(options.data.join(ballast::FILE));
    move_durably(&config.folder(), &aside, "raft")?;
    let (file, aside) = (damaged.path().display(), aside.display());
    Ok(Some(format!(
        "{file} was corrupt or missing, so this server moved its data to {aside} and took a new id"
    )))
}

/// Moves the state's directory into a new directory, and returns the latter.
pub(crate) fn move_state_aside(config: &Config) -> Result<PathBuf, NodeError> {
    let mut names = (1..u32::MAX).map(|number| config.folder().join(format!("{PREFIX}{number}")));
    let aside = names.find(|it| !it.exists()).unwrap_or_default();
    directory(&aside)?;
    move_durably(&config.folder(), &aside, "state").map(|()| aside)
}

fn move_durably(from: &Path, to: &Path, name: &str) -> Result<(), NodeError> {
    match fs::rename(from.join(name), to.join(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        moved => moved.map_err(at(&from.join(name)))?,
    }
    [to, from].into_iter().try_for_each(|it| directory(it)?.sync().map_err(at(it)))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> NodeError {
    move |error| NodeError::File { path: path.to_owned(), error }
}
