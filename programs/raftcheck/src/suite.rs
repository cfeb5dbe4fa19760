//! The result of a command as a list of cases: what `--junit` writes, and what `raftcheck merge` joins.

use std::collections::BTreeMap;

use raft_support::shard::Shard;
use raft_view::exit_code::Exit;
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
    pub(crate) cases: Vec<Case>,
}

/// A finding, a slice, a configuration or a solution. Cases of several shards with one name are one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Case {
    pub(crate) name: String,
    #[serde(rename = "exit_code", with = "as_code")]
    pub(crate) exit: Exit,
    /// Of two cases with one name and one exit code, that with the lower rank tells more.
    pub(crate) rank: u8,
    /// Its result, in a line.
    pub(crate) message: String,
    /// The report of a case that does not pass.
    pub(crate) details: String,
    /// Whether it applies, but was not checked in full.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_skipped: bool,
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
    /// Returns the worst end of its cases.
    pub(crate) fn exit(&self) -> Exit {
        self.cases.iter().map(|case| case.exit).min().unwrap_or(Exit::Fine)
    }

    /// Returns the JSON of a command. That of a shard also has this suite.
    pub(crate) fn beside(&self, json: impl Serialize, shard: Option<Shard>) -> impl Serialize {
        #[derive(Serialize)]
        struct Both<T> {
            #[serde(flatten)]
            json: T,
            #[serde(skip_serializing_if = "Option::is_none")]
            shard: Option<Part>,
        }
        Both { json, shard: shard.map(|it| Part { part: it.to_string(), suite: self.clone() }) }
    }
}

impl Case {
    pub(crate) fn new(name: &str, exit: Exit, message: &str, details: String) -> Case {
        Case {
            name: name.to_owned(),
            exit,
            rank: 0,
            message: message.to_owned(),
            details,
            is_skipped: false,
        }
    }

    pub(crate) fn skipped(name: &str, reason: &str) -> Case {
        Case { is_skipped: true, ..Case::new(name, Exit::Fine, reason, String::new()) }
    }
}

/// Returns a number for a text, which is the same in every build.
pub(crate) fn digest(text: &str) -> u64 {
    Sha256::digest(text).iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}

mod as_code {
    use raft_view::exit_code::Exit;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(exit: &Exit, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u8(exit.code())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Exit, D::Error> {
        use Exit::{
            Changed, Diverged, Fine, Incomplete, Internal, Unproven, Usage, Vacuous, Violated,
        };
        let all =
            [Internal, Usage, Violated, Diverged, Unproven, Incomplete, Vacuous, Changed, Fine];
        let code = u8::deserialize(from)?;
        let exit = all.into_iter().find(|exit| exit.code() == code);
        exit.ok_or_else(|| D::Error::custom(format!("unknown exit code {code}")))
    }
}
