//! Bugs in states: each is found, in a short run, and is told as what it is.

mod in_memory;
mod load;
pub(crate) mod on_disk;
mod order;
mod sizes;
mod styles;

use checked_raft::proptest::prelude::*;
use checked_raft::{Cause, Check, Checkable, Finding};

use in_memory::Jobs;
use on_disk::Ledger;

#[track_caller]
fn assert_told<S: Checkable>(check: Check<S>, cause: Cause, words: &str) -> Finding {
    let finding = check.regressions(None).seed(1).cluster_runs(0).run().unwrap_err();
    println!("{finding}");
    assert!(
        finding.cause == cause && finding.commands <= 10 && finding.to_string().contains(words)
    );
    finding
}

fn jobs<const BUG: u8>() -> Check<Jobs<BUG>> {
    Check::new(in_memory::commands(), Just(()))
}

fn ledger<const BUG: u8>() -> Check<Ledger<BUG>> {
    Check::new(1..9_u64, Just(()))
}

#[test]
fn a_counter_that_the_snapshot_forgets_is_named() {
    let words = "`forgotten.next_id` is 0, but should be 1";
    let finding = assert_told(jobs::<{ in_memory::FORGETS_COUNTER }>(), Cause::Snapshot, words);
    assert_eq!(finding.commands, 2);
}

#[test]
fn a_field_that_the_snapshot_forgets_is_found_if_it_shows_only_after_seven_commands() {
    assert_told(jobs::<{ in_memory::FORGETS_FAILURES }>(), Cause::Snapshot, "`forgotten.failures[");
}

#[test]
fn the_order_of_a_hash_map_is_found() {
    assert_told(jobs::<{ in_memory::HASH_ORDER }>(), Cause::NotDeterministic, "HashMap");
}

#[test]
fn a_reply_in_the_order_of_a_hash_map_is_found() {
    assert_told(jobs::<{ in_memory::HASH_ORDER_IN_REPLY }>(), Cause::NotDeterministic, "query ()");
}

#[test]
fn a_clock_that_counts_milliseconds_is_found() {
    assert_told(jobs::<{ in_memory::MILLISECONDS }>(), Cause::NotDeterministic, ".since` is");
}

#[test]
#[ignore = "merge: each attempt to shrink waits for the real clock"]
fn a_clock_that_counts_seconds_is_found() {
    assert_told(jobs::<{ in_memory::SECONDS }>(), Cause::NotDeterministic, ".since` is");
}

#[test]
#[ignore = "merge: each attempt to shrink waits for the real clock"]
fn a_timeout_on_the_real_clock_is_found() {
    assert_told(jobs::<{ in_memory::TIMEOUT }>(), Cause::NotDeterministic, "depends on a clock");
}

#[test]
fn a_static_is_found() {
    assert_told(jobs::<{ in_memory::STATIC }>(), Cause::NotDeterministic, "a static");
}

#[test]
fn a_panic_is_told_with_its_place() {
    let finding = assert_told(jobs::<{ in_memory::PANICS }>(), Cause::Fails, "in_memory.rs");
    assert_eq!(finding.commands, 1);
}

#[test]
fn an_applied_index_that_is_ahead_of_the_disk_is_found_in_simulated_and_in_real_files() {
    assert_told(ledger::<{ on_disk::APPLIED_AHEAD }>(), Cause::Disk, "`sum` is 0");
    assert_told(ledger::<{ on_disk::APPLIED_AHEAD_IN_REAL_FILES }>(), Cause::Disk, "`sum` is 0");
}

#[test]
fn an_applied_index_that_is_behind_the_disk_is_found() {
    assert_told(ledger::<{ on_disk::APPLIED_BEHIND }>(), Cause::Disk, "`applied` returns 0");
}

#[test]
fn two_writes_that_a_crash_can_part_are_found() {
    assert_told(ledger::<{ on_disk::TWO_WRITES }>(), Cause::Disk, "one atomic write");
}

#[test]
fn a_missing_sync_is_found_by_a_loss_of_power() {
    assert_told(ledger::<{ on_disk::RENAMES_UNSYNCED }>(), Cause::Disk, "loses power");
}

#[test]
fn a_view_that_changes_with_later_commands_is_found() {
    assert_told(ledger::<{ on_disk::LIVE_VIEW }>(), Cause::Snapshot, "begins a snapshot");
}

#[test]
fn a_restore_that_keeps_some_of_the_old_state_is_found() {
    assert_told(ledger::<{ on_disk::RESTORE_ADDS }>(), Cause::Snapshot, "After the restore");
}

#[test]
fn an_answer_that_depends_on_the_batch_is_found() {
    assert_told(ledger::<{ on_disk::STALE_IN_BATCH }>(), Cause::Batches, "batches");
}

#[test]
fn an_applied_index_that_skips_noop_entries_is_found() {
    assert_told(ledger::<{ on_disk::SKIPS_NOOPS }>(), Cause::Fails, "`applied` is 0 after `apply`");
}

#[test]
fn a_query_that_affects_a_command_is_blamed_and_the_crash_that_shows_it_is_not() {
    let finding =
        assert_told(jobs::<{ in_memory::QUERY_WRITES }>(), Cause::Query, "earlier queries");
    assert!(!finding.to_string().contains("`applied`"));
}

#[test]
fn a_setting_that_a_restart_loses_is_not_blamed_on_the_writes() {
    assert_told(ledger::<{ on_disk::SET_UP_ONCE }>(), Cause::Disk, "`open` does not set up");
}

#[test]
fn a_query_that_sees_half_a_command_or_half_a_restore_is_found() {
    fn cause<const BUG: u8>() -> Cause {
        ledger::<BUG>()
            .regressions(None)
            .seed(1)
            .runs_alone(8)
            .longest_run(60)
            .run()
            .unwrap_err()
            .cause
    }
    assert_eq!(cause::<{ on_disk::TORN_APPLY }>(), Cause::Query);
    assert_eq!(cause::<{ on_disk::TORN_RESTORE }>(), Cause::Query);
}

#[test]
fn a_stored_run_in_the_released_format_still_finds_its_bug() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("runs.ron");
    let run = "(cluster:None,steps:[Command(None,Add(priority:0)),Alone(Install),Query(None,()),\
               Alone(Crash(loses_power:true,chance:7)),Command(None,Add(priority:0))])";
    std::fs::write(&file, run).unwrap();
    let check = jobs::<{ in_memory::FORGETS_COUNTER }>().regressions(Some(file));
    assert_eq!(check.runs_alone(0).cluster_runs(0).run().unwrap_err().cause, Cause::Snapshot);
}

#[test]
fn a_run_that_has_failed_is_stored_and_tried_first_until_the_state_is_mended() {
    let home = tempfile::tempdir().unwrap();
    let file = Some(home.path().join("new/runs.ron"));
    let wrong =
        || jobs::<{ in_memory::FORGETS_COUNTER }>().regressions(file.clone()).cluster_runs(0);
    let found = wrong().seed(1).run().unwrap_err();
    let again = wrong().runs_alone(0).run().unwrap_err();
    assert_eq!((again.cause, again.commands), (found.cause, found.commands));
    jobs::<{ in_memory::RIGHT }>()
        .regressions(file.clone())
        .runs_alone(0)
        .cluster_runs(0)
        .run()
        .unwrap();
}

#[test]
#[should_panic(expected = "runs.ron:2: ")]
fn a_stored_run_that_cannot_be_read_is_not_skipped() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("runs.ron");
    std::fs::write(&file, "// A comment\r\n(cluster:None,steps:[Command(None,Gone)])\r\n").unwrap();
    let _ = jobs::<{ in_memory::RIGHT }>().regressions(Some(file)).run();
}

#[test]
fn the_same_states_without_their_bugs_are_not_accused() {
    fn assert_passes<S: Checkable>(check: Check<S>) {
        check
            .regressions(None)
            .seed(1)
            .runs_alone(raft_testing::by_tier([40, 200]))
            .longest_run(300)
            .cluster_runs(3)
            .run()
            .unwrap();
    }
    assert_passes(jobs::<{ in_memory::RIGHT }>());
    assert_passes(ledger::<{ on_disk::RIGHT }>());
    assert_passes(ledger::<{ on_disk::SYNCS_EACH_BATCH }>());
    assert_passes(ledger::<{ on_disk::RIGHT_IN_REAL_FILES }>());
}
