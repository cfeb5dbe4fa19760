//! The counts of a check: how many states or steps it has tested, with which labels, and in how many runs.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use raft_support::printable::printable_line;
use raft_support::quantity::count;

/// The maximum number of different labels in a check.
const MAX_LABELS: usize = 100;

/// The share of a demand that suffices, as in `QuickCheck`'s `checkCoverage`. Without a tolerance, no number of runs could decide
/// a demand that is just met.
const TOLERANCE: f64 = 0.9;

/// The standard deviations for which a demand is decided wrongly once in a million times.
const CERTAINTY: f64 = 4.9;

/// The number of runs after which a demand is decided by their share, and after which something that none has reached is
/// given up.
const MAX_RUNS: u64 = 10_000;
pub(crate) const MAX_RUNS_FOR_ONCE: u64 = 1024;

/// A label that must occur, and the minimum percentage of the random runs that must have it.
#[derive(Clone)]
pub(crate) struct Demand {
    pub(crate) label: String,
    pub(crate) percent: u8,
}

/// How often something occurred.
#[derive(Clone, Copy, Default)]
pub(crate) struct Count {
    /// The number of states or steps.
    pub(crate) total: u64,
    /// The number of finished random runs with at least one of them.
    runs: u64,
    /// The `total` at the start of the current run.
    before_run: u64,
}

#[derive(Default)]
pub(crate) struct Coverage {
    /// The number of finished random runs. It is 0 in a search.
    runs: u64,
    /// The calls of the closure, without those for steps that were not taken.
    pub(crate) all: Count,
    /// The calls that `prop_assume!` did not reject.
    pub(crate) accepted: Count,
    /// Whether it has accepted, and whether it has rejected, a state after the first election.
    pub(crate) after_an_election: [bool; 2],
    /// The steps that `assume_step!` has removed, by the kind of their action.
    pub(crate) removed: BTreeMap<&'static str, Count>,
    /// At most one label more than [`MAX_LABELS`].
    pub(crate) labels: BTreeMap<String, Count>,
}

impl Coverage {
    pub(crate) fn add_label(&mut self, label: &str, times: u64) {
        if let Some(known) = self.labels.get_mut(label) {
            known.total += times;
        } else if self.labels.len() <= MAX_LABELS {
            self.labels.insert(label.to_owned(), Count { total: times, ..Count::default() });
        }
    }

    /// Adds the counts of further states or steps.
    pub(crate) fn add(&mut self, more: &Coverage) {
        self.all.total += more.all.total;
        self.accepted.total += more.accepted.total;
        for (own, other) in self.after_an_election.iter_mut().zip(more.after_an_election) {
            *own |= other;
        }
        for (kind, count) in &more.removed {
            self.removed.entry(kind).or_default().total += count.total;
        }
        more.labels.iter().for_each(|(label, count)| self.add_label(label, count.total));
    }

    pub(crate) fn end_run(&mut self) {
        self.runs += 1;
        let named = self.labels.values_mut().chain(self.removed.values_mut());
        for it in named.chain([&mut self.all, &mut self.accepted]) {
            it.runs += u64::from(it.total > it.before_run);
            it.before_run = it.total;
        }
    }

    /// Returns the counts as a table whose first column is headed `unit`.
    ///
    /// # Errors
    ///
    /// A report, if nothing was tested or a demand is not met.
    pub(crate) fn assess(&self, unit: &str, demands: &[Demand]) -> Result<String, String> {
        let [has_accepted, has_rejected] = self.after_an_election;
        let is_left = self.accepted.total > 0 && (has_accepted || !demands.is_empty());
        if !self.removed.is_empty() && !is_left {
            return Err(format!(
                "VACUOUS: under assume_step!, nothing was tested after an election.\n\
                 If that is intended, label the steps that matter, and demand them with `cover`.\n{}",
                self.table(unit)
            ));
        }
        if self.accepted.total == 0 {
            return Err(match self.all.total {
                0 => "VACUOUS: the bounds permit no step, so nothing was tested.".to_owned(),
                _ => "VACUOUS: prop_assume! rejected every state or step, so nothing was tested."
                    .to_owned(),
            });
        }
        if has_rejected && !has_accepted && demands.is_empty() {
            return Err("VACUOUS: prop_assume! rejected every state or step after the first election.\n\
                        If that is intended, label the states that matter, and demand them with `cover`."
                .to_owned());
        }
        if self.labels.len() > MAX_LABELS {
            return Err(format!(
                "The property has over {MAX_LABELS} different labels. Label ranges instead of values."
            ));
        }
        let table = self.table(unit);
        let unmet: String = demands.iter().filter_map(|it| self.shortfall(it)).collect();
        if unmet.is_empty() { Ok(table) } else { Err(unmet + &table) }
    }

    pub(crate) fn decides(&self, demands: &[Demand]) -> bool {
        demands.iter().all(|Demand { label, percent }| {
            let found = self.labels.get(label).map_or(0, |it| it.runs);
            let ((lower, upper), demanded) = (share(found, self.runs), f64::from(*percent) / 100.0);
            let is_met = found > 0 && lower >= TOLERANCE * demanded;
            is_met
                || upper < demanded
                || self.runs >= if found == 0 { MAX_RUNS_FOR_ONCE } else { MAX_RUNS }
        })
    }

    fn shortfall(&self, Demand { label, percent }: &Demand) -> Option<String> {
        let Some(found) = self.labels.get(label) else {
            return Some(format!(
                "VACUOUS: the label {label:?} never occurred.\nCheck its spelling, or raise the bounds.\n"
            ));
        };
        let ((lower, upper), demanded) =
            (share(found.runs, self.runs), f64::from(*percent) / 100.0);
        let is_short = upper < demanded || lower.midpoint(upper) < TOLERANCE * demanded;
        (self.runs > 0 && is_short).then(|| {
            format!(
                "VACUOUS: the label {label:?} occurred in {} of {} runs, but {percent}% are demanded.\n\
                 Choose a configuration that reaches it more often, or lower the demand.\n",
                count(found.runs),
                count(self.runs)
            )
        })
    }

    fn table(&self, unit: &str) -> String {
        let skips = self.accepted.total < self.all.total;
        let removed = |(kind, it)| (format!("removed by assume_step!: {kind}"), it);
        let rows = std::iter::once(("all".to_owned(), &self.all))
            .chain(skips.then(|| ("accepted by prop_assume!".to_owned(), &self.accepted)))
            .chain(self.labels.iter().map(|(label, it)| (label.clone(), it)))
            .chain(self.removed.iter().map(removed));
        let mut table = format!("{unit:>15}{}", if self.runs > 0 { "          runs" } else { "" });
        for (name, Count { total, runs, .. }) in rows {
            let share = (100 * runs).checked_div(self.runs);
            let runs = share.map_or_default(|it| format!("{:>9} {it:>3}%", count(*runs)));
            let _ = write!(table, "\n{:>15}{runs}  {}", count(*total), printable_line(&name));
        }
        table
    }
}

/// Returns the least and the greatest true share that so many of so many runs can plausibly have: Wilson's score interval.
#[expect(clippy::cast_precision_loss, reason = "there are at most millions of runs")]
fn share(found: u64, runs: u64) -> (f64, f64) {
    let (hits, all, squared) = (found as f64, runs.max(1) as f64, CERTAINTY * CERTAINTY);
    let spread = CERTAINTY * (hits * (all - hits) / all + squared / 4.0).sqrt();
    let bound = |spread: f64| (hits + squared / 2.0 + spread) / (all + squared);
    (bound(-spread), if found >= runs { 1.0 } else { bound(spread) })
}
