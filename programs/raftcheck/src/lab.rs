//! `raftcheck lab`: checks solutions of the Raft lab of MIT's 6.5840.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::time::Instant;

use itertools::Itertools as _;
use raft_cli::file::{Destination, FileError};
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::{Progress, Share};
use raft_cli::text::printable_line;
use raft_course::{Error, Go, GoTest, Options, Outcome, Solution, SolutionReport, Stage};
use raft_verify_clusters::side_by_side;
use raft_view::checklist::Case;
use raft_view::exit_code::Exit;

use crate::args::LabArgs;
use crate::failure::{Failure, refuse_without_effect};
use crate::skeleton::Class;
use crate::suite::{Suite, digest};

pub(crate) fn run(args: &LabArgs) -> Result<Exit, Failure> {
    let files = destinations(args)?;
    let has_stdout = files.iter().flatten().any(Destination::is_stdout);
    let out = if has_stdout { Output::stderr() } else { Output::stdout() };
    let [test, log, page, json] = files;
    let ((mut out, junit), began) = (args.part.junit.open(out)?, Instant::now());
    let class = args.skeleton.as_ref().map(|it| Class::new(&args.folder, it)).transpose()?;
    let (all, solutions) = if let Some(class) = &class {
        class.solutions().unzip()
    } else {
        let solutions = raft_course::find(&args.folder)?;
        (names(&args.folder, &solutions), solutions)
    };
    for (file, option) in [(&test, "--write-test"), (&log, "--write-log")] {
        let is_useless = file.is_some() && solutions.len() > 1;
        refuse_without_effect(is_useless, option, "with several solutions")?;
    }
    let shard = args.part.shard.unwrap_or_default();
    refuse_without_effect(all.len() == 1 && shard.count() > 1, "--shard", "with one solution")?;
    let (names, solutions) = shard.take(all.iter().cloned().zip(solutions)).unzip();
    let lab = Lab { args, go: Go::find()?, solutions, names, class };
    let outcomes =
        if all.len() == 1 { vec![lab.one(&mut out, test, log)?] } else { lab.many(&mut out) };
    let suite = Suite { seconds: began.elapsed().as_secs_f64(), ..suite(args, &all, &outcomes) };
    junit.write(&suite)?;
    if let Some(json) = json {
        let results = suite.beside(BTreeMap::from([("solutions", &outcomes)]), args.part.shard);
        let pretty = serde_json::to_string_pretty(&results).expect("results are plain data");
        json.write((pretty + "\n").as_bytes())?;
    }
    if let Some(page) = page {
        page.write(raft_course::page(&outcomes).as_bytes())?;
    }
    out.finish()?;
    Ok(suite.checklist.exit())
}

/// Returns a case for each solution that was checked. `all` are the names of those of all shards.
fn suite(args: &LabArgs, all: &[String], outcomes: &[Outcome]) -> Suite {
    let case = |it: &Outcome| {
        let message = format!("{} {}", it.verdicts().join(" "), it.remark());
        let report = it.report.as_ref().filter(|_| it.exit() != Exit::Fine);
        let details = report.map_or_default(|report| report.show(args.table.width()));
        Case::checked(&it.name, it.exit(), message.trim_end()).with_details(details)
    };
    let class = digest(&all.join("\n"));
    Suite {
        command: "lab".to_owned(),
        work: format!(
            "{} solutions ({class:016x}), stages {:?}, races: {}",
            all.len(),
            args.stage,
            args.race
        ),
        claim: "Every solution holds in the stages that it implements.".to_owned(),
        counts: [("solutions".to_owned(), outcomes.len() as u64)].into(),
        seconds: 0.0,
        checklist: outcomes.iter().map(case).collect(),
    }
}

/// Checks that the test, the log, the page and the JSON can be written, as far as they are wanted.
fn destinations(args: &LabArgs) -> Result<[Option<Destination>; 4], FileError> {
    let paths = [&args.write_test, &args.write_log, &args.html, &args.json].map(Option::as_deref);
    let is_file = |path: &Path| path != Path::new("-");
    if args.force && !paths.into_iter().flatten().any(is_file) {
        return Err(FileError::NothingToForce);
    }
    let open = |path| Destination::forceable(path, args.force && is_file(path));
    let [test, log, page, json] = paths.map(|path| path.map(open).transpose());
    Ok([test?, log?, page?, json?])
}

/// Returns for each solution the shortest beginning of its path in the folder that no other one has.
fn names(folder: &Path, solutions: &[Solution]) -> Vec<String> {
    let folder = folder.canonicalize().unwrap_or_default();
    let is_own = |path: &&Path| {
        *path != folder && solutions.iter().filter(|it| it.package.starts_with(path)).count() == 1
    };
    let name = |solution: &Solution| {
        let own =
            solution.package.ancestors().take_while(is_own).last().filter(|_| solutions.len() > 1);
        own.and_then(|it| it.strip_prefix(&folder).ok()).unwrap_or(&folder).display().to_string()
    };
    solutions.iter().map(name).collect()
}

struct Lab<'a> {
    args: &'a LabArgs,
    go: Go,
    solutions: Vec<Solution>,
    names: Vec<String>,
    class: Option<Class>,
}

impl Lab<'_> {
    fn one(
        &self,
        out: &mut Output,
        test: Option<Destination>,
        log: Option<Destination>,
    ) -> Result<Outcome, Failure> {
        let mut result = Err(Error::Interrupted);
        self.check_all(|_, checked| result = checked);
        let report = result?;
        out.print(&report.show(self.args.table.width()));
        let is_missing = (test.is_some() && report.test().is_none())
            || (log.is_some() && report.log().is_none());
        match (report.test(), test) {
            (Some(GoTest { text, beside, command, .. }), Some(file)) => {
                file.write(text.as_bytes())?;
                writeln!(out, "Wrote the Go test. With it next to {beside}, run: {command}");
            }
            (Some(_), None) => {
                writeln!(
                    out,
                    "To save the counterexample as a Go test, add --write-test raftcheck_test.go"
                );
            }
            (None, _) => {}
        }
        if is_missing {
            writeln!(out, "\nThere is no counterexample to write.");
        }
        if let Some((text, file)) = report.log().zip(log) {
            file.write(text.as_bytes())?;
        }
        Ok(Outcome::new(self.names[0].clone(), Ok(report)))
    }

    fn many(&self, out: &mut Output) -> Vec<Outcome> {
        let widths = self.names.iter().map(|name| printable_line(name).chars().count());
        let width = widths.fold("solution".len(), usize::max);
        let mut row = |name: &str, cells: [&str; 4], other: &str, remark: &str| {
            let cells = cells.map(|cell| format!("{cell:12}")).concat();
            writeln!(out, "{}", format!("{name:width$}  {cells}{other:12}{remark}").trim_end());
        };
        row("solution", ["3A", "3B", "3C", "3D"], "key/value", "what is wrong");
        let mut outcomes = Vec::new();
        self.check_all(|place, result| {
            let outcome = Outcome::new(self.names[place].clone(), result);
            row(
                &printable_line(&outcome.name),
                outcome.verdicts(),
                outcome.key_value(),
                &outcome.remark(),
            );
            outcomes.push(outcome);
        });
        let counts = outcomes.iter().counts_by(|it| it.exit().code());
        let [fine, violated, open, empty] =
            [Exit::Fine, Exit::Violated, Exit::Incomplete, Exit::Vacuous]
                .map(|it| counts.get(&it.code()).unwrap_or(&0));
        let empty = if *empty == 0 { String::new() } else { format!(" Not implemented: {empty}.") };
        writeln!(
            out,
            "\n{} solutions. Holds as far as implemented: {fine}. Violated: {violated}. Incomplete: {open}.{empty}",
            outcomes.len()
        );
        writeln!(
            out,
            "For bounds and counterexamples, check a single solution, or add --html FILE."
        );
        outcomes
    }

    /// Checks as many solutions side by side as there are threads. `take` gets the results in their order.
    fn check_all(&self, mut take: impl FnMut(usize, Result<SolutionReport, Error>)) {
        let (interrupt, all) = (Interrupt::listen(), self.solutions.len());
        let at_once = self.args.threads.number().min(all);
        let activity = Mutex::new(String::new());
        let doing = || activity.lock().expect("nothing panics while it is held");
        let job = |place: usize| {
            let options = Options {
                stages: if self.args.stage.is_empty() { &Stage::ALL } else { &self.args.stage },
                time_limit: self.args.time_limit,
                memory_limit: self.args.memory_limit.as_u64(),
                threads: self.args.threads.number() / at_once,
                race: self.args.race,
                interrupt: &interrupt,
                progress: &|what| what.clone_into(&mut doing()),
            };
            let result = raft_course::check(&self.go, &self.solutions[place], &options);
            let result = result.map(|it| it.requesting(&self.args.stage));
            match &self.class {
                Some(class) => class.with_own_paths(&self.names[place], result),
                None => result,
            }
        };
        let (mut progress, mut taken) = (Progress::new(), 0);
        side_by_side::run(all, at_once, job, |results| {
            for result in results {
                progress.clear();
                take(taken, result);
                taken += 1;
            }
            if taken < all {
                let share = Share { done: taken as u64, all: all as u64 };
                progress.show(doing().as_str(), (all > 1).then_some(share));
            }
            true
        });
    }
}
