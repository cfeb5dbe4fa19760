//! The clients that wait for an answer of the replica, and the channel to each of them.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

use raft_core::{Bytes, Index, NodeId};
use raft_node_core::decisions::node_stepper::ProposalId;
use raft_node_core::decisions::replica::Replica;
use raft_node_core::decisions::replica::effect::{MemberChangeId, ReaderId, TransferId};
use raft_node_core::{MemberChange, MemberChangeError, ProposeError, ReadError, TransferError};
use tokio::sync::oneshot;

/// The channel for the answer to a command.
pub type Proposer = oneshot::Sender<Result<Bytes, ProposeError>>;

/// The channel for the answer to a read.
pub type Reader = oneshot::Sender<Result<Index, ReadError>>;

/// The channel for the answer to a transfer of the leadership.
pub type Transferrer = oneshot::Sender<Result<NodeId, TransferError>>;

/// The channel for the answer to a change of a member.
pub type MemberChanger = oneshot::Sender<Result<(), MemberChangeError>>;

/// The clients that wait for an answer of the replica.
#[derive(Debug, Default)]
pub struct Waiting {
    proposers: HashMap<ProposalId, Proposer>,
    readers: HashMap<ReaderId, Reader>,
    transferrers: HashMap<TransferId, Transferrer>,
    member_changers: HashMap<MemberChangeId, MemberChanger>,
}

impl Waiting {
    /// Returns the number of waiting reads.
    pub fn reads(&self) -> usize {
        self.readers.len()
    }

    /// Gives a command to the replica. Returns the replica's id for it if the replica has accepted
    /// it.
    pub fn propose(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        command: Bytes,
        answer: Proposer,
    ) -> Option<ProposalId> {
        match replica.propose(now, command) {
            Ok(id) => {
                self.proposers.insert(id, answer);
                Some(id)
            }
            Err(error) => {
                reply(Some(answer), Err(error));
                None
            }
        }
    }

    /// Gives a read to the replica.
    pub fn read(&mut self, replica: &mut Replica, now: Duration, answer: Reader) {
        if replica.rejects_clients() {
            return reply(Some(answer), Err(ReadError::NotLeader { leader: None }));
        }
        self.readers.insert(replica.read(now), answer);
    }

    /// Makes the replica transfer leadership.
    pub fn transfer(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        to: Option<NodeId>,
        answer: Transferrer,
    ) {
        self.transferrers.insert(replica.transfer(now, to), answer);
    }

    /// Makes the replica change a member.
    pub fn change_member(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        change: MemberChange,
        answer: MemberChanger,
    ) {
        self.member_changers.insert(replica.change_member(now, change), answer);
    }

    /// Makes the replica forget the reads whose clients no longer wait.
    pub fn forget_abandoned_reads(&mut self, replica: &mut Replica) {
        replica.retain_reads(|id| still_waits(&mut self.readers, &id));
    }

    /// Makes the replica forget the changes of members that have not begun and whose operators no longer wait.
    /// Otherwise such a change could undo what they have asked for since.
    pub fn forget_abandoned_changes(&mut self, replica: &mut Replica) {
        replica.retain_queued_changes(|id| still_waits(&mut self.member_changers, &id));
    }

    /// Sends a client the result of its command.
    pub fn answer_proposal(&mut self, id: ProposalId, result: Result<Bytes, ProposeError>) {
        reply(self.proposers.remove(&id), result);
    }

    /// Tells a client whether its read may be served.
    pub fn answer_read(&mut self, id: ReaderId, result: Result<Index, ReadError>) {
        reply(self.readers.remove(&id), result);
    }

    /// Tells an operator which server leads after the transfer.
    pub fn answer_transfer(&mut self, id: TransferId, result: Result<NodeId, TransferError>) {
        reply(self.transferrers.remove(&id), result);
    }

    /// Tells an operator whether the members are as requested.
    pub fn answer_member_change(
        &mut self,
        id: MemberChangeId,
        result: Result<(), MemberChangeError>,
    ) {
        reply(self.member_changers.remove(&id), result);
    }
}

fn reply<T>(client: Option<oneshot::Sender<T>>, result: T) {
    // The send fails only if the client no longer waits.
    let _ = client.map(|client| client.send(result));
}

/// Returns whether a client still waits, and forgets it otherwise. A request that is not here is one of the router.
fn still_waits<Id: Eq + Hash, T>(clients: &mut HashMap<Id, oneshot::Sender<T>>, id: &Id) -> bool {
    let waits = clients.get(id).is_none_or(|client| !client.is_closed());
    if !waits {
        clients.remove(id);
    }
    waits
}

#[cfg(test)]
mod tests {
    use raft_core::{
        Config, LeaderStability, Limits, Message, Node, Paper, RequestVoteReply, Term, Variant,
    };
    use raft_node_core::Bounds;
    use raft_node_core::decisions::replica::effect::{IdleWorkers, ReplicaEffect};
    use raft_node_core::decisions::replica::timers::Timing;
    use raft_node_core::messages::peer_message::PeerMessage;
    use raft_node_core::storage::log_store::for_tests::new_log;
    use raft_node_core::storage::sync_audit::Audit;

    use super::*;

    /// Returns the leader of two voters. A change of members has to wait until the other one answers.
    fn new_leader() -> Replica {
        let (id, limits, stability) = (NodeId(1), Limits::default(), LeaderStability::off());
        let variant = Variant::default();
        let config = Config { id, voters: [id, NodeId(2)].into(), limits, stability, variant };
        let (node, now) = (Node::boot(&Paper, config).unwrap(), Duration::ZERO);
        let mut replica = Replica::new(node, Timing::default(), Bounds::default(), now, 1, None);
        let (now, mut log) = (replica.timer(), new_log(&*Audit::new().1));
        replica.advance(now, false);
        for effect in replica.effects(now, IdleWorkers { disk: true, machine: true }) {
            if let ReplicaEffect::Commit { mark, writes } = effect {
                replica.durable(now, &log.commit_up_to(mark, writes).unwrap());
            }
        }
        let vote = Message::RequestVoteReply(RequestVoteReply { term: Term(1), granted: true });
        replica.receive(now, NodeId(2), PeerMessage::Message(vote));
        assert!(replica.leads());
        replica
    }

    #[test]
    fn a_change_is_forgotten_only_when_its_operator_has_gone() {
        let (mut replica, mut waiting) = (new_leader(), Waiting::default());
        let (answer, operator) = oneshot::channel();
        let (now, change) = (replica.timer(), MemberChange::Remove { server: NodeId(2) });
        waiting.change_member(&mut replica, now, change, answer);
        waiting.forget_abandoned_changes(&mut replica);
        assert_eq!(waiting.member_changers.len(), 1);
        drop(operator);
        waiting.forget_abandoned_changes(&mut replica);
        assert_eq!(waiting.member_changers.len(), 0);
    }
}
