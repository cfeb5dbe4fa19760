//! The start of a search: the first start of the cluster, or the end of a script.
//!
//! Some known situations are too deep for a search, like the second half of Figure 8 or those that
//! need five servers. A script leads to such a situation, and the search explores everything from
//! there on. A line of a script is a text from the action column of a run's table, or the beginning
//! of such a text. So the first steps of any run can be used as a script.

use raft_core::Paper;
use raft_trace::{Action, Settings};
use raft_view::notation::describe_action;
use raft_view::properties::{PropertySet, WitnessSet};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::budget::{self, Bounds, Used};

/// A cluster from which a search begins.
pub(crate) struct Start {
    pub(crate) cluster: Cluster,
    /// The part of each budget that was used on the way.
    pub(crate) used: Used,
    /// The actions on the way.
    pub(crate) actions: Vec<Action>,
    /// The properties that were broken on the way.
    pub(crate) broken: PropertySet,
    /// The witnesses that were reached on the way.
    pub(crate) witnessed: WitnessSet,
}

/// A line of a script that names no action which is possible there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BadLine {
    /// Its place, counted from 1.
    pub(crate) step: usize,
    /// The line.
    pub(crate) line: String,
    /// The actions that are possible there.
    pub(crate) possible: Vec<String>,
}

/// The way from a cluster, usually at its first start, to the start of a search.
#[derive(Clone, Copy)]
pub(crate) struct Script<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) bounds: &'a Bounds,
    pub(crate) lines: &'a [String],
}

impl Script<'_> {
    /// Returns the start to which the script leads. Under a mutant, lines that it has made
    /// impossible are skipped.
    pub(crate) fn start(self, protocol: &dyn Protocol) -> Start {
        self.start_from(&Cluster::boot(self.settings, protocol), protocol)
    }

    /// Returns the start to which the script leads from a cluster.
    pub(crate) fn start_from(self, cluster: &Cluster, protocol: &dyn Protocol) -> Start {
        let mut start = before(cluster);
        for line in self.lines {
            if let Ok(action) = self.find(&start, protocol, line) {
                self.act(&mut start, protocol, action);
            }
        }
        start
    }

    /// Checks whether every line is possible under the paper's rules, beginning with a cluster.
    pub(crate) fn check(self, cluster: &Cluster) -> Result<(), BadLine> {
        let mut start = before(cluster);
        for (place, line) in self.lines.iter().enumerate() {
            let bad = |possible| BadLine { step: place + 1, line: line.clone(), possible };
            let action = self.find(&start, &Paper, line).map_err(bad)?;
            self.act(&mut start, &Paper, action);
        }
        Ok(())
    }

    /// Returns the first possible action whose description is the line, or begins with it.
    fn find(
        self,
        start: &Start,
        protocol: &dyn Protocol,
        line: &str,
    ) -> Result<Action, Vec<String>> {
        let mut possible = budget::possible(&start.cluster, self.settings, self.bounds, start.used);
        // A leader refuses some changes of the members.
        possible
            .retain(|action| start.cluster.clone().act(self.settings, protocol, action).is_ok());
        let texts: Vec<String> = possible.iter().map(describe_action).collect();
        let exact = texts.iter().position(|text| text == line);
        let found = exact.or_else(|| texts.iter().position(|text| text.starts_with(line)));
        found.map(|place| possible.swap_remove(place)).ok_or(texts)
    }

    fn act(self, start: &mut Start, protocol: &dyn Protocol, action: Action) {
        if let Ok(seen) = start.cluster.act(self.settings, protocol, &action) {
            start.broken.extend(seen.broken.that_end_search());
            start.witnessed.extend(seen.witnessed);
            start.used = self.bounds.count(start.used, &action);
            start.actions.push(action);
        }
    }
}

/// Returns the start before the first line.
fn before(cluster: &Cluster) -> Start {
    let (used, actions, broken, witnessed) = Default::default();
    Start { cluster: cluster.clone(), used, actions, broken, witnessed }
}
