//! The paper's rules, with a record of what was asked: in one step, or in a whole search.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::{Paper, Rule, Rules};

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
    pub(crate) fn text(self) -> String {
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

/// The paper's rules, which record the rules that were ever asked.
///
/// Clones share the record.
#[derive(Clone, Debug)]
pub struct Noting {
    /// A flag for each rule, in the order of [`Rule::ALL`].
    asked: Arc<[AtomicBool; Rule::ALL.len()]>,
}

impl Default for Noting {
    fn default() -> Noting {
        Noting { asked: Arc::new([const { AtomicBool::new(false) }; Rule::ALL.len()]) }
    }
}

impl Noting {
    /// Returns the rules that were asked in some step.
    pub fn asked(&self) -> Vec<Rule> {
        let all = Rule::ALL.iter().zip(&*self.asked);
        all.filter(|(_, asked)| asked.load(Ordering::Relaxed)).map(|(rule, _)| *rule).collect()
    }

    fn note(&self, rule: Rule) {
        // Most rules are asked again and again, by all threads.
        let asked = &self.asked[rule as usize];
        if !asked.load(Ordering::Relaxed) {
            asked.store(true, Ordering::Relaxed);
        }
    }
}

impl Rules for Noting {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        self.note(rule);
        Paper.holds(rule, answer)
    }

    fn value(&self, rule: Rule, value: u64) -> u64 {
        self.note(rule);
        Paper.value(rule, value)
    }
}
