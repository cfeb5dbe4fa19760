//! Explorations whose local transitions are compared with a baseline, or listed.

use std::collections::BTreeSet;
use std::path::PathBuf;

use raft_checker::any_network::Scale;
use raft_checker::baseline::behaviour::{Behaviour, Example};
use raft_checker::baseline::{Baseline, Changes, Entry};
use raft_checker::check::{Checked, Options, Task, check_task};
use raft_checker::config::BoundedConfig;
use raft_cli::file::Destination;
use raft_view::verdict::Verdict;

use crate::args::CheckArgs;
use crate::failure::{Failure, refuse_without_effect};
use crate::watch::Watch;

/// What a check is compared with, and what has been found so far.
pub(crate) struct Comparison {
    baseline: Option<(PathBuf, Baseline)>,
    transitions: Option<Destination>,
    lines: Vec<String>,
    changes: Vec<Changes>,
    compared: usize,
}

impl Comparison {
    /// Opens the files of the options, if they are given.
    pub(crate) fn open(args: &CheckArgs) -> Result<Option<Comparison>, Failure> {
        let CheckArgs { baseline, transitions, scale, .. } = args;
        if baseline.is_none() && transitions.is_none() {
            return Ok(None);
        }
        let option = if baseline.is_some() { "--baseline" } else { "--transitions" };
        let is_part = scale.hosts.is_some() || scale.resume.is_some() || scale.checkpoint.is_some();
        refuse_without_effect(is_part, option, "with --hosts or checkpoints")?;
        refuse_without_effect(args.no_symmetry, option, "with --no-symmetry")?;
        let new = |path: &PathBuf| Destination::new(path, false);
        let read = |path: &PathBuf| Ok::<_, Failure>((path.clone(), Baseline::read(path)?));
        Ok(Some(Comparison {
            baseline: baseline.as_ref().map(read).transpose()?,
            transitions: transitions.as_ref().map(new).transpose()?,
            lines: Vec::new(),
            changes: Vec::new(),
            compared: 0,
        }))
    }

    /// Explores a configuration, and compares it if it holds.
    pub(crate) fn explore(
        &mut self,
        task: &Task<'_>,
        place: &str,
        options: Options,
        watch: &mut Watch<'_>,
    ) -> Result<Checked, Failure> {
        let config = task.config;
        let network = options.network.unwrap_or(config.network);
        let before =
            self.baseline.as_ref().and_then(|(_, baseline)| baseline.get(&config.name, network));
        let lists_all = self.transitions.is_some();
        let list =
            |step: &Example| lists_all || before.is_some_and(|entry| entry.has_example_like(step));
        let Compared { checked, entry, listed } = explore(task, place, options, watch, &list)?;
        if let Some(entry) = entry.filter(|_| self.baseline.is_some()) {
            self.changes.extend(Changes::between(before, &entry, &listed));
            self.compared += 1;
        }
        if lists_all {
            self.lines.extend(listed.iter().map(|step| line(config, step)));
        }
        Ok(checked)
    }

    /// Returns the differences from the baseline.
    pub(crate) fn changes(&self) -> &[Changes] {
        &self.changes
    }

    /// Describes the differences; nothing if there is no baseline.
    pub(crate) fn show(&self) -> String {
        let Some((path, _)) = &self.baseline else { return String::new() };
        crate::baseline_changes::show(&self.changes, self.compared, path)
    }

    /// Writes the list of the transitions, if it is wanted.
    pub(crate) fn write(&self) -> Result<(), Failure> {
        let Some(file) = &self.transitions else { return Ok(()) };
        Ok(file.write(self.lines.concat().as_bytes())?)
    }
}

/// The result of an exploration. `entry` is none unless the configuration holds.
pub(crate) struct Compared {
    pub(crate) checked: Checked,
    pub(crate) entry: Option<Entry>,
    pub(crate) listed: BTreeSet<Example>,
}

/// Explores a configuration and lists the local transitions for which `list` returns true.
pub(crate) fn explore(
    task: &Task<'_>,
    place: &str,
    options: Options,
    watch: &mut Watch<'_>,
    list: &(dyn Fn(&Example) -> bool + Sync),
) -> Result<Compared, Failure> {
    let threads = options.threads;
    let ((checked, behaviour), peak_bytes) = watch.run(place, |control| {
        let mut behaviour = Behaviour::default();
        let checked = check_task(task, options, &Scale::default(), control, &mut |transitions| {
            behaviour = Behaviour::of(task.config, transitions, threads, list);
        });
        (checked, behaviour)
    });
    let mut checked = checked?;
    checked.report.peak_bytes = peak_bytes;
    let listed = behaviour.listed.clone();
    let entry =
        Entry::new(&checked.report, behaviour).filter(|_| checked.report.verdict == Verdict::Holds);
    Ok(Compared { checked, entry, listed })
}

fn line(config: &BoundedConfig, step: &Example) -> String {
    format!("{}: {} | {} | {}\n", config.name, step.server, step.input, step.effect())
}
