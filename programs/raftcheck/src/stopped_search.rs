//! Advice after a search that a limit or an interrupt has stopped.

use itertools::Itertools as _;
use raft_checker::config::BoundedConfig;
use raft_checker::control::StopReason;
use raft_cli::options::shell_word;
use raft_support::text_width::wrap;
use raft_view::verdict::{Network, Report};

use crate::args::ScaleArgs;

const SIMULATION: &str =
    "To look for violations within these bounds without a proof, use --strategy simulation.";

/// Says what to lower and how to resume, for the first search that was stopped.
pub(crate) fn advice(reports: &[Report], configs: &[BoundedConfig], scale: &ScaleArgs) -> String {
    let stopped = reports.iter().zip(configs).find_map(|(report, config)| {
        let reasons = [StopReason::TimeLimit, StopReason::MemoryLimit, StopReason::Interrupted];
        Some((
            reasons.into_iter().find(|it| report.incomplete_because == Some(it.sentence()))?,
            report,
            config,
        ))
    });
    let Some((reason, report, config)) = stopped else { return String::new() };
    let resume = match (scale.checkpoint.as_ref().or(scale.resume.as_ref()), report.network) {
        (Some(folder), _) => format!(
            "A checkpoint was written. To resume, repeat the command with --resume {} and without --checkpoint.",
            shell_word(&folder.to_string_lossy())
        ),
        (None, Network::Any) => "With --checkpoint DIR, you can resume a stopped search with --resume DIR.".to_owned(),
        (None, Network::Bounded) => {
            "Try --network any: it covers more, often in fewer states, and can resume from a --checkpoint.".to_owned()
        }
    };
    let memory = (reason == StopReason::MemoryLimit)
        .then(|| "To allow more memory, use --memory-limit SIZE, and raise any ulimit.".to_owned());
    smaller(config)
        .into_iter()
        .chain(memory)
        .chain([resume, SIMULATION.to_owned()])
        .map(|it| wrap(&it, "    ") + "\n")
        .collect()
}

fn smaller(BoundedConfig { name, settings, bounds, .. }: &BoundedConfig) -> Option<String> {
    let lower = |flag, now: u64, least| (now > least).then(|| format!("--{flag} {}", now - 1));
    let without = |flag, now: u8| (now > 0).then(|| format!("--{flag} 0"));
    let flags = [
        lower("servers", settings.servers, 2).filter(|_| bounds.changes == 0),
        lower("terms", bounds.max_term, 1),
        lower("commands", bounds.proposals.into(), 0),
        without("changes", bounds.changes),
        without("reads", bounds.reads),
        without("snapshots", bounds.snapshots),
        without("transfers", bounds.transfers),
        without("crashes", bounds.crashes),
    ];
    let flags = flags.into_iter().flatten().join(", ");
    (!flags.is_empty()).then(|| format!("For a smaller search of {name}, try one of: {flags}."))
}
