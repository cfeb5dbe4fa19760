//! The status of the node and its alarms, for clients.

use std::time::Duration;

use raft_core::NodeId;
use raft_node::{Address, Alarm, NodeStatus, Replication, Space};

use crate::api::{self, Vote};
use crate::config::Config;

/// Returns the status, without the alarms, the consistency check and the versions.
pub(crate) fn describe(
    config: &Config,
    node: &NodeStatus,
    uptime: Duration,
    address: impl Fn(NodeId) -> Option<Address>,
) -> api::Status {
    let member = |id: NodeId| {
        let peer = node.peers.get(&id).cloned().unwrap_or_default();
        let progress = peer.progress;
        let address = address(id);
        let (peer_address, client_address) =
            address.map_or_default(|address| (address.peer, address.client));
        api::Member {
            id: id.0,
            peer_address,
            client_address,
            vote: if node.membership.voters.contains(&id) {
                Vote::Votes
            } else if node.membership.learners.contains(&id) {
                Vote::Learns
            } else {
                Vote::Leaves
            },
            match_index: progress.map(|progress| progress.match_index.0),
            next_index: progress.map(|progress| progress.next_index.0),
            lag: progress.map(|progress| node.last_index.since(progress.match_index)),
            last_heard_ms: peer.last_heard.map(milliseconds),
            refused: peer.refused,
            refuses: peer.refuses,
            replication: peer.replication.map(replication),
        }
    };
    api::Status {
        id: config.id,
        cluster: config.cluster.clone(),
        role: node.role.to_owned(),
        term: node.term.0,
        leader: node.leader.map(|leader| leader.0),
        in_contact: node.in_contact,
        transfer_to: node.transfer.map(|target| target.0),
        draining: node.draining,
        last_index: node.last_index.0,
        durable_index: node.durable_index.0,
        commit_index: node.commit_index.0,
        applied_index: node.applied_index.0,
        snapshot_index: node.snapshot_index.0,
        log_bytes: node.log_bytes,
        uptime_ms: milliseconds(uptime),
        program_version: env!("CARGO_PKG_VERSION").to_owned(),
        changing_members: node.is_changing_members,
        damaged: Some(node.is_damaged),
        members: node.membership.members().into_iter().map(member).collect(),
        ..api::Status::default()
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

fn replication(replication: Replication) -> api::Replication {
    match replication {
        Replication::Current => api::Replication::Current,
        Replication::Behind => api::Replication::Behind,
        Replication::Snapshot => api::Replication::Snapshot,
        Replication::Silent => api::Replication::Silent,
        Replication::Refused => api::Replication::Refused,
    }
}

/// Formats an alarm of server `here`, with what to do about it.
pub(crate) fn alarm(here: u64, id: NodeId, alarm: Alarm) -> api::Alarm {
    let kind = alarm.kind();
    let message = match alarm {
        Alarm::WentBack => format!(
            "{id} restarted with an older copy of its data. The leader resends the \
                 missing entries. A disk that rolls back can lose acknowledged writes: \
                 replace {id} unless the cause is fixed."
        ),
        Alarm::Differs(index) => format!(
            "The state of {id} diverged from the majority at index {index}, so it no \
                 longer serves clients. Keep its data for investigation, and replace {id}."
        ),
        Alarm::Disputed(index) => format!(
            "The state of {id} differs from another server's at index {index}, and no \
                 state has a majority. Start all servers, and run `raftctl verify`."
        ),
        Alarm::NotReached(address) => {
            format!("n{here} cannot connect to {id} at {address}.")
        }
        Alarm::Refused(origin) => {
            format!("The rejected server {id} is at {origin}.")
        }
        Alarm::Stranger { origin, reason } => {
            // The advice after the reason is meant for the operators of that server.
            let reason = [": ", ". ", "; "]
                .into_iter()
                .fold(reason.as_str(), |text, end| text.split(end).next().unwrap_or(text));
            format!(
                "The server at {origin} claims to be {id} and is rejected ({reason}). Stop \
                     that server, or correct its configuration. If {id} runs elsewhere, it is \
                     unaffected."
            )
        }
        Alarm::Moved(Address { peer, client }) => format!(
            "{id} has moved, but the log still has its old address. To update it, \
                 run:\nraftctl member add {} --peer {peer} --client {client}",
            id.0
        ),
        Alarm::SplitBrain(address) => format!(
            "The server at {address} belongs to another cluster with this name, and both may be taking \
             writes. Decide which cluster to keep, and stop the other."
        ),
        Alarm::Fenced(reason) => format!("{id} is fenced: {reason}."),
        other => resource_alarm(id, other),
    };
    api::Alarm { server: id.0, kind, message }
}

/// Describes the alarms about a member's disk or speed.
fn resource_alarm(id: NodeId, alarm: Alarm) -> String {
    match alarm {
        Alarm::LowSpace(space) => low_space(id, space),
        Alarm::Slow => format!(
            "{id} is applying entries too slowly, so replication to it is paused. \
                 Check its disk."
        ),
        Alarm::SlowDisk(time) => slow(id, "log", time),
        Alarm::SlowStateMachine(time) => slow(id, "key-value store", time),
        Alarm::FallingBehind => format!(
            "{id} is too slow for the load, and needs a snapshot. Check its link, disk and CPU."
        ),
        Alarm::CommitStalled(index) => format!(
            "Writes are stalled: the leader {id} has committed nothing after index {index}. \
                 Check the links to its followers and their disks, and start servers that are down."
        ),
        Alarm::SnapshotFailed(why) => format!(
            "{id} could not write a snapshot ({why}). Its log grows until a retry \
                 succeeds. Check its disk."
        ),
        Alarm::SnapshotDamaged(what) => format!(
            "{id} has a corrupt or missing snapshot ({what}) and is replacing it. \
                 Check its disk."
        ),
        Alarm::LogFull => format!(
            "The log of {id} is full. As leader, it rejects writes until its next \
                 snapshot completes."
        ),
        Alarm::DiskDamaged(what) => {
            format!("Disk corruption on {id}: {what}. Check its disk.")
        }
        other => format!("{id}: {other}"),
    }
}

fn slow(id: NodeId, part: &str, time: Duration) -> String {
    format!(
        "A write to the {part} of {id} has taken {time:.1?}. Check whether its disk is slow or hung."
    )
}

fn low_space(id: NodeId, space: Space) -> String {
    let (free, reserve) = (space.free / 1_000_000, space.reserve / 1_000_000);
    let state = if space.is_short() { "is full" } else { "is nearly full" };
    format!(
        "The disk of {id} {state}: {free} MB free, with a reserve of {reserve} MB. Writes are \
         rejected unless a majority has more free space than its reserve. Delete keys, or \
         enlarge the disk."
    )
}
