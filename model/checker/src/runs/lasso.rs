//! The counterexample to a liveness property: a run up to the end of the faults, and a fair run from there into a loop
//! that never reaches the goal.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_support::text_width::wrap_to;
use raft_trace::{Action, ClusterTrace, LassoMarks, Subject};
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;
use raft_view::run::Run;

use super::replay::Replay;
use super::trace_file;
use crate::cluster::Cluster;
pub use crate::fair_runs::LassoError;
use crate::fair_runs::cancellation::Cancellation;
use crate::fair_runs::{
    Case, Deliveries, FairRuns, Fairness, Goal, Outcome, Question, Servers, Start, Validated,
    validate,
};
use crate::node_properties::can_recover::{self, Recovery};
use crate::query::Query;
use crate::query::formula::Liveness;
use crate::query::liveness::Pending;
use crate::query::run_states::RunStates;

/// A run that shows why a liveness property does not hold in every fair run. Its fairness has been tested.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Lasso {
    /// The run, from the first boot of the cluster to the end of one pass of the loop.
    pub trace: ClusterTrace,
    /// Where the faults end and the loop begins, and what the loop shows.
    pub marks: LassoMarks,
    is_of_recovery: bool,
    sentences: Vec<String>,
    /// The steps of the loop that keep an election timer from running out.
    resets: Vec<usize>,
}

/// A liveness property in the state where the faults end.
struct Stem<'a> {
    trace: &'a ClusterTrace,
    protocol: &'a dyn Protocol,
    cluster: Cluster,
    recovery: Recovery,
    /// The query and its pending assignments, or `None` for `can-recover`.
    query: Option<(&'a Liveness, Pending)>,
}

impl<'a> Stem<'a> {
    fn of(
        trace: &'a ClusterTrace,
        steps: usize,
        query: Option<&'a Query>,
        protocol: &'a dyn Protocol,
        cancellation: &Cancellation,
    ) -> Result<Stem<'a>, LassoError> {
        let (settings, actions) =
            (&trace.settings, trace.actions.get(..steps).ok_or(LassoError::Marks)?);
        let mut cluster = Cluster::boot(settings, protocol);
        let states = RunStates::of(cluster.clone(), settings, protocol, actions);
        for (number, action) in (1..).zip(actions) {
            cluster.act(settings, protocol, action).map_err(|_| LassoError::Impossible(number))?;
        }
        cluster.history = states.last_history().clone();
        let liveness =
            query.map(|it| it.liveness.as_ref().ok_or(LassoError::Reached)).transpose()?;
        let query = liveness.map(|it| (it, states.pending(it, cancellation)));
        Ok(Stem { trace, protocol, cluster, recovery: Recovery::of(settings), query })
    }

    fn question(&self) -> Question<'_> {
        let goal =
            self.query.as_ref().map_or(&self.recovery as &dyn Goal, |(liveness, _)| *liveness);
        Question { settings: &self.trace.settings, protocol: self.protocol, goal }
    }

    /// Returns the cases, and whether the property demands every fair run in them.
    fn cases(&self, start: Start<'_>, fairness: Fairness) -> (Vec<Case>, bool) {
        match &self.query {
            Some((liveness, pending)) => {
                (liveness.cases(pending, start, fairness), fairness.demands_every_run_of_queries())
            }
            None => can_recover::cases(start, fairness),
        }
    }

    /// Tests the steps after the stem for one assignment, and describes them.
    fn lasso(
        &self,
        trace: ClusterTrace,
        marks: LassoMarks,
        bindings: &[usize],
    ) -> Result<(Lasso, Servers), LassoError> {
        let run = validate(
            self.question(),
            &self.cluster,
            bindings,
            &trace.actions,
            (marks.faults_end, marks.loop_start),
        )?;
        let waiting = match &self.query {
            Some((liveness, _)) if !liveness.permits(run.live, bindings) => {
                return Err(LassoError::NoMajority);
            }
            Some((liveness, _)) => Some(run.look(bindings, |it| liveness.waiting(it))),
            None => run.look(bindings, |it| self.recovery.waiting(it)).map(|it| it.to_string()),
        };
        let mut sentences = sentences(&trace, marks, &run, waiting);
        let is_of_recovery = self.query.is_none();
        if marks.can_leave && marks.is_violation && !is_of_recovery {
            sentences.push(
                "To accept a property that holds with probability 1, set `probability-1`."
                    .to_owned(),
            );
        }
        Ok((Lasso { trace, marks, is_of_recovery, sentences, resets: run.resets }, run.live))
    }

    /// Returns whether the search shows that the goal stays reachable, whichever order of deliveries it is given.
    fn can_reach_goal(&self, case: &Case) -> bool {
        let (servers, in_flight) =
            (self.cluster.servers.iter().collect_vec(), self.cluster.in_flight().collect_vec());
        let mut settings = [Deliveries::Rounds, Deliveries::Any]
            .into_iter()
            .cartesian_product([&[], &in_flight[..]]);
        settings.all(|(deliveries, in_flight)| {
            let start = Start { servers: &servers, in_flight, history: &self.cluster.history };
            let runs = FairRuns::of_one_run(Fairness { deliveries, ..Fairness::default() });
            runs.judge(self.question(), start, std::slice::from_ref(case), false)
                .is_ok_and(|it| !Outcome::is_undecided(it))
        })
    }
}

impl Lasso {
    /// Searches the fair runs after `stem`, a run that ends when the faults end. `query` is a liveness query, or `None`
    /// for `can-recover`. Prefers a run from which the goal is unreachable to a loop that can be left. Returns `None` if
    /// it finds neither.
    pub fn find(
        stem: &ClusterTrace,
        query: Option<&Query>,
        protocol: &dyn Protocol,
        fairness: Fairness,
    ) -> Option<Lasso> {
        Lasso::find_in(&FairRuns::new(fairness, Vec::new(), Arc::default()), stem, query, protocol)
    }

    /// Does the work of [`find`](Lasso::find) with what a graph knows already, unless that graph is cancelled.
    pub(crate) fn find_in(
        runs: &FairRuns,
        stem: &ClusterTrace,
        query: Option<&Query>,
        protocol: &dyn Protocol,
    ) -> Option<Lasso> {
        let (fairness, cancellation) = (runs.fairness, runs.cancellation());
        let end = Stem::of(stem, stem.actions.len(), query, protocol, cancellation).ok()?;
        let (servers, in_flight) =
            (end.cluster.servers.iter().collect_vec(), end.cluster.in_flight().collect_vec());
        // A query loses the messages in flight. For `can-recover` they may also arrive.
        let arriving = [&in_flight[..], &[]].into_iter().skip(usize::from(query.is_some()));
        [false, true].into_iter().cartesian_product(arriving).find_map(
            |(accepts_loop, arriving)| {
                let start =
                    Start { servers: &servers, in_flight: arriving, history: &end.cluster.history };
                let (cases, demands_every_run) = end.cases(start, fairness);
                let case = &cases[runs.judge(end.question(), start, &cases, accepts_loop).err()?];
                let lost = in_flight[arriving.len()..].iter().map(|it| Action::Drop((*it).clone()));
                let before = stem.actions.iter().cloned().chain(lost).collect_vec();
                FairRuns::counterexamples(
                    fairness.deliveries,
                    end.question(),
                    start,
                    case,
                    cancellation,
                )
                .into_iter()
                .find_map(|it| {
                    let mut marks = LassoMarks::default();
                    (marks.faults_end, marks.loop_start) =
                        (stem.actions.len(), it.loop_start.map(|it| before.len() + it));
                    (marks.can_leave, marks.is_violation) =
                        (it.can_leave, !it.can_leave || demands_every_run);
                    let trace = ClusterTrace {
                        actions: [&before[..], &it.actions].concat(),
                        ..stem.clone()
                    };
                    end.lasso(trace, marks, &case.bindings).ok().map(|(lasso, _)| lasso)
                })
            },
        )
    }

    /// Tests that a stored trace is a fair lasso that never reaches the goal. `query` is as for [`find`](Lasso::find).
    ///
    /// # Errors
    ///
    /// The first reason why it is not.
    #[expect(clippy::needless_pass_by_value, reason = "the lasso owns its trace")]
    pub fn check(
        trace: ClusterTrace,
        marks: LassoMarks,
        query: Option<&Query>,
        protocol: &dyn Protocol,
    ) -> Result<Lasso, LassoError> {
        let end = Stem::of(&trace, marks.faults_end, query, protocol, &Cancellation::default())?;
        let assignments =
            end.query.as_ref().map_or_else(|| Pending::from([Vec::new()]), |(_, it)| it.clone());
        let mut error = LassoError::Reached;
        for bindings in assignments {
            match end.lasso(trace.clone(), marks, &bindings) {
                Ok((_, live))
                    if !marks.can_leave && end.can_reach_goal(&Case { live, bindings }) =>
                {
                    error = LassoError::CanLeave;
                }
                Ok((lasso, _)) => return Ok(lasso),
                Err(LassoError::Reached) => {}
                Err(other) => error = other,
            }
        }
        Err(error)
    }

    /// Returns the run for tables and diagrams, with its loop marked.
    ///
    /// # Panics
    ///
    /// If a step is not possible, because `protocol` is not the one that the lasso was made with.
    pub fn run(&self, protocol: &dyn Protocol) -> Run {
        let ClusterTrace { settings, actions, .. } = &self.trace;
        let replay =
            Replay::of_steps(Cluster::boot(settings, protocol), settings, actions, Some(protocol));
        let mut run = Run::from(&replay.expect("the steps of a lasso have been tested"));
        self.resets.iter().for_each(|step| run.steps[*step].text += ", resets timer");
        run.loop_start = self.marks.loop_start.filter(|it| *it < actions.len());
        if self.marks.loop_start.is_none() && self.is_of_recovery {
            run.violation = actions
                .len()
                .checked_sub(1)
                .map(|last| (last, PropertySet::from_iter([Property::CanRecover])));
        }
        run
    }

    /// Explains the lasso in indented lines of at most `width` columns.
    pub fn explain(&self, width: usize) -> String {
        self.sentences.iter().map(|it| wrap_to(it, "    ", width) + "\n").collect()
    }

    /// Serializes the lasso as a trace file. `subject` names the query and the mutant.
    pub fn to_bytes(&self, mut subject: Subject) -> Vec<u8> {
        subject.lasso = Some(self.marks);
        trace_file::to_bytes(&self.trace, subject)
    }
}

fn sentences(
    trace: &ClusterTrace,
    marks: LassoMarks,
    run: &Validated,
    waiting: Option<String>,
) -> Vec<String> {
    let faults = match marks.faults_end + run.last_faults {
        0 => "There are no faults".to_owned(),
        last => format!("The faults end after step {last}"),
    };
    let down = Servers::first(usize::try_from(trace.settings.servers).unwrap_or(0)) - run.live;
    let down = match down.ids().count() {
        0 => String::new(),
        1 => format!(", and {} stays down", down.ids().join("")),
        _ => format!(", and {} stay down", down.ids().join(" and ")),
    };
    let (last, waiting) = (
        trace.actions.len(),
        waiting.unwrap_or_else(|| "the end of the servers' messages".to_owned()),
    );
    let Some(loop_start) = marks.loop_start else {
        let server = trace.actions.last().and_then(Action::server).iter().join("");
        let clause = format!(
            "The clause that fails: no needless election. A leader of the newest term has just sent its heartbeats, but \
             they leave the election timer of {server} running. It runs out at step {last}."
        );
        return vec![format!("{faults}{down}."), format!("Still waiting: {waiting}."), clause];
    };
    let steps = match last - loop_start {
        0 => "Nothing happens any more".to_owned(),
        1 => format!("Step {last} repeats for ever"),
        _ => format!("Steps {} to {last} repeat for ever", loop_start + 1),
    };
    let how = match run {
        Validated { is_livelock: true, .. } => ": a livelock, in which the messages never stop",
        Validated { is_exact: false, .. } => ", with ever higher terms",
        Validated { .. } => "",
    };
    let exit = match (marks.can_leave, marks.is_violation) {
        (false, _) => "No fair run leads from this loop to the goal.",
        (true, false) => "The loop is fair, but random timers leave it sooner or later.",
        (true, true) => {
            "Random timers could leave the loop, but it is fair, and every fair run must reach the goal."
        }
    };
    vec![
        format!("{faults}{down}."),
        format!("Waits for ever: {waiting}."),
        format!("{steps}{how}. {exit}"),
    ]
}
