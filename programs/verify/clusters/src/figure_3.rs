//! `cargo verify figure-3`: model-checks one small cluster with stateright, for the five safety properties of the Raft
//! paper's Figure 3. It checks what `raftcheck check figure-3` does, with a build of half the size.

use raft_checker::check::Options;
use raft_checker::config::Catalog;
use raft_cli::quantity::count;
use raft_verify::args::{Figure3Args, PROGRAM};
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::ending::Ending;
use crate::error::Error;
use crate::findings::Findings;
use crate::own_configs::NEXT;
use crate::verdict::Total;
use crate::watch::{SearchArgs, Watch};

/// The name of the configuration in which the stateright model checker checks the safety properties of the Raft paper's
/// Figure 3.
pub(crate) const NAME: &str = "figure-3";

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
    let mut findings = Findings::new(&traces, None, args.verbose);
    findings.print_last(&mut out, &reports)?;
    findings.print_details(&mut out, &total, &[]);
    if total.verdict() == Verdict::Holds {
        writeln!(
            out,
            "stateright explored all {} states.",
            count(reports[0].summary.distinct_states)
        );
    }
    out.print(&Ending::new(&total, &traces, NEXT).text());
    stored.and(written)?;
    out.finish()?;
    Ok(total.exit())
}
