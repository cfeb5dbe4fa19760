//! The result of a command as a list of cases: what `--junit` writes, and what `raftcheck merge` joins.

use std::collections::BTreeMap;

use raft_support::shard::Shard;
use raft_view::checklist::{Case, Checklist};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// The result of a command, or of a shard of it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Suite {
    /// The command, such as `hunt`.
    pub(crate) command: String,
    /// What the shards of one piece of work have in common.
    pub(crate) work: String,
    /// The verdict, if all cases of all shards pass.
    pub(crate) claim: String,
    /// Amounts that add up over the shards, by their unit.
    pub(crate) counts: BTreeMap<String, u64>,
    pub(crate) seconds: f64,
    #[serde(rename = "cases")]
    pub(crate) checklist: Checklist,
}

/// The field `shard` in the JSON of a shard.
#[derive(Serialize, Deserialize)]
pub(crate) struct Part {
    /// The shard, as in `1/4`.
    pub(crate) part: String,
    #[serde(flatten)]
    pub(crate) suite: Suite,
}

impl Suite {
    /// Returns the JSON of a command, with what it has skipped. That of a shard also has this suite.
    pub(crate) fn beside(&self, json: impl Serialize, shard: Option<Shard>) -> impl Serialize {
        #[derive(Serialize)]
        struct Both<'a, T> {
            #[serde(flatten)]
            json: T,
            skipped: Vec<&'a Case>,
            #[serde(skip_serializing_if = "Option::is_none")]
            shard: Option<Part>,
        }
        let shard = shard.map(|it| Part { part: it.to_string(), suite: self.clone() });
        Both { json, skipped: self.checklist.skipped(), shard }
    }
}

/// Returns a number for a text, which is the same in every build.
pub(crate) fn digest(text: &str) -> u64 {
    Sha256::digest(text).iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
