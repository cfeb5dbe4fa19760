//! Discovery: how a server with an empty disk gets an id and finds its cluster, from addresses alone.
//!
//! `specs/host.md` says why this keeps the assumptions of the proof.

mod decision;
mod search;
pub mod seat_file;

pub use crate::membership::Seat;
pub use decision::{Answers, Newcomer, Obstacle};
pub use search::{SearchError, find_seat};
