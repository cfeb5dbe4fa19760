//! Formats a run as a timeline with a bar for each call, and as a log.

use itertools::Itertools as _;
use raft_cli::text::printable_line;
use raft_support::text_width::cut;

use super::history::{Call, Event, Kind};
use super::runner::{Property, Run};

/// The widths of a row's label and of its bar area.
const LABEL: usize = 58;
const BARS: usize = 38;

/// The maximum number of rows in a timeline. Earlier rows are omitted.
const MAX_ROWS: usize = 20;

/// The key whose calls are drawn by default. Calls that only fill the log use another key.
const KEY: &str = "k";

/// A call or a fault. Its times are indexes into the run's events.
struct Row {
    mark: char,
    label: String,
    from: usize,
    /// The end time. It equals `from` for a fault, and is `None` for a call that has not returned.
    to: Option<usize>,
}

/// Draws a run up to the non-linearizable result, if it has one. Time goes from left to right, and is not to scale.
pub(super) fn draw(run: &Run) -> String {
    let (end, key) =
        run.conflict.last().map_or((usize::MAX, KEY), |it| (it.end(), it.key.as_str()));
    let first_open = run.calls.iter().find(|it| it.returned.is_none()).map(|it| it.invoked);
    let calls =
        run.calls.iter().filter(|it| it.key == key || Some(it.invoked) == first_open).map(|call| {
            let returned = call.returned.as_ref().filter(|it| it.0 <= end);
            let answer = returned.map_or("no answer".to_owned(), |it| it.1.to_string());
            let label = format!("C{} {} -> {answer}", call.clerk, call.operation);
            Row { mark: mark(run, call), label, from: call.invoked, to: returned.map(|it| it.0) }
        });
    let faults =
        run.events.iter().enumerate().filter(|it| matches!(it.1.kind, Kind::Fault | Kind::Leads));
    let faults = faults.map(|(place, event)| Row {
        mark: ' ',
        label: format!("   {}", text_of(event)),
        from: place,
        to: Some(place),
    });
    let rows =
        calls.chain(faults).filter(|it| it.from <= end).sorted_by_key(|it| it.from).collect_vec();
    let (hidden, rows) = rows.split_at(rows.len().saturating_sub(MAX_ROWS));
    let times =
        rows.iter().flat_map(|it| [Some(it.from), it.to]).flatten().sorted().dedup().collect_vec();
    let column =
        |time| times.partition_point(|it| *it < time) * (BARS - 2) / times.len().max(BARS / 3);
    let line = |row: &Row| {
        let (from, to) = (column(row.from), row.to.map(column));
        let bar = match to {
            _ if row.to == Some(row.from) => "*".to_owned(),
            Some(to) => format!("|{}|", "-".repeat((to - from).saturating_sub(1))),
            None => format!("|{}", "-".repeat(BARS - 1 - from)),
        };
        format!("{} {:LABEL$} {:from$}{bar}", row.mark, cut(&printable_line(&row.label), LABEL), "")
    };
    let earlier =
        (!hidden.is_empty()).then(|| format!("  ({} earlier rows omitted)", hidden.len()));
    earlier.into_iter().chain(rows.iter().map(line)).join("\n")
}

fn mark(run: &Run, call: &Call) -> char {
    match run.conflict.iter().rev().position(|it| it.invoked == call.invoked) {
        Some(0) => 'X',
        Some(_) => '!',
        None if call.returned.is_none() && run.broken() == Some(Property::CallsEnd) => 'X',
        None => ' ',
    }
}

/// Returns the run in the format of the course's lecture on debugging, with the time in milliseconds.
pub(super) fn log(run: &Run) -> String {
    let line = |event: &Event| {
        let topic = match event.kind {
            Kind::Call | Kind::Return | Kind::Request | Kind::Reply => "CLNT",
            Kind::Fault => "TEST",
            Kind::Boot => "PERS",
            Kind::Leads => "LEAD",
            Kind::Started => "LOG1",
            Kind::Applied => "CMIT",
            Kind::Snapshot => "SNAP",
            _ => return None,
        };
        Some(format!("{:06} {topic} {}\n", event.micros / 1000, printable_line(&text_of(event))))
    };
    run.events.iter().filter_map(line).collect()
}

fn text_of(Event { kind, clerk, server, number, op, key, value, text, .. }: &Event) -> String {
    match kind {
        Kind::Call => format!("clerk C{clerk} calls {op} with key {key:?} and value {value:?}"),
        Kind::Return => format!("clerk C{clerk} returns {text} and value {value:?}"),
        Kind::Request => format!("S{server} gets {op} {text} from C{clerk}"),
        Kind::Reply => format!("S{server} answers C{clerk} with {text}"),
        Kind::Boot => format!("S{server} starts with a snapshot of {number} bytes"),
        Kind::Leads => format!("S{server} becomes leader of term {number}"),
        Kind::Started => format!("S{server} Start returns index {number} for {text}"),
        Kind::Applied => format!("S{server} applyCh delivers index {number} with {text}"),
        Kind::Snapshot => format!("S{server} applyCh delivers a snapshot"),
        _ => text.clone(),
    }
}
