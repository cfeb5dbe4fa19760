//! A state machine that counts its commands, and takes no snapshots.

use std::io;

use futures_util::{Stream, TryStreamExt as _};
use openraft::RaftSnapshotBuilder;
use openraft::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::storage::{EntryResponder, RaftStateMachine};

use crate::types::Types;

#[derive(Default)]
pub(crate) struct Counter(u64);

impl RaftStateMachine<Types> for Counter {
    type SnapshotData = ();
    type SnapshotBuilder = Counter;

    /// Openraft asks only at the start, and every server starts empty.
    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok(Default::default())
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((_, client)) = entries.try_next().await? {
            self.0 += 1;
            if let Some(client) = client {
                client.send(self.0);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Counter {
        Counter(self.0)
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, (): ()) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, ()>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Counter {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, ()>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
