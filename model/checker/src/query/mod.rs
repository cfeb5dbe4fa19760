//! The query language of scenarios and configurations. `docs/query-language.md` has its grammar and meaning.
//!
//! A text becomes a `Formula`, which is true or false in a state, or in a step from one state to the next.
//! A search looks for states in which its `Goals` are true.

pub(crate) mod cancellation;
pub(crate) mod closeness;
pub(crate) mod evaluation;
mod explanation;
pub(crate) mod formula;
pub(crate) mod goals;
pub(crate) mod liveness;
pub(crate) mod notation;
pub(crate) mod parser;
mod ranges;
pub(crate) mod reads;
pub(crate) mod run_states;
mod statement;
pub mod text_error;
mod tokens;
pub(crate) mod vacuity;

#[doc(hidden)]
pub use explanation::Evidence;
pub use statement::{Kind, Query};
