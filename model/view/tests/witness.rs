//! The properties for a server that keeps no commands.

use raft_core::{Entry, LogPosition, NodeId, Payload, Term};
use raft_view::history::{Decided, History};
use raft_view::properties::{committed_on_majority, leader_completeness, log_matching};
use raft_view::{LogView, Role, View};

fn command(term: u64) -> Entry {
    Entry { term: Term(term), payload: Payload::Command("a".into()) }
}

fn stripped(term: u64) -> Entry {
    Entry { term: Term(term), payload: Payload::Noop }
}

fn server(id: u64, entries: &[Entry]) -> View<'static> {
    let log = LogView::new(LogPosition::default(), entries.to_vec());
    View::new(NodeId(id), Role::Follower, Term(3), log)
}

fn witness(id: u64, entries: &[Entry]) -> View<'static> {
    let mut view = server(id, entries);
    view.log.lacks_commands = true;
    view
}

fn committed() -> History {
    let decided = vec![Decided { entry: command(1), committed_in: Some(Term(1)) }];
    History { decided, ..History::default() }
}

#[test]
fn only_a_witness_may_lack_a_command_of_a_matching_log() {
    let full = server(1, &[command(1)]);
    assert!(log_matching::broken(&full, &server(2, &[stripped(1)])));
    assert!(!log_matching::broken(&full, &witness(2, &[stripped(1)])));
    assert!(!log_matching::broken(&witness(2, &[stripped(1)]), &full));
}

#[test]
fn the_terms_of_a_witness_must_match() {
    let full = server(1, &[command(1), command(3)]);
    assert!(log_matching::broken(&full, &witness(2, &[stripped(2), stripped(3)])));
}

#[test]
fn a_witness_that_leads_lacks_a_committed_command() {
    let mut leader = witness(1, &[stripped(1)]);
    leader.role = Role::Leader;
    assert!(leader_completeness::broken(&leader, &committed()));
}

#[test]
fn witnesses_count_for_a_quorum_if_some_server_has_the_command() {
    let shortfalls = |first: View<'static>| {
        let disks = [first, witness(2, &[stripped(1)]), server(3, &[])];
        committed_on_majority::shortfalls(&disks, &committed()).count()
    };
    assert_eq!(shortfalls(server(1, &[command(1)])), 0);
    assert_eq!(shortfalls(witness(1, &[stripped(1)])), 1);
}
