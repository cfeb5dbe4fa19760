//! The tests of trace files and node logs, as one program.

mod node_log;
mod trace_files;
