//! The tests of the library, as one program.

mod checklist;
mod clauses;
mod curve_plot;
mod log;
mod loops;
mod monitor;
mod snapshot_data;
mod witness;
