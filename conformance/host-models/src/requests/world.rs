//! The cluster, its network, and what its callers have seen.

use itertools::Itertools as _;
use raft_core::{Entry, Index, NodeId};
use raft_node_core::decisions::router::Consensus as _;
use raft_node_core::{CallError, Reply, StateMachine as _};

use super::action::{Action, Kept, Kind, Message, NEWCOMER, Request, Step, VOTERS, Via, call_of};
use super::machine::Machine;
use super::raft::{Replica, applied};
use super::server::{Input, Server};
use crate::shared::{Shared, fingerprint};

/// A call, as its caller sees it.
#[derive(Clone, Debug, Hash)]
pub(super) struct Record {
    pub(super) server: NodeId,
    pub(super) request: Request,
    pub(super) result: Option<Result<Reply, CallError>>,
    /// Whether a timeout or the end of its process has ended it.
    pub(super) was_cut_short: bool,
    /// For a read or a snapshot: the index that it has to cover, and the index that the server had at the reply.
    pub(super) required: Index,
    pub(super) reached: Index,
    /// Whether the newcomer was a voter in the log of the server at the reply.
    pub(super) saw_promotion: bool,
    /// Whether it has an idempotency key, and the network has duplicated a message with its command.
    pub(super) was_duplicated: bool,
}

#[derive(Clone, PartialEq, Hash)]
pub(super) struct World {
    pub(super) servers: Vec<Shared<Server>>,
    /// The winner of the latest election. Its log has all committed entries, also after it has stopped leading.
    pub(super) elected: NodeId,
    /// The state after all committed entries.
    pub(super) committed: Shared<Machine>,
    /// Sorted by link. Each link delivers in order, as TCP does.
    links: Vec<Message>,
    /// The messages that can arrive at any time, or never.
    pub(super) late: Vec<Message>,
    pub(super) calls: Shared<Vec<Record>>,
    /// The commit index each time that half a lifetime of keys has passed.
    pub(super) ages: Vec<Index>,
}

fn place(id: NodeId) -> usize {
    usize::try_from(id.0 - 1).expect("there are three servers")
}

impl World {
    /// Returns a cluster that has no leader yet.
    pub(super) fn new(servers: u64, capacity: usize) -> World {
        let servers =
            (1..=servers).map(|id| Shared::new(Server::new(NodeId(id), capacity))).collect_vec();
        World {
            committed: servers[0].replica.machine.clone(),
            servers,
            elected: VOTERS[0],
            links: Vec::new(),
            late: Vec::new(),
            calls: Shared::new(Vec::new()),
            ages: Vec::new(),
        }
    }

    pub(super) fn server(&self, id: NodeId) -> &Shared<Server> {
        &self.servers[place(id)]
    }

    pub(super) fn leader(&self) -> &Replica {
        &self.server(self.elected).replica
    }

    pub(super) fn committed_entries(&self) -> &[Entry] {
        &self.leader().log.entries[..applied(&self.committed)]
    }

    fn uncommitted(&self) -> usize {
        self.leader().log.entries.len() - applied(&self.committed)
    }

    pub(super) fn running(&self, test: impl Fn(&Server) -> bool) -> impl Iterator<Item = NodeId> {
        self.servers.iter().filter(move |it| !it.has_failed && test(it)).map(|it| it.replica.id())
    }

    fn followers(&self) -> impl Iterator<Item = NodeId> {
        let members = self.leader().membership();
        self.running(|it| self.leader().leads() && it.replica.id() != self.elected)
            .filter(|id| members.is_voter(*id) || members.learners.contains(id))
    }

    fn next_messages(&self) -> impl Iterator<Item = Message> {
        self.links.iter().dedup_by(|a, b| (a.from, a.to) == (b.from, b.to)).cloned()
    }

    /// Returns the actions that happen sooner or later, without a timer or a fault.
    pub(super) fn progress(&self) -> Vec<Action> {
        let at = |step| move |id| Action::At(id, step);
        let mut actions = Vec::new();
        if self.leader().leads() {
            actions.extend((self.uncommitted() > 0).then_some(self.elected).map(at(Step::Commit)));
            actions.push(Action::At(self.elected, Step::ConfirmReads));
        } else {
            actions.extend(self.faults(Kind::Elect));
        }
        actions.extend(self.running(|it| it.is_in_turn).map(at(Step::EndTurn)));
        actions.extend(
            self.running(|it| it.replica.wants_snapshot).map(at(Step::StoreRequestedSnapshot)),
        );
        actions.extend(self.next_messages().map(Action::Deliver));
        actions.extend(self.followers().map(|id| Action::Follow(id, Via::Entries)));
        actions
    }

    pub(super) fn faults(&self, kind: Kind) -> Vec<Action> {
        let at = |step, test: fn(&Server) -> bool| {
            self.running(test).map(|id| Action::At(id, step)).collect_vec()
        };
        let is_behind =
            |id: &NodeId| self.server(*id).replica.last_applied() < self.committed.applied();
        let follow =
            |via| self.followers().filter(is_behind).map(|id| Action::Follow(id, via)).collect();
        match kind {
            Kind::Tick => at(Step::Tick, Server::has_timer),
            Kind::Timeout => at(Step::Timeout, Server::has_timer),
            Kind::GiveUp => at(Step::GiveUp, |_| true),
            Kind::Overload => at(Step::Overload, |it| it.replica.leads()),
            Kind::Restart => [Kept::Nothing, Kept::State, Kept::StateAndAnswers]
                .map(|kept| at(Step::Restart(kept), |_| true))
                .concat(),
            Kind::Fail => at(Step::Fail, |it| it.replica.leads()),
            Kind::Compact => at(Step::Compact, |_| true),
            Kind::Install => follow(Via::Snapshot),
            Kind::Lag => follow(Via::UnappliedEntries),
            Kind::Elect => self
                .running(|it| VOTERS.contains(&it.replica.id()))
                .cartesian_product(0..=self.uncommitted())
                .map(|(id, kept)| Action::Elect(id, kept))
                .collect(),
            // An open call would time out.
            Kind::Age => Vec::from_iter(
                self.calls.iter().all(|it| it.result.is_some()).then_some(Action::Age),
            ),
            Kind::Duplicate => self.next_messages().map(Action::Duplicate).collect(),
            Kind::Delay => self.next_messages().map(Action::Delay).collect(),
        }
    }

    /// Returns the next state, unless the action changes nothing.
    pub(super) fn after(&self, action: &Action) -> Option<World> {
        let mut next = self.clone();
        match action {
            Action::At(id, step) => next.step(*id, *step),
            Action::Age => {
                next.ages.push(self.committed.applied());
                self.running(|_| true).for_each(|id| next.step(id, Step::Age));
            }
            Action::Follow(id, via) => {
                next.input(*id, Input::Leader(&self.leader().log, &self.committed, *via));
            }
            Action::Elect(id, kept) => {
                let log =
                    self.leader().log.with(|it| it.elect(*id, applied(&self.committed) + kept));
                next.elected = *id;
                next.input(*id, Input::Leader(&log, &self.committed, Via::Entries));
            }
            Action::Deliver(message) | Action::Duplicate(message) | Action::Delay(message) => {
                next.links.remove(self.links.iter().position(|it| it == message)?);
                if !matches!(action, Action::Deliver(_)) {
                    next.late.push(message.clone());
                    next.late.sort_by_key(fingerprint);
                }
                if matches!(action, Action::Duplicate(_)) {
                    next.note_duplicates(message);
                }
                if !matches!(action, Action::Delay(_)) {
                    next.input(message.to, Input::Message(message));
                }
            }
            Action::DeliverLate(message) => {
                next.late.remove(self.late.iter().position(|it| it == message)?);
                next.input(message.to, Input::Message(message));
            }
        }
        (next != *self).then_some(next)
    }

    fn note_duplicates(&mut self, message: &Message) {
        for number in message.body.commands().filter_map(call_of) {
            self.calls = self.calls.with(|calls| {
                let call = &mut calls[usize::from(number)];
                call.was_duplicated = call.request.has_key();
            });
        }
    }

    fn step(&mut self, server: NodeId, step: Step) {
        match step {
            Step::Call(_, request) => {
                let required = match request {
                    Request::Read => self.committed.applied(),
                    Request::Snapshot => self.server(server).replica.last_applied(),
                    _ => Index::ZERO,
                };
                let record = Record {
                    server,
                    request,
                    result: None,
                    was_cut_short: false,
                    required,
                    reached: Index::ZERO,
                    saw_promotion: false,
                    was_duplicated: false,
                };
                self.calls = self.calls.with(|calls| calls.push(record));
            }
            Step::Restart(_) | Step::Fail => {
                self.calls = self.calls.with(|calls| {
                    for call in
                        calls.iter_mut().filter(|it| it.server == server && it.result.is_none())
                    {
                        (call.result, call.was_cut_short) = (Some(Err(CallError::Unknown)), true);
                    }
                });
            }
            _ => {}
        }
        self.input(server, Input::Step(step));
    }

    fn input(&mut self, id: NodeId, input: Input<'_>) {
        let output = self.server(id).after(input);
        let replica = &output.server.replica;
        self.servers[place(id)] = output.server.clone();
        if replica.last_applied() > self.committed.applied() {
            self.committed = replica.machine.clone();
        }
        self.links.extend_from_slice(&output.messages);
        self.links.sort_by_key(|it| (it.from, it.to));
        for (number, result) in &output.replies {
            let reached = match self.calls[usize::from(*number)].request {
                Request::Join if result.is_err() => {
                    self.input(id, Input::Step(Step::Call(*number, Request::Join)));
                    continue;
                }
                Request::Read => replica.last_applied(),
                Request::Snapshot => replica.stored_snapshot().unwrap_or(Index::ZERO),
                _ => Index::ZERO,
            };
            self.calls = self.calls.with(|calls| {
                let call = &mut calls[usize::from(*number)];
                (call.result, call.reached) = (Some(result.clone()), reached);
                call.saw_promotion = replica.membership().is_voter(NEWCOMER);
                call.was_cut_short = matches!(input, Input::Step(Step::Timeout));
            });
        }
    }
}
