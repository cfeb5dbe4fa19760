//! What a restore, an import and a salvage make durable, and when.

use std::io::Write;

use raft_core::{Index, NodeId, Term, VoteRecord};
use raft_node_core::startup::Startup;
use raft_node_core::storage::sync_audit::Audit;
use raft_node_core::storage::{GAP_AGREEMENT, SNAPSHOT_DIRECTORY};
use raft_node_core::{SnapshotView, StateMachineError};

use super::{backup, gap_agreement, restore, salvage};
use crate::interface::options::Options;

fn startup() -> Startup {
    let (address, id) = ("127.0.0.1:1", NodeId(1));
    let founders = [(id, address.to_owned())].into();
    Options::new("test", id, founders, address.parse().unwrap(), "unused".into()).startup().unwrap()
}

struct State;

impl SnapshotView for State {
    fn index(&self) -> Index {
        Index(5)
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(out.write_all(b"state")?)
    }
}

#[test]
fn a_restore_is_marked_as_unfinished_until_all_of_it_is_durable() {
    let ((audit, data), home) = (Audit::new(), tempfile::tempdir().unwrap());
    let file = home.path().join(format!("snapshot-9-3-2-{:08x}", crc32fast::hash(b"ok")));
    std::fs::write(&file, "ok").unwrap();
    restore::create_from(
        &data,
        &startup().identity,
        &file,
        |_| unreachable!("it has its name"),
        None,
        1,
    )
    .unwrap();
    audit.assert_durable_at_once("create /unfinished");
    audit.assert_durable_before("remove /unfinished");
    audit.assert_durable();
}

#[test]
fn an_import_is_marked_as_unfinished_first_and_leaves_no_copy_that_could_come_back() {
    let (audit, data) = Audit::new();
    backup::import(&data, &startup(), None, Box::new(State), Index::next).unwrap();
    audit.assert_durable_at_once("create /unfinished");
    audit.assert_durable();
}

#[test]
fn a_refused_backup_leaves_no_mark_that_could_come_back() {
    let (audit, data) = Audit::new();
    backup::restore(&data, &startup(), None, 0, &mut &b"no backup"[..], Index::next).unwrap_err();
    audit.assert_durable();
}

#[test]
fn an_agreement_is_durable_before_the_log_is_touched_and_ends_in_one_step() {
    let (audit, data) = Audit::new();
    let agreement = data.directory(GAP_AGREEMENT).unwrap();
    let name = "snapshot-1-1-0-00000000".parse().unwrap();
    gap_agreement::record_agreed(&*data, &*agreement, name, 1).unwrap();
    audit.assert_durable_before("create /unfinished");
    audit.assert_durable();
    gap_agreement::end_agreement(&*data).unwrap();
    audit.assert_durable();
}

#[test]
fn the_files_that_a_salvage_keeps_are_durable_before_it_overwrites_the_log() {
    let ((audit, data), Startup { identity, .. }) = (Audit::new(), startup());
    drop(raft_node_core::startup::create_log(&data, &identity, 1).unwrap());
    data.directory(SNAPSHOT_DIRECTORY).unwrap();
    salvage::keep_files(&*data, "kept").unwrap();
    audit.assert_durable();
}

#[test]
fn a_log_that_is_closed_has_nothing_unsynced() {
    let (audit, data) = Audit::new();
    let (mut log, _) = raft_node_core::startup::create_log(&data, &startup().identity, 1).unwrap();
    let vote = Some(VoteRecord::new(Term(1), None));
    log.commit(vec![raft_core::Write { vote, log: None }]).unwrap();
    log.close().unwrap();
    audit.assert_durable();
}
