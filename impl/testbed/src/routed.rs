//! The frontend of a node with sessions: its [`Router`] takes calls at any server, and forwards them to the leader.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::NodeId;
use raft_node_core::decisions::replica::Replica;
use raft_node_core::decisions::replica::effect::ReplicaEffect;
use raft_node_core::decisions::router::Router;
use raft_node_core::messages::forwarded::Forwarded;
use raft_node_core::messages::wire::HEADER;
use raft_node_core::{Call, CallError, Reply};

use crate::application::{ExchangeId, Frontend, Proposed};
use crate::failure::Failure;
use crate::server::{ClientAnswer, Sent, Setup};

/// The end of a call.
#[derive(Debug)]
pub struct Ended(pub Result<Reply, CallError>);

impl std::hash::Hash for Ended {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.0.as_ref().ok().hash(state);
    }
}

/// The router of a process, and the calls that it has.
pub struct Routed {
    router: Router<ExchangeId>,
    open: BTreeSet<ExchangeId>,
}

impl Routed {
    /// Creates the router of a process that starts. `seed` is a fresh random number.
    pub fn new(setup: &Setup, seed: u64) -> Routed {
        let router = Router::new(setup.id, setup.founders.clone(), seed);
        Routed { router, open: BTreeSet::new() }
    }
}

impl Frontend for Routed {
    type Request = Call;
    type Response = Ended;

    const LISTS_COMMANDS: bool = false;

    fn receive(
        &mut self,
        replica: &Replica,
        now: Duration,
        id: ExchangeId,
        call: &Call,
    ) -> Result<(), Failure> {
        self.open.insert(id);
        self.router.call(replica, now, call.clone(), id);
        Ok(())
    }

    fn hang_up(&mut self, id: ExchangeId) {
        self.open.remove(&id);
    }

    fn has(&self, id: ExchangeId) -> bool {
        self.open.contains(&id)
    }

    fn advance(&mut self, replica: &mut Replica, now: Duration, _: &mut Proposed) {
        self.router.advance(replica, now);
    }

    fn tell(&mut self, replica: &mut Replica, now: Duration, told: ClientAnswer) {
        let effect = match told {
            ClientAnswer::Proposal(id, result) => ReplicaEffect::AnswerProposal(id, result),
            ClientAnswer::Read(id, result) => ReplicaEffect::AnswerRead(id, result),
            ClientAnswer::MemberChange(id, result) => ReplicaEffect::AnswerMemberChange(id, result),
            ClientAnswer::Transfer(..) => return,
        };
        self.router.take_effect(replica, now, effect);
    }

    fn poll(&mut self, replica: &Replica) -> Vec<(ExchangeId, Ended)> {
        let replies = self.router.take_replies(replica).into_iter();
        replies.filter(|(id, _)| self.open.remove(id)).map(|(id, it)| (id, Ended(it))).collect()
    }

    fn take_sent(&mut self) -> Vec<Sent> {
        let frame = |(to, forwarded): (NodeId, Forwarded)| {
            let mut bytes = Vec::new();
            forwarded.encode(&mut bytes);
            Sent::Frames(to, bytes)
        };
        self.router.take_messages().into_iter().map(frame).collect()
    }

    fn arrive(&mut self, replica: &mut Replica, now: Duration, from: NodeId, frame: &[u8]) -> bool {
        let forwarded = frame.get(HEADER..).and_then(Forwarded::decode);
        forwarded.map(|it| self.router.receive(replica, now, from, it)).is_some()
    }

    fn deadline(&self, replica: &Replica) -> Option<Duration> {
        self.router.deadline(replica)
    }
}
