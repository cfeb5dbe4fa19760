//! The measurement of one exploration by one engine.

use raft_cli::quantity::count;
use raft_verify_clusters::watch::Sample;
use raft_view::verdict::Verdict;
use serde::{Deserialize, Serialize};

use crate::args::EngineArg;

/// What one engine did on one configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Measurement {
    pub(crate) config: String,
    pub(crate) engine: EngineArg,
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
