//! A learner whose log is committed, and whose leader has fallen silent.

use std::sync::Arc;
use std::time::Duration;

use raft_core::{
    AppendEntries, Entry, Index, LeaderStability, LogPosition, Membership, Message, Payload,
    ReadRound, Term,
};
use raft_node_core::decisions::replica::MAX_SKIPPED_ELECTIONS;
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::{Bounds, SkippedElection};

use super::{ONE, Server, THREE, TWO};

/// Server 2 leads term 1, and has committed an entry that makes this server a learner.
fn hear_leader(server: &mut Server, now: Duration) {
    let members =
        Membership { learners: [ONE].into(), ..Membership::of_voters([TWO, THREE].into()) };
    let request = AppendEntries {
        term: Term(1),
        prev_log: LogPosition { term: Term(0), index: Index(0) },
        entries: vec![Entry { term: Term(1), payload: Payload::Membership(Arc::new(members)) }],
        leader_commit: Index(1),
        read_round: ReadRound(0),
    };
    server.receive(now, Message::AppendEntries(request));
}

/// Returns a learner that has heard nothing for many election timeouts, and the time of the last.
fn abandoned(stability: LeaderStability) -> (Server, Duration) {
    let mut server = Server::starts(stability, Bounds::default());
    let mut now = Duration::ZERO;
    hear_leader(&mut server, now);
    for _ in 0..3 * MAX_SKIPPED_ELECTIONS {
        now = server.replica.timer();
        server.advance(now);
    }
    (server, now)
}

#[test]
fn a_learner_waits_a_whole_timeout_after_one_that_started_no_election() {
    let (server, now) = abandoned(LeaderStability::default());
    assert_eq!(server.replica.status(now).role, "follower");
    assert!(server.replica.timer() >= now + Timing::default().election_min);
}

#[test]
fn a_learner_shows_no_leader_until_it_hears_one_again() {
    for stability in [LeaderStability::default(), LeaderStability::off()] {
        let (mut server, now) = abandoned(stability);
        let shown = |server: &Server| {
            let overview = server.replica.overview();
            (overview.leader, overview.skipped_election)
        };
        assert_eq!(shown(&server), (None, Some(SkippedElection::NotVoter)));
        hear_leader(&mut server, now);
        assert_eq!(shown(&server), (Some(TWO), None));
    }
}
