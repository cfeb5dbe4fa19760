//! Formats the result tables of a check. They are at most 100 columns wide and use no colour.

use raft_checker::check::Report;
use raft_checker::config::Strategy;
use raft_cli::quantity::count;
use raft_support::columns::{Columns, table};
use raft_view::properties::Property;

const HEADER: [&str; 9] = [
    "configuration",
    "engine",
    "network",
    "verdict",
    "states",
    "transitions",
    "local",
    "depth",
    "time",
];

/// Returns the transitions per second, as text.
pub fn rate(transitions: u64, seconds: f64) -> String {
    #[expect(clippy::cast_precision_loss, reason = "a rate needs two digits")]
    let rate = transitions as f64 / seconds.max(1e-9) / 1e6;
    if rate < 1.0 { format!("{:.1} k/s", rate * 1e3) } else { format!("{rate:.1} M/s") }
}

/// Formats the results as a table with one row per configuration.
pub fn results(reports: &[Report]) -> String {
    table(&HEADER, reports.iter().map(cells), 4..)
}

/// Returns the header of the results table with fixed column widths, which allows each row to be printed as soon as its
/// search finishes.
pub(crate) fn header() -> String {
    fixed_columns().row(" ", &HEADER)
}

/// Returns one row of the fixed-width results table.
pub(crate) fn row(report: &Report) -> String {
    fixed_columns().row(" ", &cells(report))
}

fn fixed_columns() -> Columns {
    Columns::new([22, 10, 7, 7, 7, 11, 7, 5, 6], "  ").right_aligned(4..)
}

fn cells(Report { summary: report, strategy, .. }: &Report) -> [String; 9] {
    let engine = match strategy {
        Strategy::Layered => "layered",
        Strategy::Simulation => "simulation",
        Strategy::Bfs | Strategy::Dfs => "stateright",
        _ => "ours",
    };
    [
        report.name.clone(),
        engine.to_owned(),
        report.network.name().to_owned(),
        report.verdict.name().to_owned(),
        count(report.distinct_states),
        count(report.transitions),
        count(report.local_transitions),
        report.depth.map_or("-".to_owned(), |depth| depth.to_string()),
        format!("{:.1} s", report.seconds),
    ]
}

/// Formats a table of all properties, each with its witness (the situation that tests it non-vacuously) and the
/// configurations that reached that witness.
pub(crate) fn witnesses(reports: &[Report]) -> String {
    let rows = Property::ALL.map(|property| {
        let witness = property.witness();
        let reached = reports
            .iter()
            .map(|it| &it.summary)
            .filter(|report| report.witnesses.contains(&witness));
        let names: Vec<&str> = reached.map(|report| report.name.as_str()).collect();
        let reached = match names.as_slice() {
            [] => "NOWHERE".to_owned(),
            [name] => (*name).to_owned(),
            [name, others @ ..] => format!("{name} and {} more", others.len()),
        };
        [property.name().to_owned(), witness.name().to_owned(), reached]
    });
    table(&["property", "witness", "reached in"], rows, ..0)
}
