//! Messages and actions in plain words, for readers who do not know the notation of runs.

use itertools::Itertools as _;
use raft_core::{AppendEntries, AppendOutcome, InstallOutcome, LogPosition, Message};
use raft_support::quantity::{counted, counted_as};
use raft_trace::words::describe_value;
use raft_trace::{Action, Envelope};

/// Describes a message with its sender and receiver.
pub(crate) fn envelope(Envelope { from, to, message }: &Envelope) -> String {
    format!("{from} to {to}, term {}: {}", message.term(), content(message))
}

fn content(message: &Message) -> String {
    let log = |LogPosition { term, index }: LogPosition| match index.0 {
        0 => "my log is empty".to_owned(),
        _ => format!("my log ends at index {index}, term {term}"),
    };
    let answer = |is_granted, what: &str| {
        format!("{} the {what}", if is_granted { "I grant" } else { "I refuse" })
    };
    let stale = || "your term is over".to_owned();
    match message {
        Message::RequestVote(it) => format!("vote for me; {}", log(it.last_log)),
        Message::RequestVoteReply(it) => answer(it.granted, "vote"),
        Message::PreVote(it) => format!("would you vote for me? {}", log(it.last_log)),
        Message::PreVoteReply(it) => answer(it.granted, "pre-vote"),
        Message::AppendEntries(AppendEntries { prev_log, entries, leader_commit, .. }) => {
            let what = match entries.len() as u64 {
                0 => "heartbeat".to_owned(),
                count => format!("append {}", counted_as(count, "entry", "entries")),
            };
            format!("{what} after index {}; commit index {leader_commit}", prev_log.index)
        }
        Message::AppendEntriesReply(it) => match it.outcome {
            AppendOutcome::StaleTerm => stale(),
            AppendOutcome::Matched { match_index } => {
                format!("my log matches up to index {match_index}")
            }
            AppendOutcome::Conflict { prev_log_index, .. } => {
                format!("my log does not match at index {prev_log_index}")
            }
        },
        Message::InstallSnapshot(it) => {
            format!("install my snapshot up to index {}", it.snapshot.last_included_index)
        }
        Message::InstallSnapshotReply(it) => match it.outcome {
            InstallOutcome::StaleTerm => stale(),
            InstallOutcome::Covered { last_included_index } => {
                format!("I have everything up to index {last_included_index}")
            }
        },
        Message::TimeoutNow(_) => "start an election now".to_owned(),
        Message::Variant { body, .. } => describe_value(body),
    }
}

/// Returns the text of the button for an action, without the server or the message that it is about.
pub(crate) fn button(action: &Action) -> String {
    match action {
        Action::ElectionTimeout { .. } => "Time out".to_owned(),
        Action::Heartbeat { .. } => "Heartbeat".to_owned(),
        Action::Propose { .. } => "Client command".to_owned(),
        Action::Read { .. } => "Client read".to_owned(),
        Action::StartSnapshot { .. } => "Snapshot".to_owned(),
        Action::FinishSnapshot { .. } => "Finish the snapshot".to_owned(),
        Action::Restart { .. } => "Restart".to_owned(),
        Action::Crash { writes_kept, applied_kept, .. } => {
            let writes = (*writes_kept > 0).then(|| counted(*writes_kept as u64, "pending write"));
            let applied =
                (applied_kept.0 > 0).then(|| format!("the state up to index {applied_kept}"));
            let kept = writes.into_iter().chain(applied).join(" and ");
            if kept.is_empty() { "Crash".to_owned() } else { format!("Crash, keeping {kept}") }
        }
        Action::Sync { writes, .. } => format!("Finish {}", counted(*writes as u64, "write")),
        Action::Apply { .. } => "Apply".to_owned(),
        Action::LeaderSilent { .. } => "Miss the leader".to_owned(),
        Action::CheckQuorum { .. } => "Check the quorum".to_owned(),
        Action::TransferLeadership { to, .. } => format!("Transfer leadership to {to}"),
        Action::EndTransfer { .. } => "Give up the transfer".to_owned(),
        Action::ChangeMembers { voters, learners, .. } => {
            let learners = if learners.is_empty() {
                String::new()
            } else {
                format!(", learners {}", learners.iter().join(" "))
            };
            format!("Change to voters {}{learners}", voters.iter().join(" "))
        }
        Action::Variant { input, .. } => describe_value(input),
        Action::Deliver(_) => "Deliver".to_owned(),
        Action::Drop(_) => "Lose".to_owned(),
        Action::Duplicate(_) => "Duplicate".to_owned(),
    }
}

/// Describes an action with its server or its message.
pub(crate) fn step(action: &Action) -> String {
    match action {
        Action::Deliver(it) | Action::Drop(it) | Action::Duplicate(it) => {
            format!("{} \u{201c}{}\u{201d}", button(action), envelope(it))
        }
        Action::Propose { server, command } => format!("{server}: Client command {command}"),
        _ => format!("{}: {}", action.server().iter().join(""), button(action)),
    }
}
