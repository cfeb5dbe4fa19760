//! The settings of a variant of Raft. `docs/trying-a-variant.md` adds one.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

/// The settings of a variant of Raft, which are the same on all servers. Raft itself has none.
///
/// A field declared here is a key of the table `[variant]` in a configuration of the model checker. Traces, reports and the
/// production node carry it without knowing it. Its default should keep Raft's behaviour.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Variant {}

impl Variant {
    /// Returns whether no setting is declared. Only then can a format without field names omit the value.
    pub const fn has_no_settings(&self) -> bool {
        size_of::<Variant>() == 0
    }
}

/// The settings never differ between the states of a search. Leaving them out keeps the hashes of the baseline valid, so
/// the baseline shows whether a new setting changes anything while it has its default.
impl Hash for Variant {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
