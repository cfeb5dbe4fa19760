//! The harness, the regression traces of the models, and their conformance with real servers.

mod conformance;
mod deployment;
mod harness;
mod requests;
mod traces;
