//! The keys that only a running server needs.

use std::time::Duration;

use raft_node::Bounds;
use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::{DeTable, Deserializer, Error};

use super::error::KeyError;

/// Keys at the top of the file. They are not fields of [`Config`](super::Config), because programs that name all of
/// its fields have to go on compiling.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ServingConfig {
    /// How long a connection of a client stays open without a request.
    #[serde(with = "humantime_serde")]
    pub keep_alive: Duration,
    /// How many MiB of the disk stay free, besides the room for the next snapshot.
    pub reserve_mib: u64,
    /// Whether each write of the log waits for a second fsync, so that a start detects damage to any of them.
    pub strict_durability: bool,
    /// The memory budget in MiB, for the log, all queues and the cache.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
}

impl Default for ServingConfig {
    fn default() -> ServingConfig {
        ServingConfig {
            keep_alive: Duration::from_secs(75),
            reserve_mib: 16,
            strict_durability: false,
            memory_mib: None,
        }
    }
}

impl ServingConfig {
    /// Takes its keys out of a file.
    pub(super) fn take(file: &mut Spanned<DeTable<'_>>) -> Result<ServingConfig, Error> {
        let serving = ServingConfig::deserialize(Deserializer::from(file.clone()))?;
        for key in ["keep_alive", "reserve_mib", "strict_durability", "memory_mib"] {
            file.get_mut().remove(key);
        }
        Ok(serving)
    }

    pub(super) fn check(&self) -> Result<(), KeyError> {
        if !(Duration::from_secs(1)..=Duration::from_hours(24)).contains(&self.keep_alive) {
            return KeyError::refuse("keep_alive", "must be from 1 second to 24 hours");
        }
        if !(1..=1 << 30).contains(&self.reserve_mib) {
            return KeyError::refuse("reserve_mib", format!("must be from 1 to {}", 1 << 30));
        }
        let least = Bounds::LEAST_MEMORY_BUDGET >> 20;
        if self.memory_mib.is_some_and(|mib| !(least..=1 << 30).contains(&mib)) {
            return KeyError::refuse("memory_mib", format!("must be from {least} to {}", 1 << 30));
        }
        Ok(())
    }

    /// Returns how many bytes a cache of `cache_mib` may take: at most an eighth of the memory budget.
    pub(crate) fn cache_bytes(&self, cache_mib: usize) -> usize {
        let share = self.memory_mib.and_then(|mib| usize::try_from(mib / 8).ok());
        share.unwrap_or(cache_mib).min(cache_mib) << 20
    }

    /// Returns `bounds` within the rest of the memory budget.
    pub(crate) fn limit(&self, mut bounds: Bounds) -> Bounds {
        if let Some(mib) = self.memory_mib {
            bounds.set_memory_budget((mib << 20) / 8 * 7);
        }
        bounds
    }
}
