//! Searches for a run of a whole cluster in which a wrong step does harm, and prints it.
//!
//! The check of single steps also covers unreachable states, so a step that violates an obligation is not necessarily a
//! bug. A run from empty disks that ends in harm confirms the bug. `clusters` builds clusters from the step, and raft-checker's
//! [`damage::search`] searches each of them.

mod clusters;
mod short_table;

use itertools::Itertools as _;
use raft_checker::evidence::damage::{self, Damage, Harm};
use raft_checker::evidence::mutants::Mutant;
use raft_cli::output::Output;
use raft_steps::{Failure as WrongStep, Fault};
use raft_support::quantity::counted;
use raft_support::text_width::terminal_width;
use raft_trace::{ApplyMode, DiskMode, Settings};
use raft_verify::claims::paragraph;
use raft_verify::steps::Steps;
use raft_verify::wrong_step;
use raft_view::ending::title;
use raft_view::protocol::Protocol;
use raft_view::verdict::Summary;

use self::short_table::short_table;
use crate::counterexample::{ExplainedRun, Traces};
use crate::error::Error;
use crate::queries;
use crate::watch::Watch;

/// The lines for the wrong step, its run and the ending. One more may name a kept counterexample, and two the result of an
/// earlier search, so a report has at most 60.
const MAX_REPORT_LINES: usize = 57;
const MIN_TABLE_LINES: usize = 12;

/// An unsafe step may do no more than stall a cluster. Only this many clusters are searched for worse harm.
const ATTEMPTS_BEYOND_STALL: u64 = 7;

/// The inputs of a search for harm. The servers run `mutant` (raft-core with an injected bug) if given, and otherwise
/// raft-core.
pub struct HarmSearch<'a> {
    pub wrong: &'a WrongStep,
    pub traces: &'a Traces,
    pub mutant: Option<&'a Mutant>,
    /// Whether the report on the step, which shares the screen, has listed its rules.
    pub lists_rules: bool,
}

/// The result of a search for harm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A run was printed. The caller ends the report with this text.
    Harm(String),
    /// None was found, but other searches of clusters may find some.
    NotFound,
    /// No search of clusters can help, or the user has interrupted it.
    GivenUp,
}

impl Outcome {
    /// Returns the last lines of the report on these steps.
    pub fn ending(self, steps: &Steps) -> String {
        if let Outcome::Harm(ending) = self { ending } else { paragraph(&steps.sentence()) }
    }
}

/// Formats the report on a wrong step. The server runs `mutant` if given, and otherwise raft-core.
pub fn explain(wrong: &WrongStep, mutant: Option<&Mutant>, lists_rules: bool) -> String {
    wrong_step::explain(wrong, mutant.map(|it| it as &dyn Protocol), lists_rules)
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
        if let Some(found) = self.search(watch) {
            return self.show(out, &found).map(Outcome::Harm);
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
    pub(crate) fn show_violation(
        &self,
        out: &mut Output,
        report: &Summary,
    ) -> Result<Outcome, Error> {
        let Some((property, violation)) = report.property.zip(report.violation.as_ref()) else {
            return Ok(Outcome::NotFound);
        };
        self.show(
            out,
            &Damage { harm: Harm::of(property), trace: violation.trace.clone(), symptom: None },
        )
        .map(Outcome::Harm)
    }

    /// Returns the first run with the worst harm. The search ends at the harm that the fault suggests, and after a few clusters
    /// also at a stall.
    fn search(&self, watch: &mut Watch<'_>) -> Option<Damage> {
        let clusters =
            (0..).zip(clusters::of(self.wrong, damage::protocol(self.mutant))).collect_vec();
        let (mut worst, mut goes_on) = (None::<Damage>, true);
        watch.run_each(
            &clusters,
            |_| "searching for harm",
            |(attempt, cluster), _, control| {
                damage::search(self.wrong, self.mutant, cluster, *attempt, control)
            },
            |(attempt, _), found| {
                // Later results are those of cancelled searches.
                if goes_on {
                    worst = worst.take().into_iter().chain(found).min_by_key(|it| it.harm);
                    let is_late = *attempt >= ATTEMPTS_BEYOND_STALL;
                    goes_on = !worst.as_ref().is_some_and(|it| {
                        it.is_expected_of(self.wrong.fault) || is_late && it.harm == Harm::Stall
                    });
                }
                goes_on
            },
        );
        worst
    }

    /// Prints a run, and returns the ending.
    fn show(
        &self,
        out: &mut Output,
        Damage { harm, trace, symptom }: &Damage,
    ) -> Result<String, Error> {
        let (wrong, name, width) = (self.wrong, self.wrong.fault.name(), terminal_width());
        let replay =
            queries::replay(trace, self.mutant).map_err(|it| Error::unusable(name, &it))?;
        let explained = ExplainedRun::new(trace, &replay, damage::protocol(self.mutant), None);
        let explained = symptom.iter().fold(explained, ExplainedRun::with_symptom);
        let heading = match harm {
            Harm::Auxiliary => "A run that breaks an auxiliary invariant",
            Harm::Unsafe | Harm::Stall => "A run with the harm",
        };
        let advice = self.traces.store_and_advise(name, &explained, self.mutant)?;
        let above =
            paragraph(&format!("{heading}, from empty disks ({}):", describe(&trace.settings)))
                + "\n";
        let violated = explained
            .violated()
            .map_or("a client or a leader is disturbed".to_owned(), |it| title(it).to_owned());
        let ending =
            paragraph(&format!("VIOLATED: {violated}, after a step that violates {name}."))
                + &advice;
        let below = format!("\n{}", explained.explanation(width));
        let texts = [&explain(wrong, self.mutant, self.lists_rules), &above, &below, &ending];
        let taken: usize = texts.iter().map(|it| it.lines().count()).sum();
        let room = MAX_REPORT_LINES.saturating_sub(taken).max(MIN_TABLE_LINES);
        write!(
            out,
            "{above}{}{below}",
            short_table(&explained.run(), room, width, out.has_colours())
        );
        Ok(ending)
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
