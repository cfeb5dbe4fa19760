//! Formats the lines in which every check of raft-core ends: the properties, the verdict, the bounds, and what to do next.

use itertools::Itertools as _;
use raft_checker::check::{CellReport, LivenessReport, QueryReport, Report};
use raft_checker::evidence::mutants::Mutant;
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_view::ending::{Standing, detail, figure_3, figure_3_rows, row, title};
use raft_view::properties::{Property, PropertySet};
use raft_view::verdict::{Incomplete, Verdict};

use crate::counterexample::{self, Traces};
use crate::scope::{self, Checked};
use crate::verdict::{Total, recovery_verdict};
use crate::{liveness, queries};

/// The name of the configuration that flags alone define.
pub const CUSTOM: &str = "custom";
/// If more queries hold without a remark, they are only counted.
const MAX_LISTED_QUERIES: usize = 2;

/// The end of a check.
pub struct Ending<'a> {
    pub total: &'a Total<'a>,
    pub traces: &'a Traces,
    /// With a mutant, only the queries are checked.
    pub mutant: Option<&'a Mutant>,
    /// The rows of other parts of the command, such as its regression tests.
    pub rows: String,
    /// What differs from the accepted behaviour, as a sentence, if anything does.
    pub change: Option<String>,
    /// What to do after a check that holds or has changed.
    pub next: &'a str,
}

impl<'a> Ending<'a> {
    pub fn new(total: &'a Total<'a>, traces: &'a Traces, next: &'a str) -> Ending<'a> {
        Ending { total, traces, mutant: None, rows: String::new(), change: None, next }
    }

    pub fn text(&self) -> String {
        let all = self.total.checked();
        let (bounds, excluded) =
            (detail("Bounds", &scope::bounds(&all)), detail("Excluded", &scope::excluded(&all)));
        let scope = if all.is_empty() { String::new() } else { bounds.clone() + &excluded };
        let (rows, results, next) = (&self.rows, self.results(), detail("Next", self.next));
        let text = match (self.total.verdict(), &self.change) {
            (Verdict::Holds, Some(change)) => {
                let properties = row(
                    "Properties",
                    "HOLDS",
                    &format!("in every reachable state of {}", self.subject()),
                );
                let verdict = line(&format!("CHANGED: nothing is violated, but {change}"));
                format!("{properties}{rows}\n{verdict}{bounds}{}{next}", self.not_checked(&all))
            }
            (Verdict::Holds, None) => {
                let verdict = format!(
                    "HOLDS: every reachable state of {} was checked, in {:.1} s.",
                    self.subject(),
                    self.total.seconds()
                );
                let fairness = detail("Fairness", &scope::fairness(&all));
                let (properties, not_checked) = (self.properties(&all), self.not_checked(&all));
                let gap = if results.is_empty() || all.len() > 1 { "\n" } else { "" };
                format!(
                    "{properties}{rows}{results}{gap}{}{scope}{fairness}{not_checked}{next}",
                    line(&verdict)
                )
            }
            (Verdict::Violated, _) => format!("{results}\n{}", self.violated(&all)),
            (Verdict::Vacuous, _) => {
                let next = detail("Next", "raise the bounds until that happens, or ask for less.");
                format!("{results}\n{}{scope}{next}", self.vacuous())
            }
            (Verdict::Incomplete, _) => format!("{results}\n{}{scope}", self.incomplete()),
        };
        text.trim_start_matches('\n').to_owned()
    }

    fn subject(&self) -> String {
        match self.total.reports {
            [only] => in_words(&only.summary.name).to_owned(),
            all => counted(all.len() as u64, "configuration"),
        }
    }

    /// Returns the strongest result of any configuration.
    fn standing(&self, property: Property, all: &[Checked<'_>]) -> Standing {
        let best = all.iter().map(|it| scope::standing(property, *it)).min();
        best.filter(|_| self.mutant.is_none()).unwrap_or(Standing::NotChecked)
    }

    fn properties(&self, all: &[Checked<'_>]) -> String {
        if self.mutant.is_some() {
            return String::new();
        }
        let others = Property::ALL.into_iter().filter(|it| !figure_3().contains(it));
        let counts = others.map(|it| self.standing(it, all)).counts_by(|it| it as usize);
        let count = |standing: Standing| counts.get(&(standing as usize)).copied().unwrap_or(0);
        let (never, holding) =
            (count(Standing::NeverAtRisk), count(Standing::AtRisk) + count(Standing::NeverAtRisk));
        let parts = [
            Some(if never == 0 {
                "even where they could fail".to_owned()
            } else {
                format!("but {never} of them never at risk")
            }),
            Some(count(Standing::DoesNotApply))
                .filter(|it| *it > 0)
                .map(|it| format!("{it} more do not apply")),
        ];
        figure_3_rows(|it| self.standing(it, all))
            + &row(
                &format!("{holding} other properties"),
                "HOLDS",
                &parts.into_iter().flatten().join("; "),
            )
    }

    fn not_checked(&self, all: &[Checked<'_>]) -> String {
        if self.mutant.is_some() {
            return detail(
                "Not checked",
                "Figure 3 and the other built-in properties, because the servers run a mutant.",
            );
        }
        let excepted: PropertySet = all.iter().flat_map(|it| it.1.except.iter()).collect();
        let unchecked =
            Property::ALL.into_iter().filter(|it| self.standing(*it, all) == Standing::NotChecked);
        let name = |it: Property| match it {
            Property::CanRecover => "can-recover (the built-in liveness property)",
            _ => it.name(),
        };
        let by_choice = excepted.iter().map(|it| format!("{} (in `except`)", it.name()));
        let names = unchecked
            .filter(|it| !excepted.contains(*it))
            .map(|it| name(it).to_owned())
            .chain(by_choice)
            .join(", ");
        detail("Not checked", &if names.is_empty() { names } else { names + "." })
    }

    /// Returns the lines for the mutant, the queries that are not violated, `can-recover`, and whatever limits their meaning.
    fn results(&self) -> String {
        let mutant = self.mutant.map(|it| format!("Mutant {}: {}.", it.id, it.wrong));
        let is_plain = |it: &&QueryReport| {
            it.verdict == Verdict::Holds && it.liveness.is_none() && it.notes.is_empty()
        };
        let plain = self.total.queries().filter(is_plain).count();
        let is_counted = plain > MAX_LISTED_QUERIES && !self.total.is_verbose;
        let listed = self
            .total
            .queries()
            .filter(|it| it.verdict != Verdict::Violated && !(is_counted && is_plain(it)));
        let listed = listed.map(|it| {
            [queries::headline(it)]
                .into_iter()
                .chain(it.notes.clone())
                .chain(example(it.trace.as_ref()))
                .join(" ")
        });
        let counted = is_counted.then(|| format!("{plain} queries HOLD; --verbose lists them."));
        let warnings = self.total.reports.iter().flat_map(|it| {
            let suspicion = it.cells.as_ref().and_then(CellReport::sentence_about_suspicion);
            it.asymmetry.clone().into_iter().chain(queries::idle_actions(it)).chain(suspicion)
        });
        let all = mutant
            .into_iter()
            .chain(counted)
            .chain(listed)
            .chain(self.recovery())
            .chain(warnings.unique());
        all.map(|it| line(&it)).collect()
    }

    /// Returns a sentence for each answer to `can-recover`.
    fn recovery(&self) -> Vec<String> {
        let answers = self
            .total
            .reports
            .iter()
            .filter_map(recovery_verdict)
            .filter(|it| it.1 != Verdict::Violated);
        let answers =
            answers.map(|(it, verdict)| (liveness::result(it, verdict), it)).into_group_map();
        let asked = self.total.reports.iter().filter_map(recovery_verdict).count();
        let sentence = |(result, reports): (String, Vec<&_>)| match reports[..] {
            [only @ LivenessReport { config, .. }] => [format!("{config}: can-recover {result}.")]
                .into_iter()
                .chain(example(only.trace.as_ref()))
                .join(" "),
            _ => format!(
                "can-recover {result}, in {} of the {asked} configurations that check liveness.",
                reports.len()
            ),
        };
        answers.into_iter().sorted_by_key(|it| it.0.clone()).map(sentence).collect()
    }

    fn violated(&self, all: &[Checked<'_>]) -> String {
        let worst = counterexample::worst(self.total.reports);
        let mut violations = all
            .iter()
            .flat_map(|it| violations(it.1).into_iter().map(move |found| (*it, found)))
            .collect_vec();
        violations
            .sort_by_key(|((_, report), _)| !worst.is_some_and(|it| std::ptr::eq(it, *report)));
        let Some(((checked, (name, trace)), others)) = violations.split_first() else {
            return String::new();
        };
        let place = |trace: &Option<String>| trace.as_ref().map_or_default(|it| format!(": {it}"));
        let others = others.iter().map(|((config, _), (name, trace))| {
            detail("Also violated", &format!("{name} in {}{}", config.name, place(trace)))
        });
        line(&format!("VIOLATED: {name}, in a run of {}.", in_words(&checked.0.name)))
            + &detail("Bounds", &scope::bounds(&[*checked]))
            + &others.collect::<String>()
            + &self.traces.advice(trace.as_deref(), true)
    }

    fn vacuous(&self) -> String {
        let missed =
            self.total.summaries().filter(|it| !it.properties_missed.is_empty()).map(|report| {
                let names = report.properties_missed.iter().map(|it| it.name()).join(", ");
                let witnesses =
                    report.properties_missed.iter().map(|it| it.witness().name()).join(", ");
                format!(
                    "{} must test {names}, but these witnesses were never reached: {witnesses}",
                    report.name
                )
            });
        let queries = self.total.queries().filter(|it| it.verdict == Verdict::Vacuous);
        let queries = queries.map(|it| format!("{} was never exercised", queries::name(&it.query)));
        let idle = self.total.reports.iter().find(|it| !it.idle_actions.is_empty());
        let idle = idle.map(|_| "an action that the bounds allow never took effect".to_owned());
        let reasons = missed.chain(queries).chain(idle).join("; ");
        let gaps: String = self.total.checklist().gaps().map(|it| line(&it)).collect();
        let reasons = if reasons.is_empty() {
            "nothing is violated, but not everything could be checked"
        } else {
            &reasons
        };
        gaps + &line(&format!("VACUOUS: {reasons}."))
    }

    fn incomplete(&self) -> String {
        let not_begun = &self.total.not_begun;
        let mut reasons = self.total.summaries().flat_map(|it| &it.incomplete_because);
        let verdict = if not_begun.is_empty() && reasons.all(Incomplete::is_about_liveness) {
            "INCOMPLETE: a liveness property could not be decided.\n"
        } else {
            "INCOMPLETE: not every state was visited, so nothing is proven.\n"
        };
        let stopped = self
            .total
            .summaries()
            .filter_map(|it| Some(detail(&it.name, &it.incomplete_because.as_ref()?.to_string())));
        [verdict.to_owned()]
            .into_iter()
            .chain(stopped)
            .chain([detail("Not started", &not_begun.join(", "))])
            .collect()
    }
}

/// Returns the name and the trace of the violated property and of each violated query.
fn violations(Report { summary, queries, .. }: &Report) -> Vec<(String, Option<String>)> {
    let of_property = summary.property.map(|it| (title(it).to_owned(), summary.trace.clone()));
    let violated = queries.iter().filter(|it| it.verdict == Verdict::Violated);
    of_property
        .into_iter()
        .chain(violated.map(|it| (queries::name(&it.query), it.trace.clone())))
        .collect()
}

fn in_words(configuration: &str) -> &str {
    if configuration == CUSTOM { "your configuration" } else { configuration }
}

fn example(trace: Option<&String>) -> Option<String> {
    trace.map(|it| format!("See {it}."))
}

fn line(text: &str) -> String {
    wrap(text, "") + "\n"
}
