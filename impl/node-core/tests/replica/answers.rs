//! A replica answers every request in time, even while no other server answers the replica.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Bytes, Index, LogPosition, Message, RequestVoteReply, Term};
use raft_node_core::decisions::replica::effect::ReplicaEffect;
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::{ProposeError, ReadError};

use super::{IDLE, SECOND, Server, THREE, TWO};

#[test]
fn a_leader_that_nobody_answers_answers_its_clients_when_their_time_is_over() {
    let mut server = Server::leads();
    let command = server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    let first = server.replica.read(SECOND);
    server.advance(SECOND);
    // Later reads wait while earlier reads prove the leadership.
    let later: Vec<_> = (0..8)
        .map(|number| {
            let now = 2 * SECOND + number * Duration::from_millis(1);
            let id = server.replica.read(now);
            server.advance(now);
            id
        })
        .collect();
    server.advance(Duration::from_millis(5999));
    assert!(server.answers.is_empty());
    assert!(server.replica.deadline(IDLE) <= 6 * SECOND);
    server.advance(6 * SECOND);
    let [ReplicaEffect::AnswerProposal(id, answer), ReplicaEffect::AnswerRead(read, heard)] =
        &server.answers[..]
    else {
        panic!("{} answers", server.answers.len())
    };
    assert_eq!((*id, answer), (command, &Err(ProposeError::Unknown)));
    assert_eq!((*read, heard), (first, &Err(ReadError::TimedOut)));
    assert_eq!(server.replica.stepper().unanswered(), 1, "the command is still under way");

    server.answers.clear();
    server.advance(8 * SECOND);
    let timed_out = |effect: &ReplicaEffect| match effect {
        ReplicaEffect::AnswerRead(id, Err(ReadError::TimedOut)) => *id,
        _ => panic!("another answer"),
    };
    let answered: Vec<_> = server.answers.iter().map(timed_out).collect();
    assert_eq!(answered, later);

    // Later results for these requests must not lead to second answers. Four groups of reads were
    // in progress.
    server.answers.clear();
    server.acknowledge(9 * SECOND, 2, 4);
    assert_eq!(server.replica.stepper().node().last_applied, Index(2));
    assert!(server.answers.is_empty());
    let read = server.replica.read(9 * SECOND);
    server.advance(9 * SECOND);
    server.acknowledge(9 * SECOND, 2, 5);
    let [ReplicaEffect::AnswerRead(id, Ok(Index(2)))] = &server.answers[..] else {
        panic!("no answer")
    };
    assert_eq!(*id, read);
}

#[test]
fn a_read_waits_for_a_round_that_began_after_it_arrived() {
    let mut server = Server::leads();
    let reads = [(); 2].map(|()| {
        let read = server.replica.read(SECOND);
        server.advance(SECOND);
        read
    });
    for (round, read) in (1..).zip(reads) {
        assert!(server.answers.is_empty(), "a read is answered before round {round}");
        server.acknowledge(SECOND, 1, round);
        let answer = server.answers.pop();
        assert!(matches!(answer, Some(ReplicaEffect::AnswerRead(id, Ok(Index(1)))) if id == read));
    }
}

#[test]
fn reads_that_wait_are_answered_when_the_leader_is_deposed() {
    let mut server = Server::leads();
    let reads: Vec<_> = (0..8)
        .map(|_| {
            let id = server.replica.read(SECOND);
            server.advance(SECOND);
            id
        })
        .collect();
    let higher = RequestVoteReply { term: Term(2), granted: false };
    server.receive(SECOND, Message::RequestVoteReply(higher));
    server.advance(SECOND);
    let refused = |effect: &ReplicaEffect| match effect {
        ReplicaEffect::AnswerRead(id, Err(ReadError::NotLeader { leader: None })) => *id,
        _ => panic!("another answer"),
    };
    let answered: BTreeSet<_> = server.answers.iter().map(refused).collect();
    assert_eq!(answered, reads.into_iter().collect());
}

#[test]
fn the_status_says_when_each_server_was_heard_and_what_a_leader_knows_of_its_log() {
    let server = Server::leads();
    let status = server.replica.status(4 * SECOND);
    assert_eq!(status.peers[&TWO].last_heard, Some(3 * SECOND));
    assert_eq!(status.peers[&THREE].last_heard, None);
    let known = |id| status.peers[&id].progress.map(|progress| progress.match_index);
    assert_eq!((known(TWO), known(THREE)), (Some(Index(1)), Some(Index(0))));
}

#[test]
fn a_follower_makes_its_state_durable_with_each_snapshot_and_a_leader_does_not() {
    let syncs = |server: &mut Server| {
        let effects = server.replica.effects(SECOND, IDLE);
        effects.iter().filter(|effect| matches!(effect, ReplicaEffect::SyncState)).count()
    };
    let mut server = Server::leads();
    let position = LogPosition { term: Term(1), index: Index(1) };
    let name = SnapshotName { last_included: position, length: 3, checksum: 4 };
    server.replica.snapshot_stored(name);
    assert_eq!(syncs(&mut server), 0);
    let higher = RequestVoteReply { term: Term(2), granted: false };
    server.receive(SECOND, Message::RequestVoteReply(higher));
    server.replica.snapshot_stored(name);
    assert_eq!(syncs(&mut server), 1);
    assert_eq!(syncs(&mut server), 0, "once is enough");
}
