//! The key/value lab, on the subjects in `service`.

use std::fs;
use std::process::Command;

use crate::folder::{Course, RAFT, Said, lab};

const SERVER: &str = "src/kvraft/server.go";
const CLERK: &str = "src/kvraft/client.go";
const SERVER_1: &str = "src/kvraft1/server.go";
const CLERK_1: &str = "src/kvraft1/client.go";
const RSM: &str = "src/kvraft1/rsm/rsm.go";

/// A check ends at its first violation, so this costs nothing. It also leaves the time to shorten a run wholly.
const NO_HURRY: [&str; 2] = ["--time-limit", "10m"];

const IS_NEW: &str = "op.Sequence > kv.Done[op.Clerk]";
const TIMEOUT: &str = "\tcase <-time.After(250 * time.Millisecond):\n";

fn subject(path: &str) -> String {
    let folder = raft_testing::repository("other-rafts/course/tests/subjects/service");
    // A clone may have CRLF, and the edits have LF.
    fs::read_to_string(folder.join(path)).expect("the subject exists").replace('\r', "")
}

fn with_subjects(course: Course, paths: &[&str]) -> Course {
    paths.iter().fold(course, |course, path| course.with(&format!("src/{path}"), &subject(path)))
}

/// Returns the correct service of 2020 to 2024.
fn with_append() -> Course {
    let paths = ["raft/size.go", "tickets/tickets.go", "kvraft/server.go", "kvraft/client.go"];
    with_subjects(Course::correct(), &paths)
}

/// Returns the correct service of 2025 and 2026, with a tester that needs a module which is not there.
fn with_versions() -> Course {
    let paths = [
        "tickets/tickets.go",
        "kvsrv1/rpc/rpc.go",
        "kvraft1/server.go",
        "kvraft1/client.go",
        "kvraft1/rsm/rsm.go",
    ];
    let size = subject("raft/size.go").replace("package raft\n", "");
    with_subjects(Course::correct().of_2025(), &paths)
        .edit("src/tester1/persister.go", "// Persister is a disk.", &size)
        .with(
            "src/kvtest1/kvtest.go",
            "package kvtest\nimport _ \"github.com/anishathalye/porcupine\"\n",
        )
        .with(
            "src/kvraft1/test.go",
            "package kvraft\nimport \"6.5840/kvtest1\"\ntype Test kvtest.Test\n",
        )
}

/// Returns a service with versions whose clerk relies on the table of duplicates, and never returns `ErrMaybe`.
fn without_err_maybe() -> Course {
    with_versions().edit(CLERK_1, "return \"ErrMaybe\"", "return reply.Err")
}

fn check(course: &Course, args: &[&str]) -> Said {
    let folder = course.folder();
    let has_versions = folder.path().join(SERVER_1).exists();
    lab(&folder.path().join(if has_versions { "src/kvraft1" } else { "src/kvraft" }), args)
}

#[track_caller]
fn is_found(course: &Course, says: &[&str]) {
    check(course, &NO_HURRY).expect(1, &[says, &["key/value VIOLATED", "Confirmed"]].concat());
}

#[test]
fn a_retry_that_runs_twice_is_drawn_with_the_answer_that_cannot_be() {
    let says = [
        "to C0 is lost *",
        "X C1 Get -> \"[1][1]\" |--|",
        "The service is at fault",
        "a retried call is executed twice",
    ];
    is_found(&with_append().edit(SERVER, IS_NEW, "true"), &says);
}

#[test]
fn an_answer_that_is_matched_by_its_index_alone_is_found() {
    let course = with_append().edit(SERVER, "got.ticket == ticket", "true");
    is_found(&course, &["by log index alone", "Start is called in (*KVServer).Do (server.go:"]);
}

#[test]
fn a_read_that_bypasses_the_log_is_found() {
    let read = "if _, leads := kv.rf.GetState(); leads && op.Kind == \"Get\" {\n\
        kv.mu.Lock(); defer kv.mu.Unlock(); *reply = Reply{true, kv.Values[op.Key]}; return }\nticket, results :=";
    is_found(&with_append().edit(SERVER, "ticket, results :=", read), &["a read bypasses the log"]);
}

#[test]
fn a_table_of_duplicates_that_is_not_in_the_snapshot_is_found() {
    let course = with_append().edit(SERVER, "// by clerk", "`json:\"-\"`");
    is_found(&course, &["not in the snapshot"]);
}

#[test]
fn a_command_that_is_executed_wrongly_is_found() {
    is_found(
        &with_append().edit(SERVER, "] += ", "] = "),
        &["VIOLATED linearizable", "the same commands on every applyCh"],
    );
}

#[test]
fn a_clerk_that_gives_up_is_not_taken_for_a_read_that_bypasses_the_log() {
    let course = with_append()
        .edit(CLERK, "\tfor ck.sequence++;", "\ttries := 0\n\tfor ck.sequence++;")
        .edit(
            CLERK,
            "\t\ttime.Sleep(",
            "\t\tif tries++; tries > 60 && kind == \"Get\" { return \"\" }\n\t\ttime.Sleep(",
        );
    is_found(&course, &["the clerk gives up"]);
}

#[test]
fn a_retry_that_is_refused_needs_err_maybe() {
    let course = without_err_maybe().edit(SERVER_1, "op == kv.Last[op.Clerk]", "false");
    is_found(&course, &["-> ErrVersion", "must then return ErrMaybe"]);
}

#[test]
fn a_clerk_that_gives_up_with_err_maybe_is_found() {
    let gives_up = "if op.Writes { return Reply{Err: \"ErrMaybe\"}, true }\nck.leader = ";
    is_found(
        &with_versions().edit(CLERK_1, "ck.leader = ", gives_up),
        &["-> ErrMaybe", "the clerk gives up"],
    );
}

#[test]
fn a_get_of_a_missing_key_needs_err_no_key() {
    let course = with_versions().edit(
        SERVER_1,
        "\tcase !exists && (",
        "\tcase !exists && !op.Writes:\nreturn Reply{Err: \"OK\"}\ncase !exists && (",
    );
    is_found(&course, &["X C0 Get -> \"\"", "a key that does not exist"]);
}

#[test]
#[ignore = "nightly: takes long"]
fn a_put_with_a_version_must_not_create_a_key() {
    let course = with_versions()
        .edit(SERVER_1, "(!op.Writes || op.Version > 0)", "!op.Writes")
        .edit(SERVER_1, "case op.Version !=", "case exists && op.Version !=")
        .edit(SERVER_1, ") Do(", ") Put(")
        .edit(CLERK_1, "KVServer.Do", "KVServer.Put");
    is_found(&course, &["version 1) -> OK", "is rejected."]);
}

#[test]
#[ignore = "nightly: takes long"]
fn an_index_alone_is_found_in_rsm() {
    let course = with_versions().edit(RSM, "got.ticket == ticket", "true");
    is_found(&course, &["by log index alone", "Submit (rsm.go:"]);
}

#[test]
#[ignore = "nightly: repeats a mistake with the other interface"]
fn a_read_that_bypasses_rsm_is_found() {
    let read = "if _, leads := kv.rsm.Raft.GetState(); leads && !op.Writes { *reply = kv.DoOp(*op).(Reply); return }\n\
        *reply, _ =";
    is_found(&with_versions().edit(SERVER_1, "*reply, _ =", read), &["a read bypasses the log"]);
}

#[test]
#[ignore = "nightly: repeats a mistake with the other interface"]
fn a_table_that_is_not_in_the_snapshot_is_found_with_versions() {
    let course =
        without_err_maybe().edit(SERVER_1, "// the last write of each clerk", "`json:\"-\"`");
    is_found(&course, &["-> ErrVersion", "not in the snapshot"]);
}

#[test]
#[ignore = "nightly: takes many runs"]
fn a_table_that_only_an_installed_snapshot_loses_is_found() {
    let forgets = "kv.restore(message.Snapshot); clear(kv.Done)";
    is_found(
        &with_append().edit(SERVER, "kv.restore(message.Snapshot)", forgets),
        &["not in the snapshot"],
    );
}

#[test]
fn a_command_that_raft_loses_is_not_blamed_on_the_service() {
    let course = with_append().edit(RAFT, "rf.persist() // the entries", "").edit(
        RAFT,
        "rf.persist() // the command",
        "",
    );
    is_found(&course, &["Raft is at fault: at index"]);
}

#[test]
fn a_term_that_raft_leaves_out_of_its_messages_is_not_blamed_on_the_service() {
    let course = with_append()
        .edit("src/raft/api.go", "CommandIndex, Snap", "CommandTerm, CommandIndex, Snap")
        .edit(SERVER, "kv.apply(message)\n", "if message.CommandTerm != 0 { kv.apply(message) }\n");
    is_found(&course, &["Commands are still applied, but no call is answered"]);
}

#[test]
fn a_log_that_outgrows_its_limit_is_found() {
    let course = with_append().edit(
        SERVER,
        "Size() > maxraftstate",
        "Size() > maxraftstate && message.CommandIndex < 20",
    );
    is_found(&course, &["VIOLATED log-is-trimmed", "maxraftstate is 1000"]);
}

#[test]
#[ignore = "nightly: takes many runs"]
fn a_handler_that_waits_for_ever_is_named() {
    let course = with_append().edit(SERVER, TIMEOUT, "").edit(SERVER, "\t\"time\"\n", "");
    is_found(
        &course,
        &["VIOLATED calls-end", "(*KVServer).Do (server.go:", "has not answered a request"],
    );
}

#[test]
#[ignore = "nightly: its test waits in real time"]
fn a_deadlock_is_confirmed_in_real_time() {
    let course = with_append().edit(SERVER, TIMEOUT, &format!("{TIMEOUT}kv.mu.Lock()\n"));
    is_found(&course, &["VIOLATED calls-end", "waits for a lock"]);
}

#[test]
#[ignore = "nightly: its test waits in real time"]
fn a_loop_without_a_pause_does_not_hide_a_mistake() {
    let spins = "end := time.Now().Add(time.Second)\nfor len(results) == 0 && time.Now().Before(end) {\n}\nselect {";
    let course = with_append().edit(SERVER, "select {", spins).edit(SERVER, IS_NEW, "true");
    is_found(&course, &["a retried call is executed twice"]);
}

#[test]
#[ignore = "nightly: takes long"]
fn a_panic_of_the_service_is_shown_with_its_line() {
    let course = with_append().edit(SERVER, TIMEOUT, &format!("{TIMEOUT}panic(\"too late\")\n"));
    is_found(
        &course,
        &[
            "VIOLATED no-panic: panic: too late in (*KVServer).Do (server.go:",
            "the same commands on every applyCh",
        ],
    );
}

#[test]
fn the_written_test_fails_until_the_service_is_repaired() {
    let folder = with_append().edit(SERVER, IS_NEW, "true").folder();
    let package = folder.path().join("src/kvraft");
    lab(&package, &[NO_HURRY, ["--write-test", "raftcheck_test.go"]].concat())
        .expect(1, &["kvraft/server.go"]);
    let test = || {
        Said::by(Command::new("go").args(["test", "-vet=off", "-trimpath"]).current_dir(&package))
    };
    test().expect(1, &["the run breaks linearizable", "[1][1]"]);
    with_append().write_to(folder.path());
    test().expect(0, &["ok"]);
}

#[test]
fn correct_services_get_no_alarm() {
    for course in [with_append(), with_versions()] {
        // How far the runs come depends on the machine, so a slow one gets more time.
        let has_ended = |limit: &&str| {
            let text = check(&course, &["--time-limit", limit]).text;
            assert!(
                text.contains("key/value HOLDS") || text.contains("Raise --time-limit"),
                "{text}"
            );
            text.contains("12 fault cases): all 36 runs") && text.contains("does not exist: 1 run")
        };
        assert!(["1s", "4s", "30s", "10m"].iter().any(has_ended));
    }
}

#[test]
#[ignore = "nightly: takes minutes"]
fn correct_services_hold_with_their_bounds() {
    let bounds = ["key/value HOLDS", "1 incident (7 kinds): all 252 runs", "within 8 times"];
    for course in [with_append(), with_versions()] {
        check(&course, &["--time-limit", "90s"]).expect(0, &bounds);
    }
}

#[test]
#[ignore = "nightly: takes minutes"]
fn a_service_without_snapshots_is_not_accused() {
    let course = with_append().edit(SERVER, "maxraftstate >= 0", "false");
    check(&course, &["--time-limit", "90s"])
        .expect(0, &["key/value HOLDS", "Snapshots are not yet implemented"]);
}

#[test]
fn a_service_that_gives_raft_no_command_is_not_yet_written() {
    let server = with_append().edit(SERVER, "kv.rf.Start(ticket)", "0, 0, false");
    check(&server, &NO_HURRY).expect(0, &["key/value not yet", "No clerk call adds a command"]);
    let skeleton = server.with(CLERK, "package kvraft\nfunc MakeClerk() {}\n");
    check(&skeleton, &NO_HURRY).expect(0, &["key/value not yet", "The clerk sends no RPC"]);
}

#[test]
fn a_clerk_without_a_method_of_the_course_is_no_verdict() {
    check(&with_append().edit(CLERK, ") Append(", ") Add("), &NO_HURRY)
        .expect(6, &["key/value INCOMPLETE", "The clerk has no method Append"]);
}

#[test]
#[ignore = "nightly: takes long"]
fn a_service_that_does_not_build_leaves_raft_its_report() {
    let course = with_append().edit(SERVER, IS_NEW, "unknown");
    course.is_incomplete(&[], 1, &["3A elections", "key/value INCOMPLETE", "undefined: unknown"]);
}

#[test]
fn a_service_may_take_its_ids_from_the_tester() {
    let ids = "package kvraft\nimport \"6.5840/tester1\"\n\
        func init() { if id := tester.Randstring(20); len(id) != 20 || id == tester.Randstring(20) { panic(id) } }\n";
    let course = with_versions().with("src/kvraft1/ids.go", ids);
    let text = check(&course, &["--time-limit", "1s"]).text;
    assert!(text.contains("one disrupted call"), "{text}");
}

#[test]
fn a_table_that_is_missed_only_after_a_refusal_is_found() {
    let course = with_versions()
        .edit(SERVER_1, "// the last write of each clerk", "`json:\"-\"`")
        .edit(CLERK_1, "; ; isRetry = true", "; ;")
        .edit(CLERK_1, "if ck.clnt.Call", "if !ck.clnt.Call")
        .edit(
            CLERK_1,
            " && reply.Err != \"\" {",
            " { isRetry = true } else if reply.Err != \"\" {",
        );
    is_found(&course, &["-> ErrVersion", "not in the snapshot"]);
}

#[test]
#[ignore = "nightly: takes many runs"]
fn a_retry_after_a_refusal_at_a_snapshot_needs_err_maybe_and_no_table() {
    let refuses = "machine.Restore(message.Snapshot)\n\
        for index := range message.SnapshotIndex { r.answer(index+1, result{}) }";
    let course = with_versions()
        .edit(SERVER_1, "op == kv.Last[op.Clerk]", "false")
        .edit(RSM, "machine.Restore(message.Snapshot)", refuses)
        .edit(RSM, "150 * time.Millisecond", "15 * time.Second")
        .edit(CLERK_1, "; ; isRetry = true", "; ;")
        .edit(CLERK_1, "if ck.clnt.Call", "if !ck.clnt.Call")
        .edit(
            CLERK_1,
            " && reply.Err != \"\" {",
            " { isRetry = true } else if reply.Err != \"\" {",
        );
    is_found(&course, &["Likely cause: a retry is treated as a new", "must then return ErrMaybe"]);
}
