//! Gives the same cases to the Rust and to the model, and compares the bytes of their answers.

use std::ops::AddAssign;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raft_comparison_case::{Answer, Case};
use raft_core::{Config, Index, Node, Paper, PersistentState};
use raft_view::protocol::{Memory, Protocol};
use serde::Serialize;

use crate::model::{Model, ModelError};
use crate::sources::{Amount, Part, Source};

/// The bytes of cases after which the model is asked. A question for each case would cost more than its step.
const FRAME: usize = 1 << 16;

/// The numbers of the cases that were compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Counts {
    /// Calls of `step`.
    pub steps: u64,
    /// Calls of `Node::restart`.
    pub restarts: u64,
    /// Calls of `PersistentState::write`.
    pub writes: u64,
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Counts) {
        self.steps += other.steps;
        self.restarts += other.restarts;
        self.writes += other.writes;
    }
}

/// The result of a part of the differential test.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Outcome {
    /// The cases that were taken.
    pub counts: Counts,
    /// The first one with different answers.
    pub difference: Option<Difference>,
}

/// A case with different answers.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Difference {
    /// The case.
    pub case: Case,
    /// The answer of the Rust, or the reason why it has none.
    pub rust: Result<Answer, &'static str>,
    /// The answer of the model.
    pub model: Answer,
}

impl Difference {
    /// Returns the difference between a protocol and the model's answer to a case, if there is one.
    pub fn of(case: &Case, protocol: &dyn Protocol, model: Answer) -> Option<Difference> {
        let rust = answer(protocol, case);
        (rust.as_ref() != Ok(&model)).then(|| Difference { case: case.clone(), rust, model })
    }
}

/// Returns the answer of the Rust.
///
/// # Errors
///
/// A clause about the Rust, if it does what no answer can say.
pub fn answer(protocol: &dyn Protocol, case: &Case) -> Result<Answer, &'static str> {
    let mut memory = Memory::new();
    let answer = catch_unwind(AssertUnwindSafe(|| {
        case.clone().answer(
            |node, input, effects| protocol.step(node, &mut memory, input, effects),
            |config, disk, applied| protocol.restart(config, disk, applied),
        )
    }));
    if memory.is_empty() {
        answer.map_err(|_| "panics")
    } else {
        Err("keeps hidden state outside the node")
    }
}

/// Compares the cases of a part, up to the first difference.
///
/// # Errors
///
/// If the model does not answer.
pub fn compare(
    part: Part,
    protocol: &(dyn Protocol + Sync),
    model: &mut Model,
) -> Result<Outcome, ModelError> {
    let (mut frame, mut counts, mut found) = (Frame::default(), Counts::default(), Ok(None));
    let mut configs = Vec::new();
    part.each_case(&mut |case| {
        *match case {
            Case::Step { .. } => &mut counts.steps,
            Case::Restart { config, .. } => {
                configs.extend((configs.last() != Some(config)).then(|| config.clone()));
                &mut counts.restarts
            }
            Case::Write { .. } => &mut counts.writes,
        } += 1;
        let rust = answer(protocol, case);
        append(&mut frame.cases, case);
        if let Ok(answer) = &rust {
            append(&mut frame.answers, answer);
        }
        if rust.is_err() || frame.cases.len() >= FRAME {
            found = std::mem::take(&mut frame).first_difference(protocol, model);
        }
        matches!(found, Ok(None))
    });
    let mut difference = match found? {
        None => frame.first_difference(protocol, model)?,
        found => found,
    };
    while difference.is_none()
        && let Some(config) = configs.pop()
    {
        difference = first_start(config, model)?;
    }
    Ok(Outcome { counts, difference })
}

/// Compares what establishes the first assumption about a host: `Config::new` with these arguments, and the empty disk.
fn first_start(config: Config, model: &mut Model) -> Result<Option<Difference>, ModelError> {
    /// The variant that only the model's `Case` has.
    const BOOT: u8 = 3;
    let model = postcard::from_bytes(&model.exchange(&postcard::to_vec(&(BOOT, &config))?)?)?;
    let Config { id, voters: founders, limits, stability, .. } = config.clone();
    let is_equal =
        Answer::Restart(Node::boot(&Paper, Config::new(id, founders, limits, stability))) == model;
    let case = Case::Restart { config, disk: PersistentState::default(), applied: Index::ZERO };
    let rust =
        Err("`Config::new` and `Node::boot` build a different node from these initial members");
    Ok((!is_equal).then_some(Difference { case, rust, model }))
}

/// Cases that the model has not seen yet, and the answers of the Rust.
#[derive(Default)]
struct Frame {
    cases: Vec<u8>,
    answers: Vec<u8>,
}

impl Frame {
    fn first_difference(
        self,
        protocol: &dyn Protocol,
        model: &mut Model,
    ) -> Result<Option<Difference>, ModelError> {
        let answers = model.exchange(&self.cases)?;
        if answers == self.answers {
            return Ok(None);
        }
        // If no case differs, the formats do, and reading fails at the end.
        let (mut cases, mut answers) = (&self.cases[..], &answers[..]);
        loop {
            let (case, answer);
            (case, cases) = postcard::take_from_bytes(cases)?;
            (answer, answers) = postcard::take_from_bytes(answers)?;
            if let Some(difference) = Difference::of(&case, protocol, answer) {
                return Ok(Some(difference));
            }
        }
    }
}

fn append(bytes: &mut Vec<u8>, value: &impl Serialize) {
    postcard::to_extend(value, bytes).expect("memory takes any value");
}

/// Returns the first small cases among the far ones of the sample, each followed by the answer of this program's
/// raft-core. A core that answers one of them differently fails the differential test, if this one passes it.
pub fn record(count: usize) -> Vec<u8> {
    const LARGEST: usize = 1000;
    let (mut recording, mut left) = (Vec::new(), count);
    for part in Source::Far.parts(Amount::Sample) {
        part.each_case(&mut |case| {
            let before = recording.len();
            append(&mut recording, case);
            if left > 0
                && recording.len() - before <= LARGEST
                && let Ok(answer) = answer(&Paper, case)
            {
                append(&mut recording, &answer);
                left -= 1;
            } else {
                recording.truncate(before);
            }
            left > 0
        });
    }
    recording
}
