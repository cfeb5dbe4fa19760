//! The tests of trace files, node logs and words, as one program.

mod node_log;
mod trace_files;
mod words;
