//! `raftcheck` without a command: the steps of raft-core, then the default configurations.

use std::path::Path;

use raft_checker::config::Catalog;
use raft_cli::output::Output;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;

use crate::args::{CheckArgs, StepsArgs};
use crate::claims::{PROVED, TESTED, TRUSTED};
use crate::counterexample::Traces;
use crate::failure::Failure;
use crate::steps::Steps;
use crate::watch::Watch;
use crate::{check, wrong_step};

pub(crate) fn run(folder: Option<&Path>) -> Result<Exit, Failure> {
    let (of_steps, of_clusters) = (StepsArgs::default(), CheckArgs::default());
    let catalog = Catalog::open(folder)?;
    let (mut watch, mut out) = (Watch::new(&of_clusters.search), Output::stdout());
    let steps = Steps::check(&of_steps, None, watch.interrupt())?;
    if let Some(failure) = steps.failure() {
        out.print(&wrong_step::explain(failure, None));
        let traces = Traces::open(None)?;
        let search = wrong_step::DamageSearch { catalog: &catalog, traces: &traces, mutant: None };
        if !search.show(&mut out, failure, of_steps.threads, watch.interrupt())? {
            writeln!(out, "\nThe default configurations may show more:\n");
            check::run_watched(folder, &of_clusters, None, &mut watch)?;
        }
        writeln!(out, "\n{}", wrap(&steps.sentence(), ""));
        out.finish()?;
        return Ok(Exit::Violated);
    }
    let exit = check::run_watched(folder, &of_clusters, None, &mut watch)?.min(steps.exit());
    if exit == Exit::Fine {
        let enumerated = format!("Enumerated: {}.", steps.enumerated());
        for sentence in [&enumerated, PROVED, TESTED, TRUSTED] {
            writeln!(out, "\n{}", wrap(sentence, ""));
        }
    } else if steps.exit() == Exit::Fine {
        let kept = "No step of `raftcheck steps` breaks an obligation.";
        writeln!(out, "\n{kept} The verdict is that of the clusters, above.");
    }
    out.finish()?;
    Ok(exit)
}
