//! The history variables behind `read served` and `stale read served`.

use raft_core::{Index, ReadId};
use raft_trace::{Action, Settings};
use raft_view::history::{Fact, History};
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;

/// What the history of a run says about reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reads {
    /// A read was served.
    pub served: bool,
    /// A read was served that did not see everything.
    pub stale: bool,
}

/// The released `History` cannot gain fields. So the two flags are keys of its `reads`, with ids that no read has.
const SERVED: ReadId = ReadId(u64::MAX);
const STALE: ReadId = ReadId(u64::MAX - 1);

impl Reads {
    /// Returns what a step adds that has these facts, and breaks these properties.
    pub(crate) fn of_step(facts: &[Fact], broken: PropertySet) -> Reads {
        let served = facts.iter().any(|it| matches!(it, Fact::ReadServed(..)));
        Reads { served, stale: served && broken.contains(Property::Reads) }
    }

    pub(crate) fn add_to(self, history: &mut History) {
        let flags = [self.served.then_some(SERVED), self.stale.then_some(STALE)];
        history.reads.extend(flags.into_iter().flatten().map(|it| (it, Index::ZERO)));
    }

    pub(crate) fn of(history: &History) -> Reads {
        Reads {
            served: history.reads.contains_key(&SERVED),
            stale: history.reads.contains_key(&STALE),
        }
    }
}

/// Returns the cluster after a run from its first start, with the served reads in its history.
pub(crate) fn after_run(
    settings: &Settings,
    protocol: &dyn Protocol,
    actions: &[Action],
) -> Cluster {
    let mut cluster = Cluster::boot(settings, protocol);
    for action in actions {
        let server = action.server().and_then(|id| cluster.server(id)).cloned();
        let step = server.and_then(|mut it| it.act(settings, protocol, action).ok());
        if let (Some(step), Ok(seen)) = (step, cluster.act(settings, protocol, action)) {
            Reads::of_step(&step.reaction.facts, seen.broken).add_to(&mut cluster.history);
        }
    }
    cluster
}
