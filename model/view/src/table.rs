//! A run as a table: one column for each server, and one row for each step, which shows only the
//! changes.
//!
//! A column is as wide as its longest text. If the table would be wider than asked for, the widest
//! columns become narrower first, and a text that does not fit goes on in the next line. If a
//! column would become narrower than [`NARROWEST`], the servers share one column, in which each
//! entry names its server.

use raft_support::columns::Columns;
use serde::Serialize;

use crate::notation::{describe_server, describe_server_in_colour};
use crate::run::Run;

/// The least width of a column. The servers share one column if one of them would get a narrower
/// one.
pub const NARROWEST: usize = 16;

/// The width before the column of actions, for a mark and the number of the step.
const LEFT: usize = 8;

/// The separator of two columns.
const BAR: &str = " | ";

/// Returns the run as a table, at most `width` columns wide, but never narrower than 40. With `colours`, entries have
/// the colours of their terms.
pub fn table(run: impl Into<Run>, width: usize, colours: bool) -> String {
    let run = run.into();
    let names: Vec<String> = run.start.iter().map(|server| server.id.to_string()).collect();
    table_of_rows(&names, &rows(&run, colours), width)
}

/// A step in a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Row {
    /// `X` if it breaks a property, and `>` if a later step contradicts it, or if it breaks an obligation. Otherwise
    /// `|` if it is a step of a loop.
    pub mark: Option<char>,
    /// Its number.
    pub number: usize,
    /// What happens.
    pub action: String,
    /// The new description of each server; empty if it does not change.
    pub servers: Vec<String>,
}

/// Returns the rows of a run.
pub fn rows(run: &Run, colours: bool) -> Vec<Row> {
    let change = |(before, after)| match describe_server(after) {
        text if text == describe_server(before) => String::new(),
        _ if colours => describe_server_in_colour(after),
        text => text,
    };
    let mut marks = vec![(run.violation.map(|(place, _)| place), 'X'), (run.contradicted, '>')];
    marks.extend(run.also_wrong.iter().map(|place| (Some(*place), '>')));
    marks.extend(run.loop_steps().map(|place| (Some(place), '|')));
    let rows = run.steps.iter().enumerate().map(|(place, step)| Row {
        mark: marks.iter().find(|(marked, _)| *marked == Some(place)).map(|(_, mark)| *mark),
        number: place + 1,
        action: step.text.clone(),
        servers: run.before(place).iter().zip(&step.after).map(change).collect(),
    });
    rows.collect()
}

/// Returns a table of any rows, with a column for each name, as wide as that of [`table`].
pub fn table_of_rows(names: &[String], rows: &[Row], width: usize) -> String {
    let cells = |action: &str, servers: &[String]| {
        let mut cells = [&[action.to_owned()], servers].concat();
        cells.resize(names.len() + 1, String::new());
        cells
    };
    let mut all = vec![cells("action", names)];
    all.extend(rows.iter().map(|row| cells(&row.action, &row.servers)));
    let width = width.max(40);
    let (all, columns) = match fit(&all, width) {
        Some(columns) => (all, columns),
        None => share_column(&all, width),
    };

    let numbers = rows.iter().map(|row| format!("{} {:4}", row.mark.unwrap_or(' '), row.number));
    let margins = std::iter::once("  step".to_owned()).chain(numbers);
    margins
        .zip(&all)
        .map(|(margin, row)| columns.wrapped_row(&format!("{margin:LEFT$}"), row))
        .collect()
}

/// Returns the columns; none if one would get too narrow.
fn fit(rows: &[Vec<String>], width: usize) -> Option<Columns> {
    Columns::within(rows, BAR, width - LEFT, NARROWEST)
}

/// Returns the same rows with one column for all servers. A step changes one server at most.
fn share_column(rows: &[Vec<String>], width: usize) -> (Vec<Vec<String>>, Columns) {
    let (head, steps) = rows.split_first().map_or((&[][..], rows), |(head, steps)| (head, steps));
    let mut shared = vec![vec!["action".to_owned(), "server".to_owned()]];
    shared.extend(steps.iter().map(|row| {
        let changed = head.iter().zip(row).skip(1).filter(|(_, cell)| !cell.is_empty());
        let cells: Vec<String> = changed.map(|(name, cell)| format!("{name} {cell}")).collect();
        vec![row[0].clone(), cells.join(", ")]
    }));
    let half = (width - LEFT - BAR.len()) / 2;
    let columns = fit(&shared, width).unwrap_or_else(|| Columns::new([half, half], BAR));
    (shared, columns)
}
