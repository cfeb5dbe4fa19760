//! The rules that raft-core evaluates in a step, with their answers.

use std::cell::RefCell;

use itertools::Itertools as _;
use raft_core::{Paper, Rule, Rules};
use raft_support::text_width::WIDTH;

/// The answer of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Whether its condition was fulfilled.
    Holds(bool),
    /// The number that it prescribed.
    Value(u64),
}

impl Answer {
    /// Returns it as it is shown: `yes`, `no` or `= 3`.
    #[doc(hidden)]
    pub fn text(self) -> String {
        match self {
            Answer::Holds(true) => "yes".to_owned(),
            Answer::Holds(false) => "no".to_owned(),
            Answer::Value(value) => format!("= {value}"),
        }
    }
}

/// The paper's rules, which record their answers.
#[derive(Debug, Default)]
pub struct Listening {
    asked: RefCell<Vec<(Rule, Answer)>>,
}

impl Listening {
    /// Returns the rules that were asked, in order, each once, with the first answer.
    pub fn asked(&self) -> Vec<(Rule, Answer)> {
        self.asked.borrow().clone()
    }

    /// Forgets the rules that were asked so far.
    pub fn forget(&self) {
        self.asked.borrow_mut().clear();
    }

    fn note(&self, rule: Rule, answer: Answer) {
        let mut asked = self.asked.borrow_mut();
        if asked.iter().all(|(known, _)| *known != rule) {
            asked.push((rule, answer));
        }
    }
}

impl Rules for Listening {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        self.note(rule, Answer::Holds(answer));
        Paper.holds(rule, answer)
    }

    fn value(&self, rule: Rule, value: u64) -> u64 {
        self.note(rule, Answer::Value(value));
        Paper.value(rule, value)
    }
}

/// Lists rules with their answers, one on each line.
pub fn list_rules(asked: &[(Rule, Answer)]) -> String {
    let line = |(rule, answer): &(Rule, Answer)| {
        let (asked, source) =
            (format!("    {:5} {}", answer.text(), rule.name()), rule.text().source);
        let fits = asked.len() + source.len() + 4 <= WIDTH;
        format!("{asked}{}({source})\n", if fits { "  " } else { "\n            " })
    };
    if asked.is_empty() {
        "    no rule was evaluated\n".to_owned()
    } else {
        asked.iter().map(line).join("")
    }
}
