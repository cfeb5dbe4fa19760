//! The lines in which every check ends: a row for each result, the verdict, and labelled details below it.
//!
//! ```text
//!  Election Safety       HOLDS      even when two servers lead at once, in different terms
//!
//! HOLDS: ..
//!   Bounds: ..
//!   Next: ..
//! ```

use raft_support::text_width::wrap;

use crate::properties::Property;

/// The properties of the paper's Figure 3, each with its name there, its witness, and the absence of that witness.
const FIGURE_3: [(Property, &str, &str, &str); 5] = [
    (
        Property::ElectionSafety,
        "Election Safety",
        "two servers lead at once, in different terms",
        "no two servers lead at once",
    ),
    (
        Property::LeaderAppendOnly,
        "Leader Append-Only",
        "a leader appends a command after an older entry",
        "no leader appends a command to older entries",
    ),
    (
        Property::LogMatching,
        "Log Matching",
        "a follower removes conflicting entries",
        "no follower removes conflicting entries",
    ),
    (
        Property::LeaderCompleteness,
        "Leader Completeness",
        "a leader is elected after an entry was committed",
        "no leader is elected after a commit",
    ),
    (
        Property::StateMachineSafety,
        "State Machine Safety",
        "every server applies an entry",
        "not every server applies an entry",
    ),
];

/// The width of a row's name and verdict, with their margins.
const NOTE_COLUMN: usize = 34;

/// What a check without a violation has shown of a property. The strongest comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// It holds, and its witness was reached.
    AtRisk,
    /// It holds, but no run reached the situation in which it could fail.
    NeverAtRisk,
    /// It was left out, or the search cannot check it.
    NotChecked,
    /// It is about a feature that the cluster lacks.
    DoesNotApply,
}

/// Returns the properties of Figure 3.
pub fn figure_3() -> [Property; 5] {
    FIGURE_3.map(|it| it.0)
}

/// Returns the name of a property in the paper, or else its name in reports.
pub fn title(property: Property) -> &'static str {
    FIGURE_3.iter().find(|it| it.0 == property).map_or(property.name(), |it| it.1)
}

/// Formats a row for each property of Figure 3.
pub fn figure_3_rows(standing: impl Fn(Property) -> Standing) -> String {
    let of = |(property, name, witness, absence)| match standing(property) {
        Standing::AtRisk => row(name, "HOLDS", &format!("even when {witness}")),
        Standing::NeverAtRisk => row(name, "HOLDS", &format!("but never at risk: {absence}")),
        Standing::NotChecked | Standing::DoesNotApply => row(name, "unchecked", ""),
    };
    FIGURE_3.map(of).concat()
}

/// Formats one result. The columns are fixed, so that each stage of a check can print its own rows.
pub fn row(name: &str, verdict: &str, note: &str) -> String {
    let note = wrap(note, &" ".repeat(NOTE_COLUMN));
    format!(" {name:21} {verdict:10} {}", note.trim_start()).trim_end().to_owned() + "\n"
}

/// Formats a line below the verdict, or nothing if the text is empty.
pub fn detail(label: &str, text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    format!("  {}\n", wrap(&format!("{label}: {text}"), "    ").trim_start())
}
