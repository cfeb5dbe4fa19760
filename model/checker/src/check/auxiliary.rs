//! Goes on after the violation of an [auxiliary invariant](Property::is_auxiliary), to see whether Figure 3 or a client is
//! harmed too, and which properties a variant would have to leave out. The caller runs these further checks, because they
//! need limits of their own.

use raft_trace::ClusterTrace;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;
use raft_view::verdict::Verdict;

use super::Report;
use crate::cluster::Cluster;
use crate::config::BoundedConfig;
use crate::node_properties::property_checks::FIGURE_3;

impl Report {
    /// Returns the built-in properties that are violated.
    pub fn violated(&self) -> PropertySet {
        self.summary.property.iter().chain(&self.summary.also_broken).copied().collect()
    }

    /// Returns whether a property of Figure 3 is violated.
    pub fn violates_figure_3(&self) -> bool {
        self.violated().iter().any(|it| FIGURE_3.contains(&it))
    }

    /// Returns whether built-in properties are violated, but only auxiliary invariants.
    pub fn violates_only_auxiliary(&self) -> bool {
        self.summary.property.is_some() && self.violated().iter().all(Property::is_auxiliary)
    }

    /// Adds the result of checking the configuration [without its auxiliary invariants](BoundedConfig::without_auxiliary).
    /// A run with harm takes the place of the counterexample.
    pub fn add_second_check(&mut self, second: Report, protocol: &dyn Protocol) {
        self.without_auxiliary = Some(second.summary.verdict);
        self.add_harm(second, protocol);
    }

    /// Replaces the counterexample by that of a check with more exceptions, if it has one.
    pub fn add_harm(&mut self, second: Report, protocol: &dyn Protocol) {
        let Some(mut violation) =
            second.summary.violation.filter(|_| second.summary.verdict == Verdict::Violated)
        else {
            return;
        };
        let own = self.summary.violation.as_ref().map(|it| it.trace.settings.except);
        violation.trace.settings.except = own.unwrap_or_default();
        // Otherwise a replay would end at the first of them.
        let on_the_way = broken_in(&violation.trace, protocol);
        let on_the_way: PropertySet =
            on_the_way.iter().filter(|it| second.except.contains(*it)).collect();
        violation.trace.settings.except.extend(on_the_way);
        let summary = &mut self.summary;
        let also_broken = second.summary.also_broken.into_iter().chain(on_the_way.iter());
        let all: PropertySet = also_broken.chain(summary.property).collect();
        (summary.property, summary.violation) = (second.summary.property, Some(violation));
        summary.also_broken = all.iter().collect();
        self.recovery = second.recovery;
    }
}

impl BoundedConfig {
    /// Returns the configuration that checks only Figure 3 and what clients feel, and demands no witness.
    #[must_use]
    pub fn without_auxiliary(&self) -> BoundedConfig {
        self.without(PropertySet::all().auxiliary())
    }

    /// Returns the configuration that leaves out these properties too, has no queries, and demands no witness.
    #[must_use]
    pub fn without(&self, properties: PropertySet) -> BoundedConfig {
        let mut config = BoundedConfig {
            queries: Vec::new(),
            properties: Some(PropertySet::default()),
            ..self.clone()
        };
        config.settings.except.extend(properties);
        config
    }
}

fn broken_in(
    ClusterTrace { settings, actions, .. }: &ClusterTrace,
    protocol: &dyn Protocol,
) -> PropertySet {
    let mut cluster = Cluster::boot(settings, protocol);
    let steps = actions.iter().filter_map(|it| cluster.act(settings, protocol, it).ok());
    steps.flat_map(|it| it.broken.iter()).collect()
}
