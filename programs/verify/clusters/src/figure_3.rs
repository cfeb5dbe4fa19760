//! `cargo verify figure-3`: model-checks one small cluster with stateright, for the five safety properties of the Raft
//! paper's Figure 3. The output is the same as that of `raftcheck check figure-3`, but the build is only half as large.

use raft_checker::any_network::Scale;
use raft_checker::bounded_network::stateright;
use raft_checker::check::{Options, Strategy, Task, check_task};
use raft_checker::config::Catalog;
use raft_verify::args::{Figure3Args, PROGRAM};
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::counterexample::{self, Traces};
use crate::error::Error;
use crate::verdict::Total;
use crate::watch::{SearchArgs, Watch};
use crate::{overview, table};

/// The name of the configuration in which the stateright model checker checks the safety properties of the Raft paper's
/// Figure 3.
pub(crate) const NAME: &str = "figure-3";

const NEXT: &str =
    "Next: `cargo verify` adds crashes, reads and membership changes, and tests every property.";

pub(crate) fn run(catalog: &Catalog, args: &Figure3Args) -> Result<Exit, Error> {
    let chosen = catalog.choose_with_queries(&[NAME.to_owned()], None)?.swap_remove(0);
    let (mut out, json) = args.json.open()?;
    let traces = Traces::open(None)?.of_program(PROGRAM);
    let limits = SearchArgs { threads: args.threads, ..SearchArgs::default() };
    // A bug in raft-core can make the state space infinite, so the search always has a memory limit.
    let mut watch = Watch::new(&limits).with_memory_limit();
    let strategy = Strategy::Stateright(stateright::Strategy::Dfs);
    let options = Options { strategy, threads: watch.threads(), symmetry: true, network: None };
    let (checked, peak_bytes) = watch.run(NAME, |control| {
        check_task(&Task::new(&chosen), options, &Scale::default(), control, &mut |_| {})
    });
    let mut report = checked?.report;
    report.peak_bytes = peak_bytes;
    let stored = traces.store(&mut report, None);

    let (reports, configs) = ([report], [chosen.config]);
    let total = Total::new(&reports, &configs, &[]).verbose(args.verbose);
    let written = json.write(&total.json());
    if total.verdict() == Verdict::Holds && !args.verbose {
        out.print(&overview::cluster(&configs[0], &reports[0]));
    } else {
        out.print(&table::results(&reports, &[], strategy));
        counterexample::print(&mut out, &reports, &[], &traces, &|name| Some(name.to_owned()));
        out.print(&total.numbers());
    }
    out.print(&total.properties(NEXT));
    out.print(&total.conclusion());
    stored.and(written)?;
    out.finish()?;
    Ok(total.exit())
}
