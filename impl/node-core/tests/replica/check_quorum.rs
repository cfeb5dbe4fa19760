//! A leader that hears no majority gives way, and a server that hears its leader gives no pre-vote.

use std::time::Duration;

use raft_core::{
    AppendEntries, Index, LeaderStability, LogPosition, Message, PreVote, ReadRound, Term,
};
use raft_node_core::Bounds;
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::messages::server_health::ServerHealth;

use super::{SECOND, Server, THREE, TWO};

const MS: Duration = Duration::from_millis(1);

fn leads() -> Server {
    Server::leads_with(LeaderStability::default(), 5 * SECOND)
}

/// Advances every 10 ms, as a server that is awake does, to a time in milliseconds after the first
/// second.
fn wakes_until(server: &mut Server, from: u32, until: u32) {
    for now in (from..=until).step_by(10) {
        server.advance(SECOND + now * MS);
    }
}

#[test]
fn a_leader_that_nobody_answers_gives_way_after_two_checks_at_the_latest() {
    let mut server = leads();
    wakes_until(&mut server, 10, 290);
    assert!(server.replica.leads(), "server 2 has answered before the first check");
    wakes_until(&mut server, 300, 300);
    assert!(!server.replica.leads());
    assert_eq!(server.replica.status(SECOND).role, "follower");
}

#[test]
fn a_leader_that_a_majority_answers_stays() {
    let mut server = leads();
    for period in 0..10 {
        wakes_until(&mut server, period * 150 + 10, period * 150 + 150);
        server.acknowledge(SECOND + (period * 150 + 155) * MS, 1, 0);
    }
    assert!(server.replica.leads());
}

#[test]
fn a_leader_that_stood_still_listens_before_it_gives_way() {
    let mut server = leads();
    wakes_until(&mut server, 10, 160);
    // The process was stopped, and the answers of the others wait unread.
    server.advance(SECOND + 10_000 * MS);
    assert!(server.replica.leads());
    assert!(server.replica.silence_is_over(SECOND + 10_150 * MS));
    server.acknowledge(SECOND + 10_100 * MS, 1, 0);
    wakes_until(&mut server, 10_110, 10_290);
    assert!(server.replica.leads());
    wakes_until(&mut server, 10_300, 10_310);
    assert!(!server.replica.leads());
}

#[test]
fn without_check_quorum_a_leader_that_nobody_answers_stays() {
    let mut server = Server::leads();
    wakes_until(&mut server, 10, 2000);
    assert!(server.replica.leads());
}

/// Server 2 leads term 1, and sends a heartbeat.
fn heartbeat(server: &mut Server, now: Duration) {
    let request = AppendEntries {
        term: Term(1),
        prev_log: LogPosition { term: Term(0), index: Index(0) },
        entries: Vec::new(),
        leader_commit: Index(0),
        read_round: ReadRound(0),
    };
    server.receive(now, Message::AppendEntries(request));
}

/// Returns whether server 3 would get the vote of this server.
fn gives_a_pre_vote(server: &mut Server, now: Duration) -> bool {
    server.sent.clear();
    let last_log = LogPosition { term: Term(0), index: Index(0) };
    let request = Message::PreVote(PreVote { term: Term(1), last_log });
    server.replica.receive(now, THREE, PeerMessage::Message(request));
    server.work(now);
    match &server.sent[..] {
        [(THREE, PeerMessage::Message(Message::PreVoteReply(reply)))] => reply.granted,
        other => panic!("{other:?}"),
    }
}

#[test]
fn contact_with_the_leader_ends_after_the_shortest_election_timeout() {
    let mut server = Server::starts(LeaderStability::default(), Bounds::default());
    heartbeat(&mut server, 100 * MS);
    assert_eq!(server.replica.status(100 * MS).in_contact, Some(true));
    server.advance(249 * MS);
    assert!(!gives_a_pre_vote(&mut server, 249 * MS));
    assert!(server.replica.silence_is_over(250 * MS));
    server.advance(250 * MS);
    assert_eq!(server.replica.status(250 * MS).in_contact, Some(false));
    assert!(gives_a_pre_vote(&mut server, 250 * MS));
    heartbeat(&mut server, 251 * MS);
    assert!(!gives_a_pre_vote(&mut server, 251 * MS));
}

#[test]
fn a_leader_that_is_busy_with_a_snapshot_keeps_its_contact() {
    let mut server = Server::starts(LeaderStability::default(), Bounds::default());
    heartbeat(&mut server, 100 * MS);
    server.replica.receive(240 * MS, TWO, PeerMessage::LeaderAlive(Term(1)));
    server.advance(389 * MS);
    assert!(!gives_a_pre_vote(&mut server, 389 * MS));
    server.advance(390 * MS);
    assert!(gives_a_pre_vote(&mut server, 390 * MS));
}

/// Returns whether a leader stays for two seconds without an answer, while its host says this of server 2.
fn stays_without_answers(is_receiving: bool, reports_health: bool) -> bool {
    let mut server = leads();
    for period in 0..10 {
        let now = SECOND + period * 200 * MS;
        if is_receiving {
            server.replica.note_receiving(now, TWO);
        }
        if reports_health {
            server.replica.note_health(now, TWO, ServerHealth::default());
        }
        wakes_until(&mut server, period * 200 + 10, period * 200 + 200);
    }
    server.replica.leads()
}

#[test]
fn a_leader_waits_for_a_follower_behind_a_slow_link_only_if_both_directions_work() {
    assert!(stays_without_answers(true, true));
    assert!(!stays_without_answers(true, false));
    assert!(!stays_without_answers(false, true));
}
