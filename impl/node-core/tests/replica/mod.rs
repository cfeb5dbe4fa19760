//! Tests of one replica, whose caller plays the other servers and the clock.

mod answers;
mod check_quorum;
mod followers;
mod former_cluster;
mod leader_alive;
mod learners;
mod member_changes;
mod outcomes;
mod snapshots;
mod space;
mod transfer;

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{
    AppendEntriesReply, AppendOutcome, Bytes, Index, LeaderStability, Message, NodeId,
    PreVoteReply, ReadRound, RequestVoteReply, Term,
};
use raft_node_core::Bounds;
use raft_node_core::apply::applier::Done;
use raft_node_core::decisions::node_stepper::Task;
use raft_node_core::decisions::replica::Replica;
use raft_node_core::decisions::replica::effect::{IdleWorkers, ReplicaEffect};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::storage::directory::RandomAccessFile;
use raft_node_core::storage::log_store::{Files, Identity, LogStore, Sizes};
use redb::backends::InMemoryBackend;

use crate::support::{ONE, THREE, TWO, one_of_three};

const SECOND: Duration = Duration::from_secs(1);
const IDLE: IdleWorkers = IdleWorkers { disk: true, machine: true };

/// One of three servers, with its answers to clients. Its disk and its state machine take no time.
pub(crate) struct Server {
    pub(crate) replica: Replica,
    log: LogStore,
    /// Answers to clients and operators, and addresses to check for them.
    answers: Vec<ReplicaEffect>,
    /// Messages to other servers.
    sent: Vec<(NodeId, PeerMessage)>,
}

fn empty_log() -> LogStore {
    let founders = BTreeSet::from([ONE, TWO, THREE]);
    let file = || Box::new(InMemoryBackend::new()) as Box<dyn RandomAccessFile>;
    let files = Files { logs: [file(), file()], witness: file() };
    let identity = Identity { cluster: "test".into(), node: ONE, founders, backup: None, disk: 1 };
    LogStore::open(files, &identity, 1, Sizes::default()).unwrap().0
}

impl Server {
    /// Returns a server that has never run, at time 0.
    pub(crate) fn starts(stability: LeaderStability, bounds: Bounds) -> Server {
        let node = one_of_three(stability);
        let replica = Replica::new(node, Timing::default(), bounds, Duration::ZERO, 1, None);
        Server { replica, log: empty_log(), answers: Vec::new(), sent: Vec::new() }
    }

    /// Returns a leader of term 1 at the time of one second, without pre-vote and check quorum. Server
    /// 2 has its no-op entry.
    pub(crate) fn leads() -> Server {
        Server::leads_with(LeaderStability::off(), 5 * SECOND)
    }

    fn leads_with(stability: LeaderStability, request_timeout: Duration) -> Server {
        Server::leads_within(stability, Bounds { request_timeout, ..Bounds::default() })
    }

    fn leads_within(stability: LeaderStability, bounds: Bounds) -> Server {
        let mut server = Server::starts(stability, bounds);
        // The election timer is checked when it expires, so that it is not too late for an
        // election.
        server.advance(server.replica.timer());
        let (term, request_term) = (Term(0), Term(0));
        let pre_vote = PreVoteReply { term, request_term, granted: stability.pre_vote };
        server.receive(SECOND, Message::PreVoteReply(pre_vote));
        let vote = RequestVoteReply { term: Term(1), granted: true };
        server.receive(SECOND, Message::RequestVoteReply(vote));
        assert!(server.replica.leads());
        server.acknowledge(SECOND, 1, 0);
        assert_eq!(server.replica.stepper().node().commit_index, Index(1));
        server.sent.clear();
        server
    }

    fn receive(&mut self, now: Duration, message: Message) {
        self.replica.receive(now, TWO, PeerMessage::Message(message));
        self.work(now);
    }

    fn acknowledge(&mut self, now: Duration, index: u64, round: u64) {
        let outcome = AppendOutcome::Matched { match_index: Index(index) };
        let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(round) };
        self.receive(now, Message::AppendEntriesReply(reply));
    }

    pub(crate) fn advance(&mut self, now: Duration) {
        self.replica.advance(now, false);
        self.work(now);
    }

    fn work(&mut self, now: Duration) {
        loop {
            let effects = self.replica.effects(now, IDLE);
            if effects.is_empty() {
                return self.replica.assert_invariants();
            }
            for effect in effects {
                match effect {
                    ReplicaEffect::Commit { mark, writes } => {
                        let durable = self.log.commit_up_to(mark, writes).unwrap();
                        self.replica.durable(now, &durable);
                    }
                    ReplicaEffect::Apply { task: Task::Apply { first, entries }, .. } => {
                        let index = first.prev().plus(entries.len());
                        let answers = vec![Bytes::empty(); entries.len()];
                        self.replica.applied(now, Done { index, answers });
                    }
                    ReplicaEffect::AnswerProposal(..)
                    | ReplicaEffect::AnswerRead(..)
                    | ReplicaEffect::AnswerTransfer(..)
                    | ReplicaEffect::AnswerMemberChange(..)
                    | ReplicaEffect::CheckAddress { .. } => self.answers.push(effect),
                    ReplicaEffect::Send { to, message } => self.sent.push((to, message)),
                    _ => {}
                }
            }
        }
    }
}
