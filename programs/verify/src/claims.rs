//! The summary of which claims about raft-core are proved, tested or trusted. The introductory commands, such as `cargo
//! verify`, print it before their verdict.

use raft_core::Variant;
use raft_support::text_width::wrap;

use crate::proof_record::Check;

const PROVED: &str = "Proved at any size: raft-core's algorithm satisfies the five safety properties of \
    the Raft paper's Figure 3, reads are linearizable, and acknowledged writes survive crashes. The proof is \
    about a Lean model; `raftcheck prove` checks it.";

const ONLY_DEFAULT: &str = "The proof covers only the default settings of raft-core's variant. With any other setting, a \
    result holds only within the bounds of the configurations that you check.";

const TESTED: &str = "Tested, not proved: that the Rust code matches that model (`raftgate compare`); and that \
    storage and networking meet the proof's assumptions (specs/host.md).";

const TRUSTED: &str = "Trusted: that messages are not forged and fsync is durable; Lean, the compilers \
    and this checker.";

/// Formats the summary. `missing` lists the checks (the Lean proof, and differential testing against its model) that
/// have not passed for the current sources; if there are any, the summary says that the proof does not cover this code.
pub fn claims(missing: &[Check]) -> String {
    let not_covered = match missing.first() {
        None if Variant::default().has_no_settings() => {
            return [PROVED, TESTED, TRUSTED].map(paragraph).concat();
        }
        None => return [PROVED, ONLY_DEFAULT, TESTED, TRUSTED].map(paragraph).concat(),
        Some(Check::Compared) => "this raft-core is not on record as matching its Lean model",
        Some(Check::Proved) => "this Lean model is not on record as proved",
    };
    let commands: Vec<_> = missing.iter().map(|it| format!("`{}`", it.command())).collect();
    let not_covered = format!(
        "Not covered by the proof: {not_covered}, so the results above hold only within their bounds. To \
         change that, run {} (CONTRIBUTING.md#change-raft-core).",
        commands.join(" and ")
    );
    paragraph(&not_covered) + &paragraph(TRUSTED)
}

pub fn paragraph(text: &str) -> String {
    format!("\n{}\n", wrap(text, ""))
}
