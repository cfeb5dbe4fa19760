//! The paper's rules, with a record of what was asked: in one step, or in a whole search.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::{Paper, Rule, Rules};
pub use raft_view::asked_rules::{Answer, Listening};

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
