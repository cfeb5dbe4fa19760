//! Chooses a random action. A [`Choice`] is drawn without knowledge of any state. It is later interpreted in a state,
//! where it selects either an enabled action or nothing.

use std::collections::BTreeSet;

use fastrand::Rng;
use raft_core::{Bytes, Index, Membership, Node, NodeId, ReadId, Role, Term, VariantInput};
use raft_trace::{Action, ApplyMode, Envelope, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::server::{Process, Server};

/// A leader with this many unapplied entries gets no more commands. More would only slow runs down, and the production
/// node applies backpressure when 64 commands are in flight.
const MAX_UNAPPLIED: u64 = 16;

/// The kind of action to choose.
#[derive(Clone, Copy, Debug)]
enum Kind {
    DeliverNew,
    DeliverAny,
    Drop,
    Duplicate,
    Sync,
    Apply,
    Propose,
    Read,
    Heartbeat,
    ElectionTimeout,
    LeaderSilent,
    CheckQuorum,
    TransferLeadership,
    EndTransfer,
    ChangeMembers,
    StartSnapshot,
    FinishSnapshot,
    Crash,
    Restart,
}

/// The weight of each kind. Crashes are rare, because otherwise nothing would ever be committed.
const WEIGHTS: [(u16, Kind); 19] = [
    (80, Kind::DeliverNew),
    (30, Kind::DeliverAny),
    (8, Kind::Drop),
    (6, Kind::Duplicate),
    (40, Kind::Sync),
    (20, Kind::Apply),
    (18, Kind::Propose),
    (8, Kind::Read),
    (8, Kind::Heartbeat),
    (8, Kind::ElectionTimeout),
    (8, Kind::LeaderSilent),
    (2, Kind::CheckQuorum),
    (2, Kind::TransferLeadership),
    (2, Kind::EndTransfer),
    (6, Kind::ChangeMembers),
    (3, Kind::StartSnapshot),
    (6, Kind::FinishSnapshot),
    (3, Kind::Crash),
    (6, Kind::Restart),
];

/// The weights of the kinds, in the order of [`WEIGHTS`].
pub(crate) struct Weights([u16; WEIGHTS.len()]);

/// The kinds of action that are enabled in a run, with one bit for each row of [`WEIGHTS`].
#[derive(Clone, Copy)]
pub(crate) struct Kinds(u32);

impl Kinds {
    pub(crate) const ALL: Kinds = Kinds(u32::MAX);

    /// Disables a random subset of the requests and faults (swarm testing), because one kind can mask a bug that
    /// another would expose.
    pub(crate) fn swarm(seed: u64) -> Kinds {
        use Kind::{
            ChangeMembers, Crash, Drop, Duplicate, Propose, Read, StartSnapshot, TransferLeadership,
        };
        let mut rng = Rng::with_seed(seed);
        let mut is_kept = |kind| match kind {
            Drop | Duplicate | Propose | Read | TransferLeadership | ChangeMembers
            | StartSnapshot | Crash => rng.bool(),
            _ => true,
        };
        Kinds(WEIGHTS.iter().rev().fold(0, |bits, (_, kind)| bits << 1 | u32::from(is_kept(*kind))))
    }
}

impl Kind {
    /// Returns whether a timeout or a request of this kind is meant for a node.
    fn is_for(self, node: &Node) -> bool {
        match self {
            Kind::ElectionTimeout => !node.is_leader(),
            Kind::LeaderSilent => matches!(node.role, Role::Follower { in_contact: true, .. }),
            Kind::Propose => {
                node.is_leader() && node.log.last_index().since(node.last_applied) < MAX_UNAPPLIED
            }
            _ => node.is_leader(),
        }
    }

    /// Returns whether this kind of action only completes work that another action has started.
    fn is_progress(self) -> bool {
        use Kind::{Apply, DeliverAny, DeliverNew, FinishSnapshot, Sync};
        matches!(self, DeliverNew | DeliverAny | Sync | Apply | FinishSnapshot)
    }
}

impl Weights {
    /// Returns the usual weights of the kinds that finish work: messages arrive, and disks and state machines work.
    pub(crate) fn of_progress() -> Weights {
        Weights(WEIGHTS.map(|(weight, kind)| if kind.is_progress() { weight } else { 0 }))
    }

    /// Returns the usual weights of all other kinds: timers, requests and faults.
    pub(crate) fn of_causes() -> Weights {
        Weights(WEIGHTS.map(|(weight, kind)| if kind.is_progress() { 0 } else { weight }))
    }

    /// Returns weights that favour the actions that lead to an election. With pre-vote or check quorum, an election can
    /// be won only after the followers have lost contact with their leader.
    pub(crate) fn of_elections() -> Weights {
        Weights(WEIGHTS.map(|(weight, kind)| match kind {
            Kind::LeaderSilent => 8 * weight,
            Kind::ElectionTimeout | Kind::Restart => weight,
            _ => 0,
        }))
    }

    /// Returns weights under which elections disturb each other: a timeout is nearly as likely as a delivery of any message.
    pub(crate) fn of_races() -> Weights {
        Weights(WEIGHTS.map(|(weight, kind)| match kind {
            Kind::ElectionTimeout => 20,
            Kind::DeliverAny | Kind::Sync => 40,
            Kind::DeliverNew | Kind::Drop => 0,
            _ => weight.min(2),
        }))
    }

    /// Returns weights under which a rare kind of action is as likely as any other, apart from deliveries.
    pub(crate) fn even() -> Weights {
        Weights(WEIGHTS.map(|(_, kind)| match kind {
            Kind::DeliverAny => 4,
            Kind::Drop => 0,
            _ => 1,
        }))
    }

    /// Returns whether a timer, a request or a fault can be chosen.
    pub(crate) fn has_causes(&self) -> bool {
        WEIGHTS.iter().zip(self.0).any(|((_, kind), weight)| weight > 0 && !kind.is_progress())
    }

    /// Sets the weights of all disabled kinds to zero.
    pub(crate) fn within(self, Kinds(kinds): Kinds) -> Weights {
        Weights(std::array::from_fn(|row| if kinds >> row & 1 == 1 { self.0[row] } else { 0 }))
    }

    /// Returns the usual weights of all kinds.
    pub(crate) fn of_all() -> Weights {
        Weights(WEIGHTS.map(|(weight, _)| weight))
    }

    /// Uses the bits of `random` to disable each kind, keep its weight, or make it much more frequent.
    pub(crate) fn swarm(self, mut random: u64) -> Weights {
        Weights(self.0.map(|weight| {
            let factor = [0, 0, 0, 1, 1, 1, 1, 8][(random % 8) as usize];
            random /= 8;
            weight * factor
        }))
    }
}

/// The part of a state that a choice selects from: servers and messages in flight.
pub(crate) struct Scene<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
    pub(crate) servers: Vec<&'a Server>,
    pub(crate) messages: Vec<&'a Envelope>,
    /// The number of actions so far. It makes commands and read ids unique.
    pub(crate) done: usize,
}

impl Scene<'_> {
    fn process(&self, id: NodeId) -> Option<&Process> {
        self.servers.iter().find(|server| server.id == id)?.process.as_ref()
    }
}

/// Random numbers that select a kind of action, a server or message, and the action's parameters.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Choice {
    kind: u16,
    which: u16,
    how: u16,
}

impl Choice {
    pub(crate) fn draw(rng: &mut Rng) -> Choice {
        Choice { kind: rng.u16(..), which: rng.u16(..), how: rng.u16(..) }
    }

    /// Returns the action that this choice selects in a scene, if any.
    pub(crate) fn action(self, scene: &Scene<'_>, weights: &Weights) -> Option<Action> {
        let Scene { settings, ref servers, ref messages, .. } = *scene;
        let message = |wanted: &dyn Fn(&Envelope) -> bool| {
            self.pick(messages.iter().copied().filter(|envelope| wanted(envelope))).cloned()
        };
        let server =
            |wanted: &dyn Fn(&Server, &Process) -> bool| Some(self.running(scene, wanted)?.id);
        let arrives = |envelope: &Envelope| scene.process(envelope.to).is_some();
        Some(match self.kind(weights)? {
            Kind::DeliverNew => {
                let newest = messages.iter().copied().filter(|e| arrives(e)).map(term).max()?;
                Action::Deliver(message(&|e| arrives(e) && term(e) == newest)?)
            }
            Kind::DeliverAny => Action::Deliver(message(&arrives)?),
            Kind::Drop => Action::Drop(message(&|_| true)?),
            Kind::Duplicate => Action::Duplicate(message(&|_| true)?),
            Kind::Sync => {
                let server = server(&|_, process| !process.writes.is_empty())?;
                let waiting = scene.process(server)?.writes.len();
                Action::Sync { server, writes: 1 + self.at_most(waiting - 1) }
            }
            Kind::Apply => {
                Action::Apply { server: server(&|_, process| !process.apply_queue.is_empty())? }
            }
            Kind::StartSnapshot => {
                let server = server(&|server, process| {
                    server.state_machine.len() as u64 > process.node.log.base().index.0
                })?;
                Action::StartSnapshot { server }
            }
            Kind::FinishSnapshot => {
                Action::FinishSnapshot { server: server(&|_, process| process.storing.is_some())? }
            }
            Kind::Crash => self.crash(settings, self.running(scene, &|_, _| true)?)?,
            Kind::Restart => {
                let down = servers.iter().filter(|server| server.process.is_none());
                Action::Restart { server: self.pick(down)?.id }
            }
            timer_or_request => {
                // Any server may get it. If that one only ignores or refuses it, it goes to one whose role it is for.
                let any = self.running(scene, &|_, _| true)?;
                let action = self.input(timer_or_request, any, scene)?;
                if any.reacts_out_of_role(scene.protocol, &action, Term(u64::MAX)) {
                    return Some(action);
                }
                let is_meant = |_: &Server, it: &Process| timer_or_request.is_for(&it.node);
                self.input(timer_or_request, self.running(scene, &is_meant)?, scene)?
            }
        })
    }

    /// Returns one of these inputs for a server that acts on it.
    pub(crate) fn variant_input(
        self,
        scene: &Scene<'_>,
        inputs: &[VariantInput],
    ) -> Option<Action> {
        let input = inputs[self.at_most(inputs.len().checked_sub(1)?)];
        let action = |it: &Server| Action::Variant { server: it.id, input };
        let reacts = |it: &Server, _: &Process| {
            it.reacts_out_of_role(scene.protocol, &action(it), Term(u64::MAX))
        };
        self.running(scene, &reacts).map(action)
    }

    fn running<'s>(
        self,
        scene: &Scene<'s>,
        wanted: &dyn Fn(&Server, &Process) -> bool,
    ) -> Option<&'s Server> {
        let is_wanted =
            |it: &&Server| it.process.as_ref().is_some_and(|process| wanted(it, process));
        self.pick(scene.servers.iter().copied().filter(is_wanted))
    }

    /// Returns a timeout or a request of this kind for a server that is up.
    fn input(self, kind: Kind, to: &Server, scene: &Scene<'_>) -> Option<Action> {
        let (server, Scene { settings, done, .. }) = (to.id, scene);
        Some(match kind {
            Kind::Propose => {
                Action::Propose { server, command: Bytes::from(format!("c{done}").as_str()) }
            }
            Kind::Read => Action::Read { server, id: ReadId(*done as u64) },
            Kind::Heartbeat => Action::Heartbeat { server },
            Kind::ElectionTimeout => Action::ElectionTimeout { server },
            Kind::LeaderSilent => Action::LeaderSilent { server },
            Kind::CheckQuorum => Action::CheckQuorum { server },
            Kind::TransferLeadership => {
                Action::TransferLeadership { server, to: self.any_id(settings) }
            }
            Kind::EndTransfer => Action::EndTransfer { server },
            Kind::ChangeMembers => {
                let (voters, learners) = self.members(&to.node()?.membership, settings);
                Action::ChangeMembers { server, voters, learners }
            }
            _ => return None,
        })
    }

    fn kind(self, Weights(weights): &Weights) -> Option<Kind> {
        let mut left = self.kind.checked_rem(weights.iter().sum())?;
        let is_hit = |weight: &u16| left.checked_sub(*weight).map(|rest| left = rest).is_none();
        Some(WEIGHTS[weights.iter().position(is_hit)?].1)
    }

    fn any_id(self, settings: &Settings) -> NodeId {
        NodeId(1 + u64::from(self.how) % settings.servers)
    }

    /// Returns a new membership with one voter fewer, one voter more, or one learner more. The changes are small so
    /// that the leader accepts most of them.
    fn members(
        self,
        now: &Membership,
        settings: &Settings,
    ) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        let (mut voters, mut learners) = (now.voters.clone(), now.learners.clone());
        let id = self.any_id(settings);
        if learners.remove(&id) {
            voters.insert(id);
        } else if voters.len() > 1 && voters.remove(&id) {
            // The removed voter either leaves the cluster or stays as a learner.
            learners.extend((self.how >> 8 & 1 == 1).then_some(id));
        } else if !voters.contains(&id) {
            learners.insert(id);
        }
        (voters, learners)
    }

    fn pick<T>(self, mut from: impl Iterator<Item = T> + Clone) -> Option<T> {
        from.nth(usize::from(self.which).checked_rem(from.clone().count())?)
    }

    fn at_most(self, limit: usize) -> usize {
        usize::from(self.how) % (limit + 1)
    }

    /// Returns a crash that preserves some of the pending writes, and as much of the state machine as is consistent
    /// with the resulting disk, or less.
    fn crash(self, settings: &Settings, server: &Server) -> Option<Action> {
        let writes = &server.process.as_ref()?.writes;
        let writes_kept = self.at_most(writes.len());
        let mut disk = server.disk.clone();
        writes.iter().take(writes_kept).for_each(|(_, write)| disk.write(write));
        let base = disk.log.base().index;
        let applied = match settings.apply {
            ApplyMode::AtOnce => base,
            ApplyMode::Separate => base.max(Index(server.state_machine.len() as u64)),
        };
        let volatile = usize::try_from(applied.since(base)).ok()?;
        let applied_kept = base.plus(usize::from(self.how >> 4) % (volatile + 1));
        Some(Action::Crash { server: server.id, writes_kept, applied_kept })
    }
}

fn term(envelope: &Envelope) -> Term {
    envelope.message.term()
}
