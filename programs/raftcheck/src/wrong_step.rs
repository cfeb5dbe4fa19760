//! Explains a wrong step, and looks for a run of a cluster in which that does damage.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_checker::asked_rules::Listening;
use raft_checker::config::Catalog;
use raft_checker::control::{Control, StopReason};
use raft_checker::damage;
use raft_checker::mutants::Mutant;
use raft_checker::runs::explanation::list_rules;
use raft_cli::interrupt::Interrupt;
use raft_cli::options::{ThreadsArgs, shell_word};
use raft_cli::output::Output;
use raft_cli::progress::{INTERVAL, Progress};
use raft_steps::{Failure as WrongStep, Fault};
use raft_support::text_width::{terminal_width, wrap};
use raft_support::watchdog::watched;
use raft_trace::ClusterTrace;

use crate::counterexample::{self, Traces};
use crate::failure::Failure;
use crate::moved_step;

/// The time for one configuration, and for all of them.
const TIME_FOR_ONE: Duration = Duration::from_secs(8);
const TIME_FOR_ALL: Duration = Duration::from_secs(24);

/// Returns the sentence that a step breaks, the step, and the rules that raft-core asked in it.
pub(crate) fn explain(
    WrongStep { case, fault, .. }: &WrongStep,
    mutant: Option<&Mutant>,
) -> String {
    let (title, sentence) = match fault {
        Fault::Broken(obligation, _) => (
            format!("A step violates the obligation {}", obligation.name()),
            format!("{} ({})", obligation.sentence(), obligation.source()),
        ),
        Fault::Moved(_) => (
            "A step fails with large numbers".to_owned(),
            "The step below is correct, and must behave identically when its numbers are shifted up. Look for a \
             cast, a narrow integer type or a threshold."
                .to_owned(),
        ),
        _ => (
            "A step leads to a state that is not well-formed".to_owned(),
            "Steps from such a state are not checked. If the state is harmless, allow it in well_formed.rs and \
             states.rs of model/steps."
                .to_owned(),
        ),
    };
    let mut out = format!("\nX {title}: {}.", fault.wrong());
    out = format!("\n{}\n{}\n\n", wrap(out.trim_start(), ""), wrap(&sentence, "    "));
    let protocol = damage::protocol(mutant);
    let mut parts = case.describe(protocol);
    if let Fault::Moved(offsets) = fault {
        parts.extend(moved_step::describe(case, protocol, *offsets));
    }
    for (heading, lines) in parts {
        for (place, line) in lines.iter().enumerate() {
            let heading = if place == 0 { heading } else { "" };
            let _ = writeln!(out, "    {heading:8}{}", wrap(line, &" ".repeat(12)).trim_start());
        }
    }
    let rules = Listening::default();
    // Only the questions matter here.
    let _ = case.judge(&rules);
    let whose =
        if mutant.is_some() { "the unchanged raft-core evaluates" } else { "raft-core evaluated" };
    let _ = write!(out, "\nRules that {whose} in this step:\n{}", list_rules(&rules.asked()));
    out
}

/// The search for damage.
pub(crate) struct DamageSearch<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) traces: &'a Traces,
    pub(crate) mutant: Option<&'a Mutant>,
}

impl DamageSearch<'_> {
    /// Looks for a run with damage, and shows it, or says where there was none. Returns false if other clusters may
    /// still show one.
    pub(crate) fn show(
        &self,
        out: &mut Output,
        wrong: &WrongStep,
        threads: ThreadsArgs,
        interrupt: &Interrupt,
    ) -> Result<bool, Failure> {
        if let Fault::Moved(_) = wrong.fault {
            writeln!(
                out,
                "\nSkipped the search for a cluster-level counterexample: no search reaches such large numbers."
            );
            return Ok(true);
        }
        let (began, mut progress, mut tried) = (Instant::now(), Progress::new(), Vec::new());
        // A folder of the user's need not have these configurations.
        let names = damage::configurations_for(wrong).into_iter();
        for config in names.filter_map(|name| self.catalog.find(name).ok()) {
            if began.elapsed() >= TIME_FOR_ALL || interrupt.requested() {
                break;
            }
            let (control, started) = (Control::default(), Instant::now());
            let look = || {
                if interrupt.requested() {
                    control.stop(StopReason::Interrupted);
                } else if started.elapsed() >= TIME_FOR_ONE {
                    control.stop(StopReason::TimeLimit);
                }
                progress.show(
                    format_args!("searching {} for a cluster-level counterexample", config.name),
                    None,
                );
            };
            let search = || damage::search(&config, self.mutant, threads.number(), &control);
            let found = watched(INTERVAL, look, search);
            progress.clear();
            if let Some(trace) = found {
                return self.show_run(out, &config.name, &trace).map(|()| true);
            }
            let part = if control.stopped().is_some() { " (in part)" } else { "" };
            tried.push(format!("{}{part}", config.name));
        }
        let none = format!(
            "No cluster-level counterexample was found; tried: {}. It may need a larger cluster or a longer run. \
             Alternatively, the state above is unreachable, or the code is safe for a reason that the \
             obligations do not capture.",
            if tried.is_empty() { "none".to_owned() } else { tried.iter().join(", ") }
        );
        writeln!(out, "\n{}", wrap(&none, ""));
        Ok(false)
    }

    fn show_run(&self, out: &mut Output, name: &str, trace: &ClusterTrace) -> Result<(), Failure> {
        let (replay, cause) =
            damage::replay(trace, self.mutant).map_err(|error| Failure::unusable(name, &error))?;
        writeln!(out, "\nA cluster-level counterexample, starting from empty disks ({name}):\n");
        counterexample::show_without_rules(out, &replay, terminal_width());
        if let Some((place, fault)) = cause {
            let cause = format!("Step {} violates {}: {}.", place + 1, fault.name(), fault.wrong());
            writeln!(out, "{}", wrap(&cause, ""));
        }
        // The trace of a mutant is no run of raft-core.
        if self.mutant.is_none()
            && let Some(path) = self.traces.store_trace(&format!("{name}-damage"), trace)?
        {
            writeln!(
                out,
                "\nTo replay the counterexample:\n    raftcheck replay {}",
                shell_word(&path.to_string_lossy())
            );
        }
        Ok(())
    }
}
