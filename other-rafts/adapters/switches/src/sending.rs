//! What a leader sends to a follower next. To read entries or a snapshot for that is a job.

use std::num::NonZeroUsize;

use itertools::Itertools;
use raft_driver::{Follower, Position};

use crate::bug::Bug;
use crate::job::{Job, Sending};
use crate::log::{Entry, Snapshot};
use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn replicate(&mut self, peer: u64) {
        if self.sendings().any(|it| it.peer == peer) {
            return;
        }
        let next_index = self.followers[&peer].next_index;
        let mut sending = Sending { peer, term: self.term, entries: Vec::new(), snapshot: None };
        if next_index <= self.log.base.index {
            sending.snapshot = Some(Snapshot { commands: Vec::new(), ..self.snapshot.clone() });
        } else {
            let indexes = (next_index..).zip(self.entries_for(peer));
            sending.entries =
                indexes.map(|(index, it)| Position { index, term: it.term }).collect();
        }
        if sending.entries.is_empty() && sending.snapshot.is_none() {
            self.send_next(peer);
        } else {
            self.begin(Job::Send(sending));
        }
    }

    /// The leadership, the peer and the snapshot may each be gone by now.
    pub(crate) fn end_sending(&mut self, Sending { peer, term, snapshot, .. }: Sending) {
        if !self.leads() || term != self.term {
            return;
        }
        if !self.followers.contains_key(&peer) {
            assert!(!self.has(Bug::ReadForRemovedPeer), "the peer has no progress");
            return;
        }
        match snapshot.filter(|it| it.last != self.snapshot.last) {
            Some(empty) if self.has(Bug::DeletedSnapshotSent) => {
                self.send(peer, Body::Install(empty));
            }
            _ => self.send_next(peer),
        }
    }

    /// Returns whether a job holds an entry. The log may have dropped it.
    pub(crate) fn is_being_sent(&self, entry: Position) -> bool {
        self.sendings().any(|it| it.entries.contains(&entry))
    }

    fn sendings(&self) -> impl Iterator<Item = &Sending> {
        self.jobs.open.iter().filter_map(|job| match job {
            Job::Send(sending) => Some(sending),
            _ => None,
        })
    }

    fn entries_for(&self, peer: u64) -> &[Entry] {
        let entries = self.log.after(self.followers[&peer].next_index - 1);
        let most = self.switches.batch.map_or(usize::MAX, NonZeroUsize::get);
        &entries[..entries.len().min(most).min(self.room_for(peer))]
    }

    fn send_next(&mut self, peer: u64) {
        let Follower { match_index, next_index } = self.followers[&peer];
        let (base, commit) = (self.log.base, self.commit);
        if next_index == base.index && self.has(Bug::AppendInsteadOfSnapshot) {
            return self.send(peer, Body::Append { prev: base, entries: Vec::new(), commit });
        }
        if next_index <= base.index {
            return self.send(peer, Body::Install(self.snapshot.clone()));
        }
        let prev = self.log.position(next_index - 1);
        let entries = self.entries_for(peer).iter().cloned().collect_vec();
        if self.pipelines(peer) {
            let sent = next_index..next_index + entries.len() as u64;
            self.followers.insert(peer, Follower { match_index, next_index: sent.end });
            self.fill_window(peer, sent);
        }
        self.send(peer, Body::Append { prev, entries, commit });
    }
}
