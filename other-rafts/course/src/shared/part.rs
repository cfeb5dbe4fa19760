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
    /// The name, of at most 15 characters so that it fits its column.
    pub(crate) name: String,
    pub(crate) verdict: Verdict,
    /// The bounds that were checked, or the reason why the part could not be checked.
    pub(crate) lines: Vec<String>,
    pub(crate) violation: Option<Violation>,
}

/// A violation of a property in a part.
#[derive(Debug, Serialize)]
pub(crate) struct Violation {
    pub(crate) property: String,
    /// The explanation. It begins with the failure and where to look, which fit on one screen, and continues with
    /// details.
    pub(crate) explanation: Vec<Block>,
    /// The run as a Go test.
    #[serde(skip)]
    pub(crate) test: Option<GoTest>,
    /// The run as a log, in the format of the course's lecture on debugging.
    #[serde(skip)]
    pub(crate) log: Option<String>,
}

/// A generated Go test that replays a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GoTest {
    /// The source of the test file.
    pub text: String,
    /// The solution's file next to which the test must be saved.
    pub beside: String,
    /// The shell command that runs the test in that directory.
    pub command: String,
}

/// A paragraph of an explanation.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Block {
    Text(String),
    /// Preformatted lines, which are not wrapped. They fit into 100 columns.
    Drawing(String),
    /// The table of a run, with a column for each of `names`.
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

/// Formats the paragraphs of an explanation, preceded by an empty line.
pub(crate) fn show(blocks: &[Block], width: usize) -> String {
    let shown = |block: &Block| match block {
        Block::Text(text) => wrap(text, "", width),
        Block::Drawing(lines) => printable(lines).trim_end().to_owned(),
        Block::Table { names, rows } => table_of_rows(names, rows, width).trim_end().to_owned(),
    };
    format!("\n{}\n", blocks.iter().map(shown).join("\n\n"))
}
