//! The tests of the core, as one program.

mod arbitrary;
mod golden;
mod laws;
mod never_panics;
mod purity;
mod rule_handlers;
mod slot;
