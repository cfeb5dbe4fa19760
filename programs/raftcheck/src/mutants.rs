//! `raftcheck mutants`: runs the mutants, to show that a success means something.

use std::path::Path;

use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog, Tier};
use raft_checker::control::Control;
use raft_checker::evidence::mutants::{self, Mutant, Origin, by_steps, matrix, trial};
use raft_checker::runs::replay::Replay;
use raft_cli::file::Destination;
use raft_cli::name;
use raft_cli::options::similar;
use raft_cli::output::Output;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::ClusterTrace;
use raft_verify_clusters::counterexample::{ExplainedRun, Traces};
use raft_verify_clusters::watch::Watch;
use raft_view::checklist::{Case, Checklist, Skip};
use raft_view::exit_code::Exit;
use raft_view::properties::Property;
use serde::Serialize;

use crate::args::MutantArgs;
use crate::failure::{Failure, print, read};

type Tried<'a> = (&'a Mutant, trial::Trial);

/// The mutants that were tried, by the tier that decides about them.
#[derive(Default)]
struct Results<'a> {
    smoke: Vec<Tried<'a>>,
    nightly: Vec<Tried<'a>>,
    /// The number of mutants that are finished, also those that the default configurations do not decide.
    done: usize,
    /// A case for each mutant that needs a later tier.
    skipped: Vec<Case>,
    /// Whether the user has named the mutants.
    are_named: bool,
    /// Whether a limit cut one of them short.
    cut: bool,
    /// Whether the run in which a mutant breaks something is shown.
    shows_runs: bool,
}

/// The JSON report.
#[derive(Serialize)]
struct Json<'a> {
    verdict: &'static str,
    exit_code: u8,
    mutants_not_tried: usize,
    mutants: Vec<&'a trial::Trial>,
}

pub(crate) fn run(folder: Option<&Path>, args: &MutantArgs) -> Result<Exit, Failure> {
    let all = mutants::all();
    if args.list {
        let describe = |it: &Mutant| format!("{}\n{}\n", it.id, wrap(it.wrong, "    "));
        return print(&all.iter().map(describe).join(""));
    }
    let catalog = Catalog::open(folder)?;
    let chosen = choose(&all, &args.ids)?;
    let (mut out, json) = args.json.open()?;
    let write =
        args.write.as_ref().map(|path| Destination::new(path, path.exists())).transpose()?;
    let earlier = args.check.as_deref().map(read).transpose()?;
    let jobs = chosen.iter().map(|mutant| Job::new(mutant, &catalog, args.tier.is_some()));
    let jobs: Vec<Job<'_>> = jobs.collect::<Result<_, Failure>>()?;
    let mut results =
        Results { shows_runs: args.show, are_named: !args.ids.is_empty(), ..Results::default() };
    let mut watch = Watch::new(&args.search);
    watch.run_each(
        &jobs,
        |job| &job.mutant.id,
        Job::run,
        |job, tried| {
            results.take(job.mutant, tried, &mut out);
            // If the output is closed, nobody reads the other results.
            !out.is_closed()
        },
    );
    let not_tried = chosen.len() - results.done;
    let exit = results.finish(&mut out, not_tried, args, earlier.as_deref(), write.as_ref())?;
    let tried = Case::checked("mutants", exit, exit.verdict());
    let checklist: Checklist = [tried].into_iter().chain(results.skipped.clone()).collect();
    let exit = checklist.exit();
    checklist.gaps().for_each(|it| writeln!(out, "{it} Leave out --tier."));
    json.write(&results.json(exit, not_tried))?;
    out.finish()?;
    Ok(exit)
}

pub(crate) fn choose<'a>(all: &'a [Mutant], ids: &[String]) -> Result<Vec<&'a Mutant>, Failure> {
    if ids.is_empty() {
        return Ok(all.iter().collect());
    }
    ids.iter().map(|id| find(all, id)).collect()
}

/// Returns the mutant with this id.
pub(crate) fn find<'a>(all: &'a [Mutant], id: &str) -> Result<&'a Mutant, Failure> {
    let ids = all.iter().map(|mutant| mutant.id.as_str());
    let known = name::find(id, ids.clone());
    let found = all.iter().find(|mutant| known == Some(mutant.id.as_str()));
    found.ok_or_else(|| Failure::UnknownMutant { id: id.to_owned(), similar: similar(id, ids) })
}

/// A mutant, and the configurations that should expose it.
struct Job<'a> {
    mutant: &'a Mutant,
    of_smoke: Vec<BoundedConfig>,
    of_nightly: Vec<BoundedConfig>,
    /// Whether only the default configurations are asked for.
    only_smoke: bool,
}

/// The trial of a mutant, and the tier that decides about the mutant; none if it is the nightly tier and
/// only the default configurations are asked for.
type Decided = (trial::Trial, Option<Tier>);

impl<'a> Job<'a> {
    fn new(mutant: &'a Mutant, catalog: &Catalog, only_smoke: bool) -> Result<Job<'a>, Failure> {
        let configs: Vec<_> = mutant.configs.iter().map(|name| catalog.find(name)).try_collect()?;
        let (of_smoke, of_nightly) = configs.into_iter().partition(|it| it.tier == Tier::Smoke);
        Ok(Job { mutant, of_smoke, of_nightly, only_smoke })
    }

    /// Tries the mutant on the default configurations, and on the others if those do not decide.
    /// Returns `None` if it was interrupted.
    fn run(&self, threads: usize, control: &Control) -> Option<Decided> {
        let mut tried = trial::Trial::new(self.mutant);
        tried.go_on(self.mutant, &self.of_smoke, threads, control);
        let tier = if self.of_nightly.is_empty() || tried.is_killed_as_named(self.mutant) {
            Some(Tier::Smoke)
        } else if self.only_smoke {
            None
        } else {
            tried.go_on(self.mutant, &self.of_nightly, threads, control);
            Some(Tier::Nightly)
        };
        let is_interrupted = tried.cut && control.is_interrupted();
        (!is_interrupted).then_some((tried, tier))
    }
}

impl<'a> Results<'a> {
    fn take(&mut self, mutant: &'a Mutant, decided: Option<Decided>, out: &mut Output) {
        let Some((tried, tier)) = decided else { return };
        self.done += 1;
        self.cut |= tried.cut;
        let Some(tier) = tier else {
            let skip = if self.are_named { Skip::Unfinished } else { Skip::NotRequested };
            let case = Case::skipped(&mutant.id, skip, "needs the nightly tier");
            writeln!(out, "{:28} skipped: {}", case.name, case.message);
            self.skipped.push(case);
            return;
        };
        report(out, mutant, &tried);
        if let Some(kill) = tried.kill(mutant).filter(|_| self.shows_runs) {
            show(out, mutant, &kill.trace);
        }
        let of_tier = if tier == Tier::Smoke { &mut self.smoke } else { &mut self.nightly };
        of_tier.push((mutant, tried));
    }

    fn all(&self) -> impl Iterator<Item = &Tried<'a>> {
        self.smoke.iter().chain(&self.nightly)
    }

    fn json(&self, exit: Exit, mutants_not_tried: usize) -> Json<'_> {
        let verdict = match exit {
            Exit::Fine => "EXPLAINED",
            Exit::Incomplete => "INCOMPLETE",
            _ => "UNEXPLAINED",
        };
        let mutants = self.all().map(|(_, tried)| tried).collect();
        Json { verdict, exit_code: exit.code(), mutants_not_tried, mutants }
    }

    fn finish(
        &self,
        out: &mut Output,
        not_tried: usize,
        args: &MutantArgs,
        earlier: Option<&str>,
        write: Option<&Destination>,
    ) -> Result<Exit, Failure> {
        let unexplained = |(mutant, tried): &&Tried<'_>| !tried.cut && !tried.is_explained(mutant);
        let killed = self.all().filter(|(mutant, tried)| tried.kill(mutant).is_some()).count();
        let controls = self.all().filter(|(mutant, _)| mutant.origin == Origin::Control).count();
        let all = self.all().count();
        writeln!(out, "\n{killed} of {all} mutants killed; {controls} are negative controls.");
        for (mutant, _) in self.all().filter(unexplained) {
            writeln!(out, "UNEXPLAINED: {}: {}", mutant.id, mutant.wrong);
        }
        if not_tried > 0 || self.cut {
            let cut = self.all().filter(|(_, tried)| tried.cut).count();
            writeln!(
                out,
                "INCOMPLETE: {not_tried} mutants were not tried, {cut} were stopped early."
            );
            return Ok(Exit::Incomplete);
        }
        let smoke = matrix::section("What the smoke tier kills", &self.smoke);
        if let (Some(path), Some(text)) = (&args.check, earlier) {
            let path = path.display();
            if !text.contains(&smoke) {
                writeln!(
                    out,
                    "STALE: the smoke tier's section of {path} does not match these results."
                );
                writeln!(out, "Regenerate it with `raftcheck mutants --write {path}`.");
                return Ok(Exit::Vacuous);
            }
            writeln!(out, "{path} is up to date.");
        }
        if let Some(file) = write {
            let nightly = matrix::section("What needs the nightly tier", &self.nightly);
            let tried: Vec<_> = self.all().cloned().collect();
            let needed = matrix::vacuity(&tried);
            // The last part of the file belongs to `--steps`.
            let former = args.write.as_deref().and_then(|path| read(path).ok()).unwrap_or_default();
            let kept = former.find(by_steps::HEADING).map(|at| format!("\n{}", &former[at..]));
            let kept = kept.unwrap_or_default();
            file.write(format!("{}{smoke}{nightly}{needed}{kept}", matrix::ABOUT).as_bytes())?;
        }
        let explained = self.all().find(unexplained).is_none();
        Ok(if explained { Exit::Fine } else { Exit::Vacuous })
    }
}

fn report(out: &mut Output, mutant: &Mutant, tried: &trial::Trial) {
    let by = |kill: &trial::Kill| {
        let broken: Vec<&str> = kill.properties.iter().map(|p| Property::name(*p)).collect();
        format!("{}, {}, depth {}", broken.join(", "), kill.config, kill.depth)
    };
    let verdict = match (tried.kill(mutant), mutant.survives) {
        (Some(kill), _) => format!("killed: {}", by(kill)),
        (None, _) if tried.cut => "stopped early".to_owned(),
        (None, Some(_)) => "survives, explained".to_owned(),
        (None, None) => "SURVIVES".to_owned(),
    };
    writeln!(out, "{:28} {verdict}", mutant.id);
    if mutant.survives.is_none() && tried.any_network.killed.is_none() && !tried.cut {
        writeln!(out, "{:28}   SURVIVES over any network", "");
    }
    if mutant.survives.is_some()
        && let Some(kill) = &tried.any_network.killed
    {
        writeln!(out, "{:28}   killed over any network: {}", "", by(kill));
    }
    if let Some(named) = &tried.named {
        writeln!(out, "{:28}   and {}", "", by(named));
    } else if let Some(named) = mutant.breaks.filter(|_| !tried.is_killed_as_named(mutant)) {
        writeln!(out, "{:28}   {} not violated within these bounds", "", named.name());
    }
}

/// Shows the run in which a mutant breaks something.
fn show(out: &mut Output, mutant: &Mutant, trace: &ClusterTrace) {
    writeln!(out, "{}\n", wrap(&trace.about, "    "));
    let replay = match Replay::run_of_mutant(mutant, &trace.settings, &trace.actions) {
        Ok(replay) => replay,
        Err(error) => {
            writeln!(out, "Cannot replay the counterexample: {error}. Please report this bug.");
            return;
        }
    };
    let run = ExplainedRun::new(trace, &replay, mutant, None);
    run.print(out, terminal_width());
    let name = format!("mutant-{}", mutant.id);
    let advice = Traces::open(None).and_then(|it| it.store_and_advise(&name, &run, Some(mutant)));
    writeln!(out, "\n{}", advice.unwrap_or_else(|error| format!("No trace was saved: {error}.\n")));
}
