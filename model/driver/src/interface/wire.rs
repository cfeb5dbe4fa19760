//! The lines that a driver writes to a pipe. `docs/driver-protocol.md` describes them.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use crate::interface::driver::Answer;
use crate::interface::output::{Broken, Output, ReadAnswer, Sent};
use crate::interface::view::View;

/// The version of the protocol.
pub(crate) const VERSION: u64 = 1;

/// The first line of a driver.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Greeting {
    pub(crate) protocol: u64,
    pub(crate) name: String,
    pub(crate) limits: Vec<String>,
    /// Whether the end of the process during a request is a panic of the server.
    pub(crate) exit_is_panic: bool,
    /// The number of servers after which the process is replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) most_starts: Option<NonZeroU64>,
}

/// Every other line. It repeats the fields of [`Output`], because serde would copy all that it flattens.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AnswerLine {
    #[serde(skip_serializing_if = "Option::is_none")]
    view: Option<Box<View>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    sent: Vec<Sent>,
    writes: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reads: Vec<ReadAnswer>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    refused_reads: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    broken: Option<Broken>,
    #[serde(skip_serializing_if = "Option::is_none")]
    panic: Option<String>,
}

impl AnswerLine {
    pub(crate) fn new(answer: Answer) -> AnswerLine {
        match answer {
            Answer::Done(Output { sent, writes, reads, refused_reads, broken }, view) => {
                let (view, panic) = (Some(view), None);
                AnswerLine { view, sent, writes, reads, refused_reads, broken, panic }
            }
            Answer::Panicked(text) => AnswerLine { panic: Some(text), ..AnswerLine::default() },
        }
    }

    /// Returns the answer; none if the line has neither a view nor a panic.
    pub(crate) fn answer(self) -> Option<Answer> {
        let AnswerLine { view, sent, writes, reads, refused_reads, broken, panic } = self;
        let output = Output { sent, writes, reads, refused_reads, broken };
        panic.map(Answer::Panicked).or_else(|| Some(Answer::Done(output, view?)))
    }
}
