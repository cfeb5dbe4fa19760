//! How a server uses its disk: it keeps space free, and keeps syncs of the store from delaying clients.

pub(super) mod space;
mod store_file;
pub(super) mod store_syncs;
pub(super) mod volume;
mod writeback;
