//! The syncs of a log whose absence only a rare combination of a power loss and damage would show.

use raft_core::PersistentState;

use super::file::File;
use super::for_tests::{SIZES, identity, new_log};
use super::format_2;
use crate::storage::directory::Directory;
use crate::storage::sync_audit::Audit;

fn begun_file(data: &dyn Directory) -> File {
    let file = data.create("log-a").unwrap();
    file.set_len(1 << 20).unwrap();
    data.sync().and_then(|()| file.sync_data()).unwrap();
    File::new(file, SIZES.growth).unwrap()
}

#[test]
fn the_first_record_of_a_file_is_durable_before_the_next_overwrites_older_records() {
    let (audit, data) = Audit::new();
    let state = PersistentState::default();
    begun_file(&*data).write_state(1, &identity(), &state, SIZES.part).unwrap();
    audit.assert_durable_at_once("write /log-a");
}

#[test]
fn a_converted_file_is_retired_durably() {
    let (audit, data) = Audit::new();
    format_2::retire(&mut begun_file(&*data), &identity()).unwrap();
    audit.assert_durable();
}

#[test]
fn the_acknowledged_number_is_durable_when_the_other_file_takes_over() {
    let (audit, data) = Audit::new();
    let mut log = new_log(&*data);
    let first = log.active;
    log.begin_checkpoint(0).unwrap();
    assert!((0..10).any(|_| log.commit(Vec::new()).is_ok() && log.active != first));
    audit.assert_durable();
}
