//! Values of the specification as servers, messages and actions of the model. Each function returns
//! none if the value is no such thing.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use raft_checker::cluster::server::{Process, Server};
use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Bytes, Config, DiskProgress, Entry, Index,
    InstallOutcome, InstallSnapshot, InstallSnapshotReply, LeaderStability, Leadership, Limits,
    Log, LogPosition, Membership, Message, Node, NodeId, Pace, Payload, PendingRead,
    PersistentState, PreVote, PreVoteReply, Progress, ReadId, ReadRound, RequestVote,
    RequestVoteReply, Role, Snapshot, Term, TimeoutNow,
};
use raft_trace::{Action, Envelope};
use raft_view::protocol::Memory;
use raft_view::snapshot_data;

use crate::value::Value;

pub(crate) fn id(name: &str) -> Option<NodeId> {
    name.strip_prefix('n')?.parse().ok().map(NodeId)
}

pub(crate) fn ids(it: &Value, field: &str) -> Option<BTreeSet<NodeId>> {
    it.each(field, |name| id(name.as_text()?))
}

fn membership(it: &Value) -> Option<Arc<Membership>> {
    Some(Arc::new(Membership {
        voters: ids(it, "voters")?,
        old_voters: ids(it, "oldVoters")?,
        learners: ids(it, "learners")?,
        context: Bytes::empty(),
    }))
}

pub(crate) fn entry(it: &Value) -> Option<Entry> {
    let payload = match it.text("type")? {
        "noop" => Payload::Noop,
        "command" => Payload::Command(it.text("command")?.into()),
        "config" => Payload::Membership(membership(it.get("config")?)?),
        _ => return None,
    };
    Some(Entry { term: Term(it.number("term")?), payload })
}

fn snapshot(it: &Value) -> Option<Snapshot> {
    let data: Vec<Entry> = it.each("data", entry)?;
    Some(Snapshot {
        last_included_index: Index(it.number("index")?),
        last_included_term: Term(it.number("term")?),
        handle: snapshot_data::encode(&data),
        membership: Some(membership(it.get("config")?)?).filter(|it| !it.voters.is_empty()),
    })
}

pub(crate) fn envelope(it: &Value) -> Option<Envelope> {
    let message = message(Term(it.number("term")?), it.get("body")?)?;
    Some(Envelope { from: id(it.text("src")?)?, to: id(it.text("to")?)?, message })
}

fn message(term: Term, it: &Value) -> Option<Message> {
    let position = |name: &str| {
        let index = Index(it.number(&format!("{name}Index"))?);
        Some(LogPosition { index, term: Term(it.number(&format!("{name}Term"))?) })
    };
    let (round, index) = (it.number("round").map(ReadRound), it.number("index").map(Index));
    let granted = it.flag("voteGranted");
    Some(match it.text("type")? {
        "RequestVote" => Message::RequestVote(RequestVote {
            term,
            last_log: position("lastLog")?,
            leadership_transfer: it.flag("transfer")?,
        }),
        "RequestVoteReply" => {
            Message::RequestVoteReply(RequestVoteReply { term, granted: granted? })
        }
        "AppendEntries" => Message::AppendEntries(AppendEntries {
            term,
            prev_log: position("prevLog")?,
            entries: it.each("entries", entry)?,
            leader_commit: Index(it.number("leaderCommit")?),
            read_round: round?,
        }),
        "AppendEntriesReply" => {
            let outcome = match it.text("result")? {
                "stale" => AppendOutcome::StaleTerm,
                "matched" => AppendOutcome::Matched { match_index: index? },
                "conflict" => {
                    AppendOutcome::Conflict { prev_log_index: index?, hint: position("hint")? }
                }
                _ => return None,
            };
            Message::AppendEntriesReply(AppendEntriesReply { term, outcome, read_round: round? })
        }
        "InstallSnapshot" => {
            let snapshot = snapshot(it.get("snapshot")?)?;
            Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round: round? })
        }
        "InstallSnapshotReply" => {
            let outcome = match it.text("result")? {
                "stale" => InstallOutcome::StaleTerm,
                "matched" => InstallOutcome::Covered { last_included_index: index? },
                _ => return None,
            };
            let reply = InstallSnapshotReply { term, outcome, read_round: round? };
            Message::InstallSnapshotReply(reply)
        }
        "PreVote" => Message::PreVote(PreVote { term, last_log: position("lastLog")? }),
        "PreVoteReply" => {
            let request_term = Term(it.number("requestTerm")?);
            Message::PreVoteReply(PreVoteReply { term, request_term, granted: granted? })
        }
        "TimeoutNow" => Message::TimeoutNow(TimeoutNow { term }),
        _ => return None,
    })
}

/// Reads an input of a server.
pub(crate) fn action(it: &Value, before: &Value) -> Option<Action> {
    let server = id(before.text("id")?)?;
    Some(match it.text("type")? {
        "Receive" => Action::Deliver(envelope(it.get("message")?)?),
        "ElectionTimeout" => Action::ElectionTimeout { server },
        "Heartbeat" => Action::Heartbeat { server },
        "Propose" => Action::Propose { server, command: it.text("command")?.into() },
        "Read" => Action::Read { server, id: ReadId(it.number("id")?) },
        "TakeSnapshot" => Action::StartSnapshot { server },
        "ChangeMembers" => Action::ChangeMembers {
            server,
            voters: ids(it, "voters")?,
            learners: ids(it, "learners")?,
        },
        "LeaderSilent" => Action::LeaderSilent { server },
        "QuorumTimeout" => Action::CheckQuorum { server },
        "Transfer" => Action::TransferLeadership { server, to: id(it.text("to")?)? },
        "EndTransfer" => Action::EndTransfer { server },
        "Crash" => {
            let applied_kept = Index(before.get("snapshot")?.number("index")?);
            Action::Crash { server, writes_kept: 0, applied_kept }
        }
        "Restart" => Action::Restart { server },
        _ => return None,
    })
}

/// Reads a server that is only shown, so that its settings do not matter.
pub(crate) fn shown_server(it: &Value) -> Option<Server> {
    let id = id(it.text("id")?)?;
    server(it, Config::new(id, BTreeSet::new(), Limits::default(), LeaderStability::off()))
}

/// Reads a server. It has written and applied all that it can.
pub(crate) fn server(it: &Value, config: Config) -> Option<Server> {
    let disk = PersistentState::new(
        Term(it.number("currentTerm")?),
        id(it.text("votedFor")?),
        Log::new(snapshot(it.get("snapshot")?)?, it.each("log", entry)?),
    );
    let state_machine: Vec<Entry> = it.each("stateMachine", entry)?;
    let applied = Index(state_machine.len() as u64);
    let down = Server { state_machine, ..Server::down(config.id, disk) };
    let role = match it.text("role")? {
        "down" => return Some(down),
        "follower" => {
            Role::Follower { leader: id(it.text("leader")?), in_contact: it.flag("inContact")? }
        }
        "precandidate" => Role::PreCandidate { pre_votes: ids(it, "votes")? },
        "candidate" => Role::Candidate { votes: ids(it, "votes")? },
        "leader" => Role::Leader(leadership(it)?),
        _ => return None,
    };
    let PersistentState { current_term, voted_for, log, .. } = down.disk.clone();
    let node = Node {
        membership: config.membership_at(&log, log.last_index()),
        config,
        variant_durable: raft_core::Slot::default(),
        variant_volatile: raft_core::Slot::default(),
        current_term,
        voted_for,
        log,
        disk: DiskProgress::default(),
        commit_index: Index(it.number("commitIndex")?),
        last_applied: applied,
        apply_requested: applied,
        role,
    };
    let process = Process {
        node,
        writes: VecDeque::new(),
        outbox: Vec::new(),
        apply_queue: VecDeque::new(),
        storing: None,
        memory: Memory::new(),
    };
    Some(Server { process: Some(process), ..down })
}

fn leadership(it: &Value) -> Option<Leadership> {
    let probing = ids(it, "probing")?;
    let follower = |(name, _)| {
        let number = |field| it.get(field)?.number(name);
        let progress = Progress {
            next_index: Index(number("nextIndex")?).into(),
            match_index: Index(number("matchIndex")?),
            pace: if probing.contains(&id(name)?) { Pace::Probe } else { Pace::Replicate }.into(),
            acked_round: ReadRound(number("ackedRound")?),
        };
        Some((id(name)?, progress))
    };
    let mut reads: Vec<PendingRead> = it.each("reads", |read| {
        let (id, round) = (ReadId(read.number("id")?), ReadRound(read.number("round")?));
        Some(PendingRead { id, read_index: Index(read.number("index")?), round })
    })?;
    reads.sort_by_key(|read| read.round);
    Some(Leadership {
        followers: it.get("nextIndex")?.fields().map(follower).collect::<Option<_>>()?,
        read_round: ReadRound(it.number("round")?),
        reads: reads.into(),
        answered: ids(it, "answered")?.into(),
        transfer: id(it.text("transfer")?),
    })
}
