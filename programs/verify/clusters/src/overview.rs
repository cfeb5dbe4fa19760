//! Formats the short report of a successful check: one sentence that describes the cluster, and a table of the five
//! safety properties of the Raft paper's Figure 3.

use raft_checker::check::Report;
use raft_checker::config::BoundedConfig;
use raft_checker::config::claim::claim;
use raft_cli::quantity::count;
use raft_support::columns::table;
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_view::properties::{Property, PropertySet};
use raft_view::verdict::{Network, Summary};

use crate::queries;

/// The properties of Figure 3, each with its name in the paper and a description of its witness: the situation that the
/// search must reach for the property to be tested non-vacuously.
pub(crate) const FIGURE_3: [(Property, &str, &str); 5] = [
    (Property::ElectionSafety, "Election Safety", "two servers lead at once, in different terms"),
    (
        Property::LeaderAppendOnly,
        "Leader Append-Only",
        "a leader appends a command after an older entry",
    ),
    (Property::LogMatching, "Log Matching", "a follower removes conflicting entries"),
    (
        Property::LeaderCompleteness,
        "Leader Completeness",
        "a leader is elected after an entry was committed",
    ),
    (
        Property::StateMachineSafety,
        "State Machine Safety",
        "every server applies a client's command",
    ),
];

/// Describes a cluster, its bounds, and the size and duration of its search. Assumes that the search was exhaustive and
/// exact, and used the default engine for its network.
pub fn cluster(config: &BoundedConfig, report: &Summary) -> String {
    let servers = counted(config.settings.servers, "server");
    let start = if config.script.is_empty() { "" } else { " that starts from a scripted state" };
    let engine = if report.network == Network::Bounded { "stateright" } else { "Our engine" };
    let sentence =
        format!("{} is a cluster of {servers}{start}, with {}.", config.name, claim(config));
    format!(
        "{}\n{engine} explored all {} states in {:.1} s.\n",
        wrap(&sentence, ""),
        count(report.distinct_states),
        report.seconds
    )
}

/// Returns the sentences that say what the verdict on a user's configuration is about. The first has its bounds.
pub fn scope(config: &BoundedConfig, report: &Report) -> Vec<String> {
    let config = BoundedConfig { network: report.summary.network, ..config.clone() };
    let (servers, variant) =
        (counted(config.settings.servers, "server"), config.settings.describe_variant());
    let mut all = vec![format!("{}: {servers}, {}.", config.name, claim(&config))];
    all.extend((!variant.is_empty()).then(|| format!("The variant has {variant}.")));
    all.extend(report.lost_reductions.iter().chain(&report.asymmetry).cloned());
    all.extend(queries::idle_actions(report));
    all
}

/// Formats a table with a row for each property of Figure 3, and a line with the number of other properties tested.
/// Every tested property is shown as HOLDS, so call this only if there was no violation.
pub(crate) fn properties(tested: PropertySet) -> String {
    let rows = FIGURE_3.map(|(property, name, witness)| {
        if tested.contains(property) {
            [name.to_owned(), "HOLDS".to_owned(), witness.to_owned()]
        } else {
            [name.to_owned(), "not tested".to_owned(), format!("not seen: {witness}")]
        }
    });
    let header = ["property (Figure 3)", "verdict", "witness (a situation that tests it)"];
    let others = PropertySet::all().without(FIGURE_3.into_iter().map(|it| it.0).collect());
    let (all, untested) = (others.iter().count(), others.without(tested).iter().count());
    format!(
        "{}\nOther properties: {} tested and holding, {untested} not tested here. Add --verbose to list them.\n",
        table(&header, rows, ..0),
        all - untested
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rows_are_the_properties_that_cite_figure_3_under_their_names() {
        let of_paper = Property::ALL.into_iter().filter(|it| it.sentence().contains("Figure 3"));
        let expected: Vec<_> = of_paper.map(|it| (it, it.name().to_owned())).collect();
        let rows = FIGURE_3.map(|(it, name, _)| (it, name.to_lowercase().replace(' ', "-")));
        assert_eq!(rows.as_slice(), expected);
    }

    #[test]
    fn a_property_whose_witness_was_not_seen_is_not_said_to_hold() {
        let text = properties([Property::LogMatching, Property::VoteOnce].into_iter().collect());
        let holding: Vec<_> = text.lines().filter(|it| it.contains("HOLDS")).collect();
        assert!(holding.len() == 1 && holding[0].contains("Log Matching"), "{text}");
        assert!(text.contains(" 1 tested and holding, 21 not tested"), "{text}");
    }
}
