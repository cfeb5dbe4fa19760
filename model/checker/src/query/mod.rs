//! The query language of scenarios and configurations. `docs/query-language.md` has its grammar and meaning.
//!
//! A text becomes a `Formula`, which is true or false in a state. A search looks for states in which its `Goals` are true.

pub(crate) mod evaluation;
mod explanation;
pub(crate) mod formula;
pub(crate) mod goals;
pub(crate) mod parser;
pub(crate) mod reads;
mod statement;
mod tokens;
pub(crate) mod vacuity;

pub use statement::{Kind, Query};
