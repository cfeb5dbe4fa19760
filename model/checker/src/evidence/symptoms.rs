//! Finds harm that none of the cluster's properties describes, because the searches have neither clients that wait for a
//! reply nor links that work in one direction only.
//!
//! It tries short experiments in a state: every request of a client at every server, a heartbeat whose replies are lost, and
//! everything after which a leader must stay in office. A correct Raft shows no symptom in any.

use itertools::Itertools as _;
use raft_core::{Message, Node, NodeId, ReadId};
use raft_steps::{Fault, ProgressObligation};
use raft_trace::{Action, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::server::{Event, Observer, Server, leadership};

/// A few steps after a state, with the harm at their end.
#[derive(Clone, Debug)]
pub struct Symptom {
    /// The steps.
    pub steps: Vec<Action>,
    /// Whether they repeat for ever.
    pub is_loop: bool,
    /// The harm, in whole sentences.
    pub description: String,
}

impl Symptom {
    fn after(steps: Vec<Action>, description: String) -> Symptom {
        Symptom { steps, is_loop: false, description }
    }
}

/// Returns the result of the first experiment that fails in a state.
pub fn find(settings: &Settings, protocol: &dyn Protocol, cluster: &Cluster) -> Option<Symptom> {
    Experiment { settings, protocol, cluster }.run()
}

struct Experiment<'a> {
    settings: &'a Settings,
    protocol: &'a dyn Protocol,
    cluster: &'a Cluster,
}

/// What a server does when it gets the messages of one heartbeat.
struct Listener {
    server: Server,
    resets_timer: bool,
}

impl Observer for Listener {
    fn observe(&mut self, event: Event<'_>) {
        self.resets_timer |= matches!(event, Event::RestartsElectionTimer);
    }
}

impl Experiment<'_> {
    fn run(&self) -> Option<Symptom> {
        let servers = || self.cluster.servers.iter();
        let of_leader = |it| {
            self.heartbeat(it).or_else(|| self.message_to(it)).or_else(|| self.quorum_check(it))
        };
        servers()
            .find_map(|it| self.request(it))
            .or_else(|| servers().filter(|it| it.is_leader()).find_map(of_leader))
    }

    /// Delivers each message that tells a leader of no later term, and looks at its role.
    fn message_to(&self, leader: &Server) -> Option<Symptom> {
        leader.node().filter(|it| has_to_stay(it))?;
        let messages = self.cluster.network.keys().filter(|it| it.to == leader.id);
        let harmless = messages.filter(|it| {
            it.message.term() <= leader.current_term() || matches!(it.message, Message::PreVote(_))
        });
        harmless.cloned().map(Action::Deliver).find_map(|delivery| {
            let mut after = leader.clone();
            after.run(self.settings, self.protocol, &delivery).ok()?;
            let harm = format!("A needless step-down: {} gives up its leadership, although it has heard of no later term.", leader.id);
            (!after.is_leader()).then(|| Symptom::after(vec![delivery], harm))
        })
    }

    /// Lets each majority answer a leader's heartbeat, and looks at its role after the next check of its quorum. An operator may
    /// promote a learner in between.
    fn quorum_check(&self, leader: &Server) -> Option<Symptom> {
        let node =
            leader.node().filter(|it| self.settings.stability.check_quorum && has_to_stay(it))?;
        let is_majority = |peers: &Vec<NodeId>| {
            node.membership.has_majority(|id| id == leader.id || peers.contains(&id))
        };
        let (voters, learners) = (&node.membership.voters, &node.membership.learners);
        let promotion = |id: &NodeId| {
            let (voters, learners) = (voters | &[*id].into(), learners - &[*id].into());
            Some(Action::ChangeMembers { server: leader.id, voters, learners })
        };
        let requests = std::iter::once(None).chain(learners.iter().map(promotion)).collect_vec();
        let majorities = node.peers().powerset().filter(is_majority);
        majorities.cartesian_product(requests).find_map(|(peers, request)| {
            let steps = self.steps_down_after_answers(leader.id, &peers, request)?;
            let harm = format!(
                "A needless step-down: {} gives up its leadership, although with {} a majority has just answered it.",
                leader.id,
                peers.iter().join(" and ")
            );
            Some(Symptom::after(steps, harm))
        })
    }

    /// Returns the steps of a heartbeat that these peers answer, of a request and of a check of the quorum, if only the check ends
    /// the leadership and the peers are still a majority.
    fn steps_down_after_answers(
        &self,
        server: NodeId,
        peers: &[NodeId],
        request: Option<Action>,
    ) -> Option<Vec<Action>> {
        let (mut cluster, mut steps) = (self.cluster.clone(), Vec::new());
        let term = cluster.server(server)?.current_term();
        let mut act = |action: Action| {
            cluster.server(server).filter(|it| it.is_leader())?;
            let sent = cluster.act(self.settings, self.protocol, &action).ok()?.sent;
            steps.push(action);
            Some(sent)
        };
        let heartbeats = act(Action::Heartbeat { server })?;
        for peer in peers {
            let request = heartbeats.iter().find(|it| it.to == *peer)?;
            let replies = act(Action::Deliver(request.clone()))?;
            let reply =
                replies.into_iter().find(|it| it.to == server && it.message.term() == term)?;
            act(Action::Deliver(reply))?;
        }
        for action in request.into_iter().chain([Action::CheckQuorum { server }]) {
            act(action)?;
        }
        let node = cluster.server(server)?.node()?;
        let is_followed = node.membership.has_majority(|id| id == server || peers.contains(&id));
        (is_followed && !node.is_leader()).then_some(steps)
    }

    /// Sends a server each request of a client, and looks at the reply.
    fn request(&self, receiver: &Server) -> Option<Symptom> {
        let (server, voters) = (receiver.id, &receiver.node()?.membership.voters);
        let with = |voters| Action::ChangeMembers { server, voters, learners: [].into() };
        let mut requests = [
            Action::Propose { server, command: "z".into() },
            Action::Read { server, id: ReadId(0) },
        ]
        .into_iter()
        .chain(
            voters
                .iter()
                .filter(|to| **to != server)
                .map(|to| Action::TransferLeadership { server, to: *to }),
        )
        .chain(voters.iter().map(|it| with(voters - &[*it].into())));
        requests.find_map(|request| {
            let case = receiver.cases(self.settings, self.protocol, &request).into_iter().next()?;
            let Err(Fault::Stalls(obligation, wrong)) = case.judge_progress(self.protocol) else {
                return None;
            };
            let harm = match obligation {
                ProgressObligation::RequestGetsReply => "gets no reply that it can act on",
                ProgressObligation::IdleLeaderAccepts => "is turned away by a healthy cluster",
                _ => return None,
            };
            Some(Symptom::after(
                vec![request],
                format!("The client of the last step {harm}: {wrong}."),
            ))
        })
    }

    /// Delivers a leader's heartbeats, loses the replies, and looks at the election timers.
    fn heartbeat(&self, leader: &Server) -> Option<Symptom> {
        let Experiment { settings, protocol, cluster } = *self;
        let (mut steps, mut after) =
            (vec![Action::Heartbeat { server: leader.id }], leader.clone());
        let sent = after.run(settings, protocol, &steps[0]).ok()?.sent;
        let mut listeners = Vec::new();
        for (to, messages) in &sent.into_iter().sorted_by_key(|it| it.to).chunk_by(|it| it.to) {
            let mut listener =
                Listener { server: cluster.server(to)?.clone(), resets_timer: false };
            for delivery in messages.map(Action::Deliver) {
                let mut server = listener.server.clone();
                let replies =
                    server.run_observed(settings, protocol, &delivery, &mut listener).ok()?.sent;
                listener.server = server;
                steps.push(delivery);
                steps.extend(replies.into_iter().map(Action::Drop));
            }
            listeners.push(listener);
        }
        if let Some(follower) = listeners.iter().find_map(|it| self.times_out(it, leader)) {
            steps.push(Action::ElectionTimeout { server: follower });
            let harm = format!(
                "A needless election: {follower} hears from its leader {}, but its timer keeps running. If the next \
                 exchange is lost or slow, {follower} times out and abandons a leader that works.",
                leader.id
            );
            return Some(Symptom::after(steps, harm));
        }
        (after == *leader && self.is_held_up(&listeners, leader)).then(|| {
            let harm = format!(
                "No leader is ever elected. {0} can send but not receive, so it never learns of the later term. Its \
                 heartbeats keep {1} from timing out, although they are a majority and no longer follow {0}.",
                leader.id,
                listeners.iter().map(|it| it.server.id).join(" and ")
            );
            Symptom { steps, is_loop: true, description: harm }
        })
    }

    /// Returns the listener's id if it is in the leader's term, but its timer runs on and would start an election.
    fn times_out(
        &self,
        Listener { server, resets_timer }: &Listener,
        leader: &Server,
    ) -> Option<NodeId> {
        let timeout = Action::ElectionTimeout { server: server.id };
        let campaigns = || {
            server
                .clone()
                .run(self.settings, self.protocol, &timeout)
                .is_ok_and(|it| !it.sent.is_empty())
        };
        (!resets_timer && server.current_term() == leader.current_term() && campaigns())
            .then_some(server.id)
    }

    /// Returns whether a majority in later terms has no leader, and the heartbeat has changed nothing but its timers.
    fn is_held_up(&self, listeners: &[Listener], leader: &Server) -> bool {
        let waits = |Listener { server, resets_timer }: &Listener| {
            *resets_timer
                && server.current_term() > leader.current_term()
                && !server.is_leader()
                && self.cluster.server(server.id) == Some(server)
        };
        let is_listener = |id| listeners.iter().any(|it| it.server.id == id);
        // Check quorum would end the loop: a leader that hears from nobody steps down.
        !self.settings.stability.check_quorum
            && listeners.len() + 1 == self.cluster.servers.len()
            && listeners.iter().all(waits)
            && self.cluster.nodes().all(|it| it.membership.has_majority(is_listener))
    }
}

/// Returns whether a leader neither hands over its leadership nor leaves the voters.
fn has_to_stay(leader: &Node) -> bool {
    leadership(leader).is_some_and(|it| it.transfer.is_none())
        && leader.membership.voters.contains(&leader.id())
}
