//! Servers, messages and actions of the model as values of the specification.

use raft_checker::cluster::server::Server;
use raft_core::{
    AppendOutcome, Entry, InstallOutcome, Leadership, Membership, Message, NodeId, Pace, Payload,
    Progress, Role, Snapshot,
};
use raft_trace::{Action, Envelope};
use raft_view::snapshot_data;

use crate::value::{Value, record};

impl From<&NodeId> for Value {
    fn from(id: &NodeId) -> Value {
        Value::Text(id.to_string())
    }
}

impl From<Option<NodeId>> for Value {
    fn from(id: Option<NodeId>) -> Value {
        id.as_ref().map_or_else(|| "none".into(), Value::from)
    }
}

impl From<&Membership> for Value {
    fn from(members: &Membership) -> Value {
        record! {
            voters: Value::set(&members.voters),
            oldVoters: Value::set(&members.old_voters),
            learners: Value::set(&members.learners),
        }
    }
}

impl From<&Entry> for Value {
    fn from(entry: &Entry) -> Value {
        record! { term: entry.term.0 }.with(match &entry.payload {
            Payload::Noop => record! { type: "noop" },
            Payload::Command(it) => record! { type: "command", command: &*it.to_string() },
            Payload::Membership(members) => record! { type: "config", config: &**members },
        })
    }
}

impl From<&Snapshot> for Value {
    fn from(snapshot: &Snapshot) -> Value {
        let no_config = Membership::of_voters([].into());
        record! {
            index: snapshot.last_included_index.0,
            term: snapshot.last_included_term.0,
            config: snapshot.membership.as_deref().unwrap_or(&no_config),
            data: Value::sequence(&snapshot_data::decode(&snapshot.handle)),
        }
    }
}

impl From<&Envelope> for Value {
    fn from(Envelope { from, to, message }: &Envelope) -> Value {
        // Readers of ITF in Python refuse a field named `from`.
        record! { src: from, to: to, term: message.term().0, body: body(message) }
    }
}

fn body(message: &Message) -> Value {
    match message {
        Message::RequestVote(it) => record! {
            type: "RequestVote", transfer: it.leadership_transfer,
            lastLogIndex: it.last_log.index.0, lastLogTerm: it.last_log.term.0,
        },
        Message::RequestVoteReply(it) => {
            record! { type: "RequestVoteReply", voteGranted: it.granted }
        }
        Message::AppendEntries(it) => record! {
            type: "AppendEntries", round: it.read_round.0,
            prevLogIndex: it.prev_log.index.0, prevLogTerm: it.prev_log.term.0,
            entries: Value::sequence(&it.entries), leaderCommit: it.leader_commit.0,
        },
        Message::AppendEntriesReply(it) => {
            record! { type: "AppendEntriesReply", round: it.read_round.0 }.with(match it.outcome {
                AppendOutcome::StaleTerm => record! { result: "stale" },
                AppendOutcome::Matched { match_index } => {
                    record! { result: "matched", index: match_index.0 }
                }
                AppendOutcome::Conflict { prev_log_index, hint } => record! {
                    result: "conflict", index: prev_log_index.0,
                    hintIndex: hint.index.0, hintTerm: hint.term.0,
                },
            })
        }
        Message::InstallSnapshot(it) => {
            record! { type: "InstallSnapshot", snapshot: &it.snapshot, round: it.read_round.0 }
        }
        Message::InstallSnapshotReply(it) => {
            let result = match it.outcome {
                InstallOutcome::StaleTerm => record! { result: "stale" },
                InstallOutcome::Covered { last_included_index } => {
                    record! { result: "matched", index: last_included_index.0 }
                }
            };
            record! { type: "InstallSnapshotReply", round: it.read_round.0 }.with(result)
        }
        Message::PreVote(it) => record! {
            type: "PreVote", lastLogIndex: it.last_log.index.0, lastLogTerm: it.last_log.term.0,
        },
        Message::PreVoteReply(it) => record! {
            type: "PreVoteReply", requestTerm: it.request_term.0, voteGranted: it.granted,
        },
        Message::TimeoutNow(_) => record! { type: "TimeoutNow" },
        // The specification has no such step, and refuses the trace.
        Message::Variant { .. } => record! { type: "Variant" },
    }
}

impl From<&Action> for Value {
    fn from(action: &Action) -> Value {
        match action {
            Action::Deliver(message) => record! { type: "Receive", message: message },
            Action::ElectionTimeout { .. } => record! { type: "ElectionTimeout" },
            Action::Heartbeat { .. } => record! { type: "Heartbeat" },
            Action::Variant { .. } => record! { type: "Variant" },
            Action::Propose { command, .. } => {
                record! { type: "Propose", command: &*command.to_string() }
            }
            Action::Read { id, .. } => record! { type: "Read", id: id.0 },
            Action::StartSnapshot { .. } => record! { type: "TakeSnapshot" },
            Action::ChangeMembers { voters, learners, .. } => record! {
                type: "ChangeMembers", voters: Value::set(voters), learners: Value::set(learners),
            },
            Action::LeaderSilent { .. } => record! { type: "LeaderSilent" },
            Action::CheckQuorum { .. } => record! { type: "QuorumTimeout" },
            Action::TransferLeadership { to, .. } => record! { type: "Transfer", to: to },
            Action::EndTransfer { .. } => record! { type: "EndTransfer" },
            Action::Crash { .. } => record! { type: "Crash" },
            Action::Restart { .. } => record! { type: "Restart" },
            // The specification has none of these; runs in ITF do.
            Action::Drop(message) => record! { type: "Drop", message: message },
            Action::Duplicate(message) => record! { type: "Duplicate", message: message },
            Action::Sync { writes, .. } => record! { type: "Sync", writes: *writes as u64 },
            Action::Apply { .. } => record! { type: "Apply" },
            Action::FinishSnapshot { .. } => record! { type: "FinishSnapshot" },
        }
    }
}

impl From<&Server> for Value {
    fn from(server: &Server) -> Value {
        let node = server.process.as_ref().map(|process| &process.node);
        let log = node.map_or(&server.disk.log, |node| &node.log);
        let (set, sequence) = (|| Value::Set([].into()), || Value::Sequence(Vec::new()));
        let without_role = record! {
            id: &server.id,
            currentTerm: server.current_term().0,
            votedFor: node.map_or(server.disk.voted_for, |node| node.voted_for),
            log: Value::sequence(log.entries()),
            snapshot: log.snapshot(),
            commitIndex: node.map_or(log.base().index, |node| node.commit_index).0,
            stateMachine: Value::sequence(&server.state_machine),
            leader: None, inContact: false, votes: set(),
            nextIndex: sequence(), matchIndex: sequence(), probing: set(),
            reads: set(), round: 0, ackedRound: sequence(), answered: set(), transfer: None,
            out: record! {
                sent: set(), applied: sequence(), served: set(), refused: set(), resetTimer: false,
            },
        };
        without_role.with(match node.map(|node| &node.role) {
            None => record! { role: "down" },
            Some(Role::Follower { leader, in_contact }) => {
                record! { role: "follower", leader: *leader, inContact: *in_contact }
            }
            Some(Role::PreCandidate { pre_votes }) => {
                record! { role: "precandidate", votes: Value::set(pre_votes) }
            }
            Some(Role::Candidate { votes }) => {
                record! { role: "candidate", votes: Value::set(votes) }
            }
            Some(Role::Leader(leadership)) => leader(leadership),
        })
    }
}

fn leader(Leadership { followers, read_round, reads, answered, transfer }: &Leadership) -> Value {
    let of_each = |number: fn(&Progress) -> u64| {
        Value::function(followers.iter().map(|(id, progress)| (id, number(progress).into())))
    };
    let probing = followers.iter().filter(|(_, progress)| progress.pace == Pace::Probe);
    let reads =
        reads.iter().map(|it| record! { id: it.id.0, index: it.read_index.0, round: it.round.0 });
    record! {
        role: "leader",
        nextIndex: of_each(|progress| progress.next_index.0),
        matchIndex: of_each(|progress| progress.match_index.0),
        ackedRound: of_each(|progress| progress.acked_round.0),
        probing: Value::set(probing.map(|(id, _)| id)),
        reads: Value::set(reads),
        round: read_round.0,
        answered: Value::set(&**answered),
        transfer: *transfer,
    }
}

/// Returns the variable `server`.
pub(crate) fn servers<'s>(servers: impl IntoIterator<Item = &'s Server>) -> Value {
    Value::function(servers.into_iter().map(|server| (server.id, server.into())))
}
