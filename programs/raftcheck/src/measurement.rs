//! The measurement of one exploration by one engine.

use std::str::FromStr;

use raft_checker::config::Strategy;
use raft_cli::quantity::count;
use raft_verify_clusters::watch::Sample;
use raft_view::verdict::Verdict;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A strategy that the benchmark measures, with its name in the JSON and its title in tables.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Engine {
    pub(crate) strategy: Strategy,
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
}

pub(crate) const ENGINES: [Engine; 5] = [
    Engine { strategy: Strategy::Exact, name: "any", title: "any network" },
    Engine { strategy: Strategy::Layered, name: "layered", title: "any network, layered" },
    Engine { strategy: Strategy::Level, name: "level", title: "bounded, level order" },
    Engine { strategy: Strategy::Dfs, name: "dfs", title: "bounded, stateright DFS" },
    Engine { strategy: Strategy::Bfs, name: "bfs", title: "bounded, stateright BFS" },
];

impl FromStr for Engine {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Engine, &'static str> {
        ENGINES.into_iter().find(|it| it.name == name).ok_or("there is no such engine")
    }
}

impl Serialize for Engine {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for Engine {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Engine, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// What one engine did on one configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Measurement {
    pub(crate) config: String,
    pub(crate) engine: Engine,
    pub(crate) threads: usize,
    pub(crate) verdict: Verdict,
    /// The number of kept states.
    pub(crate) states: u64,
    /// The number of steps from them.
    pub(crate) steps: u64,
    pub(crate) seconds: f64,
    /// The peak memory of the process.
    pub(crate) peak_bytes: u64,
    pub(crate) samples: Vec<Sample>,
}

impl Measurement {
    /// Returns its numbers as text: states, steps, time, millions of steps and thousands of states per
    /// second, bytes per state.
    #[expect(clippy::cast_precision_loss, reason = "rates need two digits")]
    pub(crate) fn numbers(&self) -> [String; 6] {
        let Measurement { states, steps, seconds, peak_bytes, .. } = *self;
        let per_second = |number: u64| number as f64 / seconds.max(1e-9);
        [
            count(states),
            count(steps),
            format!("{seconds:.1} s"),
            format!("{:.2}", per_second(steps) / 1e6),
            format!("{:.0}", per_second(states) / 1e3),
            count(peak_bytes / states.max(1)),
        ]
    }
}
