//! Counts the tests that were skipped for a configuration, so that a report can state its coverage exactly.

/// Counts of the tests that were skipped or run in a reduced form.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct LeftOut {
    /// Transitions that are not in the sample.
    pub not_sampled: u64,
    /// Pairs of steps that were skipped because the second step does not change the server.
    pub idle_pairs: u64,
    /// Batches that were tried, but without crashes inside.
    pub batches_without_crashes: u64,
    /// Pairs that the model cannot take as a batch. They were tried one after the other.
    pub impossible_batches: u64,
    /// Tests that diverged after a path that no cluster can produce, and were repeated after another path.
    pub impossible_paths: u64,
    /// Pairs and batches that diverged after a path that no cluster can produce, and were skipped because no other path
    /// was found.
    pub impossible_sequences: u64,
}

impl std::ops::Add for LeftOut {
    type Output = LeftOut;

    fn add(self, other: LeftOut) -> LeftOut {
        LeftOut {
            not_sampled: self.not_sampled + other.not_sampled,
            idle_pairs: self.idle_pairs + other.idle_pairs,
            batches_without_crashes: self.batches_without_crashes + other.batches_without_crashes,
            impossible_batches: self.impossible_batches + other.impossible_batches,
            impossible_paths: self.impossible_paths + other.impossible_paths,
            impossible_sequences: self.impossible_sequences + other.impossible_sequences,
        }
    }
}
