//! Advice after a search that a limit or an interrupt has stopped.

use itertools::Itertools as _;
use raft_checker::check::{Report, obstacle_to_cells};
use raft_checker::config::{BoundedConfig, Strategy};
use raft_checker::control::StopReason;
use raft_cli::options::shell_word;
use raft_support::text_width::wrap;
use raft_view::verdict::Network;

use crate::chosen_search::ChosenSearch;
use crate::search_cost::cpu_seconds;
use crate::{settings_as_flags, smaller_bounds};

/// The CPU seconds in a minute on two cores.
const MINUTE: f64 = 120.0;

/// A search that is estimated to take at most this many minutes is worth repeating as it is.
const MAX_MINUTES_TO_WAIT: f64 = 10.0;

const SIMULATION: &str =
    "To look for violations within these bounds without a proof, use --strategy simulation.";

/// Suggests smaller bounds and says how to resume, for the first search that was stopped.
pub(crate) fn advice(
    reports: &[Report],
    chosen: &[BoundedConfig],
    search: &ChosenSearch<'_>,
) -> String {
    let stopped = reports.iter().zip(chosen).find_map(|(Report { summary, .. }, config)| {
        let reasons = [StopReason::TimeLimit, StopReason::MemoryLimit, StopReason::Interrupted];
        Some((summary.stop_reason().filter(|it| reasons.contains(it))?, summary, config))
    });
    let Some((reason, report, config)) = stopped else { return String::new() };
    let is_out_of_memory = reason == StopReason::MemoryLimit;
    let memory = is_out_of_memory
        .then(|| "To allow more memory, use --memory-limit SIZE, and raise any ulimit.".to_owned());
    let obstacle = obstacle_to_cells(config, &search.options(config))
        .filter(|_| report.network == Network::Any)
        .map(|it| {
            format!("Other searches are far faster, but the exact search is needed for {it}.")
        });
    let others = [obstacle, memory, Some(resume(config, search)), Some(SIMULATION.to_owned())];
    let others: String = others.iter().flatten().map(|it| paragraph(it)).collect();
    // The search may have used more than two cores, but surely one.
    let cores = if search.args.search.threads.number() > 1 { 2.0 } else { 1.0 };
    bounds(config, search, cores * report.seconds, is_out_of_memory) + &others
}

fn paragraph(text: &str) -> String {
    wrap(text, "    ") + "\n"
}

fn resume(config: &BoundedConfig, search: &ChosenSearch<'_>) -> String {
    let scale = &search.args.scale;
    match (scale.checkpoint.as_ref().or(scale.resume.as_ref()), search.network(config)) {
        (Some(folder), _) => format!(
            "A checkpoint was written. To resume, repeat the command with --resume {} and without --checkpoint.",
            shell_word(&folder.to_string_lossy())
        ),
        (None, Network::Any) if search.engine(config) == Strategy::Layered => {
            "A search with --checkpoint DIR can be resumed, but checkpoints use the slower exact search.".to_owned()
        }
        (None, Network::Any) => "With --checkpoint DIR, you can resume a stopped search with --resume DIR.".to_owned(),
        (None, Network::Bounded) => {
            "Try --network any: it covers more, often in fewer states, and can resume from a --checkpoint.".to_owned()
        }
    }
}

/// Says how long the bounds need if that is not long, and lists smaller ones. `spent` is the CPU time until the stop.
fn bounds(
    config: &BoundedConfig,
    search: &ChosenSearch<'_>,
    spent: f64,
    is_out_of_memory: bool,
) -> String {
    let BoundedConfig { name, script, .. } = config;
    if !script.is_empty() {
        return paragraph(&format!(
            "For a smaller search of {name}, lower the bounds that its script does not use up."
        ));
    }
    // A search that has outlasted its estimate shows that the estimates for similar bounds are too low as well.
    let estimate = cpu_seconds(search, config);
    let correction = (2.0 * spent / estimate).max(1.0);
    let minutes = (estimate / MINUTE).ceil();
    let mut out = String::new();
    if spent < estimate && minutes <= MAX_MINUTES_TO_WAIT && !is_out_of_memory {
        let time = if minutes > 1.0 {
            format!("about {minutes} minutes")
        } else {
            "a minute or less".to_owned()
        };
        out += &paragraph(&format!("The bounds of {name} are likely to need {time} on two cores."));
    }
    // A search that runs longer than this one would reach the same memory limit.
    let budget = if is_out_of_memory { MINUTE.min(spent) } else { MINUTE };
    if estimate * correction <= budget {
        return out;
    }
    let all =
        smaller_bounds::alternatives(config, &|it| cpu_seconds(search, it) * correction <= budget);
    if all.is_empty() {
        return out;
    }
    out += &paragraph(&format!(
        "These smaller bounds for {name} are likely to finish in about a minute on two cores:"
    ));
    out.extend(all.iter().map(|it| alternative(config, it)));
    if !config.queries.is_empty() {
        out += &paragraph("Within smaller bounds, a query may be vacuous or unreachable.");
    }
    out
}

/// Formats smaller bounds as one line that can be pasted into a shell.
fn alternative(wanted: &BoundedConfig, smaller: &BoundedConfig) -> String {
    let flags = settings_as_flags::instead_of(wanted, smaller);
    let lost = smaller_bounds::lost(wanted, smaller).into_iter().join(", ");
    let comment = if lost.is_empty() { "" } else { "    # without " };
    format!("        {flags}{comment}{lost}\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chosen_search::tests::with_line;

    fn said(line: &str, spent: f64) -> String {
        with_line(line, |search, chosen| bounds(&chosen[0], search, spent, false))
    }

    fn suggested(text: &str) -> Vec<&str> {
        text.lines()
            .filter(|it| it.starts_with("        --"))
            .map(|it| it.split('#').next().unwrap())
            .collect()
    }

    #[test]
    fn every_suggestion_is_a_command_line_that_is_estimated_to_take_a_minute() {
        for (bounds, rest) in [
            ("--terms 10", ""),
            ("--servers 5 --terms 4 --commands 3 --crashes any --snapshots 2 --pre-vote", ""),
            ("--servers 4 --terms 5 --members 1,2,3 --reads 1 --transfers 1 --disk queued", ""),
            ("--servers 5 --terms 3", "--recovery all"),
            ("--terms 6 --commands 4", "--in-flight 3"),
        ] {
            let text = said(&format!("{bounds} {rest}"), 1.0);
            assert!((1..=3).contains(&suggested(&text).len()), "{text}");
            for flags in suggested(&text) {
                let seconds = with_line(&format!("{flags} {rest}"), |search, chosen| {
                    cpu_seconds(search, &chosen[0])
                });
                assert!(seconds <= MINUTE, "{flags}: {seconds}");
            }
        }
    }

    #[test]
    fn a_suggestion_names_the_features_that_it_leaves_out() {
        let text = said("--terms 10 --commands 3 --crashes 0", 1.0);
        let line = text.lines().find(|it| it.contains("--commands=0"));
        assert!(line.is_some_and(|it| it.ends_with("# without commands")), "{text}");
    }

    #[test]
    fn small_bounds_need_only_more_time() {
        let text = said("--terms 3", 0.01);
        assert!(text.contains("a minute or less") && suggested(&text).is_empty(), "{text}");
    }

    #[test]
    fn an_estimate_that_the_search_has_outlasted_is_not_repeated() {
        let text = said("--terms 3", 1000.0);
        assert!(
            !text.contains("likely to need") && !text.contains("--terms=3 --commands=1"),
            "{text}"
        );
    }
}
