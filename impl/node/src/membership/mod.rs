//! The members of a cluster and their addresses, and the requests of operators to change them.
//!
//! raft-core performs each change by joint consensus. This module decides which configuration a request means, and
//! whether enough servers answer for it.

mod address_book;
mod member_change;
mod members;
mod queued_change;
mod voter_check;

pub use address_book::{Address, AddressBook};
pub use member_change::{MemberChange, MemberChangeError};
pub use members::Members;
pub(crate) use queued_change::QueuedChange;
