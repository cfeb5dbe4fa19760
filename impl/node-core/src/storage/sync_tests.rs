//! What the small parts of a data directory make durable, and when.

use raft_core::Index;

use super::ballast::Ballast;
use super::directory::replace_file;
use super::failure_note::FailureNote;
use super::snapshot_store::SnapshotStore;
use super::sync_audit::Audit;
use super::{checksummed, index_gap, set_aside, small_files};

const SNAPSHOT: &str = "snapshot-1-1-0-00000000";

#[test]
fn a_marker_is_durable_and_never_overtakes_its_file() {
    let (audit, data) = Audit::new();
    data.create("peers").unwrap();
    small_files::mark(&*data, "peers").unwrap();
    audit.assert_durable_before("create /expect-peers");
    audit.assert_durable();
}

#[test]
fn a_name_that_a_killed_process_has_left_is_durable_before_its_file_counts() {
    let (audit, data) = Audit::new();
    data.create(SNAPSHOT).unwrap();
    assert!(SnapshotStore::new(data.clone(), 1).has(SNAPSHOT.parse().unwrap()).unwrap());
    audit.assert_durable();

    replace_file(&*data, "earlier", checksummed::encode(&7_u8).unwrap()).unwrap();
    data.rename("earlier", "seat").unwrap();
    assert_eq!(checksummed::read_file(&*data, "seat", "").unwrap(), Some(7_u8));
    audit.assert_durable();
}

#[test]
fn the_notes_of_a_new_history_come_and_go_durably() {
    let (audit, data) = Audit::new();
    index_gap::mark(&*data).unwrap();
    audit.assert_durable();
    index_gap::set_trace_log_aside(&*data, &data.path("trace")).unwrap();
    audit.assert_durable();
    data.create("pending-gap").unwrap();
    index_gap::clear_pending(&*data).unwrap();
    audit.assert_durable();
}

#[test]
fn the_note_of_a_suspect_entry_does_not_come_back() {
    let (audit, data) = Audit::new();
    let mut note = FailureNote::open(&data);
    note.suspect(Index(1)..=Index(2));
    note.clear_up_to(Index(2));
    audit.assert_durable();
}

#[test]
fn a_directory_with_a_ballast_passes_syncs_on() {
    let (audit, data) = Audit::new();
    replace_file(&*Ballast::new(&data.path("")).around_data(data), "peers", "n1").unwrap();
    audit.assert_durable();
}

#[test]
fn a_move_is_durable_in_both_directories() {
    let (audit, home) = Audit::new();
    let aside = home.make_directory("damaged-1").unwrap();
    home.create("raft").unwrap();
    aside.create("state").unwrap();
    set_aside::move_between(&*home, &*aside, "raft").unwrap();
    audit.assert_durable();
}
