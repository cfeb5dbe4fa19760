//! What the searches of cells contributed to a check.

use itertools::Itertools as _;
use raft_support::quantity::count;
use raft_view::properties::Property;
use serde::Serialize;

/// What the layered and the merged search contributed. The names of the fields are those of the JSON report's list `merged`.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct CellReport {
    /// The name of the configuration.
    pub config: String,
    /// The number of states after which the exact search was given up, or `None` if it did not come first.
    pub switched_after: Option<u64>,
    /// Whether the counts of the report are those of cells. If not, the exact search had to decide.
    pub counts_cells: bool,
    /// Whether the last search of cells was the layered one.
    pub is_layered: bool,
    /// Whether a suspicion made a finer key necessary.
    pub is_refined: bool,
    /// The properties that apply to these settings, but were checked only in part.
    pub unchecked: Vec<Property>,
    /// The last suspicion, if no later search of cells and no random run settled it.
    pub suspicion: Option<String>,
}

impl CellReport {
    /// Explains in whole sentences which search gave the verdict, and what it left out.
    pub fn sentences(&self) -> Vec<String> {
        let name = if self.is_layered { "layered" } else { "merged" };
        let switch = self.switched_after.map(|it| {
            format!("After {} states of the exact search, the {name} search took over. ", count(it))
        });
        let how = match (self.counts_cells, self.is_layered) {
            (false, _) => format!("The {name} search could not decide, so the table counts the states of the exact search."),
            (true, true) => "The table counts the cells of the layered search: sets of states, one term after the other.".to_owned(),
            (true, false) => "The table counts the cells of the merged search: sets of states that agree on the disks.".to_owned(),
        };
        let refined = if self.is_refined && self.counts_cells {
            " A suspicion made it split the cells further."
        } else {
            ""
        };
        let unchecked = self.unchecked.iter().map(|it| it.name()).join(", ");
        let unchecked = (!unchecked.is_empty()).then(|| {
            format!("Not checked in every state: {unchecked}. They need whole states, which --strategy exact has.")
        });
        let suspicion = self.suspicion.as_ref().map(|it| {
            format!("A suspicion of the {name} search, which no random run confirms: {it}.")
        });
        [format!("{}{how}{refined}", switch.unwrap_or_default())]
            .into_iter()
            .chain(unchecked)
            .chain(suspicion)
            .collect()
    }
}
