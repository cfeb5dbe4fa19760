//! What stands in the place of `trace_log.rs` without the feature `trace-log`: a type without a value.

use std::io;
use std::path::Path;

use raft_core::{Config, Effect, Index, Input, Node, PersistentState};
use raft_node_core::decisions::node_stepper::Observe;

pub(crate) enum TraceLog {}

impl TraceLog {
    pub(crate) fn open(
        _: &Path,
        _: &Config,
        _: &PersistentState,
        _: Index,
    ) -> io::Result<TraceLog> {
        Err(io::Error::other("a trace log needs the feature `trace-log` of raft-node"))
    }

    pub(crate) fn flush(&mut self) {
        match *self {}
    }
}

impl Observe for TraceLog {
    fn step(&mut self, _: &Input, _: &[Effect], _: &Node) {
        match *self {}
    }
}
