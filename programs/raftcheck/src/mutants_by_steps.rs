//! `raftcheck mutants --steps`: which mutants break an obligation on one server alone.

use std::sync::atomic::Ordering::Relaxed;

use raft_checker::evidence::mutants;
use raft_checker::evidence::mutants::by_steps::{self, StepsTrial};
use raft_cli::file::Destination;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::INTERVAL;
use raft_support::watchdog::watched;
use raft_view::exit_code::Exit;

use crate::args::MutantArgs;
use crate::failure::{Failure, read};
use crate::mutants::choose;

pub(crate) fn run(args: &MutantArgs) -> Result<Exit, Failure> {
    let all = mutants::all();
    let chosen = choose(&all, &args.ids)?;
    let former = args.write.as_deref().or(args.check.as_deref()).map(read).transpose()?;
    let file = args.write.as_ref().map(|path| Destination::new(path, true)).transpose()?;
    let (mut out, interrupt) = (Output::stdout(), Interrupt::listen());
    let mut trials = Vec::new();
    for mutant in chosen {
        let watch = raft_steps::Watch::default();
        let look = || watch.stop.store(interrupt.requested(), Relaxed);
        let trial = watched(INTERVAL, look, || {
            StepsTrial::of(mutant, args.search.threads.number(), &watch)
        });
        if interrupt.requested() || out.is_closed() {
            writeln!(out, "INCOMPLETE: mutation testing was interrupted.");
            return Ok(Exit::Incomplete);
        }
        let found = trial
            .found
            .map(|(slice, fault)| format!("violates {}, in slice {slice}", fault.name()));
        let stalls = trial.stalls.map(|fault| format!("is safe, and violates {}", fault.name()));
        let found = found.or(stalls).unwrap_or_else(|| "satisfies the obligations".to_owned());
        let unexplained = if trial.is_explained() { "" } else { ": UNEXPLAINED" };
        writeln!(out, "{:28} {found}{unexplained}", mutant.id);
        trials.push((mutant, trial));
    }
    let found =
        trials.iter().filter(|(_, trial)| trial.found.is_some() || trial.stalls.is_some()).count();
    writeln!(out, "\n{found} of {} mutants are killed by `raftcheck steps` alone.", trials.len());
    let mut is_fine = trials.iter().all(|(_, trial)| trial.is_explained());
    let (section, former) = (by_steps::section(&trials), former.unwrap_or_default());
    if let Some(path) = &args.check {
        let is_current = former.ends_with(&section);
        let state = if is_current {
            "is up to date"
        } else {
            "is STALE: regenerate it with --steps --write"
        };
        writeln!(out, "{} {state}.", path.display());
        is_fine &= is_current;
    }
    if let Some(file) = file {
        let others = former.split(by_steps::HEADING).next().unwrap_or_default().trim_end();
        file.write(format!("{others}\n\n{section}").as_bytes())?;
    }
    out.finish()?;
    Ok(if is_fine { Exit::Fine } else { Exit::Vacuous })
}
