//! Shows the output of `DPrintf` with a column for each server, as the course's lecture on debugging recommends.
//!
//! | file | content |
//! | --- | --- |
//! | `read` | splits a log into lines, and decodes them |
//! | `parse` | finds the time, topic and server of a line |

mod parse;
mod read;

use std::collections::BTreeSet;
use std::iter::once;

use anstyle::{AnsiColor, Style};
use raft_support::columns::{self, equal_width};
use raft_support::printable::printable_line;
use raft_support::text_width::wrapped;

use parse::Line;
pub use read::Lines;

const COLOURS: [AnsiColor; 6] = [
    AnsiColor::Yellow,
    AnsiColor::Green,
    AnsiColor::Cyan,
    AnsiColor::Magenta,
    AnsiColor::Blue,
    AnsiColor::Red,
];

const BAR: &str = " | ";

/// The minimum width of a server's column.
const NARROWEST: usize = 8;

/// The maximum width of the time and the topic together.
const WIDEST_MARGIN: usize = 32;

/// The maximum number of topics that are remembered.
const MAX_TOPICS: usize = 50;

/// Selects which server lines are shown. An empty list does not restrict anything. Lines that belong to no server are
/// always shown.
#[derive(Clone, Copy, Debug, Default)]
pub struct Filter<'f> {
    /// The topics that are shown. Case is ignored.
    pub topics: &'f [String],
    /// The topics that are hidden.
    pub not_topics: &'f [String],
    /// The servers that are shown.
    pub servers: &'f [usize],
}

impl Filter<'_> {
    fn passes(&self, line: &Line<'_>) -> bool {
        let is_among =
            |topics: &[String]| topics.iter().any(|it| it.eq_ignore_ascii_case(line.topic));
        (self.topics.is_empty() || is_among(self.topics))
            && !is_among(self.not_topics)
            && (self.servers.is_empty() || self.servers.contains(&line.server))
    }
}

/// Formats a log line by line, so that it can follow a running test.
pub struct Columns<'f> {
    filter: Filter<'f>,
    mark: Option<&'f str>,
    width: usize,
    coloured: bool,
    servers: BTreeSet<usize>,
    /// The width of the left margin, which shows time and topic.
    margin: usize,
    /// The topics in order of first appearance, which determines their colours.
    topics: Vec<String>,
    shown: u64,
    hidden: u64,
}

impl<'f> Columns<'f> {
    /// Starts with a column for each server in the filter, or for three servers by default. Other servers get a column
    /// when they first appear.
    pub fn new(filter: Filter<'f>, width: usize, coloured: bool) -> Columns<'f> {
        let servers = if filter.servers.is_empty() { &[0, 1, 2] } else { filter.servers };
        let servers = servers.iter().copied().collect();
        Columns {
            filter,
            mark: None,
            width,
            coloured,
            servers,
            margin: 0,
            topics: Vec::new(),
            shown: 0,
            hidden: 0,
        }
    }

    /// Sets the text that directly precedes the server's number in each line. With `None`, the server is guessed.
    #[must_use]
    pub fn server_after(self, mark: Option<&'f str>) -> Columns<'f> {
        Columns { mark, ..self }
    }

    /// Formats a line. The result starts with a new heading if the columns have changed.
    pub fn show(&mut self, line: &str) -> String {
        let plain = without_escapes(line);
        let Some(line) = Line::parse(&plain, self.mark) else {
            return format!("{}\n", plain.trim_end());
        };
        let style = self.style(line.topic);
        if !self.filter.passes(&line) {
            self.hidden += 1;
            return String::new();
        }
        let label: String =
            format!("{} {}", line.time, line.topic).trim().chars().take(WIDEST_MARGIN).collect();
        let mut out = String::new();
        if self.servers.insert(line.server) || label.len() > self.margin || self.shown == 0 {
            self.margin = self.margin.max(label.len());
            out = self.row(String::new(), |server| format!("S{server}"));
        }
        self.shown += 1;
        let lines = wrapped(line.text, self.column());
        let text = lines.iter().map(|line| format!("{style}{line}{style:#}")).collect::<Vec<_>>();
        let cell = |server| if server == line.server { text.join("\n") } else { String::new() };
        out + &self.row(format!("{style}{label}{style:#}"), cell)
    }

    /// Returns a closing note: how many lines the filters hid, or that no line named a server.
    pub fn summary(&self) -> String {
        match (self.shown, self.hidden) {
            (0, 0) => {
                "\nNo line names a server. Print lines such as: 001234 VOTE S1 asks for votes\nOr give the text that \
                 precedes the server number with --server-after TEXT.\n"
                    .to_owned()
            }
            (_, 0) => String::new(),
            (_, hidden) => format!(
                "\nLines hidden by filters: {hidden}. Topics: {}\n",
                self.topics.join(" ")
            ),
        }
    }

    fn style(&mut self, topic: &str) -> Style {
        if !topic.is_empty()
            && self.topics.len() < MAX_TOPICS
            && !self.topics.iter().any(|it| it == topic)
        {
            self.topics.push(topic.to_owned());
        }
        let place = self.topics.iter().position(|it| it == topic).filter(|_| self.coloured);
        place.map_or(Style::new(), |place| COLOURS[place % COLOURS.len()].on_default())
    }

    fn column(&self) -> usize {
        equal_width(self.width.saturating_sub(self.margin), self.servers.len(), BAR).max(NARROWEST)
    }

    fn row(&self, label: String, cell: impl Fn(usize) -> String) -> String {
        let widths = once(self.margin).chain(self.servers.iter().map(|_| self.column()));
        let cells: Vec<_> = once(label).chain(self.servers.iter().copied().map(cell)).collect();
        columns::Columns::new(widths, BAR).row("", &cells)
    }
}

/// Removes a line's colour codes, and turns all other terminal control sequences into printable text.
fn without_escapes(line: &str) -> String {
    let mut parts = line.trim_end_matches(['\r', '\n']).split('\u{1b}');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let after_numbers = part
            .strip_prefix('[')
            .map(|it| it.trim_start_matches(|it| matches!(it, '0'..='9' | ';' | ':')));
        match after_numbers.and_then(|it| it.strip_prefix('m')) {
            Some(text) => plain += text,
            None => plain.extend(["\u{1b}", part]),
        }
    }
    printable_line(&plain)
}

#[cfg(test)]
mod tests {
    use super::{Columns, Filter};

    fn shown(filter: Filter<'_>, text: &str) -> String {
        let mut columns = Columns::new(filter, 47, false);
        text.lines().map(|line| columns.show(line)).collect::<String>() + &columns.summary()
    }

    #[test]
    fn each_server_has_its_column_and_the_tester_has_the_whole_line() {
        let text = shown(
            Filter::default(),
            "000001 VOTE S2 asks for votes\n\u{1b}[31m000002 TERM S0 is 1\nPASS",
        );
        let expected = [
            "            | S0        | S1        | S2",
            "000001 VOTE |           |           | asks for",
            "            |           |           |   votes",
            "000002 TERM | is 1      |           |",
            "PASS\n",
        ];
        assert_eq!(text, expected.join("\n"));
    }

    #[test]
    fn colours_are_dropped_and_other_commands_for_a_terminal_are_shown() {
        let text =
            shown(Filter::default(), "\u{1b}[1;31ma\u{1b}[m \u{1b}]0;title\u{7} \u{1b}[2Jm\r\n");
        assert!(text.starts_with("a \\u{1b}]0;title\\u{7} \\u{1b}[2Jm\n"), "{text}");
    }

    #[test]
    fn a_filter_says_what_it_hides() {
        let text = shown(
            Filter { topics: &["vote".to_owned()], ..Filter::default() },
            "001 VOTE S2 yes\n002 TERM S0 no",
        );
        assert!(text.ends_with("yes\n\nLines hidden by filters: 1. Topics: VOTE TERM\n"), "{text}");
    }
}
