//! The crate's types in the words of the paper.

use itertools::Itertools;
use protobuf::Message as _;
use raft::{StateRole, eraftpb::MessageType as Type, prelude::*};
use raft_driver::{Output, Role};

pub(crate) fn role(role: StateRole) -> Role {
    match role {
        StateRole::Follower => Role::Follower,
        StateRole::PreCandidate => Role::PreCandidate,
        StateRole::Candidate => Role::Candidate,
        StateRole::Leader => Role::Leader,
    }
}

/// Returns a log after a snapshot with these members. The entry that leaves a joint configuration is empty.
pub(crate) fn log(members: &ConfState, entries: &[Entry]) -> Vec<raft_driver::Entry> {
    let mut latest = (members.voters.clone(), members.learners.clone());
    latest.1.extend(&members.learners_next);
    let shown = |stored: &Entry| {
        let mut shown = entry(stored);
        if let Some(voters) = &shown.voters {
            latest = (voters.clone(), shown.learners.clone());
        } else if stored.entry_type == EntryType::EntryConfChangeV2 {
            (shown.voters, shown.learners) = (Some(latest.0.clone()), latest.1.clone());
            shown.when_applied = true;
        }
        shown
    };
    entries.iter().map(shown).collect()
}

/// A change has its goal as its context.
fn entry(entry: &Entry) -> raft_driver::Entry {
    let mut shown = raft_driver::Entry::blank(entry.term);
    if entry.context.is_empty() {
        shown.command = String::from_utf8_lossy(&entry.data).lines().next().map(Into::into);
    } else if let Ok(members) = ConfState::parse_from_bytes(&entry.context) {
        (shown.voters, shown.learners) = (Some(members.voters), members.learners);
        (shown.old_voters, shown.when_applied) = (members.voters_outgoing, true);
    }
    shown
}

pub(crate) fn change(now: &ConfState, next: &ConfState) -> Option<ConfChangeV2> {
    let kind = |members: &ConfState, id| match id {
        id if members.voters.contains(&id) => ConfChangeType::AddNode,
        id if members.learners.contains(&id) => ConfChangeType::AddLearnerNode,
        _ => ConfChangeType::RemoveNode,
    };
    let mut change = ConfChangeV2::new();
    for id in (1..=5).filter(|&id| kind(now, id) != kind(next, id)) {
        let single = change.changes.push_default();
        (single.node_id, single.change_type) = (id, kind(next, id));
    }
    Some(change).filter(|change| !change.changes.is_empty())
}

pub(crate) fn send(messages: Vec<Message>, out: &mut Output) {
    for mut m in messages {
        if matches!(m.msg_type, Type::MsgAppendResponse | Type::MsgHeartbeatResponse) {
            m.commit = 0; // A leader only notes it for its host.
        }
        let sent = out.send(m.to, hex::encode(m.write_to_bytes().expect("it fits into memory")));
        // A pre-vote names a term that the sender is not in yet, and a forwarded read names none.
        let early = matches!(m.msg_type, Type::MsgRequestPreVote | Type::MsgRequestPreVoteResponse);
        sent.text(text(&m)).term = (!early && m.msg_type != Type::MsgReadIndex).then_some(m.term);
    }
}

fn text(m: &Message) -> String {
    let Message { term, index, log_term, commit, .. } = *m;
    let at = raft_driver::Position { index, term: log_term };
    let (no, last) = (if m.reject { "no " } else { "" }, m.get_snapshot().get_metadata());
    let entries = m.entries.iter().map(entry).join(" ");
    match m.msg_type {
        Type::MsgRequestVote => format!("vote? t{term} log {at}"),
        Type::MsgRequestVoteResponse => format!("{no}vote t{term}"),
        Type::MsgRequestPreVote => format!("pre-vote? t{term} log {at}"),
        Type::MsgRequestPreVoteResponse => format!("{no}pre-vote t{term}"),
        Type::MsgAppend => format!("append t{term} {at}+[{entries}] c{commit}"),
        Type::MsgAppendResponse if m.reject => format!("no {index} t{term}"),
        Type::MsgAppendResponse => format!("ack {index} t{term}"),
        Type::MsgHeartbeat => format!("heartbeat t{term} c{commit}"),
        Type::MsgHeartbeatResponse => format!("ack heartbeat t{term}"),
        Type::MsgSnapshot => format!("snapshot t{term} {}@{}", last.index, last.term),
        Type::MsgTimeoutNow => format!("timeout now t{term}"),
        Type::MsgReadIndex => "read?".to_owned(),
        Type::MsgReadIndexResp => format!("read at {index} t{term}"),
        other => format!("{other:?} t{term}"),
    }
}
