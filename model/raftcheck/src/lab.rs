//! `raftcheck lab`: checks solutions of the Raft lab of MIT's 6.5840.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;

use itertools::Itertools as _;
use raft_cli::file::{Destination, FileError};
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::{INTERVAL, Progress, Share};
use raft_cli::text::printable_line;
use raft_course::{Error, Go, Options, Outcome, Solution, SolutionReport, Stage};
use raft_view::exit_code::Exit;

use crate::args::LabArgs;
use crate::failure::{Failure, refuse_without_effect};

pub(crate) fn run(args: &LabArgs) -> Result<Exit, Failure> {
    let files = destinations(args)?;
    let has_stdout = files.iter().flatten().any(Destination::is_stdout);
    let mut out = if has_stdout { Output::stderr() } else { Output::stdout() };
    let [test, log, page, json] = files;
    let solutions = raft_course::find(&args.folder)?;
    for (file, option) in [(&test, "--write-test"), (&log, "--write-log")] {
        refuse_without_effect(
            file.is_some() && solutions.len() > 1,
            option,
            "with several solutions",
        )?;
    }
    let lab = Lab { args, go: Go::find()?, names: names(&args.folder, &solutions), solutions };
    let outcomes = if lab.solutions.len() == 1 {
        vec![lab.one(&mut out, test, log)?]
    } else {
        lab.many(&mut out)
    };
    if let Some(json) = json {
        let results = BTreeMap::from([("solutions", &outcomes)]);
        let pretty = serde_json::to_string_pretty(&results).expect("results are plain data");
        json.write((pretty + "\n").as_bytes())?;
    }
    if let Some(page) = page {
        page.write(raft_course::page(&outcomes).as_bytes())?;
    }
    out.finish()?;
    Ok(outcomes.iter().map(Outcome::exit).min().unwrap_or(Exit::Fine))
}

/// Checks that the test, the log, the page and the JSON can be written, as far as they are wanted.
fn destinations(args: &LabArgs) -> Result<[Option<Destination>; 4], FileError> {
    let paths = [&args.write_test, &args.write_log, &args.html, &args.json].map(Option::as_deref);
    let is_file = |path: &Path| path != Path::new("-");
    if args.force && !paths.into_iter().flatten().any(is_file) {
        return Err(FileError::NothingToForce);
    }
    let open = |path| match Destination::new(path, args.force && is_file(path)) {
        Err(FileError::Exists { path, .. }) => Err(FileError::Exists { path, can_force: true }),
        opened => opened,
    };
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
}

/// What the check of a solution tells the thread that prints.
enum News {
    Begins(String),
    Ended(usize, Box<Result<SolutionReport, Error>>),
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
        match (&report.finding, test) {
            (Some(finding), Some(file)) => {
                file.write(finding.test.as_bytes())?;
                writeln!(
                    out,
                    "The test is written. With it beside raft.go, run: {}",
                    finding.test_command()
                );
            }
            (Some(_), None) => {
                writeln!(out, "To get that test, add --write-test raftcheck_test.go");
            }
            (None, test) if test.is_some() || log.is_some() => {
                writeln!(out, "\nThere is no run to write.");
            }
            (None, _) => {}
        }
        if let Some((finding, file)) = report.finding.as_ref().zip(log) {
            file.write(finding.log.as_bytes())?;
        }
        Ok(Outcome::new(self.names[0].clone(), Ok(report)))
    }

    fn many(&self, out: &mut Output) -> Vec<Outcome> {
        let width = self
            .names
            .iter()
            .map(|name| printable_line(name).chars().count())
            .fold("solution".len(), usize::max);
        let mut row = |name: &str, cells: [&str; 4], remark: &str| {
            let cells = cells.map(|cell| format!("{cell:12}")).concat();
            writeln!(out, "{}", format!("{name:width$}  {cells}{remark}").trim_end());
        };
        row("solution", ["3A", "3B", "3C", "3D"], "what is wrong");
        let mut outcomes = Vec::new();
        self.check_all(|place, result| {
            let outcome = Outcome::new(self.names[place].clone(), result);
            row(&printable_line(&outcome.name), outcome.verdicts(), &outcome.remark());
            outcomes.push(outcome);
        });
        let counts = outcomes.iter().counts_by(|it| it.exit().code());
        let [fine, violated, open] = [Exit::Fine, Exit::Violated, Exit::Incomplete]
            .map(|it| counts.get(&it.code()).unwrap_or(&0));
        writeln!(
            out,
            "\n{} solutions. Holds as far as written: {fine}. Violated: {violated}. Incomplete: {open}.",
            outcomes.len()
        );
        writeln!(out, "For the bounds and the runs, check one solution alone, or add --html FILE.");
        outcomes
    }

    /// Checks as many solutions side by side as there are threads. `take` gets the results in their order.
    fn check_all(&self, mut take: impl FnMut(usize, Result<SolutionReport, Error>)) {
        let (interrupt, next, all) =
            (Interrupt::listen(), AtomicUsize::new(0), self.solutions.len());
        let side_by_side = self.args.threads.number().min(all);
        let (sender, news) = mpsc::sync_channel(side_by_side);
        let work = |sender: mpsc::SyncSender<News>| {
            let tell =
                |news| sender.send(news).expect("news are read until all threads have ended");
            let options = Options {
                stages: if self.args.stage.is_empty() { &Stage::ALL } else { &self.args.stage },
                time_limit: self.args.time_limit,
                memory_limit: self.args.memory_limit.as_u64(),
                threads: self.args.threads.number() / side_by_side,
                race: self.args.race,
                interrupt: &interrupt,
                progress: &|what| tell(News::Begins(what.to_owned())),
            };
            for place in std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed))
                .take_while(|it| *it < all)
            {
                tell(News::Ended(
                    place,
                    Box::new(raft_course::check(&self.go, &self.solutions[place], &options)),
                ));
            }
        };
        thread::scope(|scope| {
            for sender in std::iter::repeat_n(sender, side_by_side) {
                scope.spawn(|| work(sender));
            }
            let (mut progress, mut doing, mut ended, mut taken) =
                (Progress::new(), String::new(), BTreeMap::new(), 0);
            while taken < all {
                progress.show(
                    &doing,
                    (all > 1).then_some(Share { done: taken as u64, all: all as u64 }),
                );
                match news.recv_timeout(INTERVAL) {
                    Ok(News::Begins(what)) => doing = what,
                    Ok(News::Ended(place, result)) => drop(ended.insert(place, result)),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => break,
                }
                while let Some(result) = ended.remove(&taken) {
                    progress.clear();
                    take(taken, *result);
                    taken += 1;
                }
            }
        });
    }
}
