//! Searches for a run of a whole cluster in which a wrong step does harm, and prints it.
//!
//! The check of single steps also covers unreachable states, so a step that violates an obligation is not necessarily a
//! bug. A run from empty disks that ends in harm confirms the bug. `clusters` builds clusters from the step, and `plan` lists the
//! searches in them.

mod clusters;
mod plan;
mod short_table;

use itertools::Itertools as _;
use raft_checker::evidence::damage::{self, Harm};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::evidence::symptoms::Symptom;
use raft_cli::output::Output;
use raft_core::NodeId;
use raft_steps::{Failure as WrongStep, Fault};
use raft_support::quantity::counted;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Settings};
use raft_verify::claims::paragraph;
use raft_verify::wrong_step;
use raft_view::notation::describe_action;
use raft_view::protocol::Protocol;
use raft_view::run::Run;
use raft_view::verdict::Summary;

use self::plan::{Found, Plan};
use self::short_table::short_table;
use crate::counterexample::{ExplainedRun, Traces};
use crate::error::Error;
use crate::watch::Watch;

/// The lines for the wrong step and its run. Three more lines remain for the verdict and a kept counterexample, and
/// two for the result of an earlier search, so a report has at most 60.
const MAX_REPORT_LINES: usize = 55;
const MIN_TABLE_LINES: usize = 12;

/// The inputs of a search for harm. The servers run `mutant` (raft-core with an injected bug) if given, and otherwise
/// raft-core.
pub struct HarmSearch<'a> {
    pub wrong: &'a WrongStep,
    pub traces: &'a Traces,
    pub mutant: Option<&'a Mutant>,
}

/// The result of a search for harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Harm,
    /// None was found, but other searches of clusters may find some.
    NotFound,
    /// No search of clusters can help, or the user has interrupted it.
    GivenUp,
}

/// Formats the report on a wrong step. The server runs `mutant` if given, and otherwise raft-core.
pub fn explain(wrong: &WrongStep, mutant: Option<&Mutant>) -> String {
    wrong_step::explain(wrong, mutant.map(|it| it as &dyn Protocol))
}

/// Formats the advice for a wrong step, for the case that every other check has passed.
pub fn may_be_right(fault: Fault) -> String {
    let otherwise = match fault {
        Fault::Broken(..) => {
            "widen the obligation, and prove that safe (CONTRIBUTING.md#widen-an-obligation)"
        }
        Fault::Stalls(..) => {
            "add its way of making progress to the obligation (docs/steps.md#progress)"
        }
        _ => "allow the state (docs/steps.md#the-search-for-harm)",
    };
    paragraph(&format!(
        "No other check has found a violation either. Harm may need a larger cluster or a longer run: describe one in a file, and \
         run `cargo verify FILE`. If the change is right, {otherwise}."
    ))
}

impl HarmSearch<'_> {
    /// Prints a run in which the wrong step does harm, or says that none was found.
    pub fn report(&self, out: &mut Output, watch: &mut Watch<'_>) -> Result<Outcome, Error> {
        if let Fault::Moved(_) = self.wrong.fault {
            out.print(&paragraph("No search for harm reaches such large numbers."));
            return Ok(Outcome::GivenUp);
        }
        // The panic would end the search too.
        if self.wrong.fault.is_panic() {
            return Ok(Outcome::GivenUp);
        }
        let (plan, mut found) = (Plan::new(self.wrong, self.mutant), None);
        watch.run_each(
            &plan.attempts(),
            |_| "searching for harm",
            |attempt, _, control| plan.run(attempt, control),
            |_, result| {
                found = found.take().or(result);
                found.is_none()
            },
        );
        if let Some(found) = found {
            return self.show(out, &found).map(|()| Outcome::Harm);
        }
        let (outcome, result) = if watch.is_interrupted() {
            (Outcome::GivenUp, "was interrupted")
        } else {
            (Outcome::NotFound, "found none, in clusters with this step's settings")
        };
        out.print(&paragraph(&format!("The search for a run with harm {result}.")));
        Ok(outcome)
    }

    /// Prints the counterexample of a configuration, if it has one, as the run of the wrong step.
    pub(crate) fn show_violation(&self, out: &mut Output, report: &Summary) -> Result<(), Error> {
        let Some(violation) = &report.violation else { return Ok(()) };
        self.show(out, &Found::Violation(Harm::Any, violation.trace.clone()))
    }

    fn protocol(&self) -> &dyn Protocol {
        damage::protocol(self.mutant)
    }

    /// Returns the wrong step of a run, counted from 0, and a sentence about it. A fair run omits a timer that changes
    /// nothing, so such a step has no number.
    fn cause(&self, run: &ClusterTrace) -> Option<(Option<usize>, String)> {
        let (name, faults) = (self.wrong.fault.name(), damage::faults(run, self.protocol()));
        if let Some((place, it)) = faults.iter().min_by_key(|(_, it)| it.name() != name) {
            let how = if it.name() == name { String::new() } else { format!(": {}", it.wrong()) };
            let step = place + 1;
            let sentence = format!("The cause is step {step}, which violates {}{how}.", it.name());
            return Some((Some(*place), sentence));
        }
        let timers = (1..=run.settings.servers).map(NodeId).flat_map(|server| {
            [
                Action::EndTransfer { server },
                Action::CheckQuorum { server },
                Action::Heartbeat { server },
                Action::ElectionTimeout { server },
            ]
        });
        let timer = timers.into_iter().find(|timer| {
            let mut longer = run.clone();
            longer.actions.push(timer.clone());
            damage::faults(&longer, self.protocol()).iter().any(|(_, it)| it.name() == name)
        })?;
        let timer = describe_action(&timer);
        Some((None, format!("The cause is step \"{timer}\", which violates {name} from then on.")))
    }

    fn show(&self, out: &mut Output, found: &Found) -> Result<(), Error> {
        let (wrong, name) = (self.wrong, self.wrong.fault.name());
        let (harm, trace) = match found {
            Found::Violation(harm, trace) => (*harm, trace),
            Found::Symptom(symptom) => (Harm::Stall, &symptom.trace),
        };
        let replay =
            damage::replay(harm, trace, self.mutant).map_err(|it| Error::unusable(name, &it))?;
        let is_auxiliary = replay.violation().is_some_and(|(_, it)| it == it.auxiliary());
        let heading = match found {
            Found::Violation(..) if is_auxiliary => "A run that breaks an auxiliary invariant",
            _ => "A run with the harm",
        };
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
        let cause = self.cause(whole);
        run.also_wrong.extend(cause.iter().filter_map(|it| it.0));
        let cause = cause.map(|(_, sentence)| wrap(&format!("> {sentence}"), "") + "\n");
        let advice = self.traces.store_and_advise(name, &explained, self.mutant)?;
        let above =
            paragraph(&format!("{heading}, from empty disks ({}):", describe(&trace.settings)))
                + "\n";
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
