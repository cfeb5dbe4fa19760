//! Runs by hand.

use raft_driver::{Role, View};
use raft_hunt::{Error, Script, replay};

use crate::subjects::{Host, hunt, mutant, names, raft_core, steps, until_first};

const ALL_KINDS: &str = "\
servers 4
founders 3
n1 election timeout
n2 <- n1 vote? t1 log start
n1 <- n2 ack 1 t1 (no. 2)
n1 CRASH and restart, keeps 1 of that step's writes
n1 call to n3 fails: vote? t1
n1 connection to n2 breaks
n1 heartbeat
n1 <- client: a
n1 <- client: read 2
n1 <- operator: members 1,2+3
n1 hands over to n2
n1 ends the transfer
n1 takes a snapshot
n1 check quorum
n2 leader silent
n2 CRASH and restart
n2 holds: write
n2 ERROR in its next step: write log
n2 finishes: write log 3..4
n2 releases its jobs
n4 waits 150 ms
";

/// n1 leads, and n2 has its no-op entry.
const LEADS: &str = "n1 election timeout\nn2 <- n1 vote?\nn1 <- n2 vote\nn2 <- n1 append\n";

#[test]
fn every_kind_of_step_is_written_as_it_is_read() {
    assert_eq!(Script::parse(ALL_KINDS).unwrap().to_string(), ALL_KINDS);
}

#[test]
fn an_error_without_its_step_a_wrong_time_and_too_many_founders_are_refused() {
    let error = "n1 ERROR in its next step: write";
    for (text, line) in [
        (error.to_owned(), 1),
        (format!("{error}\nn2 heartbeat"), 2),
        (format!("{error}\n{error}\nn1 heartbeat"), 2),
        ("n1 waits 0 ms".to_owned(), 1),
        ("n1 waits 3 s".to_owned(), 1),
        ("servers 3\nfounders 4".to_owned(), 2),
    ] {
        assert_eq!(Script::parse(&text).unwrap_err().line, line, "{text}");
    }
}

#[test]
fn a_line_about_a_lost_message_adds_no_step() {
    let script = Script::parse(&format!("{LEADS}lost n1->n3 vote? t1 log start\n")).unwrap();
    assert_eq!(script.to_string(), Script::parse(LEADS).unwrap().to_string());
}

#[test]
fn a_replay_says_when_a_view_hides_what_a_step_has_done() {
    let mut host = Host::plain();
    host.view = |_, view| {
        if view.term == 9 {
            *view = View { role: Role::Stopped, ..View::default() };
        }
    };
    let is_cut_short = |timeouts| {
        let script = Script::parse(&"n1 election timeout\n".repeat(timeouts)).unwrap();
        replay(&host, &script).unwrap().is_cut_short
    };
    assert_eq!([8, 10].map(is_cut_short), [false, true]);
}

#[test]
fn a_line_that_is_no_step_is_named() {
    for (text, reason) in [
        ("n1 heartbeat\nn1 dances", "line 2: \"dances\" is not an action"),
        ("# a\n\nelection timeout", "line 3: a step must begin with its server"),
        ("n6 heartbeat", "line 1: \"6\" is not a number from 1 to 5"),
        ("servers 2\nn1 <- n3 vote", "line 2: the cluster has only 2 servers"),
        ("n1 <- client: read 1\nn2 <- client: read 1", "line 2: each read needs"),
        ("n1 e", "line 1: \"e\" is not an action"),
        ("n1 restart", "line 1: \"restart\" is not an action. A server's actions are `election"),
        ("repeated n1->n2 vote?", "line 1: \"repeated n1->n2 vote?\" is not an action"),
        ("n1 <- client: read", "line 1: a read needs a number"),
        ("servers 3\nservers 4", "line 2: this conflicts with `servers 3`"),
        ("# nothing yet", "line 1: the script has no steps"),
    ] {
        let error = Script::parse(text).unwrap_err().to_string();
        assert!(error.starts_with(reason), "{error}");
    }
    assert!(Script::parse(&"n1 heartbeat\n".repeat(2001)).is_err());
}

#[test]
fn the_table_of_a_run_is_a_script_of_that_run() {
    let raft = raft_core("replication-3");
    let run = replay(&raft, &Script::parse(LEADS).unwrap()).unwrap().run;
    let narrow = run.show(raft_driver::Style { width: 70, colours: false });
    let again = replay(&raft, &Script::parse(&narrow).unwrap()).unwrap();
    assert_eq!(again.run.to_string(), run.to_string());
    assert!(again.findings.is_empty() && run.steps.len() == 4);
}

#[test]
fn blanks_capitals_and_comments_make_no_difference() {
    let typed = ALL_KINDS.replace('\n', "  # why\n").replace("servers", "Servers");
    for typed in [typed.replace(' ', "\t"), typed.replace(' ', "  "), typed.replace("\nn", "\n N")]
    {
        assert_eq!(Script::parse(&typed).unwrap().to_string(), ALL_KINDS);
    }
}

#[test]
fn a_number_sign_within_a_message_is_no_comment() {
    let text = "servers 3\nn2 <- n1 probe #3 (no. 2)\n";
    assert_eq!(Script::parse(text).unwrap().to_string(), text);
}

const TABLE: &str = "  step  action              | n1          | n2
     1  n1 election timeout | C1 [] c0    |
>    2  n2 <- n1 vote? t1 | |             | F1 v1 [] c0
          2 log start       |             |
X    3  n2 CRASH and        |             | F1 []
          restart, keeps 1  |             |   c0
                            |             |   a0
";

#[test]
fn a_wrapped_row_is_read_whole_and_so_are_the_steps_around_its_table() {
    let rows =
        "n1 election timeout\nn2 <- n1 vote? t1 | 2 log start\nn2 CRASH and restart, keeps 1\n";
    for gap in ["", "\n"] {
        let around = |it| Script::parse(&format!("n3 heartbeat\n{gap}{it}{gap}n2 heartbeat\n"));
        assert_eq!(around(TABLE).unwrap(), around(rows).unwrap());
    }
}

#[test]
fn a_line_beside_a_table_that_is_no_step_is_refused() {
    for (line, gap) in
        itertools::iproduct!(["n2 dances.", "2 <- n1 vote.", "heartbeat", "oops"], ["", "\n"])
    {
        let error = Script::parse(&format!("{TABLE}{gap}{line}\n")).unwrap_err();
        assert_eq!(error.line, 8 + gap.len(), "{error}");
    }
    let error = Script::parse(&TABLE.replace('\n', "\nE ")).unwrap_err().to_string();
    assert!(error.starts_with("line 2") && error.contains("\"E 1 n1 election timeout"), "{error}");
}

#[test]
fn a_finding_is_a_script_of_its_run_at_any_width() {
    let raft = mutant("EL-04");
    let finding = hunt(&raft, &until_first()).findings.remove(0);
    for width in [40, 60, 80, 100] {
        let shown = finding.show(raft_driver::Style { width, colours: false });
        let script = Script::parse(&format!("{}\n\n{shown}", finding.headline())).unwrap();
        assert_eq!(replay(&raft, &script).unwrap().findings[0].script, finding.script, "{shown}");
    }
}

#[test]
fn a_message_that_was_not_sent_is_refused_with_those_that_were() {
    let script = Script::parse("n1 election timeout\nn2 <- n1 append").unwrap();
    let Err(Error::NotPossible { step, reason, .. }) = replay(&raft_core("replication-3"), &script)
    else {
        panic!("the step is taken");
    };
    assert_eq!((step, &*reason), (2, "from n1, n2 can receive `vote? t1 log start`"));
}

#[test]
fn a_hunt_can_begin_at_the_end_of_a_script() {
    let mut options = steps(1_000);
    options.from = Some(Script::parse(&format!("servers 3\n{LEADS}")).unwrap());
    let report = hunt(&mutant("EL-04"), &options);
    assert_eq!(
        (names(&report), report.reach.servers),
        (vec!["vote-needs-up-to-date-log".to_owned()], 3)
    );
}

#[test]
fn a_hunt_from_a_known_finding_is_vacuous() {
    let mut options = steps(100);
    options.from = Some(hunt(&mutant("EL-04"), &until_first()).findings.remove(0).script);
    options.known = vec!["vote-needs-up-to-date-log".to_owned()];
    assert!(hunt(&mutant("EL-04"), &options).to_string().contains("VACUOUS"));
}
