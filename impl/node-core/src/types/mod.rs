//! The plain data and the traits that all layers share.

mod alarm;
mod bounds;
mod call;
mod durable;
mod identity;
mod limits;
mod membership;
mod overview;
mod queue_map;
mod request_errors;
mod restore_changes;
mod scratch;
mod snapshot_name;
mod space;
mod state_machine;
mod status;

pub use self::{
    alarm::*, bounds::*, call::*, durable::*, identity::*, limits::*, membership::*, overview::*,
    request_errors::*, restore_changes::*, scratch::*, snapshot_name::*, space::*,
    state_machine::*, status::*,
};
pub use queue_map::QueueMap;
