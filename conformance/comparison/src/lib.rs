//! Compares raft-core with its model in Lean, `specs/proof/Core`. Both get the same case, and their whole answers
//! have to be equal. `specs/proof.md#differential-testing` is the manual.
//!
//! | question | module |
//! | --- | --- |
//! | Which cases are there? | `sources`; `far` and `megabytes` make the large ones |
//! | Which states is the model for? | `presumptions` |
//! | How does the model run? | `model` |
//! | How are the answers compared? | `comparison` |
//! | What is shown of a difference? | `shrink`, `description` |
//! | Which function has to change? | `suspects`, from the texts in `functions` |

mod comparison;
mod description;
mod far;
mod functions;
mod megabytes;
mod model;
mod presumptions;
mod shrink;
mod sources;
mod suspects;

pub use comparison::{Counts, Difference, Outcome, answer, compare, record};
pub use description::Field;
pub use functions::{Function, Functions, MODEL, RUST};
pub use model::{Model, ModelError};
pub use presumptions::is_presumed;
pub use raft_comparison_case::{Answer, Case, RECORDING};
pub use shrink::shrink;
pub use sources::{Amount, Part, Source};
pub use suspects::{Suspect, suspects};
