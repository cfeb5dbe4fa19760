//! The parts of a configuration that a check should exercise, and has not so far.

use itertools::Itertools as _;
use raft_checker::config::BoundedConfig;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::lenient::LenientRun;
use raft_checker::search::bounded_cluster::{BoundedCluster, reached_witnesses};
use raft_explore::Findings;
use raft_support::text_width::wrap;
use raft_trace::Action;
use raft_view::properties::{Property, PropertySet};

/// Whether an action is of some kind.
type IsOfKind = fn(&Action) -> bool;

#[derive(Default)]
pub(crate) struct Unexercised {
    queries: Vec<Query>,
    properties: PropertySet,
    /// The kinds of actions that the bounds ask for, with their keys.
    actions: Vec<(&'static str, IsOfKind)>,
}

impl Unexercised {
    pub(crate) fn new(config: &BoundedConfig, checks_built_in: bool) -> Unexercised {
        let (bounds, listed) = (&config.bounds, config.properties);
        let actions: [(u8, &str, IsOfKind); 5] = [
            (bounds.proposals, "commands", |it| matches!(it, Action::Propose { .. })),
            (bounds.reads, "reads", |it| matches!(it, Action::Read { .. })),
            (bounds.snapshots, "snapshots", |it| matches!(it, Action::StartSnapshot { .. })),
            (bounds.transfers, "transfers", |it| matches!(it, Action::TransferLeadership { .. })),
            (bounds.changes, "changes", |it| matches!(it, Action::ChangeMembers { .. })),
        ];
        // As in `raftcheck check`, a list of properties states all that has to be exercised.
        let asked = actions.into_iter().filter(|(bound, ..)| *bound > 0 && listed.is_none());
        Unexercised {
            queries: config
                .queries
                .iter()
                .filter(|it| it.kind == Kind::Reachable)
                .cloned()
                .collect(),
            properties: listed.filter(|_| checks_built_in).unwrap_or_default(),
            actions: asked.map(|(_, key, is_of_kind)| (key, is_of_kind)).collect(),
        }
    }

    /// Returns what the findings of a complete search leave, apart from the actions of its runs.
    pub(crate) fn after_search(
        system: &BoundedCluster,
        checks_built_in: bool,
        findings: Findings,
    ) -> Unexercised {
        let config = system.config();
        let mut all = Unexercised::new(config, checks_built_in);
        // An assumption can let reads begin, and none be served.
        all.properties
            .insert_if(Property::Reads, config.bounds.reads > 0 && config.properties.is_none());
        let tested = PropertySet::tested_by(reached_witnesses(findings.witnessed));
        Unexercised {
            queries: system.unexercised_queries(findings).cloned().collect(),
            properties: all.properties.without(tested),
            actions: all.actions,
        }
    }

    pub(crate) fn remove(&mut self, run: &LenientRun<'_>) {
        let protocol = run.test.protocol;
        self.queries.retain(|it| it.first_evidence(&run.trace(String::new()), protocol).is_none());
        self.properties = self.properties.without(PropertySet::tested_by(run.witnessed));
        self.remove_actions(&run.actions);
    }

    /// Returns whether a kind of action is left.
    pub(crate) fn remove_actions(&mut self, actions: &[Action]) -> bool {
        self.actions.retain(|(_, is_of_kind)| !actions.iter().any(is_of_kind));
        !self.actions.is_empty()
    }

    /// # Errors
    ///
    /// A report that ends with the advice, if something is left.
    pub(crate) fn assess(&self, advice: &str) -> Result<(), String> {
        let of_query = |it: &Query| match it.kind {
            Kind::Reachable => format!("reached `{}`", it.text),
            _ => format!("met the premises of `{}`", it.text),
        };
        let lines = (self.queries.iter().map(of_query))
            .chain(self.properties.iter().map(|it| format!("exercised the property {}", it.name())))
            .chain(self.actions.iter().map(|(key, _)| format!("used the bound on {key}")))
            .map(|what| wrap(&format!("VACUOUS: no run has {what}."), ""))
            .join("\n");
        if lines.is_empty() { Ok(()) } else { Err(format!("{lines}\n{advice}")) }
    }
}
