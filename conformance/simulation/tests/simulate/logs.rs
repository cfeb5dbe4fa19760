//! Steps that no correct server takes, made by hand: the checks of logs notice them.

use raft_core::{
    Config, Effect, Entry, Index, Input, LeaderStability, Limits, Log, LogWrite, Mark, Node,
    NodeId, Paper, Payload, Snapshot, Term, Write, step,
};
use raft_node_core::decisions::node_stepper::Observe as _;
use raft_simulation::cluster::checks::Checks;

fn entries(list: &[(u64, &str)]) -> Vec<Entry> {
    let entry = |(term, command): &(u64, &str)| Entry {
        term: Term(*term),
        payload: Payload::Command((*command).into()),
    };
    list.iter().map(entry).collect()
}

fn follower(id: u64, log: &[(u64, &str)]) -> Node {
    let (id, stability) = (NodeId(id), LeaderStability::off());
    let config = Config::new(id, [id].into(), Limits::default(), stability);
    Node { log: Log::new(Snapshot::none(), entries(log)), ..Node::boot(&Paper, config).unwrap() }
}

/// Returns a leader of term 1 with three entries, and checks that have seen it.
fn leader() -> (Node, Checks) {
    let (mut node, mut checks) = (follower(1, &[]), Checks::default());
    checks.started(&node);
    step(&Paper, &mut node, Input::ElectionTimeout, &mut Vec::new());
    let mark = node.disk.issued;
    step(&Paper, &mut node, Input::Durable { mark }, &mut Vec::new());
    assert!(node.is_leader());
    write(&mut checks, &mut node, 1, &[(1, "a"), (1, "b"), (1, "c")]);
    assert_eq!(broken(&checks), None);
    (node, checks)
}

/// Takes a step that replaces the log from `first` on.
fn write(checks: &mut Checks, node: &mut Node, first: u64, list: &[(u64, &str)]) {
    node.log.truncate_from(Index(first));
    node.log.append(entries(list));
    let log = Some(LogWrite::Append { first: Index(first), entries: entries(list) });
    let persist = Effect::Persist { mark: Mark(9), write: Write { vote: None, log } };
    checks.step(&Input::Heartbeat, &[persist], node);
}

fn broken(checks: &Checks) -> Option<&'static str> {
    checks.broken.as_ref().map(|broken| broken.property)
}

#[test]
fn a_leader_that_overwrites_an_entry_breaks_leader_append_only() {
    let (mut node, mut checks) = leader();
    write(&mut checks, &mut node, 2, &[(1, "x"), (1, "c"), (1, "d")]);
    assert_eq!(broken(&checks), Some("leader-append-only"));
}

#[test]
fn a_leader_that_drops_an_entry_without_a_write_breaks_leader_append_only() {
    let (mut node, mut checks) = leader();
    node.log.truncate_from(Index(3));
    checks.step(&Input::Heartbeat, &[], &node);
    assert_eq!(broken(&checks), Some("leader-append-only"));
}

#[test]
fn a_follower_may_replace_entries_by_those_of_another_term() {
    let (mut node, mut checks) = (follower(2, &[(1, "a"), (1, "b")]), leader().1);
    checks.started(&node);
    write(&mut checks, &mut node, 2, &[(2, "x")]);
    assert_eq!(broken(&checks), None);
}

#[test]
fn another_command_at_the_same_index_and_term_breaks_log_matching() {
    let (mut node, mut checks) = (follower(2, &[(1, "a"), (1, "b"), (1, "c")]), leader().1);
    checks.started(&node);
    write(&mut checks, &mut node, 2, &[(1, "x"), (1, "c")]);
    assert_eq!(broken(&checks), Some("log-matching"));
}

#[test]
fn a_start_with_the_same_entry_behind_another_term_breaks_log_matching() {
    let mut checks = Checks::default();
    checks.started(&follower(1, &[(1, "a"), (3, "c"), (3, "d")]));
    checks.started(&follower(2, &[(2, "b"), (3, "c"), (3, "d")]));
    assert_eq!(broken(&checks), Some("log-matching"));
}
