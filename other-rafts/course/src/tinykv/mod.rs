//! Checks the package `raft` of a solution of PingCAP's TinyKV: projects 2A, 2C and 3A.
//!
//! The driver in `go/tinykv` simulates raftstore, the layer that hosts Raft in TinyKV. Random runs by [`raft_hunt`]
//! look for safety violations, panics and stalls. The verdict HOLDS requires exhaustive searches by [`raft_driver`].
//!
//! | job | files |
//! | --- | --- |
//! | build and run the driver | `program` |
//! | search for failures | `plan`, `explore` |
//! | explain a run | `record`, `blame`, `explain`, `test_file` |

mod blame;
mod explain;
mod explore;
mod plan;
mod program;
mod record;
mod test_file;

use std::path::Path;
use std::time::Instant;

use raft_cli::quantity::count;
use raft_driver::{Input, RunStep};
use raft_hunt::{Finding, Harm, Script};

use crate::build::go::Go;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::options::Options;
use crate::shared::part::{Part, Violation};
use crate::shared::verdict::Verdict;
use explore::{End, Weight};
use plan::{Plan, Project, TASKS, Task, Theme};
use program::{Program, Setup, Written};
use record::Story;

/// The maximum number of unbounded fields that the searches ignore.
const MAX_IGNORED: usize = 8;

const LEFT_OUT: &str = "raftstore (2B, 3B) is not checked: raftcheck simulates it.";

const LIMITS: &str = "HOLDS: no safety violation or panic occurs within the bounds of the searches marked \"all\", or \
    in any random run. Only random runs check that a cluster recovers. A membership change is proposed only after the \
    previous one is applied.";

const IGNORES_APPLIED: &str = "Note: after a restart, Ready returns the entries up to Config.Applied again. The check \
    skips them. Your raftstore must skip them too, or newRaft must set applied.";

const CONFIRMED: &str = "Confirmed: as a Go test, this run fails on your unchanged code too.";

const NOT_CONFIRMED: &str = "As a Go test, this run does not fail on your unchanged code. In raftcheck's copy, \
    math/rand always returns the same number.";

const NO_TEST: &str =
    "This run was replayed on fresh servers, which had at least 80 rounds to recover.";

/// Checks the implemented projects, until the first violation.
pub(crate) fn check(go: &Go, package: &Path, options: &Options<'_>) -> Result<Vec<Part>, Error> {
    let deadline = Deadline::new(options.time_limit, options.interrupt);
    let program = Program::new(go, package, options.memory_limit)?;
    let written = match program.build(deadline)? {
        Some(errors) => {
            Err(format!("The solution builds, but not with raftcheck's driver:\n{errors}"))
        }
        None => match program.probe(deadline) {
            _ if deadline.is_interrupted() => return Err(Error::Interrupted),
            None => Err("The solution hangs or exits in a run without faults.".to_owned()),
            Some(it) if it.unfit.is_empty() => Ok(it),
            Some(it) => Err(format!("The solution lacks the skeleton's field {}.", it.unfit)),
        },
    };
    let mut parts = match written {
        Ok(written) => {
            let (deadline, projects) = (deadline.renewed(options.time_limit), Default::default());
            let (ignored, leads) = Default::default();
            Check { options, program, written, deadline, projects, ignored, leads, seed: 0 }
                .run()?
        }
        Err(cause) => cannot_check(&cause),
    };
    let is_fine = parts.iter().all(|it| it.violation.is_none());
    let holds = is_fine && parts.iter().any(|it| it.verdict == Verdict::Holds);
    let lines = [LEFT_OUT].into_iter().chain(holds.then_some(LIMITS)).map(str::to_owned).collect();
    parts.push(Part {
        name: "raftstore".to_owned(),
        verdict: Verdict::Skipped,
        lines,
        violation: None,
    });
    Ok(parts)
}

fn cannot_check(cause: &str) -> Vec<Part> {
    let text = format!("No verdict: raftcheck cannot check the solution. {cause}");
    let part = |project: Project| Part {
        name: project.name().to_owned(),
        verdict: Verdict::Incomplete,
        lines: Vec::from_iter((project == Project::Replication).then(|| text.clone())),
        violation: None,
    };
    Project::ALL.map(part).into()
}

/// How far a project has been checked.
#[derive(Default)]
struct Progress {
    /// The coverage of the searches that have finished; see [`Plan::shows`].
    complete: Vec<(Theme, bool)>,
    /// A line of the report for each search.
    searches: Vec<String>,
    runs: u64,
    /// A suspected problem that prevents the verdict `HOLDS`.
    doubt: Option<String>,
    /// The note about a violated obligation without an observable failure.
    remark: Option<String>,
    finding: Option<(Verdict, Violation)>,
}

struct Check<'c> {
    options: &'c Options<'c>,
    program: Program<'c>,
    written: Written,
    deadline: Deadline<'c>,
    projects: [Progress; 3],
    /// The fields that grow without bound, which the searches ignore.
    ignored: Vec<String>,
    /// Runs from searches and from earlier findings, which later fuzzing uses as seeds.
    leads: Vec<(Theme, Script)>,
    seed: u64,
}

impl Check<'_> {
    fn run(mut self) -> Result<Vec<Part>, Error> {
        for (task, percent) in TASKS {
            let Some(setup) = task.theme().setup(&self.written) else { continue };
            if self.deadline.is_over() || self.has(Verdict::Violated) {
                break;
            }
            let time = (self.options.time_limit / 100 * percent).min(self.deadline.left());
            let (deadline, name) = (self.deadline.renewed(time), task.theme().project().name());
            match task {
                Task::Hunt(theme, servers, steps) => {
                    (self.options.progress)(&format!("{name}: random runs"));
                    let leads = self.leads.len();
                    self.hunt(theme, &setup, servers, steps, deadline)?;
                    // The short first round of fuzzing may stop just after it finds a wrong step, so give it a second
                    // round.
                    if steps.is_some() && self.leads.len() > leads && !self.has(Verdict::Violated) {
                        self.hunt(
                            theme,
                            &setup,
                            servers,
                            steps,
                            deadline.renewed(time.min(self.deadline.left())),
                        )?;
                    }
                }
                Task::Search(plan) => {
                    (self.options.progress)(&format!("{name}: {plan}"));
                    self.search(plan, &plan.setup(setup), deadline)?;
                }
            }
        }
        let is_stopped = self.has(Verdict::Violated);
        Ok(Project::ALL.map(|project| self.part(project, is_stopped)).into())
    }

    fn has(&self, verdict: Verdict) -> bool {
        self.projects.iter().any(|it| it.finding.as_ref().is_some_and(|it| it.0 == verdict))
    }

    fn hunt(
        &mut self,
        theme: Theme,
        setup: &Setup,
        servers: &[u64],
        max_steps: Option<u64>,
        deadline: Deadline<'_>,
    ) -> Result<(), Error> {
        self.seed += 1;
        let mut options = raft_hunt::Options::default();
        (options.seed, options.threads) = (self.seed, self.options.threads);
        let leads = self.leads.iter().filter(|it| it.0 == theme).map(|it| it.1.clone());
        (options.servers, options.stored) = (servers.to_vec(), leads.collect());
        options.most_steps = max_steps;
        let (hunted, best) = explore::hunt(&self.program.driver(setup), &options, deadline);
        let progress = &mut self.projects[theme.project() as usize];
        progress.runs += hunted.runs;
        if let Some(failure) = hunted.failure {
            progress.doubt.get_or_insert(format!("Random runs stopped early: {failure}."));
        }
        let Some((weight, finding)) = best else { return Ok(()) };
        self.leads.push((theme, finding.script.clone()));
        self.consider(weight, &finding, setup)
    }

    /// Runs an exhaustive search, and restarts it whenever it finds another field to ignore.
    fn search(&mut self, plan: Plan, setup: &Setup, deadline: Deadline<'_>) -> Result<(), Error> {
        let began = Instant::now();
        let (end, states) = loop {
            let setup = Setup { search: true, ignored: self.ignored.clone(), ..setup.clone() };
            let driver = self.program.driver(&setup);
            match explore::search(&driver, plan, self.options.threads, deadline) {
                (End::Grows(field), _)
                    if !self.ignored.contains(&field) && self.ignored.len() < MAX_IGNORED =>
                {
                    self.ignored.push(field);
                }
                ended => break ended,
            }
        };
        let progress = &mut self.projects[plan.theme.project() as usize];
        let extent = format!("{} states, {:.1} s", count(states), began.elapsed().as_secs_f64());
        progress.searches.push(match &end {
            End::Complete => format!("{plan}: all {extent}"),
            End::Unfinished => format!("{plan}: unfinished after {extent}"),
            End::Run(_, property) => format!("{plan}: a run violates {}", property.name()),
            End::Grows(field) => format!("{plan}: abandoned because {field} grows without bound"),
            End::GivenUp(reason) => format!("{plan}: abandoned because {reason}"),
        });
        match end {
            End::Complete => progress.complete.push(plan.shows()),
            End::Run(script, _) => {
                let doubt = "A search stopped at a counterexample that could not be confirmed.";
                progress.doubt.get_or_insert(doubt.to_owned());
                let deadline = deadline.renewed(self.options.time_limit / 50);
                self.leads.push((plan.theme, script));
                self.hunt(plan.theme, setup, &[plan.servers], None, deadline)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Explains and confirms a finding. A suspicion or a remark is skipped if one of the same severity is already
    /// known.
    fn consider(&mut self, weight: Weight, finding: &Finding, setup: &Setup) -> Result<(), Error> {
        let project = project_of(finding, setup) as usize;
        let is_known = match weight {
            Weight::Violation => false,
            Weight::Suspicion => self.has(Verdict::Suspected),
            Weight::Remark => self.projects.iter().any(|it| it.remark.is_some()),
        };
        if is_known {
            return Ok(());
        }
        (self.options.progress)("confirming the counterexample");
        let tracer = self.program.driver(&Setup { trace: true, ..setup.clone() });
        let panics = finding.harm() == Harm::Halt;
        let story = Story::of(&tracer, &finding.run).filter(|it| it.panic().is_some() == panics);
        let Some(story) = story else {
            let doubt = format!(
                "A run violated {}, but the violation did not reproduce on replay.",
                finding.headline()
            );
            self.projects[project].doubt.get_or_insert(doubt);
            return Ok(());
        };
        if let Some(panic) = story.panic().filter(|it| !it.is_of_the_solution()) {
            let text =
                "This may be caused by raftcheck, which runs a solution in an empty directory:";
            self.projects[project].doubt.get_or_insert(format!("{text} {}", panic.value));
            return Ok(());
        }
        if weight == Weight::Remark {
            self.projects[project].remark = Some(explain::remark(finding, &story));
            // Overlapping membership changes do not count, because the solution's own raftstore may reject the second.
            if !explore::has_two_changes(finding) {
                self.projects[project]
                    .doubt
                    .get_or_insert("A run violates an obligation.".to_owned());
            }
            return Ok(());
        }
        let test = (finding.harm() != Harm::Stall).then(|| {
            test_file::test(&self.program, setup, &story, &explain::damage(finding, &story))
        });
        let (is_sure, remark) = match &test {
            Some(test) if self.program.fails(&test.text, self.deadline)? => (true, CONFIRMED),
            Some(_) => (false, NOT_CONFIRMED),
            None => (true, NO_TEST),
        };
        let verdict = if is_sure && weight == Weight::Violation {
            Verdict::Violated
        } else {
            Verdict::Suspected
        };
        let explanation = explain::explanation(verdict.word(), finding, &story, &[remark]);
        let property = explain::property(finding, &story);
        // A report shows only one run. An earlier suspected run becomes a doubt, which still prevents `HOLDS` for its
        // project.
        for progress in &mut self.projects {
            if let Some((_, earlier)) = progress.finding.take() {
                progress.doubt = Some(format!("Another run may violate {}.", earlier.property));
            }
        }
        self.projects[project].finding =
            Some((verdict, Violation { property, explanation, test, log: None }));
        Ok(())
    }

    fn part(&mut self, project: Project, is_stopped: bool) -> Part {
        let progress = std::mem::take(&mut self.projects[project as usize]);
        let is_open = |(task, _): &(Task, u32)| {
            matches!(task, Task::Search(plan) if  plan.theme.project() == project
                && plan.theme.setup(&self.written).is_some() && !progress.complete.contains(&plan.shows()))
        };
        let holds = !TASKS.iter().any(is_open)
            && progress.doubt.is_none()
            && !self.deadline.is_interrupted();
        let (name, missing) = (project.name().to_owned(), project.missing(&self.written));
        let (verdict, violation) = progress.finding.unzip();
        let verdict = verdict.unwrap_or(match missing {
            // After a violation, it is unknown whether the remaining projects are implemented.
            _ if is_stopped => Verdict::Stopped,
            Some(_) if progress.doubt.is_none() => Verdict::NotYet,
            None if holds => Verdict::Holds,
            _ => Verdict::Incomplete,
        });
        let mut lines = Vec::new();
        if violation.is_none() && !is_stopped {
            lines.extend(missing.map(str::to_owned).into_iter().chain(progress.searches));
            lines.extend(
                (progress.runs > 0).then(|| format!("{} random runs", count(progress.runs))),
            );
            let needs_time = verdict == Verdict::Incomplete && progress.doubt.is_none();
            let advice = "No violation was found, but a search that HOLDS requires did not finish.";
            lines.extend(progress.doubt.or(needs_time.then(|| advice.to_owned())));
            lines.extend(progress.remark);
            let ignores = project == Project::Replication && self.written.ignores_applied;
            lines.extend(ignores.then(|| IGNORES_APPLIED.to_owned()));
        }
        Part { name, verdict, lines, violation }
    }
}

/// Returns the latest project whose features the run uses.
fn project_of(finding: &Finding, setup: &Setup) -> Project {
    let healing = finding.run.stuck.iter().flat_map(|it| &it.steps);
    // A panic or a stall may be caused by a snapshot that was due but never sent.
    let may_be_compaction =
        setup.lagging && matches!(finding.cause.check.harm(), Harm::Halt | Harm::Stall);
    let has_snapshot =
        |step: &RunStep| step.message.as_ref().is_some_and(|it| it.text.contains("Snapshot:"));
    let project = |step: &RunStep| match step.action.input {
        Input::Transfer { .. } if setup.transfers => Project::Members,
        Input::ChangeMembers { .. } if setup.members => Project::Members,
        Input::Snapshot if setup.snapshots => Project::Snapshots,
        _ if has_snapshot(step) || may_be_compaction => Project::Snapshots,
        _ => Project::Replication,
    };
    let projects = finding.run.steps.iter().chain(healing).map(project);
    projects.max_by_key(|it| *it as usize).unwrap_or(Project::Replication)
}
