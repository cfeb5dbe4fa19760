//! The report of `raftgate conform`.

use std::fmt::Write as _;
use std::time::Duration;

use raft_checker::control::StopReason;
use raft_checker::evidence::coverage::ACTIONS;
use raft_cli::quantity::count;
use raft_conform::first_start::FirstStarts;
use raft_conform::lockstep::Divergence;
use raft_conform::log_store::LogStores;
use raft_conform::snapshot_transfer::Scenario;
use raft_conform::trace_replay::ReplayCounts;
use raft_conform::{Conformed, Found, LeftOut, Transfers, show};
use raft_support::columns::Columns;
use raft_support::text_width::wrap;
use raft_trace::ClusterTrace;
use raft_view::exit_code::Exit;
use raft_view::notation::describe_action;
use serde::Serialize;
use serde_json::{Value, json};

/// The aspects that the check does not cover.
const OUTSIDE: &str = "Not covered: sessions, size and in-flight limits, several commands in one \
    step, threads, sockets and real time. The result holds only within the bounds of the \
    configurations; see `raftcheck list`.";

/// The roles, as columns.
const ROLES: [&str; 4] = ["follower", "candidate", "leader", "down"];

/// The results of all parts of the check.
#[derive(Default)]
pub(crate) struct Run {
    pub(crate) threads: usize,
    pub(crate) start: Option<Result<FirstStarts, Divergence>>,
    pub(crate) log_stores: Option<Result<LogStores, Divergence>>,
    /// Transfers of generated snapshots.
    pub(crate) transfers: Transfers,
    pub(crate) scenario: Option<Scenario>,
    pub(crate) configs: Vec<(Conformed, Duration)>,
    /// What each of the configurations has left out.
    pub(crate) left_out: Vec<LeftOut>,
    /// The configurations that are too large for the exact search, and got only random runs.
    pub(crate) only_runs: Vec<String>,
    /// The number of configurations that were not begun.
    pub(crate) not_begun: usize,
    pub(crate) stopped: Option<StopReason>,
    pub(crate) seconds: f64,
}

impl Run {
    pub(crate) fn diverged(&self) -> bool {
        matches!(self.start, Some(Err(_)))
            || matches!(self.log_stores, Some(Err(_)))
            || self.scenario.is_some()
            || self.configs.iter().any(|(config, _)| config.diverged())
    }

    /// Returns the first difference that was found in a configuration.
    pub(crate) fn found(&self) -> Option<&Found> {
        self.configs.iter().find_map(|(config, _)| config.divergence.as_ref())
    }

    pub(crate) fn exit(&self) -> Exit {
        if self.diverged() {
            Exit::Diverged
        } else if self.stopped.is_some()
            || self.not_begun > 0
            || self.configs.iter().any(|(config, _)| !config.complete)
        {
            Exit::Incomplete
        } else {
            Exit::Fine
        }
    }

    fn sum(&self, of: impl Fn(&Conformed) -> u64) -> u64 {
        self.configs.iter().map(|(config, _)| of(config)).sum()
    }

    fn all_left_out(&self) -> LeftOut {
        self.left_out.iter().fold(LeftOut::default(), |sum, it| sum + *it)
    }

    fn is_sample(&self) -> bool {
        self.all_left_out().not_sampled > 0 || self.has_only_runs()
    }

    fn has_only_runs(&self) -> bool {
        !self.only_runs.is_empty() && self.only_runs.len() == self.configs.len()
    }

    /// Returns the whole report as text.
    pub(crate) fn show(&self, again: &str) -> String {
        let mut out = String::new();
        if !self.configs.is_empty() {
            let _ = writeln!(out, "{}\n{}", self.configurations(), self.actions());
        }
        out.push_str(&self.beside());
        out.push_str(&left_out_text(self.all_left_out()));
        if !self.only_runs.is_empty() {
            let line = format!(
                "Only random runs, because the exact search would not finish: {}.",
                self.only_runs.join(", ")
            );
            let _ = writeln!(out, "\n{}", wrap(&line, ""));
        }
        let _ = writeln!(out, "\n{}\n", wrap(OUTSIDE, ""));
        out.push_str(&self.differences(again));
        out.push_str(&self.verdict());
        out
    }

    fn configurations(&self) -> String {
        let header = [
            "configuration",
            "states",
            "covered",
            "new",
            "crashes",
            "disks",
            "faults",
            "batches",
            "revisits",
            "walks",
            "time",
        ];
        let rows = self.configs.iter().map(|(config, time)| {
            vec![
                config.config.clone(),
                count(config.states),
                share(config.covered(), config.known()),
                count(config.covered() - config.tried_before),
                count(config.crash_points),
                count(config.disks),
                count(config.faults),
                count(config.batches),
                count(config.second_ways),
                count(config.walks.steps),
                format!("{:.1} s", time.as_secs_f64()),
            ]
        });
        narrow_table(&header, rows)
    }

    /// Returns a table of the transitions that were tried, out of those that are known, by kind of
    /// action and role.
    fn actions(&self) -> String {
        let header: Vec<&str> = std::iter::once("action").chain(ROLES).collect();
        let rows = ACTIONS.iter().map(|(action, _)| {
            let cells = ROLES.iter().map(|role| {
                let cell = (*action, *role);
                let known = self.sum(|config| config.known.get(&cell).copied().unwrap_or(0));
                let covered = self.sum(|config| config.covered.get(&cell).copied().unwrap_or(0));
                if known == 0 { "-".to_owned() } else { share(covered, known) }
            });
            std::iter::once((*action).to_owned()).chain(cells).collect()
        });
        narrow_table(&header, rows)
    }

    /// Returns the numbers of all other tests.
    fn beside(&self) -> String {
        let sum = |of: fn(&Conformed) -> u64| count(self.sum(of));
        let all = |of: fn(&Transfers) -> u64| {
            count(of(&self.transfers) + self.sum(|config| of(&config.transfers)))
        };
        let mut lines = vec![
            format!(
                "{} revisits of a state by another path: {} hidden-state collisions ({} following \
                 steps tested, and their batches).",
                sum(|config| config.second_ways),
                sum(Conformed::collisions),
                sum(|config| config.followed),
            ),
            format!(
                "{} batches of two steps, {} longer batches; {} probes for accepted inputs.",
                sum(|config| config.batches - config.longer),
                sum(|config| config.longer),
                sum(|config| config.asked),
            ),
            format!(
                "{} random cluster runs, {} server steps.",
                sum(|config| config.walks.runs),
                sum(|config| config.walks.steps),
            ),
            format!(
                "{} snapshots transferred: {} transfers disrupted, {} crashes, {} faults; {} of \
                 {} connections refused.",
                all(|transfers| transfers.snapshots),
                all(|transfers| transfers.disturbed),
                all(|transfers| transfers.crash_points),
                all(|transfers| transfers.faults),
                all(|transfers| transfers.refused),
                all(|transfers| transfers.connections),
            ),
        ];
        if let Some(Ok(start)) = &self.start {
            lines.push(format!(
                "First start: {} crashes, {} disk states, {} crashes during restart, {} faults.",
                count(start.crash_points),
                count(start.disks),
                count(start.again),
                count(start.faults),
            ));
        }
        if let Some(Ok(log)) = &self.log_stores {
            lines.push(format!(
                "Log store: {} crash or fault points, {} disk states, {} failed restarts, {} runs \
                 ending in a power loss.",
                count(log.operations),
                count(log.disks),
                count(log.failed_starts),
                count(log.runs),
            ));
        }
        lines.iter().map(|line| wrap(line, "") + "\n").collect()
    }

    fn differences(&self, again: &str) -> String {
        let mut out = String::new();
        if let Some(Err(divergence)) = &self.start {
            let _ = writeln!(out, "the first start DIVERGED\n{}", show::values(divergence));
        }
        if let Some(Err(divergence)) = &self.log_stores {
            let _ = writeln!(out, "the log store DIVERGED\n{}", show::values(divergence));
        }
        if let Some(scenario) = &self.scenario {
            let _ = writeln!(out, "{}", show::transfer("a generated snapshot", scenario));
        }
        for (config, _) in &self.configs {
            if let Some(found) = &config.divergence {
                let _ = writeln!(out, "{}", show::divergence(&config.config, found, again));
            }
            if let Some(scenario) = &config.bad_transfer {
                let _ = writeln!(out, "{}", show::transfer(&config.config, scenario));
            }
        }
        out
    }

    fn verdict(&self) -> String {
        let (covered, known) = (self.sum(Conformed::covered), self.sum(Conformed::known));
        let seconds = self.seconds;
        match self.exit() {
            Exit::Diverged => {
                "DIVERGED: the server differs from the model; see above.\n".to_owned()
            }
            Exit::Fine if self.has_only_runs() => format!(
                "SAMPLED: no difference in {} random runs, in {seconds:.1} s. A sample does not show conformance.\n",
                count(self.sum(|config| config.walks.runs))
            ),
            Exit::Fine if self.is_sample() => format!(
                "SAMPLED: no difference in {} of {} local transitions, in {seconds:.1} s.\n\
                 A sample does not show conformance. Omit --sample to find and test all \
                 transitions.\n",
                count(covered),
                count(known)
            ),
            Exit::Fine => format!(
                "CONFORMS: all {} local transitions, in {seconds:.1} s. The server matches the \
                 model.\n{} of them are new; {} were already tested in earlier configurations.\n",
                count(known),
                count(known - self.sum(|config| config.tried_before)),
                count(self.sum(|config| config.tried_before))
            ),
            _ => {
                let mut out = format!(
                    "INCOMPLETE: {} of {} known transitions were tested, in {seconds:.1} s.\n",
                    count(covered),
                    count(known)
                );
                if let Some(reason) = self.stopped {
                    let _ = writeln!(out, "    {reason}");
                }
                if self.not_begun > 0 {
                    let _ = writeln!(out, "    configurations not started: {}", self.not_begun);
                }
                for ((config, _), left_out) in self.configs.iter().zip(&self.left_out) {
                    let (name, unreached) = (&config.config, config.unreached);
                    if unreached > 0 {
                        let _ = writeln!(out, "    {name}: no path to {unreached} transitions");
                    } else if self.stopped.is_none()
                        && !config.complete
                        && config.covered() + left_out.not_sampled == config.known()
                    {
                        // A cluster with a counter that grows is not explored further.
                        let why = format!("see `raftcheck check {name}`");
                        let _ = writeln!(out, "    {name}: not fully explored; {why}");
                    }
                }
                out
            }
        }
    }

    /// Returns the whole report as JSON.
    pub(crate) fn to_json(&self, exit: Exit) -> Value {
        let configs = self.configs.iter().zip(&self.left_out);
        let configs =
            configs.map(|((config, time), left_out)| config_json(config, *left_out, *time));
        json!({
            "verdict": if exit == Exit::Fine && self.is_sample() { "SAMPLED" } else { verdict(exit) },
            "exit_code": exit.code(),
            "seconds": self.seconds,
            "threads": self.threads,
            "covered": self.sum(Conformed::covered),
            "known": self.sum(Conformed::known),
            "hidden_state_collisions": self.sum(Conformed::collisions),
            "stopped": self.stopped,
            "configs_not_begun": self.not_begun,
            "configs_with_only_runs": self.only_runs,
            "left_out": self.all_left_out(),
            "first_start": self.start.as_ref().map(counts_json),
            "log_store": self.log_stores.as_ref().map(counts_json),
            "transfers": transfers_json(&self.transfers, self.scenario.as_ref()),
            "configs": configs.collect::<Vec<_>>(),
        })
    }
}

fn verdict(exit: Exit) -> &'static str {
    match exit {
        Exit::Diverged => "DIVERGED",
        Exit::Fine => "CONFORMS",
        _ => "INCOMPLETE",
    }
}

fn left_out_text(left_out: LeftOut) -> String {
    let rows = [
        (left_out.not_sampled, "transitions outside the sample"),
        (left_out.idle_pairs, "step pairs whose second step leaves the server unchanged"),
        (left_out.batches_without_crashes, "batches tested without mid-batch crashes"),
        (
            left_out.impossible_batches,
            "step pairs that cannot be batched, tested one step at a time",
        ),
        (
            left_out.impossible_paths,
            "tests that diverged on inputs that no cluster sends, repeated on another path",
        ),
        (
            left_out.impossible_sequences,
            "step pairs or batches that diverged on such inputs, with no other path found",
        ),
    ];
    let lines = rows.map(|(number, what)| format!("{:>12} {what}\n", count(number)));
    format!("\nSkipped:\n{}", lines.concat())
}

fn config_json(config: &Conformed, left_out: LeftOut, time: Duration) -> Value {
    let actions = config.known.iter().map(|((action, role), known)| {
        let covered = config.covered.get(&(*action, *role)).copied().unwrap_or(0);
        json!({ "action": action, "role": role, "known": known, "covered": covered })
    });
    json!({
        "name": config.config,
        "complete": config.complete && left_out.not_sampled == 0,
        "left_out": left_out,
        "states": config.states,
        "known": config.known(),
        "covered": config.covered(),
        "tried_before": config.tried_before,
        "unreached": config.unreached,
        "crash_points": config.crash_points,
        "disks": config.disks,
        "faults": config.faults,
        "batches": config.batches,
        "longer_batches": config.longer,
        "asked": config.asked,
        "second_ways": config.second_ways,
        "steps_after_second_ways": config.followed,
        "hidden_state_collisions": config.collisions(),
        "walks": config.walks,
        "transfers": transfers_json(&config.transfers, config.bad_transfer.as_ref()),
        "actions": actions.collect::<Vec<_>>(),
        "divergence": config.divergence.as_ref().map(found_json),
        "seconds": time.as_secs_f64(),
    })
}

fn counts_json(result: &Result<impl Serialize, Divergence>) -> Value {
    result.as_ref().map_or_else(|found| json!({ "divergence": found }), |counts| json!(counts))
}

fn transfers_json(transfers: &Transfers, scenario: Option<&Scenario>) -> Value {
    let mut json = json!(transfers);
    json["divergence"] = json!(scenario.map(|scenario| json!({
        "snapshot": scenario.name,
        "disturbance": scenario.disturbance,
        "differs": scenario.divergence,
    })));
    json
}

fn found_json(found: &Found) -> Value {
    let steps = found.trace.actions.iter().map(describe_action);
    json!({
        "server": found.server.0,
        "circumstance": found.variant.to_string(),
        "differs": found.divergence,
        "steps": steps.collect::<Vec<_>>(),
    })
}

/// Returns the report of a trace as text.
pub(crate) fn trace(
    trace: &ClusterTrace,
    counts: ReplayCounts,
    exit: Exit,
    stopped: Option<StopReason>,
    time: Duration,
) -> String {
    let mut out = format!("{}\n\n", wrap(&trace.about, ""));
    let _ = writeln!(
        out,
        "{} steps of {} servers: {} crash points, {} disks, {} faults, {} batches, {} probes.",
        count(counts.steps),
        trace.settings.servers,
        count(counts.crash_points),
        count(counts.disks),
        count(counts.faults),
        count(counts.batches),
        count(counts.asked),
    );
    let seconds = time.as_secs_f64();
    let _ = match exit {
        Exit::Fine => {
            writeln!(out, "CONFORMS: the server matches the model, in {seconds:.1} s.")
        }
        Exit::Diverged => writeln!(out, "DIVERGED, in {seconds:.1} s."),
        _ => {
            let reason = stopped.map_or("not all tests were run".to_owned(), |it| it.to_string());
            writeln!(out, "INCOMPLETE: {reason}.")
        }
    };
    out
}

/// Returns the report of a trace as JSON.
pub(crate) fn trace_json(counts: ReplayCounts, found: Option<&Found>, exit: Exit) -> Value {
    let mut json = json!(counts);
    json["verdict"] = verdict(exit).into();
    json["exit_code"] = exit.code().into();
    json["divergence"] = found.map(found_json).into();
    json
}

/// Returns a table of numbers with one blank between them, so that eleven columns fit into a line.
fn narrow_table(header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let header = header.iter().map(ToString::to_string).collect();
    let mut rows: Vec<Vec<String>> = std::iter::once(header).chain(rows).collect();
    for row in &mut rows {
        row[0].push(' ');
    }
    let columns = Columns::of_rows(&rows, " ").right_aligned(1..);
    rows.iter().map(|row| columns.row("", row)).collect()
}

/// Returns a single number if everything was covered, or else both numbers.
fn share(covered: u64, known: u64) -> String {
    if covered == known { count(known) } else { format!("{}/{}", count(covered), count(known)) }
}
