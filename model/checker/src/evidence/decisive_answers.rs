//! The answers of the rules in a local transition, and whether another answer would change it.
//!
//! The transition is made again for each question that a rule asks in it, with that one answer changed. An answer
//! is *decisive* if the change leads to another result. Only then can a check notice that the rule is wrong.

use std::cell::{Cell, RefCell};

use raft_core::{Paper, Rule, Rules};
use serde::{Deserialize, Serialize};

use crate::cluster::asked_rules::Answer;

/// The numbers of answers of a rule, one for each question in a local transition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RuleAnswers {
    /// How often its condition was fulfilled; for a rule that prescribes a number, how often it was
    /// asked.
    pub yes: u64,
    /// How often its condition was not fulfilled.
    pub no: u64,
    /// How often another answer would have changed the result.
    pub decisive: u64,
}

impl RuleAnswers {
    /// Adds the numbers of other answers of the same rule.
    pub(crate) fn add(&mut self, other: RuleAnswers) {
        self.yes += other.yes;
        self.no += other.no;
        self.decisive += other.decisive;
    }
}

/// Makes a transition, and then again for each question of a rule, with its answer changed. Returns the
/// result, and the answer to each question.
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

/// The paper's rules, with the answer to at most one question changed.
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

    /// Records a question. Returns how to change its answer, if it is the selected one.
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
