//! The HTTP interface of a server: the listener, the checks of a request, the routes and the answers.

mod answers;
pub(super) mod backup;
pub(super) mod bodies;
mod capacity;
pub(super) mod connections;
mod forward;
mod headers;
pub(super) mod health;
pub(super) mod listener;
pub(super) mod origin_check;
mod pace;
mod parameters;
mod read_pool;
mod reply;
pub(super) mod routes;
mod status;
mod version_gate;
