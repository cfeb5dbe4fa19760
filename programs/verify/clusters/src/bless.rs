//! `cargo verify bless`: model-checks configurations and records the results as the new baseline, with which later runs
//! are compared.

use std::path::Path;

use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::evidence::baseline::{Baseline, Entry};
use raft_cli::file::Destination;
use raft_cli::output::Output;
use raft_support::text_width::wrap;
use raft_verify::command::NOT_BLESSED;
use raft_verify::steps::OutputHashes;
use raft_view::exit_code::Exit;

use crate::baseline_comparison::Comparison;
use crate::error::Error;
use crate::verdict::Total;
use crate::watch::{SearchArgs, Watch};

/// The configurations whose baseline entries are updated.
pub struct Selection {
    pub chosen: Vec<BoundedConfig>,
    /// Whether to also update every other configuration that is already in the baseline.
    pub with_accepted: bool,
    /// Whether to delete the baseline entries of configurations that are no longer in the catalog of named
    /// configurations.
    pub removes_unknown: bool,
    /// The outputs of all single steps, if they are updated too.
    pub steps: Option<OutputHashes>,
}

/// Model-checks the selected configurations and writes their results to the baseline at `path`. The file is left
/// unchanged unless every verdict is HOLDS.
pub fn run(
    catalog: &Catalog,
    selection: Selection,
    path: &Path,
    limits: &SearchArgs,
) -> Result<Exit, Error> {
    let Selection { mut chosen, with_accepted, removes_unknown, steps } = selection;
    let exists = path.exists();
    let mut baseline = if exists { Baseline::read(path)? } else { Baseline::default() };
    let file = Destination::new(path, exists)?;
    if removes_unknown {
        baseline.keep_only(|name| catalog.all().iter().any(|config| config.name == name));
    }
    let is_chosen = |it: &&Entry| {
        chosen.iter().any(|chosen| (&chosen.name, chosen.network) == (&it.name, it.network))
    };
    let mut others = baseline.entries().iter().filter(|it| !is_chosen(it)).cloned().collect_vec();
    for entry in others.extract_if(.., |_| with_accepted) {
        chosen.push(BoundedConfig { network: entry.network, ..catalog.find(&entry.name)? });
    }
    // Only an exact search can be recorded. The built-in configurations that are too large for it are just checked.
    let built_in = Catalog::embedded()?;
    for own in chosen.iter_mut().filter(|it| !built_in.all().contains(it)) {
        own.strategy = None;
    }
    let mut comparison = Comparison::new(Some((path.to_owned(), baseline.clone())), None);
    let mut out = Output::stdout();
    let mut watch = Watch::new(limits);
    let reports = comparison.explore_each(&chosen, false, &mut watch, Some(&mut out))?;
    let exit = Total::new(&reports, &chosen, &[]).exit();
    if exit == Exit::Fine {
        comparison.entries().iter().cloned().for_each(|entry| baseline.set(entry));
        if let Some(steps) = steps {
            comparison.compare_steps(&steps, watch.interrupt());
            baseline.steps = steps;
        }
        file.write(baseline.to_toml().as_bytes())?;
        let (changed, steps) = (
            comparison.changes().len(),
            comparison.step_changes().map_or("", |_| "single steps and "),
        );
        let (differences, same) = (comparison.differences(), comparison.entries().len() - changed);
        writeln!(
            out,
            "\n{differences}ACCEPTED in {}: {steps}{changed} changed, {same} unchanged.",
            path.display()
        );
        if !others.is_empty() {
            let names = others.iter().map(|it| &it.name).join(", ");
            let stale = format!(
                "Not explored, and so possibly stale: {names}. Without names, `bless` covers all."
            );
            writeln!(out, "{}", wrap(&stale, ""));
        }
    } else {
        out.print(NOT_BLESSED);
    }
    out.finish()?;
    Ok(exit)
}
