//! Presents a [`Server`] to observers: as a [`View`] for properties and diagrams, and as text for the state that is
//! specific to raft-core. [`server`](super::server) explains how the types that stand for a server relate.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_core::{Index, LogPosition, NodeId, Pace, PersistentState, Role};
use raft_support::quantity::{counted, counted_as};
use raft_trace::words::describe_changed_fields;
use raft_view::notation::{describe_envelope, describe_server};
use raft_view::{View, Viewed};

use super::server::{Process, Server};

impl Viewed for Server {
    fn view(&self) -> View<'_> {
        let Some(process) = &self.process else {
            let mut view = View::of_disk(self.id, &self.disk);
            view.variant = describe_changed_fields(&*self.disk.variant);
            return view;
        };
        let mut view = View::of_node(&process.node);
        let durable = describe_changed_fields(&*process.node.variant_durable);
        let volatile = describe_changed_fields(&*process.node.variant_volatile);
        view.variant = [durable, volatile].iter().filter(|it| !it.is_empty()).join(" ");
        (view.waiting_writes, view.stores_snapshot) =
            (process.writes.len(), process.storing.is_some());
        view
    }

    fn details(&self) -> Vec<String> {
        self.process.as_ref().map_or_else(Vec::new, |process| details(self, process))
    }
}

/// Describes a server like [`describe_server`], and adds its role-specific state, its disk if writes are pending, the
/// length of its apply queue, and the messages in its outbox.
///
/// A candidate shows `votes n2 n3`, and a pre-candidate `pre-votes n2`. A leader shows the progress of each follower:
/// `n2 1<3` is match index 1 and next index 3, and `n2 1<3?` the same while the leader probes.
pub fn describe_server_in_detail(server: &Server) -> String {
    let mut text = describe_server(server);
    let Some(Process { node, writes, outbox, apply_queue, .. }) = &server.process else {
        return text;
    };
    match &node.role {
        Role::Follower { leader: Some(leader), in_contact } => {
            let contact = if *in_contact { " in contact" } else { "" };
            let _ = write!(text, " of {leader}{contact}");
        }
        Role::Follower { leader: None, .. } => {}
        Role::PreCandidate { pre_votes } => {
            let _ = write!(text, " pre-votes {}", pre_votes.iter().join(" "));
        }
        Role::Candidate { votes, .. } => {
            let _ = write!(text, " votes {}", votes.iter().join(" "));
        }
        Role::Leader(leadership) => {
            for (id, progress) in &leadership.followers {
                let probes = if progress.pace == Pace::Probe { "?" } else { "" };
                let (known, next) = (progress.match_index, *progress.next_index);
                let _ = write!(text, " {id} {known}<{next}{probes}");
            }
            if !leadership.reads.is_empty() {
                let _ = write!(text, " reads {}", leadership.reads.len());
            }
            if !leadership.answered.is_empty() {
                let _ = write!(text, " answered {}", leadership.answered.iter().join(" "));
            }
            if let Some(to) = leadership.transfer {
                let _ = write!(text, " hands over to {to}");
            }
        }
    }
    if !writes.is_empty() {
        let disk = describe_server(&View::of_disk(server.id, &server.disk));
        let _ = write!(text, " disk {}", disk.trim_start_matches("down "));
    }
    if !apply_queue.is_empty() {
        let _ = write!(text, " to apply {}", apply_queue.len());
    }
    for (_, envelope) in outbox {
        let _ = write!(text, " (waits: {})", describe_envelope(envelope));
    }
    text
}

fn details(server: &Server, process: &Process) -> Vec<String> {
    let Process { node, writes, outbox, apply_queue, .. } = process;
    let mut details = of_role(&node.role);
    if !writes.is_empty() {
        details.push(of_disk(&server.disk));
    }
    if !apply_queue.is_empty() {
        let tasks = counted(apply_queue.len() as u64, "task");
        details.push(format!("{tasks} queued for the state machine"));
    }
    let waits = |(_, envelope): &(_, _)| {
        format!("to send once a write is durable: {}", describe_envelope(envelope))
    };
    details.extend(outbox.iter().map(waits));
    details
}

/// Describes the durable state. It is shown while writes are pending, when it differs from the node's state.
fn of_disk(disk: &PersistentState) -> String {
    let vote = disk.voted_for.map(|candidate| format!(", voted for {candidate}"));
    let last = match disk.log.last() {
        LogPosition { index: Index::ZERO, .. } => "an empty log".to_owned(),
        LogPosition { index, term } => format!("entries up to {index}, of term {term}"),
    };
    format!("on its disk: term {}{}, {last}", disk.current_term, vote.unwrap_or_default())
}

/// Describes the role-specific state: a follower's leader, a candidate's votes, or a leader's replication progress.
fn of_role(role: &Role) -> Vec<String> {
    let some = |what: &str, servers: &BTreeSet<NodeId>| {
        (!servers.is_empty()).then(|| format!("{what} {}", servers.iter().join(" ")))
    };
    match role {
        Role::Follower { leader: None, .. } => Vec::new(),
        Role::Follower { leader: Some(leader), in_contact } => {
            let contact = if *in_contact { ", in contact" } else { "" };
            vec![format!("follows {leader}{contact}")]
        }
        Role::PreCandidate { pre_votes } => some("pre-votes from", pre_votes).into_iter().collect(),
        Role::Candidate { votes } => some("votes from", votes).into_iter().collect(),
        Role::Leader(leadership) => {
            let progress = leadership.followers.iter().map(|(id, progress)| {
                let probes = if progress.pace == Pace::Probe { ", probing" } else { "" };
                let (known, next) = (progress.match_index, *progress.next_index);
                format!("{id}: match index {known}, next index {next}{probes}")
            });
            let reads = leadership.reads.len();
            let reads =
                (reads > 0).then(|| counted_as(reads as u64, "pending read", "pending reads"));
            let answered = some("answered by", &leadership.answered);
            let transfer = leadership.transfer.map(|to| format!("transferring leadership to {to}"));
            progress.chain(reads).chain(answered).chain(transfer).collect()
        }
    }
}
