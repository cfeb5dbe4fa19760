//! Determines which rule evaluations affect the outcome of one server's transition.
//!
//! Each evaluation of a [`Rule`] is called a *question*, and its result an *answer*. The transition is re-executed for
//! each question with only that answer changed: a condition is negated, and a number is decremented, incremented or set
//! to zero. An answer is *decisive* if the transition's outcome changes. A check can detect a bug in a rule only where
//! the rule's answer is decisive.

use std::cell::{Cell, RefCell};

use raft_core::{Paper, Rule, Rules};
use serde::{Deserialize, Serialize};

use crate::cluster::asked_rules::Answer;

/// Counts of a rule's evaluations, by result. A transition may evaluate the same rule several times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RuleAnswers {
    /// How often the condition was true. For a rule that computes a number, how often it was evaluated.
    pub yes: u64,
    /// How often the condition was false.
    pub no: u64,
    /// How often a different result would have changed the transition's outcome.
    pub decisive: u64,
}

impl RuleAnswers {
    /// Adds further counts for the same rule.
    pub(crate) fn add(&mut self, other: RuleAnswers) {
        self.yes += other.yes;
        self.no += other.no;
        self.decisive += other.decisive;
    }
}

/// Executes a transition with `run`, then re-executes it for each rule evaluation with that evaluation's result
/// changed. Returns the unmodified outcome, and the counts for each evaluation.
#[doc(hidden)]
pub fn ask<R: PartialEq>(run: impl Fn(&ChangedAnswer) -> R) -> (R, Vec<(Rule, RuleAnswers)>) {
    let unchanged = ChangedAnswer::default();
    let result = run(&unchanged);
    let asked = unchanged.asked.into_inner().into_iter().enumerate();
    let answers = asked.map(|(question, (rule, answer))| {
        let changes = |change: &Change| run(&ChangedAnswer::to(question, *change)) != result;
        let (condition, decisive) = match answer {
            Answer::Holds(holds) => (holds, changes(&Change::Not)),
            Answer::Value(_) => {
                (true, [Change::Less, Change::More, Change::Zero].iter().any(changes))
            }
        };
        let [yes, no] = [condition, !condition].map(u64::from);
        (rule, RuleAnswers { yes, no, decisive: u64::from(decisive) })
    });
    let answers = answers.collect();
    (result, answers)
}

/// The paper's rules, with the result of at most one evaluation changed.
#[derive(Default)]
#[doc(hidden)]
pub struct ChangedAnswer {
    asked: RefCell<Vec<(Rule, Answer)>>,
    questions: Cell<usize>,
    change: Option<(usize, Change)>,
}

#[derive(Clone, Copy)]
enum Change {
    Not,
    Less,
    More,
    Zero,
}

impl ChangedAnswer {
    fn to(question: usize, change: Change) -> ChangedAnswer {
        ChangedAnswer { change: Some((question, change)), ..ChangedAnswer::default() }
    }

    /// Records a rule evaluation. Returns the change to apply if this is the evaluation selected for change.
    fn ask(&self, rule: Rule, answer: Answer) -> Option<Change> {
        let question = self.questions.replace(self.questions.get() + 1);
        if self.change.is_none() {
            self.asked.borrow_mut().push((rule, answer));
        }
        self.change.filter(|(changed, _)| *changed == question).map(|(_, change)| change)
    }
}

impl Rules for ChangedAnswer {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        let answer = Paper.holds(rule, answer);
        answer != self.ask(rule, Answer::Holds(answer)).is_some()
    }

    fn value(&self, rule: Rule, value: u64) -> u64 {
        let value = Paper.value(rule, value);
        match self.ask(rule, Answer::Value(value)) {
            Some(Change::Less) => value.saturating_sub(1),
            Some(Change::More) => value.saturating_add(1),
            Some(Change::Zero) => 0,
            Some(Change::Not) | None => value,
        }
    }
}
