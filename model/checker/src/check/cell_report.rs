//! What the layered search contributed to a check.

use itertools::Itertools as _;
use raft_support::quantity::count;
use raft_view::properties::Property;
use serde::Serialize;

/// What the layered search contributed. The names of the fields are those of the JSON report's list `merged`.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct CellReport {
    /// The name of the configuration.
    pub config: String,
    /// The number of states after which the exact search was given up, or `None` if it did not come first.
    pub switched_after: Option<u64>,
    /// Whether the counts of the report are those of cells. If not, the exact search had to decide.
    pub counts_cells: bool,
    /// Always true.
    pub is_layered: bool,
    /// Always false.
    pub is_refined: bool,
    /// The properties that apply to these settings, but were checked only in part.
    pub unchecked: Vec<Property>,
    /// The last suspicion, if no later layered search and no random run settled it.
    pub suspicion: Option<String>,
}

impl CellReport {
    /// Explains in whole sentences which search gave the verdict, and what it left out.
    pub fn sentences(&self) -> Vec<String> {
        let switch = self.switched_after.map(|it| {
            format!(
                "After {} states of the exact search, the layered search took over. ",
                count(it)
            )
        });
        let how = if self.counts_cells {
            "The table counts the cells of the layered search: sets of states, one term after the other."
        } else {
            "The layered search could not decide, so the table counts the states of the exact search."
        };
        let unchecked = self.unchecked.iter().map(|it| it.name()).join(", ");
        let unchecked = (!unchecked.is_empty()).then(|| {
            format!("Not checked in every state: {unchecked}. They need whole states, which the strategy `exact` has.")
        });
        [format!("{}{how}", switch.unwrap_or_default())]
            .into_iter()
            .chain(unchecked)
            .chain(self.sentence_about_suspicion())
            .collect()
    }

    /// Names the suspicion that is still open, if there is one.
    pub fn sentence_about_suspicion(&self) -> Option<String> {
        let suspicion = self.suspicion.as_ref()?;
        Some(format!(
            "A suspicion of the layered search, which no random run confirms: {suspicion}."
        ))
    }
}
