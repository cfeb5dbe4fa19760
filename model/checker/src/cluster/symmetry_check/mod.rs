//! Checks what symmetry reduction assumes: a step of a renamed server is the renamed step.
//!
//! A search takes the steps of one state of each class, and lets them stand for all renamings. So each step that raft-core
//! takes in the search is noted (`noted_steps`), and afterwards repeated under every renaming (`repetition`). If all agree,
//! then by induction over a run every reachable state is a renaming of an explored one. Code that compares ids fails this
//! check, and so does a new field with an id that [`Renaming`] does not know. The layered search takes only a sample
//! of this check (`mirror`).

mod mirror;
mod noted_steps;
mod repetition;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, NodeId, PersistentState};
use raft_explore::control::Control;
use raft_view::protocol::{Memory, Protocol, SharedProtocol};

use super::rename::Renaming;
pub(crate) use mirror::{Mirror, Reflection};
pub(crate) use noted_steps::Volatile;
use noted_steps::{NotedSteps, fingerprint};
pub use repetition::Asymmetry;
use repetition::Repetition;

/// The check for all searches of one configuration.
pub struct SymmetryCheck {
    protocol: SharedProtocol,
    founders: BTreeSet<NodeId>,
    /// All renamings but the identity.
    renamings: Vec<Renaming>,
    threads: usize,
    steps: NotedSteps,
    asymmetry: OnceLock<Asymmetry>,
}

/// A protocol whose steps are noted.
struct Watched(SharedProtocol, Arc<SymmetryCheck>);

impl SymmetryCheck {
    /// Creates the check of a protocol for the [renamings of a configuration](crate::config::BoundedConfig::renamings),
    /// which may be left out.
    pub fn new(
        protocol: SharedProtocol,
        founders: BTreeSet<NodeId>,
        group: &[Renaming],
        threads: usize,
    ) -> Arc<SymmetryCheck> {
        let renamings = group.get(1..).unwrap_or_default().to_vec();
        let (steps, asymmetry) = (NotedSteps::new(!renamings.is_empty()), OnceLock::new());
        Arc::new(SymmetryCheck { protocol, founders, renamings, threads, steps, asymmetry })
    }

    /// Returns the protocol that a search has to run. `protocol` must behave like the one that is checked.
    pub fn watch(self: &Arc<Self>, protocol: SharedProtocol) -> SharedProtocol {
        if self.renamings.is_empty() {
            protocol
        } else {
            Arc::new(Watched(protocol, Arc::clone(self)))
        }
    }

    /// Repeats the steps since the last call, and returns whether all steps so far commute with the renamings. It is false
    /// also if the check is stopped. No search may run meanwhile.
    pub fn holds(&self, control: &Control) -> bool {
        if self.asymmetry.get().is_some() {
            return false;
        }
        let SymmetryCheck { protocol, renamings, threads, .. } = self;
        let repetition =
            Repetition { protocol: &**protocol, renamings, threads: *threads, control };
        let mut table = self.steps.table();
        if table.unchecked.is_empty() {
            return true;
        }
        if let Some(found) = repetition.check(&mut table) {
            self.asymmetry.get_or_init(|| found);
            return false;
        }
        let is_complete = control.stopped().is_none();
        if is_complete {
            table.unchecked.clear();
        }
        is_complete
    }

    /// Returns the asymmetry that is known.
    pub fn asymmetry(&self) -> Option<&Asymmetry> {
        self.asymmetry.get()
    }

    /// Forgets the steps of a search whose result is not used.
    pub fn forget(&self) {
        self.steps.forget();
    }

    /// Makes each configuration anew, because a field of it may depend on the id.
    fn compare_restarts(
        &self,
        renamings: &[Renaming],
        (config, disk, applied): (&Config, &PersistentState, Index),
        node: Option<&Node>,
    ) {
        let Config { id, limits, stability, .. } = *config;
        let differs = |renaming: &&Renaming| {
            let renamed = Config::new(renaming.id(id), self.founders.clone(), limits, stability);
            let config = Config { variant: config.variant.clone(), ..renamed };
            let restarted = self.protocol.restart(config, renaming.disk(disk), applied);
            restarted.ok() != node.map(|it| renaming.node(it))
        };
        if let Some(renaming) = renamings.iter().find(differs) {
            self.asymmetry
                .get_or_init(|| Asymmetry { servers: [id, renaming.id(id)], input: None });
        }
    }
}

impl Protocol for Watched {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        self.1.steps.take(&*self.0, (node, memory), input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        let node = self.0.restart(config.clone(), disk.clone(), applied);
        if self.1.steps.may_be_new(fingerprint((config.id, &disk, applied))) {
            self.1.compare_restarts(
                &self.1.renamings,
                (&config, &disk, applied),
                node.as_ref().ok(),
            );
        }
        node
    }
}
