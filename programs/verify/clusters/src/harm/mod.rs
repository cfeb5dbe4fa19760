//! Searches for a run of a whole cluster in which a wrong step does harm, and prints it.
//!
//! The check of single steps also covers unreachable states, so a step that violates an obligation is not necessarily a
//! bug. A run from empty disks that ends in harm confirms the bug. `plan` lists the searches.

mod plan;
mod short_table;

use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::control::{Control, StopReason};
use raft_checker::evidence::damage::{self, Harm, Search};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::evidence::symptoms::{self, Symptom};
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::{INTERVAL, Progress, Share};
use raft_steps::{Failure as WrongStep, Fault};
use raft_support::quantity::counted;
use raft_support::text_width::{terminal_width, wrap};
use raft_support::watchdog::watched;
use raft_trace::{ApplyMode, ClusterTrace, DiskMode, Settings};
use raft_verify::claims::paragraph;
use raft_verify::wrong_step;
use raft_view::protocol::Protocol;
use raft_view::run::Run;

use self::plan::{Attempt, Method};
use self::short_table::short_table;
use crate::counterexample::{ExplainedRun, Traces};
use crate::error::Error;

/// The lines for the wrong step and its run. Three more lines remain for the verdict and a kept counterexample, and
/// two for the result of an earlier search, so a report has at most 60.
const MAX_REPORT_LINES: usize = 55;
const MIN_TABLE_LINES: usize = 12;

/// The inputs of a search for harm. The servers run `mutant` (raft-core with an injected bug) if given, and otherwise
/// raft-core.
pub struct HarmSearch<'a> {
    pub catalog: &'a Catalog,
    pub traces: &'a Traces,
    pub mutant: Option<&'a Mutant>,
    pub threads: usize,
    pub interrupt: &'a Interrupt,
}

/// A run with harm.
enum Found {
    Violation(Harm, ClusterTrace),
    Symptom(Symptom),
}

/// Formats the report on a wrong step. The server runs `mutant` if given, and otherwise raft-core.
pub fn explain(wrong: &WrongStep, mutant: Option<&Mutant>) -> String {
    wrong_step::explain(wrong, mutant.map(|it| it as &dyn Protocol))
}

/// Formats the advice for a wrong step, for the case that every other check has passed.
pub fn may_be_right(fault: Fault) -> String {
    let otherwise = match fault {
        Fault::Broken(..) => {
            "the code may be safe, and the obligation too narrow: see CONTRIBUTING.md#widen-an-obligation"
        }
        Fault::Stalls(..) => {
            "the code may make progress in another way, and the obligation be too narrow: see docs/steps.md#progress"
        }
        _ => "the state may be harmless",
    };
    paragraph(&format!(
        "Every other check has passed. Harm may need a larger cluster or a longer run. Or {otherwise}."
    ))
}

impl HarmSearch<'_> {
    /// Prints a run in which the wrong step does harm, or says that none was found. Returns whether that is the last word.
    /// If not, the default configurations may still show a violation.
    pub fn report(&self, out: &mut Output, wrong: &WrongStep) -> Result<bool, Error> {
        if let Fault::Moved(_) = wrong.fault {
            out.print(&paragraph("No search for harm reaches such large numbers."));
            return Ok(true);
        }
        let attempts = plan::attempts(wrong, self.protocol(), self.catalog);
        if let Some((config, found)) = self.search(&attempts) {
            return self.show(out, &config.name, &found, wrong).map(|()| true);
        }
        let is_interrupted = self.interrupt.requested();
        let result = if is_interrupted {
            "was interrupted"
        } else {
            "found none, in clusters with this step's settings"
        };
        out.print(&paragraph(&format!("The search for a run with harm {result}.")));
        Ok(is_interrupted)
    }

    /// Prints a counterexample of the default configurations as the run of a wrong step.
    pub(crate) fn show_violation(
        &self,
        out: &mut Output,
        wrong: &WrongStep,
        name: &str,
        trace: &ClusterTrace,
    ) -> Result<(), Error> {
        self.show(out, name, &Found::Violation(Harm::Any, trace.clone()), wrong)
    }

    fn protocol(&self) -> &dyn Protocol {
        damage::protocol(self.mutant)
    }

    fn search<'p>(&self, attempts: &'p [Attempt]) -> Option<(&'p BoundedConfig, Found)> {
        let (control, mut progress) = (Control::default(), Progress::new());
        (0..).zip(attempts).take_while(|_| !self.interrupt.requested()).find_map(
            |(done, attempt)| {
                let look = || {
                    if self.interrupt.requested() {
                        control.stop(StopReason::Interrupted);
                    }
                    let share = Share { done, all: attempts.len() as u64 };
                    progress.show(
                        format_args!("searching {} for harm", attempt.config.name),
                        Some(share),
                    );
                };
                let found = watched(INTERVAL, look, || {
                    attempt_once(attempt, self.mutant, self.threads, &control)
                });
                progress.clear();
                Some((&attempt.config, found?))
            },
        )
    }

    fn show(
        &self,
        out: &mut Output,
        name: &str,
        found: &Found,
        wrong: &WrongStep,
    ) -> Result<(), Error> {
        let (harm, trace) = match found {
            Found::Violation(harm, trace) => (*harm, trace),
            Found::Symptom(symptom) => (Harm::Stall, &symptom.trace),
        };
        let replay = damage::replay_harm(harm, trace, self.mutant)
            .map_err(|it| Error::unusable(name, &it))?;
        let (explained, width) =
            (ExplainedRun::new(trace, &replay, self.protocol(), None), terminal_width());
        let (mut run, explanation, whole) = match found {
            Found::Violation(..) => (
                explained.run(),
                explained.explanation(width),
                explained.lasso().map_or(trace, |it| &it.trace),
            ),
            Found::Symptom(Symptom { loop_start, description, .. }) => {
                let mut run = Run::from(&replay);
                (run.violation, run.loop_start) = (None, *loop_start);
                let repeats = loop_start
                    .map(|it| format!("Steps {} to {} repeat for ever. ", it + 1, run.steps.len()));
                (
                    run,
                    wrap(&format!("X {}{description}", repeats.unwrap_or_default()), "") + "\n",
                    trace,
                )
            }
        };
        let faults = damage::faults(whole, self.protocol());
        let cause = faults.iter().min_by_key(|(_, it)| it.name() != wrong.fault.name());
        run.also_wrong.extend(cause.map(|it| it.0));
        let cause = cause.map(|(place, it)| {
            format!("> The cause is step {}, which violates {}.\n", place + 1, it.name())
        });
        let advice =
            self.traces.store_and_advise(&format!("{name}-damage"), &explained, self.mutant)?;
        let above = paragraph(&format!(
            "A run with the harm, from empty disks ({}):",
            describe(&trace.settings)
        )) + "\n";
        let below = format!("\n{explanation}{}\n{advice}", cause.unwrap_or_default());
        let taken: usize = [&explain(wrong, self.mutant), &above, &below]
            .map(|it| it.lines().count())
            .iter()
            .sum();
        let room = MAX_REPORT_LINES.saturating_sub(taken).max(MIN_TABLE_LINES);
        write!(out, "{above}{}{below}", short_table(&run, room, width, out.has_colours()));
        Ok(())
    }
}

fn attempt_once(
    Attempt { config, method }: &Attempt,
    mutant: Option<&Mutant>,
    threads: usize,
    control: &Control,
) -> Option<Found> {
    let search = |harm| Search::new(harm, config, mutant, control);
    match *method {
        Method::LevelOrder { harm, max_states } => {
            Some(Found::Violation(harm, search(harm).in_level_order(max_states, threads)?))
        }
        Method::Random { harm, max_steps } => {
            Some(Found::Violation(harm, search(harm).at_random(max_steps)?))
        }
        Method::Symptoms { max_states } => {
            symptoms::search(config, damage::protocol(mutant), max_states, control)
                .map(Found::Symptom)
        }
    }
}

/// Lists the settings that the table of a run does not show.
fn describe(Settings { servers, limits, stability, disk, apply, .. }: &Settings) -> String {
    let options = [
        (stability.pre_vote, "pre-vote"),
        (stability.check_quorum, "check quorum"),
        (*disk == DiskMode::Queued, "queued writes"),
        (*apply == ApplyMode::Separate, "separate apply"),
    ];
    let sizes = [counted(*servers, "server"), format!("batch {}", limits.batch)];
    sizes
        .iter()
        .map(String::as_str)
        .chain(options.into_iter().filter(|it| it.0).map(|it| it.1))
        .join(", ")
}
