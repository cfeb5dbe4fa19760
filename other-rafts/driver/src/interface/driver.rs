//! The interface between the search and whatever runs the servers, in this process or in others.

use std::fmt;

use raft_support::printable::printable;
use serde::{Deserialize, Serialize};

use crate::interface::host::{HostOutput, Offers};
use crate::interface::input::{Input, on_the_wire};
use crate::interface::output::Output;
use crate::interface::view::View;

/// Something that runs servers of a Raft.
pub trait Driver: Sync {
    /// Opens a connection. A search uses about one for each of its threads.
    ///
    /// # Errors
    ///
    /// If the driver cannot be started.
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError>;
}

/// A connection to a driver. It runs one server at a time.
pub trait Connection: Send {
    /// Returns what the driver says about itself.
    fn about(&self) -> About;

    /// Returns whether the Raft [needs an ordered network](crate::Raft::needs_order).
    fn needs_order(&self) -> bool {
        false
    }

    /// Returns what the driver offers of its host.
    fn offers(&self) -> Offers {
        Offers::default()
    }

    /// Takes what the host has shown with the last answer.
    fn host_output(&mut self) -> HostOutput {
        HostOutput::default()
    }

    /// Gives inputs to the server. The first request starts one, and so does the request after a panic.
    ///
    /// # Errors
    ///
    /// If the driver cannot answer, for example because its program has ended.
    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError>;
}

/// What a driver says about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct About {
    /// The Raft, with its version and options.
    pub name: String,
    /// What the driver leaves out, such as `one open call for each peer`. Every result repeats it.
    pub limits: Vec<String>,
}

/// A request to a driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The server that replaces the present one; none if the present one goes on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<Start>,
    /// The inputs for the server, in order.
    #[serde(with = "on_the_wire")]
    pub inputs: Vec<std::sync::Arc<Input>>,
}

/// The first start of a server, with an empty disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Start {
    /// The server, from 1 on.
    pub id: u64,
    /// The initial members of the cluster. All of them vote. A server that [joins](Offers::joining) is not among them.
    pub servers: Vec<u64>,
}

impl fmt::Display for Request {
    /// Writes the line that a pipe carries.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

/// The answer of a driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The server did this at the last input, and looks like this now.
    Done(Output, Box<View>),
    /// The server panicked, with this text.
    Panicked(String),
}

/// A driver that does not answer as it should.
#[derive(Clone, Debug, Default, PartialEq, Eq, thiserror::Error, Serialize)]
pub struct DriverError {
    /// What happened.
    pub problem: String,
    /// A request that shows it to a new process of the driver; none if it happened before the first one.
    pub request: Option<String>,
    /// What to do.
    pub advice: String,
    /// The fields in which two answers to one request differ, if that is the problem.
    #[serde(skip)]
    pub differing_fields: Vec<String>,
}

impl DriverError {
    /// Returns the error of a driver that has given one request two answers, which differ in these fields.
    pub fn not_deterministic(request: &Request, fields: &[(&str, [String; 2])]) -> DriverError {
        let problem =
            "the driver is not deterministic: one request produced two different responses";
        let lines =
            fields.iter().map(|(field, [a, b])| format!("\n  `{field}` is {a}, and then {b}"));
        let advice =
            "look for clocks, random numbers, hash map order, or state left by an earlier server";
        DriverError {
            problem: std::iter::once(problem.to_owned()).chain(lines).collect(),
            request: Some(request.to_string()),
            advice: advice.to_owned(),
            differing_fields: fields.iter().map(|it| it.0.to_owned()).collect(),
        }
    }
}

impl fmt::Display for DriverError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}", printable(&self.problem))?;
        if let Some(request) = &self.request {
            writeln!(out, "  request: {request}")?;
        }
        write!(out, "  help: {}", self.advice)
    }
}
