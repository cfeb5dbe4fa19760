//! The runs of a check that has passed: their summary, and their replay on another implementation.

use std::fmt::Display;

use itertools::Itertools as _;
use raft_checker::runs::lenient::Test;
use raft_core::Paper;
use raft_support::quantity::{count, counted};
use raft_support::text_width::wrap;
use raft_trace::ClusterTrace;

use crate::closure::Claim;
use crate::coverage::Coverage;
use crate::progress::{Progress, print};
use crate::random_runs::Schedule;
use crate::regressions::Regressions;
use crate::report::describe_end;
use crate::seed::Seed;
use crate::shrink::shrink;
use crate::tally::Tally;

/// The runs in which a property has held: the stored ones, and then those of its check.
///
/// Of a search, these are not all runs. They are enough to contain every step that one server took in it, in every state
/// of that server.
pub struct Runs {
    pass: Pass,
    /// It is `None` for a closure that is only borrowed.
    claim: Option<Claim>,
    regressions: Regressions,
}

/// The result of a check that has passed.
pub(crate) struct Pass {
    /// The name of the check, to follow the word "passed".
    pub(crate) what: String,
    /// Sentences about its assumptions and further results.
    pub(crate) notes: Vec<String>,
    /// The `coverage` as text.
    pub(crate) table: String,
    pub(crate) coverage: Coverage,
    pub(crate) stored: Vec<ClusterTrace>,
    pub(crate) generated: Generated,
}

pub(crate) enum Generated {
    /// A schedule takes a hundredth of the memory of its run.
    Schedules(Vec<Schedule>, Seed),
    Traces(Box<dyn Fn(Show<'_>) + Send + Sync>),
}

/// Gets runs as long as it returns true.
pub(crate) type Show<'a> = &'a mut dyn FnMut(ClusterTrace) -> bool;

impl Runs {
    /// Prints what a check has covered, and returns its runs.
    pub(crate) fn announce(pass: Pass, claim: Option<Claim>, regressions: Regressions) -> Runs {
        let mutant = claim.as_ref().and_then(|it| it.mutant.as_ref());
        let stored = counted(pass.stored.len() as u64, "stored run");
        let stored = (!pass.stored.is_empty()).then(|| format!("It also passed {stored}."));
        let survivor = mutant.map(|it| format!("It has NOT noticed the mutant {}.", it.id));
        let notes = pass.notes.iter().chain(&stored).chain(&survivor);
        let notes = notes.map(|it| wrap(it, "    ") + "\n").join("");
        print(&format!("{}\n{notes}{}", passed(&pass.what), pass.table));
        Runs { pass, claim, regressions }
    }

    /// Returns the number of states or steps of the check that had a [`label`](crate::label). Stored runs do not count.
    pub fn count(&self, label: &str) -> u64 {
        self.pass.coverage.labels.get(label).map_or(0, |it| it.total)
    }

    /// Replays every run on an implementation, which says how it differs from the model. `raft_conform::production_node`
    /// is the production server. It is compared with the model after each step, so the property holds of it as well.
    ///
    /// # Panics
    ///
    /// If it differs in a run. That run is shrunk, shown and stored like one that fails a property. Also if these are the
    /// runs of a [mutant](crate::Property::mutant).
    #[track_caller]
    pub fn replay_on<E: Display>(&self, implementation: impl Fn(&ClusterTrace) -> Result<(), E>) {
        if let Some(id) = self.claim.as_ref().and_then(|it| Some(&it.mutant.as_ref()?.id)) {
            panic!("Only the model can run the mutant {id}. Replay a check without a mutant.");
        }
        let replay = || self.replay(&|run| implementation(run).map_err(|it| it.to_string()));
        let result = match self.pass.generated {
            Generated::Schedules(_, seed) => seed.named_on_failure(replay),
            Generated::Traces(_) => replay(),
        };
        if let Err(report) = result {
            panic!("{report}");
        }
    }

    fn replay(
        &self,
        implementation: &dyn Fn(&ClusterTrace) -> Result<(), String>,
    ) -> Result<(), String> {
        let (mut progress, mut runs, mut steps, mut differing) = (Progress::new(), 0, 0, None);
        self.show_traces(&mut |trace| {
            progress.show(format_args!("replayed {runs} runs"));
            (runs, steps) = (runs + 1, steps + trace.actions.len() as u64);
            differing = implementation(&trace).err().map(|difference| (trace, difference));
            differing.is_none()
        });
        if let Some((trace, difference)) = differing {
            let run = Test::of(&Paper).run_actions(&trace.settings, &trace.actions);
            let run = shrink(run, &|it| implementation(it).is_err());
            let difference = implementation(&run.trace(String::new())).err().unwrap_or(difference);
            let table = describe_end(&run, "The node differs from the model", &difference);
            let command =
                "To replay it with crashes and failing disks:\n    raftgate conform --trace";
            let stored = self.regressions.store(&run, command);
            return Err(format!("The replay fails in this shrunk run:\n\n{table}\n{stored}"));
        }
        let (runs, steps) = (count(runs), count(steps));
        print(&passed(&format!("the replay of {runs} runs with {steps} steps.")));
        Ok(())
    }

    fn show_traces(&self, show: Show<'_>) {
        if !self.pass.stored.iter().cloned().all(&mut *show) {
            return;
        }
        let schedules = match &self.pass.generated {
            Generated::Traces(traces) => return traces(show),
            Generated::Schedules(schedules, _) => schedules,
        };
        // The runs have passed, so the search for a recovery at their ends is not repeated.
        let mut again = |test: Test<'_>| {
            let test = Test { checks_built_in: false, ..test };
            schedules.iter().all(|it| show(it.run(test).trace(String::new())));
        };
        match self.claim.as_ref().filter(|_| !self.pass.coverage.removed.is_empty()) {
            Some(with_assumption) => with_assumption.with_test(&Tally::default(), again),
            None => again(Test::of(&Paper)),
        }
    }
}

/// Begins a summary with the name of the test, because the tests of one process share a terminal.
fn passed(what: &str) -> String {
    let thread = std::thread::current();
    let name = thread.name().filter(|it| *it != "main").unwrap_or("The property");
    wrap(&format!("{name} passed {what}"), "")
}
