//! `raftgate compare`: compares raft-core with its model in Lean, step by step.

mod report;

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::io::{Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use raft_checker::evidence::mutants::{self, Mutant};
use raft_cli::interrupt::Interrupt;
use raft_cli::json::JsonArgs;
use raft_cli::options::{ThreadsArgs, did_you_mean, similar};
use raft_cli::output::Output;
use raft_cli::progress::{Progress, Share};
use raft_cli::quantity::count;
use raft_comparison::{
    Amount, Case, Counts, Difference, Model, ModelError, Part, Source, compare, shrink,
};
use raft_core::Paper;
use raft_support::columns::table;
use raft_support::process::ProcessGroup;
use raft_support::text_width::wrap;
use raft_verify::proof_record::{Check, RECORD, Sources};
use raft_verify::thresholds::{DECLARATIONS, Thresholds};
use raft_view::exit_code::Exit;
use raft_view::protocol::SharedProtocol;
use serde_json::json;

use self::report::Report;
use crate::failure::Failure;
use crate::parallel_runs::{self, Next};
use crate::repository::root;
use crate::run::is_current;

/// The Lean project of the model, below the root of the repository.
const PROOF: &str = "specs/proof";

/// Run differential tests of raft-core against its Lean model.
///
/// Both take the same step, and must produce the same node state and effects. Restarts and disk writes are compared
/// too. The Rust side is the raft-core compiled into this binary; the model is built from specs/proof, which requires
/// Lean and a C compiler. On a difference, the command names the functions to inspect and exits with 3.
///
/// This is a test, not a proof of equivalence.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Sources of test cases [default: all three]
    #[arg(value_name = "SOURCE", value_parser = source())]
    sources: Vec<Source>,
    /// Run all cases, as the nightly tier does, instead of the pre-merge sample
    #[arg(long)]
    all: bool,
    /// First seed for the `far` and `simulated` sources
    #[arg(long, value_name = "N", default_value_t = 0)]
    seed: u32,
    /// Test a mutant instead of raft-core; see `raftcheck mutants --list`
    #[arg(long, value_name = "ID")]
    mutant: Option<String>,
    /// Test every mutant, and exit with 5 if any shows no difference
    #[arg(long, conflicts_with = "mutant")]
    mutants: bool,
    /// If the two are equal, record their sources in specs/checked-sources.txt, so that `cargo verify` may claim the
    /// proof
    #[arg(long, conflicts_with_all = ["sources", "mutant", "mutants"])]
    record: bool,
    /// Path to Lake, Lean's build tool
    #[arg(long, value_name = "PROGRAM", default_value = "lake")]
    lake: PathBuf,
    #[command(flatten)]
    threads: ThreadsArgs,
    #[command(flatten)]
    json: JsonArgs,
}

fn source() -> impl TypedValueParser<Value = Source> {
    let names = Source::ALL.map(|it| PossibleValue::new(it.name()).help(it.about()));
    let of_name =
        |name: String| Source::ALL.into_iter().find(|it| it.name() == name).ok_or("unknown");
    PossibleValuesParser::new(names).try_map(of_name)
}

/// What a comparison has come to.
#[derive(Default)]
struct Sum {
    counts: BTreeMap<Source, Counts>,
    difference: Option<(Source, Difference)>,
}

/// What all comparisons of a run share.
struct Comparison<'a> {
    args: &'a Args,
    proof: PathBuf,
    /// Whether the sample has to include the states of production size, to cross a declared threshold.
    is_of_production_size: bool,
    interrupt: Interrupt,
    progress: Progress,
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    let (root, all) = (root()?, mutants::all());
    let protocol: SharedProtocol = match &args.mutant {
        Some(id) => Arc::new(find(&all, id)?.clone()),
        None => Arc::new(Paper),
    };
    let (mut out, json) = args.json.open()?;
    let recorded = args.record.then(|| sources_of_this_program(&root)).transpose()?;
    let thresholds = Sources::read(&root).and_then(|sources| Thresholds::read(&root, &sources));
    let thresholds = match thresholds {
        Ok(found) if args.record && !found.problems.is_empty() => return Err(undeclared(&found)),
        Err(source) if args.record => {
            return Err(Failure::Read { path: root.join(DECLARATIONS), source });
        }
        found => found.unwrap_or_default(),
    };
    let mut comparison = Comparison {
        args,
        proof: root.join(PROOF),
        is_of_production_size: thresholds.needs_production_size && !args.all,
        interrupt: Interrupt::listen(),
        progress: Progress::new(),
    };
    comparison.build()?;
    let (exit, mut results) = if args.mutants {
        comparison.of_mutants(&mut out, all)?
    } else {
        comparison.of_one(&mut out, &root, &protocol)?
    };
    if let Some(sources) = recorded.filter(|_| exit == Exit::Fine) {
        sources.record(Check::Compared, &root)?;
        writeln!(out, "Recorded in {RECORD}.");
    }
    results["exit_code"] = json!(exit.code());
    json.write(&results)?;
    out.finish()?;
    Ok(exit)
}

fn undeclared(thresholds: &Thresholds) -> Failure {
    Output::stderr().print(&thresholds.list());
    Failure::input(
        "raft-core has a threshold that is not declared, so no test case is known to cross it"
            .to_owned(),
        &format!("declare it in {DECLARATIONS}, or remove it; nothing was compared"),
    )
}

/// Reads the sources in the repository, if they are those of the raft-core in this program.
fn sources_of_this_program(root: &Path) -> Result<Sources, Failure> {
    let is_own = |program: PathBuf| is_current(&program) && is_built_in(root);
    if !std::env::current_exe().is_ok_and(is_own) {
        let what = "this raftgate was not built from the current sources of this clone".to_owned();
        return Err(Failure::input(what, "start it with `cargo gate`; nothing was compared"));
    }
    Sources::read(root).map_err(|source| Failure::Read { path: root.join(PROOF), source })
}

fn is_built_in(root: &Path) -> bool {
    let canonical = |path: &Path| path.canonicalize().ok();
    canonical(Path::new(env!("CARGO_MANIFEST_DIR"))) == canonical(&root.join("programs/raftgate"))
}

fn find<'m>(all: &'m [Mutant], id: &str) -> Result<&'m Mutant, Failure> {
    all.iter().find(|mutant| mutant.id.eq_ignore_ascii_case(id)).ok_or_else(|| {
        let similar = similar(id, all.iter().map(|mutant| mutant.id.as_str()));
        let advice = did_you_mean(&similar, "see specs/kill-matrix.md for all mutants");
        Failure::input(format!("unknown mutant {id}"), &advice)
    })
}

impl Comparison<'_> {
    /// Lets Lean bring the program of the model up to date.
    fn build(&mut self) -> Result<(), Failure> {
        let lake = &self.args.lake;
        let no_lean = |error: std::io::Error| {
            let advice =
                "install the Lean version in specs/proof/lean-toolchain, or pass --lake PATH";
            Failure::input(format!("cannot run {}: {error}", lake.display()), advice)
        };
        // Two builds in one folder remove each other's files. If the file is missing, Lake says so.
        let turn = File::open(self.proof.join("lakefile.toml"));
        while matches!(turn.as_ref().map(File::try_lock), Ok(Err(TryLockError::WouldBlock))) {
            if self.interrupt.requested() {
                return Ok(());
            }
            self.progress.show("waiting for another build of the Lean model", None);
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        let mut log = tempfile::tempfile().map_err(no_lean)?;
        let mut command = Command::new(lake);
        command.arg("--dir").arg(&self.proof).args(["--quiet", "build", "compare"]);
        // A name alone may be that of elan, which chooses the version by the current folder.
        if lake.components().count() == 1 {
            command.current_dir(&self.proof);
        }
        command.stdout(log.try_clone().map_err(no_lean)?).stderr(log.try_clone().map_err(no_lean)?);
        let mut group = ProcessGroup::spawn(command.stdin(Stdio::null())).map_err(no_lean)?;
        let status = group.wait_while(|_| {
            self.progress.show("building the Lean model", None);
            !self.interrupt.requested()
        });
        self.progress.clear();
        if status.map_err(no_lean)?.is_none_or(|status| status.success()) {
            return Ok(());
        }
        let mut said = String::new();
        log.rewind().and_then(|()| log.read_to_string(&mut said)).map_err(no_lean)?;
        let mut errors = Output::stderr();
        said.lines().filter(|it| !it.starts_with("trace:")).for_each(|it| writeln!(errors, "{it}"));
        let advice = "see Lean's errors above; nothing was compared";
        Err(Failure::input(format!("cannot build the Lean model in {PROOF}"), advice))
    }

    /// Compares the sources up to the first difference, which does not depend on the threads.
    fn sum(&mut self, protocol: &SharedProtocol, name: &str) -> Result<Sum, Failure> {
        let Args { sources, all, seed, threads, .. } = self.args;
        let amount = if *all { Amount::All } else { Amount::Sample };
        let chosen =
            Source::ALL.into_iter().filter(|it| sources.is_empty() || sources.contains(it));
        let parts = |source: Source| {
            let mut parts = source.parts(amount);
            if source == Source::Far && self.is_of_production_size {
                parts.extend(Part::of_production_size());
            }
            parts.into_iter().map(move |it| (source, it.with_seed(*seed)))
        };
        let parts: Vec<_> = chosen.flat_map(parts).collect();
        let (all, proof, protocol) = (parts.len() as u64, self.proof.clone(), protocol.clone());
        let job = move |place| {
            let (source, part) = parts[usize::try_from(place).unwrap_or_default()];
            let outcome =
                Model::start(&proof).and_then(|mut it| compare(part, &*protocol, &mut it));
            (place, (source, outcome))
        };
        let (mut outcomes, mut steps, mut next) = (BTreeMap::new(), 0, Next::Begin);
        parallel_runs::run(all, threads.number(), &self.interrupt, job, |result| {
            match &result {
                Some((_, (_, Ok(it)))) if it.difference.is_none() => steps += it.counts.steps,
                Some(_) => next = Next::BeginNoMore,
                None => {}
            }
            outcomes.extend(result);
            let done = Share { done: outcomes.len() as u64, all };
            self.progress.show(format!("{name}: {} steps, parts:", count(steps)), Some(done));
            next
        });
        self.progress.clear();
        let mut sum = Sum::default();
        for (source, outcome) in outcomes.into_values() {
            // An interrupt ends the processes of the model too.
            if sum.difference.is_some() || (outcome.is_err() && self.interrupt.requested()) {
                break;
            }
            let outcome = outcome.map_err(no_answer)?;
            *sum.counts.entry(source).or_default() += outcome.counts;
            sum.difference = outcome.difference.map(|difference| (source, difference));
        }
        Ok(sum)
    }

    fn of_one(
        &mut self,
        out: &mut Output,
        root: &Path,
        protocol: &SharedProtocol,
    ) -> Result<(Exit, serde_json::Value), Failure> {
        let Sum { counts, difference } = self.sum(protocol, "comparing")?;
        let sources: BTreeMap<_, _> =
            counts.iter().map(|(source, it)| (source.name(), it)).collect();
        let steps: u64 = counts.values().map(|it| it.steps).sum();
        let mut results = json!({ "sources": sources, "steps": steps });
        let row = |(source, it): (&Source, &Counts)| {
            let texts = [source.name(), source.about()].map(str::to_owned);
            texts.into_iter().chain([it.steps, it.restarts, it.writes].map(count))
        };
        let header = ["source", "description", "steps", "restarts", "writes"];
        out.print(&table(&header, counts.iter().map(row), 2..));
        let (exit, sentence) = match difference {
            Some((_, difference)) => {
                let report = Report::of(self.smallest(difference, protocol)?, root)?;
                out.print(&report.text());
                results["difference"] = report.json();
                (Exit::Diverged, report.sentence())
            }
            None if self.interrupt.requested() => (Exit::Incomplete, INTERRUPTED.to_owned()),
            None => {
                let what = "raft-core and the Lean model produce the same state and effects";
                let steps = count(steps);
                (
                    Exit::Fine,
                    format!("EQUAL: {what} in {steps} steps. This is a test, not a proof."),
                )
            }
        };
        writeln!(out, "\n{}", wrap(&sentence, ""));
        Ok((exit, results))
    }

    fn smallest(
        &mut self,
        found: Difference,
        protocol: &SharedProtocol,
    ) -> Result<Difference, Failure> {
        let mut model = Model::start(&self.proof).map_err(no_answer)?;
        let mut difference =
            |case: &Case| Difference::of(case, &**protocol, model.answer(case).ok()?);
        // A panic of raft-core was printed once already.
        let hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(|_| {}));
        let smallest = shrink(found.case.clone(), |case| {
            self.progress.show("shrinking the counterexample", None);
            difference(case).is_some()
        });
        let smallest = difference(&smallest).unwrap_or(found);
        std::panic::set_hook(hook);
        self.progress.clear();
        Ok(smallest)
    }

    fn of_mutants(
        &mut self,
        out: &mut Output,
        all: Vec<Mutant>,
    ) -> Result<(Exit, serde_json::Value), Failure> {
        let (mut rows, mut results, mut unnoticed) = (Vec::new(), Vec::new(), Vec::new());
        for mutant in all {
            let id = mutant.id.clone();
            let found = self.sum(&(Arc::new(mutant) as SharedProtocol), &id)?.difference;
            if self.interrupt.requested() {
                writeln!(out, "{INTERRUPTED}");
                return Ok((Exit::Incomplete, json!({ "mutants": results })));
            }
            let source = found.as_ref().map(|(source, _)| source.name());
            let field = found.and_then(|(_, it)| it.fields().into_iter().next()).map(|it| it.path);
            results.push(json!({ "id": id, "source": source, "field": field }));
            unnoticed.extend(source.is_none().then(|| id.clone()));
            rows.push([id, source.unwrap_or("none").to_owned(), field.unwrap_or_default()]);
        }
        let (exit, sentence) = if unnoticed.is_empty() {
            (Exit::Fine, format!("NOTICED: all {} mutants differ from the model.", rows.len()))
        } else {
            (
                Exit::Vacuous,
                format!(
                    "UNNOTICED: no test case distinguishes {} from the model.",
                    unnoticed.join(", ")
                ),
            )
        };
        out.print(&table(&["mutant", "source", "first field that differs"], rows, 3..));
        writeln!(out, "\n{}", wrap(&sentence, ""));
        Ok((exit, json!({ "mutants": results })))
    }
}

const INTERRUPTED: &str = "INCOMPLETE: interrupted before all steps were compared.";

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn no_answer(error: ModelError) -> Failure {
    let advice = "if a type of raft-core has changed, change it in specs/proof/Core and in \
                  specs/proof/Compare/Formats.lean too";
    Failure::input(error.to_string(), advice)
}
