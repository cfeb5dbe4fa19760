//! Scripts: fixed sequences of actions that lead from a freshly booted cluster to the initial state of a search.
//!
//! Some known situations are too deep for a search to reach, such as the second half of Figure 8 or situations that
//! need five servers. A script leads to such a situation, and the search explores everything from there. Each line of a
//! script is the description of an action, as printed in the action column of a run's table, or a prefix of that
//! description. So the first steps of any printed run can be used as a script.

use raft_core::Paper;
use raft_trace::{Action, Settings};
use raft_view::notation::describe_action;
use raft_view::properties::{PropertySet, WitnessSet};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::budget::{self, Bounds, Used};

/// The initial state of a search, and a record of the script that led to it.
pub(crate) struct Start {
    pub(crate) cluster: Cluster,
    /// The budgets that the script has used.
    pub(crate) used: Used,
    /// The actions that the script executed.
    pub(crate) actions: Vec<Action>,
    /// The violations during the script, limited to the properties whose violation ends a search.
    pub(crate) broken: PropertySet,
    /// The witnesses that were reached during the script.
    pub(crate) witnessed: WitnessSet,
}

/// A script line that matches no enabled action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BadLine {
    /// The line number, counted from 1.
    pub(crate) step: usize,
    /// The text of the line.
    pub(crate) line: String,
    /// The descriptions of the actions that are enabled at that point.
    pub(crate) possible: Vec<String>,
}

/// The lines of a script, with the settings and bounds under which they are executed.
#[derive(Clone, Copy)]
pub(crate) struct Script<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) bounds: &'a Bounds,
    pub(crate) lines: &'a [String],
}

impl Script<'_> {
    /// Runs the script on a freshly booted cluster. Lines that match no enabled action are skipped, because a mutant
    /// may have disabled them.
    pub(crate) fn start(self, protocol: &dyn Protocol) -> Start {
        self.start_from(&Cluster::boot(self.settings, protocol), protocol)
    }

    /// Runs the script like [`Script::start`], but from the given cluster.
    pub(crate) fn start_from(self, cluster: &Cluster, protocol: &dyn Protocol) -> Start {
        let mut start = before(cluster);
        for line in self.lines {
            if let Ok(action) = self.find(&start, protocol, line) {
                self.act(&mut start, protocol, action);
            }
        }
        start
    }

    /// Checks that every line matches an enabled action when the script runs from `cluster` under the paper's rules.
    pub(crate) fn check(self, cluster: &Cluster) -> Result<(), BadLine> {
        let mut start = before(cluster);
        for (place, line) in self.lines.iter().enumerate() {
            let bad = |possible| BadLine { step: place + 1, line: line.clone(), possible };
            let action = self.find(&start, &Paper, line).map_err(bad)?;
            self.act(&mut start, &Paper, action);
        }
        Ok(())
    }

    /// Returns the enabled action whose description equals the line, or else the first whose description starts with
    /// it. The error lists the descriptions of all enabled actions.
    fn find(
        self,
        start: &Start,
        protocol: &dyn Protocol,
        line: &str,
    ) -> Result<Action, Vec<String>> {
        let mut possible =
            budget::possible(&start.cluster, self.settings, protocol, self.bounds, start.used);
        // A leader refuses some membership changes, which shows only when the action is tried.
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

/// Returns the `Start` of an empty script.
fn before(cluster: &Cluster) -> Start {
    let (used, actions, broken, witnessed) = Default::default();
    Start { cluster: cluster.clone(), used, actions, broken, witnessed }
}
