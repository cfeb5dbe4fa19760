//! Generates runs. The `scheduler` picks a seed and `fault_rates`, and a `run` plays `scenarios` made of the steps of a
//! `walk`. Faults are chosen in `faults` (between steps), `step_faults` (within a step) and `host_faults` (jobs and
//! clocks).
//! Message loss and order are chosen on delivery, in `walk`, and partitions by the scenarios.
//!
//! Invariants: all choices come from one seeded generator, never from real time, and only steps that the cluster allows
//! are executed.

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
