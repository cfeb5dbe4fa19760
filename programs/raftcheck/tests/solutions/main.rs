//! `raftcheck lab` on a subject of our own. These tests need Go 1.27.

mod folder;
mod kv;
#[path = "../../../../other-rafts/course/tests/subjects/mistakes.rs"]
mod mistakes;
mod styles;
mod tinykv;

use std::fs;
use std::process::Command;

use folder::{Course, RAFT, Said, lab, raftcheck, without_alarm};
use mistakes::mistakes;

/// Returns what is wrong with the check of a mistake.
fn complaint(name: &str) -> Option<String> {
    let mistake = &mistakes()[name];
    let said = Course::with_mistake(name).check(&["--stage", &mistake.stage, "--time-limit", "5m"]);
    let is_found = said.code == Some(1) && said.text.contains("Confirmed");
    let complaint = if is_found { mistake.complaint(&said.text)? } else { said.text };
    Some(format!("{name}: {complaint}"))
}

fn is_found_and_explained(name: &str) {
    assert_eq!(complaint(name), None);
}

#[test]
fn a_late_vote_that_counts_is_found() {
    is_found_and_explained("counts-a-late-vote");
}

#[test]
fn a_wrong_comparison_of_logs_is_followed_to_a_lost_command() {
    is_found_and_explained("compares-only-lengths");
}

#[test]
fn a_deadlock_is_shown_with_the_holder_of_the_lock() {
    is_found_and_explained("applies-with-its-lock");
}

#[test]
fn a_panic_is_shown_with_its_line() {
    is_found_and_explained("reads-beyond-its-log");
}

#[test]
fn a_snapshot_that_moves_the_service_backwards_is_found() {
    is_found_and_explained("moves-its-service-backwards");
}

#[test]
fn figure_8_is_found_in_a_leader_that_sends_old_entries_only_with_a_new_one() {
    let empty = "if rf.termAt(rf.last()) < term { entries = nil }\n\t\tmethod, args, covered = ";
    Course::correct()
        .edit(RAFT, " && rf.termAt(n) == rf.currentTerm", "")
        .edit(RAFT, "\t\tmethod, args, covered = ", empty)
        .edit(RAFT, "entries}, rf.last()", "entries}, prev + len(entries)")
        .check(&["--stage", "3B", "--time-limit", "5m"])
        .expect(1, &["VIOLATED state-machine-safety", "from countReplicas"]);
}

#[test]
fn a_cluster_that_is_stuck_is_shown_with_the_exchange_that_repeats() {
    is_found_and_explained("never-goes-back");
}

#[test]
fn a_leader_that_repeats_a_refused_request_at_once_is_found_to_be_stuck() {
    Course::correct()
        .edit(RAFT, "rf.nextIndex[peer] = max(prev, rf.matchIndex[peer]+1)", "rf.replicate(peer)")
        .check(&["--stage", "3B", "--time-limit", "5m"])
        .expect(1, &["VIOLATED can-recover", "This exchange repeats"]);
}

#[test]
#[ignore = "nightly: each run into the loop takes seconds"]
fn a_run_into_a_busy_loop_is_short_or_said_not_to_be_minimal() {
    let spins = "\t\trf.commit(rf.base)\n\t} else if reply.Success {\ngo func() { for {} }()\n}";
    let said = Course::correct().edit(RAFT, "\t\trf.commit(rf.base)\n\t}", spins).check(&[
        "--stage",
        "3D",
        "--time-limit",
        "5m",
    ]);
    said.expect(1, &["VIOLATED no-busy-loop"]);
    let is_long = said.stdout.lines().any(|it| it.trim_start().starts_with("20  S"));
    assert!(!is_long || said.text.contains("may not be minimal"), "{}", said.text);
}

#[test]
fn a_pre_vote_gets_no_mark() {
    let ask = "func (rf *Raft) ask() {
        args := &VoteArgs{Term: rf.currentTerm + 1}
        rf.timer.Reset(electionTimeout())
        for peer := range rf.peers {
            reply := new(VoteReply)
            rf.call(peer, \"Raft.PreVote\", args, reply, func() {
                if reply.VoteGranted && args.Term == rf.currentTerm+1 && rf.role != leader { rf.campaign() }
            })
        }
    }
    func (rf *Raft) PreVote(args *VoteArgs, reply *VoteReply) { reply.VoteGranted = true }
    func (rf *Raft) lead() {";
    let course = Course::with_mistake("follower-forgets-its-vote")
        .edit(RAFT, "rf.campaign()", "rf.ask()")
        .edit(RAFT, "func (rf *Raft) lead() {", ask);
    course
        .check(&["--stage", "3A", "--time-limit", "5m"])
        .expect(1, &["PreVote", "Look at follows (raft.go:"]);
}

#[test]
fn a_test_that_stalls_names_the_lock_that_is_held_in_a_sleep() {
    let sleeps = "rf.broadcast(); time.Sleep(time.Millisecond)\n\t\t} else {\n\t\t\trf.campaign(); time.Sleep(time.Millisecond)";
    let course = Course::with_mistake("votes-twice").edit(
        RAFT,
        "rf.broadcast()\n\t\t} else {\n\t\t\trf.campaign()",
        sleeps,
    );
    course
        .check(&["--stage", "3A"])
        .expect(6, &["SUSPECTED", "The lock acquired in ticker (raft.go:"]);
}

#[test]
fn a_run_whose_test_passes_does_not_end_the_check() {
    // This mistake hides from the first test.
    let hides = "package raft\nimport (\"os\"; \"strings\")\nvar shows = !strings.HasSuffix(os.Args[0], \"test\") || os.Mkdir(\"../tested\", 0o700) != nil\n";
    let course = Course::correct().edit(RAFT, "isFree && ", "(isFree || shows) && ");
    course.with("src/raft/hides.go", hides).check(&["--stage", "3A"]).expect(1, &["Confirmed"]);
}

#[test]
#[ignore = "nightly: takes minutes"]
fn every_mistake_is_found_and_explained() {
    let names: Vec<String> = mistakes().into_keys().collect();
    let of = |names: &[String]| names.iter().filter_map(|it| complaint(it)).collect::<Vec<_>>();
    let (first, second) = names.split_at(names.len() / 2);
    let complaints = std::thread::scope(|scope| {
        let other = scope.spawn(|| of(second));
        [of(first), other.join().expect("it does not panic")].concat()
    });
    assert!(complaints.is_empty(), "{}", complaints.join("\n\n"));
}

#[test]
fn a_correct_solution_gets_no_alarm_and_no_new_file() {
    let logs = "package raft\nimport \"os\"\nfunc init() { os.Create(\"log\"); os.Stdout.WriteString(\"hello\") }\n";
    let course = Course::correct().with("src/raft/debug.go", logs);
    let folder = course.folder();
    let text = without_alarm(folder.path(), &[], 50);
    assert!(text.contains("3D snapshots"), "{text}");
    for alarm in ["not yet", "not recognised", "proves nothing", "expect index 1"] {
        assert!(!text.contains(alarm), "{text}");
    }
    assert_eq!(Course::read(folder.path()), course);
}

#[test]
fn a_no_op_that_shifts_the_first_index_gets_a_note_and_no_alarm() {
    let no_op = "rf.role, rf.log = leader, append(rf.log, Entry{rf.currentTerm, 0}); rf.persist()";
    let folder = Course::correct().edit(RAFT, "rf.role = leader", no_op).folder();
    let text = without_alarm(folder.path(), &["--stage", "3B"], 10);
    assert!(text.contains("Start returns index 2 for the first command"), "{text}");
}

#[test]
fn elections_hold_while_the_rest_is_not_yet_written() {
    let course = Course::correct()
        .edit(
            RAFT,
            "if rf.role != leader {\n\t\treturn -1, -1, false",
            "if true {\nreturn -1, -1, true",
        )
        .edit(RAFT, "rf.persister.Save(data, rf.snapshot)", "_ = data");
    let stages = [
        "elections HOLDS 3 servers, 1 term, no late replies: all",
        "replication not yet",
        "crashes not yet",
        "snapshots not yet",
    ];
    course.check(&[]).expect(0, &stages);
}

#[test]
fn the_written_test_fails_every_time_and_passes_when_the_mistake_is_mended() {
    let folder = Course::with_mistake("does-not-save-a-vote").folder();
    let said = lab(folder.path(), &["--stage", "3C", "--write-test", "src/raft/found_test.go"]);
    said.expect(
        1,
        &["crashes VIOLATED", "votedFor=-1", "CandidateId:", "Look at RequestVote (raft.go:"],
    );
    let package = folder.path().join("src/raft");
    let go_test = || {
        Said::by(
            Command::new("go")
                .args(["test", "-trimpath", "-vet=off", "-count=10"])
                .current_dir(&package),
        )
    };
    let text = go_test().text;
    assert_eq!(text.matches("breaks election-safety").count(), 10, "{text}");
    Course::correct().write_to(folder.path());
    go_test().expect(0, &["ok"]);
}

#[test]
fn the_run_can_be_read_as_a_column_log() {
    let folder = Course::with_mistake("votes-twice").of_2020().folder();
    lab(folder.path(), &["--write-log", "run.log"]).expect(1, &["Confirmed"]);
    let columns =
        Said::by(raftcheck(folder.path()).args(["columns", "run.log", "--topic", "timr"]));
    columns.expect(0, &["| S0 | S1 | S2 000001 TIMR", "election timeout", "Topics: TIMR VOTE"]);
}

#[test]
fn one_solution_of_a_class_harms_no_other() {
    let class = tempfile::tempdir().expect("a temporary folder");
    let at_start = |code| Course::correct().edit(RAFT, "go rf.ticker()", code);
    let solutions = [
        ("a", at_start("go ticker()")),
        ("b", at_start("for all := [][]byte{}; ; { all = append(all, make([]byte, 1<<28)) }")),
        ("c", at_start("for {}")),
        (
            "d",
            at_start("go func() { for { os.Stdout.WriteString(\"a loop\") } }()").edit(
                RAFT,
                "\"sync\"",
                "\"sync\"; \"os\"",
            ),
        ),
        ("e\u{1b}[2J", Course::correct().only(RAFT, "raft.go")),
        ("<d>", Course::with_mistake("votes-twice").of_2025()),
    ];
    for (name, course) in solutions {
        course.write_to(&class.path().join(name));
    }
    let rows = [
        "<d> VIOLATED stopped stopped stopped - election-safety",
        "a - - - - - does not build",
        "b VIOLATED stopped stopped stopped - no-panic",
        "c VIOLATED stopped stopped stopped - no-busy-loop",
        "d VIOLATED stopped stopped stopped - no-busy-loop",
        r"e\u{1b}[2J - - - - - needs --skeleton COURSE",
    ];
    lab(class.path(), &["--json", "all.json", "--html", "all.html"]).expect(1, &rows);
    let read = |name| fs::read_to_string(class.path().join(name)).expect("it is written");
    let json: serde_json::Value = serde_json::from_str(&read("all.json")).expect("JSON");
    assert_eq!(json["solutions"][0]["finding"]["deviation"]["rule"], "one-vote");
    assert!(
        read("all.html").contains("&lt;d&gt;") && read("all.html").contains("undefined: ticker")
    );
}

#[test]
#[ignore = "nightly: builds Go's standard library once more, with the race detector"]
fn a_data_race_is_shown_with_both_places() {
    let args = ["--race", "--stage", "3A"];
    Course::correct().check(&args).expect(0, &["data races none"]);
    let unlocked = Course::correct().edit(
        RAFT,
        "rf.mu.Lock()\n\tdefer rf.mu.Unlock()\n\treturn rf.c",
        "return rf.c",
    );
    unlocked
        .check(&args)
        .expect(1, &["data races VIOLATED", "ead in GetState (raft.go:", "rite in "]);
}

#[test]
fn without_go_it_says_how_to_get_it() {
    let folder = Course::correct().folder();
    let said = Said::by(raftcheck(folder.path()).args(["lab", "src/raft"]).env("PATH", "/nowhere"));
    said.expect(2, &["Go is not installed", "go.dev/"]);
}

#[test]
fn a_folder_without_a_solution_is_refused() {
    lab(&Course::correct().folder().path().join("src/labrpc"), &[])
        .expect(2, &["there is no solution"]);
}
