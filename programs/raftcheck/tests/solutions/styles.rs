//! Solutions that are written or laid out in other ways than the subject. A failure of the harness is no verdict.

use std::path::Path;
use std::process::Command;

use crate::folder::{Course, RAFT, Said, lab, raftcheck, without_alarm};

const API: &str = "src/raft/api.go";

const SNAPSHOT: &str = "ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotIndex: rf.base, SnapshotTerm: rf.log[0].Term}";
const COMMAND: &str = "CommandValid: true, CommandIndex: rf.lastApplied, Command:";

const NO_VERDICT: &str = "No verdict: raftcheck cannot check the solution";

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

    /// Adds a module with one file, which `go.mod` finds in a folder.
    fn with_library(self, path: &str, text: &str) -> Course {
        let version = if path.ends_with("v2") { "v2.0.0" } else { "v1.0.0" };
        let lines = format!("go 1.23\nrequire {path} {version}\nreplace {path} => ../lib");
        self.edit("src/go.mod", "go 1.23", &lines)
            .with("lib/go.mod", &format!("module {path}\n"))
            .with("lib/lib.go", text)
    }

    /// Expects that random runs are taken, and that nothing is wrong in them.
    #[track_caller]
    fn is_checked(&self, stage: &str) -> String {
        without_alarm(self.folder().path(), &["--stage", stage], 20)
    }

    #[track_caller]
    fn gets_no_verdict(&self, cause: &str) {
        let said = self.is_incomplete(&[], 10, &["3D snapshots INCOMPLETE", NO_VERDICT, cause]);
        assert!(!said.text.contains("make `go build` work"), "{}", said.text);
    }
}

#[test]
fn a_snapshot_id_that_is_no_index_is_no_verdict() {
    let fields = "CommandValid, SnapshotValid bool; Command any; Snapshot []byte; CommandIndex, SnapshotId int";
    let snapshot = "SnapshotValid: true, Snapshot: rf.snapshot, SnapshotId: 77";
    let said = Course::correct().with_message(fields, snapshot, COMMAND).check(&["--stage", "3D"]);
    said.expect(6, &[NO_VERDICT, "Name the field SnapshotIndex."]);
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
fn a_command_may_have_a_type_of_its_own_and_an_index_may_be_an_id() {
    let fields =
        "CommandValid, SnapshotValid bool; Command any; Snapshot []byte; CommandId, SnapshotId int";
    let text = Course::correct()
        .with_message(
            fields,
            "SnapshotValid: true, Snapshot: rf.snapshot, SnapshotId: rf.base",
            "CommandValid: true, CommandId: rf.lastApplied, Command:",
        )
        .edit(
            RAFT,
            "func (rf *Raft) Start(command any)",
            "type Op any\nfunc (rf *Raft) Start(command Op)",
        )
        .is_checked("3D");
    assert!(!text.contains("not yet"), "{text}");
}

#[test]
fn a_leader_that_wants_an_answer_within_50_ms_gets_it_when_the_network_heals() {
    let resigns = "rf.role, rf.isAnswered = leader, false; term := rf.currentTerm
        time.AfterFunc(50*time.Millisecond, func() {
            rf.mu.Lock(); defer rf.mu.Unlock()
            if term == rf.currentTerm && !rf.isAnswered { rf.role = follower }
        })";
    Course::correct()
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; isAnswered bool")
        .edit(RAFT, "rf.role = leader", resigns)
        .edit(RAFT, "if reply.Success {", "if rf.isAnswered = true; reply.Success {")
        .edit(
            RAFT,
            "return rf.currentTerm, rf.role == leader",
            "return rf.currentTerm, rf.role == leader && rf.isAnswered",
        )
        .is_checked("3A");
}

#[test]
fn an_id_beside_an_index_is_no_index() {
    let fields = "CommandValid bool; Command any; CommandId, CommandIndex int";
    Course::correct().with_message(fields, "", COMMAND).is_checked("3B");
}

#[test]
fn a_call_that_a_student_has_added_to_labrpc_is_seen() {
    let call = "func (e *ClientEnd) Call(";
    let added = format!(
        "{call}string, any, any) bool {{ return false }}\nfunc (e *ClientEnd) CallAt(_ int, "
    );
    Course::with_mistake("votes-twice")
        .edit("src/labrpc/labrpc.go", call, &added)
        .edit(RAFT, ".Call(", ".CallAt(0, ")
        .check(&["--stage", "3A"])
        .expect(1, &["VIOLATED election-safety"]);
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
        .gets_no_verdict("only commands of type int");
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
        .gets_no_verdict("share the goroutine started at hook.go:4");
}

#[test]
fn the_time_since_the_start_of_the_package_is_positive() {
    let code = "import \"time\"\nvar began = time.Now()\nfunc hook() { if time.Since(began) < 0 { panic(began) } }";
    Course::correct().with_hook(code).is_checked("3A");
}

#[test]
fn every_kind_of_timer_runs_out_after_its_duration() {
    let code =
        "import \"time\"\nfunc hook() { go wait(time.Millisecond) }\nfunc wait(d time.Duration) {
        last_time := time.Now()
        isLate := func() {
            if last_time.After(time.Now()) || time.Since(last_time) <= d { panic(d) }
            last_time = time.Now()
        }
        <-time.After(d); isLate()
        timer := time.NewTimer(d); <-timer.C; isLate()
        timer.Reset(d); <-timer.C; isLate()
        <-time.NewTicker(d).C; isLate()
        time.AfterFunc(d, isLate)
    }";
    Course::correct().with_hook(code).is_checked("3A");
}

#[test]
fn a_timer_for_now_and_one_for_never_stay_as_they_are() {
    let code = "import \"time\"\nvar never = time.Duration(1<<63 - 1)\nfunc hook() {
        began := time.Now()
        if <-time.After(0); time.Since(began) > 0 { panic(began) }
        time.AfterFunc(never, func() { panic(never) })
    }";
    Course::correct().with_hook(code).is_checked("3A");
}

#[test]
fn a_saved_last_applied_is_no_verdict_if_a_service_can_ask_for_earlier_commands() {
    let method =
        "package raft\nfunc (rf *Raft) Replay() []Entry { return rf.log[1 : rf.lastApplied+1] }\n";
    Course::with_mistake("saves-last-applied")
        .with("src/raft/replay.go", method)
        .check(&["--stage", "3C"])
        .expect(6, &[NO_VERDICT, "earlier commands through Replay"]);
}

#[test]
fn a_flood_without_faults_is_named() {
    Course::correct().edit(RAFT, "100 * time.Millisecond", "10 * time.Microsecond").is_incomplete(
        &["--stage", "3B"],
        1,
        &["flood the network. The last RPC is AppendEntries"],
    );
}

#[test]
fn a_snapshot_that_is_saved_inside_of_other_data_is_no_verdict() {
    let save = "rf.persister.Save(data, slices.Concat(make([]byte, min(2, len(rf.snapshot))), rf.snapshot))";
    Course::correct()
        .edit(RAFT, "rf.persister.Save(data, rf.snapshot)", save)
        .edit(RAFT, "ReadSnapshot()", "ReadSnapshot()[min(2, 2*s.Base):]")
        .is_incomplete(&["--stage", "3D"], 10, &[NO_VERDICT, "wrapped in other data"]);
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

fn refusing() -> Course {
    let method = "package raft\nfunc (rf *Raft) CondInstallSnapshot(int, int, []byte) bool { return false }\n";
    Course::correct().with("src/raft/asks.go", method)
}

#[test]
fn a_method_that_refuses_every_snapshot_may_be_one_that_no_tester_calls() {
    refusing().is_incomplete(&["--stage", "3D"], 10, &[NO_VERDICT, "CondInstallSnapshot rejects"]);
}

#[test]
fn a_method_that_the_tester_does_not_call_is_not_called() {
    let tester = "package raft\nfunc isSnapshot(m ApplyMsg) bool { return m.SnapshotValid }\n";
    refusing().with("src/raft/config.go", tester).is_checked("3D");
}

#[test]
fn a_candidate_that_waits_for_votes_with_its_lock_is_no_verdict() {
    let waits = "votes := make(chan bool, len(rf.peers))
        for peer := range rf.peers {
            go func() {
                reply := new(VoteReply)
                if peer != rf.me && rf.peers[peer].Call(\"Raft.RequestVote\", args, reply) && reply.VoteGranted { votes <- true }
            }()
        }
        for count := 0; count < len(rf.peers)/2; count++ {
            select { case <-votes: case <-time.After(50 * time.Millisecond): return }
        }
        rf.lead()
    }
    func (rf *Raft) unused(args *VoteArgs, votes int) {";
    Course::correct()
        .edit(RAFT, "args, votes := &VoteArgs", "args := &VoteArgs")
        .edit(RAFT, "rf.termAt(rf.last())}, 1", &format!("rf.termAt(rf.last())}}\n{waits}"))
        .gets_no_verdict("The lock acquired in ticker");
}

#[test]
fn each_process_has_its_own_log_file() {
    with_new_file("log").is_checked("3A");
}

#[test]
fn an_init_that_ends_a_later_process_is_no_verdict() {
    with_new_file("../log").gets_no_verdict("No server has started yet.");
}

/// Returns a solution that does not start if a file exists already.
fn with_new_file(path: &str) -> Course {
    let opens = format!(
        "package raft\nimport \"os\"\nfunc init() {{\n\
         if _, err := os.OpenFile({path:?}, os.O_CREATE|os.O_EXCL, 0o600); err != nil {{ os.Exit(1) }}\n}}\n"
    );
    Course::correct().with("src/raft/log.go", &opens)
}

#[test]
fn a_loop_that_waits_until_after_its_deadline_is_named_as_what_stops_the_test() {
    let waits = "import \"time\"\nfunc hook() { go wait(time.Now().Add(time.Millisecond)) }\n\
        func wait(end time.Time) {\nfor !time.Now().After(end) {\ntime.Sleep(time.Until(end))\n}\n}";
    let course =
        Course::correct().edit(RAFT, "isFree && isUpToDate", "(isFree || true) && isUpToDate");
    course.with_hook(waits).is_incomplete(
        &["--stage", "3A"],
        3,
        &["SUSPECTED election-safety", "wait (hook.go:", "busy-loops in the test"],
    );
}

#[test]
#[ignore = "nightly: takes a minute"]
fn a_leader_may_commit_an_older_entry_that_all_servers_have() {
    Course::correct()
        .edit(RAFT, "\t\trf.commit(n)\n\t}", "rf.commit(n)\n}\nrf.commit(matches[0])")
        .check(&["--stage", "3B"])
        .expect(0, &["replication HOLDS", "an entry of an earlier term that all servers have"]);
}

#[test]
#[ignore = "nightly: takes a minute"]
fn a_counter_that_is_stored_does_not_keep_a_search_from_ending() {
    Course::correct()
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; saves int")
        .edit(
            RAFT,
            "rf.persister.Save(data,",
            "rf.saves++; rf.persister.Save(append(data, byte(rf.saves), byte(rf.saves>>8)),",
        )
        .edit(RAFT, "decode(data)", "decode(data[:len(data)-2])")
        .edit(RAFT, "rf.role = follower\n", "rf.role = follower; rf.persist()\n")
        .check(&["--stage", "3C"])
        .expect(0, &["crashes HOLDS", "The field saves is a counter", "The field disk is"]);
}

#[test]
fn a_field_for_a_snapshot_that_is_under_way_is_not_taken_for_the_log() {
    Course::correct()
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; pendingSnapshotTerm int")
        .edit(RAFT, "\t\trf.commit(rf.base)", "rf.commit(rf.base); rf.pendingSnapshotTerm = 77")
        .is_checked("3D");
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
            "go 1.23",
            "go 1.23\nrequire example.com/lib/v2 v2.0.0\nrequire example.com/unused v1.0.0",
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
        its_test_shows_two_leaders(folder.path(), "src/raft");
    }
}

/// Writes the test into a package, and runs the command that is printed. `go` in the folder is the GOPATH.
#[track_caller]
fn its_test_shows_two_leaders(folder: &Path, package: &str) {
    let (package, gopath) = (folder.join(package), folder.join("go"));
    let args = ["lab", ".", "--stage", "3A", "--threads", "1", "--write-test", "a_test.go"];
    let said = Said::by(raftcheck(&package).args(args).env("GOPATH", &gopath));
    said.expect(1, &["Confirmed"]);
    let (_, line) = said.stdout.rsplit_once(", run: ").expect("there is a command");
    let mut shell = Command::new("sh");
    shell.args(["-c", line]).current_dir(&package).env("GOPATH", &gopath);
    // With these flags, Go has compiled its library already.
    Said::by(shell.env("GOFLAGS", "-trimpath -vet=off")).expect(1, &["breaks election-safety"]);
}

#[test]
fn further_parameters_of_make_get_what_the_tester_gives_them() {
    let tester = "package raft\nfunc start(i int, saved *Persister, applyCh chan ApplyMsg) {\n\
        ends := (&Raft{}).peers\n// _ = Make(ends, 0, i, saved, applyCh, nil)\n_ = Make(ends, -7, i, saved, applyCh, \"a\")\n}\n";
    let course = Course::with_mistake("votes-twice")
        .edit(RAFT, "me int, persister *Persister, applyCh chan ApplyMsg) *Raft {",
            "group, me int, persister *Persister, applyCh chan ApplyMsg, name string) *Raft {\nif group != -7 { panic(group) }")
        .with("src/raft/config.go", tester);
    course.check(&["--stage", "3A"]).expect(1, &["VIOLATED election-safety", "Confirmed"]);
}

#[test]
fn a_server_that_locks_itself_before_its_first_call_is_not_taken_for_unwritten() {
    Course::correct()
        .edit(RAFT, "\t\t\trf.campaign()", "rf.mu.Lock(); rf.campaign()")
        .edit(RAFT, "(int, bool) {\n\trf.mu.Lock()\n\tdefer rf.mu.Unlock()", "(int, bool) {")
        .check(&[])
        .expect(6, &["It looks like a deadlock: ticker (raft.go:"]);
}

#[test]
fn entries_beyond_the_end_that_a_log_names_are_no_part_of_it() {
    let keeps = "package raft\ntype Log struct { Entries []Entry; LastIndex int }\n\
        func (l *Log) show(base int, log []Entry) {\n\
        if n := copy(l.Entries, log); n < len(log) { l.Entries = append(l.Entries, log[n:]...) }\n\
        l.LastIndex = base + len(log) - 1\n}\n";
    let course = Course::with_mistake("truncates-without-a-conflict")
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; raftLog Log")
        .edit(RAFT, "persist() {\n", "persist() {\nrf.raftLog.show(rf.base, rf.log)\n")
        .with("src/raft/log.go", keeps);
    let said = course.check(&["--stage", "3B", "--time-limit", "5m"]);
    said.expect(1, &["follower-keeps-what-agrees"]);
}

#[test]
fn an_exit_for_a_folder_that_is_missing_is_no_verdict() {
    let opens = "import \"os\"\nfunc hook() {\nif _, err := os.Create(\"logs/0\"); err != nil {\n\
        println(err.Error())\n\tos.Exit(1)\n}\n}";
    Course::correct().with_hook(opens).gets_no_verdict("no such file or directory");
}

#[test]
fn the_lab_of_cmu_is_checked_without_crashes() {
    let text = Course::correct().of_cmu().is_checked("3B,3C");
    assert!(text.contains("crashes not yet: nothing is saved"), "{text}");
}

#[test]
fn the_test_for_the_lab_of_cmu_runs_in_its_own_folder() {
    let folder = Course::with_mistake("votes-twice").of_cmu().folder();
    its_test_shows_two_leaders(folder.path(), "src/cmu.edu/raft");
}

/// Gives a solution the lock of a library that, like go-deadlock, has one timer for all servers unless it is disabled.
fn with_go_deadlock(course: Course) -> Course {
    let library = "package deadlock\nimport (\"sync\"; \"time\")\nvar timer *time.Timer\n\
        var Opts struct { Disable bool; DeadlockTimeout time.Duration }\ntype Mutex struct{ sync.Mutex }\n\
        func (m *Mutex) Lock() {\nif !Opts.Disable {\nif timer == nil { timer = time.NewTimer(time.Hour) }\n\
        select { case <-timer.C: default: } }\nm.Mutex.Lock() }\n";
    course
        .with_library("github.com/sasha-s/go-deadlock", library)
        .edit(RAFT, "\"sync\"", "\"sync\"; \"github.com/sasha-s/go-deadlock\"")
        .edit(RAFT, "sync.Mutex", "deadlock.Mutex")
        .edit(RAFT, "go rf.ticker()", "deadlock.Opts.DeadlockTimeout = time.Second; go rf.ticker()")
}

#[test]
fn the_test_of_a_solution_with_go_deadlock_runs_in_its_own_folder() {
    let folder = with_go_deadlock(Course::with_mistake("votes-twice")).folder();
    its_test_shows_two_leaders(folder.path(), "src/raft");
}

#[test]
fn a_deadlock_on_a_lock_of_go_deadlock_is_explained() {
    with_go_deadlock(Course::correct())
        .edit(RAFT, "rf.persist() // the vote", "rf.GetState()")
        .check(&["--stage", "3A"])
        .expect(1, &["VIOLATED comes-to-rest", "The lock was taken in RequestVote"]);
}

#[test]
fn a_log_that_lumberjack_rotates_for_all_servers_is_checked() {
    let library = "package lumberjack\ntype Logger struct { MaxSize int; mill chan bool }\n\
        func (l *Logger) Rotate() error {\nif l.mill == nil { l.mill = make(chan bool, 1) }\n\
        select { case l.mill <- true: default: }\nreturn nil }\n";
    let path = "gopkg.in/natefinch/lumberjack.v2";
    let code = format!(
        "import {path:?}\nvar file = &lumberjack.Logger{{MaxSize: 1}}\nfunc hook() {{ file.Rotate() }}"
    );
    Course::correct().with_library(path, library).with_hook(&code).is_checked("3A");
}

#[test]
fn a_module_that_cannot_be_downloaded_is_named_with_what_to_do() {
    Course::correct()
        .with_hook("import _ \"example.com/absent\"\nfunc hook() {}")
        .check(&[])
        .expect(2, &["example.com/absent", "a module is missing"]);
}

/// Returns a skeleton that does not build without a student's `raft.go`, and a `raft.go` that is quickly checked.
fn skeleton_and_handed_in(path: &str) -> (Course, Course) {
    let skeleton = Course::correct().edit(RAFT, "go rf.ticker()", "todo()");
    (skeleton, Course::correct().edit(RAFT, "go rf.ticker()", "/* mine */").only(RAFT, path))
}

fn lab_over(skeleton: &Course, folder: &Path, args: &[&str]) -> Said {
    let skeleton = skeleton.folder();
    lab(folder, &[&["--skeleton", &*skeleton.path().to_string_lossy()], args].concat())
}

#[test]
fn every_folder_that_is_handed_in_gets_a_row() {
    let class = tempfile::tempdir().expect("a temporary folder");
    let (skeleton, alone) = skeleton_and_handed_in("raft.go");
    let at = |path| skeleton_and_handed_in(path).1;
    let uses = |path, code| at(path).edit(path, "/* mine */", code);
    let students = [
        ("alone", alone.clone()),
        ("archive", alone.clone().only("raft.go", "lab.zip")),
        (
            "nested",
            uses("lab 3/raft/raft.go", "dbg.Say(); hook()")
                .edit("lab 3/raft/raft.go", "\"sync\"", "\"sync\"; \"6.5840/dbg\"")
                .with("lab 3/raft/hook.go", "package raft\nfunc hook() {}\n")
                .with("lab 3/dbg/dbg.go", "package dbg\nfunc Say() {}\n")
                .with("lab 3/old/raft.go", "package raft\nbroken\n"),
        ),
        (
            "several",
            uses("raft.go", "hook()")
                .with("hook.go", "package raft\nfunc hook() {}\n")
                .with("server.go", "package kvraft\n"),
        ),
        ("twice", uses("a/raft.go", "a()").with("b/raft.go", "")),
        ("whole", Course::with_mistake("votes-twice")),
    ];
    for (name, files) in students {
        files.write_to(&class.path().join(name));
    }
    std::fs::create_dir(class.path().join("empty")).expect("it can be made");
    let before = Course::read(class.path());
    let rows = [
        "alone not yet",
        "archive - - - - - may be in an archive",
        "empty - - - - - has no solution",
        "nested not yet",
        "several not yet",
        "twice/a - - - - - does not build",
        "twice/b - - - - - does not build",
        "whole VIOLATED",
    ];
    lab_over(&skeleton, class.path(), &["--stage", "3A"]).expect(1, &rows);
    assert_eq!(Course::read(class.path()), before);
}

#[test]
fn results_over_a_skeleton_name_the_paths_of_the_students() {
    let class = tempfile::tempdir().expect("a temporary folder");
    let (skeleton, files) = skeleton_and_handed_in("raft.go");
    for name in ["a", "b", "c"] {
        let code = if name == "a" { "" } else { "typo()" };
        files.clone().edit("raft.go", "/* mine */", code).write_to(&class.path().join(name));
    }
    let top = class.path().canonicalize().expect("it exists");
    let said = lab_over(&skeleton, &top, &["--json", "-", "--shard", "1/2"]);
    let paths = [format!("\"{}/a\"", top.display()), format!("{}/c/raft.go:", top.display())];
    said.expect(6, &[&paths[0], &paths[1], "undefined: typo", "2 solutions."]);
    assert!(!said.text.contains("raftcheck-class"), "{}", said.text);
}

#[test]
fn the_files_of_one_student_are_no_class() {
    let (skeleton, files) = skeleton_and_handed_in("raft/raft.go");
    let folder = files.with("notes/lab.txt", "").folder();
    lab_over(&skeleton, folder.path(), &[]).expect(0, &["3A elections not yet"]);
    lab(folder.path(), &[]).expect(2, &["needs --skeleton"]);
}

#[test]
fn a_solution_that_needs_the_locks_of_go_is_checked_with_them() {
    let text = Course::correct()
        .with_hook(
            "import (\"sync\"; \"example.com/lib\")\nfunc hook() { lib.Take(new(sync.Mutex)) }",
        )
        .with_library(
            "example.com/lib",
            "package lib\nimport \"sync\"\nfunc Take(*sync.Mutex) {}\n",
        )
        .is_checked("3A");
    assert!(text.contains("was checked with Go's own"), "{text}");
}

#[test]
fn a_copy_that_does_not_build_is_no_verdict() {
    // The copy leaves out what looks like the tester of 2025.
    Course::correct()
        .with("src/raft/server.go", "package raft\nfunc rfsrv() {}\n")
        .with_hook("func hook() { rfsrv() }")
        .gets_no_verdict("The solution builds, but raftcheck's instrumented copy does not");
}

#[test]
fn files_are_written_again_only_with_force() {
    let folder =
        Course::correct().edit(RAFT, "go rf.ticker()", "").with("old.html", "old").folder();
    lab(folder.path(), &["--html", "old.html"]).expect(2, &["already exists", "--force"]);
    lab(folder.path(), &["--force"]).expect(2, &["--html"]);
    lab(folder.path(), &["--html", "old.html", "--json", "-", "--force"])
        .expect(0, &["\"solutions\""]);
    let page = std::fs::read_to_string(folder.path().join("old.html")).expect("it is there");
    assert!(page.contains("not yet"), "{page}");
}

/// Returns the packages of the solutions in a folder of a course.
fn found(course: &Course, inner: &str) -> Vec<String> {
    let folder = course.folder();
    let found = raft_course::find(&folder.path().join(inner)).unwrap_or_default();
    found.iter().filter_map(|it| Some(it.package.file_name()?.to_str()?.to_owned())).collect()
}

#[test]
fn only_the_key_value_lab_is_taken_for_it_and_it_has_the_raft_of_its_year() {
    let service = |start| format!("package p\nfunc MakeClerk() {{}}\nfunc {start} {{}}\n");
    let course = Course::correct()
        .of_2025()
        .with(RAFT, "package raft\nfunc Make(ClientEnd) GetState(")
        .with("src/kvraft1/server.go", &service("StartKVServer(maxraftstate int)"))
        .with("src/kvraft1/rsm/rsm.go", "package rsm\n")
        .with("src/shardkv/server.go", &service("StartServer(maxraftstate int)"))
        .with("src/kvsrv1/server.go", &service("StartKVServer()"));
    let folders = ["src/kvraft1", "src/kvraft1/rsm", "src/shardkv", "src/kvsrv1"];
    assert_eq!(folders.map(|it| found(&course, it).concat()), ["raft1", "raft1", "", ""]);
}

#[test]
fn a_repository_of_tinykv_is_one_solution() {
    let course = Course::correct()
        .only("src/go.mod", "go.mod")
        .with("raft/rawnode.go", "package raft\nimport \"eraftpb\"\nfunc NewRawNode() {}\n")
        .with(
            "kv/raftstore/peer.go",
            "package raftstore\nimport \"eraftpb\"\nvar _ = raft.NewRawNode()\n",
        );
    assert_eq!([".", "raft"].map(|it| found(&course, it)), [["raft"], ["raft"]]);
}

#[test]
fn peers_of_another_type_are_named_as_the_obstacle() {
    Course::correct()
        .edit(RAFT, "[]*labrpc.ClientEnd", "[]Caller")
        .edit(RAFT, "const nobody", "type Caller interface{ Call(string, any, any) bool }\nvar _ Caller = &labrpc.ClientEnd{}\nconst nobody")
        .check(&["--stage", "3A"])
        .expect(6, &["Make takes its peers as []raft.Caller"]);
}
