//! Tests of the safety oracle, written in the notation of the report tables. Only the last step of a case may fail a check.

use raft_driver::{Entry, Follower, Position, Role};

use super::*;

/// Parses a view like `L2 v1 {1@1} [a1 {1,2}2] c1 n2=2`. `n2=2` is a match index; `{1,2!}2` takes effect only when applied.
fn view(id: u64, text: &str) -> View {
    let number = |text: &str| text.parse::<u64>().unwrap();
    let ids =
        |text: &str| text.split(',').filter(|it| !it.is_empty()).map(number).collect::<Vec<_>>();
    let ((head, rest), mut view) = (text.split_once('[').unwrap(), View::default());
    let (entries, tail) = rest.split_once(']').unwrap();
    for word in head.split_whitespace().chain(tail.split_whitespace()) {
        match word.split_at(1) {
            ("F", term) => view.term = number(term),
            ("C", term) => {
                (view.role, view.term, view.voted_for) = (Role::Candidate, number(term), Some(id));
            }
            ("L", term) => {
                (view.role, view.term, view.voted_for) = (Role::Leader, number(term), Some(id));
            }
            ("S", term) => (view.role, view.term) = (Role::Stopped, number(term)),
            ("v", candidate) => view.voted_for = Some(number(candidate)),
            ("c", index) => (view.commit, view.applied) = (number(index), number(index)),
            ("s", voters) => view.set_snapshot_voters(&ids(voters), &[]),
            ("{", position) => {
                let (index, term) = position.trim_end_matches('}').split_once('@').unwrap();
                view.snapshot = Position { index: number(index), term: number(term) };
            }
            (_, known) => {
                let (follower, index) = known.split_once('=').unwrap();
                let match_index = number(index);
                view.followers.insert(
                    number(follower),
                    Follower { match_index, next_index: match_index + 1 },
                );
            }
        }
    }
    let entry = |word: &str| match word[1..].split_once('}') {
        Some((members, term)) => {
            let (old, new) = members
                .trim_end_matches('!')
                .split_once('>')
                .unwrap_or(("", members.trim_end_matches('!')));
            let when_applied = members.ends_with('!');
            Entry {
                voters: Some(ids(new)),
                old_voters: ids(old),
                when_applied,
                ..Entry::blank(number(term))
            }
        }
        None => Entry::blank(number(&word[1..])),
    };
    view.log = entries.split_whitespace().map(entry).collect();
    view
}

/// Checks three servers' steps, such as `n2 F1 v1 [] c0`, and returns the last step's violations. Optional prefixes:
/// `restarts`, `fails` (I/O error), `torn` (crash), `mutely-torn` (silent crash), `hears` (from n2), `grants` (a vote).
fn broken(steps: &str) -> Vec<String> {
    let (mut ghost, mut names) = (open(&[(); 3].map(|()| Arc::default()), 3), Vec::new());
    for line in steps.split(';').map(str::trim) {
        assert_eq!(names, [""; 0], "before {line}");
        let (how, step) =
            line.split_once('n').filter(|it| it.0.is_empty()).or(line.split_once(" n")).unwrap();
        let (server, step) = step.split_once(' ').unwrap();
        let (server, output) = (server.parse().unwrap(), &Output::default());
        let view = &view(server, step);
        let candidate = view.voted_for.filter(|_| how == "grants");
        let vote = candidate.map(|id| (NodeId(id), last(log(&ghost.servers[place(id)]))));
        let shown = Observation {
            server,
            view,
            output,
            host: &raft_driver::HostOutput::default(),
            fails: how == "fails",
            restarts: how == "restarts",
            is_torn: how.ends_with("torn"),
            is_mute: how == "mutely-torn",
            sender: (how == "hears").then_some(2),
            is_in_order: true,
            vote,
        };
        names = judge(&mut ghost, &shown).breaches.iter().map(Breach::name).collect();
    }
    names
}

/// n1 leads term 1, and n2 has its no-op entry.
const LEADS: &str = "n1 C1 []; grants n2 F1 v1 []; n1 L1 [-1]; n2 F1 v1 [-1]";

/// Like `LEADS`, but the entry is also committed.
const COMMITS: &str = "n1 C1 []; grants n2 F1 v1 []; n1 L1 [-1]; n2 F1 v1 [-1]; n1 L1 [-1] c1 n2=1";

/// n2 leads term 2, and holds an entry from term 1 that it never replicated.
const SUCCEEDS: &str =
    "n2 C1 []; grants n1 F1 v2 []; n2 L1 [-1]; n2 C2 [-1]; grants n3 F2 v2 []; n2 L2 [-1]";

#[track_caller]
fn assert_breaks(beginning: &str, steps: &str, names: &[&str]) {
    assert_eq!(broken(&format!("{beginning}; {steps}")), names);
}

#[test]
fn a_removed_leader_may_commit_and_step_down_in_one_step() {
    let removal = "n1 L1 [-1 {2,3}1] c1; n2 F1 v1 [-1 {2,3}1]; n3 F1 [-1 {2,3}1]";
    assert_breaks(COMMITS, &format!("{removal}; n1 F1 v1 [-1 {{2,3}}1] c2"), &[]);
}

#[test]
fn a_removed_leader_may_commit_by_its_former_members_and_stop() {
    let log = "[-1 {2,3!}1 -1]";
    let sent = format!("n1 L1 {log} c1; n2 F1 v1 {log} c2");
    assert_breaks(COMMITS, &format!("{sent}; n2 F1 v1 {log} c3"), &["follower-learns-commit"]);
    assert_breaks(COMMITS, &format!("{sent}; torn n1 S1 v1 {log}; n2 F1 v1 {log} c3"), &[]);
}

#[test]
fn a_leader_may_append_and_leave_its_term_in_one_step() {
    assert_breaks(COMMITS, "n1 F2 [-1 -1] c1", &[]);
    assert_breaks(COMMITS, "n2 F2 [-1 -1]", &["follower-keeps-what-agrees: takes"]);
}

#[test]
fn an_error_may_undo_an_entry_that_nobody_has_counted() {
    let taken = "n1 L1 [-1 -1] c1; n2 F1 v1 [-1 -1]";
    assert_breaks(COMMITS, &format!("{taken}; fails n2 F1 v1 [-1]"), &[]);
    assert_breaks(
        COMMITS,
        &format!("{taken}; n2 F1 v1 [-1]"),
        &["follower-keeps-what-agrees: drops"],
    );
    let counted = format!("{taken}; n1 L1 [-1 -1] c2; fails n2 F1 v1 [-1]");
    assert_breaks(COMMITS, &counted, &["promise-waits-for-disk: entries"]);
}

#[test]
fn a_server_that_acknowledges_and_stops_in_one_step_still_has_the_entry() {
    let log = "[-1 -1]";
    let steps = format!(
        "n1 L1 {log} c1; torn n2 S1 v1 {log}; n1 L1 {log} c2; n3 F1 {log}; restarts n3 F1 [-1]"
    );
    assert_breaks(COMMITS, &steps, &[]);
}

#[test]
fn a_leader_may_commit_by_a_change_that_it_then_loses() {
    let two = "[-1 {1,2}1]";
    let pair = format!("n1 L1 {two} c1; n2 F1 v1 {two}; n1 L1 {two} c2");
    let alone = "n1 L1 [-1 {1,2}1 -1] c2; n2 F1 v1 [-1 {1,2}1 -1]; n1 L1 [-1 {1,2}1 -1 {2}1] c3";
    assert_breaks(COMMITS, &format!("{pair}; {alone}; restarts n1 F1 v1 {two}"), &[]);
}

#[test]
fn a_term_is_still_free_if_its_winner_stopped_before_it_stored_or_told_anything() {
    let lost = "n1 C1 []; grants n3 F1 v1 []; mutely-torn n1 L1 [-1]; restarts n1 F0 []";
    let again = "n2 C1 []; grants n1 F1 v2 []; n2 L1 [-1]; n2 L1 [-1 -1]";
    assert_eq!(broken(&format!("{lost}; {again}")), [""; 0]);
}

#[test]
fn a_leader_that_stops_commits_nothing_that_no_majority_has() {
    let steps = "n1 L1 [-1 -1] c1; torn n1 S1 v1 [-1 -1]; restarts n1 F1 v1 [-1 -1] c2";
    assert_breaks(COMMITS, steps, &["follower-learns-commit"]);
}

#[test]
fn a_term_is_still_free_if_its_only_voter_crashed_before_it_stored_its_vote() {
    let log = "-1 {1,2}1 {1}1";
    let alone = format!(
        "n1 L1 [-1 {{1,2}}1] c1; n2 F1 v1 [-1 {{1,2}}1]; n1 L1 [-1 {{1,2}}1] c2; n1 L1 [{log}] c3; n2 F1 v1 [{log}]"
    );
    let torn =
        format!("restarts n1 F1 v1 [{log}]; torn n1 L2 [{log} -2] c4; restarts n1 F2 [{log}]");
    let other = format!("n2 C2 [{log}]; grants n1 F2 v2 [{log}]; n2 L2 [{log} -2 -2]");
    assert_breaks(COMMITS, &format!("{alone}; {torn}; {other}"), &[]);
}

#[test]
fn a_follower_may_acknowledge_entries_and_campaign_in_one_step() {
    let elected = "n1 C1 []; grants n2 F1 v1 []; n1 L1 [-1]";
    assert_breaks(elected, "n2 C2 [-1]; n1 L1 [-1] c1 n2=1", &[]);
}

#[test]
fn a_server_that_campaigns_without_the_entries_has_acknowledged_none() {
    let elected = "n1 C1 []; grants n2 F1 v1 []; n1 L1 [-1]";
    assert_breaks(elected, "n2 C2 []; n1 L1 [-1] c0 n2=1", &["acknowledgement-is-true"]);
}

#[test]
fn a_voter_may_report_its_log_before_the_election_is_won() {
    assert_breaks(LEADS, "n1 C2 [-1]; grants n2 F2 v1 [-1]; n1 L2 [-1 -2] n2=1", &[]);
}

#[test]
fn a_removed_leader_does_not_count_itself() {
    let steps = "n1 L1 [-1 {2,3}1] c1; n2 F1 v1 [-1 {2,3}1]; n1 F1 v1 [-1 {2,3}1] c2";
    assert_breaks(COMMITS, steps, &["majority-commits"]);
}

#[test]
fn a_snapshot_stands_for_what_was_committed_and_does_not_agree_with_everything() {
    // n1 has a stale entry from term 1, and drops it when it installs the snapshot from term 2.
    let stale = "n1 C1 []; grants n2 F1 v1 []; n1 L1 [-1]; n2 C2 []; grants n3 F2 v2 []; n2 L2 [-2]; n3 F2 v2 [-2]";
    assert_breaks(stale, "n2 L2 {1@2} [] c1; n1 F2 {1@2} [] c1", &[]);
}

#[test]
fn only_the_leader_of_a_term_may_have_a_snapshot_of_entries_that_no_view_has_shown() {
    assert_breaks(COMMITS, "n1 L1 {2@1} [] c2", &[]);
    assert_breaks(COMMITS, "n3 F1 {2@1} [] c2", &["snapshot-is-committed"]);
}

#[test]
fn a_leader_may_commit_and_say_so_and_crash_within_one_step() {
    assert_breaks(LEADS, "torn n1 L1 [-1] c1; restarts n1 F1 v1 [-1]; n2 F1 v1 [-1] c1", &[]);
}

#[test]
fn a_commit_that_a_crash_undoes_decides_nothing() {
    let alone = "n1 L1 [-1 {1,2}1] c1; n2 F1 v1 [-1 {1,2}1]; n1 L1 [-1 {1,2}1 {1}1] c3";
    let lost = "torn n1 L1 [-1 {1,2}1 {1}1 -1] c4; restarts n1 F1 v1 [-1 {1,2}1 {1}1]";
    assert_breaks(COMMITS, &format!("{alone}; {lost}; n1 L2 [-1 {{1,2}}1 {{1}}1 -2] c4"), &[]);
}

#[test]
fn members_that_count_when_applied_may_change_before_a_commit_in_the_own_term() {
    assert_breaks(LEADS, "n1 L1 [-1 {1,2!}1]", &[]);
}

#[test]
fn members_that_count_at_once_may_not() {
    assert_breaks(LEADS, "n1 L1 [-1 {1,2}1]", &["change-after-commit: own term"]);
}

#[test]
fn members_that_count_when_applied_change_one_at_a_time() {
    assert_breaks(LEADS, "n1 L1 [-1 {1,2!}1]; n1 L1 [-1 {1,2!}1 {1!}1]", &["change-after-apply"]);
}

#[test]
fn a_candidate_that_is_two_changes_behind_must_not_win() {
    let changes = "n1 L1 [-1 {1,2!}1] c1; n2 F1 v1 [-1 {1,2!}1]; n1 L1 [-1 {1,2!}1 {1!}1] c2";
    let steps = "n2 F1 v1 [-1 {1,2!}1 {1!}1]; n2 C2 [-1 {1,2!}1 {1!}1]; grants n3 F2 v2 []; n2 L2 [-1 {1,2!}1 {1!}1]";
    assert_breaks(COMMITS, &format!("{changes}; {steps}"), &["candidate-knows-its-members"]);
}

#[test]
fn a_change_whose_majorities_need_not_meet_needs_a_joint_configuration() {
    assert_breaks(COMMITS, "n1 L1 [-1 {1}1] c1", &["change-after-commit: majorities"]);
    assert_breaks(COMMITS, "n1 L1 [-1 {1,2,3>1}1] c1", &[]);
}

#[test]
fn a_joint_configuration_is_left_only_after_its_commit() {
    assert_breaks(
        COMMITS,
        "n1 L1 [-1 {1,2,3>1}1] c1; n1 L1 [-1 {1,2,3>1}1 {1}1] c1",
        &["change-after-commit: pending"],
    );
}

#[test]
fn a_joint_configuration_may_be_left_early_for_one_with_the_same_majorities() {
    assert_breaks(COMMITS, "n1 L1 [-1 {1,2,3>1,2}1] c1; n1 L1 [-1 {1,2,3>1,2}1 {1,2}1] c1", &[]);
}

#[test]
fn a_snapshot_stores_the_members_of_its_entries() {
    assert_breaks(COMMITS, "n1 L1 {1@1} [{1,2}1] c1 s1,2,3", &[]);
    assert_breaks(COMMITS, "n1 L1 {1@1} [{1,2}1] c1 s1,2", &["snapshot-has-its-members"]);
}

#[test]
fn a_second_vote_in_a_term_is_a_breach_even_after_a_restart() {
    let steps = "n3 C1 []; restarts n2 F1 []; grants n2 F1 v3 []";
    assert_breaks("n1 C1 []; grants n2 F1 v1 []", steps, &["one-vote-per-term"]);
}

#[test]
fn a_candidate_that_has_given_up_may_vote_for_another() {
    assert_breaks("n1 C1 []; n2 C1 []", "restarts n2 F1 []; grants n2 F1 v1 []", &[]);
}

#[test]
fn a_crash_may_undo_a_term_without_a_vote_and_no_other() {
    assert_breaks("n1 C1 []; n2 F1 []", "restarts n2 F0 []", &[]);
    assert_breaks(
        "n1 C1 []; grants n2 F1 v1 []",
        "restarts n2 F0 []",
        &["promise-waits-for-disk: vote"],
    );
}

#[test]
fn a_vote_for_an_older_log_is_a_breach() {
    assert_breaks(LEADS, "n3 C2 []; grants n2 F2 v3 [-1]", &["vote-needs-up-to-date-log"]);
}

#[test]
fn a_vote_that_a_view_gets_without_a_request_is_judged_only_when_it_counts() {
    assert_breaks(LEADS, "n3 C2 []; n2 F2 v3 [-1]", &[]);
    assert_breaks(LEADS, "n3 C2 []; n2 F2 v3 [-1]; n3 L2 []", &["vote-needs-up-to-date-log"]);
}

#[test]
fn a_leader_without_the_votes_of_its_term_is_a_breach() {
    assert_breaks("n1 C1 []; grants n2 F1 v1 []", "n1 C2 []; n1 L2 []", &["majority-elects"]);
}

#[test]
fn an_entry_of_an_older_term_is_committed_by_counting_only_if_every_voter_has_it() {
    assert_breaks(SUCCEEDS, "n3 F2 v2 [-1]; n2 L2 [-1] c1", &["commit-in-own-term"]);
    assert_breaks(SUCCEEDS, "n3 F2 v2 [-1]; n1 F2 [-1]; n2 L2 [-1] c1", &[]);
}

#[test]
fn a_follower_may_know_of_a_commit_before_its_leader() {
    assert_breaks(LEADS, "n2 F1 v1 [-1] c1", &[]);
}

#[test]
fn a_follower_that_commits_what_no_majority_has_is_a_breach() {
    assert_breaks(SUCCEEDS, "n3 F2 v2 [-1] c1", &["follower-learns-commit"]);
}

#[test]
fn a_match_index_that_the_follower_has_not_reached_is_a_breach() {
    assert_breaks(LEADS, "n1 L1 [-1] n3=1", &["acknowledgement-is-true"]);
}

#[test]
fn an_acknowledged_entry_that_a_crash_loses_is_a_breach() {
    assert_breaks(COMMITS, "restarts n2 F1 v1 []", &["promise-waits-for-disk: entries"]);
    assert_breaks(LEADS, "restarts n2 F1 v1 []", &[]);
}

#[test]
fn a_follower_keeps_what_its_leader_has_too() {
    assert_breaks(LEADS, "n2 F1 v1 []", &["follower-keeps-what-agrees: drops"]);
}

#[test]
fn a_leader_that_steps_down_may_drop_only_its_own_entries() {
    assert_breaks(LEADS, "n1 F2 []", &[]);
    assert_breaks(SUCCEEDS, "n2 F3 []", &["follower-keeps-what-agrees: drops"]);
}

#[test]
fn an_entry_that_no_leader_has_had_is_a_breach() {
    assert_breaks(LEADS, "n2 F1 v1 [-1 -1]", &["follower-keeps-what-agrees: takes"]);
}

#[test]
fn a_match_index_may_be_forgotten_but_not_lowered() {
    let two = "n1 L1 [-1 -1] c1; n2 F1 v1 [-1 -1]; n1 L1 [-1 -1] c2 n2=2";
    assert_breaks(COMMITS, &format!("{two}; n1 L1 [-1 -1] c2 n2=0"), &[]);
    assert_breaks(COMMITS, "hears n1 L1 [-1] c1 n2=0", &["monotonic: match index"]);
    assert_breaks(COMMITS, &format!("{two}; n1 L1 [-1 -1] c2 n2=1"), &["monotonic: match index"]);
}
