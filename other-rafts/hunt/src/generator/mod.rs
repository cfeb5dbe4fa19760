//! Generates runs. `scheduler` picks a seed cluster and draws `fault_rates`. A `run` then plays `scenarios`, which are
//! built from the single steps in `walk`. Faults are chosen in `faults` (between steps), `step_faults` (within a step),
//! `host_faults` (background jobs and clocks), `walk` (message loss and order) and the scenarios (partitions).
//!
//! Invariants: all choices come from one seeded random number generator, never from real time, and only steps that the
//! cluster allows are executed.

mod budget;
mod fault_rates;
mod faults;
mod host_faults;
mod run;
mod scenarios;
mod scheduler;
mod step_faults;
mod walk;

pub(crate) use scheduler::Scheduler;
pub(crate) use walk::Goal;
