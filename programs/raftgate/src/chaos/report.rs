//! The verdict on some runs, and its text.

use itertools::Itertools as _;
use raft_chaos::{Feature, Features, Kind, Plan, Report, Stop, Target};
use raft_cli::quantity::count;
use raft_support::columns::Columns;
use raft_view::exit_code::Exit;

use super::runner::Run;

const KINDS: [(Kind, &str); 4] = [
    (Kind::Setting, "Settings and clients"),
    (Kind::Fault, "Faults"),
    (Kind::Procedure, "Procedures"),
    (Kind::OperatorError, "Operator errors"),
];

pub(super) fn list() -> String {
    let row = |feature: &Feature| {
        let lacking = Target::ALL.iter().filter(|it| !feature.applies_to(**it)).join(", ");
        let except = if lacking.is_empty() { lacking } else { format!(" (not on {lacking})") };
        Columns::new([22, 72], "  ")
            .wrapped_row("  ", &[feature.to_string(), format!("{}{except}", feature.effect())])
    };
    let section = |(kind, title)| {
        format!(
            "\n{title}\n{}",
            Feature::ALL.iter().filter(|it| it.kind() == kind).map(row).join("")
        )
    };
    format!("Targets: {}\n{}", Target::ALL.iter().join(", "), KINDS.map(section).concat())
}

fn columns() -> Columns {
    Columns::new([16, 10, 8, 6, 6, 6, 30], "  ").right_aligned(1..6)
}

pub(super) fn header() -> String {
    columns().row(" ", &["target", "seed", "features", "rounds", "writes", "time", "result"])
}

pub(super) fn row(run: &Run) -> String {
    let Report { plan, rounds, writes, seconds, stop, .. } = &run.report;
    let result = match stop {
        None => "passed".to_owned(),
        Some(Stop::Violated(it)) => format!("VIOLATED {}", it.property),
        Some(_) => "INCOMPLETE".to_owned(),
    };
    let (target, seed, features) =
        (plan.target.to_string(), plan.seed.to_string(), plan.features.len().to_string());
    columns().row(
        " ",
        &[
            target,
            seed,
            features,
            rounds.to_string(),
            count(*writes),
            format!("{seconds} s"),
            result,
        ],
    )
}

fn planned(runs: &[Run]) -> Features {
    runs.iter().flat_map(|it| &it.report.plan.features).copied().collect()
}

/// Returns the features that were switched on, and had no effect in any run.
pub(super) fn idle_features(runs: &[Run]) -> Features {
    let is_idle =
        |feature: &Feature| runs.iter().all(|it| !it.report.effects.contains_key(feature));
    planned(runs).into_iter().filter(is_idle).collect()
}

pub(super) fn verdict(runs: &[Run]) -> Exit {
    if runs.iter().any(|it| it.violation().is_some()) {
        Exit::Violated
    } else if runs.iter().any(|it| it.report.stop.is_some()) {
        Exit::Incomplete
    } else if idle_features(runs).is_empty() {
        Exit::Fine
    } else {
        Exit::Vacuous
    }
}

/// Returns the failures, or else the effects of each feature on each target.
pub(super) fn summary(runs: &[Run]) -> String {
    if runs.iter().any(|it| it.report.stop.is_some()) {
        return runs.iter().filter_map(failure).join("");
    }
    let targets = runs.iter().map(|it| it.report.plan.target).sorted().dedup().collect_vec();
    let cell = |feature, target| {
        let reports = runs.iter().map(|it| &it.report).filter(|it| it.plan.target == target);
        let counts = reports
            .filter(|it| it.plan.features.contains(&feature))
            .map(|it| it.effects.get(&feature).unwrap_or(&0));
        counts.sum1().map_or_else(|| "-".to_owned(), count)
    };
    let row = |feature: Feature| {
        [feature.to_string()].into_iter().chain(targets.iter().map(move |it| cell(feature, *it)))
    };
    let header = ["effects".to_owned()]
        .into_iter()
        .chain(targets.iter().map(ToString::to_string))
        .collect_vec();
    format!("\n{}", raft_support::columns::table(&header, planned(runs).into_iter().map(row), 1..))
}

fn failure(run: &Run) -> Option<String> {
    let Report { plan: Plan { seed, target, features }, stop, last_round, .. } = &run.report;
    let (title, details) = match stop.as_ref()? {
        Stop::Violated(it) => (format!("{} is violated", it.property), &it.details),
        Stop::Incomplete(reason) => ("The test could not go on".to_owned(), reason),
        Stop::Cancelled => return None,
    };
    let row = |name, text: &str| Columns::new([10, 86], "  ").wrapped_row(" ", &[name, text]);
    Some(format!(
        "\n{title} on {target}, with seed {seed}:\n{}{} files       {}\n rerun:      raftgate chaos --target {target} --seed {seed} --only {}\n",
        row("seen", details),
        row("last round", &last_round.iter().join(", ")),
        run.files.as_ref()?.display(),
        features.iter().join(","),
    ))
}

/// Returns the last lines. `smallest` is the result of shrinking.
pub(super) fn conclusion(runs: &[Run], smallest: Option<&Run>) -> String {
    let line = match (verdict(runs), runs.iter().find_map(Run::violation), smallest) {
        (_, Some(violation), Some(run)) => {
            let features = &run.report.plan.features;
            let needs =
                if features.is_empty() { "writes".to_owned() } else { features.iter().join(", ") };
            format!("VIOLATED: {}. It needs no more than {needs}.", violation.property)
        }
        (_, Some(violation), None) => {
            format!("VIOLATED: {}. No run with fewer features has shown it.", violation.property)
        }
        (Exit::Incomplete, ..) => {
            "INCOMPLETE: some runs were interrupted or could not go on.".to_owned()
        }
        (Exit::Vacuous, ..) => {
            format!("VACUOUS: no effect of {}.", idle_features(runs).iter().join(", "))
        }
        _ => format!(
            "PASSED: no violation, and every feature had an effect (runs: {}, features: {}, writes: {}).",
            runs.len(),
            planned(runs).len(),
            count(runs.iter().map(|it| it.report.writes).sum()),
        ),
    };
    format!("{}\n{line}\n", smallest.and_then(failure).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(effects: &[Feature], stop: Option<Stop>) -> Run {
        let plan = Plan::new(1, Target::Raftd, &[Feature::Kill, Feature::Pause].into());
        let (effects, last_round) = (effects.iter().map(|it| (*it, 1)).collect(), Features::new());
        Run {
            report: Report { plan, rounds: 1, writes: 1, effects, seconds: 1, stop, last_round },
            files: None,
        }
    }

    #[test]
    fn a_feature_without_an_effect_in_any_run_is_vacuous() {
        let runs = [run(&[Feature::Kill], None), run(&[Feature::Pause], None)];
        assert_eq!([verdict(&runs[..1]), verdict(&runs)], [Exit::Vacuous, Exit::Fine]);
        assert_eq!(conclusion(&runs[..1], None), "\nVACUOUS: no effect of pause.\n");
    }

    #[test]
    fn an_interrupted_run_does_not_pass() {
        let interrupted = run(&[Feature::Kill, Feature::Pause], Some(Stop::Cancelled));
        assert_eq!(verdict(&[interrupted]), Exit::Incomplete);
    }
}
