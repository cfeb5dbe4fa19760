//! Describes a step for people, in the notation of runs (`docs/notation.md`).

use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_core::{
    Effect, Entry, Input, LeaderStability, Limits, LogWrite, Mark, Message, Node, Pace, Role, Write,
};
use raft_trace::Action;
use raft_view::View;
use raft_view::notation::{
    describe_action, describe_entry, describe_message, describe_server, describe_signal,
};
use raft_view::obligations::whole_log::up_to;
use raft_view::protocol::Protocol;

use crate::case::Case;
use crate::judge::run;
use crate::lone_server::{LoneServer, Stimulus};

impl Case {
    /// Describes the step as pairs of a heading and its lines: the state before, the input, the effects, and the state
    /// after.
    pub fn describe(&self, protocol: &dyn Protocol) -> Vec<(&'static str, Vec<String>)> {
        let mut parts = vec![("before", state(&self.server)), ("input", self.stimulus_lines())];
        if let Ok((node, effects)) = run(protocol, &self.server.node, &self.stimulus) {
            let effects: Vec<_> = effects.iter().filter_map(effect).unique().collect();
            parts.extend((!effects.is_empty()).then_some(("effects", effects)));
            parts.push(("after", state(&LoneServer::of(node))));
        }
        parts
    }

    fn stimulus_lines(&self) -> Vec<String> {
        let node = &self.server.node;
        let server = node.config.id;
        let Stimulus::Input(input, offered) = &self.stimulus else {
            let kept = node.commit_index;
            return vec![format!("{server} restart; its state machine has kept {kept} entries")];
        };
        let action = |action| describe_action(&action);
        let mut lines = vec![match input.clone() {
            Input::ElectionTimeout => action(Action::ElectionTimeout { server }),
            Input::Heartbeat => action(Action::Heartbeat { server }),
            Input::LeaderSilent => action(Action::LeaderSilent { server }),
            Input::CheckQuorum => action(Action::CheckQuorum { server }),
            Input::EndTransfer => action(Action::EndTransfer { server }),
            Input::TransferLeadership { to } => action(Action::TransferLeadership { server, to }),
            Input::ChangeMembers { voters, learners, .. } => {
                action(Action::ChangeMembers { server, voters, learners })
            }
            Input::Variant(input) => action(Action::Variant { server, input }),
            Input::Read { id } => action(Action::Read { server, id }),
            Input::Propose { commands } => {
                format!("{server} <- client: {}", commands.iter().join(" "))
            }
            Input::Receive { from, message: it } => format!("{server} <- {from} {}", message(&it)),
            Input::Durable { mark } => format!("{server} disk: write {} is durable", mark.0),
            Input::Applied { index } => format!("{server} has applied up to {index}"),
            Input::SnapshotTaken { index, .. } => {
                format!("{server} has stored a snapshot up to {index}")
            }
        }];
        if !offered.is_empty() {
            lines.push(format!("the sender's log begins with {}", entries(offered)));
        }
        lines
    }
}

fn entries(entries: &[Entry]) -> String {
    format!("[{}]", entries.iter().map(describe_entry).join(" "))
}

/// Describes a message, with its round of reads if it has one.
fn message(message: &Message) -> String {
    let round = match message {
        Message::AppendEntries(it) => it.read_round.0,
        Message::AppendEntriesReply(it) => it.read_round.0,
        Message::InstallSnapshot(it) => it.read_round.0,
        Message::InstallSnapshotReply(it) => it.read_round.0,
        _ => 0,
    };
    let round = if round > 0 { format!(", round {round}") } else { String::new() };
    describe_message(message) + &round
}

fn state(LoneServer { node, log }: &LoneServer) -> Vec<String> {
    let members = &node.membership;
    let mut first = format!("{} {}", node.config.id, describe_server(&View::of_node(node)));
    let sets = [
        ("voters", &members.voters),
        ("old voters", &members.old_voters),
        ("learners", &members.learners),
    ];
    for (name, servers) in sets.into_iter().filter(|(_, servers)| !servers.is_empty()) {
        let _ = write!(first, ", {name} {}", servers.iter().join(" "));
    }
    let LeaderStability { pre_vote, check_quorum } = node.config.stability;
    first += if pre_vote { ", pre-vote on" } else { "" };
    first += if check_quorum { ", check quorum on" } else { "" };
    let (Limits { batch, window, .. }, usual) = (node.config.limits, Limits::default());
    if node.is_leader() && (batch, window) != (usual.batch, usual.window) {
        let _ = write!(first, ", batch {batch}, window {window}");
    }
    let mut lines = vec![first];
    let replaced = up_to(log, node.log.snapshot().last_included_index);
    lines.extend((!replaced.is_empty()).then(|| format!("its snapshot has {}", entries(replaced))));
    lines.extend(role(node));
    let disk = &node.disk;
    for mark in (disk.durable.0 + 1..=disk.issued.0).map(Mark) {
        let vote =
            (disk.unsynced_vote == Some(mark)).then(|| ", with its term and vote".to_owned());
        let part = disk.unsynced.iter().find(|part| part.mark == mark);
        let part = part.map(|part| format!(", with entries from index {}", part.first));
        lines.push(format!(
            "write {} is in flight{}",
            mark.0,
            vote.into_iter().chain(part).join("")
        ));
    }
    lines
}

fn role(node: &Node) -> Vec<String> {
    let Role::Leader(leadership) = &node.role else {
        return match &node.role {
            Role::Follower { leader: Some(leader), in_contact } => {
                vec![format!("follows {leader}{}", if *in_contact { ", in contact" } else { "" })]
            }
            Role::Candidate { votes } | Role::PreCandidate { pre_votes: votes }
                if !votes.is_empty() =>
            {
                vec![format!("has counted votes from {}", votes.iter().join(" "))]
            }
            _ => Vec::new(),
        };
    };
    let round = leadership.read_round.0;
    let followers = leadership.followers.iter().map(|(id, it)| {
        let probes = if it.pace == Pace::Probe { ", probing" } else { "" };
        let acked = if round > 0 { format!(", round {}", it.acked_round.0) } else { String::new() };
        format!(
            "{id}: match index {}, next index {}{probes}{acked}",
            it.match_index, *it.next_index
        )
    });
    let reads = leadership.reads.iter().map(|it| {
        format!("read {} waits for index {} and round {}", it.id.0, it.read_index, it.round.0)
    });
    let round = (round > 0).then(|| format!("read round {round} has started"));
    let transfer = leadership.transfer.map(|to| format!("transferring leadership to {to}"));
    let answered = (!leadership.answered.is_empty()).then(|| {
        format!("since the last check, {} answered", leadership.answered.iter().join(" "))
    });
    followers.chain(round).chain(reads).chain(answered).chain(transfer).collect()
}

fn effect(effect: &Effect) -> Option<String> {
    Some(match effect {
        Effect::Persist { mark, write: it } => format!("write {}: {}", mark.0, write(it)),
        Effect::Send { to, message: it, after } => {
            let after = after.map_or_default(|mark| format!(", after write {}", mark.0));
            format!("to {to}: {}{after}", message(it))
        }
        Effect::Apply { first, entries: it } => {
            format!("applies {} from index {first}", entries(it))
        }
        Effect::Restore { snapshot, after } => {
            format!(
                "loads the snapshot up to {}, after write {}",
                snapshot.last_included_index, after.0
            )
        }
        signal => describe_signal(signal)?.text,
    })
}

fn write(write: &Write) -> String {
    let vote = write.vote.as_ref().map(|it| match it.voted_for {
        Some(candidate) => format!("term {}, vote for {candidate}", it.current_term),
        None => format!("term {}, no vote", it.current_term),
    });
    let log = write.log.as_ref().map(|log| match log {
        LogWrite::Append { first, entries: it } => format!("{} from index {first}", entries(it)),
        LogWrite::Compact(it) => format!("a snapshot up to {}", it.last_included_index),
        LogWrite::Install(it) => format!("a snapshot up to {}, and no log", it.last_included_index),
    });
    vote.into_iter().chain(log).join("; ")
}
