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
fn an_exit_leads_to_its_caller() {
    for (package, exit) in [("log", "log.Fatal("), ("os", "os.Exit(3); print(")] {
        let course = Course::with_mistake("expects-no-late-reply")
            .edit(RAFT, "{ panic(", &format!("{{\n\t{exit}"))
            .edit(RAFT, "\t\"slices\"", &format!("\t{package:?}\n\t\"slices\""));
        assert_eq!(look_at(&course, "3A", "Confirmed"), ["replicate"]);
    }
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

#[test]
fn a_wrong_comparison_of_logs_leads_to_the_function_that_makes_it() {
    let helper = "package raft\nfunc (rf *Raft) isUpToDate(index int) bool {\n\
        return index >= rf.last()\n}\n";
    let course = Course::correct()
        .edit(
            RAFT,
            "isFree && isUpToDate",
            "isFree && (isUpToDate || rf.isUpToDate(args.LastLogIndex))",
        )
        .with("src/raft/compare.go", helper);
    assert_eq!(look_at(&course, "3B", "return index >= rf.last()"), ["isUpToDate"]);
}

#[test]
fn a_restart_that_forgets_where_the_log_begins_is_marked() {
    let course = Course::correct().edit(RAFT, "s.Vote, s.Base, s.Log", "s.Vote, 0, s.Log");
    let said = course.check(&["--stage", "3D", "--time-limit", "5m"]);
    said.expect(1, &["restarts with base 0", "may be in persist", "Or in Make"]);
}

#[test]
fn a_log_that_does_not_fit_its_stored_snapshot_is_placed_by_its_commands() {
    // This field is taken for the term of the snapshot, and is wrong.
    let course = Course::with_mistake("forgets-its-snapshot-in-a-vote")
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; snapshotTerm int")
        .edit(
            RAFT,
            "rf.log, rf.base, rf.snapshot =",
            "rf.snapshotTerm = 77; rf.log, rf.base, rf.snapshot =",
        );
    assert_eq!(look_at(&course, "3D", "less up-to-date than its own"), ["RequestVote"]);
}

#[test]
fn a_commit_leads_to_the_match_index_that_a_new_leader_has_made_up() {
    // It is safe to commit an entry of an earlier term that all servers have.
    let course = Course::correct()
        .edit(
            RAFT,
            "rf.termAt(n) == rf.currentTerm",
            "(rf.termAt(n) == rf.currentTerm || matches[0] == n)",
        )
        .edit(RAFT, "make([]int, len(rf.peers))", "slices.Repeat([]int{rf.last()}, len(rf.peers))")
        .edit(RAFT, "max(prev, rf.matchIndex[peer]+1)", "max(prev, 1)")
        .edit(RAFT, "max(rf.matchIndex[peer], covered)", "covered");
    assert_eq!(look_at(&course, "3B", "slices.Repeat([]int{rf.last()}"), ["lead"]);
}

#[test]
fn a_deadlock_leads_to_the_holder_that_waits_to_receive() {
    let course =
        Course::correct().edit(RAFT, "\t\t\trf.campaign()", "rf.campaign(); rf.awaitVotes()").with(
            "src/raft/wait.go",
            "package raft\nfunc (rf *Raft) awaitVotes() {\n<-make(chan bool)\n}\n",
        );
    assert_eq!(look_at(&course, "3A", "Its holder waits in awaitVotes"), ["awaitVotes"]);
}

#[test]
fn a_hint_that_is_not_followed_leads_to_the_leader_alone() {
    let course = Course::with_mistake("never-goes-back")
        .edit(RAFT, "\tSuccess bool", "Success bool; ConflictIndex int")
        .edit(
            RAFT,
            "\tprev := args.PrevLogIndex",
            "prev := args.PrevLogIndex; reply.ConflictIndex = 1",
        );
    assert_eq!(look_at(&course, "3B", "rf.nextIndex[peer] = prev + 1"), ["replicate"]);
}

#[test]
fn without_known_names_a_lost_entry_leads_to_the_statement_that_drops_it() {
    let course =
        Course::with_mistake("truncates-without-a-conflict").edit(RAFT, "PrevLogIndex", "After");
    // This leader goes back below what was acknowledged, so that the mistake cannot end in a stall.
    let course = course.edit(RAFT, "max(prev, rf.matchIndex[peer]+1)", "max(prev, 1)").edit(
        RAFT,
        "rf.matchIndex[peer] + 1",
        "covered + 1",
    );
    let places = look_at(&course, "3B", "rf.log = append(rf.log[:index-rf.base]");
    assert_eq!(places.last().unwrap(), "AppendEntries");
}

#[test]
fn a_panic_of_a_new_leader_leads_to_the_election_that_keeps_its_next_index() {
    let course = Course::correct().edit(
        RAFT,
        "rf.nextIndex = slices.Repeat([]int{rf.last() + 1}, len(rf.peers))",
        "if rf.nextIndex == nil {\nrf.nextIndex = slices.Repeat([]int{rf.last() + 1}, len(rf.peers))\n}",
    );
    assert_eq!(look_at(&course, "3B", "no-panic")[0], "lead");
}

#[test]
fn a_commit_that_never_comes_leads_to_the_statement_that_usually_makes_it() {
    let course = Course::correct().edit(
        RAFT,
        "n > rf.commitIndex && rf.termAt(n)",
        "n > rf.commitIndex && n < rf.commitIndex+4 && rf.termAt(n)",
    );
    assert_eq!(look_at(&course, "3B", "from countReplicas"), ["commit"]);
}

#[test]
fn a_refusal_in_another_goroutine_leads_to_its_statement() {
    let decides = "package raft\nfunc (rf *Raft) decide(reply *VoteReply, done chan bool) {\ndefer close(done)\n\
        if rf.currentTerm > 1 && rf.last() > 0 {\nreply.VoteGranted = false\n}\n}\n";
    let waits = "reply.VoteGranted = true; done := make(chan bool); go rf.decide(reply, done)
        if <-done; !reply.VoteGranted { return }; *reply = VoteReply{Term: reply.Term}; isFree :=";
    let course =
        Course::correct().edit(RAFT, "isFree :=", waits).with("src/raft/decide.go", decides);
    assert_eq!(look_at(&course, "3B", "can-recover")[0], "decide");
}

#[test]
fn a_read_below_the_log_leads_to_the_snapshot_that_has_left_the_index_there() {
    let course = Course::correct().edit(RAFT, "\t\trf.commit(rf.base)", "").edit(
        RAFT,
        "max(rf.lastApplied+1, rf.base); rf.lastApplied > rf.base",
        "rf.lastApplied + 1; rf.lastApplied != rf.base",
    );
    assert!(look_at(&course, "3D", "no-panic").contains(&"compact".to_owned()));
}

#[test]
fn an_index_of_minus_one_for_no_entry_gets_no_mark() {
    let course = Course::correct()
        .edit(RAFT, "rf.me, rf.last(),", "rf.me, cmp.Or(rf.last(), -1),")
        .edit(RAFT, "args.LastLogIndex >=", "max(args.LastLogIndex, 0) >=")
        .edit(RAFT, "&AppendArgs{term, prev,", "&AppendArgs{term, cmp.Or(prev, -1),")
        .edit(
            RAFT,
            "args *AppendArgs, reply *Reply) {",
            "args *AppendArgs, reply *Reply) {\nargs.PrevLogIndex = max(args.PrevLogIndex, 0)",
        )
        .edit(RAFT, "\t\"math/rand\"", "\t\"cmp\"; \"math/rand\"")
        .edit(RAFT, "isFree && isUpToDate", "isFree && (isUpToDate || rf.currentTerm > 2)");
    assert_eq!(look_at(&course, "3B", "less up-to-date than its own"), ["RequestVote"]);
}

#[test]
fn an_index_that_comes_again_leads_to_the_sender_that_has_not_counted_it() {
    let sends = "if rf.role == leader && index == rf.lastApplied+1 {\n\
        rf.out <- ApplyMsg{CommandValid: true, CommandIndex: index, Command: rf.log[index-rf.base].Command}\n\
        rf.commitIndex = index\nreturn\n}\n";
    let course = Course::correct()
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; out chan ApplyMsg")
        .edit(RAFT, "me: me,", "me: me, out: applyCh,")
        .edit(RAFT, "commit(index int) {\n", &format!("commit(index int) {{\n{sends}"));
    assert!(look_at(&course, "3B", "applied-in-order").contains(&"commit".to_owned()));
}

#[test]
fn a_vote_that_is_a_pointer_is_lost_where_it_becomes_nil() {
    let course = Course::correct()
        .edit(RAFT, "role, currentTerm, votedFor int", "role, currentTerm int; votedFor *int")
        .edit(RAFT, " votedFor: nobody,", "")
        .edit(RAFT, "s.Term, s.Vote,", "s.Term, nil,")
        .edit(RAFT, "rf.votedFor, rf.base, rf.log})", "0, rf.base, rf.log})")
        .edit(RAFT, "term, nobody", "term, nil")
        .edit(RAFT, "+1, rf.me\n", "+1, &rf.me\n")
        .edit(RAFT, "== nobody || rf.votedFor", "== nil || *rf.votedFor")
        .edit(RAFT, "= args.CandidateId, true", "= &args.CandidateId, true")
        .edit(RAFT, "\trf.role = follower\n", "\trf.role = follower\n\trf.votedFor = nil\n");
    assert_eq!(look_at(&course, "3A", "but votedFor is -1"), ["follows"]);
}

#[test]
fn a_hint_outside_of_the_log_is_marked_where_it_is_given() {
    let course = Course::correct()
        .edit(RAFT, "\tSuccess bool", "Success bool; ConflictIndex int")
        .edit(
            RAFT,
            "\tprev := args.PrevLogIndex",
            "prev := args.PrevLogIndex; reply.ConflictIndex = prev + 9",
        )
        .edit(RAFT, "max(prev, rf.matchIndex[peer]+1)", "reply.ConflictIndex");
    assert_eq!(look_at(&course, "3B", "refuses with ConflictIndex"), ["AppendEntries"]);
}

#[test]
fn a_follower_that_acknowledges_rightly_is_not_blamed_for_a_stall() {
    let course = Course::correct().edit(RAFT, "matchIndex", "known").edit(
        RAFT,
        "n > rf.commitIndex && rf.termAt(n)",
        "n > rf.commitIndex && n < rf.commitIndex+4 && rf.termAt(n)",
    );
    assert_eq!(look_at(&course, "3B", "from countReplicas"), ["commit"]);
}

#[test]
fn entries_in_a_form_that_is_not_known_get_no_mark() {
    let packs = "package raft\nfunc pack(log []Entry) []byte { return encode(stored{Log: append([]Entry{{}}, log...)}) }\n";
    let course = Course::correct()
        .edit(RAFT, "\tEntries                                       []Entry", "Packed []byte")
        .edit(RAFT, "rf.commitIndex, entries}", "rf.commitIndex, pack(entries)}")
        .edit(RAFT, "args.Entries", "decode(args.Packed).Log[1:]")
        .edit(
            RAFT,
            "CommandIndex: rf.lastApplied,",
            "CommandIndex: rf.lastApplied + rf.lastApplied/3,",
        )
        .with("src/raft/pack.go", packs);
    assert_eq!(look_at(&course, "3B", "applied-in-order"), ["applier"]);
}

#[test]
fn votes_that_come_as_calls_of_their_own_get_no_mark() {
    let answers = r#"package raft
        type Answer struct{ Term, From int }
        func (rf *Raft) AskForVote(args *VoteArgs, _ *struct{}) {
            reply := new(VoteReply)
            if rf.RequestVote(args, reply); reply.VoteGranted {
                go rf.peers[args.CandidateId].Call("Raft.TakeVote", &Answer{reply.Term, rf.me}, &struct{}{})
            }
        }
        func (rf *Raft) TakeVote(args *Answer, _ *struct{}) {
            rf.mu.Lock()
            defer rf.mu.Unlock()
            if args.Term != rf.currentTerm || rf.role != candidate { return }
            if rf.got[args.From] = args.Term; rf.won() { rf.lead() }
        }
        func (rf *Raft) won() bool {
            n := 1
            for _, term := range rf.got { if term == rf.currentTerm { n++ } }
            return n > len(rf.peers)/2
        }"#;
    let course = Course::with_mistake("follower-forgets-its-vote")
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; got [5]int")
        .edit(RAFT, "\"Raft.RequestVote\", args, reply,", "\"Raft.AskForVote\", args, &struct{}{},")
        .with("src/raft/answers.go", answers);
    assert_eq!(look_at(&course, "3A", "election-safety"), ["follows"]);
}

#[test]
fn underscores_in_names_and_a_last_applied_that_is_unused_do_not_hide_a_commit_that_falls() {
    let course = Course::correct()
        .edit(
            RAFT,
            "rf.role = leader\n",
            "rf.role = leader\n\trf.commitIndex = 0\n\trf.lastApplied = 0\n",
        )
        .edit(RAFT, "commitIndex", "commit_index_")
        .edit(RAFT, "lastApplied", "sent")
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; lastApplied int");
    assert_eq!(look_at(&course, "3B", "'s commit index falls"), ["lead"]);
}

#[test]
fn a_candidate_that_never_waits_leads_to_its_new_term() {
    let course = Course::correct().edit(
        RAFT,
        "\t\t\tif rf.see(reply.Term) == args.Term && rf.role == candidate && reply",
        "if rf.see(reply.Term) == args.Term && rf.role == candidate && !reply.VoteGranted { rf.campaign() }\n\
        if rf.currentTerm == args.Term && rf.role == candidate && reply",
    );
    let course = course.edit(
        RAFT,
        "follower, term, nobody\n",
        "follower, term, nobody\nrf.timer.Reset(electionTimeout())\n",
    );
    // A stall counts only if it comes with every seed, so the candidate has to be the first to time out.
    let course = course.edit(RAFT, "())\n\targs, votes", "() / 4)\n\targs, votes");
    assert_eq!(look_at(&course, "3B", "without a timeout")[0], "campaign");
}

#[test]
fn a_commit_index_may_begin_at_minus_one_and_count_from_one() {
    let course = Course::with_mistake("truncates-without-a-conflict").edit(
        RAFT,
        "me: me,",
        "me: me, commitIndex: -1,",
    );
    assert_eq!(
        look_at(&course, "3B", "follower-keeps-what-agrees").last().unwrap(),
        "AppendEntries"
    );
}

#[test]
fn a_solution_that_never_applies_leads_to_make() {
    let course = Course::correct().edit(RAFT, "go rf.applier(applyCh)", "");
    assert_eq!(look_at(&course, "3B", "what Make does with applyCh"), ["what"]);
}

#[test]
fn a_candidate_that_asks_itself_for_its_vote_gets_no_mark() {
    let course = Course::correct()
        .edit(RAFT, "+1, rf.me\n", "+1, nobody\n")
        .edit(RAFT, "peer != rf.me &&", "(peer != rf.me || method == \"Raft.RequestVote\") &&")
        .edit(RAFT, "rf.termAt(rf.last())}, 1", "rf.termAt(rf.last())}, 0")
        .edit(RAFT, "\trf.role = leader\n", "\trf.role = leader\n\trf.votedFor = nobody\n");
    let said = course.check(&["--stage", "3A", "--time-limit", "5m"]);
    said.expect(1, &["Look at lead"]);
    assert!(!said.text.contains("(>)"), "{}", said.text);
}

#[test]
fn a_follower_that_asks_again_for_what_it_refuses_is_blamed_alone() {
    let course = Course::correct()
        .edit(RAFT, "\tSuccess bool", "Success bool; ConflictIndex int")
        .edit(
            RAFT,
            "\tprev := args.PrevLogIndex",
            "prev := args.PrevLogIndex; reply.ConflictIndex = max(rf.base, 1)",
        )
        .edit(
            RAFT,
            "|| prev > rf.last() ||",
            "|| prev > rf.last() || (0 < prev && prev < rf.base) ||",
        )
        .edit(RAFT, "max(prev, rf.matchIndex[peer]+1)", "reply.ConflictIndex");
    assert_eq!(look_at(&course, "3D", "can-recover"), ["AppendEntries"]);
}

#[test]
fn a_leader_that_never_sends_its_snapshot_is_blamed_alone() {
    let course = Course::correct().edit(RAFT, "\tSuccess bool", "Success bool; XLen int").edit(
        RAFT,
        "max(prev, rf.matchIndex[peer]+1)",
        "max(prev, rf.base+1)",
    );
    assert_eq!(look_at(&course, "3D", "can-recover"), ["replicate"]);
}

#[test]
fn an_old_snapshot_leads_to_the_handler_that_takes_it_and_not_to_the_applier() {
    let course = Course::with_mistake("installs-a-snapshot-that-was-overtaken").edit(
        RAFT,
        "lastApplied",
        "sent",
    );
    assert_eq!(look_at(&course, "3D", "snapshot-only-advances"), ["compact"]);
}

#[test]
fn a_vote_that_is_read_with_its_struct_and_then_overwritten_leads_to_that_statement_alone() {
    let reads = "package raft\ntype hardState struct{ votedFor int }\n\
        func (rf *Raft) readPersist(s stored) {\nrf.hard = hardState{s.Vote}\n}\n";
    let course = Course::correct()
        .edit(RAFT, "role, currentTerm, votedFor int", "role, currentTerm int; hard hardState")
        .edit(RAFT, " votedFor: nobody,", "")
        .edit(
            RAFT,
            "rf.currentTerm, rf.votedFor, rf.base, rf.log =",
            "rf.readPersist(s)\nrf.currentTerm, _, rf.base, rf.log =",
        )
        .edit(RAFT, "\tgo rf.ticker()", "rf.votedFor = nobody\ngo rf.ticker()")
        .edit(RAFT, "rf.votedFor", "rf.hard.votedFor")
        .with("src/raft/read.go", reads);
    assert_eq!(look_at(&course, "3C", "rf.hard.votedFor = nobody"), ["Make"]);
}

#[test]
#[ignore = "takes many runs"]
fn a_commit_index_that_falls_is_marked_and_not_the_handler_that_relies_on_it() {
    let course = Course::correct()
        .edit(RAFT, "max(rf.commitIndex, index)", "max(rf.base, index)")
        .edit(RAFT, "\t\trf.commit(rf.base)", "rf.lastApplied = rf.base - 1\nrf.commit(rf.base)");
    assert_eq!(look_at(&course, "3D", "'s commit index falls"), ["commit"]);
}

#[test]
fn a_return_without_an_unlock_leads_to_its_function_and_not_to_another_caller_of_it() {
    let leaks = "package raft\nfunc (rf *Raft) round(leaks bool) {\nrf.mu.Lock()\nif leaks { return }\n\
        rf.mu.Unlock()\nrf.pause()\n}\nfunc (rf *Raft) pause() {\n<-make(chan bool)\n}\n";
    let course = Course::correct()
        .edit(RAFT, "\trf.role = leader\n", "\trf.role = leader\ngo rf.round(true)\n")
        .edit(RAFT, "\tgo rf.ticker()", "go rf.round(false)\ngo rf.ticker()")
        .with("src/raft/round.go", leaks);
    assert_eq!(look_at(&course, "3A", "That function has returned"), ["round"]);
}

#[test]
fn an_exchange_that_shows_no_wrong_end_gets_no_look_at() {
    let course = Course::with_mistake("never-goes-back").edit(
        RAFT,
        "\tSuccess bool",
        "Success bool; Why int",
    );
    assert_eq!(look_at(&course, "3B", "Or in replicate"), [""; 0]);
}

#[test]
fn a_cond_install_snapshot_that_only_agrees_is_not_blamed() {
    let agrees = "package raft\nfunc (rf *Raft) CondInstallSnapshot(int, int, []byte) bool { return true }\n";
    let sends = "if args.LastIncludedIndex < rf.lastApplied { go func() {\n\
        rf.out <- ApplyMsg{SnapshotValid: true, Snapshot: args.Data, SnapshotIndex: args.LastIncludedIndex}\n\
        }() }\nif reply.Success = rf.follows";
    let course = Course::correct()
        .edit(RAFT, "\ttimer     *time.Timer", "timer *time.Timer; out chan ApplyMsg")
        .edit(RAFT, "me: me,", "me: me, out: applyCh,")
        .edit(RAFT, "if reply.Success = rf.follows", sends)
        .with("src/raft/agrees.go", agrees);
    assert_eq!(look_at(&course, "3D", "snapshot-only-advances"), ["InstallSnapshot"]);
}

#[test]
fn a_function_that_only_takes_the_lock_is_not_blamed_for_a_deadlock() {
    let course = Course::with_mistake("applies-with-its-lock")
        .edit(RAFT, "rf.mu.Lock()", "rf.lock()")
        .with("src/raft/lock.go", "package raft\nfunc (rf *Raft) lock() { rf.mu.Lock() }\n");
    assert_eq!(look_at(&course, "3D", "The lock was taken in lock"), ["applier"]);
}

#[test]
fn a_hint_that_asks_for_the_refused_request_leads_to_the_follower() {
    let course = Course::correct()
        .edit(RAFT, "\tSuccess bool", "Success bool; ConflictIndex int")
        .edit(
            RAFT,
            "\tprev := args.PrevLogIndex",
            "prev := args.PrevLogIndex; reply.ConflictIndex = prev + 1",
        )
        .edit(RAFT, "max(prev, rf.matchIndex[peer]+1)", "reply.ConflictIndex");
    assert_eq!(look_at(&course, "3B", "can-recover"), ["AppendEntries"]);
}

#[test]
fn a_vote_that_is_kept_into_a_new_term_leads_to_the_voter() {
    let course = Course::correct().edit(
        RAFT,
        "reply.Term = rf.see(args.Term)\n",
        "kept := rf.votedFor\nreply.Term = rf.see(args.Term)\nrf.votedFor = kept\n",
    );
    assert_eq!(look_at(&course, "3A", "can-recover"), ["RequestVote"]);
}
