//! Finds harm that none of the cluster's properties describes, because the searches have neither clients that wait for a
//! reply nor links that work in one direction only.
//!
//! A breadth-first search visits the first states of a plain cluster, and tries short experiments in each: every request of
//! a client at every server, a heartbeat whose replies are lost, and everything after which a leader must stay in office. A
//! correct Raft shows no symptom in any.

use std::collections::{HashSet, VecDeque};

use itertools::Itertools as _;
use raft_core::{Message, Node, NodeId, ReadId};
use raft_explore::control::Control;
use raft_steps::{Fault, ProgressObligation};
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::protocol::Protocol;

use crate::check::trace;
use crate::cluster::Cluster;
use crate::cluster::budget;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::server::{Event, Observer, Server, leadership};
use crate::config::BoundedConfig;

/// A run from empty disks, with the harm at its end.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Symptom {
    /// The run.
    pub trace: ClusterTrace,
    /// The first step of a loop, counted from 0, if the last steps repeat for ever.
    pub loop_start: Option<usize>,
    /// The harm, in whole sentences.
    pub description: String,
}

/// The steps after a state, whether they are a loop, and the harm that they do.
type Shown = (Vec<Action>, bool, String);

/// Finds a shortest run to a state with a symptom, among the first `max_states` states after the script of a
/// configuration. Returns `None` if there is none, or if the search was stopped.
pub fn search(
    config: &BoundedConfig,
    protocol: &dyn Protocol,
    max_states: usize,
    control: &Control,
) -> Option<Symptom> {
    let BoundedConfig { settings, bounds, .. } = config;
    let start = config.script().start(protocol);
    let mut queue = VecDeque::from([(start.cluster, start.used, start.actions)]);
    let mut seen = HashSet::new();
    while let Some((cluster, used, run)) = queue.pop_front().filter(|_| control.stopped().is_none())
    {
        let experiment = Experiment { settings, protocol, cluster: &cluster };
        if let Some((steps, is_loop, description)) = experiment.run() {
            let (loop_start, about) = (is_loop.then_some(run.len()), description.as_str());
            return Some(Symptom {
                trace: trace(config, [run, steps].concat(), about),
                loop_start,
                description,
            });
        }
        // A message that is never delivered is as good as lost.
        let is_needed = |it: &Action| !matches!(it, Action::Drop(_) | Action::Duplicate(_));
        for action in budget::possible(&cluster, settings, protocol, bounds, used)
            .into_iter()
            .filter(is_needed)
        {
            let (mut next, used) = (cluster.clone(), bounds.count(used, &action));
            if seen.len() < max_states
                && next.act(settings, protocol, &action).is_ok()
                && seen.insert(fingerprint((&next, used)))
            {
                queue.push_back((next, used, [&run[..], &[action]].concat()));
            }
        }
    }
    None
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
    fn run(&self) -> Option<Shown> {
        let servers = || self.cluster.servers.iter();
        let of_leader = |it| {
            self.heartbeat(it).or_else(|| self.message_to(it)).or_else(|| self.quorum_check(it))
        };
        servers()
            .find_map(|it| self.request(it))
            .or_else(|| servers().filter(|it| it.is_leader()).find_map(of_leader))
    }

    /// Delivers each message that tells a leader of no later term, and looks at its role.
    fn message_to(&self, leader: &Server) -> Option<Shown> {
        leader.node().filter(|it| has_to_stay(it))?;
        let messages = self.cluster.network.keys().filter(|it| it.to == leader.id);
        let harmless = messages.filter(|it| {
            it.message.term() <= leader.current_term() || matches!(it.message, Message::PreVote(_))
        });
        harmless.cloned().map(Action::Deliver).find_map(|delivery| {
            let mut after = leader.clone();
            after.run(self.settings, self.protocol, &delivery).ok()?;
            let harm = format!("A needless step-down: {} gives up its leadership, although it has heard of no later term.", leader.id);
            (!after.is_leader()).then(|| (vec![delivery], false, harm))
        })
    }

    /// Lets each majority answer a leader's heartbeat, and looks at its role after the next check of its quorum.
    fn quorum_check(&self, leader: &Server) -> Option<Shown> {
        let node =
            leader.node().filter(|it| self.settings.stability.check_quorum && has_to_stay(it))?;
        let is_majority = |peers: &Vec<NodeId>| {
            node.membership.has_majority(|id| id == leader.id || peers.contains(&id))
        };
        node.peers().powerset().filter(is_majority).find_map(|peers| {
            let steps = self.steps_down_after_answers(leader.id, &peers)?;
            let harm = format!(
                "A needless step-down: {} gives up its leadership, although with {} a majority has just answered it.",
                leader.id,
                peers.iter().join(" and ")
            );
            Some((steps, false, harm))
        })
    }

    /// Returns the steps of a heartbeat that these peers answer and of a check of the quorum, if only the check ends the leadership.
    fn steps_down_after_answers(&self, server: NodeId, peers: &[NodeId]) -> Option<Vec<Action>> {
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
        act(Action::CheckQuorum { server })?;
        (!cluster.server(server)?.is_leader()).then_some(steps)
    }

    /// Sends a server each request of a client, and looks at the reply.
    fn request(&self, receiver: &Server) -> Option<Shown> {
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
            Some((vec![request], false, format!("The client of the last step {harm}: {wrong}.")))
        })
    }

    /// Delivers a leader's heartbeats, loses the replies, and looks at the election timers.
    fn heartbeat(&self, leader: &Server) -> Option<Shown> {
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
            return Some((steps, false, harm));
        }
        (after == *leader && self.is_held_up(&listeners, leader)).then(|| {
            let harm = format!(
                "No leader is ever elected. {0} can send but not receive, so it never learns of the later term. Its \
                 heartbeats keep {1} from timing out, although they are a majority and no longer follow {0}.",
                leader.id,
                listeners.iter().map(|it| it.server.id).join(" and ")
            );
            (steps, true, harm)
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
