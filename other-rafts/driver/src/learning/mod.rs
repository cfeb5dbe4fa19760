//! Automata learning: each transition of a server is asked from the driver once, and tested on other paths.

pub(crate) mod automaton;
pub(crate) mod connection_pool;
pub(crate) mod consistency;
pub(crate) mod equivalence_test;
pub(crate) mod event;
pub(crate) mod finiteness;
pub(crate) mod observation;
pub(crate) mod symmetry;
pub(crate) mod transitions;
pub(crate) mod well_formed;
