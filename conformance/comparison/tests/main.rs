//! The tests of the comparison that need no Lean, as one program.

mod differences;
mod far_states;
mod twins;
