//! No change of a member is said to be not done while its entry can still be committed.

use raft_core::{
    AppendEntries, Entry, Index, LogPosition, Message, NodeId, Payload, ReadRound,
    RequestVoteReply, Term,
};
use raft_node_core::decisions::replica::effect::ReplicaEffect;
use raft_node_core::{Address, MemberChange, MemberChangeError};

use super::{ONE, SECOND, Server, THREE, TWO};

const FOUR: NodeId = NodeId(4);

/// Forced changes begin at once. Others wait for answers.
fn add_four() -> MemberChange {
    let address = Address { peer: "four:1".to_owned(), client: "four:2".to_owned() };
    MemberChange::Forced(Box::new(MemberChange::Add { server: FOUR, address }))
}

fn remove(server: NodeId) -> MemberChange {
    MemberChange::Forced(Box::new(MemberChange::Remove { server }))
}

/// Returns the answers to changes of members, in order.
fn told(server: &mut Server) -> Vec<Result<(), MemberChangeError>> {
    let answers = server.answers.drain(..).filter_map(|effect| match effect {
        ReplicaEffect::AnswerMemberChange(_, answer) => Some(answer),
        _ => None,
    });
    answers.collect()
}

/// The server learns of a later term, and not of its leader.
fn is_deposed(server: &mut Server) {
    let higher = RequestVoteReply { term: Term(2), granted: false };
    server.receive(SECOND, Message::RequestVoteReply(higher));
    assert!(!server.replica.leads());
}

/// Server 2 leads term 2. Its log has these entries after the first one.
fn hears_the_next_leader(server: &mut Server, entries: Vec<Entry>, leader_commit: u64) {
    let request = AppendEntries {
        term: Term(2),
        prev_log: LogPosition { term: Term(1), index: Index(1) },
        entries,
        leader_commit: Index(leader_commit),
        read_round: ReadRound(0),
    };
    server.receive(SECOND, Message::AppendEntries(request));
    server.advance(SECOND);
}

#[test]
fn a_change_of_a_member_in_the_log_of_a_deposed_leader_has_an_unknown_outcome() {
    for change in [add_four(), remove(THREE)] {
        let mut server = Server::leads();
        server.replica.change_member(SECOND, change.clone());
        // The second request finds the members as it asks, and they are not committed.
        server.replica.change_member(SECOND, change.clone());
        server.work(SECOND);
        assert_eq!(told(&mut server), []);
        is_deposed(&mut server);
        assert_eq!(told(&mut server), vec![Err(MemberChangeError::Unknown); 2]);
        // So does the third one, while nobody is known to lead.
        server.replica.change_member(SECOND, change);
        server.work(SECOND);
        assert_eq!(told(&mut server), [Err(MemberChangeError::Unknown)]);
    }
}

#[test]
fn a_change_of_a_member_that_the_next_leader_overwrites_has_an_unknown_outcome() {
    let mut server = Server::leads();
    server.replica.change_member(SECOND, add_four());
    server.work(SECOND);
    let noop = Entry { term: Term(2), payload: Payload::Noop };
    hears_the_next_leader(&mut server, vec![noop], 1);
    assert!(!server.replica.stepper().node().membership.members().contains(&FOUR));
    // Server 3 may have the entry, and lead next.
    assert_eq!(told(&mut server), [Err(MemberChangeError::Unknown)]);
}

#[test]
fn a_change_that_only_waited_for_a_transfer_is_sent_to_the_next_leader() {
    let mut server = Server::leads();
    server.replica.change_member(SECOND, remove(ONE));
    server.work(SECOND);
    assert_eq!(told(&mut server), []);
    hears_the_next_leader(&mut server, Vec::new(), 1);
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(1), "nothing was appended");
    assert_eq!(told(&mut server), [Err(MemberChangeError::NotLeader { leader: Some(TWO) })]);
}

#[test]
fn a_change_that_finds_the_members_as_it_asks_is_done() {
    let mut server = Server::leads();
    server.replica.change_member(SECOND, add_four());
    server.work(SECOND);
    server.acknowledge(SECOND, 2, 0);
    assert_eq!(told(&mut server), [Ok(())]);
    server.replica.change_member(SECOND, add_four());
    server.work(SECOND);
    assert_eq!(told(&mut server), [Ok(())]);
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(2), "nothing is repeated");
}
