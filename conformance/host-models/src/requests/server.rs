//! One server: the shipped router beside an abstract replica, driven as the event loop drives it.

use std::rc::Rc;
use std::time::Duration;

use raft_core::NodeId;
use raft_node_core::decisions::replica::effect::ReplicaEffect;
use raft_node_core::decisions::router::{Consensus as _, Router};
use raft_node_core::{CallError, Reply};

use super::action::{Kept, Message, Request, Step, VOTERS, Via};
use super::machine::Machine;
use super::raft::{KEY_LIFETIME, Knowledge, Replica, TICK, TIMEOUT};
use crate::shared::{Shared, cached};

#[derive(Clone, Copy, Hash)]
pub(super) enum Input<'a> {
    Step(Step),
    Message(&'a Message),
    /// The log and the state of the leader.
    Leader(&'a Shared<Knowledge>, &'a Shared<Machine>, Via),
}

pub(super) struct Output {
    pub(super) server: Shared<Server>,
    pub(super) messages: Vec<Message>,
    pub(super) replies: Vec<(u8, Result<Reply, CallError>)>,
}

#[derive(Clone, Hash)]
pub(super) struct Server {
    router: Router<u8, Replica>,
    pub(super) replica: Replica,
    session: u64,
    /// Each server has its own clock, which moves only when one of its timers fires.
    pub(super) now: Duration,
    pub(super) has_failed: bool,
    /// Whether reads have arrived since the router was last advanced.
    pub(super) is_in_turn: bool,
}

impl Shared<Server> {
    pub(super) fn after(&self, input: Input<'_>) -> Rc<Output> {
        cached(("server", self, input), || {
            let (mut server, from) = (Server::clone(self), self.replica.id());
            server.handle(input);
            let message = |(to, body)| Message { from, to, body: Shared::new(body) };
            let messages = server.router.take_messages().into_iter().map(message).collect();
            let replies = server.router.take_replies(&server.replica);
            Rc::new(Output { server: Shared::new(server), messages, replies })
        })
    }
}

impl Server {
    pub(super) fn new(id: NodeId, capacity: usize) -> Server {
        Server::start(Replica::new(id, capacity), 10 * id.0)
    }

    fn start(replica: Replica, session: u64) -> Server {
        let router = Router::for_any_replica(replica.id(), VOTERS.into(), session);
        Server {
            router,
            replica,
            session,
            now: Duration::ZERO,
            has_failed: false,
            is_in_turn: false,
        }
    }

    pub(super) fn has_timer(&self) -> bool {
        self.router.deadline(&self.replica).is_some()
    }

    fn handle(&mut self, input: Input<'_>) {
        match input {
            _ if self.has_failed => return,
            Input::Step(step) => self.step(step),
            Input::Message(Message { from, body, .. }) => {
                self.router.receive(&mut self.replica, self.now, *from, (**body).clone());
            }
            Input::Leader(log, machine, via) => {
                self.replica.log = log.with(Knowledge::trim);
                // The router retries at a new leader before it learns what became of its earlier attempts.
                self.advance();
                match via {
                    Via::Entries => self.apply(),
                    Via::UnappliedEntries => {}
                    Via::Snapshot => self.answer(|replica| replica.install(machine)),
                }
            }
        }
        // Reads that arrive in one turn share a read index.
        self.is_in_turn = matches!(input, Input::Step(Step::Call(_, Request::Read)));
        if !self.is_in_turn {
            self.advance();
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Call(number, request) => {
                self.router.call(&self.replica, self.now, request.to_call(number), number);
            }
            Step::EndTurn => {}
            Step::Commit => {
                self.replica.log = self.replica.log.with(|log| log.committed += 1);
                self.apply();
            }
            Step::ConfirmReads => self.answer(Replica::confirm_reads),
            Step::StoreRequestedSnapshot | Step::Compact => self.replica.store_snapshot(),
            Step::Tick => self.now += TICK,
            Step::Timeout => self.now += TIMEOUT,
            Step::Age => self.now += KEY_LIFETIME / 2,
            Step::GiveUp => self.answer(Replica::give_up),
            Step::Overload => self.replica.is_overloaded = true,
            Step::Restart(kept) => {
                self.replica.restart(kept);
                *self = Server::start(self.replica.clone(), self.session + 1);
            }
            Step::Fail => {
                self.step(Step::Restart(Kept::Nothing));
                self.has_failed = true;
            }
        }
    }

    fn advance(&mut self) {
        self.router.advance(&mut self.replica, self.now);
        self.answer(Replica::settle);
    }

    fn apply(&mut self) {
        while let Some(effects) = self.replica.apply_next() {
            self.answer(|_| effects);
        }
    }

    fn answer(&mut self, effects: impl FnOnce(&mut Replica) -> Vec<ReplicaEffect>) {
        for effect in effects(&mut self.replica) {
            self.router.take_effect(&mut self.replica, self.now, effect);
        }
    }
}
