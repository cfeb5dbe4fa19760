//! Whom a server asks: its leader, or one of its contacts while it joins.

use std::collections::BTreeSet;

use raft_core::{NodeId, Term};

use crate::decisions::replica::consensus::Consensus;
use crate::types::MemberChange;

#[derive(Clone, Debug, Hash)]
pub(super) struct Contacts {
    servers: BTreeSet<NodeId>,
    /// Counts across calls, because a call can time out before it has reached all of them.
    asked: usize,
}

impl Contacts {
    pub(super) fn new(servers: BTreeSet<NodeId>) -> Contacts {
        Contacts { servers, asked: 0 }
    }

    /// Returns whether they are other servers than before.
    pub(super) fn replace(&mut self, servers: BTreeSet<NodeId>) -> bool {
        std::mem::replace(&mut self.servers, servers) != self.servers
    }

    /// Returns the server for the next attempt of a call, and the term that it leads. For a contact, that is term 0.
    pub(super) fn addressee(
        &mut self,
        replica: &impl Consensus,
        change: Option<&MemberChange>,
    ) -> Option<(Term, NodeId)> {
        let (own, leader) = (replica.id(), replica.leader());
        let joins = match change {
            // The leader that it knows may have been deposed before the addition was committed. No later leader would
            // tell this server.
            Some(MemberChange::Add { server, .. }) if *server == own => {
                !replica.membership().is_voter(own)
            }
            Some(_) => leader.is_none() && !replica.membership().members().contains(&own),
            None => false,
        };
        if !joins {
            return leader;
        }
        let mut candidates = self.servers.iter().map(|it| (Term::ZERO, *it)).chain(leader);
        let turn = self.asked.checked_rem(candidates.clone().count())?;
        self.asked = self.asked.wrapping_add(1);
        candidates.nth(turn)
    }
}
