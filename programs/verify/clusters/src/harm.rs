//! Searches for a cluster-level counterexample after a transition of a single server has failed its check.
//!
//! The check of single-server transitions also covers unreachable states, so a transition that violates a proof
//! obligation (a condition that the safety proof assumes of every transition) is not necessarily a bug. A run of a
//! whole cluster from empty disks that ends in a violation confirms the bug.

use std::time::{Duration, Instant};

use raft_checker::config::Catalog;
use raft_checker::control::{Control, StopReason};
use raft_checker::evidence::damage;
use raft_checker::evidence::mutants::Mutant;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::{INTERVAL, Progress};
use raft_steps::{Failure as WrongStep, Fault};
use raft_support::text_width::{terminal_width, wrap};
use raft_support::watchdog::watched;
use raft_trace::ClusterTrace;
use raft_verify::claims::paragraph;
use raft_verify::wrong_step;
use raft_view::protocol::Protocol;

use crate::counterexample::{ExplainedRun, Traces};
use crate::error::Error;

/// The time limit for searching one configuration, and the total time after which no further configuration is started.
const MAX_TIME_PER_CONFIG: Duration = Duration::from_secs(8);
const MAX_TOTAL_TIME: Duration = Duration::from_secs(24);

/// The inputs of a search for a cluster-level counterexample. The servers run `mutant` (raft-core with an injected bug)
/// if given, and otherwise raft-core.
pub struct HarmSearch<'a> {
    pub catalog: &'a Catalog,
    pub traces: &'a Traces,
    pub mutant: Option<&'a Mutant>,
    pub threads: usize,
    pub interrupt: &'a Interrupt,
}

/// Formats the report on a single-server transition that failed its check. The server runs `mutant` if given, and
/// otherwise raft-core.
pub fn explain(wrong: &WrongStep, mutant: Option<&Mutant>) -> String {
    wrong_step::explain(wrong, mutant.map(|it| it as &dyn Protocol))
}

impl HarmSearch<'_> {
    /// Prints a single-server transition that failed its check, and a cluster-level counterexample if the search finds
    /// one. If the search finds none, the output says so first, because the code may be correct and the violated
    /// requirement too strict. Returns false in that case: other configurations may still yield a counterexample.
    pub fn report(&self, out: &mut Output, wrong: &WrongStep) -> Result<bool, Error> {
        let step = explain(wrong, self.mutant);
        if let Fault::Moved(_) = wrong.fault {
            let skipped = "Skipped the search for a cluster-level counterexample: no search reaches such large numbers.";
            writeln!(out, "{step}\n{skipped}");
            return Ok(true);
        }
        match self.search(wrong) {
            Ok((name, trace)) => {
                out.print(&step);
                self.show_run(out, &name, &trace).map(|()| true)
            }
            Err(tried) => {
                out.print(&(no_harm(wrong.fault, &tried) + &step));
                Ok(false)
            }
        }
    }

    /// Searches the configurations that are likely to expose the faulty transition `wrong` in a cluster. Returns the
    /// first counterexample with the name of its configuration, or else the names of all configurations searched.
    fn search(&self, wrong: &WrongStep) -> Result<(String, ClusterTrace), Vec<String>> {
        let interrupt = self.interrupt;
        let (began, mut progress, mut tried) = (Instant::now(), Progress::new(), Vec::new());
        // A user-supplied catalog may lack some of these built-in configurations; they are skipped.
        let names = damage::configurations_for(wrong).into_iter();
        for config in names.filter_map(|name| self.catalog.find(name).ok()) {
            if began.elapsed() >= MAX_TOTAL_TIME || interrupt.requested() {
                break;
            }
            let (control, started) = (Control::default(), Instant::now());
            let look = || {
                if interrupt.requested() {
                    control.stop(StopReason::Interrupted);
                } else if started.elapsed() >= MAX_TIME_PER_CONFIG {
                    control.stop(StopReason::TimeLimit);
                }
                progress.show(
                    format_args!("searching {} for a cluster-level counterexample", config.name),
                    None,
                );
            };
            let search = match wrong.fault {
                Fault::Stalls(..) => damage::search_stall,
                _ => damage::search,
            };
            let search = || search(&config, self.mutant, self.threads, &control);
            let found = watched(INTERVAL, look, search);
            progress.clear();
            if let Some(trace) = found {
                return Ok((config.name, trace));
            }
            let part = if control.stopped().is_some() { " (in part)" } else { "" };
            tried.push(format!("{}{part}", config.name));
        }
        Err(tried)
    }

    fn show_run(&self, out: &mut Output, name: &str, trace: &ClusterTrace) -> Result<(), Error> {
        let (replay, cause) =
            damage::replay(trace, self.mutant).map_err(|error| Error::unusable(name, &error))?;
        writeln!(out, "\nA cluster-level counterexample, starting from empty disks ({name}):\n");
        let run = ExplainedRun::new(trace, &replay, damage::protocol(self.mutant), None);
        run.print_without_rules(out, terminal_width());
        if let Some((place, fault)) = cause {
            let cause = format!("Step {} violates {}: {}.", place + 1, fault.name(), fault.wrong());
            writeln!(out, "{}", wrap(&cause, ""));
        }
        let advice = self.traces.store_and_advise(&format!("{name}-damage"), &run, self.mutant)?;
        write!(out, "\n{advice}");
        Ok(())
    }
}

fn no_harm(fault: Fault, tried: &[String]) -> String {
    let tried = if tried.is_empty() { "none".to_owned() } else { tried.join(", ") };
    let otherwise = match fault {
        Fault::Broken(..) => {
            "the code is safe, and the obligation too narrow. To widen it, see CONTRIBUTING.md#widen-an-obligation"
        }
        Fault::Stalls(..) => {
            "the code makes progress in another way, and the obligation is too narrow. To widen it, see \
             docs/steps.md#progress"
        }
        _ => "the state is harmless",
    };
    paragraph(&format!(
        "No run shows harm so far, although a step violates {}; tried: {tried}. Harm may need a larger cluster \
         or a longer run. Or {otherwise}.",
        fault.name()
    ))
}
