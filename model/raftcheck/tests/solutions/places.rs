//! The places to which a report sends its reader. Each mistake is of a kind that public solutions have.

use crate::folder::{Course, RAFT};

/// Expects a violation, and returns the first function of each "Look at".
#[track_caller]
fn look_at(course: &Course, stage: &str, says: &str) -> Vec<String> {
    let said = course.check(&["--stage", stage, "--time-limit", "5m"]);
    said.expect(1, &[says]);
    let function = |rest: &str| rest.split([' ', '.']).next().unwrap_or_default().to_owned();
    said.text.split("Look at ").skip(1).map(function).collect()
}

#[test]
fn a_deadlock_leads_to_the_goroutine_that_holds_the_lock() {
    let course = Course::with_mistake("applies-with-its-lock");
    assert_eq!(look_at(&course, "3D", "The lock was taken in applier"), ["applier"]);
}

#[test]
fn an_exit_by_the_logger_leads_to_its_caller() {
    let course = Course::with_mistake("expects-no-late-reply")
        .edit(RAFT, "{ panic(", "{\n\tlog.Fatal(")
        .edit(RAFT, "\t\"slices\"", "\t\"log\"\n\t\"slices\"");
    assert_eq!(look_at(&course, "3A", "Confirmed"), ["replicate"]);
}

#[test]
fn a_vote_that_is_overwritten_after_a_restart_leads_to_that_statement_alone() {
    let course = Course::correct()
        .edit(
            RAFT,
            "\t\trf.currentTerm, rf.votedFor, rf.base, rf.log = s.Term, s.Vote, s.Base, s.Log",
            "rf.readPersist(s)",
        )
        .edit(RAFT, "\tgo rf.ticker()", "rf.votedFor = nobody\ngo rf.ticker()")
        .with(
            "src/raft/read.go",
            "package raft\nfunc (rf *Raft) readPersist(s stored) {\n\
            rf.currentTerm, rf.votedFor, rf.base, rf.log = s.Term, s.Vote, s.Base, s.Log\n}\n",
        );
    assert_eq!(look_at(&course, "3C", "rf.votedFor = nobody"), ["Make"]);
}

#[test]
fn a_wrong_commit_is_marked_behind_a_snapshot_too() {
    let course = Course::correct().edit(
        RAFT,
        "n := matches[(len(matches)-1)/2];",
        "n := min(rf.last(), rf.base+matches[(len(matches)-1)/2]);",
    );
    assert_eq!(look_at(&course, "3D", "commits what no majority has")[0], "commit");
}

#[test]
fn a_next_index_beyond_the_log_is_marked_before_its_panic() {
    let course = Course::correct().edit(
        RAFT,
        "rf.nextIndex[peer] = rf.matchIndex[peer] + 1",
        "rf.nextIndex[peer] += covered - prev",
    );
    look_at(&course, "3B", "rf.nextIndex[peer] += covered - prev");
}
