//! Whom a server asks: its leader, or one of its contacts while it joins.

use std::collections::BTreeSet;

use raft_core::{Node, NodeId, Term};

use crate::membership::MemberChange;

#[derive(Debug)]
pub(super) struct Contacts {
    servers: BTreeSet<NodeId>,
    /// Counts across calls, because a call can time out before it has reached all of them.
    asked: usize,
}

impl Contacts {
    pub(super) fn new(servers: BTreeSet<NodeId>) -> Contacts {
        Contacts { servers, asked: 0 }
    }

    /// Returns the server for the next attempt of a call, and the term that it leads. For a contact, that is term 0.
    pub(super) fn addressee(
        &mut self,
        node: &Node,
        change: Option<&MemberChange>,
    ) -> Option<(Term, NodeId)> {
        let (own, leader) = (node.id(), node.known_leader().map(|it| (node.current_term, it)));
        let joins = match change {
            // The leader that it knows may have been deposed before the addition was committed. No later leader would
            // tell this server.
            Some(MemberChange::Add { server, .. }) if *server == own => {
                !node.membership.is_voter(own)
            }
            Some(_) => leader.is_none() && !node.membership.members().contains(&own),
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
