//! `raftcheck trace`: shows a shortest run that reaches a situation.

use std::path::Path;

use raft_checker::check::{Options, witness_run};
use raft_checker::config::Catalog;
use raft_checker::runs::replay::Replay;
use raft_cli::name;
use raft_cli::options::similar;
use raft_verify_clusters::watch::Watch;
use raft_view::exit_code::Exit;
use raft_view::properties::{Property, Witness};
use raft_view::table::table;

use crate::args::TraceArgs;
use crate::drawing::{Drawing, Files};
use crate::failure::Failure;
use crate::judged_run::JudgedRun;

pub(crate) fn run(folder: Option<&Path>, args: &TraceArgs) -> Result<Exit, Failure> {
    let witness = find(&args.witness)?;
    let config = Catalog::open(folder)?.find(&args.config)?;
    let (mut out, files) = Files::open(&args.diagrams, args.out.as_ref())?;
    let options = &Options {
        threads: args.search.threads.number(),
        symmetry: !args.no_symmetry,
        ..Options::default()
    };
    let search = |control: &_| witness_run(&config, witness, options, control);
    let (name, sought) = (&config.name, witness.name());
    let exit = match Watch::new(&args.search).run(name, search).0 {
        Ok(Some(trace)) => {
            let replay = Replay::run(&trace.settings, &trace.actions)
                .map_err(|source| Failure::unusable(name, &source))?;
            if let Some(file) = &files.trace {
                let mut text = Vec::new();
                trace.write(&mut text).expect("a vector takes everything");
                file.write(&text)?;
            }
            writeln!(out, "{}, in {} steps\n", trace.about, trace.actions.len());
            let judged = JudgedRun::of_steps(trace, replay, args.table.width());
            Drawing::of_judged(&judged).write(&files)?;
            let table = table(judged.run, args.table.width(), out.has_colours());
            write!(out, "{table}\n{}", judged.explanation);
            Exit::Fine
        }
        Ok(None) => {
            writeln!(out, "No run within the bounds of {name} reaches {sought}.");
            Exit::Vacuous
        }
        Err(reason) => {
            writeln!(out, "INCOMPLETE: {reason} before a run to {sought} was found.");
            Exit::Incomplete
        }
    };
    out.finish()?;
    Ok(exit)
}

/// Returns the situation with this name, or the one that tests the property with this name.
fn find(typed: &str) -> Result<Witness, Failure> {
    let names = |property: &Property| [property.name(), property.witness().name()];
    let found = Property::ALL.into_iter().find(|it| name::find(typed, names(it)).is_some());
    found.map(Property::witness).ok_or_else(|| {
        let similar = similar(typed, Witness::ALL.map(Witness::name));
        Failure::UnknownWitness { name: typed.to_owned(), similar }
    })
}
