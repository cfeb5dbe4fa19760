//! `raftcheck bless`: accepts what is explored as the baseline.

use std::path::Path;

use raft_checker::baseline::{Baseline, Changes};
use raft_checker::bounded_network::stateright;
use raft_checker::check::{Options, Strategy, Task};
use raft_checker::config::{Catalog, Tier};
use raft_cli::file::Destination;
use raft_cli::output::Output;
use raft_view::exit_code::Exit;

use crate::args::BlessArgs;
use crate::baseline_comparison::{Compared, explore};
use crate::failure::Failure;
use crate::verdict::Total;
use crate::watch::Watch;
use crate::{baseline_changes, table};

/// Explores configurations and writes their results into the baseline. Writes nothing unless all of
/// them hold.
pub(crate) fn run(folder: Option<&Path>, args: &BlessArgs) -> Result<Exit, Failure> {
    let catalog = Catalog::open(folder)?;
    let chosen = catalog.choose_with_queries(&args.names, args.tier.map(Tier::from))?;
    let configs: Vec<_> = chosen.iter().map(|it| it.config.clone()).collect();
    let exists = args.baseline.exists();
    let mut baseline = if exists { Baseline::read(&args.baseline)? } else { Baseline::default() };
    let file = Destination::new(&args.baseline, exists)?;
    let options = Options {
        strategy: Strategy::Stateright(stateright::Strategy::Dfs),
        threads: args.search.threads.number(),
        symmetry: true,
        network: None,
    };
    let mut out = Output::stdout();
    let mut watch = Watch::new(&args.search);
    let mut reports = Vec::new();
    let mut changed: Vec<Changes> = Vec::new();
    for task @ Task { config, .. } in chosen.iter().map(Task::new) {
        if watch.is_interrupted() {
            break;
        }
        let place = format!("{} ({} of {})", config.name, reports.len() + 1, configs.len());
        let network = config.network;
        let before = baseline.get(&config.name, network);
        let list = |step: &_| before.is_some_and(|entry| entry.has_example_like(step));
        let Compared { checked, entry, listed } =
            explore(&task, &place, options, &mut watch, &list)?;
        if let Some(entry) = entry {
            changed.extend(Changes::between(before, &entry, &listed));
            baseline.set(entry);
        }
        reports.push(checked.report);
    }
    out.print(&table::results(&reports, options.strategy));
    let exit = Total::new(&reports, &configs, &[]).exit();
    if exit == Exit::Fine {
        if args.names.is_empty() {
            baseline.keep_only(|name| catalog.all().iter().any(|config| config.name == name));
        }
        file.write(baseline.to_toml().as_bytes())?;
        out.print(&baseline_changes::accepted(&changed, configs.len(), &args.baseline));
    } else {
        writeln!(out, "\nThe baseline was not updated: not every configuration holds.");
    }
    out.finish()?;
    Ok(exit)
}
