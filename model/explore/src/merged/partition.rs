//! The [`Partition`] trait, which a system implements in addition to [`System`] to support the merged search.

use std::hash::Hash;

use crate::system::{Initial, ServerStep, System};

/// Decides which runs are merged into one cell, and declares which parts of a server's state the properties read.
///
/// The *key* affects only the precision and the size of a search: the search is sound with any key. The key must be
/// symmetric under the system's renamings. The *features* are trusted: if they omit something that a property reads,
/// the search can miss a violation.
pub trait Partition<S: System>: Sync {
    /// The value that two runs must share to be merged, in addition to their budgets and history. It may include ghost
    /// variables that depend on earlier steps.
    type Key: Clone + Ord + Hash + Send + Sync;
    /// The effect of one step on a key.
    type Change: Clone + Eq + Hash + Send + Sync;
    /// A part of a server's state that a property reads.
    type Feature: Clone + Eq + Hash + Send + Sync;

    /// Returns the key of the initial state.
    fn initial_key(&self, initial: &Initial<S>) -> Self::Key;

    /// Returns the effect of a step on the key, or `None` if the step leaves every key unchanged.
    fn change(&self, before: &S::Server, step: &ServerStep<S>) -> Option<Self::Change>;

    /// Updates `key` with the change caused by a step of the server at index `place`.
    fn apply(&self, key: &mut Self::Key, place: usize, change: &Self::Change);

    /// Permutes the servers in a change. `places[i]` is the new index of server `i`.
    fn rename_change(&self, change: &Self::Change, places: &[usize]) -> Self::Change;

    /// Permutes the servers in a key. `places[i]` is the new index of server `i`.
    fn rename_key(&self, key: &Self::Key, places: &[usize]) -> Self::Key;

    /// Returns a hash of the part of a key that concerns one server. It must not depend on server ids. Symmetry
    /// reduction sorts the servers by this signature, so the fewer servers share a signature, the fewer renamings it
    /// has to try.
    fn signature(&self, key: &Self::Key, place: usize) -> u64;

    /// Returns the priority of a cell in the work queue. Lower ranks are expanded first.
    fn rank(&self, key: &Self::Key, used: S::Used, history: &S::History) -> Rank;

    /// Returns the parts of a server that the properties read.
    fn features(&self, server: &S::Server) -> Features<Self::Feature>;
}

/// The priority of a cell in the work queue. Lower ranks are expanded first. If every step between cells increases the
/// rank, each cell is expanded only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// The progress measure of the sweep-line method: the cells of a stage are freed once the search moves to a higher
    /// stage. A step back to an earlier stage does not affect soundness, but may prevent termination.
    pub stage: u64,
    /// The order within the stage.
    pub order: u64,
}

/// The parts of a server that the properties read.
///
/// Every clause of [`System::check`] may read the history, and any data that is equal in all states with the same key.
/// In addition, it may read either the `pairwise` features of two servers, or the `pairwise` feature and one `single`
/// feature of one server.
pub struct Features<F> {
    /// The part of the state that properties compare between two servers.
    pub pairwise: F,
    /// The parts that properties read from one server at a time. Each of them includes the pairwise feature.
    pub single: Vec<F>,
    /// The part of the state that [`System::examine`] and [`System::check_step`] read. Both are called for every
    /// combination of the servers' views.
    pub view: F,
}
