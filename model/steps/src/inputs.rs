//! Makes the inputs of a size that a lawful cluster could give a server. Every function returns none if the choices
//! lead to no such input.
//!
//! Three facts about other servers are assumed, and each is a conclusion of the theorem for the time before the
//! step:
//!
//! - a leader gets no request of another leader of its term (Election Safety);
//! - where the log of a sender has the same term at the same index, it is the same up to there (Log Matching);
//! - a snapshot agrees with what is committed here (State Machine Safety).
//!
//! Nothing else is assumed of messages: any term, index, hint or round may come at any time.

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Entry, Index, Input, InstallOutcome,
    InstallSnapshot, InstallSnapshotReply, LogPosition, Mark, Message, PreVote, PreVoteReply,
    ReadRound, RequestVote, RequestVoteReply, Role, Term, TimeoutNow,
};
use raft_view::obligations::whole_log::{common, last, up_to};
use raft_view::snapshot_data::encode;

use crate::choices::{Choices, Example};
use crate::lone_server::{LoneServer, Stimulus};
use crate::size::{Size, Varies};
use crate::states::{command, context, entry, read_id, servers, snapshot};

/// The part of an example's input that matches a pattern.
macro_rules! part {
    ($pattern:pat => $value:expr) => {
        |it: &Example<'_>| if let Some($pattern) = it.input { Some($value) } else { None }
    };
}

/// The part of an example's message that matches a pattern.
macro_rules! field {
    ($pattern:pat => $value:expr) => {
        part!(Input::Receive { message: $pattern, .. } => $value)
    };
}

pub(crate) fn stimulus(c: &mut Choices<'_>, size: &Size, server: &LoneServer) -> Option<Stimulus> {
    use Varies::{
        AckInputs, ChangeInputs, ElectionInputs, LocalInputs, OfferInputs, RefusalInputs,
    };
    let kinds = [LocalInputs, ElectionInputs, OfferInputs, AckInputs, RefusalInputs, ChangeInputs];
    let kind = c.one_of(&kinds.map(|kind| (kind, size.varies(kind))), |it| match it.input {
        Some(Input::ChangeMembers { .. }) => ChangeInputs,
        Some(Input::Receive { message, .. }) => match message {
            Message::AppendEntries(_) | Message::InstallSnapshot(_) => OfferInputs,
            Message::AppendEntriesReply(AppendEntriesReply {
                outcome: AppendOutcome::Conflict { .. },
                ..
            }) => RefusalInputs,
            Message::AppendEntriesReply(_) | Message::InstallSnapshotReply(_) => AckInputs,
            _ => ElectionInputs,
        },
        _ => LocalInputs,
    })?;
    match kind {
        LocalInputs => return local(c, size, server),
        ChangeInputs => return Some(Stimulus::Input(change(c, size), Vec::new())),
        _ => {}
    }
    // Only pre-votes and their answers have term 0.
    let lowest =
        size.first_term - u64::from(kind == ElectionInputs && size.varies(Varies::Stability));
    let term = Term(c.number(lowest, size.terms + 1, field!(message => message.term().0))?);
    let mut offered = Vec::new();
    let message = match kind {
        ElectionInputs => election(c, size, term)?,
        OfferInputs => offer(c, size, server, term, &mut offered)?,
        AckInputs => ack(c, size, term)?,
        _ => refusal(c, size, term)?,
    };
    let is_own = c.flag(
        size.varies(Varies::OwnMessages),
        |it| matches!(it.input, Some(Input::Receive { from, .. }) if *from == it.node.config.id),
    );
    let from = c.name(if is_own { 1 } else { 2 });
    Some(Stimulus::Input(Input::Receive { from, message }, offered))
}

#[derive(Clone, Copy, PartialEq)]
enum Local {
    ElectionTimeout,
    Heartbeat,
    Propose,
    Read,
    LeaderSilent,
    CheckQuorum,
    Transfer,
    EndTransfer,
    Durable,
    Applied,
    SnapshotTaken,
    Restart,
}

fn local(c: &mut Choices<'_>, size: &Size, server: &LoneServer) -> Option<Stimulus> {
    let node = &server.node;
    let (stable, transfers) = (size.varies(Varies::Stability), size.varies(Varies::Transfers));
    let kinds = [
        (Local::ElectionTimeout, true),
        (Local::Heartbeat, true),
        (Local::Propose, true),
        (Local::Read, true),
        (Local::LeaderSilent, stable),
        (Local::CheckQuorum, stable),
        (Local::Transfer, transfers),
        (Local::EndTransfer, transfers),
        (Local::Durable, true),
        (Local::Applied, true),
        (Local::SnapshotTaken, true),
        (Local::Restart, matches!(node.role, Role::Follower { .. })),
    ];
    let kind = c.one_of(&kinds, |it| match it.input {
        Some(Input::Heartbeat) => Local::Heartbeat,
        Some(Input::Propose { .. }) => Local::Propose,
        Some(Input::Read { .. }) => Local::Read,
        Some(Input::LeaderSilent) => Local::LeaderSilent,
        Some(Input::CheckQuorum) => Local::CheckQuorum,
        Some(Input::TransferLeadership { .. }) => Local::Transfer,
        Some(Input::EndTransfer) => Local::EndTransfer,
        Some(Input::Durable { .. }) => Local::Durable,
        Some(Input::Applied { .. }) => Local::Applied,
        Some(Input::SnapshotTaken { .. }) => Local::SnapshotTaken,
        Some(_) => Local::ElectionTimeout,
        None => Local::Restart,
    })?;
    let input = match kind {
        Local::Restart => return Some(Stimulus::Restart),
        Local::ElectionTimeout => Input::ElectionTimeout,
        Local::Heartbeat => Input::Heartbeat,
        Local::LeaderSilent => Input::LeaderSilent,
        Local::CheckQuorum => Input::CheckQuorum,
        Local::EndTransfer => Input::EndTransfer,
        Local::Propose => proposal(c, size, server)?,
        Local::Read => {
            Input::Read { id: read_id(c, size, size.reads + 1, part!(Input::Read { id } => *id))? }
        }
        Local::Transfer => {
            let to = c.server(1, size.servers, part!(Input::TransferLeadership { to } => *to))?;
            Input::TransferLeadership { to }
        }
        Local::Durable | Local::Applied | Local::SnapshotTaken => report(c, server, kind)?,
    };
    Some(Stimulus::Input(input, Vec::new()))
}

fn proposal(c: &mut Choices<'_>, size: &Size, server: &LoneServer) -> Option<Input> {
    let count = part!(Input::Propose { commands } => commands.len() as u64);
    let count = c.number(0, size.entries, count)?;
    let usual = || (1..=count).map(|offset| command(server.log.len() as u64 + offset)).collect();
    Some(Input::Propose {
        commands: c.opaque(usual, part!(Input::Propose { commands } => commands.clone())),
    })
}

/// Chooses a report of the disk or the state machine. They report only work that the node has asked for.
fn report(c: &mut Choices<'_>, server: &LoneServer, kind: Local) -> Option<Input> {
    let node = &server.node;
    let (applied, requested) = (node.last_applied.0, node.apply_requested.0);
    Some(match kind {
        Local::Durable => {
            let mark = c.number(0, node.disk.issued.0, part!(Input::Durable { mark } => mark.0))?;
            Input::Durable { mark: Mark(mark) }
        }
        Local::Applied => {
            let index = c.number(applied, requested, part!(Input::Applied { index } => index.0))?;
            Input::Applied { index: Index(index) }
        }
        _ => {
            let index = part!(Input::SnapshotTaken { index, .. } => index.0);
            let index = Index(c.number(1, applied, index)?);
            Input::SnapshotTaken { index, handle: encode(up_to(&server.log, index)) }
        }
    })
}

fn change(c: &mut Choices<'_>, size: &Size) -> Input {
    let voters = servers(
        c,
        size,
        &|_| true,
        &|it, id| matches!(it.input, Some(Input::ChangeMembers { voters, .. }) if voters.contains(&id)),
    );
    let learners = servers(
        c,
        size,
        &|_| size.varies(Varies::Learners),
        &|it, id| matches!(it.input, Some(Input::ChangeMembers { learners, .. }) if learners.contains(&id)),
    );
    let context = context(c, size, part!(Input::ChangeMembers { context, .. } => context.clone()));
    Input::ChangeMembers { voters, learners, context }
}

/// Chooses a position in some log, up to an index and a term.
fn position(
    c: &mut Choices<'_>,
    size: &Size,
    highest: (u64, u64),
    of: fn(&Example<'_>) -> Option<LogPosition>,
) -> Option<LogPosition> {
    let index = c.number(0, highest.0, |it| Some(of(it)?.index.0))?;
    let term = if index == 0 {
        0
    } else {
        c.number(size.first_term, highest.1, |it| Some(of(it)?.term.0))?
    };
    Some(LogPosition { term: Term(term), index: Index(index) })
}

fn election(c: &mut Choices<'_>, size: &Size, term: Term) -> Option<Message> {
    let is = |c: &mut Choices<'_>, allowed, of: fn(&Message) -> bool| {
        c.flag(allowed, |it| field!(message => of(message))(it) == Some(true))
    };
    let stable = size.varies(Varies::Stability);
    let is_pre = is(c, stable, |it| matches!(it, Message::PreVote(_) | Message::PreVoteReply(_)));
    if !is_pre && term == Term(0) {
        return None;
    }
    if is(c, !is_pre, |it| matches!(it, Message::TimeoutNow(_))) {
        return Some(Message::TimeoutNow(TimeoutNow { term }));
    }
    if is(c, true, |it| matches!(it, Message::RequestVote(_) | Message::PreVote(_))) {
        // A candidate has no entry of its new term yet.
        let latest = size.terms.min(term.0 - u64::from(!is_pre));
        let shown = field!(
            Message::RequestVote(RequestVote { last_log, .. })
                | Message::PreVote(PreVote { last_log, .. }) => *last_log
        );
        let last_log = position(c, size, (size.entries, latest), shown)?;
        if is_pre {
            return Some(Message::PreVote(PreVote { term, last_log }));
        }
        let leadership_transfer = is(c, stable, |it| {
            matches!(it, Message::RequestVote(RequestVote { leadership_transfer: true, .. }))
        });
        return Some(Message::RequestVote(RequestVote { term, last_log, leadership_transfer }));
    }
    let granted = is(c, true, |it| {
        matches!(
            it,
            Message::RequestVoteReply(RequestVoteReply { granted: true, .. })
                | Message::PreVoteReply(PreVoteReply { granted: true, .. })
        )
    });
    if !is_pre {
        return Some(Message::RequestVoteReply(RequestVoteReply { term, granted }));
    }
    let asked = c.number(
        size.first_term - 1,
        size.terms,
        field!(Message::PreVoteReply(it) => it.request_term.0),
    )?;
    Some(Message::PreVoteReply(PreVoteReply { term, request_term: Term(asked), granted }))
}

fn round(c: &mut Choices<'_>, size: &Size) -> Option<ReadRound> {
    let of = field!(
        Message::AppendEntries(AppendEntries { read_round, .. })
            | Message::AppendEntriesReply(AppendEntriesReply { read_round, .. })
            | Message::InstallSnapshot(InstallSnapshot { read_round, .. })
            | Message::InstallSnapshotReply(InstallSnapshotReply { read_round, .. }) => read_round.0
    );
    c.number(0, size.reads, of).map(ReadRound)
}

/// Chooses a leader's request, and the entries that it stands for.
fn offer(
    c: &mut Choices<'_>,
    size: &Size,
    server: &LoneServer,
    term: Term,
    offered: &mut Vec<Entry>,
) -> Option<Message> {
    let LoneServer { node, log } = server;
    if matches!(node.role, Role::Leader(_)) && node.current_term == term {
        return None;
    }
    let possible = log.iter().take_while(|entry| entry.term <= term).count() as u64;
    let agreeing = c.number(0, possible, |it| Some(common(it.log, it.offered).len() as u64))?;
    let length = c.number(agreeing, size.entries, |it| Some(it.offered.len() as u64))?;
    offered.extend_from_slice(up_to(log, Index(agreeing)));
    for _ in agreeing..length {
        let own = log.get(offered.len()).map(|entry| entry.term);
        offered.push(entry(c, size, offered, size.terms.min(term.0), own, |it| it.offered)?);
    }
    let read_round = round(c, size)?;
    let is_committed = length > 0 && agreeing >= length.min(node.commit_index.0);
    let is_snapshot = |it: &Example<'_>| field!(Message::InstallSnapshot(_) => ())(it).is_some();
    if c.flag(size.varies(Varies::Snapshots) && is_committed, is_snapshot) {
        let snapshot = snapshot(offered);
        return Some(Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round }));
    }
    let prev = c.number(0, length, field!(Message::AppendEntries(it) => it.prev_log.index.0))?;
    let commit = field!(Message::AppendEntries(it) => it.leader_commit.0);
    let leader_commit = Index(c.number(0, size.entries, commit)?);
    let (before, entries) = offered.split_at(up_to(offered, Index(prev)).len());
    let (prev_log, entries) = (last(before), entries.to_vec());
    Some(Message::AppendEntries(AppendEntries {
        term,
        prev_log,
        entries,
        leader_commit,
        read_round,
    }))
}

fn ack(c: &mut Choices<'_>, size: &Size, term: Term) -> Option<Message> {
    let read_round = round(c, size)?;
    let acknowledged = field!(
        Message::AppendEntriesReply(AppendEntriesReply {
            outcome: AppendOutcome::Matched { match_index: index },
            ..
        }) | Message::InstallSnapshotReply(InstallSnapshotReply {
            outcome: InstallOutcome::Covered { last_included_index: index },
            ..
        }) => index.0
    );
    let is_stale = c.flag(true, |it| acknowledged(it).is_none());
    let index =
        if is_stale { None } else { Some(Index(c.number(0, size.entries, acknowledged)?)) };
    let of_snapshot =
        |it: &Example<'_>| field!(Message::InstallSnapshotReply(_) => ())(it).is_some();
    Some(if c.flag(size.varies(Varies::Snapshots), of_snapshot) {
        let covered = |last_included_index| InstallOutcome::Covered { last_included_index };
        let outcome = index.map_or(InstallOutcome::StaleTerm, covered);
        Message::InstallSnapshotReply(InstallSnapshotReply { term, outcome, read_round })
    } else {
        let matched = |match_index| AppendOutcome::Matched { match_index };
        let outcome = index.map_or(AppendOutcome::StaleTerm, matched);
        Message::AppendEntriesReply(AppendEntriesReply { term, outcome, read_round })
    })
}

fn refusal(c: &mut Choices<'_>, size: &Size, term: Term) -> Option<Message> {
    fn conflict(example: &Example<'_>) -> Option<(Index, LogPosition)> {
        field!(Message::AppendEntriesReply(AppendEntriesReply {
            outcome: AppendOutcome::Conflict { prev_log_index, hint },
            ..
        }) => (*prev_log_index, *hint))(example)
    }
    let read_round = round(c, size)?;
    let refused = c.number(1, size.entries, |it| Some(conflict(it)?.0.0))?;
    let hint = position(c, size, (refused, size.terms.min(term.0)), |it| Some(conflict(it)?.1))?;
    let outcome = AppendOutcome::Conflict { prev_log_index: Index(refused), hint };
    Some(Message::AppendEntriesReply(AppendEntriesReply { term, outcome, read_round }))
}
