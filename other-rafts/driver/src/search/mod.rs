//! The searches on one table: small ones that find wrong guesses and short runs early, and then the whole one.

pub(crate) mod checkpoint;
pub(crate) mod cluster;
pub(crate) mod history;
pub(crate) mod membership;
pub(crate) mod message_relevance;
pub(crate) mod property_checks;
pub(crate) mod recovery_attempt;
pub(crate) mod recovery_checks;
pub(crate) mod replay;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use raft_explore::any_network::{self, Checkpoints, Kept, Order, SearchError};
use raft_explore::control::Control;
use raft_view::properties::{Property, PropertySet, WitnessSet};

use crate::bounds::Recovery;
use crate::interface::driver::DriverError;
use crate::interface::input::Input;
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::equivalence_test::{Coverage, test_pairs, test_self_loops, verify};
use crate::learning::event::{Event, Path};
use crate::learning::transitions::StateId;
use crate::run::{Action, Run};
use crate::search::checkpoint::Folder;
use crate::search::cluster::{Cluster, SUSPECT, Suspicion};
use crate::search::history::History;
use crate::search::message_relevance::Guesses;
use crate::search::property_checks::{check_step, severe, wanted};
use crate::search::recovery_attempt::needs_recovery;
use crate::search::recovery_checks::RecoveryChecks;
use crate::search::replay::{ReplayError, play};

/// The numbers of states that the small searches expand, breadth first.
const SMALL: [u64; 3] = [100, 1_000, 5_000];

/// The number of states that are expanded to find a shorter run, or a more severe violation.
const FURTHER: u64 = 20_000;

/// The least time that the equivalence test before a verdict has for further pairs.
const LEAST_TEST_TIME: Duration = Duration::from_secs(1);

/// The least number of pairs that are tested before a verdict, or before a search resumes, if there are so many.
pub(crate) const LEAST_PAIRS: usize = 2_000;

/// The options of a check.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of threads. With one, counts and runs are the same every time.
    pub threads: usize,
    /// Whether servers that differ only by their numbers count as the same. If they turn out to behave differently,
    /// the search begins again without this.
    pub symmetry: bool,
    /// Properties that are not checked.
    pub except: PropertySet,
    /// Whether the equivalence test tries every path into a known view with every input. Otherwise it takes a sample.
    pub compare_all: bool,
    /// Whether partial-order reduction postpones steps that no other server can notice. It changes counts, and no
    /// verdict.
    pub postpone: bool,
    /// Where the search is saved.
    pub checkpoints: Option<Checkpoints>,
}

impl Default for Options {
    /// A thread for each processor, every property, and every reduction.
    fn default() -> Options {
        Options {
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            symmetry: true,
            except: PropertySet::default(),
            compare_all: false,
            postpone: true,
            checkpoints: None,
        }
    }
}

/// The reason why a search has no result.
pub(crate) enum Failure {
    Problem(Problem),
    Search(SearchError),
    /// These actions lead to a cluster that meets the suspicion.
    Suspect(Vec<Action>),
}

impl<P: Into<Problem>> From<P> for Failure {
    fn from(problem: P) -> Failure {
        Failure::Problem(problem.into())
    }
}

/// How far the searches have come.
#[derive(Default)]
pub(crate) struct Reached {
    pub(crate) kept: Kept,
    pub(crate) witnessed: WitnessSet,
    /// The coverage of the last equivalence test, if everything was explored and every guess was right.
    pub(crate) complete: Option<Coverage>,
    pub(crate) run: Option<Run>,
    /// Whether a search has ended that lacked only the recoveries from some states.
    pub(crate) has_previewed: bool,
}

/// What one search explores.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// So many states, breadth first.
    First(u64),
    /// All states with quiet steps postponed, ahead of a search that may postpone none. It takes a fraction of the
    /// time, and finds every violation except some failures to recover.
    Preview,
    /// All states. Only this search writes a checkpoint.
    Whole,
}

/// The result of one search.
struct Pass {
    kept: Kept,
    witnessed: WitnessSet,
    is_complete: bool,
    violation: Option<Violation>,
}

/// A run on the table that breaks a property: events, each with the place of its server.
type Violation = (Property, Vec<(usize, Event)>);

/// The searches on one table.
pub(crate) struct Search<'s, 'p, 'd> {
    pub(crate) automaton: &'s Automaton<'p, 'd>,
    pub(crate) recoveries: &'s RecoveryChecks<'p, 'd>,
    pub(crate) start: Vec<StateId>,
    pub(crate) guesses: Guesses,
    pub(crate) options: &'s Options,
    pub(crate) suspicion: Option<Suspicion>,
    pub(crate) folder: Option<&'s Folder>,
    pub(crate) control: &'s Control,
}

impl Search<'_, '_, '_> {
    /// Searches until a property is broken, the control stops it, or everything is explored with right guesses.
    pub(crate) fn run(&mut self, resumes: bool, reached: &mut Reached) -> Result<(), Failure> {
        let started = Instant::now();
        let recovers_from_all =
            self.automaton.pool.bounds.recovery == Recovery::All && needs_recovery(self.wanted());
        let preview = (self.options.postpone && recovers_from_all).then_some(Extent::Preview);
        let mut early = SMALL.map(Extent::First).into_iter().chain(preview).filter(|_| !resumes);
        let mut keeps_checkpoint = resumes;
        loop {
            let extent = early.next().filter(|_| self.control.stopped().is_none());
            let extent = extent.unwrap_or(Extent::Whole);
            if let (Some(folder), false) = (self.folder, std::mem::take(&mut keeps_checkpoint)) {
                folder.forget_search().map_err(|error| Failure::Search(error.into()))?;
            }
            let postpones =
                self.options.postpone && (!recovers_from_all || extent == Extent::Preview);
            let pass = self.pass(self.wanted(), postpones, extent)?;
            if pass.is_complete || pass.kept.states > reached.kept.states {
                reached.kept = pass.kept;
            }
            reached.witnessed.extend(pass.witnessed);
            if let Some(violation) = pass.violation {
                reached.run = Some(self.best_run(&violation)?);
                return Ok(());
            }
            let checked = self.guesses.checked(self.automaton, self.control)?;
            let has_ended = pass.is_complete && checked == self.guesses;
            let is_complete = has_ended && extent != Extent::Preview;
            reached.has_previewed |= has_ended && extent == Extent::Preview;
            self.guesses = checked;
            let coverage = if is_complete {
                self.final_test(started.elapsed())?
            } else {
                test_pairs(self.automaton, 0, self.control)?
            };
            let is_stopped = self.control.stopped().is_some();
            reached.complete = (is_complete && !is_stopped).then_some(coverage);
            if reached.complete.is_some()
                || (is_stopped && (extent == Extent::Whole || self.folder.is_none()))
            {
                return Ok(());
            }
        }
    }

    /// Tests a sample of a fixed size, and the self-loops. Tests a larger sample if the time allows at least twice as
    /// many pairs. The allowance is a quarter of the time that the search took.
    fn final_test(&self, searched: Duration) -> Result<Coverage, Problem> {
        let share = if self.options.compare_all {
            usize::MAX
        } else {
            LEAST_PAIRS.max(self.automaton.table.asked() / 2)
        };
        let started = Instant::now();
        let first = test_pairs(self.automaton, share, self.control)?;
        let times =
            LEAST_TEST_TIME.max(searched / 4).as_micros() / started.elapsed().as_micros().max(1);
        if first.tried == first.all {
            return Ok(first);
        }
        test_self_loops(self.automaton, LEAST_PAIRS, self.control)?;
        if times < 2 {
            return Ok(first);
        }
        let more = share.saturating_mul(usize::try_from(times).unwrap_or(usize::MAX));
        test_pairs(self.automaton, more, self.control)
    }

    fn wanted(&self) -> PropertySet {
        wanted(self.automaton.pool.bounds, self.options.except)
    }

    /// Explores some states breadth first, or all in the order that takes the least time.
    fn pass(&self, wanted: PropertySet, postpones: bool, extent: Extent) -> Result<Pass, Failure> {
        let Search { automaton, recoveries, start, guesses, control, suspicion, .. } = self;
        let folder = self.folder.filter(|_| extent == Extent::Whole);
        let (order, max_expanded) = match extent {
            Extent::First(most) => (Order::Breadth, most),
            Extent::Preview | Extent::Whole => (Order::Progress, u64::MAX),
        };
        let problem = OnceLock::new();
        let cluster = Cluster {
            automaton,
            recoveries,
            start,
            guesses,
            wanted,
            suspicion: *suspicion,
            postpones,
            folder,
            problem,
        };
        let cluster = Arc::new(cluster);
        let options = any_network::Options {
            threads: self.options.threads,
            order,
            max_expanded,
            ..any_network::Options::default()
        };
        control.progress.distinct.store(0, std::sync::atomic::Ordering::Relaxed);
        let scale = folder.map_or_default(Folder::scale);
        let outcome = any_network::search_at_scale(&cluster, options, &scale, control);
        if let Some(problem) = cluster.problem.get() {
            return Err(problem.clone().into());
        }
        let outcome = outcome.map_err(Failure::Search)?;
        if let Some((steps, SUSPECT)) = &outcome.violation {
            return Err(Failure::Suspect(self.actions(&cluster.events(steps))));
        }
        let violation = outcome.violation.and_then(|(steps, bit)| {
            Some((PropertySet::from_bits(bit).iter().next()?, cluster.events(&steps)))
        });
        if outcome.findings.broken != 0 && violation.is_none() {
            return Err(self.not_reproduced().into());
        }
        let witnessed = WitnessSet::from_bits(outcome.findings.witnessed);
        Ok(Pass { kept: outcome.kept, witnessed, is_complete: outcome.complete, violation })
    }

    /// Looks for a more severe violation, and then for a shorter run. Returns the best that real servers take.
    fn best_run(&self, found: &Violation) -> Result<Run, Problem> {
        let mut run = self.on_real_servers(found)?;
        // One real run is the verdict, whatever stands in the way of another one.
        let further = |wanted: PropertySet, postpones, most| {
            wanted.iter().next()?;
            let found = self.pass(wanted, postpones, Extent::First(most)).ok()?.violation?;
            Some((found.0, self.on_real_servers(&found).ok()?))
        };
        let mut property = found.0;
        let is_stuck = |run: &Run| run.stuck.is_some();
        let damage = severe().without(self.options.except);
        if !severe().contains(property) {
            let most = if is_stuck(&run) { SMALL[1] } else { FURTHER };
            (property, run) = further(damage, true, most).unwrap_or((property, run));
        }
        // A bug often leads both to a panic and to wrong data. Which is found first depends on the threads.
        if property == Property::NobodyHalts {
            let wrong_data = damage.without(PropertySet::from_iter([property]));
            (property, run) = further(wrong_data, true, SMALL[1]).unwrap_or((property, run));
        }
        let most = if is_stuck(&run) { SMALL[0] } else { FURTHER };
        let shorter = further(PropertySet::from_iter([property]), false, most).map(|(_, run)| run);
        let run = shorter.filter(|shorter| shorter.steps.len() < run.steps.len()).unwrap_or(run);
        Ok(self.with_fresh_answers(run))
    }

    fn actions(&self, events: &[(usize, Event)]) -> Vec<Action> {
        let Automaton { pool, table, .. } = self.automaton;
        let actions = |(place, event): &(usize, Event)| {
            let (server, inputs) = (*place as u64 + 1, pool.request(table, None, &[*event]).inputs);
            inputs.into_iter().map(move |input| Action { server, input: Input::clone(&input) })
        };
        events.iter().flat_map(actions).collect()
    }

    fn on_real_servers(&self, (property, events): &Violation) -> Result<Run, Problem> {
        let Automaton { pool, table, .. } = self.automaton;
        match play(pool, self.wanted(), &self.actions(events)) {
            Ok(run) if run.broken().next().is_some() => return Ok(run),
            Err(ReplayError::Driver(error)) => return Err(error.into()),
            _ => {}
        }
        let mut servers: Vec<_> =
            self.start.iter().map(|state| (*state, Path::default())).collect();
        let mut history = History::new(&table.state(self.start[0]).view);
        for (place, event) in events {
            let (state, path) = &servers[*place];
            verify(self.automaton, *state, path, *event)?;
            let step = check_step(self.automaton, *state, None, *event)?;
            for fact in &step.facts {
                history.record(fact);
            }
            servers[*place] = (step.to, path.then(*event));
        }
        if matches!(property, Property::CanRecover | Property::TransferEnds) {
            self.recoveries.verify(table, &servers, &history)?;
        }
        Err(self.not_reproduced())
    }

    /// Lets a request arrive again wherever a call gets the answer to an earlier, equal one, as long as the run
    /// breaks the same.
    fn with_fresh_answers(&self, mut run: Run) -> Run {
        while let Some(reused) = run.reused_answer() {
            let with_request_at = |place| {
                let mut actions: Vec<Action> =
                    run.steps.iter().map(|step| step.action.clone()).collect();
                actions.insert(place, reused.request.clone());
                let other = play(self.automaton.pool, self.wanted(), &actions).ok()?;
                let gets_on = other.reused_answer().is_none_or(|next| next.step > reused.step + 1);
                (gets_on && other.broken().next() == run.broken().next()).then_some(other)
            };
            let Some(other) = (reused.opened + 1..=reused.step).find_map(with_request_at) else {
                break;
            };
            run = other;
        }
        run
    }

    fn not_reproduced(&self) -> Problem {
        if self.automaton.table.renamings.is_used() {
            return Problem::NotSymmetric;
        }
        Problem::from(DriverError {
            problem: "the search found a violation that does not reproduce on fresh servers"
                .to_owned(),
            request: None,
            advice:
                "if the driver is deterministic, this is a bug in the checker: please report it"
                    .to_owned(),
            ..DriverError::default()
        })
    }
}
