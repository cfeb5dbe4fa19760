//! Links that stay slow, while large commands and a snapshot have to cross them.
//!
//! Each transfer takes longer than the 3 s after which a server gives a silent connection up. The verdict counts bytes, not
//! seconds: a server that gives a working connection up begins again, and so sends the same bytes many times.

use std::time::Duration;

use itertools::Itertools as _;
use raft_linearizability::{Answer, Operation};

use super::damage::snapshots;
use super::maintenance::restart;
use crate::cluster::Cluster;
use crate::environment::proxy::Link;
use crate::protocol::{ELECTION_TIMEOUT, Error, Reply, Request};
use crate::server::{Role, Server};
use crate::violation::{Checked, require};

/// The time for which a transfer fills its link. Its bandwidth follows from that.
const TRANSFER_MS: u64 = 5000;

/// A command that needs 120 kbit/s, and one that needs 480.
const COMMAND_BYTES: usize = 75_000;
const LARGE_COMMAND_BYTES: usize = 300_000;

/// The least size of the snapshot, and the key that ensures it.
const FILLER_BYTES: usize = 300_000;
const FILLER_KEY: &str = "filler";

/// A link may carry this many times the bytes of its transfer. That leaves room for heartbeats and a repetition.
const MAX_OVERHEAD: u64 = 4;

/// An election timeout that suits a leader with 480 kbit/s, at which a fragment of a command takes 1.1 s.
const LONG_ELECTION_TIMEOUT: Duration = Duration::from_secs(3);

/// Bytes that a server has to receive over slow links.
struct Transfer {
    to: usize,
    bytes: u64,
    what: &'static str,
}

pub(super) fn cross(cluster: &mut Cluster) -> Checked<bool> {
    // The clients' load alone would exceed the bandwidth.
    cluster.stop_clients()?;
    let has_caught_up = catch_up(cluster)?;
    let has_committed = commit_over_slow_uplink(cluster)?;
    let first_index = cluster.write_fixed_keys()?;
    cluster.start_clients(first_index);
    Ok(has_caught_up && has_committed)
}

/// Clients on very slow links take all the capacity for request bodies at the leader. Another client has to get
/// through.
pub(super) fn trickle(cluster: &mut Cluster) -> Checked<bool> {
    let leader = cluster.leader()?.0;
    let written = cluster.servers[leader].ask(&Request::WriteBesideTrickles);
    let is_blocked = matches!(written, Err(Error::WrongAnswer(_)));
    require!(Recovers, !is_blocked, "uploads that trickle keep all other writes out");
    Ok(written.is_ok())
}

/// With the usual timeouts, a slow follower receives a command, while a slow new member receives a snapshot.
fn catch_up(cluster: &mut Cluster) -> Checked<bool> {
    cluster.call(0, FILLER_KEY, Operation::Put { value: vec![b'.'; FILLER_BYTES].into() })?;
    let applied = cluster.leader()?.1.applied;
    // A leader keeps its log for a follower that lags.
    cluster.wait_until("all members to compact their logs", |it| {
        it.servers.iter_mut().all(|it| {
            let is_compacted = it.status().is_some_and(|it| it.compacted >= applied);
            if !is_compacted {
                let _ = it.ask(&Request::Snapshot);
            }
            is_compacted
        })
    })?;
    let leader = cluster.leader()?.0;
    let sizes = snapshots(&cluster.servers[leader]).into_iter().flat_map(|it| it.metadata());
    let bytes = sizes.map(|it| it.len()).max().unwrap_or(0) + COMMAND_BYTES as u64;
    let (follower, learner) = (cluster.any_voter_except(&[leader]), cluster.servers.len());
    cluster.add(None, Role::Learner)?;
    let transfers = [
        Transfer { to: follower, bytes: COMMAND_BYTES as u64, what: "a command" },
        Transfer { to: learner, bytes, what: "a snapshot and a command" },
    ];
    let has_crossed = with_slow_links(cluster, &transfers, |cluster| {
        let (id, host) = (cluster.status(learner)?.id, cluster.servers[learner].settings.host);
        cluster.insist(leader, &Request::AddLearner { id, host })?;
        submit(cluster, leader, COMMAND_BYTES)
    })?;
    cluster.retire(learner)?;
    cluster.configure()?;
    cluster.call(0, FILLER_KEY, Operation::Delete)?;
    cluster.converge().map(|_| has_crossed)
}

/// With the longer timeouts that the manual asks for, a leader whose links are all slow commits a large command.
fn commit_over_slow_uplink(cluster: &mut Cluster) -> Checked<bool> {
    for at in 0..cluster.servers.len() {
        restart(cluster, at, |it| it.election_timeout = LONG_ELECTION_TIMEOUT)?;
        cluster.converge()?;
    }
    let leader = cluster.leader()?.0;
    let transfers = (0..cluster.servers.len())
        .filter(|it| *it != leader)
        .map(|to| Transfer { to, bytes: LARGE_COMMAND_BYTES as u64, what: "a large command" })
        .collect_vec();
    let has_crossed =
        with_slow_links(cluster, &transfers, |it| submit(it, leader, LARGE_COMMAND_BYTES))?;
    cluster.disable_all();
    cluster.servers.iter_mut().for_each(|it| it.settings.election_timeout = ELECTION_TIMEOUT);
    cluster.enable_all();
    Ok(has_crossed)
}

/// Submits a command once. Its request may time out long before it commits.
fn submit(cluster: &mut Cluster, at: usize, bytes: usize) -> Checked {
    cluster.wait_until("a large command to be accepted", |it| {
        matches!(it.servers[at].ask(&Request::Padding(bytes)), Ok(_) | Err(Error::Unknown(_)))
    })
}

/// Slows down the links to the receivers, and lets `begin` start the transfers. Then waits until all servers have applied a
/// later small write. Returns whether all bytes have crossed slow links.
fn with_slow_links(
    cluster: &mut Cluster,
    transfers: &[Transfer],
    begin: impl FnOnce(&mut Cluster) -> Checked,
) -> Checked<bool> {
    for it in transfers {
        cluster.servers[it.to].note(format_args!("receives at {} kbit/s", it.kbit()));
        it.links(cluster).for_each(|link| link.limit(Some(it.kbit())));
    }
    begin(cluster)?;
    let write = Request::call("small", Operation::Put { value: "".into() });
    let index = cluster.wait_for("a small write behind a large one, on slow links", |it| {
        check_overhead(it, transfers)?;
        Ok(match it.find_leader().map(|(at, _)| it.servers[at].ask(&write)) {
            Some(Ok(Reply::Answer(Answer::Written { version, .. }))) => Some(version),
            _ => None,
        })
    })?;
    cluster.wait_for("servers to catch up over slow links", |it| {
        check_overhead(it, transfers)?;
        let has_applied = |it: &mut Server| it.status().is_some_and(|it| it.applied >= index);
        Ok(it.servers.iter_mut().all(has_applied).then_some(()))
    })?;
    let mut has_crossed = true;
    for it in transfers {
        let carried: u64 = it.links(cluster).map(Link::slow_bytes).sum();
        cluster.servers[it.to].note(format_args!("has got {carried} bytes for {}", it.bytes));
        has_crossed &= 2 * carried > it.bytes;
        it.links(cluster).for_each(|link| link.limit(None));
    }
    Ok(has_crossed)
}

fn check_overhead(cluster: &Cluster, transfers: &[Transfer]) -> Checked {
    for transfer @ Transfer { to, bytes, what } in transfers {
        let carried = transfer.links(cluster).map(Link::slow_bytes).max().unwrap_or(0);
        require!(
            Recovers,
            carried <= MAX_OVERHEAD * bytes,
            "a link of {} kbit/s has carried {carried} bytes to {}, for {what} of {bytes} bytes, and the transfer has not ended",
            transfer.kbit(),
            cluster.servers[*to].name
        );
    }
    Ok(())
}

impl Transfer {
    fn kbit(&self) -> u64 {
        8 * self.bytes / TRANSFER_MS
    }

    /// Returns the links from all other servers, because any of them may come to lead.
    fn links<'c>(&self, cluster: &'c Cluster) -> impl Iterator<Item = &'c Link> {
        let to = cluster.servers[self.to].settings.host;
        let others = cluster.servers.iter().map(|it| it.settings.host).filter(move |it| *it != to);
        others.map(move |from| cluster.network.link(from, to))
    }
}
