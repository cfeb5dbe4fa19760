//! Checks raft-core against the [obligations](raft_view::obligations): one server alone, in every well-formed state up
//! to a size, reachable or not, with every input that a lawful cluster could give it.
//!
//! This is an induction over the steps of a server. A server starts in a well-formed state, and each step from such a
//! state keeps the obligations and leads to another one. There is no product of servers, so logs and terms can be far
//! larger than in a search of a cluster. The same steps are checked against the [progress
//! obligations](ProgressObligation), which no theorem uses.
//!
//! | question | module |
//! | --- | --- |
//! | Which states are well-formed? | `well_formed` |
//! | How large are they, and what varies? | `size`, `slices` |
//! | How are they made? | `states` and `inputs`, from `choices`; `case` joins the two |
//! | How is a step judged? | `judge` for safety; `progress`, with the table in `progress_obligation` |
//! | Does it do the same with large numbers? | `moved`, with `offsets` |
//! | How are all of them tried? | `enumeration` |
//! | What is shown of a wrong step? | `explanation` |

mod case;
mod choices;
mod enumeration;
mod explanation;
mod inputs;
mod judge;
mod lone_server;
mod moved;
mod offsets;
mod progress;
mod progress_obligation;
mod size;
mod slices;
mod states;
mod well_formed;

pub use case::Case;
pub use enumeration::{Failure, Outcome, Watch, enumerate, enumerate_shard, sample, sample_shard};
pub use judge::Fault;
pub use lone_server::{LoneServer, Stimulus};
pub use moved::Difference;
pub use offsets::Offsets;
pub use progress_obligation::ProgressObligation;
pub use size::{Size, Varies};
pub use slices::{Scale, Slice, slices};
