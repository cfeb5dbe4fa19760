//! A leader changes a member only if the servers that are needed after the change answer.

use std::time::Duration;

use raft_core::{Index, LogPosition, Message, NodeId, PreVote, RequestVoteReply, Term};
use raft_node_core::decisions::replica::effect::{MemberChangeId, ReplicaEffect};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::{Address, MemberChange, MemberChangeError};

use super::{ONE, SECOND, Server, THREE, TWO};

const MS: Duration = Duration::from_millis(1);

/// The time of the requests. Server 2 has answered before, and server 3 never does.
const ASKED: Duration = Duration::from_millis(1_001);

fn remove(server: NodeId) -> MemberChange {
    MemberChange::Remove { server }
}

fn moves(server: NodeId) -> MemberChange {
    let address = Address { peer: "new:7201".to_owned(), client: "new:7101".to_owned() };
    MemberChange::Add { server, address }
}

/// Returns a leader that was asked for a change, and that server 2 has answered after that.
fn asked_for(change: MemberChange) -> Server {
    let mut server = Server::leads();
    server.replica.change_member(ASKED, change);
    server.acknowledge(ASKED + MS, 1, 0);
    server.advance(ASKED + MS);
    server
}

/// Returns the time at which a server that has not answered since the request counts as silent.
fn silence() -> Duration {
    ASKED + Timing::default().silence_limit()
}

fn has_appended(server: &Server) -> bool {
    server.replica.stepper().node().log.last_index() > Index(1)
}

fn outcomes(server: &mut Server) -> Vec<Result<(), MemberChangeError>> {
    let outcome = |effect| match effect {
        ReplicaEffect::AnswerMemberChange(_, result) => Some(result),
        _ => None,
    };
    server.answers.drain(..).filter_map(outcome).collect()
}

/// Returns the changes for which an address has to be checked.
fn checks(server: &mut Server) -> Vec<(MemberChangeId, NodeId, String)> {
    let check = |effect| match effect {
        ReplicaEffect::CheckAddress { change, server, address } => Some((change, server, address)),
        _ => None,
    };
    server.answers.drain(..).filter_map(check).collect()
}

fn is_transferring(server: &Server) -> bool {
    let asks =
        |message: &PeerMessage| matches!(message, PeerMessage::Message(Message::TimeoutNow(_)));
    server.sent.iter().any(|(_, message)| asks(message))
}

#[test]
fn a_voter_is_not_removed_if_no_majority_of_the_others_answers() {
    for voter in [ONE, TWO] {
        let mut server = asked_for(remove(voter));
        server.advance(ASKED + SECOND / 2);
        assert_eq!(outcomes(&mut server), [], "server 3 may answer yet");
        server.advance(silence());
        let (silent, instead) = ([THREE].into(), [THREE].into());
        assert_eq!(outcomes(&mut server), [Err(MemberChangeError::NoMajority { silent, instead })]);
        assert!(!has_appended(&server) && !is_transferring(&server));
    }
}

#[test]
fn a_voter_that_is_silent_is_removed_at_once() {
    assert!(has_appended(&asked_for(remove(THREE))));
}

#[test]
fn an_answer_from_before_the_request_does_not_count() {
    let mut server = Server::leads();
    server.replica.change_member(ASKED, remove(THREE));
    server.advance(ASKED);
    assert!(!has_appended(&server));
}

/// It may reach the leader, and be out of the leader's reach.
#[test]
fn a_server_that_sends_messages_and_no_answers_does_not_count() {
    let mut server = asked_for(remove(TWO));
    let question = PreVote { term: Term(1), last_log: LogPosition::default() };
    let question = PeerMessage::Message(Message::PreVote(question));
    server.replica.receive(ASKED + MS, THREE, question);
    server.advance(ASKED + MS);
    assert!(!has_appended(&server));
}

#[test]
fn a_forced_change_begins_though_no_majority_answers() {
    let mut server = Server::leads();
    server.replica.change_member(ASKED, MemberChange::Forced(Box::new(remove(TWO))));
    assert!(has_appended(&server));
}

#[test]
fn a_member_that_answers_moves_only_to_where_it_is_found() {
    for found in [Ok(()), Err("nobody".to_owned())] {
        let mut server = asked_for(moves(TWO));
        let checked = checks(&mut server);
        let [(change, TWO, address)] = &checked[..] else { panic!("one is checked") };
        assert_eq!(address, "new:7201");
        server.advance(silence());
        assert!(!has_appended(&server));
        server.replica.address_checked(silence(), *change, found.clone());
        server.work(silence());
        assert_eq!(has_appended(&server), found.is_ok());
        let refused = found.err().map(|why| {
            Err(MemberChangeError::NotThere { server: TWO, address: address.clone(), why })
        });
        assert_eq!(outcomes(&mut server), refused.into_iter().collect::<Vec<_>>());
    }
}

#[test]
fn a_member_that_is_stopped_moves_without_a_check() {
    let mut server = asked_for(moves(THREE));
    assert!(!has_appended(&server), "it may answer yet");
    server.advance(silence());
    assert!(has_appended(&server) && checks(&mut server).is_empty());
}

#[test]
fn a_leader_that_moves_transfers_leadership_so_that_the_next_one_checks_its_address() {
    let server = asked_for(moves(ONE));
    assert!(is_transferring(&server) && !has_appended(&server));
}

#[test]
fn of_two_changes_at_once_one_begins_and_the_other_is_refused() {
    let mut server = Server::leads();
    server.replica.change_member(ASKED, remove(THREE));
    server.replica.change_member(ASKED, moves(TWO));
    server.acknowledge(ASKED + MS, 1, 0);
    server.advance(ASKED + MS);
    assert_eq!(server.replica.stepper().node().membership.voters, [ONE, TWO].into());
    assert_eq!(outcomes(&mut server), [Err(MemberChangeError::UnderWay)]);
}

#[test]
fn a_change_that_has_not_begun_is_sent_to_the_next_leader() {
    let mut server = Server::leads();
    server.replica.change_member(ASKED, remove(THREE));
    let higher = RequestVoteReply { term: Term(2), granted: false };
    server.receive(ASKED + MS, Message::RequestVoteReply(higher));
    server.advance(ASKED + MS);
    assert_eq!(outcomes(&mut server), [Err(MemberChangeError::NotLeader { leader: None })]);
    assert!(!has_appended(&server));
}

/// It could undo what the operator has asked for since.
#[test]
fn a_change_whose_operator_has_gone_does_not_begin() {
    let mut server = Server::leads();
    server.replica.change_member(ASKED, remove(THREE));
    server.replica.retain_queued_changes(|_| false);
    server.acknowledge(ASKED + MS, 1, 0);
    server.advance(ASKED + MS);
    assert!(!has_appended(&server));
}

#[test]
fn a_change_that_has_not_begun_in_time_is_not_done() {
    let mut server = asked_for(moves(TWO));
    server.advance(ASKED + 5 * SECOND);
    assert_eq!(outcomes(&mut server), [Err(MemberChangeError::NotNow)]);
    server.advance(ASKED + 6 * SECOND);
    assert!(!has_appended(&server));
}
