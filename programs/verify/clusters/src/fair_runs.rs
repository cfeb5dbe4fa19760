//! Bounds the fair runs of `cargo verify`. A change that multiplies messages makes them infinite, so they are then searched
//! again with ordered delivery.

use raft_checker::check::{LivenessReport, Report};
use raft_checker::config::BoundedConfig;
use raft_checker::fair_runs::Deliveries;
use raft_verify::claims::paragraph;
use raft_view::verdict::{Incomplete, Verdict};

use crate::verdict::liveness;

/// The states of the fair runs from one state of a built-in configuration. It is several times what raft-core needs, and
/// is reached within seconds.
pub(crate) const MAX_STATES: usize = 1 << 21;

fn is_too_large(answer: &LivenessReport) -> bool {
    matches!(answer.reason, Some(Incomplete::FairRunsTooLarge | Incomplete::FairRunsUnbounded))
}

/// Returns the configuration with delivery in rounds, if its fair runs were too large with delivery in any order.
pub(crate) fn with_ordered_delivery(
    config: &BoundedConfig,
    report: &Report,
) -> Option<BoundedConfig> {
    let may_help = report.summary.verdict == Verdict::Incomplete
        && config.fairness.deliveries == Deliveries::Any;
    (may_help && liveness(report).any(is_too_large)).then(|| {
        let mut ordered = config.clone();
        ordered.fairness.deliveries = Deliveries::Rounds;
        ordered
    })
}

/// Shows the first step that multiplies messages in these checks, if there is one.
pub(crate) fn multiplying_step<'a>(reports: impl IntoIterator<Item = &'a Report>) -> String {
    let mut answers = reports.into_iter().flat_map(liveness);
    let Some((config, step)) =
        answers.find_map(|it| Some((&it.config, it.multiplication.as_ref()?)))
    else {
        return String::new();
    };
    let sentence = format!(
        "In {config}, this step multiplies messages. The answer to one of them causes the step again, while the others are \
         still in flight:"
    );
    format!("{}\n{step}", paragraph(&sentence))
}

/// Says that these configurations hold only with ordered delivery, and how to accept that.
pub(crate) fn advice(names: &str) -> String {
    format!(
        "the fair runs of {names} are too large if messages arrive in any order, so they were searched with delivery in rounds. To \
         accept that assumption, add `deliveries = \"rounds\"` to the table [fairness] there."
    )
}
