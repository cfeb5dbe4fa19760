//! The merged search: an over-approximation of the states that a system can reach over any network. Its cost grows with
//! the *sum* of the servers' state counts, whereas the cost of an exact search grows with their *product*. It is a
//! Cartesian, or thread-modular, abstraction with trace partitioning.
//!
//! An abstract state is called a *cell*. It has a key, a set of states for each server, and a set of messages. It
//! represents every combination of one state per server, with all of those messages in flight. Runs that reach the same
//! key are merged by set union. The key consists of the used budgets (the counts of bounded actions, such as crashes),
//! the history variables, and whatever the caller's [`Partition`] adds.
//!
//! An *alarm* is a property violation in some combination of a cell. A server's *place* is its index in the cluster,
//! and a *renaming* is a permutation of the servers, used for symmetry reduction.
//!
//! # Invariants
//!
//! - *Every reachable state lies in a cell*, up to a renaming. A step reads one server and one message, and additional
//!   messages never disable a step. So the successor of a state in a cell is in that cell, or in the cell that the step
//!   was merged into. This holds for any key. No state or message is ever removed from a cell.
//! - So a search that ends without an alarm proves the properties. An alarm may be spurious, because the combination
//!   may be unreachable. For the same reason, a witness found in a cell does not show that a real run reaches it.
//! - The cells are the least fixed point of the steps, so they do not depend on the order of expansion, or on threads.
//!   A cell is closed under the renamings that leave its key unchanged, so symmetry reduction changes only their
//!   number.
//!
//! `specs/searches.md#the-merged-search` has the argument in full.
//!
//! | file | content |
//! | --- | --- |
//! | `search` | the main loop, and the expansion of a cell |
//! | `closure` | the states that one server can reach with a given set of messages |
//! | `checks` | checks the properties that span servers, on a few representative combinations of a cell |
//! | `cells` | the table of cells, indexed by key |
//! | `partition` | the trait that the caller implements |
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
