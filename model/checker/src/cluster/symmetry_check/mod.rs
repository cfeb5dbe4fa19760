//! Checks what symmetry reduction assumes: a step of a renamed server is the renamed step.
//!
//! A search takes the steps of one state of each class, and lets them stand for all renamings. So each step that raft-core
//! takes in the search is noted (`noted_steps`), and afterwards repeated under every renaming (`repetition`). If all agree,
//! then by induction over a run every reachable state is a renaming of an explored one. Code that compares ids fails this
//! check, and so does a new field with an id that [`Renaming`] does not know. The check then says which servers can
//! still be renamed into each other.
//!
//! Only the recorded raft-core (`record`) needs none of this.

mod noted_steps;
mod record;
mod repetition;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use itertools::Itertools as _;
use raft_core::quorum::Decision;
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Membership, Node, NodeId, Paper, PersistentState,
    Variant,
};
use raft_explore::control::Control;
use raft_explore::parallel;
use raft_trace::Settings;
use raft_view::protocol::{Memory, Protocol, SharedProtocol};

use super::budget::Members;
use super::rename::Renaming;
pub(crate) use noted_steps::{Before, Volatile};
use noted_steps::{NotedSteps, Restart, Table};
#[doc(hidden)]
pub use record::is_recorded;
use repetition::Repetition;

/// The number of states whose steps the threads repeat at once.
const BATCH: usize = 256;

/// Something that depends on the ids of the servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Asymmetry {
    /// What it is.
    pub(crate) origin: Origin,
    /// The sets of servers that it treats alike. Each server is in one.
    pub(crate) blocks: Vec<BTreeSet<NodeId>>,
}

/// Where ids make a difference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The step for an input. The first server takes it, and the second does not do the same in its place. They are equal if
    /// the ids of its peers make the difference.
    Step([NodeId; 2], Input),
    /// The start of a server, in the same way.
    Restart([NodeId; 2]),
    /// [`Variant::is_quorum`], which the properties call outside of any step.
    Quorum,
}

/// The check for all searches of one configuration.
pub struct SymmetryCheck {
    protocol: SharedProtocol,
    settings: Settings,
    /// All renamings, beginning with the identity. It is empty if nothing has to be checked.
    group: Vec<Renaming>,
    threads: usize,
    steps: NotedSteps,
    asymmetry: OnceLock<Asymmetry>,
}

/// A protocol whose steps are noted.
struct Watched(SharedProtocol, Arc<SymmetryCheck>);

impl SymmetryCheck {
    /// Creates the check of a mutant, or else of raft-core, for a group of renamings. `members` are those that an operator
    /// can ask for.
    pub(crate) fn new(
        mutant: Option<SharedProtocol>,
        (settings, members): (&Settings, &[Members]),
        mut group: Vec<Renaming>,
        threads: usize,
    ) -> Arc<SymmetryCheck> {
        let is_recorded =
            mutant.is_none() && settings.variant == Variant::default() && record::is_linked();
        if is_recorded || group.len() == 1 {
            group.clear();
        }
        let check = SymmetryCheck {
            protocol: mutant.unwrap_or_else(|| Arc::new(Paper)),
            settings: settings.clone(),
            steps: NotedSteps::new(!group.is_empty()),
            group,
            threads,
            asymmetry: OnceLock::new(),
        };
        check.check_quorums(members);
        Arc::new(check)
    }

    /// Returns whether a search has to note its steps.
    pub fn is_needed(&self) -> bool {
        !self.group.is_empty()
    }

    /// Returns the protocol that a search has to run. `protocol` must behave like the one that is checked.
    pub(crate) fn watch(self: &Arc<Self>, protocol: SharedProtocol) -> SharedProtocol {
        if self.is_needed() { Arc::new(Watched(protocol, Arc::clone(self))) } else { protocol }
    }

    /// Notes steps that a search has taken without [`watch`](SymmetryCheck::watch).
    pub(crate) fn note_steps(&self, before: Before, inputs: impl IntoIterator<Item = Input>) {
        self.steps.table().add(before, inputs);
    }

    pub(crate) fn note_restart(&self, id: NodeId, disk: &PersistentState, applied: Index) {
        if self.is_needed() && self.steps.may_be_new((id, disk, applied)) {
            self.steps.table().restarts.add((id, disk.clone(), applied));
        }
    }

    /// Repeats the steps since the last call, and returns whether all steps so far commute with the renamings. It is false
    /// also if the check is stopped. No search may run meanwhile.
    pub(crate) fn holds(&self, control: &Control) -> bool {
        let table = &mut *self.steps.table();
        let unchecked = table.steps.iter().positions(|it| !it.unchecked.is_clear()).collect_vec();
        let restarts = table.restarts.values().skip(table.checked_restarts).collect_vec();
        if self.asymmetry.get().is_some() || unchecked.is_empty() && restarts.is_empty() {
            return self.asymmetry.get().is_none();
        }
        let found = parallel::in_pool(&parallel::pool(self.threads), || {
            let repetition = &Repetition::new(&*self.protocol, self.servers(), &self.group);
            first_in(&restarts, control, |it| self.check_restart(it))
                .or_else(|| first_in(&unchecked, control, |it| self.check(repetition, table, *it)))
        });
        if let Some(found) = found {
            self.asymmetry.get_or_init(|| found);
        } else if control.stopped().is_none() {
            table.steps.iter_mut().for_each(|it| it.unchecked.clear());
            table.checked_restarts = table.restarts.len();
            return true;
        }
        false
    }

    /// Returns the asymmetry that is known.
    pub(crate) fn asymmetry(&self) -> Option<&Asymmetry> {
        self.asymmetry.get()
    }

    /// Forgets the steps of a search whose result is not used.
    pub(crate) fn forget(&self) {
        self.steps.forget();
    }

    fn servers(&self) -> usize {
        usize::try_from(self.settings.servers).unwrap_or_default()
    }

    fn check(&self, repetition: &Repetition<'_>, table: &Table, state: usize) -> Option<Asymmetry> {
        let number = |it: usize| u32::try_from(it).expect("it has come from an interner");
        let before = &table.states[number(state)];
        let inputs = table.steps[state].unchecked.ones().map(|it| &table.inputs[number(it)]);
        let (step, by) = repetition.check(before, inputs)?;
        let id = before.volatile.0.id();
        let origin = Origin::Step([id, by.id(id)], step.0.clone());
        Some(self.split(origin, |by, swap| repetition.commutes(before, step, [by, swap])))
    }

    /// Makes each configuration anew, because a field of it may depend on the id.
    fn check_restart(&self, (id, disk, applied): &Restart) -> Option<Asymmetry> {
        let restart = |by: &Renaming| {
            self.protocol.restart(self.settings.config(by.id(*id)), by.disk(disk), *applied).ok()
        };
        let original = restart(&self.group[0]);
        let by =
            self.group.iter().find(|by| restart(by) != original.as_ref().map(|it| by.node(it)))?;
        Some(self.split(Origin::Restart([*id, by.id(*id)]), |by, swap| {
            restart(&by.then(swap)) == restart(by).map(|it| swap.node(&it))
        }))
    }

    /// Asks every membership, joint or not, about every set of servers. The renamings keep the memberships.
    fn check_quorums(&self, members: &[Members]) {
        let founders = Members { voters: self.settings.founders(), ..Members::default() };
        let all = members.iter().chain([&founders]).filter(|_| self.is_needed());
        let old = all.clone().map(|it| it.voters.clone()).chain([BTreeSet::new()]);
        let memberships = all.cartesian_product(old).map(|(new, old_voters)| Membership {
            old_voters,
            learners: new.learners.clone(),
            ..Membership::of_voters(new.voters.clone())
        });
        let questions = memberships
            .cartesian_product([Decision::Election, Decision::Commit])
            .cartesian_product((1..=self.settings.servers).map(NodeId).powerset());
        let commutes = |swap: &Renaming| {
            questions.clone().all(|((members, decision), agreeing)| {
                let variant = &self.settings.variant;
                variant.is_quorum(decision, &members, |it| agreeing.contains(&it))
                    == variant.is_quorum(decision, &members, |it| agreeing.contains(&swap.id(it)))
            })
        };
        let failing = self.swaps().filter(|(swap, _)| !commutes(swap)).map(|it| it.0).collect_vec();
        if !failing.is_empty() {
            self.asymmetry
                .get_or_init(|| self.split(Origin::Quorum, |_, swap| !failing.contains(&swap)));
        }
    }

    fn swaps(&self) -> impl Iterator<Item = (&Renaming, [NodeId; 2])> {
        self.group.iter().filter_map(|it| Some((it, it.swapped()?)))
    }

    /// Keeps two servers in one block if their swap `commutes` under every renaming. The swaps generate all renamings, so
    /// something that is not symmetric splits a block.
    fn split(&self, origin: Origin, commutes: impl Fn(&Renaming, &Renaming) -> bool) -> Asymmetry {
        let kept = self.swaps().filter(|(swap, _)| self.group.iter().all(|by| commutes(by, swap)));
        let mut kept = kept.map(|it| it.1).collect_vec();
        // Only a protocol that is not deterministic can keep them all.
        if kept.len() == self.swaps().count() {
            kept.clear();
        }
        let block = |id: NodeId| {
            kept.iter().filter(|it| it.contains(&id)).flatten().copied().chain([id]).collect()
        };
        let blocks = (1..=self.settings.servers).map(NodeId).map(block).unique().collect();
        Asymmetry { origin, blocks }
    }
}

/// Returns the first asymmetry among some items, whatever the number of threads, unless it is stopped first.
fn first_in<T: Sync>(
    items: &[T],
    control: &Control,
    check: impl Fn(&T) -> Option<Asymmetry> + Sync,
) -> Option<Asymmetry> {
    let check = |it: &T| control.stopped().is_none().then(|| check(it)).flatten();
    items.chunks(BATCH).find_map(|batch| parallel::map(batch, check).into_iter().flatten().next())
}

impl Protocol for Watched {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        if self.1.steps.may_be_new((&*node, &*memory, &input)) {
            let before =
                Before { volatile: (node.clone(), memory.clone()), has_all_guesses: false };
            self.1.note_steps(before, [input.clone()]);
        }
        self.0.step(node, memory, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        self.1.note_restart(config.id, &disk, applied);
        self.0.restart(config, disk, applied)
    }
}
