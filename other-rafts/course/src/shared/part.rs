//! The result of a part of the course other than the stages of the Raft lab: the key/value lab, or a project of TinyKV.

use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_cli::text::printable;
use raft_view::table::{Row, table_of_rows};
use serde::Serialize;

use crate::shared::verdict::Verdict;
use crate::shared::wrap::wrap;

/// How far a part was checked, and what was found.
#[derive(Debug, Serialize)]
pub(crate) struct Part {
    /// It has at most 15 letters.
    pub(crate) name: String,
    pub(crate) verdict: Verdict,
    /// The bounds of what was checked, or what stands in the way.
    pub(crate) lines: Vec<String>,
    pub(crate) violation: Option<Violation>,
}

/// A property that a part breaks.
#[derive(Debug, Serialize)]
pub(crate) struct Violation {
    pub(crate) property: String,
    /// What goes wrong and where to look, on one screen. The details follow.
    pub(crate) explanation: Vec<Block>,
    /// The run as a Go test.
    #[serde(skip)]
    pub(crate) test: Option<GoTest>,
    /// The run as a log in the lecture's format.
    #[serde(skip)]
    pub(crate) log: Option<String>,
}

/// A test that takes a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GoTest {
    /// The file.
    pub text: String,
    /// The file of the solution beside which it belongs.
    pub beside: String,
    /// The line for a shell that runs it there.
    pub command: String,
}

/// A paragraph of an explanation.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Block {
    Text(String),
    /// Lines that are not broken. They fit into 100 columns.
    Drawing(String),
    /// A run, with a column for each name.
    Table {
        names: Vec<String>,
        rows: Vec<Row>,
    },
}

impl Part {
    pub(crate) fn write(&self, out: &mut String, width: usize) {
        let _ = writeln!(out, "{:16}{}", self.name, self.verdict.word());
        for line in &self.lines {
            let _ = writeln!(out, "{}", wrap(line, "    ", width));
        }
    }
}

/// Returns the paragraphs of an explanation, after an empty line.
pub(crate) fn show(blocks: &[Block], width: usize) -> String {
    let shown = |block: &Block| match block {
        Block::Text(text) => wrap(text, "", width),
        Block::Drawing(lines) => printable(lines).trim_end().to_owned(),
        Block::Table { names, rows } => table_of_rows(names, rows, width).trim_end().to_owned(),
    };
    format!("\n{}\n", blocks.iter().map(shown).join("\n\n"))
}
