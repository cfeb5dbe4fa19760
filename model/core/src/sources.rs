//! The text of this crate, as it was compiled. By it the model checker knows exactly which raft-core it runs.

macro_rules! files {
    ($($name:literal,)*) => {
        &[$(($name, include_str!($name))),*]
    };
}

/// Returns the name and the text of each file, sorted by name. A program that does not call this has no copy of them.
pub fn sources() -> &'static [(&'static str, &'static str)] {
    files![
        "append_entries.rs",
        "broadcast.rs",
        "check_quorum.rs",
        "commit.rs",
        "effect.rs",
        "election.rs",
        "guess.rs",
        "leadership_transfer.rs",
        "lib.rs",
        "log.rs",
        "membership.rs",
        "message.rs",
        "message_validation.rs",
        "node.rs",
        "persistent_state.rs",
        "pre_vote.rs",
        "quorum.rs",
        "read_index.rs",
        "replication.rs",
        "rules.rs",
        "slot.rs",
        "snapshot.rs",
        "sources.rs",
        "step.rs",
        "types.rs",
        "variant.rs",
        "variant_additions.rs",
        "variant_handlers.rs",
    ]
}
