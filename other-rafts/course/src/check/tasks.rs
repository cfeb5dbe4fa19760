//! Schedules the search for a failing run: random runs, fuzzing and exhaustive searches take turns.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use raft_driver::{Obstacle, Property, Run, Verdict};

use crate::build::go::Go;
use crate::build::solution::Solution;
use crate::explain::cause::{Cause, causes};
use crate::kv;
use crate::report::{Searched, SolutionReport};
use crate::run::harness::{Detail, Harness, TIME_TO_RECORD};
use crate::run::script::Script;
use crate::search::exhaustive::{LeftOut, Plan, all_have_the_commit, explore, restless_field};
use crate::search::hunt::hunt;
use crate::search::random_runs::walk;
use crate::search::script_of_run;
use crate::search::shrink_script::{Shrunk, shrink};
use crate::shared::damage::{Damage, Failure};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::options::Options;
use crate::shared::stage::Stage::{self, Crashes, Elections, Replication, Snapshots};

const TIME_TO_REPRODUCE: Duration = Duration::from_millis(400);
const TIME_TO_SHRINK: Duration = Duration::from_secs(6);

/// The time for finding further runs with the same failure. The shortest run is reported.
const TIME_FOR_RIVALS: Duration = Duration::from_millis(1500);

const HARMLESS: &str = "\nFigure 13 discards these entries. They can never be committed, so they cause a failure only \
    together with another bug.";

const COMMIT_BY_ALL: &str = "A leader commits an entry of an earlier term that all servers have. That is safe \
    (5.4.2), so the searches skip own-term-commit. They detect such a commit by a mere majority only if it causes a \
    failure.";

#[derive(Clone, Copy)]
enum Task {
    /// Random runs with this number of servers.
    Walk(Stage, usize),
    Hunt,
    Pursue,
    KeyValue,
    Search(Plan),
}

/// The tasks of a check in order, each with its maximum share of the time limit, in percent. Quick tasks come first, so
/// that most bugs are found within seconds. Each stage gets a small search before any stage gets a larger one.
const TASKS: &[(Task, u32)] = &[
    (Task::Walk(Elections, 3), 1),
    (Task::Walk(Replication, 3), 2),
    (Task::Walk(Crashes, 3), 2),
    (Task::Walk(Elections, 5), 1),
    (Task::Walk(Snapshots, 3), 6),
    (Task::Walk(Replication, 5), 3),
    (Task::Hunt, 10),
    (Task::Walk(Replication, 3), 7),
    (Task::Walk(Replication, 5), 8),
    (Task::Walk(Crashes, 5), 2),
    (Task::Walk(Crashes, 3), 3),
    (Task::Pursue, 12),
    (Task::Walk(Snapshots, 3), 6),
    (Task::KeyValue, 50),
    (Task::Search(Plan::of(Elections, 1, 0)), 24),
    (Task::Search(Plan::of(Crashes, 1, 1)), 26),
    (Task::Search(Plan::of(Replication, 1, 1)), 24),
    (Task::Search(Plan::of(Snapshots, 1, 1)), 50),
    (Task::Search(Plan::of(Elections, 2, 0)), 10),
    (Task::Pursue, 50),
    (Task::Walk(Snapshots, 3), 12),
    (Task::Walk(Snapshots, 5), 3),
    (Task::Search(Plan::of(Elections, 2, 0).late()), 15),
    (Task::Search(Plan::of(Crashes, 2, 1)), 30),
    (Task::Search(Plan::of(Replication, 2, 2)), 60),
    (Task::Search(Plan::of(Elections, 3, 0)), 10),
    (Task::Search(Plan::of(Snapshots, 1, 2)), 12),
    (Task::Search(Plan::of(Crashes, 2, 2)), 100),
];

type Found = Option<(Script, Damage)>;

pub(crate) struct Tasks<'c> {
    go: &'c Go,
    solution: &'c Solution,
    options: &'c Options<'c>,
    pub(crate) harness: Harness,
    deadline: Deadline<'c>,
    pub(crate) report: SolutionReport,
    left_out: LeftOut,
    /// The fuzzer's runs that have not yet led to an observable failure. The first and the latest run of each cause are
    /// kept, and the key's flag is true for the latest.
    suspects: BTreeMap<(String, bool), (Stage, Script)>,
    /// The next unused seed for a random run.
    seed: u64,
    /// The number of tasks that have finished without finding a failing run.
    done: usize,
}

impl<'c> Tasks<'c> {
    /// Creates the schedule, and starts the clock for the time limit.
    pub(crate) fn new(
        go: &'c Go,
        solution: &'c Solution,
        options: &'c Options<'c>,
        harness: Harness,
        report: SolutionReport,
    ) -> Tasks<'c> {
        let (deadline, left_out) =
            (Deadline::new(options.time_limit, options.interrupt), LeftOut::default());
        Tasks {
            go,
            solution,
            options,
            harness,
            deadline,
            report,
            left_out,
            suspects: BTreeMap::new(),
            seed: 1,
            done: 0,
        }
    }

    /// Continues with the tasks until a run fails, or all tasks are done.
    pub(crate) fn find(&mut self) -> Result<Found, Error> {
        while let Some(&(task, percent)) = TASKS.get(self.done) {
            let time = (self.options.time_limit / 100 * percent).min(self.deadline.left());
            let is_due = |stage| self.report.is_checked(stage) && !self.deadline.is_over();
            let found = match task {
                Task::Walk(stage, servers) if is_due(stage) => {
                    (self.options.progress)(&format!("{stage}: random runs"));
                    self.walk(stage, &Script::empty(servers, 0), time)?
                }
                Task::Hunt => match Stage::ALL[1..].iter().rfind(|it| is_due(**it)) {
                    Some(stage) => self.hunt(*stage, time)?,
                    None => None,
                },
                Task::Search(plan)
                    if is_due(plan.stage())
                        && self.report.wants(plan.fitted(&self.harness.profile)) =>
                {
                    self.search(plan.fitted(&self.harness.profile), time)?
                }
                Task::Pursue => self.pursue(time)?,
                Task::KeyValue => {
                    self.key_value(self.options.time_limit / 100 * percent)?;
                    None
                }
                _ => None,
            };
            if found.is_some() || self.report.violations().next().is_some() {
                return Ok(found);
            }
            self.done += 1;
        }
        // If a stage has no complete search, spend the remaining time on random runs.
        match Stage::ALL.into_iter().rfind(|stage| self.report.is_open(*stage)) {
            Some(stage) => self.walk(stage, &Script::empty(3, 0), self.deadline.left()),
            None => Ok(None),
        }
    }

    /// Checks the key/value service on top of the Raft. This does not use up the Raft lab's time limit.
    fn key_value(&mut self, time: Duration) -> Result<(), Error> {
        let left = self.deadline.left();
        if self.options.stages == Stage::ALL
            && self.report.finding.is_none()
            && !self.deadline.is_interrupted()
        {
            self.report.parts.extend(kv::check(self.go, self.solution, self.options, time)?);
        }
        self.deadline = self.deadline.renewed(left);
        Ok(())
    }

    fn walk(&mut self, stage: Stage, beginning: &Script, time: Duration) -> Result<Found, Error> {
        let (first, features) = (self.seed, self.harness.profile.up_to(stage));
        let script = |number| Script { seed: first + number, ..beginning.clone() };
        let walked = walk(
            &self.harness,
            script,
            features,
            self.options.threads,
            self.deadline.renewed(time),
        )?;
        self.seed += walked.runs;
        self.report.stage(stage).random_runs += walked.runs;
        if let Some(text) = walked.not_repeated {
            self.report.doubt(
                stage,
                &format!("This happened in a random run, but does not reproduce reliably: {text}"),
            );
        }
        let Some((script, Failure { damage, text })) = walked.found else { return Ok(None) };
        match (damage, self.harness.profile.shared_goroutine()) {
            (Damage::HarnessFailed, _) => self.report.give_up(stage, &text),
            (Damage::NoRecovery, Some(shared)) => {
                self.report.give_up(stage, &format!("{text} {shared}"));
            }
            _ => return Ok(Some((script, damage))),
        }
        Ok(None)
    }

    /// Fuzzes, and continues each finding with random runs until one causes a failure that a service can observe.
    fn hunt(&mut self, stage: Stage, time: Duration) -> Result<Found, Error> {
        (self.options.progress)(&format!("{stage}: hunt (fuzzing)"));
        let (harness, threads, deadline) =
            (self.harness.fresh(), self.options.threads, self.deadline.renewed(time));
        let shared = Mutex::new((self, Ok(None)));
        let hunted = hunt(&harness, harness.profile.up_to(stage), threads, deadline, &|finding| {
            let (tasks, found) = &mut *shared.lock().expect("nothing panics while it is held");
            let (name, script) = (finding.cause.name(), script_of_run::script(&finding.run));
            *found = tasks.walk(stage, &script, TIME_TO_REPRODUCE);
            let is_later = tasks.suspects.contains_key(&(name.clone(), false));
            tasks.suspects.insert((name, is_later), (stage, script));
            !matches!(found, Ok(None))
        });
        let (tasks, found) = shared.into_inner().expect("nothing panics while it is held");
        tasks.report.stage(stage).random_runs += hunted.runs;
        tasks
            .report
            .notes
            .extend(hunted.failure.map(|it| format!("The hunt (fuzzing) stopped early: {it}")));
        found
    }

    /// Continues the fuzzer's findings with more random runs. A finding that violates an obligation prevents `HOLDS`
    /// for its stage even if no failure follows, and is kept for the next attempt, unless it is known to be harmless.
    fn pursue(&mut self, time: Duration) -> Result<Found, Error> {
        let suspects = std::mem::take(&mut self.suspects);
        let mut causes = Vec::new();
        for (name, (stage, script)) in &suspects {
            causes.extend(self.cause(script)?.map(|it| (*stage, script, it, name)));
        }
        for (stage, script, ..) in &causes {
            let share = time / u32::try_from(causes.len()).unwrap_or(1);
            if let Some(found) = self.walk(*stage, script, share)? {
                return Ok(Some(found));
            }
        }
        let mut harmless = None;
        for (stage, script, cause, name) in causes {
            let own = Some(script.stage()).filter(|it| self.report.is_checked(*it));
            if cause.is_harmless {
                harmless.get_or_insert(cause.without_damage() + HARMLESS);
            } else {
                self.report.doubt(own.unwrap_or(stage), &cause.without_damage());
                self.suspects.insert(name.clone(), (stage, script.clone()));
            }
        }
        self.report.notes.extend(harmless);
        Ok(None)
    }

    /// Runs an exhaustive search. Restarts it whenever it finds a field or a property to ignore, or needs a different
    /// bound on heartbeats.
    fn search(&mut self, mut plan: Plan, time: Duration) -> Result<Found, Error> {
        (self.options.progress)(&format!("{}: {plan}", plan.stage()));
        let (stage, deadline) = (plan.stage(), self.deadline.renewed(time));
        for field in std::mem::take(&mut self.harness.profile.counters) {
            self.ignore(field);
        }
        loop {
            let report =
                explore(&self.harness, plan, &self.left_out, self.options.threads, deadline);
            let searched = Searched::of(plan, &report);
            let again = if let Some(run) = &report.run {
                if let Some(found) =
                    self.walk(stage, &script_of_run::script(run), 5 * TIME_TO_REPRODUCE)?
                {
                    return Ok(Some(found));
                }
                self.report.is_checked(stage) && self.dismiss(stage, run)?
            } else if let Some(field) = report.obstacle.as_ref().and_then(restless_field)
                && !self.left_out.fields.iter().any(|it| it == field)
            {
                self.ignore(field.to_owned());
                true
            } else {
                let former = plan.heartbeats;
                plan.heartbeats = match (&report.obstacle, former) {
                    // If the solution's fields do not show the state of its timers, the number of heartbeats must be
                    // bounded.
                    (Some(Obstacle::Forgotten(_)), None) => {
                        Some(plan.terms.max(plan.commands.into()).min(2))
                    }
                    // Some leaders need one heartbeat to send an entry, and another to commit it.
                    (None, Some(few @ ..3)) if report.summary.verdict == Verdict::Vacuous => {
                        Some(few + 1)
                    }
                    _ => former,
                };
                plan.heartbeats != former
            };
            if !again || deadline.is_over() {
                self.report.add(searched);
                return Ok(None);
            }
        }
    }

    fn ignore(&mut self, field: String) {
        self.report.notes.push(format!(
            "The field {field} is a counter, a timer or a random value, so the searches ignore it."
        ));
        self.left_out.fields.push(field);
    }

    /// Records a search's counterexample that led to no observable failure. Returns whether the search can restart with
    /// the violated property disabled.
    fn dismiss(&mut self, stage: Stage, run: &Run) -> Result<bool, Error> {
        let Some(property) = run.broken().next() else { return Ok(false) };
        let text = format!(
            "A run found by a search violates {} on a network that can also duplicate messages. Under labrpc's rules, \
             no run with the same beginning caused a failure.",
            property.name()
        );
        match property {
            // This property is about persisted state, which only a crash could expose.
            Property::CommittedOnMajority => self.report.notes.push(text),
            Property::OwnTermCommit if all_have_the_commit(run) => {
                self.report.notes.push(COMMIT_BY_ALL.to_owned());
            }
            _ => {
                let cause = self.cause(&script_of_run::script(run))?;
                self.report.doubt(stage, &cause.map_or(text, |it| it.without_damage()));
                return Ok(false);
            }
        }
        self.left_out.properties.insert(property);
        Ok(true)
    }

    /// Replays a script that causes no observable failure, and returns the obligation that it violates.
    fn cause(&mut self, script: &Script) -> Result<Option<Cause>, Error> {
        let deadline = self.deadline.renewed(TIME_TO_RECORD);
        let played = self.harness.play(script, None, Detail::Records, deadline)?;
        Ok(played.and_then(|it| causes(&it, Damage::DifferentCommands).pop()))
    }

    /// Shrinks a run, and a few other random runs with the same failure. Returns the shortest, but prefers a run
    /// without late requests.
    pub(crate) fn shortest(&mut self, script: &Script, damage: Damage) -> Result<Shrunk, Error> {
        let rivalry = self.deadline.renewed(TIME_FOR_RIVALS);
        let mut best =
            shrink(&mut self.harness, script, damage, self.deadline.renewed(TIME_TO_SHRINK))?;
        while let Some((rival, other)) =
            self.walk(best.script.stage(), &Script::empty(3, 0), rivalry.left())?
        {
            if other == damage {
                let rival = shrink(&mut self.harness, &rival, damage, rivalry)?;
                best = std::cmp::min_by_key(best, rival, |it| {
                    (it.script.late_request().is_some(), it.script.steps.len())
                });
            }
        }
        Ok(best)
    }
}
