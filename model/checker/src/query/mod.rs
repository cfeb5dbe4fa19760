//! The query language of scenarios and configurations. `docs/query-language.md` has its grammar and meaning.
//!
//! The parser turns a text into a `Formula`, which is true or false in a state, or in a step from one state to the
//! next. A search looks for states that satisfy its `Goals`: for an invariant, the goal is its negation.
//!
//! | file | content |
//! | --- | --- |
//! | `statement` | [`Query`], the entry point: an invariant, a reachability query or a liveness property |
//! | `tokens`, `parser`, `notation` | the lexer, the parser, and the syntax of entries and server states |
//! | [`text_error`] | errors with a position in the text |
//! | `formula`, `footprint` | the syntax tree, and what a reduction must preserve for it |
//! | `evaluation` | **where a query is evaluated**: `State::satisfies` |
//! | `liveness`, `precision` | the evaluation of `eventually` and `leads to`, and which numbers they can observe |
//! | `projection` | the parts of a server that a formula reads, for the layered search |
//! | `goals` | the formulas that a search evaluates in every state |
//! | `run_states` | evaluation along one given run |
//! | `explanation` | the values that explain a counterexample |
//! | `vacuity`, `ranges` | warnings that a query may hold without testing anything |
//! | `closeness` | the heuristic that guides a simulation towards a goal |

pub(crate) mod closeness;
pub(crate) mod evaluation;
mod explanation;
pub(crate) mod footprint;
pub(crate) mod formula;
pub(crate) mod goals;
pub(crate) mod liveness;
pub(crate) mod notation;
pub(crate) mod parser;
pub(crate) mod possibility;
mod precision;
pub(crate) mod projection;
mod ranges;
pub(crate) mod run_states;
mod statement;
pub mod text_error;
mod tokens;
pub(crate) mod vacuity;

#[doc(hidden)]
pub use explanation::Evidence;
pub use statement::{Kind, Query};
