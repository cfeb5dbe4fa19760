//! A program that was written with the former names of this crate still compiles, and does the same.
#![expect(deprecated, reason = "this is what is tested")]

use raft_core::{LeaderStability, LogPosition, Message, RequestVote, Term};
use raft_node::orders::{Free, Order};
use raft_node::peer_message::PeerMessage;
use raft_node::shell::Shell;
use raft_node::{Bounds, Condition};

use super::{SECOND, Server, TWO};

#[test]
fn a_replica_can_be_driven_with_the_former_names() {
    let mut server = Server::starts(LeaderStability::off(), Bounds::default());
    let request =
        RequestVote { term: Term(1), last_log: LogPosition::default(), leadership_transfer: false };
    server.replica.hear(SECOND, TWO, PeerMessage::Message(Message::RequestVote(request)));
    let free = Free { disk: true, machine: true };
    let orders = server.replica.orders(SECOND, free);
    assert!(orders.iter().any(|order| matches!(order, Order::Commit { .. })), "it writes its vote");
    let shell: &Shell = server.replica.shell();
    assert_eq!(shell.node().current_term.0, 1);
}

#[test]
fn the_health_of_a_replica_has_its_former_name() {
    let replica = Server::leads().replica;
    let condition: Condition = replica.condition(SECOND);
    assert_eq!(condition, replica.health(SECOND));
    assert_ne!(condition, Condition::default());
}
