//! The seed of a check's random runs, which every failure of that check names.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::panic::{self, AssertUnwindSafe};

use proptest::test_runner::{Config, RngSeed};

#[derive(Clone, Copy)]
pub(crate) struct Seed(pub(crate) u64);

impl Seed {
    /// Returns the seed of proptest's configuration. If it has none, draws one and stores it there.
    pub(crate) fn fix(config: &mut Config) -> Seed {
        let seed = match config.rng_seed {
            RngSeed::Fixed(seed) => seed,
            RngSeed::Random => RandomState::new().hash_one(()) >> 32,
        };
        config.rng_seed = RngSeed::Fixed(seed);
        Seed(seed)
    }

    /// Returns the seed of a round of runs. That of the first is this one.
    pub(crate) fn of_round(self, round: u64) -> RngSeed {
        RngSeed::Fixed(self.0.wrapping_add(round << 32))
    }

    /// Does work that depends on this seed. Adds the seed to its report, or prints the seed if it panics.
    pub(crate) fn named_on_failure<T>(
        self,
        work: impl FnOnce() -> Result<T, String>,
    ) -> Result<T, String> {
        let advice = format!("To repeat this test, set {self}.");
        match panic::catch_unwind(AssertUnwindSafe(work)) {
            Ok(result) => result.map_err(|report| format!("{report}\n{advice}")),
            Err(panic) => {
                eprintln!("{advice}");
                panic::resume_unwind(panic)
            }
        }
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "PROPTEST_RNG_SEED={}", self.0)
    }
}
