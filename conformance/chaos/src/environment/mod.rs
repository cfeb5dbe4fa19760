//! What the servers run on. Faults are injected here, from outside: the servers have no test hooks.

pub(crate) mod certificates;
pub(crate) mod disk;
pub(crate) mod files;
pub(crate) mod network;
pub(crate) mod power_loss;
pub(crate) mod process;
pub(crate) mod programs;
pub(crate) mod proxy;
