//! The server states and the messages of all terms that have ended.
//!
//! A server that is still in an earlier term only waits to enter the current one, so the details of its state matter
//! little. States of ended terms that agree on a few `Traits` therefore form a *group*, and a cell's set holds the
//! group as a single element. That adds states to the set, which is sound, and it keeps the sets small and few.

use raft_core::{Index, Message, Term};
use rustc_hash::FxHashSet;

use super::blocks::{Block, Blocks, Memo};
use super::ghost::{Ghost, State};
use super::label::Taken;
use super::sets::Id;
use crate::cluster::interner::Interner;
use crate::cluster::server::Server;
use crate::cluster::unfolded_server::{UnfoldedLog, UnfoldedServer};

/// The states of an ended term that have the same [`Traits`]. A set contains either all of them or none.
#[derive(Default)]
pub(super) struct Group {
    /// The ids of the states in [`Past::servers`].
    pub(super) members: Vec<Id>,
    /// The members' steps that enter a later term. They were computed in the members' own term, and become edges when
    /// the search reaches the term that they enter.
    pub(super) postponed: Interner<Taken>,
}

/// What the members of a group have in common: the block, the term on disk, the logs in memory and on disk, the commit
/// index, and whether the server leads.
type Traits = (Block, Term, [UnfoldedLog; 2], Index, bool);

/// A message of an ended term, with the blocks of its sender and its receiver.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct OldMessage {
    pub(super) ends: (Block, Block),
    pub(super) message: Message,
}

#[derive(Default)]
pub(super) struct Past {
    pub(super) servers: Interner<Server>,
    /// The cached results about each state, indexed by the state's id in `servers`.
    pub(super) memos: Vec<Memo>,
    pub(super) groups: Vec<Group>,
    group_ids: Interner<Traits>,
    /// Raft's messages from all cells of all ended terms, sorted.
    messages: Vec<OldMessage>,
}

impl Past {
    /// Adds a state of the term that ends, and returns its group.
    pub(super) fn add_server(&mut self, blocks: &Blocks, server: Server) -> Id {
        let State { server, .. } = blocks.canonical(State { server, ghost: Ghost::default() });
        let UnfoldedServer { id, disk_term, log, durable, commit, leads, .. } =
            UnfoldedServer::of(&server);
        let traits = (blocks.of_server(id), disk_term, [log, durable], commit, leads.is_some());
        let group = self.group_ids.add(traits);
        self.groups.resize_with(self.group_ids.len(), Group::default);
        let known = self.servers.len();
        let member = self.servers.add(server);
        if member as usize == known {
            self.groups[group as usize].members.push(member);
            self.memos.push(Memo::default());
        }
        group
    }

    pub(super) fn add_messages(&mut self, messages: FxHashSet<OldMessage>) {
        self.messages.extend(messages);
        self.messages.sort_unstable();
        self.messages.dedup();
    }

    /// Returns the old messages from the first block of `ends` to the second.
    pub(super) fn messages(&self, ends: (Block, Block)) -> impl Iterator<Item = &Message> {
        let first = self.messages.partition_point(|it| it.ends < ends);
        self.messages[first..].iter().take_while(move |it| it.ends == ends).map(|it| &it.message)
    }

    pub(super) fn members(&self, group: Id) -> impl Iterator<Item = &Server> {
        self.groups[group as usize].members.iter().map(|it| &self.servers[*it])
    }
}
