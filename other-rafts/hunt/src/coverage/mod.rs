//! Coverage and corpus: decides whether a run did something new, and keeps its cluster as a seed for later runs.
//!
//! The target is not instrumented, so coverage is computed from views: of `states`, `transitions` and feature `pairs`.
//! Invariants: every corpus is bounded, and coverage only guides the search. No oracle depends on it.

mod pairs;
mod reach;
mod states;
pub(crate) mod transitions;

pub(crate) use pairs::{Activity, Pair};
pub use reach::Reach;
pub(crate) use states::StateCorpus;
