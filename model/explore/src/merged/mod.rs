//! The merged search: an over-approximation of everything that a system can reach over any network. It pays for the
//! *sum* of the servers' states, where an exact search pays for their *product*. In the field's terms it is a Cartesian,
//! or thread-modular, abstraction with trace partitioning.
//!
//! A *cell* has a key, a set of states for each server, and a set of messages. It stands for every combination of those
//! states, with all of those messages in flight. Runs that arrive at the same key are merged by union. The key consists of
//! the budgets, the history, and whatever the caller's [`Partition`] adds.
//!
//! # Invariants
//!
//! - *Every reachable state lies in a cell*, up to a renaming. A step reads one server and one message, and more messages
//!   disable nothing. So the successor of a state in a cell is in that cell, or in the cell that the step was merged into.
//!   This holds for any key. No state or message is ever removed from a cell.
//! - So a search that ends without an alarm proves the properties. An alarm proves nothing: no run may reach that
//!   combination. Neither does a witness.
//! - The cells are the least fixed point of the steps, so they do not depend on the order of expansion, or on threads.
//!   A cell is closed under the renamings that keep its key, so symmetry reduction changes only their number.
//!
//! `specs/merged-search.md` has the argument in full.
//!
//! | file | content |
//! | --- | --- |
//! | `search` | the main loop, and the expansion of a cell |
//! | `closure` | all that one server can do with a set of messages |
//! | `checks` | the properties that span servers, on a few combinations of a cell |
//! | `cells` | the cells by key |
//! | `partition` | what the caller supplies |
//! | `local_steps` | server states up to renaming, and the cache of their steps |
//! | `state_sets`, `messages`, `group` | sets of states, sets of messages, and renamings |

mod cells;
mod checks;
mod closure;
mod group;
mod local_steps;
mod messages;
mod partition;
mod search;
mod state_sets;

pub use partition::{Features, Partition, Rank};
pub use search::{Cell, Look, Merged, Options, Outcome, search};
