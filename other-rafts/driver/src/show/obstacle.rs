//! The reason why a search proves nothing, for people.

use std::fmt;

use raft_support::printable::printable;
use raft_support::text_width::{WIDTH, wrap_to, wrapped};

use crate::interface::driver::DriverError;
use crate::report::{Difference, Forgotten, Growth, Obstacle};

/// The number of inputs that are shown of the path to a view that grows.
const LAST_INPUTS: usize = 8;

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(show(self, WIDTH).trim_end())
    }
}

pub(super) fn show(obstacle: &Obstacle, width: usize) -> String {
    let mut text = Text { lines: Vec::new(), width };
    match obstacle {
        Obstacle::Driver(error) => text.driver(error),
        Obstacle::Forgotten(forgotten) => text.forgotten(forgotten),
        Obstacle::Grows(growth) => text.growth(growth),
    }
    printable(&text.lines.join("\n")).into_owned() + "\n"
}

struct Text {
    lines: Vec<String>,
    width: usize,
}

impl Text {
    /// Quotes and the request stay in one line each, so that they can be copied.
    fn driver(&mut self, DriverError { problem, request, advice, .. }: &DriverError) {
        let mut lines = problem.lines();
        self.title(lines.next().unwrap_or_default());
        self.lines.extend(lines.map(str::to_owned));
        self.lines.extend(request.iter().map(|request| format!("  request: {request}")));
        self.help(advice);
    }

    fn forgotten(&mut self, Forgotten { server, paths, input, differences, advice }: &Forgotten) {
        self.title(&format!(
            "The view of n{server} omits state that affects its behaviour. Two paths lead to the same view:"
        ));
        for (name, path) in ["A", "B"].iter().zip(paths) {
            self.lines.push(format!("  path {name}"));
            self.path(path, 0);
        }
        self.item("  ", &format!("This input tells them apart: {input}"));
        for Difference { field, values: [a, b] } in differences {
            self.item("    ", field);
            self.item("      ", &format!("after A: {a}"));
            self.item("      ", &format!("after B: {b}"));
        }
        self.help(advice);
    }

    fn growth(&mut self, Growth { server, field, values, path }: &Growth) {
        self.title(&format!(
            "The view of n{server} grows without bound: `{field}` keeps taking new values."
        ));
        self.item("  ", "its last values");
        for value in values {
            self.item("      ", value);
        }
        self.item("  ", "the last inputs");
        self.path(path, path.len().saturating_sub(LAST_INPUTS));
        self.help(
            "if the field does not affect behaviour (a counter, a clock), omit it from views and \
             messages; otherwise show only the part that matters, or bound it in the driver",
        );
    }

    fn path(&mut self, inputs: &[String], skipped: usize) {
        if inputs.is_empty() {
            self.item("      ", "the first start, without any input");
        }
        for (number, input) in (1..).zip(inputs).skip(skipped) {
            self.item("    ", &format!("{number:3}  {input}"));
        }
    }

    fn title(&mut self, text: &str) {
        self.item("", &format!("X {text}"));
    }

    fn item(&mut self, indent: &str, text: &str) {
        let lines = wrapped(&printable(text), self.width.saturating_sub(indent.len()));
        self.lines.extend(lines.iter().map(|line| format!("{indent}{line}")));
    }

    fn help(&mut self, advice: &str) {
        let advice = wrap_to(advice, "        ", self.width);
        self.lines.push(format!("  help: {}", advice.trim_start()));
    }
}
