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
    let advice = "pass one complete log per server, as written by `raftd run --trace-log FILE`";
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
        "{servers}\nREFUSED: after {explained} steps, no order of the remaining steps is a run of \
         the model.\nThe first record of each server that could not be validated:\n\n\
         {rest}"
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
    table(&["server", "log", "explained", "steps", "starts", "truncated"], rows, 3..)
}

fn summary(report: &ValidationReport) -> String {
    let messages = report.messages;
    let sum = |of: fn(&ServerReport) -> u64| count(report.servers.iter().map(of).sum());
    let lines = [
        format!(
            "{} messages sent, {} received ({} partial, {} duplicates), {} lost.",
            count(messages.sent),
            count(messages.received + messages.parts),
            count(messages.parts),
            count(messages.repeated),
            count(messages.lost),
        ),
        format!(
            "{} messages waited for a disk write and were never sent.",
            count(messages.never_left)
        ),
        format!(
            "{} elections won, {} entries committed, {} reads served.",
            count(report.elections),
            count(report.committed),
            sum(|server| server.reads_served),
        ),
        format!(
            "{} snapshots taken, {} installed; {} in-flight writes survived a restart, {} were lost.",
            sum(|server| server.snapshots_taken),
            sum(|server| server.snapshots_installed),
            sum(|server| server.kept_writes),
            sum(|server| server.lost_writes),
        ),
    ];
    let verdict = format!("EXPLAINED: all {} steps are a run of the model.", count(report.steps()));
    let means = "Each step matches the model, each message was sent before it was received, disks \
        and state machines followed their rules, and the properties held along a global order.";
    let means_not = "Not checked: responses to clients, the contents of state machines and \
        snapshots, log lines lost in a kill before they had any visible effect, and other runs.";
    format!("{}\n\n{verdict}\n{}\n{}\n", lines.join("\n"), wrap(means, ""), wrap(means_not, ""))
}
