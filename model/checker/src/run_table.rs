//! A run as a table: one column for each server, and one row for each step, which shows only the
//! changes.
//!
//! A column is as wide as its longest text. If the table would be wider than asked for, the widest
//! columns become narrower first, and a text that does not fit goes on in the next line. If a
//! column would become narrower than [`NARROWEST`], the servers share one column, in which each
//! entry names its server.

use serde::Serialize;
use textwrap::core::display_width;

use crate::cluster::server::Server;
use crate::notation::describe_server;
use crate::story::Story;
use crate::text_width::wrapped;

/// The least width of a column. The servers share one column if one of them would get a narrower
/// one.
pub const NARROWEST: usize = 16;

/// The width before the column of actions, for a mark and the number of the step.
const LEFT: usize = 8;

/// The separator of two columns.
const BAR: &str = " | ";

/// Returns the run as a table, at most `width` columns wide, but never narrower than 40.
pub fn table(run: impl Into<Story>, width: usize) -> String {
    table_with(run, width, describe_server)
}

/// Returns the same table with servers as the function describes them: [`describe_server`], or
/// [`describe_server_in_colour`](crate::notation::describe_server_in_colour).
pub fn table_with(run: impl Into<Story>, width: usize, describe: fn(&Server) -> String) -> String {
    let story = run.into();
    let names: Vec<String> = story.start.iter().map(|server| server.id.to_string()).collect();
    table_of_rows(&names, &rows(&story, describe), width)
}

/// A step in a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Row {
    /// `X` if it breaks a property, and `>` if a later step contradicts it.
    pub mark: Option<char>,
    /// Its number.
    pub number: usize,
    /// What happens.
    pub action: String,
    /// The new description of each server; empty if it does not change.
    pub servers: Vec<String>,
}

/// Returns the rows of a run, with servers as the function describes them.
pub fn rows(story: &Story, describe: fn(&Server) -> String) -> Vec<Row> {
    let change = |(before, after)| {
        if describe_server(before) == describe_server(after) {
            String::new()
        } else {
            describe(after)
        }
    };
    let marks = [(story.violation.map(|(place, _)| place), 'X'), (story.contradicted, '>')];
    let rows = story.steps.iter().enumerate().map(|(place, step)| Row {
        mark: marks.iter().find(|(marked, _)| *marked == Some(place)).map(|(_, mark)| *mark),
        number: place + 1,
        action: step.text.clone(),
        servers: story.before(place).iter().zip(&step.after).map(change).collect(),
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
    let (all, widths) = match fit(&all, width) {
        Some(widths) => (all, widths),
        None => share_column(&all, width),
    };

    let numbers = rows.iter().map(|row| format!("{} {:4}", row.mark.unwrap_or(' '), row.number));
    let mut out = String::new();
    for (left, row) in std::iter::once("  step".to_owned()).chain(numbers).zip(&all) {
        write_row(&mut out, &left, row, &widths);
    }
    out
}

/// Returns the widths of the columns; none if a column would get too narrow.
fn fit(rows: &[Vec<String>], width: usize) -> Option<Vec<usize>> {
    let columns = rows.first().map_or(0, Vec::len);
    let longest = |column: usize| rows.iter().map(|row| display_width(&row[column])).max();
    let mut widths: Vec<usize> = (0..columns).filter_map(longest).collect();
    let room = width.saturating_sub(LEFT + BAR.len() * columns.saturating_sub(1));
    let mut surplus = widths.iter().sum::<usize>().saturating_sub(room);
    while surplus > 0 {
        let widest = widths.iter_mut().max().filter(|widest| **widest > NARROWEST)?;
        *widest -= 1;
        surplus -= 1;
    }
    Some(widths)
}

/// Returns the same rows with one column for all servers. A step changes one server at most.
fn share_column(rows: &[Vec<String>], width: usize) -> (Vec<Vec<String>>, Vec<usize>) {
    let (head, steps) = rows.split_first().map_or((&[][..], rows), |(head, steps)| (head, steps));
    let mut shared = vec![vec!["action".to_owned(), "server".to_owned()]];
    shared.extend(steps.iter().map(|row| {
        let changed = head.iter().zip(row).skip(1).filter(|(_, cell)| !cell.is_empty());
        let cells: Vec<String> = changed.map(|(name, cell)| format!("{name} {cell}")).collect();
        vec![row[0].clone(), cells.join(", ")]
    }));
    let half = (width - LEFT - BAR.len()) / 2;
    let widths = fit(&shared, width).unwrap_or_else(|| vec![half, half]);
    (shared, widths)
}

/// Writes a row in as many lines as its longest text needs.
fn write_row(out: &mut String, left: &str, row: &[String], widths: &[usize]) {
    let cells = row.iter().zip(widths).map(|(text, width)| closed(wrapped(text, *width)));
    let cells: Vec<Vec<String>> = cells.collect();
    let lines = cells.iter().map(Vec::len).max().unwrap_or(0);
    for line in 0..lines {
        let left = if line == 0 { left } else { "" };
        let texts = cells.iter().zip(widths).map(|(texts, width)| {
            let text = texts.get(line).map_or("", String::as_str);
            format!("{text}{:pad$}", "", pad = width.saturating_sub(display_width(text)))
        });
        let text = format!("{left:LEFT$}{}", texts.collect::<Vec<_>>().join(BAR));
        out.push_str(text.trim_end());
        out.push('\n');
    }
}

/// Ends a style that goes on in the next line at the end of its line, and begins it again there. A word that is
/// longer than a column is broken, and its style must not colour the column beside it.
fn closed(lines: Vec<String>) -> Vec<String> {
    const RESET: &str = "\u{1b}[0m";
    let mut open = String::new();
    let close = |line: String| {
        let text = line.trim_start();
        let line = format!("{}{open}{text}", &line[..line.len() - text.len()]);
        let after_reset = line.rsplit(RESET).next().unwrap_or_default();
        let styles = after_reset.split('\u{1b}').skip(1).filter_map(|part| part.split_once('m'));
        open = styles.flat_map(|(style, _)| ["\u{1b}", style, "m"]).collect();
        if open.is_empty() { line } else { line + RESET }
    };
    lines.into_iter().map(close).collect()
}
