//! Solutions that are written or laid out in other ways than the subject. A failure of the harness is no verdict.

use std::process::Command;

use crate::folder::{Course, RAFT, Said, lab, raftcheck};

const API: &str = "src/raft/api.go";

const SNAPSHOT: &str = "ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotIndex: rf.base, SnapshotTerm: rf.log[0].Term}";
const COMMAND: &str = "CommandValid: true, CommandIndex: rf.lastApplied, Command:";

const NO_VERDICT: &str = "This is no verdict about the solution.";

impl Course {
    /// Gives `ApplyMsg` other fields, and says how a snapshot and a command fill them.
    fn with_message(self, fields: &str, snapshot: &str, command: &str) -> Course {
        self.with(API, &format!("package raft\ntype ApplyMsg struct {{ {fields} }}\n"))
            .edit(RAFT, SNAPSHOT, &format!("ApplyMsg{{{snapshot}}}"))
            .edit(RAFT, COMMAND, command)
    }

    /// Adds a file whose function `hook` is called at each start and at each election.
    fn with_hook(self, code: &str) -> Course {
        self.with("src/raft/hook.go", &format!("package raft\n{code}\n"))
            .edit(RAFT, "go rf.ticker()", "hook(); go rf.ticker()")
            .edit(RAFT, "rf.persist() // its own vote", "rf.persist(); hook()")
    }

    /// Expects that random runs are taken, and that nothing is wrong in them.
    #[track_caller]
    fn is_checked(&self, stage: &str) -> String {
        let text = self.check(&["--stage", stage, "--time-limit", "1s"]).text;
        assert!(text.contains("random runs") && !text.contains(" 0 random runs"), "{text}");
        for alarm in ["VIOLATED", "SUSPECTED", "cannot check", "A run", "This happened"] {
            assert!(!text.contains(alarm), "{text}");
        }
        text
    }

    #[track_caller]
    fn gets_no_verdict(&self, cause: &str) {
        let said = self.check(&["--time-limit", "10s"]);
        said.expect(6, &["3D snapshots INCOMPLETE", NO_VERDICT, cause]);
        assert!(!said.text.contains("make `go build` work"), "{}", said.text);
    }
}

#[test]
fn the_message_of_2017_is_read_and_has_no_stage_of_snapshots() {
    let fields = "Index int; Command interface{}; UseSnapshot bool; Snapshot []byte";
    let text = Course::correct()
        .with_message(fields, "UseSnapshot: true", "Index: rf.lastApplied, Command:")
        .edit(
            RAFT,
            "go rf.ticker()",
            "go rf.ticker(); applyCh <- ApplyMsg{Index: 7, UseSnapshot: true}",
        )
        .is_checked("3C,3D");
    assert!(text.contains("snapshots not yet: ApplyMsg lacks SnapshotValid"), "{text}");
}

#[test]
fn a_mistake_is_found_behind_other_names_in_the_message() {
    Course::with_mistake("hides-its-blank-entry")
        .with_message(
            "extra any; idx uint64; cmd any; valid bool",
            "",
            "valid: true, idx: uint64(rf.lastApplied), cmd:",
        )
        .edit(RAFT, "message.Command != 0", "message.cmd != 0 || rf.currentTerm == 1")
        .check(&["--stage", "3B"])
        .expect(1, &["VIOLATED applied-in-order"]);
}

#[test]
fn a_message_that_is_not_understood_is_no_verdict() {
    Course::correct()
        .with_message("Slot int; Op any", "", "Slot: rf.lastApplied, Op:")
        .gets_no_verdict("guess what the fields of raft.ApplyMsg mean");
}

#[test]
fn a_panic_in_the_harness_is_no_verdict() {
    Course::correct()
        .edit(RAFT, "Start(command any)", "Start(command int)")
        .gets_no_verdict("missing method Start");
}

#[test]
fn a_logger_that_starts_at_its_first_use_is_checked() {
    let logger = "import \"sync\"\nvar once sync.Once\nvar lines chan int\nfunc hook() {\n\
        once.Do(func() { lines = make(chan int); go func() { for n := range lines { println(n) } }() })\nlines <- 1 }";
    Course::correct().with_hook(logger).is_checked("3B");
}

#[test]
fn what_servers_cannot_share_in_virtual_time_is_no_verdict() {
    let shared = [
        (
            "import \"sync\"\nvar all *sync.WaitGroup\n\
             func hook() { if all == nil { all = new(sync.WaitGroup) }; all.Add(1) }",
            "multiple synctest bubbles",
        ),
        ("var stop = make(chan int)\nfunc hook() { go func() { <-stop }() }", "(hook.go:3) waits"),
        (
            "import (\"sync\"; \"time\")\nvar mu sync.Mutex\n\
             func hook() { go func() { mu.Lock(); time.Sleep(time.Millisecond); mu.Unlock() }() }",
            "a lock that is held in another",
        ),
    ];
    for (code, cause) in shared {
        Course::correct().with_hook(code).gets_no_verdict(cause);
    }
}

#[test]
fn heartbeats_by_a_clock_of_the_package_are_no_verdict() {
    let clock = "import (\"sync/atomic\"; \"time\")\nvar hours atomic.Int64\n\
        func init() { go func() { for { time.Sleep(time.Hour); hours.Add(1) } }() }\nfunc hook() {}";
    Course::correct()
        .with_hook(clock)
        .edit(RAFT, "\t\t\trf.broadcast()", "if hours.Load() > 0 { rf.broadcast() }")
        .gets_no_verdict("share the goroutine that is started at hook.go:4");
}

#[test]
fn the_time_since_the_start_of_the_package_is_positive() {
    let code = "import \"time\"\nvar began = time.Now()\nfunc hook() { if time.Since(began) < 0 { panic(began) } }";
    Course::correct().with_hook(code).is_checked("3A");
}

#[test]
fn a_snapshot_that_is_saved_inside_of_other_data_is_no_verdict() {
    let save = "rf.persister.Save(data, slices.Concat(make([]byte, min(2, len(rf.snapshot))), rf.snapshot))";
    Course::correct()
        .edit(RAFT, "rf.persister.Save(data, rf.snapshot)", save)
        .edit(RAFT, "ReadSnapshot()", "ReadSnapshot()[min(2, 2*s.Base):]")
        .check(&["--stage", "3D", "--time-limit", "10s"])
        .expect(6, &[NO_VERDICT, "inside of other data"]);
}

/// Returns the subject with a `CondInstallSnapshot`, to which it sends every snapshot that arrives.
fn asking(body: &str) -> Course {
    let method = format!(
        "func (rf *Raft) CondInstallSnapshot(term, index int, data []byte) bool {{\n{body}\n}}"
    );
    let message = "ApplyMsg{SnapshotValid: true, Snapshot: args.Data, SnapshotIndex: args.LastIncludedIndex, \
        SnapshotTerm: args.LastIncludedTerm}";
    Course::correct()
        .with("src/raft/asks.go", &format!("package raft\n{method}\n"))
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; applyCh chan ApplyMsg")
        .edit(RAFT, "me: me,", "me: me, applyCh: applyCh,")
        .edit(RAFT, " && args.LastIncludedIndex > rf.commitIndex", "")
        .edit(
            RAFT,
            "rf.compact(args.LastIncludedIndex, args.LastIncludedTerm, args.Data)\n\t\trf.commit(rf.base)",
            &format!("rf.mu.Unlock(); rf.applyCh <- {message}; rf.mu.Lock()"),
        )
}

#[test]
fn an_old_snapshot_that_is_refused_or_sent_at_a_restart_is_no_alarm() {
    let body = "rf.mu.Lock(); defer rf.mu.Unlock()\nif index <= rf.commitIndex { return index == rf.lastApplied && index == rf.base }\n\
        rf.compact(index, term, data); rf.commitIndex, rf.lastApplied = index, index\nreturn true";
    asking(body).edit(RAFT, "= s.Base, s.Base", "= s.Base, 0").is_checked("3D");
}

#[test]
fn a_method_that_refuses_every_snapshot_may_be_one_that_no_tester_calls() {
    let method = "package raft\nfunc (rf *Raft) CondInstallSnapshot(int, int, []byte) bool { return false }\n";
    let said = Course::correct().with("src/raft/asks.go", method).check(&[
        "--stage",
        "3D",
        "--time-limit",
        "10s",
    ]);
    said.expect(6, &[NO_VERDICT, "CondInstallSnapshot refuses"]);
}

#[test]
fn a_vendored_module_an_embedded_file_and_all_of_sync_are_built() {
    let code = "import (_ `embed`; locks \"sync\"; \"example.com/lib/v2/say\")\n//go:embed data/name.txt\nvar name string\n\
        var pair = locks.OnceValues(func() (int, int) { return 1, 2 })\n\
        func hook() { var l locks.RWMutex; if !l.TryRLock() || l.TryLock() { panic(name) }; say.It() }";
    let modules = "# example.com/lib/v2 v2.0.0\n## explicit; go 1.22\nexample.com/lib/v2/say\n\
        # example.com/unused v1.0.0\n## explicit; go 1.22\n";
    let said = Course::with_mistake("votes-twice")
        .with_hook(code)
        .with("src/raft/data/name.txt", "a name")
        .with("src/raft/a.go", "//go:build ignore\n\npackage main\n")
        .edit(
            "src/go.mod",
            "go 1.22",
            "go 1.22\nrequire example.com/lib/v2 v2.0.0\nrequire example.com/unused v1.0.0",
        )
        .with("src/vendor/modules.txt", modules)
        .with(
            "src/vendor/example.com/lib/v2/say/say.go",
            "package say\nfunc It() { for range 1 {} }\n",
        )
        .edit(RAFT, "\n", "\r\n")
        .check(&["--stage", "3A"]);
    said.expect(1, &["VIOLATED election-safety", "Confirmed"]);
}

#[test]
fn the_printed_command_runs_the_test_without_a_module() {
    let course = || {
        Course::with_mistake("votes-twice")
            .with_hook("import \"example.com/fast\"\nfunc hook() { fast.It() }")
            .of_2020()
            .with("go/src/example.com/fast/fast.go", "package fast\nfunc It() {}\nfunc unused()\n")
            .with("go/src/example.com/fast/fast.s", "")
    };
    for course in [course(), course().edit(RAFT, "../labrpc", "labrpc")] {
        let folder = course.folder();
        let (package, gopath) = (folder.path().join("src/raft"), folder.path().join("go"));
        let args = ["lab", ".", "--stage", "3A", "--threads", "1", "--write-test", "a_test.go"];
        let said = Said::by(raftcheck(&package).args(args).env("GOPATH", &gopath));
        said.expect(1, &["Confirmed"]);
        let (_, line) = said.text.rsplit_once("run: ").expect("there is a command");
        // With these flags, Go has compiled its library already.
        let flags = ("GOFLAGS", "-trimpath -vet=off");
        Said::by(
            Command::new("sh")
                .args(["-c", line])
                .current_dir(&package)
                .env("GOPATH", &gopath)
                .envs([flags]),
        )
        .expect(1, &["breaks election-safety"]);
    }
}

#[test]
fn a_solution_that_needs_the_locks_of_go_is_checked_with_them() {
    let text = Course::correct()
        .with_hook(
            "import (\"sync\"; \"example.com/lib\")\nfunc hook() { lib.Take(new(sync.Mutex)) }",
        )
        .edit(
            "src/go.mod",
            "go 1.22",
            "go 1.22\nrequire example.com/lib v1.0.0\nreplace example.com/lib => ../lib",
        )
        .with("lib/go.mod", "module example.com/lib\n")
        .with("lib/lib.go", "package lib\nimport \"sync\"\nfunc Take(*sync.Mutex) {}\n")
        .is_checked("3A");
    assert!(text.contains("was checked with those of Go"), "{text}");
}

#[test]
fn a_copy_that_does_not_build_is_no_verdict() {
    // The copy leaves out what looks like the tester of 2025.
    Course::correct()
        .with("src/raft/server.go", "package raft\nfunc rfsrv() {}\n")
        .with_hook("func hook() { rfsrv() }")
        .gets_no_verdict("The solution builds, but raftcheck's copy of it does not");
}

#[test]
fn files_are_written_again_only_with_force() {
    let folder =
        Course::correct().edit(RAFT, "go rf.ticker()", "").with("old.html", "old").folder();
    lab(folder.path(), &["--html", "old.html"]).expect(2, &["exists already", "--force"]);
    lab(folder.path(), &["--force"]).expect(2, &["--html"]);
    lab(folder.path(), &["--html", "old.html", "--json", "-", "--force"])
        .expect(0, &["\"solutions\""]);
    let page = std::fs::read_to_string(folder.path().join("old.html")).expect("it is there");
    assert!(page.contains("not yet"), "{page}");
}
