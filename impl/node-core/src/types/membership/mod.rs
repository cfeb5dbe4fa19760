//! The members of a cluster and their addresses, and the requests of operators to change them.
//!
//! raft-core performs each change by joint consensus. This module says which configuration a request means.

mod address_book;
mod member_change;
mod members;

pub use address_book::{Address, AddressBook};
pub use member_change::{MemberChange, MemberChangeError};
pub use members::{Addresses, Members};
