//! How much a run of the benchmark measures.

use serde::{Deserialize, Serialize};

/// How much is measured. All shards of a run agree in it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, clap::Args)]
pub(crate) struct Settings {
    /// The number of hunts for each bug of the first table.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seeds: u64,
    /// The number of trials of plain steps for each bug. Each miss takes a minute.
    #[arg(long, default_value_t = 1)]
    pub(crate) plain_seeds: u64,
    /// Leave out plain steps and searches, and keep the figures that the page has of them.
    #[arg(long, conflicts_with = "plain_seeds")]
    pub(crate) hunts_only: bool,
    /// The number of hunts for each switch of the second table.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) fix_seeds: u64,
    /// The least time of the hunt with the flags of such a switch and no bug.
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    pub(crate) without_bug: u64,
}
