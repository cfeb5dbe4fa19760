//! The obligations: what one server owes the others in one step.
//!
//! Servers that keep them have the properties of Figure 3 and linearizable reads, in a cluster of any size. The
//! proof is in `specs/proof`, and the argument in words in `specs/obligations.md`. `Obligations.lean` has the same
//! conditions as this module, and a test of `raft-steps` compares the two on the same steps.
//!
//! Nothing here calls a function of raft-core that decides anything, such as what a majority is: a bug in it
//! would judge itself.
//!
//! ```
//! use raft_core::{Membership, NodeId, Term};
//! use raft_view::obligations::{Clause, Obligation, ServerStep, State};
//! use raft_view::{LogView, Role, View};
//!
//! let follower = |term| State::new(View::new(NodeId(1), Role::Follower, Term(term), LogView::default()));
//! let (founders, before, after) = (Membership::default(), follower(2), follower(1));
//! let step = ServerStep::new(&founders, &before, &after);
//! assert_eq!(step.judge(Obligation::TermNeverFalls), Err(Clause::TermFalls));
//! ```

mod clause;
mod conditions;
mod obligation;
mod server_step;
pub mod whole_log;

pub use clause::Clause;
pub use conditions::is_quorum;
pub use obligation::Obligation;
pub use server_step::{Body, Cause, Offer, Outgoing, ServerStep, State, Stored};
