//! Vacuity checks. That a search never reached its goal proves little if a premise was never true (antecedent failure,
//! Beatty and Bryant 1994), or if the bounds alone exclude the goal. This module detects both cases.

use std::fmt;

use raft_core::{Entry, Payload};
use raft_trace::Settings;
use raft_view::notation::describe_entry;

use super::formula::{
    Comparison, EntryKind, Field, Formula, MemberKind, Number, Operand, Place, Quantifier, Status,
};
use crate::cluster::Cluster;
use crate::cluster::budget::{Bounds, value};
use crate::cluster::unfolded_server::unfolded;

/// Returns the premise of each implication in a formula: its text, and a closed formula that is true in the states
/// where the premise and all enclosing premises hold.
pub(crate) fn premises(formula: &Formula) -> Vec<(&str, Formula)> {
    let within = |inner, context: &dyn Fn(Formula) -> Formula| -> Vec<_> {
        premises(inner).into_iter().map(|(text, it)| (text, context(it))).collect()
    };
    match formula {
        Formula::Step(inner) => within(inner, &|it| Formula::Step(Box::new(it))),
        Formula::Not(inner) => premises(inner),
        Formula::And(parts) | Formula::Or(parts) => parts.iter().flat_map(premises).collect(),
        Formula::Implies(parts, text) => {
            let [premise, conclusion] = &**parts;
            let mut all = within(conclusion, &|it| Formula::And(vec![premise.clone(), it]));
            all.insert(0, (text, premise.clone()));
            all
        }
        Formula::Quantified(_, variable, body) => {
            within(body, &|it| Formula::Quantified(Quantifier::Any, variable.clone(), Box::new(it)))
        }
        _ => Vec::new(),
    }
}

/// Returns a message that names the first premise of a formula that was never true, if there is such a premise.
pub(crate) fn failed_premise(
    formula: &Formula,
    was_true: impl Fn(&Formula) -> bool,
) -> Option<String> {
    let failed = premises(formula).into_iter().find(|(_, it)| !was_true(it));
    failed.map(|(text, _)| format!("the premise `{text}` is never true"))
}

/// An event that a goal requires, but that the bounds rule out.
pub(crate) struct Exclusion {
    event: String,
    /// The key of a configuration that can allow it.
    pub(crate) key: &'static str,
}

impl fmt::Display for Exclusion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "the bounds allow no {}", self.event)
    }
}

/// An over-approximation of the terms, indexes and entries that are reachable from a start state within the bounds.
pub(crate) struct Horizon<'a> {
    settings: &'a Settings,
    bounds: &'a Bounds,
    start: &'a Cluster,
    /// The entries in the logs of the start state.
    entries: Vec<Entry>,
    term: u64,
    index: u64,
}

impl<'a> Horizon<'a> {
    /// Computes the approximation. `start` is the cluster before the script runs, since the script is subject to the
    /// same bounds.
    pub(crate) fn new(
        settings: &'a Settings,
        bounds: &'a Bounds,
        start: &'a Cluster,
    ) -> Horizon<'a> {
        let servers = || start.servers.iter();
        let term = servers().map(|it| it.current_term().0).fold(bounds.max_term, u64::max);
        // Each leader appends a no-op entry, and a membership change appends two entries.
        let appended =
            term.saturating_add(u64::from(bounds.proposals) + 2 * u64::from(bounds.changes));
        let index =
            servers().map(|it| it.log().last_index().0).max().unwrap_or(0).saturating_add(appended);
        Horizon {
            settings,
            bounds,
            start,
            entries: servers().flat_map(|it| unfolded(it.log())).collect(),
            term,
            index,
        }
    }

    /// If the bounds alone prevent a formula from ever having the value `truth`, regardless of the protocol, returns
    /// the reason.
    pub(crate) fn excludes(&self, formula: &Formula, truth: bool) -> Option<Exclusion> {
        let of = |part| self.excludes(part, truth);
        match (formula, truth) {
            (Formula::Step(inner), _) => of(inner),
            (Formula::Not(inner), _) => self.excludes(inner, !truth),
            (Formula::And(parts), true) | (Formula::Or(parts), false) => parts.iter().find_map(of),
            (Formula::And(parts) | Formula::Or(parts), _) => {
                parts.iter().map(of).reduce(Option::and)?
            }
            (Formula::Implies(parts, _), true) => {
                self.excludes(&parts[0], false).and(of(&parts[1]))
            }
            (Formula::Implies(parts, _), false) => self.excludes(&parts[0], true).or(of(&parts[1])),
            (Formula::Quantified(.., body), _) => of(body),
            (Formula::Is(_, Status::Up, None), false) => self.status(Status::Down),
            (Formula::Numbers(number, how, Number::Literal(limit)), _) => {
                self.values(number, *limit, |it| how.holds(it, *limit) == truth)
            }
            (Formula::Numbers(Number::Literal(limit), how, number), _) => {
                self.values(number, *limit, |it| how.holds(*limit, it) == truth)
            }
            (Formula::Is(server, status, term), true) => self.status(*status).or_else(|| {
                let is_in_term = Formula::Numbers(
                    Number::Of(*server, Field::Term),
                    Comparison::Equal,
                    term.clone()?,
                );
                self.excludes(&is_in_term, true)
            }),
            (Formula::Member(_, MemberKind::Learner, _), true) => no(
                "learner",
                "members",
                self.bounds.members.iter().all(|it| it.learners.is_empty()),
            ),
            (Formula::Entries(place, true, Operand::Literal(entry)), true) => {
                self.place(place).or(self.entry(entry))
            }
            (Formula::OfKind(place, kind), true) => self.place(place).or(self.kind(*kind)),
            (Formula::Filled(place) | Formula::Entries(place, ..), true) => self.place(place),
            (Formula::ReadServed | Formula::StaleReadServed, true) => {
                no("read", "reads", self.bounds.reads == 0)
            }
            _ => None,
        }
    }

    fn status(&self, status: Status) -> Option<Exclusion> {
        match status {
            Status::Down => no(
                "crash",
                "crashes",
                self.bounds.crashes == 0
                    && self.start.servers.iter().all(|it| it.process.is_some()),
            ),
            Status::PreCandidate => no("pre-vote", "pre_vote", !self.settings.stability.pre_vote),
            Status::Joint => self.kind(EntryKind::Joint),
            _ => None,
        }
    }

    fn kind(&self, kind: EntryKind) -> Option<Exclusion> {
        let has_command = self.entries.iter().any(|it| matches!(it.payload, Payload::Command(_)));
        match kind {
            EntryKind::Noop => None,
            EntryKind::Command => {
                no("command", "commands", self.bounds.proposals == 0 && !has_command)
            }
            EntryKind::Membership | EntryKind::Joint => {
                no("membership change", "members", self.bounds.changes == 0)
            }
        }
    }

    /// If the bounds prevent `number` from taking any value that `is_wanted` accepts, returns the reason. `is_wanted`
    /// must be a comparison with `limit`.
    fn values(
        &self,
        number: &Number,
        limit: u64,
        is_wanted: impl Fn(u64) -> bool,
    ) -> Option<Exclusion> {
        let has_snapshots = self.bounds.snapshots > 0
            || self.start.servers.iter().any(|it| it.log().base().index.0 > 0);
        let (max, what, key) = match number {
            Number::Of(_, Field::Term) | Number::TermAt(..) => {
                (self.term, format!("term above {}", self.term), "terms")
            }
            Number::Of(_, Field::Snapshot) if !has_snapshots => {
                (0, "snapshot".to_owned(), "snapshots")
            }
            Number::Of(_, Field::Writes) => return None,
            Number::Of(_, field) => (
                self.index.saturating_add(matches!(field, Field::Next(_)).into()),
                format!("index above {}", self.index),
                "commands",
            ),
            _ => return None,
        };
        let is_wanted_beyond = is_wanted(limit) || is_wanted(u64::MAX);
        no(&what, key, is_wanted_beyond && ![0, limit.min(max), max].into_iter().any(is_wanted))
    }

    fn place(&self, Place(_, index): &Place) -> Option<Exclusion> {
        no(
            &format!("index above {}", self.index),
            "commands",
            matches!(index, Number::Literal(it) if *it > self.index),
        )
    }

    fn entry(&self, entry: &Entry) -> Option<Exclusion> {
        let (can_be_made, key) = match &entry.payload {
            _ if !(1..=self.term).contains(&entry.term.0) => (false, "terms"),
            Payload::Noop => return None,
            Payload::Command(command) => {
                ((0..self.bounds.proposals).any(|it| *command == value(it)), "commands")
            }
            Payload::Membership(_) => (self.bounds.changes > 0, "members"),
        };
        let event = format!("entry {}", describe_entry(entry));
        no(&event, key, !can_be_made && !self.entries.contains(entry))
    }
}

fn no(event: &str, key: &'static str, is_excluded: bool) -> Option<Exclusion> {
    is_excluded.then(|| Exclusion { event: event.to_owned(), key })
}
