//! The layered search within a check.

use std::sync::Arc;

use raft_checker::check::{Options, Verdict};
use raft_checker::config::Strategy;
use raft_checker::query::Kind;
use raft_checker::search::layered;
use raft_core::Paper;
use raft_view::properties::PropertySet;

use super::{ONE_THREAD, of_raft_core, search};
use crate::checks::{checked, tiny};
use crate::invariants::{config, with_query};

#[test]
fn the_result_does_not_depend_on_the_threads() {
    let asked = config("servers = 4\nbounds = { terms = 2, commands = 1, crashes = 1 }");
    let outcome = |threads| {
        search(
            &asked,
            Arc::new(Paper),
            PropertySet::default(),
            layered::Options { threads, ..ONE_THREAD },
        )
    };
    assert_eq!(outcome(1).alarm, None);
    assert_eq!(outcome(3), outcome(1));
}

#[test]
fn without_symmetry_reduction_it_raises_no_alarm_either() {
    let (asked, options) =
        (config("bounds = { terms = 2 }"), layered::Options { symmetry: false, ..ONE_THREAD });
    let outcome = search(&asked, Arc::new(Paper), PropertySet::default(), options);
    assert!(outcome.alarm.is_none() && outcome.cells > of_raft_core(&asked).cells, "{outcome:?}");
}

#[test]
fn it_proves_an_invariant_about_a_quorum_of_seven_servers() {
    let text = "forall server s: s leads and s commit > 0 implies quorum v of s: v at s commit = s at s commit";
    let asked =
        with_query("servers = 7\nbounds = { terms = 2, commands = 0 }", Kind::Invariant, text);
    let found = checked(&asked, &tiny(Strategy::Automatic));
    assert_eq!((found.summary.verdict, found.strategy), (Verdict::Holds, Strategy::Layered));
}

#[test]
fn an_invariant_sees_every_naming_of_a_servers_peers() {
    let leaders = "never exists server s, t, u: s leads in 1 and t leads in 2 and u != s";
    for matches in ["s match u > 0 and s match t = 0", "s match t > 0 and s match u = 0"] {
        let text = format!("{leaders} and {matches}");
        let asked = with_query("bounds = { terms = 2, commands = 0 }", Kind::Invariant, &text);
        assert!(of_raft_core(&asked).alarm.is_some(), "{text}");
    }
}

#[test]
fn a_false_alarm_with_seven_servers_is_incomplete_and_described() {
    let file = "servers = 7\nbounds = { terms = 1, commands = 0, crashes = 1 }";
    let found = checked(
        &with_query(file, Kind::Invariant, "not (n1 is down and n2 is down)"),
        &tiny(Strategy::Automatic),
    );
    assert_eq!(found.summary.verdict, Verdict::Incomplete);
    assert!(found.cells.unwrap().suspicion.unwrap().contains("n1 is down"));
}

#[test]
fn it_decides_scripts_and_queries_about_steps_reads_commands_and_leaders() {
    let small = "bounds = { terms = 2, commands = 0, reads = 1 }";
    let one_leader = "forall server s, t: s leads and t leads and s term = t term implies s = t";
    let grows = "forall server s: s is up and old s is up implies s commit >= old s commit";
    for asked in [
        config("servers = 2\ndisk = 'queued'\nbounds = { terms = 1, commands = 0 }"),
        config("servers = 2\nscript = ['n1 election timeout']\nbounds = { terms = 1 }"),
        with_query(small, Kind::Invariant, one_leader),
        with_query(small, Kind::Invariant, grows),
        with_query(small, Kind::Invariant, "never stale read served"),
        with_query("bounds = { terms = 2, commands = 2 }", Kind::Invariant, "not (n1 at 1 = b1)"),
    ] {
        let found = checked(&asked, &Options { max_exact_states: 0, ..tiny(Strategy::Layered) });
        let verdict = (found.summary.verdict, found.strategy);
        assert_eq!(verdict, (Verdict::Holds, Strategy::Layered), "{}", asked.to_toml());
    }
}

#[test]
fn what_sorting_can_hide_goes_to_the_exact_search() {
    let small = "servers = 2\nbounds = { terms = 1, commands = 0 }";
    for asked in [
        with_query(
            &format!("disk = 'queued'\n{small}"),
            Kind::Invariant,
            "old n1 disk term <= n1 disk term",
        ),
        with_query(
            small,
            Kind::Invariant,
            "old committed 1 = nothing or old committed 1 = committed 1",
        ),
    ] {
        let found = checked(&asked, &Options { max_exact_states: 0, ..tiny(Strategy::Layered) });
        assert_eq!(found.strategy, Strategy::Exact, "{:?}", asked.obstacle_to_layers());
    }
}

#[test]
fn a_whole_state_whose_commands_are_out_of_the_order_of_their_terms_raises_an_alarm() {
    let text = "never exists server s, t: s is L1 [-1 b1] and t is L2 [-2 a2]";
    let file = "bounds = { terms = 2, commands = 2 }";
    let asked = crate::invariants::with_query(file, raft_checker::query::Kind::Invariant, text);
    assert!(super::of_raft_core(&asked).alarm.is_some());
}

#[test]
fn two_commits_at_one_index_end_the_search_although_every_property_is_skipped() {
    use raft_checker::search::layered::{Alarm, Condition};
    let (asked, all) =
        (config("bounds = { terms = 2, commands = 0 }"), raft_view::properties::PropertySet::all());
    let outcome = super::search(
        &asked,
        Arc::new(crate::checks::mutant("commit-quorum")),
        all,
        super::ONE_THREAD,
    );
    assert_eq!(outcome.alarm.map(|it| it.0), Some(Alarm::Unsortable(Condition::DecidesOnce)));
}
