//! Writes events in one column for each server.
//!
//! ```text
//!    step topic| n1                        | n2
//!       1 TIMR | election timeout          |
//!       1 TERM | C1 c0 a0 term 1, was 0    |
//!       2 ELEC |                           | <- n1 vote? t1 log start
//! ```
//!
//! Every line is complete by itself, so that other tools can cut and search the picture. If a text
//! continues in the next line, that line repeats the step and the topic. If the columns were too
//! narrow to be read, all servers share one column, and every line names its server. The margin
//! shows the [`Flag`](super::event::Flag) of an event, or `>` at a step that the user asked for.

use std::io::{self, Write};

use anstyle::Style;
use raft_core::NodeId;
use raft_support::columns::{self, equal_width};
use raft_support::text_width::{WIDTH, cut, wrapped};

use super::event::Event;

/// The smallest width of a column. If columns were narrower, all servers would share one.
pub const NARROWEST: usize = 12;

/// The width of the margin, the step and the topic.
const LEFT: usize = 1 + 7 + 1 + 5;

/// The bar before each column.
const BAR: &str = "| ";

/// The layout of the columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    /// The width of the whole picture.
    pub width: usize,
    /// Whether a text that does not fit is cut, with `..` at the end, instead of continuing in the
    /// next line.
    pub cut: bool,
    /// Whether topics have colours.
    pub coloured: bool,
    /// The step that is marked with `>`.
    pub around: Option<u64>,
}

impl Default for Layout {
    fn default() -> Layout {
        Layout { width: WIDTH, cut: false, coloured: false, around: None }
    }
}

/// Writes events in one column for each server.
#[derive(Clone, Debug)]
pub struct Columns {
    servers: Vec<NodeId>,
    layout: Layout,
    /// Whether the names of all current servers have been written.
    headed: bool,
}

impl Columns {
    /// Creates columns for these servers, in this order. Another server gets a column with its
    /// first event. Then all columns are sorted by server.
    pub fn new(servers: Vec<NodeId>, layout: Layout) -> Columns {
        Columns { servers, layout, headed: false }
    }

    /// Returns the width of the whole picture.
    pub fn width(&self) -> usize {
        self.layout.width
    }

    /// Writes an event. The servers' names are written above the first event, and again after a
    /// server was added.
    ///
    /// # Errors
    ///
    /// Returns the errors of `out`.
    pub fn write(&mut self, event: &Event, mut out: impl Write) -> io::Result<()> {
        if !self.servers.contains(&event.server) {
            self.servers.push(event.server);
            self.servers.sort_unstable();
            self.headed = false;
        }
        let place = self.servers.iter().position(|server| *server == event.server).unwrap_or(0);
        let (count, width) = self.columns();
        let is_shared = count < self.servers.len();
        let widths = std::iter::once(LEFT).chain(std::iter::repeat_n(width, count));
        let columns = columns::Columns::new(widths, BAR);
        let style = |style| if self.layout.coloured { style } else { Style::new() };
        if !std::mem::replace(&mut self.headed, true) {
            let mut names = vec![format!("{:>8} topic", "step")];
            let name = |id: &NodeId| if is_shared { "server".to_owned() } else { id.to_string() };
            names.extend(self.servers.iter().map(name));
            let bold = style(Style::new().bold());
            writeln!(out, "{bold}{}{bold:#}", columns.row("", &names).trim_end())?;
        }
        let (place, name) =
            if is_shared { (0, format!("{} ", event.server)) } else { (place, String::new()) };
        let mark = match event.flag.mark() {
            ' ' if self.layout.around == Some(event.step) => '>',
            mark => mark,
        };
        let (style, room) = (style(event.topic.style()), width.saturating_sub(name.len()));
        let texts =
            if self.layout.cut { vec![cut(&event.text, room)] } else { wrapped(&event.text, room) };
        let mut cells = vec![String::new(); 1 + count];
        cells[0] = format!("{mark}{:>7} {style}{:<5}{style:#}", event.step, event.topic.name());
        texts.iter().try_for_each(|text| {
            cells[1 + place] = format!("{style}{name}{text}{style:#}");
            out.write_all(columns.row("", &cells).as_bytes())
        })
    }

    /// Returns the number of columns, one for each server or one for all, and the width of each.
    fn columns(&self) -> (usize, usize) {
        let width = |count| equal_width(self.layout.width.saturating_sub(LEFT), count, BAR);
        match self.servers.len() {
            servers if servers > 0 && width(servers) >= NARROWEST => (servers, width(servers)),
            _ => (1, width(1).max(NARROWEST)),
        }
    }
}
