//! What `raftgate compare` shows of a difference: the case, the fields, and the functions to look at.

use std::fmt::Write as _;
use std::path::Path;

use raft_comparison::{Difference, Field, Function, Functions, MODEL, RUST, suspects};
use raft_support::printable::printable;
use raft_support::text_width::wrapped;
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::repository::git;

/// The most fields, and the most functions, that are printed. The JSON has all.
const MAX_SHOWN: usize = 4;

/// The most lines under one heading.
const MAX_LINES: usize = 13;

/// The most characters of a line, beside its heading.
const WIDTH: usize = 89;

pub(super) struct Report {
    difference: Difference,
    fields: Vec<Field>,
    /// Functions of the model, each with its twin and the reason.
    functions: Vec<(Function, Function, String)>,
}

impl Report {
    pub(super) fn of(difference: Difference, root: &Path) -> Result<Report, Failure> {
        let now =
            Functions::read(root).map_err(|source| Failure::Read { path: root.into(), source })?;
        let (fields, earlier) = (difference.fields(), earlier(root));
        let found =
            fields.iter().take(1).flat_map(|it| suspects(&difference.case, it, &now, &earlier));
        let functions = found.map(|it| (it.model.clone(), it.rust.clone(), it.why)).collect();
        Ok(Report { difference, fields, functions })
    }

    pub(super) fn text(&self) -> String {
        let mut parts = self.difference.describe();
        parts.extend(self.fields.iter().take(MAX_SHOWN).map(
            |Field { path, rust, model, .. }| {
                let lines = [
                    vec![path.clone()],
                    side("Rust", rust.as_ref()),
                    side("model", model.as_ref()),
                ];
                ("differs", lines.concat())
            },
        ));
        parts.extend(self.functions.iter().take(MAX_SHOWN).map(|(model, rust, why)| {
            ("look at", vec![model.to_string(), format!("  models {rust}: {why}")])
        }));
        let mut text = "\n".to_owned();
        for (heading, mut lines) in parts {
            if lines.len() > MAX_LINES {
                let (from, to) = (MAX_LINES / 2, lines.len() - MAX_LINES / 2);
                lines.splice(from..to, [format!("({} more lines)", to - from)]);
            }
            for (heading, line) in [heading].into_iter().chain(std::iter::repeat("")).zip(lines) {
                let _ = writeln!(text, " {heading:9}{}", without_middle(&printable(&line), WIDTH));
            }
        }
        text
    }

    pub(super) fn sentence(&self) -> String {
        let first = self.functions.first().map(|(model, ..)| format!(" Start with {model}."));
        format!(
            "DIFFERENT: the Lean model and the Rust code disagree, so the proof does not cover \
             this code. If the Rust code is right, change the model to match, and run `raftcheck \
             prove`.{}",
            first.unwrap_or_default()
        )
    }

    pub(super) fn json(&self) -> Value {
        let place =
            |it: &Function| json!({ "name": it.name, "file": it.file, "line": it.lines.start });
        let pair = |(model, rust, why): &(_, _, _)| json!({ "model": place(model), "rust": place(rust), "why": why });
        let functions: Vec<_> = self.functions.iter().map(pair).collect();
        let mut all = json!(self.difference);
        (all["fields"], all["functions"]) = (json!(self.fields), json!(functions));
        all
    }
}

/// Returns the functions as they are in the last commit, and in the last one that has changed the model. Without
/// git there are none.
fn earlier(root: &Path) -> Vec<Functions> {
    let at = |commit: &str| {
        let mut functions = Functions::default();
        for file in git(root, &["ls-tree", "-r", "--name-only", commit, RUST, MODEL]).ok()?.lines()
        {
            functions.add(file, &git(root, &["show", &format!("{commit}:./{file}")]).ok()?);
        }
        Some(functions)
    };
    let of_model = git(root, &["log", "-1", "--format=%H", "--", MODEL]).unwrap_or_default();
    let commits = ["HEAD", of_model.trim(), &format!("{}~", of_model.trim())];
    commits.into_iter().filter_map(at).filter(|it| !it.model.is_empty()).collect()
}

/// Returns the lines of one side's value.
fn side(name: &str, value: Option<&Value>) -> Vec<String> {
    const ROOM: usize = WIDTH - 9;
    let text = value.map_or("nothing".to_owned(), Value::to_string);
    let lines = wrapped(&without_middle(&text.replace(',', ", "), 3 * ROOM), ROOM);
    let names = [name].into_iter().chain(std::iter::repeat(""));
    names.zip(lines).map(|(name, line)| format!("  {name:7}{line}")).collect()
}

/// Shortens a line. The ends of a log or a list say most.
fn without_middle(line: &str, width: usize) -> String {
    let letters: Vec<char> = line.chars().collect();
    if letters.len() <= width {
        return line.to_owned();
    }
    let (head, tail) = (&letters[..width / 2 - 2], &letters[letters.len() - width / 2 + 1..]);
    format!("{} .. {}", String::from_iter(head), String::from_iter(tail))
}
