//! Backup, restore, and the recovery from the loss of a majority.

use std::io::{Read, Write};
use std::time::SystemTime;

use raft_core::{Index, LogPosition};
use raft_node::{
    NodeError, Options, RunningNode, backup, first_index_at, recover_with_gap_at_start,
};

use super::Service;
use super::background::in_background;
use crate::config::Config;
use crate::error::ServiceError;
use crate::identity::{Identity, directory};
use crate::replicated::Replicated;

impl<S: Replicated> Service<S> {
    /// Writes a backup with every command that was answered before the call, and with the sessions. Returns its last index,
    /// and the flushed writer: a file still needs its fsync. It works at any server, and takes as long as it needs.
    ///
    /// The writer runs on a thread of its own, and a slow one delays no command.
    ///
    /// # Errors
    ///
    /// No majority runs, no snapshot can be stored, or the writer fails. A restore would refuse an incomplete backup.
    pub async fn backup<W: Write + Send + 'static>(
        &self,
        mut writer: W,
    ) -> Result<(Index, W), ServiceError> {
        self.0.handle.follower_read_barrier().await?;
        let (stored, Options { data, cluster, .. }) =
            (self.snapshot().await?, self.0.options.clone());
        in_background(move |_| {
            Ok((
                backup::write(&*directory(&data)?, &cluster, S::VERSION, stored, &mut writer)?,
                writer,
            ))
        })
        .await
    }

    /// Creates the data of a new cluster from a backup, with this server as its only member. Start it as usual, and let
    /// empty servers join it. Returns the last index of the backup. The log continues at least 10^12 indexes later.
    ///
    /// # Errors
    ///
    /// The folder has data, the configuration names other founders, or the backup is damaged, of another service or of a
    /// later version. Nothing is overwritten, and the call can be repeated.
    pub async fn restore(
        config: Config,
        mut backup: impl Read + Send + 'static,
    ) -> Result<Index, ServiceError> {
        in_background(move |_| {
            let Identity { options, seat } = Identity::for_restore(&config)?;
            let (startup, path) = (options.startup()?, config.state_folder());
            if path.read_dir().is_ok_and(|mut files| files.next().is_some()) {
                return Err(NodeError::DataExists { path }.into());
            }
            let data = directory(&options.data)?;
            Ok(backup::restore(
                &data,
                &startup,
                seat.as_ref(),
                S::VERSION,
                &mut backup,
                behind_gap,
            )?)
        })
        .await
    }

    /// Returns the last entry in the log of a stopped server. Of several survivors, [recover](Service::recover) the one with
    /// the highest.
    ///
    /// # Errors
    ///
    /// There is no data, or it is in use or damaged.
    pub async fn last_entry(config: Config) -> Result<LogPosition, ServiceError> {
        in_background(move |_| {
            Ok(RunningNode::recover(&Identity::stored(&config)?.options, false)?.last)
        })
        .await
    }

    /// Makes a stopped server the only member of a cluster that has **lost its majority for good**. Start it as usual, and
    /// let empty servers join it. Returns the last entry that is kept. The log continues at least 10^12 indexes later.
    ///
    /// Acknowledged commands that this server lacks are lost, and all commands in its log take effect. The other members
    /// must never run with their data again: a majority of them would be a second cluster.
    ///
    /// # Errors
    ///
    /// There is no data, or it is in use or damaged. The call can be repeated.
    pub async fn recover(config: Config) -> Result<LogPosition, ServiceError> {
        in_background(move |_| {
            let options = Identity::stored(&config)?.options;
            Ok(recover_with_gap_at_start(
                &directory(&options.data)?,
                &options.startup()?,
                behind_gap,
            )?
            .last)
        })
        .await
    }
}

fn behind_gap(last: Index) -> Index {
    first_index_at(last, SystemTime::now())
}
