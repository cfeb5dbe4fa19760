//! **Undisturbed** (thesis, sections 4.2.3 and 9.6): while a leader is in contact with a majority, a
//! server outside that majority neither deposes it nor raises the term within the majority.
//!
//! Exactly: take a leader of term T with no leadership transfer in progress, and the followers of term T that are in
//! contact with it. Suppose that together they are a majority. All other servers are *outsiders*. All earlier messages
//! are lost, including those still in an outbox, and the majority stays in contact. Then
//!
//! - with check quorum, a RequestVote from any outsider, with any term and the most up-to-date log, does not change the
//!   term, role or leader contact of any server in the majority;
//! - with pre-vote, if no outsider has a term above T: [`ROUNDS`] times, the election timer of each running outsider
//!   fires, the leader sends heartbeats, and all messages are delivered. Afterwards the leader is still leader, and
//!   every server in the majority is still in term T.
//!
//! Earlier messages are excluded because they can disrupt the leader once. A pre-vote granted before contact began may
//! make an outsider a candidate in term T + 1. That server then rejects the leader's messages, which forces a new term.
//! Only timing assumptions rule this out, and the core has no clock.
//!
//! Witness: a leader is in contact with a majority and an outsider is up.

use raft_core::{Leadership, Message, Node, NodeId, RequestVote, Role};
use raft_trace::{Action, Envelope, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::Server;
use crate::node_properties::fair_schedule::FairSchedule;

/// The number of election timeouts that each outsider gets.
pub const ROUNDS: usize = 3;

/// Checks the property in a state. Returns whether the witness was reached: a leader is in contact with a majority, and
/// an outsider is up.
///
/// # Errors
///
/// The leader that was disturbed.
pub fn check(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<bool, NodeId> {
    check_clauses(settings, protocol, cluster).map_err(|(leader, _)| leader)
}

/// Checks a state like [`check`]. The error also describes the violated clause.
pub(crate) fn check_clauses(
    settings: &Settings,
    protocol: &dyn Protocol,
    cluster: &Cluster,
) -> Result<bool, (NodeId, &'static str)> {
    let stability = settings.stability;
    if !stability.pre_vote && !stability.check_quorum {
        return Ok(false);
    }
    let mut tested = false;
    for leader in &cluster.servers {
        let Some(majority) = majority_in_contact(leader, cluster) else {
            continue;
        };
        let outsiders: Vec<&Server> =
            cluster.servers.iter().filter(|s| !majority.contains(&s.id)).collect();
        tested |= outsiders.iter().any(|outsider| outsider.process.is_some());
        let in_contact =
            LeaderInContact { settings, protocol, majority: &majority, leader: leader.id };
        let asked = !stability.check_quorum
            || outsiders.iter().all(|outsider| in_contact.withstands_request(cluster, outsider.id));
        if !asked {
            return Err((
                leader.id,
                "an outsider's RequestVote would change a server of the majority",
            ));
        }
        if stability.pre_vote && !in_contact.withstands_attempts(cluster) {
            return Err((leader.id, "an outsider's election timeouts would end the leader's term"));
        }
    }
    Ok(tested)
}

/// Returns the leader and the followers that are in contact with it, if they are a majority.
fn majority_in_contact(leader: &Server, cluster: &Cluster) -> Option<Vec<NodeId>> {
    let node = leader.node()?;
    let Role::Leader(Leadership { transfer: None, .. }) = node.role else {
        return None;
    };
    let follows = |other: &Node| {
        other.current_term == node.current_term
            && other.role == Role::Follower { leader: Some(leader.id), in_contact: true }
    };
    let in_contact = |it: &&Server| it.id == leader.id || it.node().is_some_and(follows);
    let majority: Vec<NodeId> = cluster.servers.iter().filter(in_contact).map(|s| s.id).collect();
    // A leader that is not in the new configuration steps down by itself.
    let stays = node.membership.voters.contains(&leader.id);
    (stays && node.membership.has_majority(|id| majority.contains(&id))).then_some(majority)
}

/// A leader with a majority in contact.
struct LeaderInContact<'a> {
    settings: &'a Settings,
    protocol: &'a dyn Protocol,
    majority: &'a [NodeId],
    leader: NodeId,
}

impl LeaderInContact<'_> {
    fn withstands_request(&self, cluster: &Cluster, outsider: NodeId) -> bool {
        let terms = cluster.servers.iter().map(Server::current_term);
        let term = terms.max().unwrap_or_default().next();
        let nodes = cluster.servers.iter().filter_map(Server::node);
        let last_log = nodes.map(|node| node.log.last()).max().unwrap_or_default();
        let request = RequestVote { term, last_log, leadership_transfer: false };
        self.majority.iter().filter_map(|id| cluster.server(*id)).all(|before| {
            let message = Message::RequestVote(request.clone());
            let delivery = Action::Deliver(Envelope { from: outsider, to: before.id, message });
            let mut after = before.clone();
            let done = after.run(self.settings, self.protocol, &delivery).is_ok();
            done && after.node() == before.node()
        })
    }

    fn withstands_attempts(&self, cluster: &Cluster) -> bool {
        let Some(led) = cluster.server(self.leader).map(Server::current_term) else { return true };
        if cluster.servers.iter().any(|server| server.current_term() > led) {
            return true;
        }
        let mut servers = cluster.servers.clone();
        for process in servers.iter_mut().filter_map(|server| server.process.as_mut()) {
            process.outbox.clear();
        }
        let mut schedule = FairSchedule::new(self.settings, self.protocol, servers);
        for _ in 0..ROUNDS {
            for server in &cluster.servers {
                if !self.majority.contains(&server.id) {
                    schedule.act(&Action::ElectionTimeout { server: server.id });
                }
            }
            schedule.settle();
            schedule.act(&Action::Heartbeat { server: self.leader });
            schedule.settle();
        }
        let within = |server: &&Server| self.majority.contains(&server.id);
        schedule.servers.iter().filter(within).all(|server| server.current_term() == led)
            && schedule.server(self.leader).is_some_and(Server::is_leader)
    }
}
