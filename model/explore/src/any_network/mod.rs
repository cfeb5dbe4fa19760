//! Exploration over a network that loses, repeats and reorders messages without limit.
//!
//! A state has the *set* of all messages that were ever sent: a delivery does not remove the
//! message, a loss is a delivery that never happens, a repetition is another delivery. Properties
//! look at servers, steps and the history. [`System`](crate::System) gives them no access to the
//! network. Under these conditions, four reductions are exact:
//!
//! - *Subsumption* (`antichains.rs`). A state can do everything that a state with the same servers
//!   and fewer messages can. So only the maximal message sets are kept for each tuple of servers.
//! - *Saturation* (`state.rs`). An *idle* step, which only sends messages, is taken at once.
//! - *Dead messages* ([`Relevance`](crate::Relevance)). A message is removed when it can no
//!   longer make a difference to its receiver, and messages that do the same count as one.
//! - *Symmetry reduction* (`symmetry_reduction.rs`). Tuples that differ by a renaming of the servers count as one.
//!   If several renamings lead to the least tuple, messages are compared under each of them.
//!
//! The set of maximal states, saturated with idle steps, is the same for any order of the search and
//! any number of threads and processes. `specs/searches.md` has the argument in full.
//!
//! A system can allow a fifth one, *partial-order reduction* (`partial_order_reduction.rs`). It finds the same
//! violations, but the kept states depend on the order of the search.
//!
//! A search goes in rounds (`search_loop.rs`), alone or with other processes (`peers.rs`), and can write a
//! checkpoint between two rounds (`checkpoint.rs`).

mod antichains;
mod checkpoint;
mod counterexample;
mod dead_message_check;
mod expansion;
mod id_translation;
mod inbox;
mod merge_results;
pub mod monitored;
mod partial_order_reduction;
mod peers;
mod recent_states;
mod search;
mod search_loop;
mod state;
mod symmetry_reduction;

pub use antichains::Kept;
pub use checkpoint::{CheckpointError, Checkpoints, Start};
pub use expansion::Order;
pub use monitored::steps::{Look, Monitor};
pub use peers::{AllToAll, MAX_PROCESSES, PeerError};
pub use search::{
    Exploration, Options, Outcome, Scale, explore, explore_at_scale, search, search_at_scale,
};
pub use search_loop::SearchError;
