//! Copies of the error that has stopped a server, so that every waiter gets one. They keep its variant and its text.

use std::io;

use raft_node::NodeError;
use raft_node_core::apply::applier::ApplyError;
use raft_node_core::storage::log_store::LogStoreError;
use raft_node_core::storage::snapshot_store::SnapshotError;

pub(super) fn copy(error: &NodeError) -> NodeError {
    match error {
        NodeError::Panicked(what) => NodeError::Panicked(what.clone()),
        NodeError::Halt(reason) => NodeError::Halt(*reason),
        NodeError::UnknownMembers => NodeError::UnknownMembers,
        NodeError::Config(why) => NodeError::Config(why.clone()),
        NodeError::File { path, error } => {
            NodeError::File { path: path.clone(), error: of_io(error) }
        }
        NodeError::Listen { address, error } => {
            NodeError::Listen { address: *address, error: of_io(error) }
        }
        NodeError::Disk(LogStoreError::Io(error)) => {
            NodeError::Disk(LogStoreError::Io(of_io(error)))
        }
        NodeError::Disk(error) => NodeError::Disk(io::Error::other(error.to_string()).into()),
        NodeError::Snapshot(error) => of_snapshot(error).into(),
        NodeError::Apply(ApplyError::StateMachine(error)) => {
            ApplyError::StateMachine(error.to_string().into()).into()
        }
        NodeError::Apply(ApplyError::Snapshot(error)) => {
            ApplyError::Snapshot(of_snapshot(error)).into()
        }
        &NodeError::Apply(ApplyError::Contract { answers, entries, applied }) => {
            ApplyError::Contract { answers, entries, applied }.into()
        }
        // The others only prevent a start.
        _ => NodeError::Config(error.to_string()),
    }
}

fn of_snapshot(error: &SnapshotError) -> SnapshotError {
    match error {
        SnapshotError::BadName(name) => SnapshotError::BadName(name.clone()),
        SnapshotError::Damaged { path, reason } => {
            SnapshotError::Damaged { path: path.clone(), reason: reason.clone() }
        }
        SnapshotError::StateMachine(error) => SnapshotError::StateMachine(error.to_string().into()),
        SnapshotError::Io { path, error } => {
            SnapshotError::Io { path: path.clone(), error: of_io(error) }
        }
    }
}

fn of_io(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

#[cfg(test)]
mod tests {
    use std::mem::discriminant;

    use raft_core::Index;

    use super::*;

    #[test]
    fn a_copy_has_the_variant_and_the_text_of_the_error() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        let damaged = || SnapshotError::Damaged { path: "file".into(), reason: "why".into() };
        for error in [
            NodeError::UnknownMembers,
            NodeError::Config("why".into()),
            NodeError::File { path: "file".into(), error: full() },
            NodeError::Listen { address: ([127, 0, 0, 1], 1).into(), error: full() },
            NodeError::Disk(LogStoreError::Io(full())),
            NodeError::Snapshot(damaged()),
            NodeError::Snapshot(SnapshotError::BadName("name".into())),
            NodeError::Snapshot(SnapshotError::StateMachine("why".into())),
            NodeError::Snapshot(SnapshotError::Io { path: "file".into(), error: full() }),
            NodeError::Apply(ApplyError::Snapshot(damaged())),
            NodeError::Apply(ApplyError::Contract { answers: 1, entries: 2, applied: Index(3) }),
        ] {
            let describe = |it: &NodeError| (discriminant(it), it.to_string());
            assert_eq!(describe(&copy(&error)), describe(&error));
        }
    }
}
