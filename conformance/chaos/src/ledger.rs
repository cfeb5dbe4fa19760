//! Every append that a client has made, and the checks of lists and feeds against them.
//!
//! Each append adds a unique token to a list, so a value shows which commands were applied, how often and in which order.
//! Unlike a linearizable history, the ledger outlasts a restore or a recovery.

use std::collections::{BTreeMap, BTreeSet};

use raft_linearizability::Operation;

use crate::protocol::{Event, Feed, IdempotencyKey, Request};
use crate::violation::{Checked, Property, require};

/// The end of every token.
pub(crate) const SEPARATOR: char = ',';

#[derive(Clone, Debug)]
pub(crate) struct Append {
    pub(crate) key: String,
    pub(crate) token: String,
    pub(crate) idempotency_key: Option<IdempotencyKey>,
    pub(crate) outcome: Outcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Unknown,
    /// It has failed for certain, or a procedure has dropped it.
    NotDone,
    /// It was applied at log index `version`, and its list then had `length` bytes.
    Acknowledged {
        version: u64,
        length: u64,
    },
}

impl Append {
    pub(crate) fn request(&self) -> Request {
        let operation = Operation::Append { suffix: self.token.as_str().into() };
        Request::Call { key: self.key.clone(), operation, idempotency_key: self.idempotency_key }
    }

    pub(crate) fn version(&self) -> Option<u64> {
        let Outcome::Acknowledged { version, .. } = self.outcome else { return None };
        Some(version)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    appends: Vec<Append>,
    /// The position in `appends` of each token of each list.
    lists: BTreeMap<String, BTreeMap<String, usize>>,
    acknowledged: u64,
}

impl Ledger {
    /// Records an append before it is sent, or updates its outcome.
    pub(crate) fn record(&mut self, append: &Append) {
        self.acknowledged = self.acknowledged.max(append.version().unwrap_or(0));
        let list = self.lists.entry(append.key.clone()).or_default();
        let position = *list.entry(append.token.clone()).or_insert(self.appends.len());
        match self.appends.get_mut(position) {
            Some(known) => known.outcome = append.outcome,
            None => self.appends.push(append.clone()),
        }
    }

    pub(crate) fn appends(&self) -> &[Append] {
        &self.appends
    }

    pub(crate) fn keys(&self) -> Vec<String> {
        self.lists.keys().cloned().collect()
    }

    /// Returns the highest log index that was acknowledged.
    pub(crate) fn acknowledged(&self) -> u64 {
        self.acknowledged
    }

    fn outcome(&self, key: &str, token: &str) -> Outcome {
        let position = self.lists.get(key).and_then(|it| it.get(token));
        position.map_or(Outcome::NotDone, |it| self.appends[*it].outcome)
    }

    /// Checks a value that has to reflect the log up to index `through`. A missing token violates `promise`.
    pub(crate) fn check_list(
        &self,
        key: &str,
        value: &str,
        through: u64,
        promise: Property,
    ) -> Checked {
        let (mut seen, mut end) = (BTreeSet::new(), 0);
        for token in value.split_inclusive(SEPARATOR) {
            end += token.len() as u64;
            let outcome = self.outcome(key, token);
            require!(AppliedOnce, seen.insert(token), "{token:?} was appended to {key} twice");
            require!(
                AppliedOnce,
                outcome != Outcome::NotDone,
                "{key} has {token:?}, whose command had failed or was dropped"
            );
            if let Outcome::Acknowledged { length, .. } = outcome {
                require!(
                    Linearizable,
                    length == end,
                    "{token:?} ends at byte {end} of {key}, but its answer said {length}"
                );
            }
        }
        for (token, position) in self.lists.get(key).into_iter().flatten() {
            let due = self.appends[*position].version().filter(|it| *it <= through);
            if let Some(index) = due.filter(|_| !seen.contains(token.as_str())) {
                return Err(promise.violated(format!(
                    "{key} has to reflect the log up to index {through}, but lacks {token:?}, which was acknowledged at {index}"
                )));
            }
        }
        Ok(())
    }

    /// Checks what subscriptions have delivered, once all outcomes are recorded.
    pub(crate) fn check_feeds(&self, feeds: &[Feed]) -> Checked {
        let event = |it: &Append| Event::Append { key: it.key.clone(), token: it.token.clone() };
        let mut log: BTreeMap<u64, Event> =
            self.appends.iter().filter_map(|it| Some((it.version()?, event(it)))).collect();
        for (index, event) in feeds.iter().flat_map(|it| &it.events).filter(|it| it.1 != Event::Gap)
        {
            let known = log.entry(*index).or_insert_with(|| event.clone());
            require!(
                CompleteFeeds,
                known == event,
                "index {index} has {known:?}, but a feed delivered {event:?}"
            );
        }
        let mut seen = BTreeSet::new();
        for (index, event) in &log {
            if let Event::Append { key, token } = event {
                let is_due = seen.insert(token) && self.outcome(key, token) != Outcome::NotDone;
                require!(
                    CompleteFeeds,
                    is_due,
                    "a feed delivered {token:?} at index {index}, where it was not applied"
                );
            }
        }
        for Feed { after, events, due, compacted } in feeds {
            let mut position = *after;
            for (index, event) in events {
                require!(
                    CompleteFeeds,
                    position < *index,
                    "a feed went from index {position} back to {index}"
                );
                if *event == Event::Gap {
                    require!(
                        CompleteFeeds,
                        position < *compacted,
                        "a feed has a gap from index {position} to {index}, but only {compacted} entries were compacted"
                    );
                } else {
                    let skipped = log.range(position + 1..*index).next();
                    require!(
                        CompleteFeeds,
                        skipped.is_none(),
                        "a feed went from index {position} to {index}, and skipped {skipped:?}"
                    );
                }
                position = *index;
            }
            let withheld = log.range(position + 1..).next().filter(|it| it.0 <= due);
            require!(
                CompleteFeeds,
                withheld.is_none(),
                "a feed stopped at index {position}, although its server had applied {withheld:?}"
            );
        }
        Ok(())
    }

    /// Drops the appends that are not in the first state of a new cluster.
    pub(crate) fn keep_only(&mut self, state: &BTreeMap<String, String>) {
        let kept: BTreeSet<_> =
            state.values().flat_map(|it| it.split_inclusive(SEPARATOR)).collect();
        for append in self.appends.iter_mut().filter(|it| !kept.contains(it.token.as_str())) {
            append.outcome = Outcome::NotDone;
        }
        self.acknowledged = self.appends.iter().filter_map(Append::version).max().unwrap_or(0);
    }

    /// Notes an import, which keeps neither log indexes nor idempotency keys.
    pub(crate) fn note_import(&mut self) {
        for append in &mut self.appends {
            append.idempotency_key = None;
            if let Outcome::Acknowledged { version, .. } = &mut append.outcome {
                *version = 1;
            }
        }
        self.acknowledged = 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::violation::Stop;

    /// `a` and `b` were acknowledged at the indexes 5 and 7, `u` has an unknown outcome, and `n` has failed.
    fn ledger() -> Ledger {
        let mut ledger = Ledger::default();
        for (token, outcome) in [
            ("a,", Outcome::Acknowledged { version: 5, length: 2 }),
            ("b,", Outcome::Acknowledged { version: 7, length: 4 }),
            ("u,", Outcome::Unknown),
            ("n,", Outcome::NotDone),
        ] {
            ledger.record(&Append {
                key: "k".into(),
                token: token.into(),
                idempotency_key: None,
                outcome,
            });
        }
        ledger
    }

    fn violated(ledger: &Ledger, value: &str, through: u64) -> Option<Property> {
        match ledger.check_list("k", value, through, Property::NothingLost).err()? {
            Stop::Violated(violation) => Some(violation.property),
            other => panic!("{other:?}"),
        }
    }

    /// The token `-` is a gap. The server has compacted its log up to index 5.
    fn is_complete(after: u64, events: &[(u64, &str)]) -> bool {
        let event = |token: &str| match token {
            "-" => Event::Gap,
            _ => Event::Append { key: "k".into(), token: token.into() },
        };
        let events = events.iter().map(|(index, token)| (*index, event(token))).collect();
        ledger().check_feeds(&[Feed { after, events, due: 0, compacted: 5 }]).is_ok()
    }

    #[test]
    fn a_feed_has_to_deliver_what_its_server_had_applied() {
        let feed = |due| Feed { after: 5, events: Vec::new(), due, compacted: 0 };
        assert_eq!([6, 7].map(|due| ledger().check_feeds(&[feed(due)]).is_ok()), [true, false]);
    }

    #[test]
    fn an_append_of_unknown_outcome_may_be_present_or_absent() {
        assert_eq!(["a,b,", "a,b,u,"].map(|it| violated(&ledger(), it, 7)), [None; 2]);
    }

    #[test]
    fn only_appends_beyond_the_announced_index_may_be_lost() {
        assert_eq!(
            [6, 7].map(|it| violated(&ledger(), "a,", it)),
            [None, Some(Property::NothingLost)]
        );
    }

    #[test]
    fn a_doubled_failed_or_invented_append_is_found() {
        for value in ["a,b,u,u,", "a,b,n,", "a,b,x,"] {
            assert_eq!(violated(&ledger(), value, 7), Some(Property::AppliedOnce), "{value}");
        }
    }

    #[test]
    fn swapped_answers_are_found() {
        assert_eq!(violated(&ledger(), "b,a,", 7), Some(Property::Linearizable));
    }

    #[test]
    fn an_append_that_a_recovery_has_dropped_may_not_return() {
        let mut ledger = ledger();
        ledger.keep_only(&[("k".into(), "a,".into())].into());
        assert_eq!(
            ["a,", "a,b,"].map(|it| violated(&ledger, it, 7)),
            [None, Some(Property::AppliedOnce)]
        );
    }

    #[test]
    fn a_feed_may_not_skip_repeat_or_invent_a_command() {
        assert!(is_complete(0, &[(5, "a,"), (7, "b,"), (8, "u,")]));
        for (after, event) in
            [(0, (7, "b,")), (5, (5, "a,")), (7, (8, "b,")), (7, (8, "n,")), (0, (5, "u,"))]
        {
            assert!(!is_complete(after, &[event]), "{event:?} after {after}");
        }
    }

    #[test]
    fn a_feed_may_have_a_gap_only_for_compacted_entries() {
        assert_eq!([4, 5].map(|after| is_complete(after, &[(7, "-")])), [true, false]);
    }
}
