//! The keys that only a running server needs.

use std::time::Duration;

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
}

impl Default for ServingConfig {
    fn default() -> ServingConfig {
        ServingConfig {
            keep_alive: Duration::from_secs(75),
            reserve_mib: 16,
            strict_durability: false,
        }
    }
}

impl ServingConfig {
    /// Takes its keys out of a file.
    pub(super) fn take(file: &mut Spanned<DeTable<'_>>) -> Result<ServingConfig, Error> {
        let serving = ServingConfig::deserialize(Deserializer::from(file.clone()))?;
        for key in ["keep_alive", "reserve_mib", "strict_durability"] {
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
        Ok(())
    }
}
