//! Snapshots that are asked for, and the compaction of the log with them.

use std::time::Duration;

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Bytes, Entry, Index, InstallSnapshot,
    LeaderStability, LogPosition, Message, Payload, ReadRound, Snapshot, Term,
};
use raft_node_core::apply::applier::Done;
use raft_node_core::decisions::replica::effect::ReplicaEffect;
use raft_node_core::decisions::replica::timers::Timer;
use raft_node_core::decisions::replica::{HOUSEKEEPING, MAX_SKIPPED_ELECTIONS};
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::messages::wire::Frame;
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::{Bounds, SnapshotView, StateMachineError};

use super::{IDLE, SECOND, Server, THREE};

/// Returns a leader that has applied two entries and stored a snapshot after the first.
fn leader_with_a_snapshot() -> Server {
    let mut server = Server::leads();
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    server.advance(SECOND);
    server.acknowledge(SECOND, 2, 0);
    assert_eq!(server.replica.stepper().node().last_applied, Index(2));
    let position = LogPosition { term: Term(1), index: Index(1) };
    let name = SnapshotName { last_included: position, length: 3, checksum: 4 };
    server.replica.snapshot_stored(name);
    server
}

/// Asks for a snapshot. Returns whether the server takes one.
fn takes_one(server: &mut Server, now: Duration) -> bool {
    server.replica.take_snapshot();
    server.replica.effects(now, IDLE).iter().any(|effect| matches!(effect, ReplicaEffect::TakeView))
}

#[test]
fn frequent_requests_for_snapshots_do_not_put_off_the_compaction() {
    let mut server = leader_with_a_snapshot();
    let outcome = AppendOutcome::Matched { match_index: Index(2) };
    let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(0) };
    let reply = PeerMessage::Message(Message::AppendEntriesReply(reply));
    server.replica.receive(SECOND, THREE, reply);
    assert!(!takes_one(&mut server, SECOND), "the log is compacted first");
    let now = SECOND + HOUSEKEEPING;
    server.advance(now);
    assert_eq!(server.replica.stepper().node().log.base().index, Index(1));
    assert!(takes_one(&mut server, now));
}

#[test]
fn a_server_that_is_down_does_not_keep_the_leader_from_taking_a_newer_snapshot() {
    let mut server = leader_with_a_snapshot();
    let now = SECOND + HOUSEKEEPING;
    server.advance(now);
    assert_eq!(
        server.replica.stepper().node().log.base().index,
        Index(0),
        "server 3 needs the entry"
    );
    assert!(takes_one(&mut server, now));
}

#[test]
fn the_former_snapshot_is_deleted_only_when_the_compaction_is_durable() {
    let bounds = Bounds { compaction_patience: 0, ..Bounds::default() };
    let mut server = Server::leads_within(LeaderStability::off(), bounds);
    server.acknowledge(SECOND, 1, 0);
    let last_included = LogPosition { term: Term(1), index: Index(1) };
    server.replica.snapshot_stored(SnapshotName { last_included, length: 3, checksum: 4 });
    let (now, removes) =
        (SECOND + HOUSEKEEPING, |it: &_| matches!(it, ReplicaEffect::RemoveSnapshots { .. }));
    server.replica.advance(now, false);
    for effect in server.replica.effects(now, IDLE) {
        assert!(!removes(&effect));
        if let ReplicaEffect::Commit { mark, writes } = effect {
            server.replica.durable(now, &server.log.commit_up_to(mark, writes).unwrap());
        }
    }
    assert!(server.replica.effects(now, IDLE).iter().any(removes));
}

/// Returns the offer of a snapshot of 100,000 entries, by the leader of a term.
fn offer(term: Term) -> Message {
    let last_included = LogPosition { term: Term(1), index: Index(100_000) };
    let name = SnapshotName { last_included, length: 3, checksum: 4 };
    let snapshot = Snapshot {
        last_included_index: last_included.index,
        last_included_term: last_included.term,
        handle: name.handle(),
        membership: None,
    };
    Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round: ReadRound(0) })
}

#[test]
fn an_offer_of_a_snapshot_counts_only_on_the_connection_that_brings_its_file() {
    assert!(PeerMessage::of(Frame::Raft(offer(Term(1)))).is_none());
}

struct ViewAt(Index);

impl SnapshotView for ViewAt {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, _: &mut dyn std::io::Write) -> Result<(), StateMachineError> {
        Ok(())
    }
}

#[test]
fn a_view_that_an_installed_snapshot_has_overtaken_is_dropped_and_blocks_no_later_one() {
    let mut server = Server::leads();
    assert!(takes_one(&mut server, SECOND));
    server.receive(SECOND, offer(Term(2)));
    assert!(server.replica.view(Box::new(ViewAt(Index(1)))).is_none());
    server.work(SECOND);
    server.replica.applied(SECOND, Done { index: Index(100_000), answers: Vec::new() });
    let request = AppendEntries {
        term: Term(2),
        prev_log: LogPosition { term: Term(1), index: Index(100_000) },
        entries: vec![Entry { term: Term(2), payload: Payload::Noop }],
        leader_commit: Index(100_001),
        read_round: ReadRound(0),
    };
    server.receive(SECOND, Message::AppendEntries(request));
    server.advance(SECOND + HOUSEKEEPING);
    assert!(takes_one(&mut server, SECOND + HOUSEKEEPING));
}

/// Returns a follower that has installed a snapshot of 100,000 entries, which its state machine still restores.
fn restoring() -> Server {
    let mut server = Server::starts(LeaderStability::off(), Bounds::default());
    server.receive(SECOND, offer(Term(1)));
    assert_eq!(server.replica.stepper().node().last_applied, Index(0));
    server
}

/// Otherwise a voter that restores would not count for any majority.
#[test]
fn a_follower_accepts_entries_while_its_state_machine_restores_a_snapshot() {
    let mut server = restoring();
    let request = AppendEntries {
        term: Term(1),
        prev_log: LogPosition { term: Term(1), index: Index(100_000) },
        entries: vec![Entry { term: Term(1), payload: Payload::Noop }],
        leader_commit: Index(100_000),
        read_round: ReadRound(0),
    };
    server.receive(SECOND, Message::AppendEntries(request));
    assert_eq!(server.replica.stepper().node().log.last_index(), Index(100_001));
}

/// It could lead, and answer no client.
#[test]
fn a_server_that_restores_a_snapshot_leaves_the_first_elections_to_others() {
    let mut server = restoring();
    let mut terms = Vec::new();
    for _ in 0..=MAX_SKIPPED_ELECTIONS {
        server.advance(server.replica.timer());
        terms.push(server.replica.stepper().node().current_term.0);
    }
    let (last, before) = terms.split_last().unwrap();
    assert!(before.iter().all(|term| *term == 1) && *last == 2, "{terms:?}");
}

/// Returns the beginning of a leader's log, which is too long, after it has sent server 3 a snapshot and stored
/// the next one.
fn base_of_a_long_log(answers: bool) -> Index {
    let bounds = Bounds { compaction_patience: 64, ..Bounds::default() };
    let mut server = Server::leads_within(LeaderStability::off(), bounds);
    server.replica.propose(SECOND, Bytes::from("x")).unwrap();
    server.advance(SECOND);
    server.acknowledge(SECOND, 2, 0);
    let mut now = SECOND;
    for index in [1, 2] {
        let last_included = LogPosition { term: Term(1), index: Index(index) };
        server.replica.snapshot_stored(SnapshotName { last_included, length: 3, checksum: 4 });
        now += HOUSEKEEPING;
        server.advance(now);
        server.replica.expire(now, Timer::Heartbeat);
        server.work(now);
        if answers {
            let (term, outcome) = (Term(1), AppendOutcome::StaleTerm);
            let reply = AppendEntriesReply { term, outcome, read_round: ReadRound(0) };
            let reply = PeerMessage::Message(Message::AppendEntriesReply(reply));
            server.replica.receive(now, THREE, reply);
        }
    }
    server.replica.stepper().node().log.base().index
}

/// Otherwise it would need the next snapshot, and so on for as long as clients write.
#[test]
fn a_follower_that_got_a_snapshot_can_fetch_the_entries_after_it() {
    assert_eq!(base_of_a_long_log(true), Index(1));
    assert_eq!(base_of_a_long_log(false), Index(2), "nobody waits for a server that is down");
}
