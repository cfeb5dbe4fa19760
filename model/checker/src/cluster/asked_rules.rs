//! Wrappers around the paper's rules that record which rules the node consulted: [`Listening`] for a single step, and
//! [`Noting`] for a whole search. A mutant changes the answer of a [`Rule`], so it can make a difference only where
//! that rule is consulted.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::{Paper, Rule, Rules};
pub use raft_view::asked_rules::{Answer, Listening};

/// A [`Rules`] implementation that answers like [`Paper`], and records every rule that the node consults.
///
/// Clones share the record.
#[derive(Clone, Debug)]
pub struct Noting {
    /// One flag per rule, in the order of [`Rule::ALL`]. It is set when the rule is first consulted.
    asked: Arc<[AtomicBool; Rule::ALL.len()]>,
}

impl Default for Noting {
    fn default() -> Noting {
        Noting { asked: Arc::new([const { AtomicBool::new(false) }; Rule::ALL.len()]) }
    }
}

impl Noting {
    /// Returns the rules that the node has consulted in at least one step.
    pub fn asked(&self) -> Vec<Rule> {
        let all = Rule::ALL.iter().zip(&*self.asked);
        all.filter(|(_, asked)| asked.load(Ordering::Relaxed)).map(|(rule, _)| *rule).collect()
    }

    fn note(&self, rule: Rule) {
        // All threads consult the same rules constantly. Reading before writing avoids contention on the cache line.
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
