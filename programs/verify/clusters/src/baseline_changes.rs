//! Formats the differences between the results of model checking and the baseline (the last accepted results): one transition
//! for each kind of difference, in a few lines. The JSON report has the counts.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_checker::evidence::baseline::behaviour::{Example, kind_of};
use raft_checker::evidence::baseline::{Change, ChangedStep, Changes};
use raft_support::quantity::counted;
use raft_support::text_width::{cut, wrap};
use raft_verify::wrong_step::with_headings;

use crate::step_changes::StepChanges;

/// The lines for all transitions. The ending of the check needs the rest of 40.
const MAX_LINES_OF_EXAMPLES: usize = 19;

/// The letters of a list of names.
const MAX_LIST: usize = 150;

/// The differences from the baseline.
pub(crate) struct Differences<'a> {
    pub(crate) changes: &'a [Changes],
    /// For each role and kind of input, a transition that both versions of raft-core have taken differently.
    pub(crate) examples: &'a BTreeMap<String, ChangedStep>,
    pub(crate) steps: Option<&'a StepChanges>,
}

impl Differences<'_> {
    pub(crate) fn show(&self) -> String {
        let mut out = String::new();
        let mut say = |text: &str| _ = writeln!(out, "{}", wrap(text, ""));
        let (new, compared): (Vec<_>, Vec<_>) = self.changes.iter().partition(|it| it.is_new);
        if !new.is_empty() {
            let verb = if new.len() == 1 { "is" } else { "are" };
            say(&format!("{} {verb} not in the baseline.", list(new.iter().map(|it| &*it.name))));
        }
        let of_liveness = compared.iter().flat_map(|it| {
            it.counts.iter().filter_map(|count| Some((liveness(count)?, &*it.name)))
        });
        for (change, names) in of_liveness.into_group_map().into_iter().sorted() {
            say(&format!("In {}, {change}.", list(names.into_iter())));
        }
        let kinds = compared
            .iter()
            .flat_map(|it| &it.transitions)
            .map(|it| kind_of(&it.name))
            .unique()
            .collect_vec();
        if !kinds.is_empty() {
            return out + &self.transitions(&kinds) + "\n";
        }
        let states = compared.iter().filter(|it| it.other_states).count();
        match (states, compared.iter().any(|it| !it.rules.is_empty())) {
            (0, true) => {
                say("No reachable transition differs. Only how often rules are evaluated does.");
            }
            (0, false) if new.is_empty() => say("No reachable transition differs."),
            (0, false) => {}
            _ => say(&format!(
                "No reachable transition differs, but the states of {} do.",
                counted(states as u64, "configuration")
            )),
        }
        out + &self.steps.map_or_default(StepChanges::show) + "\n"
    }

    /// Shows a transition of each kind as far as they fit, and names the other kinds.
    fn transitions(&self, changed_kinds: &[&str]) -> String {
        let exact = self.examples.iter().map(|(kind, step)| (kind.as_str(), step));
        // Without the accepted version of raft-core, there are only the examples that the baseline stores.
        let stored = self
            .changes
            .iter()
            .filter_map(|it| it.example.as_ref())
            .filter(|_| self.examples.is_empty());
        let stored = stored
            .sorted_by_key(|it| it.before.is_none() || it.now.is_none())
            .take(1)
            .map(|it| ("", it));
        let (mut out, mut left_out) = (String::new(), Vec::new());
        for (kind, step) in exact.chain(stored) {
            let text = transition(kind, step);
            if out.is_empty() || out.lines().count() + text.lines().count() <= MAX_LINES_OF_EXAMPLES
            {
                out += &text;
            } else {
                left_out.push(kind);
            }
        }
        let rest = if self.examples.is_empty() {
            format!(
                "Transitions of these kinds differ, or are reached in other states: {}.",
                list(changed_kinds.iter().copied())
            )
        } else if left_out.is_empty() {
            return out;
        } else {
            format!("{} more kinds differ: {}.", left_out.len(), list(left_out.into_iter()))
        };
        out + &wrap(&rest, "") + "\n"
    }
}

fn list<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    cut(&names.join("; "), MAX_LIST)
}

fn transition(kind: &str, ChangedStep { before, now }: &ChangedStep) -> String {
    let title = match (before, now) {
        (Some(_), Some(_)) => "A reachable transition differs",
        (None, _) => "A transition is new",
        (_, None) => "A transition no longer occurs",
    };
    let title =
        if kind.is_empty() { format!("{title}:\n") } else { format!("{title} ({kind}):\n") };
    let cause = before.iter().chain(now).take(1);
    let cause = cause.flat_map(|Example { server, input, .. }| {
        [("server", server.clone()), ("input", input.clone())]
    });
    let effects = [("before", before), ("now", now)]
        .into_iter()
        .filter_map(|(name, it)| Some((name, it.as_ref()?.effect())));
    title
        + &with_headings(&cause.chain(effects).map(|(name, text)| (name, vec![text])).collect_vec())
}

fn liveness(change: &Change<u64>) -> Option<String> {
    let how = |in_every_fair_run: u64| {
        if in_every_fair_run == 0 { "only with probability 1" } else { "in every fair run" }
    };
    let before =
        change.before.map_or("was not checked".to_owned(), |it| format!("held {}", how(it)));
    let now = change.now.map_or("is not checked".to_owned(), |it| format!("holds {}", how(it)));
    Some(format!("{} {before}, and now {now}", change.liveness_property()?))
}
