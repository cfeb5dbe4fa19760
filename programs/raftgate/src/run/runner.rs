//! Runs checks, two at a time: those that wait beside those that compute.

use std::path::PathBuf;
use std::process::Command;
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::Progress;
use raft_support::text_width::wrap;

use super::cache::{Cache, file_name};
use super::counterexample;
use super::job::{self, Ended};
use super::plan::{Check, ExitCodes, Plan};
use super::programs::Programs;
use super::results::{CheckResult, Status};
use crate::failure::Failure;
use crate::files::create_folder;

/// The time between two looks at the running checks.
const PAUSE: Duration = Duration::from_millis(10);

/// The exit code of cargo for code that does not compile.
const NOT_COMPILED: i32 = 101;

/// A check with everything that is known about it before it runs.
pub(crate) struct Planned {
    pub(crate) check: Check,
    pub(crate) key: String,
    pub(crate) passed: Option<CheckResult>,
    /// The time that it took last.
    pub(crate) last: Option<Duration>,
}

/// What the checks of a run share.
pub(crate) struct Runner<'p> {
    pub(crate) root: PathBuf,
    pub(crate) plan: &'p Plan,
    pub(crate) programs: Programs,
    /// The folder for logs and reports of checks.
    pub(crate) state: PathBuf,
    pub(crate) deadline: Option<Instant>,
    pub(crate) interrupt: Interrupt,
}

struct Running<'s> {
    check: &'s Check,
    began: Instant,
    thread: ScopedJoinHandle<'s, Result<CheckResult, Failure>>,
}

/// Returns the place in the queue of the check that begins now, if one does.
///
/// A check that computes uses all cores, so these run one by one, the quickest first. Of those that wait, the longest
/// begins first: at the end it would run alone.
fn next(queue: &[&Planned], running: &[Running<'_>]) -> Option<usize> {
    if running.len() >= 2 || running.iter().any(|it| it.check.alone) {
        return None;
    }
    // These come first, so nothing runs yet.
    if let Some(alone) = queue.iter().position(|it| it.check.alone) {
        return Some(alone);
    }
    let has_idle_cores = running.iter().all(|it| it.check.waits);
    let computes = queue.iter().position(|it| !it.check.waits).filter(|_| has_idle_cores);
    computes.or_else(|| queue.iter().rposition(|it| it.check.waits))
}

impl Runner<'_> {
    /// Decides checks that are sorted by their time, and prints each result. Returns them in the order of the plan.
    pub(crate) fn decide_all(
        &self,
        planned: &[Planned],
        cache: &Cache,
        out: &mut Output,
    ) -> Result<Vec<CheckResult>, Failure> {
        let mut results = Vec::new();
        for passed in planned.iter().filter_map(|it| it.passed.clone()) {
            let result = CheckResult { unchanged: true, ..passed };
            print(out, &result);
            results.push(result);
        }
        let mut queue: Vec<&Planned> = planned.iter().filter(|it| it.passed.is_none()).collect();
        thread::scope(|scope| {
            let (mut running, mut progress) = (Vec::new(), Progress::new());
            while results.len() < planned.len() {
                while let Some(place) = next(&queue, &running) {
                    let planned = queue.remove(place);
                    let thread = scope.spawn(|| self.run_check(planned));
                    running.push(Running { check: &planned.check, began: Instant::now(), thread });
                }
                let label = |it: &Running<'_>| {
                    format!("{} {} s", it.check.name, it.began.elapsed().as_secs())
                };
                let (done, all, names) =
                    (results.len(), planned.len(), running.iter().map(label).join(", "));
                // Checks differ too much in length for an estimate of the time that is left.
                progress.show(format!("{done} of {all} done; {names}"), None);
                thread::sleep(PAUSE);
                for ended in running.extract_if(.., |it| it.thread.is_finished()) {
                    let result = ended
                        .thread
                        .join()
                        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
                    progress.clear();
                    print(out, &result);
                    cache.put(&result);
                    results.push(result);
                }
            }
            Ok::<_, Failure>(())
        })?;
        let place = |name: &str| self.plan.checks.iter().position(|check| check.name == name);
        results.sort_by_key(|result| place(&result.name));
        Ok(results)
    }

    /// Returns the time that is left of the tier's budget; none if it has no limit.
    fn time_left(&self) -> Option<Duration> {
        self.deadline.map(|end| end.saturating_duration_since(Instant::now()))
    }

    /// Returns why a check cannot begin.
    fn obstacle(&self, check: &Check) -> Option<(Status, String)> {
        if self.time_left().is_some_and(|left| left.is_zero()) {
            let because = "the tier exceeded its time budget in specs/gate.toml".to_owned();
            return Some((Status::Incomplete, because));
        }
        if self.interrupt.requested() {
            return Some((Status::Incomplete, "interrupted".to_owned()));
        }
        let source = self.programs.newer_source(&self.root, check, self.plan)?;
        let (program, source) = (&check.command[0], source.display());
        let because = format!(
            "{program} is older than {source}; rebuild it with `cargo build --bin {program}`, or omit \
             --programs"
        );
        Some((Status::Unusable, because))
    }

    fn run_check(&self, planned: &Planned) -> Result<CheckResult, Failure> {
        let Planned { check, key, .. } = planned;
        let mut result = CheckResult {
            name: check.name.clone(),
            about: check.about.clone(),
            command: check.command.join(" ").replace("{out}", "target/raftgate/out"),
            status: Status::Incomplete,
            because: None,
            exit_code: None,
            unchanged: false,
            seconds: 0.0,
            budget_seconds: check.budget.as_secs_f64(),
            key: key.clone(),
            output: String::new(),
            report: None,
            counterexamples: Vec::new(),
        };
        if let Some((status, because)) = self.obstacle(check) {
            (result.status, result.because) = (status, Some(format!("not started: {because}")));
            return Ok(result);
        }
        let files = self.files(&check.name)?;
        let budget = self.time_left().map_or(check.budget, |left| left.min(check.budget));
        let (program, is_ours) = self.programs.find(&self.root, &check.command[0]);
        let mut arguments: Vec<String> = check.command[1..]
            .iter()
            .map(|word| word.replace("{out}", &files.out.to_string_lossy()))
            .collect();
        if check.reports {
            let report = files.report.to_string_lossy().into_owned();
            arguments.extend(["--json".to_owned(), report, "--force".to_owned()]);
        }
        let mut command = Command::new(&program);
        command.args(arguments).current_dir(&self.root);
        let finished = job::run(command, &files.log, budget, || self.interrupt.requested());
        let finished = match finished {
            Ok(finished) => finished,
            Err(error) => {
                result.status = Status::Unusable;
                result.because = Some(format!("{}: {error}", program.display()));
                return Ok(result);
            }
        };
        result.seconds = finished.took.as_secs_f64();
        result.output = finished.output;
        match finished.ended {
            Ended::ByItself(code) => {
                result.exit_code = code;
                let has_verdicts = check.exit_codes == ExitCodes::Raftcheck;
                result.status = match code {
                    Some(NOT_COMPILED) if has_verdicts => Status::Unusable,
                    _ => Status::of_exit_code(code, is_ours || has_verdicts),
                };
            }
            Ended::OutOfBudget if budget < check.budget => {
                result.because =
                    Some("the tier exceeded its time budget in specs/gate.toml".to_owned());
            }
            Ended::OutOfBudget => {
                result.because =
                    Some("the check exceeded its time budget in specs/gate.toml".to_owned());
            }
            Ended::Interrupted => result.because = Some("interrupted".to_owned()),
        }
        if let Ok(text) = std::fs::read_to_string(&files.report) {
            result.report = serde_json::from_str(&text).ok();
            result.counterexamples =
                result.report.as_ref().map_or_default(counterexample::of_report);
        }
        Ok(result)
    }

    /// Makes the places for the files of a check, without those of an earlier run.
    fn files(&self, name: &str) -> Result<Files, Failure> {
        let name = file_name(name);
        let [logs, reports, out] = ["logs", "reports", "out"].map(|part| self.state.join(part));
        let files = Files {
            log: logs.join(format!("{name}.log")),
            report: reports.join(format!("{name}.json")),
            out: out.join(&name),
        };
        let _ = std::fs::remove_file(&files.report);
        let _ = std::fs::remove_dir_all(&files.out);
        for folder in [&logs, &reports, &files.out] {
            create_folder(folder)?;
        }
        Ok(files)
    }
}

/// Prints the result of a check, with the end of its output unless it passed.
fn print(out: &mut Output, result: &CheckResult) {
    let CheckResult { name, status, seconds, .. } = result;
    let status = status.name();
    if result.unchanged {
        writeln!(out, "{status:10} {:>8}  {name}", "cached");
        return;
    }
    writeln!(out, "{status:10} {seconds:>6.1} s  {name}");
    if let Some(because) = &result.because {
        writeln!(out, "{}", wrap(because, "    "));
    }
    if result.status != Status::Passed {
        for line in result.last_lines() {
            writeln!(out, "    | {line}");
        }
        writeln!(out, "    Rerun: {}", result.command);
    }
}

/// The places for the files of a check.
struct Files {
    log: PathBuf,
    report: PathBuf,
    out: PathBuf,
}
