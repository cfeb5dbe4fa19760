//! What a merged search needs to know about a system, beside [`System`] itself.

use std::hash::Hash;

use crate::system::{Initial, ServerStep, System};

/// Decides which runs are merged, and says what the properties read.
///
/// The *key* decides only the precision and the size of a search: every key is sound. It must treat all servers alike
/// that a renaming of the system exchanges. The *features* are trusted.
pub trait Partition<S: System>: Sync {
    /// What two runs must agree on to be merged, beside budgets and history. It may depend on earlier steps.
    type Key: Clone + Ord + Hash + Send + Sync;
    /// What a step does to a key.
    type Change: Clone + Eq + Hash + Send + Sync;
    /// A part of a server's state.
    type Feature: Clone + Eq + Hash + Send + Sync;

    /// Returns the key of the initial state.
    fn initial_key(&self, initial: &Initial<S>) -> Self::Key;

    /// Returns what a step does to the key, or `None` if it keeps every key.
    fn change(&self, before: &S::Server, step: &ServerStep<S>) -> Option<Self::Change>;

    /// Applies the change that a step of the server at `place` makes.
    fn apply(&self, key: &mut Self::Key, place: usize, change: &Self::Change);

    /// Renames a change. `places` has the new place of each server.
    fn rename_change(&self, change: &Self::Change, places: &[usize]) -> Self::Change;

    /// Renames a key.
    fn rename_key(&self, key: &Self::Key, places: &[usize]) -> Self::Key;

    /// Returns a number for the part of a key that concerns one server. It must not depend on names. The more servers it
    /// tells apart, the fewer renamings are tried.
    fn signature(&self, key: &Self::Key, place: usize) -> u64;

    /// Returns a cell's place in the order of expansion.
    fn rank(&self, key: &Self::Key, used: S::Used, history: &S::History) -> Rank;

    /// Returns the parts of a server that the properties read.
    fn features(&self, server: &S::Server) -> Features<Self::Feature>;
}

/// A cell's place in the order of expansion. If steps raise it, every cell is expanded only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// The cells of a stage are freed when the search has left it, as in the sweep-line method. A step that returns to
    /// an earlier stage is sound, but may keep the search from ending.
    pub stage: u64,
    /// The order within the stage.
    pub order: u64,
}

/// The parts of a server that the properties read.
///
/// Every clause of [`System::check`] may read the history, whatever is the same in all states with the same key, and in
/// addition either the `pairwise` features of two servers, or that and one `single` feature of one server.
pub struct Features<F> {
    /// What is compared between two servers.
    pub pairwise: F,
    /// Each includes the pairwise feature.
    pub single: Vec<F>,
    /// All that [`System::examine`] and [`System::check_step`] read. They are called for every combination of views.
    pub view: F,
}
