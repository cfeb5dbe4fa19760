//! The package `raft` of TinyKV.

use std::path::Path;
use std::process::Command;

use raft_testing::repository;

use crate::folder::{Course, Said, lab};

const RAFT: &str = "raft/raft.go";
const NODE: &str = "raft/rawnode.go";

/// The first violation ends a check long before this.
const NO_HURRY: [&str; 2] = ["--time-limit", "10m"];

/// Edits are within a line, because a clone may have CRLF.
fn subject() -> Course {
    Course::read(&repository("other-rafts/course/tests/subjects/tinykv"))
}

fn go(folder: &Path, args: &[&str]) -> Said {
    Said::by(Command::new("go").args(args).current_dir(folder).env("GOPROXY", "off"))
}

fn is_violated(course: &Course, says: &[&str]) {
    course.check(&NO_HURRY).expect(1, says);
}

fn forgets_its_vote() -> Course {
    subject().edit(RAFT, "if term > r.Term {", "if term >= r.Term {")
}

#[test]
fn the_driver_passes_go_vet() {
    go(&repository("other-rafts/course/go/tinykv"), &["vet", "./..."]).expect(0, &[]);
}

#[test]
fn a_skeleton_is_not_yet_written() {
    let skeleton = subject().edit(NODE, "return &RawNode{r, hard}, nil", "return nil, nil");
    skeleton
        .check(&[])
        .expect(0, &["2A replication not yet", "3A members not yet", "raftstore skipped"]);
}

#[test]
fn a_solution_that_does_not_build_gets_the_errors_of_its_own_lines() {
    let broken = subject().edit(RAFT, "r.electionElapsed++", "r.elapsed++");
    broken.check(&[]).expect(2, &["does not build", "raft/raft.go:47:"]);
}

#[test]
fn a_solution_that_does_not_fit_the_driver_is_not_accused() {
    let renamed = subject().edit(RAFT, "leadTransferee", "heir");
    renamed.check(&[]).expect(6, &["2A replication INCOMPLETE", "field leadTransferee"]);
}

#[test]
fn a_forgotten_vote_is_traced_to_its_statement_and_nothing_is_written() {
    let folder = forgets_its_vote().folder();
    let says = [
        "2A replication VIOLATED",
        "Look at becomeFollower (raft.go:61)",
        "r.Vote = 0",
        "Confirmed",
    ];
    lab(folder.path(), &NO_HURRY).expect(1, &says);
    assert_eq!(Course::read(folder.path()), forgets_its_vote());
}

#[test]
fn the_written_test_fails_until_the_mistake_is_repaired() {
    let late = "case m.Term < r.Term && m.Index > 0:";
    let folder = subject().edit(RAFT, "case m.Term < r.Term:", late).folder();
    let args = ["--write-test", "raft/raftcheck_test.go", NO_HURRY[0], NO_HURRY[1]];
    lab(folder.path(), &args).expect(1, &["Wrote the Go test"]);
    let test = || go(&folder.path().join("raft"), &["test", "-vet=off", "-run", "TestRaftcheck"]);
    test().expect(1, &["election-safety"]);
    subject().write_to(folder.path());
    test().expect(0, &[]);
}

#[test]
fn a_panic_at_the_start_is_shown_with_its_line() {
    let course = subject().edit(
        NODE,
        "r.setMembers(members.Nodes)",
        "r.setMembers(members.Nodes); _ = entries[last]",
    );
    is_violated(&course, &["no-panic: NewRawNode panics", "in NewRawNode (rawnode.go:70)"]);
}

#[test]
#[ignore = "nightly: takes a quarter of a minute"]
fn a_snapshot_that_is_asked_for_too_early_is_a_mistake_of_2c() {
    let course = subject().edit(RAFT, "err == nil {", "err != nil { panic(err) } else {");
    is_violated(&course, &["2C snapshots VIOLATED", "in sendAppend (raft.go:"]);
}

#[test]
#[ignore = "nightly: takes a minute"]
fn the_correct_subject_holds_in_every_project() {
    let says = ["2A replication HOLDS", "2C snapshots HOLDS", "3A members HOLDS"];
    subject().check(&["--time-limit", "2m"]).expect(0, &says);
}

#[test]
#[ignore = "nightly: takes minutes"]
fn a_follower_that_ignores_a_deposed_leader_lets_a_removed_leader_stall_the_cluster() {
    let course =
        subject().edit(RAFT, "m.Term < r.Term && kind == pb.MessageType_MsgAppend", "false");
    is_violated(&course, &["3A members VIOLATED", "is removed but remains leader"]);
}

#[test]
#[ignore = "nightly: takes a minute"]
fn projects_that_are_not_written_do_not_keep_2a_from_holding() {
    let course = subject()
        .edit(RAFT, "r.handleSnapshot(m)", "")
        .edit(NODE, "n.Raft.transfer(to)", "")
        .edit(NODE, "n.Raft.changeMembers(change)", "");
    let says = ["2A replication HOLDS", "2C snapshots not yet", "3A members not yet"];
    course.check(&[]).expect(0, &says);
}

#[test]
#[ignore = "nightly: takes minutes"]
fn every_mistake_is_found_and_explained() {
    let mistakes = [
        (
            RAFT,
            "isUpToDate && ",
            "(isUpToDate || m.Index >= last) && ",
            "Look at handleRequestVote (",
        ),
        (RAFT, "2*holders > len", "3*holders >= len", "Look at maybeCommit ("),
        (NODE, "Vote: n.Raft.Vote, ", "", "Look at Ready and HasReady"),
        (RAFT, "r.leadTransferee = 0", "", "leadTransferee="),
    ];
    for (file, old, new, says) in mistakes {
        is_violated(&subject().edit(file, old, new), &[says]);
    }
}

#[test]
fn a_candidate_that_overstates_its_log_is_blamed_and_not_its_voter() {
    let course = subject().edit(
        RAFT,
        "Index: last,\n\t\t\t\tLogTerm: r.RaftLog.term(last)",
        "Index: last,\nLogTerm: r.Term",
    );
    is_violated(&course, &["requests votes with", "campaign (raft.go:"]);
}

#[test]
fn a_ready_that_lacks_entries_gets_no_mark_on_the_step_that_only_shows_it() {
    let course = subject().edit(NODE, "stabled: last}", "stabled: last + 1}");
    let course =
        course.edit(NODE, "l.between(l.stabled,", "l.between(min(l.stabled, l.LastIndex()),");
    let said = course.check(&[]);
    said.expect(1, &["the stored log ends at"]);
    assert!(!said.text.contains("> Step") && !said.text.contains("Look at"), "{}", said.text);
}
