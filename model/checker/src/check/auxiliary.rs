//! Goes on after the violation of an [auxiliary invariant](Property::is_auxiliary), to see whether Figure 3 or a client is
//! harmed too. The caller runs that second check, because it needs limits of its own.

use raft_trace::ClusterTrace;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;
use raft_view::verdict::Verdict;

use super::Report;
use crate::cluster::Cluster;
use crate::config::BoundedConfig;

impl Report {
    /// Returns whether built-in properties are violated, but only auxiliary invariants.
    pub fn violates_only_auxiliary(&self) -> bool {
        let mut violated = self.summary.property.iter().chain(&self.summary.also_broken);
        self.summary.property.is_some() && violated.all(|it| it.is_auxiliary())
    }

    /// Adds the result of checking the configuration [without its auxiliary invariants](BoundedConfig::without_auxiliary).
    /// A run with harm takes the place of the counterexample.
    pub fn add_second_check(&mut self, second: Report, protocol: &dyn Protocol) {
        self.without_auxiliary = Some(second.summary.verdict);
        let Some(mut violation) =
            second.summary.violation.filter(|_| second.summary.verdict == Verdict::Violated)
        else {
            return;
        };
        let own = self.summary.violation.as_ref().map(|it| it.trace.settings.except);
        violation.trace.settings.except = own.unwrap_or_default();
        // Otherwise a replay would end at the first of them.
        let on_the_way = broken_in(&violation.trace, protocol).auxiliary();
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
        let mut config = BoundedConfig {
            queries: Vec::new(),
            properties: Some(PropertySet::default()),
            ..self.clone()
        };
        config
            .settings
            .except
            .extend(Property::ALL.into_iter().filter(|it| it.is_auxiliary()).collect());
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
