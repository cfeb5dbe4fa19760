//! Stores server states up to symmetry, and caches their steps.
//!
//! States that differ only by a renaming form an equivalence *class*, and only one representative of each class is
//! stored. A [`State`] is a class together with the renaming to apply to its representative. So the system's `step`
//! runs only once per class and input, and renaming a state is a table lookup.

use std::hash::{BuildHasher as _, Hasher as _};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError, RwLock, RwLockReadGuard};

use itertools::Itertools as _;
use rustc_hash::FxBuildHasher;

use super::group::{Group, RENAMING_BITS, Renaming};
use super::messages::{MessageId, Messages, RenamedMessages, look_up};
use super::partition::Partition;
use crate::concurrent_map::ConcurrentMap;
use crate::intern::{Interner, number, pair};
use crate::lock::lock;
use crate::system::{Input, ServerStep, System};

/// The id of an interned value and a renaming to apply to that value, packed into 32 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Renamed(pub(super) u32);

impl Renamed {
    #[inline]
    pub(super) fn new(number: u32, renaming: Renaming) -> Renamed {
        Renamed(number << RENAMING_BITS | u32::from(renaming))
    }

    #[inline]
    pub(super) fn number(self) -> u32 {
        self.0 >> RENAMING_BITS
    }

    #[inline]
    pub(super) fn renaming(self) -> Renaming {
        self.0.to_le_bytes()[0] & ((1 << RENAMING_BITS) - 1)
    }

    /// Applies a further renaming. `table` is the result of [`Group::followed_by`] for that renaming.
    #[inline]
    pub(super) fn then(self, table: &[Renaming; 1 << RENAMING_BITS]) -> Renamed {
        Renamed::new(self.number(), table[usize::from(self.renaming())])
    }
}

/// The state of a server, encoded as a class and a renaming. A symmetric state has several encodings, so sets contain
/// only the [canonical](LocalSteps::least) encoding.
pub(super) type State = Renamed;

/// A cached step of a class's representative. `sent`, `facts` and `change` are ids of interned values, where 0 means
/// none. `broken` is a bit mask of the violated properties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Step {
    pub(super) next: State,
    pub(super) sent: u32,
    pub(super) facts: u32,
    pub(super) change: u32,
    pub(super) broken: u64,
}

/// Special values in [`Row::by_message`]: the message has not been delivered yet (`UNTRIED`), or has no effect
/// (`INERT`). Any other value is an index into `Row::steps`, plus 2.
const UNTRIED: u32 = 0;
const INERT: u32 = 1;

/// The cached steps of one class.
struct Row<A> {
    steps: Vec<Step>,
    /// The result of delivering each message, indexed by message number.
    by_message: Vec<u32>,
    by_action: Vec<(A, u32)>,
    /// For each id of used budgets: the steps of the enabled actions, each with the id of the budgets after that step.
    by_used: Vec<(u32, Vec<(Step, u32)>)>,
}

impl<A> Row<A> {
    fn add(&mut self, step: Option<Step>) -> u32 {
        let Some(step) = step else { return INERT };
        let known = self.steps.iter().position(|it| *it == step);
        2 + number(known.unwrap_or_else(|| {
            self.steps.push(step);
            self.steps.len() - 1
        }))
    }
}

struct Class<S: System> {
    server: S::Server,
    place: usize,
    /// For each renaming, the smallest renaming that maps the representative to the same state.
    least: Box<[Renaming]>,
    row: RwLock<Row<S::Action>>,
}

impl<S: System> Class<S> {
    fn row(&self) -> RwLockReadGuard<'_, Row<S::Action>> {
        self.row.read().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) struct LocalSteps<'a, S: System, P: Partition<S>> {
    pub(super) system: &'a S,
    pub(super) partition: &'a P,
    pub(super) group: Group,
    pub(super) messages: Messages<S>,
    classes: boxcar::Vec<Class<S>>,
    /// Maps the hash of a server to its [`State`]. Collisions are resolved by linear probing.
    states: ConcurrentMap,
    new_class: Mutex<()>,
    sent: Interner<Box<[MessageId]>>,
    facts: boxcar::Vec<Vec<S::Fact>>,
    new_facts: Mutex<()>,
    changes: Interner<Option<P::Change>>,
    renamed_changes: ConcurrentMap,
    budgets: Interner<S::Used>,
    histories: Interner<S::History>,
    record_ids: ConcurrentMap,
    records: boxcar::Vec<(u32, u64)>,
    /// A bit mask of the witnesses that any step or check has reached so far.
    pub(super) witnessed: AtomicU64,
}

impl<'a, S: System, P: Partition<S>> LocalSteps<'a, S, P> {
    pub(super) fn new(system: &'a S, partition: &'a P, symmetry: bool) -> LocalSteps<'a, S, P> {
        let mut renamings = system.renamings();
        renamings.truncate(if symmetry { renamings.len() } else { 1 });
        let steps = LocalSteps {
            system,
            partition,
            group: Group::new(renamings),
            messages: Messages::new(),
            classes: boxcar::Vec::new(),
            states: ConcurrentMap::new(),
            new_class: Mutex::new(()),
            sent: Interner::new(),
            facts: boxcar::vec![Vec::new()],
            new_facts: Mutex::new(()),
            changes: Interner::new(),
            renamed_changes: ConcurrentMap::new(),
            budgets: Interner::new(),
            histories: Interner::new(),
            record_ids: ConcurrentMap::new(),
            records: boxcar::Vec::new(),
            witnessed: AtomicU64::new(0),
        };
        assert_eq!(
            (steps.sent.intern_value(&Box::default()), steps.changes.intern_value(&None)),
            (0, 0),
            "0 is nothing"
        );
        steps
    }

    fn class(&self, state: State) -> &Class<S> {
        &self.classes[state.number() as usize]
    }

    /// Returns the canonical encoding of a state, which is the only encoding that sets contain.
    #[inline]
    pub(super) fn least(&self, state: State) -> State {
        Renamed::new(state.number(), self.class(state).least[usize::from(state.renaming())])
    }

    pub(super) fn server(&self, state: State) -> S::Server {
        self.system.rename_server(state.renaming().into(), &self.class(state).server)
    }

    /// Interns the server at index `place`, and returns its [`State`]. Creates a new class if necessary.
    pub(super) fn state(&self, server: &S::Server, place: usize) -> State {
        let is_it = |state: &State| match state.renaming() {
            0 => self.class(*state).server == *server,
            _ => self.server(*state) == *server,
        };
        let hash = FxBuildHasher.hash_one(server);
        let find = || {
            (0..).map_while(|it| self.states.get(hash.wrapping_add(it))).map(Renamed).find(is_it)
        };
        if let Some(state) = find() {
            return state;
        }
        let (mut hashes, mut symmetries) = (Vec::new(), Vec::new());
        for renaming in self.group.all() {
            let mut renamed = FxBuildHasher.build_hasher();
            self.system.hash_renamed(renaming.into(), server, &mut renamed);
            hashes.push(renamed.finish());
            let is_same = renamed.finish() == hash
                && self.system.rename_server(renaming.into(), server) == *server;
            symmetries.extend(is_same.then_some(usize::from(renaming)));
        }
        let least =
            |renaming| symmetries.iter().map(|it| self.group.followed_by(renaming)[*it]).min();
        let least: Box<[Renaming]> =
            self.group.all().map(|it| least(it).expect("0 moves nothing")).collect();
        let _alone = lock(&self.new_class);
        find().unwrap_or_else(|| {
            let row = RwLock::new(Row {
                steps: Vec::new(),
                by_message: Vec::new(),
                by_action: Vec::new(),
                by_used: Vec::new(),
            });
            let class = number(self.classes.push(Class {
                server: server.clone(),
                place,
                least: least.clone(),
                row,
            }));
            assert!(class < 1 << (31 - RENAMING_BITS), "memory ends before the numbers do");
            for (renaming, hash) in
                self.group.all().zip(hashes).filter(|(it, _)| least[usize::from(*it)] == *it)
            {
                let state = Renamed::new(class, renaming).0;
                (0..u64::MAX).find(|it| {
                    self.states.get_or_insert(hash.wrapping_add(*it), || state) == state
                });
            }
            Renamed::new(class, 0)
        })
    }

    /// Calls `visit` with each step that the representative of the state's class can take, and the budgets after that
    /// step. Deliveries without an effect are skipped. `inbox` lists the numbers of the messages that the
    /// representative can receive.
    #[inline]
    pub(super) fn for_each_step(
        &self,
        state: State,
        inbox: &[u32],
        used: u32,
        mut visit: impl FnMut(&Step, u32),
    ) {
        let class = self.class(state);
        let (mut row, mut untried) = (class.row(), Vec::new());
        for message in inbox {
            match row.by_message.get(*message as usize).copied().unwrap_or(UNTRIED) {
                UNTRIED => untried.push(*message),
                INERT => {}
                step => visit(&row.steps[step as usize - 2], used),
            }
        }
        if !untried.is_empty() || row.by_used.iter().all(|it| it.0 != used) {
            drop(row);
            self.learn(state, &untried, used);
            row = class.row();
            let steps = untried.iter().filter_map(|it| row.by_message[*it as usize].checked_sub(2));
            steps.for_each(|step| visit(&row.steps[step as usize], used));
        }
        let (_, actions) =
            row.by_used.iter().find(|it| it.0 == used).expect("they were just computed");
        for (step, after) in actions {
            visit(step, *after);
        }
    }

    /// Executes and caches the steps that deliver `messages`, and the steps of the actions that the budgets `used`
    /// permit.
    #[inline(never)]
    fn learn(&self, state: State, messages: &[u32], used: u32) {
        let class = self.class(state);
        let write = || class.row.write().unwrap_or_else(PoisonError::into_inner);
        let own = Renamed::new(state.number(), 0);
        let has_effect =
            |it: &Step| *it != Step { next: own, sent: 0, facts: 0, change: 0, broken: 0 };
        for message in messages.iter().map(|it| *it as usize) {
            let step = self.compute(
                own,
                Input::Receive(&self.messages.get(MessageId::new(class.place, message))),
            );
            let mut row = write();
            if row.by_message.len() <= message {
                row.by_message.resize(message + 1, UNTRIED);
            }
            row.by_message[message] = row.add(step.filter(has_effect));
        }
        if class.row().by_used.iter().any(|it| it.0 == used) {
            return;
        }
        let mut steps = Vec::new();
        for (action, after) in self.system.actions(&class.server, self.used(used)) {
            let known = class.row().by_action.iter().find(|it| it.0 == action).map(|it| it.1);
            let position = known.unwrap_or_else(|| {
                let step = self.compute(own, Input::Act(action));
                let mut row = write();
                let position = row.add(step);
                row.by_action.push((action, position));
                position
            });
            steps.extend(
                position
                    .checked_sub(2)
                    .map(|it| (class.row().steps[it as usize], self.used_id(after))),
            );
        }
        write().by_used.push((used, steps));
    }

    fn compute(&self, from: State, input: Input<'_, S>) -> Option<Step> {
        let Class { server: before, place, .. } = self.class(from);
        let step = self.system.step(before, input)?;
        let change = self.partition.change(before, &step);
        let ServerStep { server, sent, facts, findings } = step;
        self.witness(findings.witnessed);
        let sent: Box<[MessageId]> =
            sent.iter().map(|it| self.message(it)).sorted_unstable().dedup().collect();
        Some(Step {
            next: if server == *before { from } else { self.state(&server, *place) },
            sent: if sent.is_empty() { 0 } else { self.sent.intern_value(&sent) },
            facts: if facts.is_empty() { 0 } else { self.facts_id(facts) },
            change: if change.is_none() { 0 } else { self.changes.intern_value(&change) },
            broken: findings.broken,
        })
    }

    pub(super) fn witness(&self, witnesses: u64) {
        if witnesses & !self.witnessed.load(Relaxed) != 0 {
            self.witnessed.fetch_or(witnesses, Relaxed);
        }
    }

    pub(super) fn message(&self, message: &S::Message) -> MessageId {
        self.messages.id(self.system, &self.group, message)
    }

    pub(super) fn sent(&self, id: u32) -> &[MessageId] {
        self.sent.get(id)
    }

    /// Interns a list of facts by linear search. Facts cannot be hashed, but a search produces few distinct lists.
    fn facts_id(&self, facts: Vec<S::Fact>) -> u32 {
        let _alone = lock(&self.new_facts);
        let known = self.facts.iter().find(|(_, it)| **it == facts).map(|(position, _)| position);
        number(known.unwrap_or_else(|| self.facts.push(facts)))
    }

    pub(super) fn change(&self, id: u32) -> Option<&P::Change> {
        self.changes.get(id).as_ref()
    }

    pub(super) fn renamed_change(&self, id: u32, renaming: Renaming) -> u32 {
        let Some(change) = self.change(id).filter(|_| renaming != 0) else { return id };
        self.renamed_changes.get_or_compute(pair(id, renaming.into()), || {
            self.changes.intern_value(&Some(
                self.partition.rename_change(change, self.group.places(renaming)),
            ))
        })
    }

    pub(super) fn used_id(&self, used: S::Used) -> u32 {
        self.budgets.intern_value(&used)
    }

    pub(super) fn used(&self, id: u32) -> S::Used {
        *self.budgets.get(id)
    }

    pub(super) fn history_id(&self, history: &S::History) -> u32 {
        self.histories.intern_value(history)
    }

    pub(super) fn history(&self, id: u32) -> &S::History {
        self.histories.get(id)
    }

    /// Records a list of facts in a history. Returns the id of the new history, and a bit mask of the properties that
    /// the facts violate.
    pub(super) fn record(&self, history: u32, facts: u32) -> (u32, u64) {
        let id = self.record_ids.get_or_compute(pair(history, facts), || {
            let (mut after, mut broken) = (self.history(history).clone(), 0);
            for fact in &self.facts[facts as usize] {
                let findings = self.system.record(&mut after, fact);
                broken |= findings.broken;
                self.witness(findings.witnessed);
            }
            number(self.records.push((self.history_id(&after), broken)))
        });
        self.records[id as usize]
    }

    /// Returns the number of distinct (server state, input) pairs that were executed, up to symmetry.
    pub(super) fn count(&self) -> u64 {
        let mut renamed = RenamedMessages::default();
        renamed.update(&self.messages);
        let of_class = |class: &Class<S>| {
            let symmetries =
                self.group.all().filter(|it| class.least[usize::from(*it)] == 0).collect_vec();
            let least =
                |message| symmetries.iter().map(|it| look_up(renamed.table(*it), message)).min();
            let (messages, actions) = inputs(class);
            messages.into_iter().map(least).sorted_unstable().dedup().count() + actions.len()
        };
        self.classes.iter().map(|(_, class)| of_class(class) as u64).sum()
    }

    /// Calls `look` with the representative of each class, once for each input that was executed on it.
    pub(super) fn for_each_input<'s>(
        &'s self,
        gets_messages: impl Fn(&S::Server) -> bool,
        mut look: impl FnMut(&'s S::Server, Input<'_, S>),
    ) {
        for (_, class) in &self.classes {
            let (messages, actions) = inputs(class);
            for message in messages.into_iter().take_while(|_| gets_messages(&class.server)) {
                look(&class.server, Input::Receive(&self.messages.get(message)));
            }
            for action in actions {
                look(&class.server, Input::Act(action));
            }
        }
    }
}

fn inputs<S: System>(class: &Class<S>) -> (Vec<MessageId>, Vec<S::Action>) {
    let row = class.row();
    let tried = row.by_message.iter().positions(|it| *it != UNTRIED);
    // Two threads may have tried the same action.
    (
        tried.map(|it| MessageId::new(class.place, it)).collect(),
        row.by_action.iter().map(|it| it.0).unique().collect(),
    )
}
