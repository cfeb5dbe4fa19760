//! The counts of a check: how many states or steps it has tested, with which labels, and in how many runs.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use raft_support::printable::printable_line;
use raft_support::quantity::count;

/// The maximum number of different labels in a check.
pub(crate) const MAX_LABELS: usize = 100;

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
    /// The calls of the closure.
    pub(crate) all: Count,
    /// The calls that `prop_assume!` did not reject.
    pub(crate) accepted: Count,
    /// At most one label more than [`MAX_LABELS`].
    pub(crate) labels: BTreeMap<String, Count>,
}

impl Coverage {
    pub(crate) fn end_run(&mut self) {
        self.runs += 1;
        for it in self.labels.values_mut().chain([&mut self.all, &mut self.accepted]) {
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
        if self.accepted.total == 0 {
            return Err(match self.all.total {
                0 => "VACUOUS: the bounds permit no step, so nothing was tested.".to_owned(),
                _ => "VACUOUS: prop_assume! rejected every state or step, so nothing was tested."
                    .to_owned(),
            });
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

    fn shortfall(&self, Demand { label, percent }: &Demand) -> Option<String> {
        let Some(found) = self.labels.get(label) else {
            return Some(format!(
                "VACUOUS: the label {label:?} never occurred.\nCheck its spelling, or raise the bounds.\n"
            ));
        };
        (100 * found.runs < u64::from(*percent) * self.runs).then(|| {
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
        let rows = std::iter::once(("all", &self.all))
            .chain(skips.then_some(("accepted by prop_assume!", &self.accepted)))
            .chain(self.labels.iter().map(|(label, it)| (label.as_str(), it)));
        let mut table = format!("{unit:>15}{}", if self.runs > 0 { "          runs" } else { "" });
        for (name, Count { total, runs, .. }) in rows {
            let share = (100 * runs).checked_div(self.runs);
            let runs = share.map(|it| format!("{:>9} {it:>3}%", count(*runs))).unwrap_or_default();
            let _ = write!(table, "\n{:>15}{runs}  {}", count(*total), printable_line(name));
        }
        table
    }
}
