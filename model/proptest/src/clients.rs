//! What the clients of a cluster have been told, by the definitions of the production node.

use std::collections::{BTreeMap, BTreeSet};

use raft_checker::cluster::Cluster;
use raft_core::{Entry, Index, NodeId, ReadId, Term};
use raft_trace::{Action, Settings};
use raft_view::history::Fact;
use raft_view::protocol::Protocol;

/// The answers that clients have received so far in a run. [`Property::of_clients`](crate::Property::of_clients) keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Clients {
    /// The commands whose clients were told of their success.
    pub acknowledged: BTreeSet<Acknowledged>,
    /// The reads that were answered.
    pub served: BTreeSet<Served>,
    /// The entries of the commands that running servers have accepted, and not answered yet.
    waiting: BTreeSet<(NodeId, Index, Term)>,
    /// For each open read, the highest index that was acknowledged when it began.
    reading: BTreeMap<ReadId, Index>,
}

/// A command that the server which accepted it has applied, in any role and term, without a crash in between.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Acknowledged {
    /// The index of its entry.
    pub index: Index,
    /// Its entry.
    pub entry: Entry,
    /// The server that answered.
    pub server: NodeId,
    /// That server's term at the time. It is later than the entry's if a later leader committed the entry.
    pub term: Term,
}

/// A read that a server has answered from its state machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Served {
    /// The read.
    pub id: ReadId,
    /// The server that answered.
    pub server: NodeId,
    /// The index up to which the answer reflects the log.
    pub applied: Index,
    /// The highest index that was acknowledged when the read began. A linearizable read reflects it.
    pub acknowledged_before: Index,
}

impl Clients {
    /// Records the answers of a step. It takes the step again, because the states do not show whether a read was served.
    pub(crate) fn record(
        &mut self,
        settings: &Settings,
        protocol: &dyn Protocol,
        before: &Cluster,
        action: &Action,
    ) {
        let Some(old) = action.server().and_then(|id| before.server(id)) else { return };
        let (mut new, server) = (old.clone(), old.id);
        let Ok(reaction) = new.run(settings, protocol, action) else { return };
        if let (Action::Propose { .. }, Some(old), Some(new)) = (action, old.node(), new.node())
            && new.log.last() != old.log.last()
        {
            self.waiting.insert((server, new.log.last_index(), new.current_term));
        }
        for fact in reaction.facts {
            match fact {
                Fact::Applied(index, entry)
                    if self.waiting.remove(&(server, index, entry.term)) =>
                {
                    self.acknowledged.insert(Acknowledged {
                        index,
                        entry,
                        server,
                        term: new.current_term(),
                    });
                }
                Fact::ReadBegan(id) => {
                    self.reading
                        .insert(id, self.acknowledged.last().map_or(Index::ZERO, |it| it.index));
                }
                Fact::ReadServed(id, applied) => {
                    let acknowledged_before = self.reading.remove(&id).unwrap_or_default();
                    self.served.insert(Served { id, server, applied, acknowledged_before });
                }
                Fact::ReadEnded(id) => drop(self.reading.remove(&id)),
                _ => {}
            }
        }
        // After a crash, another entry or a snapshot in its place, a client is told of no success.
        let is_open =
            |index: Index| new.process.is_some() && index.0 > new.state_machine.len() as u64;
        self.waiting.retain(|(id, index, _)| *id != server || is_open(*index));
    }
}
