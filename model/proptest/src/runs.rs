//! The runs of a check that has passed, for a replay on another implementation.

use std::fmt::Display;

use raft_checker::runs::lenient::Test;
use raft_core::Paper;
use raft_trace::ClusterTrace;

use crate::progress::Progress;
use crate::random_runs::Schedule;
use crate::regressions::Regressions;
use crate::report::describe_end;
use crate::shrink::shrink;

/// The runs in which a property has held: the stored ones, and then those of its check.
///
/// Of a search, these are not all runs. They are enough to contain every step that one server took in it, in every state
/// of that server.
pub struct Runs {
    stored: Vec<ClusterTrace>,
    generated: Generated,
    regressions: Regressions,
}

pub(crate) enum Generated {
    /// A schedule takes a hundredth of the memory of its run.
    Schedules(Vec<Schedule>),
    Traces(Vec<ClusterTrace>),
}

impl Runs {
    pub(crate) fn new(
        stored: Vec<ClusterTrace>,
        generated: Generated,
        regressions: Regressions,
    ) -> Runs {
        Runs { stored, generated, regressions }
    }

    /// Replays every run on an implementation, which says how it differs from the model. `raft_conform::production_node`
    /// is the production server. It is compared with the model after each step, so the property holds of it as well.
    ///
    /// # Panics
    ///
    /// If it differs in a run. That run is shrunk, shown and stored like one that fails a property.
    #[track_caller]
    pub fn replay_on<E: Display>(&self, implementation: impl Fn(&ClusterTrace) -> Result<(), E>) {
        let mut progress = Progress::new();
        let differing = self.traces().enumerate().find_map(|(done, trace)| {
            progress.show(format_args!("replayed {done} runs"));
            Some((implementation(&trace).err()?, trace))
        });
        let Some((difference, trace)) = differing else { return };
        let run = Test::of(&Paper).run_actions(&trace.settings, &trace.actions);
        let run = shrink(run, &|it| implementation(it).is_err());
        let difference = implementation(&run.trace(String::new())).err().unwrap_or(difference);
        let report = describe_end(&run, "The node differs from the model", &difference.to_string());
        let command = "To replay it with crashes and failing disks:\n    raftgate conform --trace";
        panic!("{report}\n{}", self.regressions.store(&run, command));
    }

    fn traces(&self) -> impl Iterator<Item = ClusterTrace> {
        let (schedules, traces) = match &self.generated {
            Generated::Schedules(schedules) => (&schedules[..], &[][..]),
            Generated::Traces(traces) => (&[][..], &traces[..]),
        };
        let again = |it: &Schedule| it.run(Test::of(&Paper)).trace(String::new());
        self.stored.iter().chain(traces).cloned().chain(schedules.iter().map(again))
    }
}
