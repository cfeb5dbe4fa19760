//! The tests of the column log and of validation, as one program.

mod column_log;
mod server;
mod validate;
