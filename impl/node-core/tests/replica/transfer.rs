//! A leader that transfers leadership lets commands wait until a leader is known, and answers in any case.

use std::time::Duration;

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Bytes, Index, LeaderStability, LogPosition,
    Message, NodeId, ReadRound, RequestVote, Term,
};
use raft_node_core::decisions::replica::MAX_SKIPPED_ELECTIONS;
use raft_node_core::decisions::replica::effect::{IdleWorkers, ReplicaEffect};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::{Bounds, ProposeError, ReadError, TransferError};

use super::{IDLE, ONE, SECOND, Server, THREE, TWO};

const MS: Duration = Duration::from_millis(1);
const LAST: LogPosition = LogPosition { term: Term(1), index: Index(1) };

fn leads() -> Server {
    Server::leads_with(LeaderStability::default(), 5 * SECOND)
}

/// Returns the kinds of the answers, in order.
fn answers(server: &mut Server) -> Vec<String> {
    let answer = |effect| match effect {
        ReplicaEffect::AnswerProposal(_, result) => format!("command {result:?}"),
        ReplicaEffect::AnswerRead(_, result) => format!("read {result:?}"),
        ReplicaEffect::AnswerTransfer(_, result) => format!("transfer {result:?}"),
        _ => "another effect".to_owned(),
    };
    server.answers.drain(..).map(answer).collect()
}

/// Returns the receivers of TimeoutNow.
fn asked_to_take_over(server: &Server) -> Vec<NodeId> {
    let asks =
        |message: &PeerMessage| matches!(message, PeerMessage::Message(Message::TimeoutNow(_)));
    server.sent.iter().filter(|(_, message)| asks(message)).map(|(to, _)| *to).collect()
}

/// Server 2 starts the election that the transfer asks for.
fn is_asked_for_a_vote(server: &mut Server, now: Duration) {
    let request = RequestVote { term: Term(2), last_log: LAST, leadership_transfer: true };
    server.receive(now, Message::RequestVote(request));
    assert!(!server.replica.leads());
}

/// Server 2 leads term 2.
fn hears_the_next_leader(server: &mut Server, now: Duration) {
    let request = AppendEntries {
        term: Term(2),
        prev_log: LAST,
        entries: Vec::new(),
        leader_commit: Index(1),
        read_round: ReadRound(0),
    };
    server.receive(now, Message::AppendEntries(request));
}

#[test]
fn requests_wait_until_the_next_leader_is_known() {
    let mut server = leads();
    server.replica.transfer(SECOND, Some(TWO));
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    server.advance(SECOND);
    assert_eq!(asked_to_take_over(&server), [TWO]);
    server.replica.read(SECOND);
    server.advance(SECOND);

    is_asked_for_a_vote(&mut server, SECOND + MS);
    server.replica.read(SECOND + MS);
    server.replica.propose(SECOND + MS, Bytes::from("y")).unwrap();
    server.advance(SECOND + MS);
    assert_eq!(answers(&mut server), [""; 0], "nobody knows yet who leads");

    hears_the_next_leader(&mut server, SECOND + 2 * MS);
    server.advance(SECOND + 2 * MS);
    let elsewhere = ProposeError::NotLeader { leader: Some(TWO) };
    let read = ReadError::NotLeader { leader: Some(TWO) };
    let mut told = answers(&mut server);
    told.sort();
    let commands = vec![format!("command {:?}", Err::<Bytes, _>(elsewhere)); 2];
    let reads = vec![format!("read {:?}", Err::<Index, _>(read)); 2];
    let transfer = vec![format!("transfer {:?}", Ok::<_, TransferError>(TWO))];
    assert_eq!(told, [commands, reads, transfer].concat());
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(1), "nothing was appended");
}

#[test]
fn a_command_that_waited_for_a_transfer_that_fails_is_proposed() {
    let mut server = leads();
    server.replica.transfer(SECOND, Some(TWO));
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    server.acknowledge(SECOND + 200 * MS, 1, 0);
    server.advance(SECOND + 299 * MS);
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(1));
    assert!(
        server.replica.is_transferring_leadership()
            && server.replica.deadline(IDLE) <= SECOND + 300 * MS
    );
    server.advance(SECOND + 300 * MS);
    server.advance(SECOND + 300 * MS);
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(2));
    let timed_out = format!("transfer {:?}", Err::<NodeId, _>(TransferError::TimedOut));
    assert_eq!(answers(&mut server), [timed_out]);
}

#[test]
fn requests_do_not_wait_for_ever_for_a_leader_that_nobody_becomes() {
    let mut server = leads();
    server.replica.transfer(SECOND, Some(TWO));
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    is_asked_for_a_vote(&mut server, SECOND + MS);
    server.advance(SECOND + 599 * MS);
    assert_eq!(answers(&mut server), [""; 0]);
    server.advance(SECOND + 600 * MS);
    let unknown = ProposeError::NotLeader { leader: None };
    let mut told = answers(&mut server);
    told.sort();
    let command = format!("command {:?}", Err::<Bytes, _>(unknown));
    let transfer = format!("transfer {:?}", Err::<NodeId, _>(TransferError::NoLeader));
    assert_eq!(told, [command, transfer]);
}

#[test]
fn a_command_whose_time_ends_while_it_waits_is_never_proposed() {
    let mut server = Server::leads_with(LeaderStability::default(), 100 * MS);
    server.replica.transfer(SECOND, Some(TWO));
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    server.acknowledge(SECOND + 100 * MS, 1, 0);
    server.advance(SECOND + 100 * MS);
    // Server 1 itself leads, so there is nobody to name.
    let refused = ProposeError::NotLeader { leader: None };
    assert_eq!(answers(&mut server), [format!("command {:?}", Err::<Bytes, _>(refused))]);
    server.advance(SECOND + 300 * MS);
    server.advance(SECOND + 301 * MS);
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(1));
}

#[test]
fn without_a_name_the_follower_with_the_longest_log_that_was_heard_lately_takes_over() {
    let mut server = leads();
    server.replica.transfer(SECOND + 300 * MS, None);
    server.work(SECOND + 300 * MS);
    assert_eq!(asked_to_take_over(&server), [TWO], "it was heard at one second");

    let mut server = leads();
    server.replica.transfer(SECOND + 301 * MS, None);
    server.work(SECOND + 301 * MS);
    let nobody = TransferError::NobodyAnswers;
    assert_eq!(answers(&mut server), [format!("transfer {:?}", Err::<NodeId, _>(nobody))]);
    assert!(!server.replica.is_transferring_leadership());
}

#[test]
fn a_second_transfer_joins_the_first_one_or_is_refused() {
    let mut server = leads();
    for target in [Some(TWO), Some(TWO), None, Some(THREE), Some(ONE), Some(NodeId(9))] {
        server.replica.transfer(SECOND, target);
    }
    server.work(SECOND);
    let refusal = format!("transfer {:?}", Err::<NodeId, _>(TransferError::UnderWay { to: TWO }));
    assert_eq!(answers(&mut server), vec![refusal; 3]);
    is_asked_for_a_vote(&mut server, SECOND + MS);
    hears_the_next_leader(&mut server, SECOND + 2 * MS);
    assert_eq!(answers(&mut server), ["transfer Ok(NodeId(2))"; 3]);
}

#[test]
fn not_everybody_can_wait_for_one_transfer() {
    let mut server = leads();
    for _ in 0..100 {
        server.replica.transfer(SECOND, Some(TWO));
    }
    server.work(SECOND);
    let refusal = format!("transfer {:?}", Err::<NodeId, _>(TransferError::UnderWay { to: TWO }));
    assert_eq!(answers(&mut server), vec![refusal; 36]);
}

#[test]
fn a_transfer_to_the_leader_itself_is_done_and_one_to_a_stranger_is_refused() {
    let mut server = leads();
    server.replica.transfer(SECOND, Some(ONE));
    server.replica.transfer(SECOND, Some(NodeId(9)));
    server.work(SECOND);
    let stranger = format!("transfer {:?}", Err::<NodeId, _>(TransferError::BadTarget));
    assert_eq!(answers(&mut server), ["transfer Ok(NodeId(1))".to_owned(), stranger]);
    assert!(server.replica.leads());
    assert_eq!(asked_to_take_over(&server), []);
}

#[test]
fn a_follower_does_not_transfer_leadership() {
    let mut server = leads();
    is_asked_for_a_vote(&mut server, SECOND);
    hears_the_next_leader(&mut server, SECOND);
    for target in [None, Some(THREE)] {
        server.replica.transfer(SECOND, target);
    }
    server.work(SECOND);
    let leader = Some(TWO);
    let refused = format!("transfer {:?}", Err::<NodeId, _>(TransferError::NotLeader { leader }));
    assert_eq!(answers(&mut server), vec![refused; 2]);
}

#[test]
fn a_draining_server_starts_an_election_only_if_nobody_else_becomes_leader() {
    let mut server = Server::starts(LeaderStability::off(), Bounds::default());
    server.replica.drain(true);
    let term = |server: &Server| server.replica.stepper().node().current_term;
    for _ in 0..MAX_SKIPPED_ELECTIONS {
        server.advance(server.replica.timer());
        assert_eq!(term(&server), Term(0));
    }
    server.advance(server.replica.timer());
    assert_eq!(term(&server), Term(1));

    let mut server = Server::starts(LeaderStability::off(), Bounds::default());
    server.replica.drain(true);
    server.replica.drain(false);
    server.advance(server.replica.timer());
    assert_eq!(term(&server), Term(1));
}

#[test]
fn a_draining_leader_transfers_leadership_and_tries_seldom() {
    let mut server = Server::leads();
    server.replica.drain(true);
    let election_max = Timing::default().election_max;
    // Server 2 answers, and never takes over.
    for beats in 1..=20 {
        let now = SECOND + election_max * beats;
        server.acknowledge(now, 1, 0);
        server.advance(now);
    }
    let timed_out = format!("transfer {:?}", Err::<NodeId, _>(TransferError::TimedOut));
    assert_eq!(answers(&mut server), vec![timed_out; 2]);
}

#[test]
fn a_draining_server_counts_anew_after_a_sign_of_a_leader() {
    let mut server = Server::starts(LeaderStability::off(), Bounds::default());
    server.replica.drain(true);
    for _ in 0..MAX_SKIPPED_ELECTIONS {
        server.advance(server.replica.timer());
    }
    let now = server.replica.timer();
    server.replica.receive(now, TWO, PeerMessage::LeaderAlive(Term(1)));
    server.advance(server.replica.timer());
    assert_eq!(server.replica.stepper().node().current_term, Term(0));
}

/// It could send heartbeats for ever, and apply and answer nothing.
#[test]
fn a_leader_whose_disk_hangs_transfers_leadership() {
    let mut server = leads();
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    server.replica.advance(SECOND, false);
    let effects = server.replica.effects(SECOND, IDLE);
    assert!(effects.iter().any(|effect| matches!(effect, ReplicaEffect::Commit { .. })));
    // Server 2 answers, and has everything.
    let outcome = AppendOutcome::Matched { match_index: Index(2) };
    let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(0) };
    let busy = IdleWorkers { disk: false, machine: true };
    let timeout = Bounds::default().disk_timeout;
    for (now, transfers) in [(SECOND + timeout / 2, false), (SECOND + timeout, true)] {
        let reply = PeerMessage::Message(Message::AppendEntriesReply(reply.clone()));
        server.replica.receive(now, TWO, reply);
        server.replica.advance(now, false);
        for effect in server.replica.effects(now, busy) {
            if let ReplicaEffect::Send { to, message } = effect {
                server.sent.push((to, message));
            }
        }
        assert_eq!(asked_to_take_over(&server).contains(&TWO), transfers);
    }
}
