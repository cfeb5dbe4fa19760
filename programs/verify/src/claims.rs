//! Says whether the Lean proof covers raft-core as it is.

use raft_core::Variant;
use raft_support::text_width::wrap;
use raft_view::ending::row;

use crate::proof_record::Check;

/// Formats the row about the proof. `missing` lists the checks (the Lean proof, and differential testing against its model) that
/// have not passed for the current sources.
pub fn proof_row(missing: &[Check]) -> String {
    let gap = match missing.first() {
        None => {
            let settings = if Variant::default().has_no_settings() {
                ""
            } else {
                ", with the variant's default settings"
            };
            let note = format!(
                "Figure 3 is proved at any size for a Lean model, and this code has been tested to match it{settings}"
            );
            return row("Proof", "applies", &note);
        }
        Some(Check::Compared) => "this code is not on record as matching its Lean model",
        Some(Check::Proved) => "this Lean model is not on record as proved",
    };
    let commands =
        missing.iter().map(|it| format!("`{}`", it.command())).collect::<Vec<_>>().join(" and ");
    row("Proof", "outdated", &format!("{gap}: run {commands}"))
}

pub fn paragraph(text: &str) -> String {
    format!("\n{}\n", wrap(text, ""))
}
