//! Explorations with checkpoints, and with other processes.

use std::hash::{DefaultHasher, Hasher};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytesize::ByteSize;
use raft_checker::any_network::{AllToAll, Checkpoints, Scale, Start};
use raft_checker::config::BoundedConfig;
use raft_checker::control::StopReason;
use raft_cli::file::FileError;
use raft_view::verdict::{Network, Summary};

use crate::args::{ScaleArgs, SearchArgs};
use crate::failure::{Failure, refuse_without_effect};

/// The time between two checkpoints, if the user gives none.
const EVERY: Duration = Duration::from_mins(10);

/// Returns the scale that the arguments ask for, with the processes of an MPI job.
pub(crate) fn scale(
    args: &ScaleArgs,
    processes: Option<Arc<dyn AllToAll>>,
    configs: &[BoundedConfig],
    network: Option<Network>,
) -> Result<Scale, Failure> {
    let ScaleArgs { checkpoint, resume, .. } = args;
    let checkpoints = checkpoints(args)?;
    if checkpoints.is_none() && processes.is_none() {
        return Ok(Scale::default());
    }
    let is_any = |config: &BoundedConfig| network.unwrap_or(config.network) == Network::Any;
    if !matches!(configs, [config] if is_any(config)) {
        let option = match (resume, checkpoint) {
            (Some(_), _) => "--resume",
            (_, Some(_)) => "--checkpoint",
            _ => "mpirun",
        };
        return Err(Failure::NotForAll { option });
    }
    Ok(Scale { identity: program()?, processes, checkpoints })
}

/// Returns the checkpoints that the arguments ask for.
pub(crate) fn checkpoints(args: &ScaleArgs) -> Result<Option<Checkpoints>, Failure> {
    let ScaleArgs { checkpoint, resume, checkpoint_every, disk_limit, .. } = args;
    let folder = resume.as_ref().or(checkpoint.as_ref());
    let without = "without --checkpoint or --resume";
    let no_folder = folder.is_none();
    refuse_without_effect(no_folder && checkpoint_every.is_some(), "--checkpoint-every", without)?;
    refuse_without_effect(no_folder && disk_limit.is_some(), "--disk-limit", without)?;
    Ok(folder.map(|folder| Checkpoints {
        folder: folder.clone(),
        every: checkpoint_every.unwrap_or(EVERY),
        limit: disk_limit.map(|limit| limit.as_u64()),
        start: match resume {
            Some(_) => Start::Checkpoint,
            None if args.or_resume => Start::Either,
            None => Start::Beginning,
        },
    }))
}

/// Returns a hash of this program. Another program may explore other states.
pub(crate) fn program() -> Result<u64, Failure> {
    let path = std::env::current_exe().unwrap_or_else(|_| "raftcheck".into());
    let program = std::fs::read(&path).map_err(|source| Failure::Read { path, source })?;
    let mut hasher = DefaultHasher::new();
    hasher.write(&program);
    Ok(hasher.finish())
}

/// A note beside the checkpoints: the memory limit that the exploration has reached.
///
/// With --or-resume, the same command is repeated until it succeeds, often by a program. With the same
/// memory limit, it would go on to the same end each time.
pub(crate) struct ReachedLimit {
    path: PathBuf,
    limit: ByteSize,
}

impl ReachedLimit {
    /// Returns the place for the note; none if the command is of another kind.
    ///
    /// # Errors
    ///
    /// If this limit, or a larger one, was reached before.
    pub(crate) fn open(
        scale: &Scale,
        search: &SearchArgs,
    ) -> Result<Option<ReachedLimit>, Failure> {
        let (Some(Checkpoints { folder, start: Start::Either, .. }), Some(limit)) =
            (&scale.checkpoints, search.memory_limit)
        else {
            return Ok(None);
        };
        let (process, processes) = scale.place();
        let path = folder.join(format!("process-{process}-of-{processes}.memory-limit"));
        let reached = std::fs::read_to_string(&path).ok().and_then(|text| text.parse().ok());
        match reached {
            Some(reached) if limit.as_u64() <= reached => {
                Err(Failure::SameLimit { folder: folder.clone(), reached })
            }
            _ => Ok(Some(ReachedLimit { path, limit })),
        }
    }

    /// Writes the note if this process has reached its limit. That ends the others as well.
    pub(crate) fn note(&self, report: &Summary) -> Result<(), Failure> {
        let ReachedLimit { path, limit } = self;
        let is_stopped = report.stop_reason() == Some(StopReason::MemoryLimit);
        if is_stopped && report.peak_bytes >= limit.as_u64() {
            std::fs::write(path, limit.as_u64().to_string())
                .map_err(|source| FileError::Write { path: path.clone(), source })?;
        }
        Ok(())
    }
}
