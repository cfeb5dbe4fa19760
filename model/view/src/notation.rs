//! The notation of runs: servers, messages and actions, each in one line of plain ASCII.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_core::{
    AppendEntries, AppendOutcome, Effect, Entry, InstallOutcome, LogPosition, Membership, Message,
    NodeId, Payload,
};
use raft_trace::words::describe_value;
use raft_trace::{Action, Envelope};

use crate::term_colours;
use crate::view::{Role, View, Viewed};

/// Describes an entry: its command, or `-` for a leader's no-op entry, and its term.
///
/// `{1,2,3+4}2` is an entry of term 2 that makes n1, n2 and n3 voters and n4 a learner, and `{1,2,3>1,2,4}2`
/// one that leads jointly from the voters n1, n2 and n3 to n1, n2 and n4.
pub fn describe_entry(entry: &Entry) -> String {
    match &entry.payload {
        Payload::Noop => format!("-{}", entry.term),
        Payload::Command(command) => format!("{command}{}", entry.term),
        Payload::Membership(membership) => {
            let Membership { voters, old_voters, learners, .. } = &**membership;
            format!("{{{}}}{}", describe_members(old_voters, voters, learners), entry.term)
        }
    }
}

/// Describes members as `1,2,3>1,2,4+5`: the old voters of a joint configuration, the voters, and the learners.
#[doc(hidden)]
pub fn describe_members(
    old_voters: &BTreeSet<NodeId>,
    voters: &BTreeSet<NodeId>,
    learners: &BTreeSet<NodeId>,
) -> String {
    let list = |servers: &BTreeSet<NodeId>| servers.iter().map(|id| id.0).join(",");
    let old = if old_voters.is_empty() { String::new() } else { format!("{}>", list(old_voters)) };
    let learning = if learners.is_empty() { String::new() } else { format!("+{}", list(learners)) };
    format!("{old}{}{learning}", list(voters))
}

/// Describes an entry like [`describe_entry`], for a terminal: in the colour of its term, and with a line below
/// it if it is committed. Each word has a style of its own, so that the text can be broken between them.
fn describe_entry_in_colour(entry: &Entry, committed: bool) -> String {
    let colour = term_colours::in_terminal(entry.term);
    let style = if committed { colour.underline() } else { colour };
    let text = describe_entry(entry);
    text.split(' ').map(|word| format!("{style}{word}{style:#}")).join(" ")
}

fn describe_entries(entries: &[Entry]) -> String {
    entries.iter().map(describe_entry).join(" ")
}

fn position(position: LogPosition) -> String {
    if position.index.0 == 0 {
        "start".to_owned()
    } else {
        format!("{}@{}", position.index, position.term)
    }
}

/// Returns the name of a server's role, or `down`. A learner is a follower.
pub fn role_name(server: &impl Viewed) -> &'static str {
    match server.view().role {
        Role::Stopped => "down",
        Role::Follower | Role::Learner => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

/// Returns the kind of an action, in words.
pub fn action_kind(action: &Action) -> &'static str {
    match action {
        Action::ElectionTimeout { .. } => "election timeout",
        Action::Heartbeat { .. } => "heartbeat",
        Action::LeaderSilent { .. } => "leader silent",
        Action::CheckQuorum { .. } => "check quorum",
        Action::TransferLeadership { .. } => "transfer",
        Action::EndTransfer { .. } => "end transfer",
        Action::ChangeMembers { .. } => "change of members",
        Action::Propose { .. } => "proposal",
        Action::Read { .. } => "read",
        Action::Sync { .. } => "sync",
        Action::Apply { .. } => "apply",
        Action::StartSnapshot { .. } => "start snapshot",
        Action::FinishSnapshot { .. } => "finish snapshot",
        Action::Crash { .. } => "crash",
        Action::Restart { .. } => "restart",
        Action::Variant { .. } => "input of the variant",
        Action::Deliver(_) | Action::Drop(_) | Action::Duplicate(_) => "deliver",
    }
}

/// Describes a server in one line: role and term, vote, log, commit index, and pending work.
///
/// `L2 [-1 a1 -2] c2`: leader of term 2, three entries, committed up to 2. `{3}` before the entries
/// stands for a snapshot up to index 3, `v1` for a vote for n1, `a1` for a state machine that has
/// applied entries only up to index 1, and `w2` for two writes that are not durable yet. A server that is
/// down shows its disk, which has no commit index: `down T2 v1 [a1]`.
pub fn describe_server(server: &impl Viewed) -> String {
    describe_server_with(&server.view(), &|entry, _| describe_entry(entry))
}

/// Describes a server like [`describe_server`], with colours for a terminal: that of its term for each entry,
/// and a line below those that the server knows to be committed.
pub fn describe_server_in_colour(server: &impl Viewed) -> String {
    describe_server_with(&server.view(), &describe_entry_in_colour)
}

/// Describes a server, and each entry by a function that also gets whether the entry is committed.
fn describe_server_with(server: &View<'_>, entry: &dyn Fn(&Entry, bool) -> String) -> String {
    let View { id, term, commit, applied, waiting_writes, .. } = *server;
    let role = match server.role {
        Role::Stopped => "down T",
        Role::Follower | Role::Learner => "F",
        Role::PreCandidate => "P",
        Role::Candidate => "C",
        Role::Leader => "L",
    };
    let vote = server.voted_for.filter(|candidate| *candidate != id || server.is_down());
    let vote = vote.map_or_else(String::new, |candidate| format!(" v{}", candidate.0));
    let base = server.log.base.index;
    let snapshot = if base.0 > 0 { format!("{{{base}}}") } else { String::new() };
    let entries = server.log.indexed().map(|(index, it)| entry(it, index <= commit)).join(" ");
    let mut text = format!("{role}{term}{vote} {snapshot}[{entries}]");
    if !server.is_down() {
        let _ = write!(text, " c{commit}");
    }
    if applied < commit {
        let _ = write!(text, " a{applied}");
    }
    if waiting_writes > 0 {
        let _ = write!(text, " w{waiting_writes}");
    }
    if server.stores_snapshot {
        text.push_str(" storing");
    }
    if !server.variant.is_empty() {
        let _ = write!(text, " ({})", server.variant);
    }
    text
}

/// Describes a message in one line.
pub fn describe_message(message: &Message) -> String {
    match message {
        Message::RequestVote(request) => {
            let transfer = if request.leadership_transfer { " transfer" } else { "" };
            format!("vote? t{} log {}{transfer}", request.term, position(request.last_log))
        }
        Message::RequestVoteReply(reply) => {
            let answer = if reply.granted { "vote" } else { "no vote" };
            format!("{answer} t{}", reply.term)
        }
        Message::AppendEntries(AppendEntries {
            term, prev_log, entries, leader_commit, ..
        }) => {
            let entries = describe_entries(entries);
            format!("append t{term} {}+[{entries}] c{leader_commit}", position(*prev_log))
        }
        Message::AppendEntriesReply(reply) => match reply.outcome {
            AppendOutcome::StaleTerm => format!("stale, now t{}", reply.term),
            AppendOutcome::Matched { match_index } => format!("ack {match_index} t{}", reply.term),
            AppendOutcome::Conflict { prev_log_index, hint } => {
                format!("no {prev_log_index}, try after {} t{}", position(hint), reply.term)
            }
        },
        Message::InstallSnapshot(request) => {
            let snapshot = &request.snapshot;
            let (index, term) = (snapshot.last_included_index, snapshot.last_included_term);
            format!("snapshot t{} {index}@{term}", request.term)
        }
        Message::InstallSnapshotReply(reply) => match reply.outcome {
            InstallOutcome::StaleTerm => format!("stale, now t{}", reply.term),
            InstallOutcome::Covered { last_included_index } => {
                format!("has snapshot {last_included_index} t{}", reply.term)
            }
        },
        Message::PreVote(request) => {
            format!("pre-vote? t{} log {}", request.term, position(request.last_log))
        }
        Message::PreVoteReply(reply) => {
            let answer = if reply.granted { "pre-vote" } else { "no pre-vote" };
            format!("{answer} to t{}, now t{}", reply.request_term, reply.term)
        }
        Message::TimeoutNow(request) => format!("timeout now t{}", request.term),
        Message::Variant { term, body } => format!("{} t{term}", describe_value(body)),
    }
}

/// Describes a message with its sender and receiver.
pub fn describe_envelope(envelope: &Envelope) -> String {
    let Envelope { from, to, message } = envelope;
    format!("{from}->{to} {}", describe_message(message))
}

/// Describes an action in one line.
pub fn describe_action(action: &Action) -> String {
    match action {
        Action::ElectionTimeout { server } => format!("{server} election timeout"),
        Action::Heartbeat { server } => format!("{server} heartbeat"),
        Action::LeaderSilent { server } => format!("{server} leader silent"),
        Action::CheckQuorum { server } => format!("{server} check quorum"),
        Action::TransferLeadership { server, to } => format!("{server} hands over to {to}"),
        Action::EndTransfer { server } => format!("{server} ends the transfer"),
        Action::ChangeMembers { server, voters, learners } => {
            let members = describe_members(&BTreeSet::new(), voters, learners);
            format!("{server} <- operator: members {members}")
        }
        Action::Propose { server, command } => format!("{server} <- client: {command}"),
        Action::Read { server, id } => format!("{server} <- client: read {}", id.0),
        Action::Deliver(Envelope { from, to, message }) => {
            format!("{to} <- {from} {}", describe_message(message))
        }
        Action::Drop(envelope) => format!("lost {}", describe_envelope(envelope)),
        Action::Duplicate(envelope) => format!("repeated {}", describe_envelope(envelope)),
        Action::Sync { server, writes } => format!("{server} disk: {writes} writes durable"),
        Action::Apply { server } => format!("{server} applies"),
        Action::Crash { server, writes_kept, applied_kept } => {
            format!("{server} CRASH, keeps {writes_kept} writes, a{applied_kept}")
        }
        Action::Restart { server } => format!("{server} restart"),
        Action::StartSnapshot { server } => format!("{server} takes a snapshot"),
        Action::FinishSnapshot { server } => format!("{server} has stored the snapshot"),
        Action::Variant { server, input } => format!("{server} {}", describe_value(input)),
    }
}

/// A *signal* in words: an effect that leaves no trace in the server or on the network, such as a timer reset or a reply
/// to a client.
#[doc(hidden)]
pub struct Signal {
    /// What it has in common with all signals of its kind.
    pub kind: &'static str,
    /// The kind, with the values of the effect.
    pub text: String,
}

/// Describes an effect, if it is a signal. The baseline records every signal, so a new kind of effect has to be listed
/// here before the code compiles.
#[doc(hidden)]
#[deny(clippy::wildcard_enum_match_arm)]
pub fn describe_signal(effect: &Effect) -> Option<Signal> {
    let (kind, values) = match effect {
        Effect::Persist { .. }
        | Effect::Send { .. }
        | Effect::Apply { .. }
        | Effect::Restore { .. } => {
            return None;
        }
        Effect::ResetElectionTimer => ("resets its election timer", String::new()),
        Effect::Proposed { first, term } => ("accepts a command", format!(" at {first}@{term}")),
        Effect::ProposalRefused { leader } => {
            ("refuses a command", leader.map_or_default(|id| format!(", naming {id}")))
        }
        Effect::ReadReady { id, read_index } => {
            ("serves a read", format!(" (read {}, index {read_index})", id.0))
        }
        Effect::ReadRefused { id, reason } => {
            ("refuses a read", format!(" (read {}): {reason:?}", id.0))
        }
        Effect::TransferRefused { to, reason } => {
            ("refuses a transfer", format!(" to {to}: {reason:?}"))
        }
        Effect::MembershipRefused { reason } => {
            ("refuses a membership change", format!(": {reason:?}"))
        }
        Effect::Rejected(reason) => ("rejects the message", format!(": {reason:?}")),
        Effect::Halt(reason) => ("halts", format!(": {reason:?}")),
    };
    Some(Signal { kind, text: format!("{kind}{values}") })
}
