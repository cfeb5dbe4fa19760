//! A scenario from start to answers.

use std::sync::Arc;
use std::time::Instant;

use raft_core::Paper;
use raft_explore::any_network::{Exploration, Options, explore};
use raft_explore::control::{Control, StopReason};
use raft_trace::Action;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::{Protocol, SharedProtocol};
use serde::Serialize;

use super::asked_cluster::AskedCluster;
use super::file::{Asked, Scenario};
use super::predicate::Predicate;
use super::question::Answer;
use crate::bounded_cluster::{broken_properties, with_repetitions};
use crate::mutants::Mutant;
use crate::runs::replay::{Replay, ReplayError};
use crate::script::Start;

/// The answers to the questions of a scenario. The names of the fields are those of the JSON report.
#[derive(Clone, Debug, Serialize)]
pub struct Answers {
    /// The scenario.
    pub name: String,
    /// Its bounds, in words.
    pub bounds: String,
    /// The answers, in the order of the questions.
    pub questions: Vec<Answered>,
    /// The number of visited states.
    pub states: u64,
    /// Whether every state was visited. An exploration also ends when all questions are answered.
    pub complete: bool,
    /// The reason why an exploration was stopped early.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete_because: Option<&'static str>,
    /// The properties that a state breaks. The exploration ended there.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub broken: Vec<Property>,
    /// Wall time.
    pub seconds: f64,
}

/// The answer to a question.
#[derive(Clone, Debug, Serialize)]
pub struct Answered {
    /// The question.
    pub ask: String,
    /// The answer; null if the exploration was stopped before it was known.
    pub answer: Option<Answer>,
    /// The answer that the file expects, if it has one.
    pub expected: Option<Answer>,
    /// Runs to states that decide the answer, or a part of it.
    pub witnesses: Vec<Witness>,
}

/// A run to a state that decides a question.
#[derive(Clone, Debug, Serialize)]
pub struct Witness {
    /// The number of its steps after the script.
    pub steps: usize,
    /// All actions from the given servers on, with those of the script.
    #[serde(skip)]
    pub actions: Vec<Action>,
}

/// The verdict on the answers of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// An answer differs from the expected one, or a property is broken.
    Wrong,
    /// A question has no answer.
    Incomplete,
    /// Every question is answered, and as expected.
    Answered,
}

impl Answered {
    /// Returns whether it differs from the expected answer.
    pub fn is_wrong(&self) -> bool {
        self.answer.is_some_and(|answer| self.expected.is_some_and(|expected| expected != answer))
    }
}

impl Answers {
    /// Returns the verdict on all answers.
    pub fn verdict(&self) -> Verdict {
        if !self.broken.is_empty() || self.questions.iter().any(Answered::is_wrong) {
            Verdict::Wrong
        } else if self.questions.iter().any(|answered| answered.answer.is_none()) {
            Verdict::Incomplete
        } else {
            Verdict::Answered
        }
    }
}

/// Explores a scenario and answers its questions.
///
/// # Panics
///
/// If no threads can be started.
pub fn ask(scenario: &Scenario, threads: usize, control: &Control) -> Answers {
    let paper: SharedProtocol = Arc::new(Paper);
    let cluster = AskedCluster::new(scenario, paper.clone(), goals(&scenario.questions));
    answer(scenario, &paper, cluster, threads, control)
}

/// Explores a scenario whose servers have a mistake, and answers its questions. The exploration goes on where
/// the mistake breaks a property.
///
/// # Panics
///
/// If no threads can be started.
pub fn ask_mutant(
    mutant: Mutant,
    scenario: &Scenario,
    threads: usize,
    control: &Control,
) -> Answers {
    let mutant: SharedProtocol = Arc::new(mutant);
    let cluster = AskedCluster::new(scenario, mutant.clone(), goals(&scenario.questions));
    answer(scenario, &mutant, cluster.going_on(), threads, control)
}

fn answer(
    scenario: &Scenario,
    protocol: &SharedProtocol,
    cluster: AskedCluster,
    threads: usize,
    control: &Control,
) -> Answers {
    let started = Instant::now();
    let goals = goals(&scenario.questions);
    let until_broken = (0..goals.len()).fold(0, |bits, goal| bits | 1 << AskedCluster::bit(goal));
    let system = Arc::new(cluster);
    let options = Options { threads, symmetry: false, until_broken, ..Options::default() };
    let mut explored = explore(&system, options, control);
    if !explored.outcome.removals_hold {
        // The removal of dead messages is not sound for this code, so the search keeps all messages.
        explored = explore(&system, Options { prune: false, ..options }, control);
    }
    let outcome = &explored.outcome;
    let reached = |goal: usize| outcome.findings.broken & 1 << AskedCluster::bit(goal) != 0;
    let questions = scenario.questions.iter().map(|asked| {
        let goals: Vec<usize> =
            asked.question.goals().iter().map(|g| position(&goals, g)).collect();
        let decided: Vec<bool> = goals.iter().map(|goal| reached(*goal)).collect();
        let runs = goals.into_iter().filter(|goal| reached(*goal));
        Answered {
            ask: asked.text.clone(),
            answer: asked.question.answer(&decided, outcome.complete),
            expected: asked.expected,
            witnesses: runs
                .filter_map(|goal| witness(scenario, &**protocol, &explored, goal))
                .collect(),
        }
    });
    let properties = outcome.findings.broken & PropertySet::all().bits();
    Answers {
        name: scenario.name().to_owned(),
        bounds: scenario.bounds(),
        questions: questions.collect(),
        states: outcome.kept.states,
        complete: outcome.complete,
        incomplete_because: control.stopped().map(StopReason::sentence),
        broken: broken_properties(properties).iter().collect(),
        seconds: started.elapsed().as_secs_f64(),
    }
}

/// Replays the run of a witness.
///
/// # Errors
///
/// If the run does not replay, which is a mistake of this program.
pub fn replay(scenario: &Scenario, witness: &Witness) -> Result<Replay, ReplayError> {
    Replay::run_from(scenario.start.clone(), &scenario.config.settings, &witness.actions)
}

/// Returns the goals of all questions, each once.
fn goals(questions: &[Asked]) -> Vec<Predicate> {
    let mut goals = Vec::new();
    for goal in questions.iter().flat_map(|asked| asked.question.goals()) {
        if !goals.contains(&goal) {
            goals.push(goal);
        }
    }
    goals
}

fn position(goals: &[Predicate], goal: &Predicate) -> usize {
    goals.iter().position(|known| known == goal).unwrap_or(usize::MAX)
}

/// Returns the run to a goal that was reached.
fn witness(
    scenario: &Scenario,
    protocol: &dyn Protocol,
    explored: &Exploration<AskedCluster>,
    goal: usize,
) -> Option<Witness> {
    let steps = explored.run_to(AskedCluster::bit(goal))?;
    let steps: Vec<Action> = steps.into_iter().map(AskedCluster::action).collect();
    let Start { cluster, actions, .. } = scenario.after_script(protocol);
    let steps = with_repetitions(&scenario.config.settings, protocol, cluster, &steps);
    Some(Witness { steps: steps.len(), actions: [actions, steps].concat() })
}
