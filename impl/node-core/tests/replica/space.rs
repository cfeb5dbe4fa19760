//! A leader whose disk is nearly full.

use raft_core::{AppendEntriesReply, AppendOutcome, Index, Message, ReadRound, Term};
use raft_node_core::Space;
use raft_node_core::messages::peer_message::PeerMessage;

use super::{SECOND, Server};
use crate::support::{THREE, TWO};

/// Returns whether server 1 transfers leadership if the servers have these MiB above their reserves.
fn transfers(room: [u64; 3]) -> bool {
    let [mut leader, second, third] = room.map(|mib| {
        let mut server = Server::leads();
        server
            .replica
            .space_measured(Space { free: (16 + mib) << 20, reserve: 16 << 20 }, Index(1));
        server
    });
    let now = 2 * SECOND;
    for (id, follower) in [(TWO, second), (THREE, third)] {
        leader.replica.note_health(now, id, follower.replica.health(SECOND));
        let outcome = AppendOutcome::Matched { match_index: Index(1) };
        let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(0) };
        leader.replica.receive(now, id, PeerMessage::Message(Message::AppendEntriesReply(reply)));
    }
    leader.advance(now);
    leader.sent.iter().any(|(_, it)| matches!(it, PeerMessage::Message(Message::TimeoutNow(_))))
}

#[test]
fn a_leader_that_refuses_large_commands_transfers_only_if_that_helps() {
    assert_eq!([[2, 99, 99], [9, 99, 99], [2, 8, 8], [0, 1, 1]].map(transfers), [true; 4]);
    assert_eq!([[11, 99, 99], [2, 3, 3], [2, 99, 2]].map(transfers), [false; 3]);
}
