//! Coverage and corpus: decides whether a run did something new, and keeps its cluster as a seed for later runs.
//!
//! The target is not instrumented, so coverage comes from server states: `new_states`, rare `transitions`, feature `pairs`.
//! Invariants: every corpus is bounded, and no oracle depends on coverage.

mod new_states;
mod pairs;
mod statistics;
pub(crate) mod transitions;

pub(crate) use new_states::StateCorpus;
pub(crate) use pairs::{Activity, Pair};
pub use statistics::Reach;
