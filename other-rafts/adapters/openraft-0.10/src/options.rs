//! The flags of the driver, and the configuration that they give to openraft.

use openraft::{Config, ConfigError, SnapshotPolicy};

const USAGE: &str = "\
--pre-vote           an election begins with a pre-vote
--no-leader-restore  a leader that restarts does not campaign at once (`enable_leader_restore` is off)
--single-changes     a change of at most one voter uses `append_membership`
--blocking-append    `append` returns only when its entries are durable
--durable-state      the state machine is stored at each `apply`, and the commit index is not
--forget-vote        a mistake of the host: a vote for a candidate is not stored";

/// The choices of the host. [`USAGE`] explains them.
#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Options {
    pub(crate) pre_vote: bool,
    pub(crate) no_leader_restore: bool,
    pub(crate) single_changes: bool,
    pub(crate) blocking_append: bool,
    pub(crate) durable_state: bool,
    pub(crate) forget_vote: bool,
}

impl Options {
    pub(crate) fn parse(flags: &[String]) -> Result<Options, String> {
        let mut options = Options::default();
        for flag in flags {
            match flag.as_str() {
                "--pre-vote" => options.pre_vote = true,
                "--no-leader-restore" => options.no_leader_restore = true,
                "--single-changes" => options.single_changes = true,
                "--blocking-append" => options.blocking_append = true,
                "--durable-state" => options.durable_state = true,
                "--forget-vote" => options.forget_vote = true,
                _ => return Err(format!("The driver has no flag `{flag}`. It has:\n{USAGE}")),
            }
        }
        Ok(options)
    }

    /// Returns a valid configuration with openraft's own timeouts, in which only inputs start something.
    pub(crate) fn config(self) -> Result<Config, ConfigError> {
        Config {
            enable_tick: false,
            enable_elect: false,
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: 0,
            enable_pre_vote: Some(self.pre_vote),
            enable_leader_restore: self.no_leader_restore.then_some(false),
            ..Config::default()
        }
        .validate()
    }
}
