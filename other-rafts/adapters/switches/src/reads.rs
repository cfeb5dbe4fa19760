//! Linearizable reads by ReadIndex (thesis, 6.4).

use std::mem::take;

use itertools::Itertools;

use crate::bug::Bug;
use crate::log::Servers;
use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn read(&mut self, read: u64) {
        match self.leader.filter(|_| self.switches.any_server) {
            Some(leader) => {
                self.forwarded.insert(read);
                self.send(leader, Body::AskRead { read });
            }
            None => self.begin_read(self.id, read),
        }
    }

    /// Begins to find the index for a read. Its client waits at `asker`.
    pub(crate) fn begin_read(&mut self, asker: u64, read: u64) {
        let knows_commit = self.has_committed_in_term() || self.has(Bug::ReadBeforeCommit);
        if !self.leads() || !knows_commit {
            return self.refuse_read(asker, read);
        }
        if self.has_lease() || self.has(Bug::ReadUnconfirmed) {
            return self.give_index(asker, read);
        }
        if self.reads.contains_key(&read) {
            return;
        }
        self.reads.insert(read, Servers::new());
        if self.switches.any_server {
            self.askers.push((read, asker));
        }
        for (peer, known) in self.followers.clone() {
            // A probe compares no logs, so it may commit only what is known to match.
            let limit = if self.has(Bug::ProbeCommits) { u64::MAX } else { known.match_index };
            self.send(peer, Body::Probe { read, commit: self.commit.min(limit) });
        }
        self.confirm_read(self.id, read);
    }

    pub(crate) fn answer_probe(&mut self, leader: u64, read: u64, commit: u64) {
        self.commit_up_to(commit);
        self.send(leader, Body::Probed { read });
    }

    /// An answer to the probe of another read may be older than this read, and proves nothing for it. That holds even if
    /// the other request has come later, because it may be a repeated one.
    pub(crate) fn confirm_read(&mut self, server: u64, probed: u64) {
        let confirms_all = self.has(Bug::OldProbeConfirms);
        for (_, confirmed) in self.reads.iter_mut().filter(|it| *it.0 == probed || confirms_all) {
            confirmed.insert(server);
        }
        let confirmed = self.reads.iter().filter(|(_, by)| self.config.members.is_quorum(by));
        let mut done = confirmed.map(|(read, _)| *read).collect_vec();
        if self.has(Bug::RepeatedReadConfirms) && done.contains(&probed) {
            done.extend(self.askers.iter().map(|it| it.0).take_while(|read| *read != probed));
        }
        for read in done.into_iter().unique() {
            self.reads.remove(&read);
            let asker = self.take_asker(read);
            self.give_index(asker, read);
        }
    }

    pub(crate) fn refuse_reads(&mut self) {
        for read in take(&mut self.reads).into_keys() {
            let asker = self.take_asker(read);
            self.refuse_read(asker, read);
        }
    }

    /// Another server's client is left to its timeout.
    fn refuse_read(&mut self, asker: u64, read: u64) {
        if asker == self.id {
            self.out.refuse_read(read);
        }
    }

    fn take_asker(&mut self, read: u64) -> u64 {
        self.askers.extract_if(.., |it| it.0 == read).next().map_or(self.id, |it| it.1)
    }

    fn give_index(&mut self, asker: u64, read: u64) {
        if asker == self.id {
            self.read_at(read, self.commit);
        } else {
            self.send(asker, Body::ReadAt { read, index: self.commit });
        }
    }

    /// Answers a read as soon as the state machine has reached an index.
    pub(crate) fn read_at(&mut self, read: u64, index: u64) {
        self.read_indexes.insert(read, index);
        self.answer_reads();
    }

    pub(crate) fn answer_reads(&mut self) {
        for (read, _) in self.read_indexes.extract_if(.., |_, index| *index <= self.applied) {
            self.out.answer_read(read, self.applied);
        }
    }
}
