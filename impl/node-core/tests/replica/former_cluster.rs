//! A restored server and the messages of the cluster before the restore.

use std::time::Duration;

use raft_core::{Index, LeaderStability, LogPosition, Message, RequestVote, Term};
use raft_node_core::Bounds;
use raft_node_core::decisions::replica::Replica;
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::peer_message::PeerMessage;

use crate::support::{TWO, one_of_three};

#[test]
fn a_candidate_whose_log_ends_before_the_backup_does_not_raise_the_term() {
    for (index, term) in [(1199, Term(0)), (1200, Term(9))] {
        let node = one_of_three(LeaderStability::off());
        let mut replica =
            Replica::new(node, Timing::default(), Bounds::default(), Duration::ZERO, 1, None);
        replica.set_backup(Some("snapshot-1200-3-53000-0a1b2c3d".parse().unwrap()));
        let last_log = LogPosition { term: Term(3), index: Index(index) };
        let request = RequestVote { term: Term(9), last_log, leadership_transfer: false };
        replica.receive(Duration::ZERO, TWO, PeerMessage::Message(Message::RequestVote(request)));
        assert_eq!(replica.status(Duration::ZERO).term, term, "index {index}");
    }
}
