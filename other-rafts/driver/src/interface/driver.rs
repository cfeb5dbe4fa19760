//! The interface between the search and whatever runs the servers, in this process or in others.

use std::fmt;

use raft_support::printable::printable;
use serde::{Deserialize, Serialize};

use crate::interface::host::{HostOutput, Offers, on_the_wire};
use crate::interface::input::Input;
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
    /// The founders of the cluster. All of them vote. A server that [joins](Offers::joining) is not among them.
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
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize)]
pub struct DriverError {
    /// What happened.
    pub problem: String,
    /// A request that shows it to a new process of the driver; none if it happened before the first one.
    pub request: Option<String>,
    /// What to do.
    pub advice: String,
}

/// The released fields of [`DriverError`] have no place for a kind. So this one text is written and read here.
const TWO_ANSWERS: &str =
    "the driver is not deterministic: one request produced two different responses";

impl DriverError {
    /// Returns the problem of a driver that gives each of these fields two values.
    pub(crate) fn two_answers<'d>(
        fields: impl Iterator<Item = (&'d str, &'d [String; 2])>,
    ) -> String {
        let lines = fields.map(|(field, [a, b])| format!("\n  `{field}` is {a}, and then {b}"));
        std::iter::once(TWO_ANSWERS.to_owned()).chain(lines).collect()
    }

    /// Returns the error of a driver that has given one request two answers, each with these fields.
    pub fn not_deterministic(request: &Request, fields: &[(&str, [String; 2])]) -> DriverError {
        let advice = "look for clocks, random numbers, hash map order, or state left by an earlier \
            server. A Raft with its own threads needs `threads` in the handshake \
            (docs/driver-host.md)";
        let problem = DriverError::two_answers(fields.iter().map(|(field, both)| (*field, both)));
        DriverError { problem, request: Some(request.to_string()), advice: advice.to_owned() }
    }

    /// Returns the fields in which two answers to one request differ. Other errors have none.
    pub fn differing_fields(&self) -> Vec<&str> {
        let lines = self.problem.strip_prefix(TWO_ANSWERS).unwrap_or_default().lines();
        lines.filter_map(|line| Some(line.strip_prefix("  `")?.split_once("` is ")?.0)).collect()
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

#[cfg(test)]
mod tests {
    use super::DriverError;

    #[test]
    fn the_fields_of_two_answers_are_told_from_their_values() {
        let values = ["`a`".to_owned(), "`b` is".to_owned()];
        let error = |problem| DriverError { problem, request: None, advice: String::new() };
        let problem = DriverError::two_answers([("rf.x", &values), ("disk", &values)].into_iter());
        assert_eq!(error(problem).differing_fields(), ["rf.x", "disk"]);
        assert!(error("it says:\n  `x` is no field".to_owned()).differing_fields().is_empty());
    }
}
