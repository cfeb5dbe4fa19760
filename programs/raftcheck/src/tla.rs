//! `raftcheck tla`: compares raft-core with the TLA+ specification, step by step and as clusters.

use std::path::Path;

use raft_checker::config::{BoundedConfig, Catalog, Strategy, Tier};
use raft_checker::control::StopReason;
use raft_cli::file::{FileError, probe_folder};
use raft_cli::output::Output;
use raft_cli::quantity::count;
use raft_tla::export::{self, Export, Module, not_covered};
use raft_tla::tlc::{Jar, Tlc};
use raft_tla::{Error, clusters, steps};
use raft_verify_clusters::watch::Watch;
use raft_view::exit_code::Exit;

use crate::args::SearchArgs;
use crate::failure::Failure;
use crate::tla_args::TlaArgs;

/// The configurations whose steps are compared beside those of the default ones.
const LARGER: [&str; 5] =
    ["add-voter-3", "commit-3", "election-4", "reads-3-rounds", "remove-voter-3"];

pub(crate) fn run(folder: Option<&Path>, args: &TlaArgs) -> Result<Exit, Failure> {
    let search =
        SearchArgs { threads: args.threads, time_limit: args.time_limit, memory_limit: None };
    let (catalog, watch) = (Catalog::open(folder)?, Watch::new(&search));
    let mut work = Work { args, catalog, watch, out: Output::stdout(), exit: Exit::Fine };
    let done = match &args.export {
        Some(folder) => work.export(folder),
        None => work.compare(),
    };
    // Ctrl-C reaches the download of TLC as well, which then seems to have failed.
    if done.is_err() && work.watch.is_interrupted() {
        return Err(Error::Stopped(StopReason::Interrupted).into());
    }
    done?;
    work.out.finish()?;
    Ok(work.exit)
}

struct Work<'a> {
    args: &'a TlaArgs,
    catalog: Catalog,
    watch: Watch<'a>,
    out: Output,
    /// The worst result so far.
    exit: Exit,
}

impl Work<'_> {
    fn export(&mut self, folder: &Path) -> Result<(), Failure> {
        if folder.exists() {
            return Err(FileError::Exists { path: folder.to_owned(), can_force: false }.into());
        }
        probe_folder(folder)?;
        let modules = self.explore()?;
        if self.exit == Exit::Fine {
            export::write(folder, &modules)?;
            let transitions = count(modules.iter().map(|module| module.transitions).sum());
            let folder = folder.display();
            writeln!(self.out, "Exported {transitions} distinct local transitions to {folder}.");
        }
        Ok(())
    }

    fn compare(&mut self) -> Result<(), Failure> {
        let args = self.args;
        let jar = args.jar.as_deref().map_or(Jar::Cached(Path::new("target/tla")), Jar::Given);
        let tlc = Tlc::new(&args.spec, jar, args.threads.number())?;
        if args.clusters {
            return self.compare_clusters(&tlc);
        }
        if let Some(folder) = &args.exported {
            return self.compare_steps(&tlc, &export::read(folder)?);
        }
        let modules = self.explore()?;
        self.compare_steps(&tlc, &modules)?;
        if args.names.is_empty() && self.exit == Exit::Fine {
            writeln!(self.out);
            self.compare_clusters(&tlc)?;
        }
        Ok(())
    }

    /// Returns the configurations in a folder beside the specification.
    fn beside(&self, folder: &str) -> Result<Vec<BoundedConfig>, Failure> {
        Ok(Catalog::read(&self.args.spec.join(folder))?.all().to_vec())
    }

    fn explore(&mut self) -> Result<Vec<Module>, Failure> {
        let (names, threads) = (&self.args.names, self.args.threads.number());
        let mut configs = self.catalog.choose(names, None)?;
        let all = self.catalog.all().iter().cloned();
        let layered: Vec<_> = all.filter(|it| it.strategy == Some(Strategy::Layered)).collect();
        if names.is_empty() {
            // A folder of the user's need not have them, or may have them as default ones.
            let larger = LARGER.iter().filter_map(|name| self.catalog.find(name).ok());
            configs.extend(larger.filter(|config| config.tier != Tier::Smoke));
            configs.extend([self.beside("steps")?, self.beside("clusters")?].concat());
        }
        let mut export = Export::default();
        writeln!(self.out, " {:24} local transitions", "configuration");
        for config in &configs {
            let name = &config.name;
            let too_large = layered.contains(config).then_some("too large for the exact search");
            if let Some(reason) = not_covered(config).or(too_large).filter(|_| names.is_empty()) {
                writeln!(self.out, " {name:24} {:>17}  not covered: {reason}", "-");
                continue;
            }
            let added = self.watch.run(name, |control| export.add(config, threads, control)).0?;
            write!(self.out, " {name:24} {:>17}", count(added.transitions));
            if !added.complete {
                write!(self.out, "  stopped at a violation; see `raftcheck check`");
                self.exit = Exit::Violated;
            }
            writeln!(self.out);
        }
        writeln!(self.out);
        Ok(export.modules())
    }

    fn compare_steps(&mut self, tlc: &Tlc, modules: &[Module]) -> Result<(), Failure> {
        let specification = tlc.source("Raft.tla")?;
        let mut found = steps::Comparison::default();
        for (number, module) in (1..).zip(modules) {
            let (name, shown) =
                (format!("steps ({number} of {})", modules.len()), found.examples.len());
            let compared = self.watch.run(&name, |control| found.add(tlc, module, control)).0;
            for example in &found.examples[shown..] {
                writeln!(self.out, "{}", example.show(&specification));
            }
            compared?;
        }
        let all = format!("{} distinct local transitions", count(found.compared));
        if found.different == 0 {
            writeln!(self.out, "EQUAL: each of {all} is the one step that Raft.tla allows.");
        } else {
            let different = count(found.different);
            writeln!(self.out, "DIFFERENT: {different} of {all}; examples are above.");
            self.exit = self.exit.min(Exit::Diverged);
        }
        Ok(())
    }

    fn compare_clusters(&mut self, tlc: &Tlc) -> Result<(), Failure> {
        let configs = match &self.args.names[..] {
            [] => self.beside("clusters")?,
            names => self.catalog.choose(names, None)?,
        };
        let columns = "verdict    tuples of raftcheck   of TLC  states of TLC";
        writeln!(self.out, " {:24} {columns}", "cluster");
        for config in &configs {
            let name = &config.name;
            match self.watch.run(name, |control| clusters::compare(tlc, config, control)).0? {
                clusters::Comparison::Explored { of_raftcheck, of_tlc, states, difference } => {
                    let equal = of_raftcheck == of_tlc && difference.is_none();
                    let (verdict, exit) =
                        if equal { ("EQUAL", Exit::Fine) } else { ("DIFFERENT", Exit::Diverged) };
                    let [ours, theirs, states] = [of_raftcheck, of_tlc, states].map(count);
                    writeln!(
                        self.out,
                        " {name:24} {verdict:10} {ours:>19} {theirs:>8} {states:>14}"
                    );
                    if let Some(difference) = difference {
                        writeln!(self.out, "{difference}");
                    }
                    self.exit = self.exit.min(exit);
                }
                clusters::Comparison::Violated { sentence, trace } => {
                    writeln!(self.out, " {name:24} VIOLATED   {sentence}");
                    let path = self.args.traces.join(format!("{name}.tlc.txt"));
                    std::fs::create_dir_all(&self.args.traces)
                        .and_then(|()| std::fs::write(&path, trace))
                        .map_err(|source| FileError::Write { path: path.clone(), source })?;
                    writeln!(self.out, "   raftcheck replay {}", path.display());
                    self.exit = Exit::Violated;
                }
            }
        }
        if self.exit == Exit::Fine {
            writeln!(
                self.out,
                "\nEQUAL: raftcheck and TLC reach the same tuples of server states, and TLC finds \
                no violation."
            );
        }
        Ok(())
    }
}
