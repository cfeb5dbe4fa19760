//! The stages of the Raft lab, and which of them a solution implements.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize};

/// A part of the lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Lab 3A, which was 2A until 2023.
    Elections,
    /// 3B.
    Replication,
    /// 3C.
    Crashes,
    /// 3D.
    Snapshots,
}

impl Stage {
    /// All stages, in the order of the lab.
    pub const ALL: [Stage; 4] =
        [Stage::Elections, Stage::Replication, Stage::Crashes, Stage::Snapshots];

    fn letter_and_name(self) -> [&'static str; 2] {
        match self {
            Stage::Elections => ["A", "elections"],
            Stage::Replication => ["B", "replication"],
            Stage::Crashes => ["C", "crashes"],
            Stage::Snapshots => ["D", "snapshots"],
        }
    }

    /// Returns the observation that shows that the stage is not implemented.
    fn missing(self) -> &'static str {
        match self {
            Stage::Elections => "a server sends no RPC within five seconds",
            Stage::Replication => "no leader accepts a command from Start",
            Stage::Crashes => "nothing is saved to the persister",
            Stage::Snapshots => "Snapshot is missing, or does nothing",
        }
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(&format!("3{}", self.letter_and_name().join(" ")))
    }
}

impl FromStr for Stage {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Stage, Self::Err> {
        let text = text.strip_prefix(['2', '3']).unwrap_or(text);
        let is_meant =
            |it: &Stage| it.letter_and_name().iter().any(|it| it.eq_ignore_ascii_case(text));
        Stage::ALL.into_iter().find(is_meant).ok_or("the stages are 3A, 3B, 3C and 3D")
    }
}

/// The features that a run may use in addition to elections.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Features {
    pub(crate) commands: bool,
    pub(crate) crashes: bool,
    pub(crate) snapshots: bool,
    /// The service may stop reading `applyCh` for a while.
    pub(crate) pauses: bool,
}

/// The facts about a solution that the probe, a run without faults, has found; see `probe.go`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Profile {
    elections: bool,
    #[serde(flatten)]
    pub(crate) features: Features,
    pub(crate) polls_votes: bool,
    pub(crate) unasked: bool,
    pub(crate) shows_log: bool,
    pub(crate) shows_snapshot: bool,
    /// The fields that keep increasing in an idle cluster.
    #[serde(skip_serializing, default)]
    pub(crate) counters: Vec<String>,
    /// The index that `Start` returns for the first command of a cluster; 0 if it accepts none.
    #[serde(skip_serializing, default)]
    pub(crate) first_index: i64,
    /// Where the solution starts a goroutine that all servers share, or empty if it starts none.
    #[serde(skip_serializing)]
    shared: String,
    /// Why the solution's snapshots do not follow the lab's interface, or empty if they do.
    #[serde(skip_serializing)]
    other_snapshots: String,
    #[serde(skip_serializing)]
    pub(crate) obstacle: Option<Unfit>,
    /// The remaining fields, which are only passed back to the Go harness.
    #[serde(flatten)]
    rest: serde_json::Map<String, serde_json::Value>,
}

/// The reason why a stage, and those after it, cannot be checked.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Unfit {
    #[serde(deserialize_with = "by_letter")]
    pub(crate) stage: Stage,
    pub(crate) text: String,
}

fn by_letter<'d, D: Deserializer<'d>>(from: D) -> Result<Stage, D::Error> {
    String::deserialize(from)?.parse().map_err(serde::de::Error::custom)
}

impl Profile {
    pub(crate) fn has(&self, stage: Stage) -> bool {
        match stage {
            Stage::Elections => self.elections,
            Stage::Replication => self.features.commands,
            Stage::Crashes => self.features.crashes,
            Stage::Snapshots => self.features.snapshots,
        }
    }

    /// Returns the observation that shows that a stage is not implemented.
    pub(crate) fn missing(&self, stage: Stage) -> &str {
        match stage {
            Stage::Snapshots if !self.other_snapshots.is_empty() => &self.other_snapshots,
            Stage::Crashes if self.features.crashes => {
                "no command is accepted, so only terms and votes were checked across crashes"
            }
            _ => stage.missing(),
        }
    }

    /// If the servers share a goroutine, returns a hint that a lack of progress may be caused by the harness's virtual
    /// time.
    pub(crate) fn shared_goroutine(&self) -> Option<String> {
        (!self.shared.is_empty()).then(|| {
        format!(
            "Possible cause: all servers share the goroutine started at {}, which runs outside their virtual time. \
             Start one goroutine in each Make, or remove it for the check.",
            self.shared
        )
    })
    }

    /// Returns the implemented features of the stages up to and including `last`.
    pub(crate) fn up_to(&self, last: Stage) -> Features {
        let has = |stage| stage <= last && self.has(stage);
        Features {
            commands: has(Stage::Replication),
            crashes: has(Stage::Crashes),
            snapshots: has(Stage::Snapshots),
            pauses: has(Stage::Replication) && self.features.pauses,
        }
    }
}
