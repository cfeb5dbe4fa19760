//! How a server stands to the one that leads, or is fittest to: is it behind, does it conflict, does it know the members?
//!
//! A cluster has too many shapes to try a recovery from each. It has few relations, and a stall is mostly a matter of
//! two servers.

use raft_core::{Index, NodeId};
use raft_view::Role;
use raft_view::obligations::whole_log::{configurations, last};

use crate::cluster::Cluster;
use crate::hosts::{hash, place};
use crate::judge::ledger::{agreement, decided_log, end, log};
use crate::situations::Situation;

/// Returns each of some servers but the first among them, with its relation to that one.
pub(crate) fn relations(cluster: &Cluster, servers: &[u64]) -> Vec<(u64, Situation)> {
    let ledger = &cluster.ledger;
    let whole = |id: u64| &*ledger.servers[place(id)];
    let fitness = |id: &&u64| {
        let last = last(log(whole(**id)));
        (whole(**id).leads(), last.term, last.index)
    };
    let Some(&first) = servers.iter().max_by_key(fitness) else { return Vec::new() };
    let decided = decided_log(&ledger.history);
    let pending = |id: u64| configurations(whole(id).log.after(whole(id).commit)).take(2).count();
    let outline = |id: u64| {
        let (server, members) = (whole(id), ledger.latest(log(whole(id))));
        let seat = (members.is_voter(NodeId(id)), members.learners.contains(&NodeId(id)));
        let is_compacted =
            members.is_joint() && cluster.view(id).log.iter().all(|it| it.voters.is_none());
        (
            server.role,
            seat,
            members.is_joint(),
            is_compacted,
            pending(id),
            members == ledger.latest(&decided),
        )
    };
    let snapshot = |id: u64| Index(cluster.view(id).snapshot.index);
    let relation = |other: u64| {
        let (theirs, own) = (log(whole(first)), log(whole(other)));
        let (agrees, known) = (agreement(theirs, own), whole(first).progress(NodeId(other)));
        let logs =
            (agrees < end(own), end(own).cmp(&end(theirs)), whole(other).term > whole(first).term);
        let snapshots = (agrees < snapshot(first)).then(|| end(own).cmp(&snapshot(first)));
        let belief =
            known.map(|it| (it.next_index <= snapshot(first), it.next_index <= snapshot(other)));
        let repeats = cluster
            .view(first)
            .followers
            .get(&other)
            .is_some_and(|it| it.next_index <= it.match_index);
        let is_member = ledger.latest(theirs).members().contains(&NodeId(other));
        let is_overlooked = whole(first).role == Role::Leader && known.is_some() != is_member;
        let outline = hash(&(
            outline(first),
            outline(other),
            logs,
            snapshots,
            belief,
            repeats,
            is_overlooked,
        ));
        Situation {
            outline,
            is_risky: repeats
                || is_overlooked
                || pending(other) > 1
                || (logs.0 && snapshots.is_some()),
        }
    };
    servers.iter().filter(|id| **id != first).map(|id| (*id, relation(*id))).collect()
}
