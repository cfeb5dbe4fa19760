//! The key/value lab.
