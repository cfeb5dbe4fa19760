//! A small log for tests.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

use raft_core::NodeId;

use super::{Files, Identity, LogStore, Sizes};
use crate::storage::directory::Directory;

pub(super) const SIZES: Sizes = Sizes { growth: (4096, 4096), part: 512, worthwhile: 0 };

pub(super) fn identity() -> Identity {
    let (node, cluster) = (NodeId(1), "audit".to_owned());
    Identity { cluster, node, founders: [node].into(), backup: None, disk: 1 }
}

/// Creates a small log.
pub fn new_log(data: &dyn Directory) -> LogStore {
    let [first, second, witness] =
        ["log-a", "log-b", "acknowledged"].map(|name| data.create(name).unwrap());
    data.sync().unwrap();
    LogStore::open(Files { logs: [first, second], witness }, &identity(), 1, SIZES).unwrap().0
}
