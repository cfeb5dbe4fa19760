//! The options for your own Raft: its driver, and the bounds of the search.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum;
use itertools::Itertools as _;
use raft_checker::config::ConfigError;
use raft_cli::file_kind::{Kind, mistaken};
use raft_cli::name;
use raft_cli::options::positive_duration;
use raft_driver::{ANY, Bounds, Members, Pipe, Property, Recovery};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use crate::failure::{Failure, read, refuse_without_effect};

const HEADING: &str = "Your own Raft (docs/your-own-raft.md)";

#[derive(Debug, Default, clap::Args)]
#[command(next_help_heading = HEADING)]
pub(crate) struct DriverArgs {
    /// Shell command that starts a driver: a test harness for your Raft that speaks docs/driver-protocol.md
    #[arg(long, value_name = "COMMAND")]
    driver: Option<String>,

    /// Timeout for each response from the driver [default: 10s]
    #[arg(long, value_name = "TIME", value_parser = positive_duration, requires = "driver")]
    driver_timeout: Option<Duration>,
}

impl DriverArgs {
    /// Returns the command and its driver, if one is given.
    pub(crate) fn pipe(&self) -> Option<(&str, Pipe)> {
        let command = self.driver.as_deref()?;
        let pipe = match self.driver_timeout {
            Some(timeout) => Pipe::new(command).timeout(timeout),
            None => Pipe::new(command),
        };
        Some((command, pipe))
    }
}

/// What is explored and checked.
#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Bounds: for raft-core, over a named configuration, or for a driver")]
pub(crate) struct BoundsArgs {
    /// Read bounds from a TOML or JSON file; the options below override it
    #[arg(long, value_name = "FILE")]
    bounds: Option<PathBuf>,

    /// Number of servers [default: 3]
    #[arg(long, value_name = "N")]
    servers: Option<u64>,

    /// Maximum number of terms after the initial one [default: 2]
    #[arg(long, value_name = "N")]
    terms: Option<u64>,

    /// Maximum number of client commands [default: 1]
    #[arg(long, value_name = "N", value_parser = number)]
    commands: Option<u8>,

    /// Maximum number of crashes with restart [default: any]
    #[arg(long, value_name = "N|any", value_parser = number_or_any)]
    crashes: Option<u8>,

    /// Maximum number of snapshots [default: 0]
    #[arg(long, value_name = "N|any", value_parser = number_or_any)]
    snapshots: Option<u8>,

    /// Maximum number of client reads [default: 0]
    #[arg(long, value_name = "N", value_parser = number)]
    reads: Option<u8>,

    /// Maximum number of leadership transfer requests [default: 0]
    #[arg(long, value_name = "N|any", value_parser = number_or_any)]
    transfers: Option<u8>,

    /// Maximum number of membership change requests [default: 0, or 1 with --members]
    #[arg(long, value_name = "N", value_parser = number)]
    changes: Option<u8>,

    /// Target of a membership change, for example 1,2 or (with n3 as a learner) 1,2+3; may be repeated
    #[arg(long, value_name = "VOTERS[+LEARNERS]", value_parser = members)]
    members: Vec<Members>,

    /// Let leaders check their quorum, and followers detect a silent leader
    #[arg(long)]
    check_quorum: bool,

    /// Never fail a blocking RPC that is in flight
    #[arg(long, requires = "driver")]
    no_failing_calls: bool,

    /// States from which the cluster must recover once the faults end: raft-core in every fair run or else with
    /// probability 1, a driver under one fair schedule [default: none; all for a driver]
    #[arg(long, value_enum, value_name = "STATES")]
    recovery: Option<RecoveryArg>,

    /// Skip this built-in property; may be repeated
    #[arg(long, value_name = "PROPERTY", value_parser = property, value_delimiter = ',')]
    pub(crate) except: Vec<Property>,

    /// Test every path to each view (the state a driver reports), not a sample, to detect hidden state; slower
    #[arg(long, requires = "driver")]
    pub(crate) compare_all: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum RecoveryArg {
    None,
    Sample,
    All,
}

impl BoundsArgs {
    /// Returns whether an option says how much may happen, and not only what is checked.
    pub(crate) fn sets_a_bound(&self) -> bool {
        let BoundsArgs { no_failing_calls, recovery, compare_all, .. } = *self;
        let except = self.except.clone();
        *self
            != BoundsArgs {
                no_failing_calls,
                recovery,
                except,
                compare_all,
                ..BoundsArgs::default()
            }
    }

    /// Returns the bounds: those of the options, or else of the file, or else the defaults.
    pub(crate) fn bounds(&self, defaults: Bounds) -> Result<Bounds, Failure> {
        let file = self.bounds.as_deref().map(read_bounds).transpose()?.unwrap_or(defaults);
        let has_members = !self.members.is_empty();
        refuse_without_effect(
            has_members && self.changes == Some(0),
            "--members",
            "with --changes 0",
        )?;
        let replaces_members = has_members || self.changes == Some(0);
        Ok(Bounds {
            servers: self.servers.unwrap_or(file.servers),
            terms: self.terms.unwrap_or(file.terms),
            commands: self.commands.unwrap_or(file.commands),
            crashes: self.crashes.unwrap_or(file.crashes),
            snapshots: self.snapshots.unwrap_or(file.snapshots),
            reads: self.reads.unwrap_or(file.reads),
            transfers: self.transfers.unwrap_or(file.transfers),
            changes: self.changes.unwrap_or(file.changes.max(has_members.into())),
            members: if replaces_members { self.members.clone() } else { file.members },
            check_quorum: self.check_quorum || file.check_quorum,
            failing_calls: !self.no_failing_calls && file.failing_calls,
            recovery: match self.recovery {
                Some(RecoveryArg::None) => Recovery::None,
                Some(RecoveryArg::Sample) => Recovery::Sample,
                Some(RecoveryArg::All) => Recovery::All,
                None => file.recovery,
            },
        })
    }
}

fn read_bounds(path: &Path) -> Result<Bounds, Failure> {
    /// Whether the file leaves the number of changes open.
    #[derive(Deserialize)]
    struct Given {
        changes: Option<IgnoredAny>,
    }
    let text = read(path)?;
    let mut bounds: Bounds = parse(path, &text)?;
    if parse::<Given>(path, &text)?.changes.is_none() {
        bounds.changes = u8::from(!bounds.members.is_empty());
    }
    Ok(bounds)
}

/// Parses a file of bounds, as JSON or TOML.
fn parse<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, Failure> {
    let refused = |reason| Failure::Bounds(format!("{}: {reason}", path.display()));
    if let Some(other) = mistaken(text, Kind::Bounds) {
        return Err(refused(other));
    }
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).map_err(|error| refused(error.to_string()));
    }
    toml::from_str(text).map_err(|error| {
        let (span, message) = (error.span().unwrap_or_default(), error.message().to_owned());
        ConfigError::Syntax { path: path.to_owned(), text: text.to_owned(), span, message }.into()
    })
}

fn number(text: &str) -> Result<u8, String> {
    let number = text.trim().parse().ok().filter(|number| *number != ANY);
    number.ok_or_else(|| format!("expected a number from 0 to {}", ANY - 1))
}

fn number_or_any(text: &str) -> Result<u8, String> {
    match name::find(text, ["any"]) {
        Some(_) => Ok(ANY),
        None => number(text).map_err(|advice| advice + ", or any"),
    }
}

fn members(text: &str) -> Result<Members, String> {
    let ids = |list: &str| -> Result<Vec<u64>, &str> {
        let ids = list.split(',').map(|id| id.trim().trim_start_matches('n').parse());
        ids.try_collect()
            .map_err(|_| "expected voters such as 1,2,3, or voters and learners such as 1,2+3")
    };
    Ok(match text.split_once('+') {
        Some((voters, learners)) => Members { voters: ids(voters)?, learners: ids(learners)? },
        None => Members { voters: ids(text)?, learners: Vec::new() },
    })
}

fn property(text: &str) -> Result<Property, String> {
    let found = Property::ALL.into_iter().find(|it| name::find(text, [it.name()]).is_some());
    found.ok_or_else(|| {
        format!(
            "expected one of these properties: {}",
            Property::ALL.map(Property::name).join(", ")
        )
    })
}
