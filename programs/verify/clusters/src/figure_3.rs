//! `cargo verify figure-3`: model-checks one small cluster with stateright, for the five safety properties of the Raft
//! paper's Figure 3. The output is the same as that of `raftcheck check figure-3`, but the build is only half as large.

use raft_checker::check::Options;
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
    let chosen = catalog.find(NAME)?;
    let (mut out, json) = args.json.open()?;
    let traces = Traces::open(None)?.of_program(PROGRAM);
    let limits = SearchArgs { threads: args.threads, ..SearchArgs::default() };
    // A bug in raft-core can make the state space infinite, so the search always has a memory limit.
    let mut watch = Watch::new(&limits).with_memory_limit();
    let options = Options { threads: watch.threads(), ..Options::default() };
    let mut report = watch.check(NAME, &chosen, &options)?;
    let stored = traces.store(&mut report);

    let (reports, configs) = ([report], [chosen]);
    let total = Total::new(&reports, &configs, &[]).verbose(args.verbose);
    let written = json.write(&total.json());
    if total.verdict() == Verdict::Holds && !args.verbose {
        out.print(&overview::cluster(&configs[0], &reports[0].summary));
    } else {
        out.print(&table::results(&reports));
        counterexample::print(&mut out, &reports, &traces, &|name| Some(name.to_owned()));
        out.print(&total.numbers());
    }
    out.print(&total.properties(NEXT));
    out.print(&total.conclusion());
    stored.and(written)?;
    out.finish()?;
    Ok(total.exit())
}
