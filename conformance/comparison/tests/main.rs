//! The tests of differential testing that need no Lean, as one program.

mod differences;
mod far_states;
mod twins;
