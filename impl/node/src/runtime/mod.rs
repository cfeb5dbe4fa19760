//! The threads that run a replica in production: the event loop, and the workers that wait for the disk.

mod busy_poll;
mod disk_maintenance;
mod event_loop;
pub(crate) mod initial_state_check;
mod inquiries;
mod node_thread;
mod peers;
pub(crate) mod record_file;
pub(crate) mod running_node;
#[cfg(test)]
mod schedules;
mod scrubber;
mod standby;
#[cfg_attr(not(feature = "trace-log"), path = "no_trace_log.rs")]
mod trace_log;
mod workers;
