//! When a leader calls a follower current, and when it believes that one has lost entries.

use std::time::Duration;

use raft_core::{
    AppendEntriesReply, AppendOutcome, Bytes, Index, LogPosition, Message, PreVote, ReadRound, Term,
};
use raft_node_core::Replication;

use super::{SECOND, Server, TWO};

const START: LogPosition = LogPosition { term: Term(0), index: Index(0) };

fn state(server: &Server, now: Duration) -> Replication {
    server.replica.status(now).peers[&TWO].replication.unwrap()
}

/// Server 2 says that its log is empty.
fn refuse(server: &mut Server, now: Duration, round: u64) {
    let outcome = AppendOutcome::Conflict { prev_log_index: Index(1), hint: START };
    let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(round) };
    server.receive(now, Message::AppendEntriesReply(reply));
}

#[test]
fn a_follower_that_only_asks_for_votes_is_silent() {
    let mut server = Server::leads();
    assert_eq!(state(&server, SECOND), Replication::Current);
    server.receive(3 * SECOND, Message::PreVote(PreVote { term: Term(1), last_log: START }));
    assert_eq!(state(&server, 3 * SECOND), Replication::Silent);
}

#[test]
fn a_follower_that_lacks_one_entry_for_more_than_a_second_is_behind() {
    let mut server = Server::leads();
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    let mut after = |seconds: u32, has: u64| {
        server.advance(seconds * SECOND);
        server.acknowledge(seconds * SECOND, has, 0);
        state(&server, seconds * SECOND)
    };
    assert_eq!(after(1, 1), Replication::Current);
    assert_eq!(after(3, 1), Replication::Behind);
    assert_eq!(after(4, 2), Replication::Current);
}

#[test]
fn only_the_refusal_of_a_later_request_proves_that_entries_are_lost() {
    let mut server = Server::leads();
    let matched =
        |server: &Server| server.replica.status(SECOND).peers[&TWO].progress.unwrap().match_index;
    for seconds in 1..=20 {
        refuse(&mut server, seconds * SECOND, 0);
    }
    assert_eq!((matched(&server), server.replica.went_back().len()), (Index(1), 0));
    assert_eq!(state(&server, 20 * SECOND), Replication::Behind);
    refuse(&mut server, 21 * SECOND, 1);
    assert_eq!((matched(&server), server.replica.went_back().len()), (Index(0), 1));
}

#[test]
fn a_follower_that_is_far_behind_applies_without_a_pause() {
    use raft_core::{
        AppendEntries, Entry, Index, LeaderStability, LogPosition, Message, Payload, ReadRound,
        Term,
    };

    let mut server = Server::starts(LeaderStability::off(), raft_node_core::Bounds::default());
    for after in [0, 1024, 2048] {
        let request = AppendEntries {
            term: Term(1),
            prev_log: LogPosition { term: Term(after.min(1)), index: Index(after) },
            entries: vec![Entry { term: Term(1), payload: Payload::Noop }; 1024],
            leader_commit: Index(after + 1024),
            read_round: ReadRound(0),
        };
        server.receive(SECOND, Message::AppendEntries(request));
    }
    assert_eq!(server.replica.stepper().node().last_applied, Index(3072));
}
