//! State collapsing and transition caching: numbers for servers, messages and histories, and the local transitions.
//!
//! A step depends only on the server and its input. So every local transition is computed once and
//! looked up afterwards (SPIN's collapse mode and the transition caching of `LTSmin`). So is the relevance of each
//! message to each server, by which dead messages are removed.

use std::hash::{DefaultHasher, Hasher as _};
use std::sync::Arc;

use itertools::Itertools as _;

use crate::concurrent_map::ConcurrentMap;
use crate::hash::{content_hash, mix};
use crate::intern::{Interner, number, pair};
use crate::message_set::{MessageId, MessageSets, SetId};
use crate::system::{Findings, Input, MAX_SERVERS, Relevance, ServerStep, System};

/// The number of a server's state.
pub(crate) type ServerId = u32;
/// The number of the used budgets.
pub(crate) type UsedId = u32;
/// The number of a history.
pub(crate) type HistoryId = u32;

type Observed = ([ServerId; MAX_SERVERS], HistoryId);

/// An input of a server, in one word: the number of a message or of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Label(u32);

impl Label {
    const ACTION: u32 = 1 << 31;

    pub(crate) fn receive(message: MessageId) -> Label {
        assert!(message < Label::ACTION, "fewer than 2^31 messages fit in memory");
        Label(message)
    }

    fn act(action: u32) -> Label {
        assert!(action < Label::ACTION, "fewer than 2^31 actions fit in memory");
        Label(Label::ACTION | action)
    }

    /// Returns the message that arrives; none if the input is an action.
    pub(crate) fn message(self) -> Option<MessageId> {
        (self.0 & Label::ACTION == 0).then_some(self.0)
    }
}

/// Whether messages that were removed count as inputs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removed {
    Included,
    LeftOut,
}

/// A local transition that stands for all its renamings: the fingerprint of their class, a server, and its input.
pub(crate) type Class = (u64, ServerId, Label);

/// The [`Relevance`] of a message, in one word.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Relevant(u32);

impl Relevant {
    /// The message can make no difference. It is the largest number that a [`ConcurrentMap`] holds.
    const DEAD: Relevant = Relevant(u32::MAX - 1);
    const REFUSED: u32 = 1 << 31;

    /// Returns the message, or the one that replaces it; none if it can make no difference.
    pub(crate) fn message(self) -> Option<MessageId> {
        (self.0 != Relevant::DEAD.0).then_some(self.0 & !Relevant::REFUSED)
    }

    pub(crate) fn is_refused(self) -> bool {
        self.0 != Relevant::DEAD.0 && self.0 & Relevant::REFUSED != 0
    }
}

/// Messages to send: sets of them, each with the place of its receiver.
pub(crate) type Sends = Box<[(u8, SetId)]>;

/// A local transition: the result of one server's step at one input.
pub(crate) struct Transition<S: System> {
    pub(crate) server: ServerId,
    /// The messages that it sends, in order.
    pub(crate) sent: Box<[MessageId]>,
    /// The same messages by receiver.
    pub(crate) sends: Sends,
    pub(crate) facts: Box<[S::Fact]>,
    pub(crate) findings: Findings,
    /// Whether [`System::check`] can return other findings after it.
    pub(crate) affects_check: bool,
    /// The answer of [`System::may_postpone`].
    pub(crate) may_postpone: bool,
}

/// The stored facts about one server and one input.
pub(crate) struct KnownTransition<S: System> {
    from: ServerId,
    label: Label,
    /// None if the server cannot take the input.
    pub(crate) transition: Option<Transition<S>>,
    /// Whether the transition only sends messages: it changes neither the server nor the history.
    pub(crate) is_idle: bool,
}

struct KnownServer<S: System> {
    server: S::Server,
    learns_from_refusals: bool,
    /// Its hash under each renaming.
    hashes: Box<[u64]>,
}

struct KnownMessage<S: System> {
    message: S::Message,
    /// Its hash under each renaming.
    hashes: Box<[u64]>,
    to: u8,
}

/// The parts of all states of a system, and its local transitions.
pub(crate) struct Cache<S: System> {
    pub(crate) system: Arc<S>,
    /// The renamings, each with the new place of the server at every place. Without symmetry, only
    /// the first renaming, which moves nothing.
    pub(crate) renamings: Vec<Vec<usize>>,
    /// For each renaming and each place, the place from which its server comes.
    pub(crate) origins: Vec<Vec<usize>>,
    /// Whether messages that cannot make a difference are removed.
    prune: bool,
    servers: Interner<KnownServer<S>>,
    messages: Interner<KnownMessage<S>>,
    histories: Interner<(S::History, u64)>,
    used: Interner<(S::Used, u64)>,
    actions: Interner<S::Action>,
    pub(crate) sets: MessageSets,
    transition_ids: ConcurrentMap,
    transitions: boxcar::Vec<KnownTransition<S>>,
    /// By server and message: [`Relevant`].
    relevant: ConcurrentMap,
    history_step_ids: ConcurrentMap,
    history_steps: boxcar::Vec<(HistoryId, Findings)>,
    /// Servers and a history, with the history after it has observed them.
    observations: Interner<(Observed, HistoryId)>,
    renamed_servers: ConcurrentMap,
    renamed_messages: ConcurrentMap,
    renamed_sets: ConcurrentMap,
}

impl<S: System> Cache<S> {
    pub(crate) fn new(system: Arc<S>, symmetry: bool, prune: bool) -> Cache<S> {
        let mut renamings = system.renamings();
        renamings.truncate(if symmetry { renamings.len() } else { 1 });
        let origins = renamings.iter().map(|places| {
            (0..places.len())
                .filter_map(|to| places.iter().position(|place| *place == to))
                .collect()
        });
        Cache {
            system,
            origins: origins.collect(),
            renamings,
            prune,
            servers: Interner::new(),
            messages: Interner::new(),
            histories: Interner::new(),
            used: Interner::new(),
            actions: Interner::new(),
            sets: MessageSets::new(),
            transition_ids: ConcurrentMap::new(),
            relevant: ConcurrentMap::new(),
            transitions: boxcar::Vec::new(),
            history_step_ids: ConcurrentMap::new(),
            history_steps: boxcar::Vec::new(),
            observations: Interner::new(),
            renamed_servers: ConcurrentMap::new(),
            renamed_messages: ConcurrentMap::new(),
            renamed_sets: ConcurrentMap::new(),
        }
    }

    /// Returns the number of servers.
    pub(crate) fn server_count(&self) -> usize {
        self.renamings[0].len()
    }

    /// Frees the memory of maps that have been replaced by larger ones.
    pub(crate) fn free_old_maps(&mut self) {
        self.servers.free_old_maps();
        self.messages.free_old_maps();
        self.histories.free_old_maps();
        self.sets.free_old_maps();
        self.transition_ids.free_old();
        self.relevant.free_old();
        self.history_step_ids.free_old();
        self.observations.free_old_maps();
        self.renamed_servers.free_old();
        self.renamed_messages.free_old();
        self.renamed_sets.free_old();
    }

    pub(crate) fn intern_server(&self, server: &S::Server) -> ServerId {
        let same = |known: &KnownServer<S>| known.server == *server;
        self.servers.intern(content_hash(server), same, || {
            let renamed = (1..self.renamings.len()).map(|renaming| {
                let mut hasher = DefaultHasher::new();
                self.system.hash_renamed(renaming, server, &mut hasher);
                hasher.finish()
            });
            let hashes = std::iter::once(content_hash(server)).chain(renamed).collect();
            let learns_from_refusals = self.system.learns_from_refusals(server);
            KnownServer { server: server.clone(), learns_from_refusals, hashes }
        })
    }

    pub(crate) fn intern_message(&self, message: &S::Message) -> MessageId {
        let hash = content_hash(message);
        let same = |known: &KnownMessage<S>| known.message == *message;
        self.messages.intern(hash, same, || {
            let to = u8::try_from(self.system.receiver(message)).expect("few servers");
            let renamed = (1..self.renamings.len())
                .map(|renaming| content_hash(&self.system.rename_message(renaming, message)));
            let hashes = std::iter::once(hash).chain(renamed).collect();
            KnownMessage { message: message.clone(), hashes, to }
        })
    }

    pub(crate) fn intern_history(&self, history: &S::History) -> HistoryId {
        let hash = content_hash(history);
        self.histories.intern(hash, |known| known.0 == *history, || (history.clone(), hash))
    }

    pub(crate) fn intern_used(&self, used: S::Used) -> UsedId {
        let hash = content_hash(&used);
        self.used.intern(hash, |known| known.0 == used, || (used, hash))
    }

    pub(crate) fn server(&self, id: ServerId) -> &S::Server {
        &self.servers.get(id).server
    }

    pub(crate) fn learns_from_refusals(&self, id: ServerId) -> bool {
        self.servers.get(id).learns_from_refusals
    }

    pub(crate) fn message(&self, id: MessageId) -> &S::Message {
        &self.messages.get(id).message
    }

    pub(crate) fn receiver(&self, id: MessageId) -> usize {
        usize::from(self.messages.get(id).to)
    }

    pub(crate) fn history(&self, id: HistoryId) -> &S::History {
        &self.histories.get(id).0
    }

    pub(crate) fn used(&self, id: UsedId) -> S::Used {
        self.used.get(id).0
    }

    /// Returns the input of a label.
    pub(crate) fn input(&self, label: Label) -> Input<'_, S> {
        match label.message() {
            Some(message) => Input::Receive(self.message(message)),
            None => Input::Act(*self.actions.get(label.0 & !Label::ACTION)),
        }
    }

    /// Returns a hash of the contents of servers, budgets and history.
    pub(crate) fn tuple_hash(&self, servers: &[ServerId], used: UsedId, history: HistoryId) -> u64 {
        let rest = self.used.get(used).1 ^ mix(self.histories.get(history).1);
        servers.iter().fold(rest, |hash, id| mix(hash ^ self.servers.get(*id).hashes[0]))
    }

    /// Returns the hashes of a server's content, one for each renaming.
    pub(crate) fn server_hashes(&self, id: ServerId) -> &[u64] {
        &self.servers.get(id).hashes
    }

    /// Returns the hashes of a message's content, one for each renaming.
    pub(crate) fn message_hashes(&self, id: MessageId) -> &[u64] {
        &self.messages.get(id).hashes
    }

    /// Returns the hash of a history's content.
    pub(crate) fn history_hash(&self, id: HistoryId) -> u64 {
        self.histories.get(id).1
    }

    /// Returns the hash of used budgets.
    pub(crate) fn used_hash(&self, id: UsedId) -> u64 {
        self.used.get(id).1
    }

    pub(crate) fn rename_server(&self, renaming: usize, id: ServerId) -> ServerId {
        if renaming == 0 {
            return id;
        }
        self.renamed_servers.get_or_compute(pair(id, number(renaming)), || {
            self.intern_server(&self.system.rename_server(renaming, self.server(id)))
        })
    }

    pub(crate) fn rename_set(&self, renaming: usize, id: SetId) -> SetId {
        if renaming == 0 || id == SetId::EMPTY {
            return id;
        }
        let key = pair(id.0, number(renaming));
        SetId(self.renamed_sets.get_or_compute(key, || {
            let messages = self.sets.messages(id).iter();
            self.set_of(messages.map(|message| self.rename_message(renaming, *message))).0
        }))
    }

    pub(crate) fn rename_message(&self, renaming: usize, id: MessageId) -> MessageId {
        if renaming == 0 {
            return id;
        }
        self.renamed_messages.get_or_compute(pair(id, number(renaming)), || {
            self.intern_message(&self.system.rename_message(renaming, self.message(id)))
        })
    }

    /// Returns the set of these messages.
    pub(crate) fn set_of(&self, messages: impl Iterator<Item = MessageId>) -> SetId {
        self.sets.of(messages.collect(), |id| self.messages.get(id).hashes[0])
    }

    /// Returns the union of two sets, without remembering it ([`MessageSets::merge`]).
    pub(crate) fn merge(&self, a: SetId, b: SetId) -> SetId {
        self.sets.merge(a, b, |id| self.messages.get(id).hashes[0])
    }

    /// Returns the union of two sets, and remembers it.
    pub(crate) fn union(&self, a: SetId, b: SetId) -> SetId {
        self.sets.union(a, b, |id| self.messages.get(id).hashes[0])
    }

    /// Returns the messages of a set that can still make a difference to a server. Adds the
    /// findings of one last delivery of every other message to `findings`.
    pub(crate) fn relevant(&self, server: ServerId, set: SetId, findings: &mut Findings) -> SetId {
        if !self.prune || set == SetId::EMPTY {
            return set;
        }
        let relevant = self.sets.messages(set).iter().filter_map(|id| {
            let relevant = self.relevance(server, *id).message();
            if relevant != Some(*id) {
                let (_, transition) = self.transition(server, Label::receive(*id));
                findings.extend(transition.map_or_else(Findings::default, |t| t.findings));
            }
            relevant
        });
        self.set_of(relevant)
    }

    /// Returns the relevance of a message. A message that would change the server now is never removed,
    /// whatever [`System::relevance`] returns, unless another one that does the same replaces it.
    fn relevance(&self, server: ServerId, id: MessageId) -> Relevant {
        Relevant(self.relevant.get_or_compute(pair(server, id), || {
            let (_, known) = self.known(server, Label::receive(id));
            let claimed = self.claimed_relevance(server, id);
            let changes = known.transition.is_some() && !known.is_idle;
            let does_the_same = |other| self.do_the_same(server, id, other);
            let is_replaced =
                || !claimed.is_refused() && claimed.message().is_some_and(does_the_same);
            if changes && !is_replaced() { id } else { claimed.0 }
        }))
    }

    /// Returns the relevance of a message as [`System::relevance`] claims it.
    pub(crate) fn claimed_relevance(&self, server: ServerId, id: MessageId) -> Relevant {
        match self.system.relevance(self.message(id), self.server(server)) {
            Relevance::Live => Relevant(id),
            Relevance::Like(other) => Relevant(self.intern_message(&other)),
            Relevance::Refused(other) => Relevant(self.intern_message(&other) | Relevant::REFUSED),
            Relevance::Dead => Relevant::DEAD,
        }
    }

    /// Returns the places that a server sends refusals of these messages to, as bits.
    pub(crate) fn refusals(&self, server: ServerId, set: SetId) -> u8 {
        let messages = self.sets.messages(set).iter();
        messages.fold(0, |places, id| places | self.refusals_of(server, *id))
    }

    fn refusals_of(&self, server: ServerId, id: MessageId) -> u8 {
        if !self.prune || !self.relevance(server, id).is_refused() {
            return 0;
        }
        let (_, transition) = self.transition(server, Label::receive(id));
        let sends = transition.iter().flat_map(|transition| &transition.sends);
        sends.fold(0, |places, (to, _)| places | 1 << to)
    }

    /// Returns the messages of a set, without those whose refusals all go to `places`.
    pub(crate) fn without_refused(&self, server: ServerId, set: SetId, places: u8) -> SetId {
        let messages = self.sets.messages(set).iter().copied();
        self.set_of(messages.filter(|id| {
            let refusals = self.refusals_of(server, *id);
            refusals == 0 || refusals & !places != 0
        }))
    }

    /// Returns the transition of a server at an input, with its number. Computes the transition at
    /// the first call.
    pub(crate) fn known(&self, server: ServerId, label: Label) -> (u32, &KnownTransition<S>) {
        let id = self.transition_ids.get_or_compute(pair(server, label.0), || {
            number(self.transitions.push(self.compute_known(server, label)))
        });
        (id, &self.transitions[id as usize])
    }

    /// Calls `look` with the transition of a server at an input. A transition that is not known is
    /// computed and not stored.
    pub(crate) fn look_at<R>(
        &self,
        server: ServerId,
        label: Label,
        look: impl FnOnce(&KnownTransition<S>) -> R,
    ) -> R {
        match self.transition_ids.get(pair(server, label.0)) {
            Some(id) => look(&self.transitions[id as usize]),
            None => look(&self.compute_known(server, label)),
        }
    }

    /// Returns whether two messages do the same to a server.
    pub(crate) fn do_the_same(&self, server: ServerId, a: MessageId, b: MessageId) -> bool {
        a == b
            || self.look_at(server, Label::receive(a), |a| {
                self.look_at(server, Label::receive(b), |b| match (&a.transition, &b.transition) {
                    (Some(a), Some(b)) => {
                        a.server == b.server
                            && a.facts == b.facts
                            && a.sends == b.sends
                            && a.findings.broken == b.findings.broken
                    }
                    (a, b) => a.is_none() && b.is_none(),
                })
            })
    }

    fn compute_known(&self, from: ServerId, label: Label) -> KnownTransition<S> {
        let transition = self.compute(from, label);
        // The findings of an idle step are noted only once. A search that postpones steps may first meet the step while
        // it looks ahead, where it has no run to report them with. So in such a search, a step that breaks a property
        // does not count as idle.
        let needs_run = |t: &Transition<S>| self.system.postpones() && t.findings.broken != 0;
        let stays = |t: &Transition<S>| t.server == from && t.facts.is_empty() && !needs_run(t);
        let is_idle = transition.as_ref().is_some_and(stays);
        KnownTransition { from, label, transition, is_idle }
    }

    /// Returns the transition of a server at an input, with its number; none if the server cannot
    /// take the input.
    pub(crate) fn transition(
        &self,
        server: ServerId,
        label: Label,
    ) -> (u32, Option<&Transition<S>>) {
        let (id, known) = self.known(server, label);
        (id, known.transition.as_ref())
    }

    fn compute(&self, from: ServerId, label: Label) -> Option<Transition<S>> {
        let ServerStep { server, sent, facts, findings } =
            self.system.step(self.server(from), self.input(label))?;
        let before = self.server(from);
        let affects_check = !facts.is_empty() || self.system.affects_check(before, &server);
        // Most messages leave the server as it is. A comparison takes less time than a hash.
        let after = if server == *before { from } else { self.intern_server(&server) };
        let sent: Vec<MessageId> =
            sent.iter().map(|message| self.intern_message(message)).collect();
        Some(Transition {
            affects_check,
            may_postpone: self.system.postpones() && self.system.may_postpone(before, &server),
            server: after,
            sends: self.by_receiver(&sent),
            sent: sent.into(),
            facts: facts.into(),
            findings,
        })
    }

    /// Groups messages by receiver, as one set for each.
    pub(crate) fn by_receiver(&self, messages: &[MessageId]) -> Sends {
        let to = |id: &MessageId| self.messages.get(*id).to;
        let places = messages.iter().map(to).sorted_unstable().dedup();
        let set =
            |place: u8| (place, self.set_of(messages.iter().copied().filter(|id| to(id) == place)));
        places.map(set).collect()
    }

    /// Returns the history after it has recorded the facts of a transition, and the findings of
    /// this.
    pub(crate) fn history_step(
        &self,
        history: HistoryId,
        transition: u32,
        facts: &[S::Fact],
    ) -> (HistoryId, Findings) {
        if facts.is_empty() {
            return (history, Findings::default());
        }
        let step = self.history_step_ids.get_or_compute(pair(history, transition), || {
            let mut after = self.history(history).clone();
            let mut findings = Findings::default();
            for fact in facts {
                findings.extend(self.system.record(&mut after, fact));
            }
            number(self.history_steps.push((self.intern_history(&after), findings)))
        });
        self.history_steps[step as usize]
    }

    /// Returns the history after it has [observed](System::observe) the servers.
    #[inline]
    pub(crate) fn observe(
        &self,
        servers: impl FnOnce() -> [ServerId; MAX_SERVERS],
        history: HistoryId,
    ) -> HistoryId {
        if !self.system.observes() {
            return history;
        }
        let seen = (servers(), history);
        let observe = || {
            let servers =
                seen.0[..self.server_count()].iter().map(|id| self.server(*id)).collect_vec();
            (seen, self.intern_history(&self.system.observe(&servers, self.history(history))))
        };
        self.observations
            .get(self.observations.intern(content_hash(&seen), |it| it.0 == seen, observe))
            .1
    }

    /// Returns the findings in all servers together and the history, if the network has lost every
    /// message.
    pub(crate) fn check_and_examine(&self, servers: &[ServerId], history: HistoryId) -> Findings {
        let servers: Vec<&S::Server> = servers.iter().map(|id| self.server(*id)).collect();
        let history = self.history(history);
        let mut findings = self.system.check(&servers, history);
        if self.system.examines() {
            findings.extend(self.system.examine(&servers, &[], history));
        }
        findings
    }

    /// Returns the findings in the servers and the history before a step and after it.
    #[inline]
    pub(crate) fn check_step(
        &self,
        states: impl FnOnce() -> [([ServerId; MAX_SERVERS], HistoryId); 2],
    ) -> Findings {
        if !self.system.checks_steps() {
            return Findings::default();
        }
        let count = self.server_count();
        let [before, after] = states().map(|(servers, history)| {
            let servers: [_; MAX_SERVERS] =
                std::array::from_fn(|place| self.server(servers[place % count]));
            (servers, self.history(history))
        });
        self.system.check_step((&before.0[..count], before.1), (&after.0[..count], after.1))
    }

    /// Returns the actions of a server within the bounds, each with the budgets after it.
    pub(crate) fn action_list(&self, server: ServerId, used: UsedId) -> Vec<(Label, UsedId)> {
        let actions = self.system.actions(self.server(server), self.used(used)).into_iter();
        let labelled = actions.map(|(action, after)| {
            let id = self.actions.intern(content_hash(&action), |a| *a == action, || action);
            (Label::act(id), self.intern_used(after))
        });
        labelled.collect()
    }

    /// Returns the transition of a number.
    ///
    /// # Panics
    ///
    /// If the server cannot take the input. The steps of an inbox never include such a transition.
    pub(crate) fn listed_transition(&self, id: u32) -> &Transition<S> {
        self.transitions[id as usize].transition.as_ref().expect("only possible steps are listed")
    }

    /// Returns the numbers of all messages.
    pub(crate) fn message_ids(&self) -> std::ops::Range<MessageId> {
        0..number(self.messages.count())
    }

    /// Returns the servers before and after every known transition that changes its server.
    pub(crate) fn changes(&self) -> impl Iterator<Item = (ServerId, ServerId)> + '_ {
        let known = self.transitions.iter().map(|(_, known)| known);
        known.filter_map(|known| {
            let after = known.transition.as_ref()?.server;
            (after != known.from).then_some((known.from, after))
        })
    }

    /// Returns one local transition of each class. The order of the threads decides which of them it is.
    /// Removed messages are inputs only if they are `included`: a search that goes on from a checkpoint does
    /// not see all of them again.
    pub(crate) fn classes(&self, included: Removed) -> Vec<Class> {
        let possible = self.inputs(included).filter(|known| known.transition.is_some());
        let all = possible.map(|it| (self.class(it.from, it.label), it.from, it.label));
        all.unique_by(|(class, ..)| *class).collect()
    }

    /// Returns the server and the input of each class.
    pub(crate) fn describe(&self, classes: &[Class]) -> Vec<(&S::Server, Input<'_, S>)> {
        classes.iter().map(|&(_, server, label)| (self.server(server), self.input(label))).collect()
    }

    fn inputs(&self, included: Removed) -> impl Iterator<Item = &KnownTransition<S>> {
        let is_input = move |(number, known): &(usize, &KnownTransition<S>)| {
            let KnownTransition { from, label, .. } = known;
            let stored = self.transition_ids.get(pair(*from, label.0));
            // Two threads may have computed a transition; one of them is stored.
            let is_stored = stored.is_some_and(|stored| stored as usize == *number);
            let relevant = label.message().and_then(|id| self.relevant.get(pair(*from, id)));
            let is_removed =
                relevant.is_some_and(|other| label.message() != Relevant(other).message());
            is_stored && (included == Removed::Included || !is_removed)
        };
        self.transitions.iter().filter(is_input).map(|(_, known)| known)
    }

    /// Returns a number that is the same for pairs of a server and an input that differ only by a
    /// renaming.
    fn class(&self, server: ServerId, label: Label) -> u64 {
        let input = |renaming: usize| match label.message() {
            None => content_hash(self.actions.get(label.0 & !Label::ACTION)),
            Some(message) => self.message_hashes(message)[renaming],
        };
        let hashes = self.server_hashes(server).iter().enumerate();
        let renamed = hashes.map(|(renaming, hash)| mix(hash.wrapping_add(mix(input(renaming)))));
        renamed.fold(0, u64::wrapping_add)
    }
}
