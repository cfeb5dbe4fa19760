//! `raftgate validate`: trace validation of the logs of a real cluster.

use std::path::PathBuf;

use raft_cli::json::JsonArgs;
use raft_cli::progress::Share;
use raft_cli::quantity::count;
use raft_logs::validate::{Options, Progress, ServerReport, ValidationReport, validate};
use raft_support::columns::table;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;

use crate::failure::Failure;

/// Check that the logs of a real cluster match a run of the model (trace validation).
///
/// Takes the logs written by `raftd run --trace-log`, one file per server.
///
/// Exit codes: 0 the model accepts every line; 2 unreadable file; 3 the model rejects a line.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Trace log of each server.
    #[arg(required = true, value_name = "LOG")]
    logs: Vec<PathBuf>,
    /// Accept logs that begin after the cluster was created, by trusting the first recorded start of each server.
    #[arg(long)]
    resumed: bool,
    #[command(flatten)]
    json: JsonArgs,
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    let (mut out, json) = args.json.open()?;
    let mut shown = raft_cli::progress::Progress::new();
    let result = validate(&args.logs, Options { resumed: args.resumed }, &mut |progress| {
        let Progress { records, bytes, total } = progress;
        let what = format!("{} records, bytes:", count(records));
        shown.show(what, Some(Share { done: bytes, all: total }));
    });
    shown.clear();
    let advice = "give the whole trace log of each server, one file for each; `raftd run --trace-log FILE` \
                  writes it";
    let report = result.map_err(|error| Failure::input(error.to_string(), advice))?;
    let written = json.write(&report.to_json());
    out.print(&show(&report));
    written?;
    out.finish()?;
    Ok(if report.is_explained() { Exit::Fine } else { Exit::Diverged })
}

fn show(report: &ValidationReport) -> String {
    let servers = servers(report);
    if report.is_explained() {
        return format!("{servers}\n{}", summary(report));
    }
    let (explained, rest) = (count(report.steps()), report.explain());
    format!(
        "{servers}\nREFUSED: after {explained} steps no order of the rest is a run of the model.\n\
         The next record of each server that is not explained:\n\n{rest}"
    )
}

/// Returns a table of the explained part of each log.
fn servers(report: &ValidationReport) -> String {
    let rows = report.servers.iter().map(|server| {
        let explained = match &server.incomplete {
            None => "all".to_owned(),
            Some(incomplete) => format!("up to line {}", incomplete.line.saturating_sub(1)),
        };
        [
            server.id.to_string(),
            server.path.display().to_string(),
            explained,
            count(server.steps),
            count(server.incarnations),
            count(server.cut_lines.len() as u64),
        ]
    });
    table(&["server", "log", "explained", "steps", "starts", "cut lines"], rows, 3..)
}

fn summary(report: &ValidationReport) -> String {
    let messages = report.messages;
    let sum = |of: fn(&ServerReport) -> u64| count(report.servers.iter().map(of).sum());
    let lines = [
        format!(
            "{} messages left, {} receipts ({} of parts), {} of them repeated, {} messages lost.",
            count(messages.sent),
            count(messages.received + messages.parts),
            count(messages.parts),
            count(messages.repeated),
            count(messages.lost),
        ),
        format!("{} messages had to wait for writes and never left.", count(messages.never_left)),
        format!(
            "{} elections won, {} entries committed, {} reads served.",
            count(report.elections),
            count(report.committed),
            sum(|server| server.reads_served),
        ),
        format!(
            "{} snapshots taken, {} installed; at restarts {} unreported writes were there, {} not.",
            sum(|server| server.snapshots_taken),
            sum(|server| server.snapshots_installed),
            sum(|server| server.kept_writes),
            sum(|server| server.lost_writes),
        ),
    ];
    let verdict = format!("EXPLAINED: all {} steps are a run of the model.", count(report.steps()));
    let means = "Each step is the model's, each message was sent before it was received, disks and \
                 state machines kept to their rules, and the properties held along a global order.";
    let means_not = "That says nothing about what clients were told, about what state machines and \
                     snapshots contain, about lines that a kill took away before anybody saw anything \
                     of them, or about other runs.";
    format!("{}\n\n{verdict}\n{}\n{}\n", lines.join("\n"), wrap(means, ""), wrap(means_not, ""))
}
