//! Numbers and tables for people: at most 100 columns wide, without colour.

use raft_checker::config::BoundedConfig;
use raft_checker::config::claim::claim;
use raft_checker::scenario::ask::{Answered, Answers, Vacuous};
use raft_checker::scenario::question::Answer;
use raft_cli::text::printable;
use raft_support::columns::table;
use raft_support::quantity::counted;
use raft_support::text_width::{WIDTH, wrap, wrapped};
use raft_view::properties::Property;

use crate::measurement::Measurement;

/// Returns the table of the engines.
pub(crate) fn measurements(all: &[Measurement]) -> String {
    let columns = [
        "configuration",
        "engine",
        "threads",
        "states",
        "steps",
        "time",
        "M steps/s",
        "k states/s",
        "B/state",
    ];
    let row = |it: &Measurement| {
        let names = [it.config.clone(), it.engine.name.to_owned(), it.threads.to_string()];
        names.into_iter().chain(it.numbers())
    };
    table(&columns, all.iter().map(row), 2..)
}

/// Returns the table of the answers of a scenario. A long question goes on in the next line.
pub(crate) fn answers(answers: &Answers, vacuous: &[Vacuous]) -> String {
    let rows = || answers.questions.iter().map(answer);
    let widest = |column: usize| rows().map(|row| row[column].len()).max().unwrap_or(0).max(10);
    // The number, and a blank on each side of every column but for the first and the last one.
    let others = 3 + 8 + (0..3).map(widest).sum::<usize>();
    let width = WIDTH.saturating_sub(others).max(20);
    let rows = rows().zip(&answers.questions).enumerate().map(|(place, (row, answered))| {
        let question = wrapped(&printable(&answered.ask), width).join("\n");
        let [answer, expected, known] = row;
        let known = if vacuous.iter().any(|it| it.question == place + 1) {
            "VACUOUS".to_owned()
        } else {
            known
        };
        [(place + 1).to_string(), question, answer, expected, known]
    });
    table(&["", "question", "answer", "expected", "known from"], rows, ..1)
}

/// Returns the answer to a question, the expected one, and what it is known from.
fn answer(answered: &Answered) -> [String; 3] {
    let steps = answered.witnesses.iter().map(|witness| steps(witness.steps));
    let mut known: Vec<String> = steps.collect();
    if answered.answer.is_some() && !is_decided_by_runs(answered) {
        known.push("all states".to_owned());
    }
    let name = |answer: Option<Answer>| answer.map(Answer::name);
    [
        name(answered.answer).unwrap_or("INCOMPLETE").to_owned(),
        match name(answered.expected) {
            Some(expected) if answered.is_wrong() => format!("{expected}  WRONG"),
            expected => expected.unwrap_or("-").to_owned(),
        },
        known.join(", "),
    ]
}

/// Returns whether the runs alone decide the answer, without a look at all states.
fn is_decided_by_runs(answered: &Answered) -> bool {
    match answered.answer {
        Some(Answer::Either) => true,
        Some(Answer::Yes | Answer::No) => !answered.witnesses.is_empty(),
        _ => false,
    }
}

fn steps(count: usize) -> String {
    match count {
        0 => "the start".to_owned(),
        count => format!("a run of {}", counted(count as u64, "step")),
    }
}

/// Describes the configurations and the cases that they leave out.
pub(crate) fn configs(configs: &[BoundedConfig]) -> String {
    let describe = |config: &BoundedConfig| {
        let about = wrap(&config.about, INDENT);
        let leaves_out = wrap(&format!("Leaves out: {}", config.leaves_out), INDENT);
        let properties = match config.properties {
            None => "not specified".to_owned(),
            Some(all) => all.iter().map(Property::name).collect::<Vec<_>>().join(", "),
        };
        let properties = wrap(&format!("Must test: {properties}"), INDENT);
        let also =
            config.any_network_in.map(|tier| format!(" (over any network in {})", tier.name()));
        let claim = format!("Claims: {}{}", claim(config), also.unwrap_or_default());
        let claim = wrap(&claim, INDENT);
        let (name, tier) = (&config.name, config.tier.name());
        format!("{name}  ({tier})\n{about}\n{claim}\n{leaves_out}\n{properties}\n")
    };
    configs.iter().map(describe).collect::<Vec<_>>().join("\n")
}

/// Describes the properties, with their sentences and witnesses.
pub(crate) fn properties() -> String {
    let describe = |property: Property| {
        let sentence = wrap(property.sentence(), INDENT);
        let witness = property.witness().name();
        format!("{}\n{sentence}\n{INDENT}Witness: {witness}\n", property.name())
    };
    Property::ALL.map(describe).join("\n")
}

const INDENT: &str = "    ";
