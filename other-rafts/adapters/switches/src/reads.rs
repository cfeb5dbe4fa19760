//! Linearizable reads by ReadIndex (thesis, 6.4).

use crate::bug::Bug;
use crate::log::Servers;
use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn read(&mut self, read: u64) {
        let knows_commit = self.has_committed_in_term() || self.has(Bug::ReadBeforeCommit);
        if !self.leads() || !knows_commit {
            return self.out.refuse_read(read);
        }
        if self.has(Bug::ReadUnconfirmed) {
            return self.out.answer_read(read, self.commit);
        }
        self.reads.insert(read, Servers::new());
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

    /// An answer to the probe of another read may be older than this read, and proves nothing for it.
    pub(crate) fn confirm_read(&mut self, server: u64, probed: u64) {
        let confirms_all = self.has(Bug::OldProbeConfirms);
        self.reads.retain(|read, confirmed| {
            if *read == probed || confirms_all {
                confirmed.insert(server);
            }
            let is_done = self.config.members.is_quorum(confirmed);
            if is_done {
                self.out.answer_read(*read, self.commit);
            }
            !is_done
        });
    }
}
