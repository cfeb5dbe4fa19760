//! The recent fixes of the second table, and the hunts for their switches.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use raft_driver::{Control, Pipe, StopReason};
use raft_hunt::{Finding, Options, Script};
use serde::{Deserialize, Serialize};

use crate::trials::LIMIT;

/// A commit that fixes a library. It has either a switch or an obstacle.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Fix {
    pub(crate) project: String,
    pub(crate) commit: String,
    pub(crate) wrong: String,
    pub(crate) kind: String,
    pub(crate) switch: Option<String>,
    /// The options that the switch needs beside `--bug`.
    #[serde(default)]
    pub(crate) flags: String,
    /// Why the driver protocol cannot express it.
    pub(crate) obstacle: Option<String>,
}

pub(crate) fn all() -> Result<Vec<Fix>> {
    #[derive(Deserialize)]
    struct File {
        fix: Vec<Fix>,
    }
    Ok(toml::from_str::<File>(include_str!("../../switches/fixes.toml"))?.fix)
}

/// What the hunts have made of one switch.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Hunted {
    /// A miss has no time.
    pub(crate) hunts: Vec<Option<Duration>>,
    /// The name of the first finding.
    pub(crate) finding: Option<String>,
    /// The name of a finding with the same flags and no bug. Then the switch does not count as found.
    pub(crate) false_alarm: Option<String>,
}

impl Hunted {
    pub(crate) fn hits(&self) -> usize {
        self.hunts.iter().flatten().count()
    }

    pub(crate) fn is_found(&self) -> bool {
        2 * self.hits() > self.hunts.len() && self.false_alarm.is_none()
    }
}

/// Hunts for switches, and without them.
pub(crate) struct Hunts {
    seeds: u64,
    /// The least time of a hunt without the bug.
    control: Duration,
    /// By their flags, the longest such hunts so far, each with its finding.
    controls: BTreeMap<String, (Duration, Option<String>)>,
}

impl Hunts {
    pub(crate) fn new(seeds: u64, control: Duration) -> Hunts {
        Hunts { seeds, control, controls: BTreeMap::new() }
    }

    pub(crate) fn run(&mut self, switch: &str, flags: &str) -> Result<Hunted> {
        let mut hunted = Hunted::default();
        for seed in 1..=self.seeds {
            let finding = hunt(&format!("--bug {switch} {flags}"), seed, LIMIT)?;
            hunted.hunts.push(finding.as_ref().map(|it| it.found_after));
            if let Some(finding) = finding {
                hunted.finding.get_or_insert(finding.cause.name());
                hunted.false_alarm = hunted.false_alarm.or_else(|| replay(flags, &finding.script));
            }
            if 2 * (seed - hunted.hits() as u64) >= self.seeds {
                break;
            }
        }
        if let Some(longest) = hunted.hunts.iter().flatten().max() {
            let other = self.without_bug(flags, self.control.max(*longest))?;
            hunted.false_alarm = hunted.false_alarm.or(other);
        }
        Ok(hunted)
    }

    fn without_bug(&mut self, flags: &str, time: Duration) -> Result<Option<String>> {
        let (so_far, finding) = self.controls.entry(flags.to_owned()).or_default();
        if finding.is_none() && *so_far < time {
            (*so_far, *finding) = (time, hunt(flags, 1, time)?.map(|it| it.cause.name()));
        }
        Ok(finding.clone())
    }
}

/// Returns the name of a finding in a run. Without its bug, the Raft mostly cannot take the run at all.
fn replay(flags: &str, script: &Script) -> Option<String> {
    let replay = raft_hunt::replay(&Pipe::new(&format!("switches-driver {flags}")), script).ok()?;
    Some(replay.findings.first()?.cause.name())
}

/// Returns the first finding.
fn hunt(flags: &str, seed: u64, time: Duration) -> Result<Option<Finding>> {
    let driver = format!("switches-driver {flags}");
    let (mut options, control, first) = (Options::default(), Control::default(), OnceLock::new());
    (options.time, options.seed) = (time, seed);
    let listen = |finding: &Finding| {
        first.get_or_init(|| finding.clone());
        control.stop(StopReason::Interrupted);
    };
    let report = raft_hunt::hunt_with(&Pipe::new(&driver), &options, &control, &listen)
        .context(driver.clone())?;
    if let Some(error) = report.error.filter(|_| report.findings.is_empty()) {
        bail!("{driver}: {error}");
    }
    Ok(first.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_of_the_48_fixes_has_a_switch_or_an_obstacle() {
        let fixes = all().unwrap();
        assert_eq!(fixes.len(), 48);
        for fix in &fixes {
            assert_ne!(fix.switch.is_some(), fix.obstacle.is_some(), "{}", fix.commit);
            // Fixes with the same switch share its hunts.
            assert!(fixes.iter().all(|it| it.switch != fix.switch || it.flags == fix.flags));
        }
    }
}
