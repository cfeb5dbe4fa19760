//! The checks at every step of a simulated cluster. The [`Monitor`] checks the properties of the paper's Figure 3.
//!
//! Each step of a server is checked when it happens, with the node as it is then. A property of several servers at
//! one moment is checked after the event in which an entry was committed.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use raft_core::{
    Config, Effect, Entry, Index, Input, LogPosition, Mark, Membership, Message, Node, NodeId,
    Payload, PersistentState, RequestVoteReply, Term,
};
use raft_node_core::decisions::node_stepper::Observe;
use raft_trace::{Action, Envelope, NodeDigest, NodeRecord};
use raft_view::monitor::{self, Monitor};
use raft_view::{LogView, Role, View};

/// A property that does not hold, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    /// The name of the property in the checker.
    pub property: &'static str,
    /// A description of the violation.
    pub what: String,
}

/// The observations of a cluster's run.
#[derive(Debug, Default)]
pub struct Checks {
    /// The first committed entry of each index.
    pub decided: Vec<Entry>,
    /// The members with whom a leader has committed last.
    pub committed_by: Arc<Membership>,
    monitor: Monitor,
    votes: BTreeMap<(NodeId, Term), NodeId>,
    /// Votes that wait for a write before they leave.
    waiting_votes: Vec<(NodeId, Mark, Term, NodeId)>,
    /// The outline of each server after its last step, and its newest durable write.
    seen: BTreeMap<NodeId, (View<'static>, Mark)>,
    /// The first broken property.
    pub broken: Option<Broken>,
    /// The number of steps so far.
    pub steps: u64,
    /// The number of elections so far.
    pub elections: u64,
    /// The index up to which committed entries were checked to be on a majority.
    pub durable_checked: Index,
    /// The leaders that have to be checked, because a leader of an earlier term has committed entries.
    pub elected: Vec<NodeId>,
    /// The actions of the run, if they are recorded.
    pub recorded: Option<Vec<Action>>,
    /// The logs that servers with a trace log would write, if they are kept.
    pub node_logs: Option<BTreeMap<NodeId, Vec<NodeRecord>>>,
    /// The number of requests that servers asked to send: for votes, with entries, with snapshots.
    pub calls: u64,
    hash: DefaultHasher,
}

impl Checks {
    /// Returns checks for which all that a server has applied is committed, as no-op entries.
    pub(super) fn resumed(node: &Node) -> Checks {
        let mut monitor = Monitor::resumed();
        monitor.assume(&View::of_node(node));
        let noop = |_| Entry { term: node.log.base().term, payload: Payload::Noop };
        let decided = (0..node.last_applied.0).map(noop).collect();
        Checks { decided, monitor, durable_checked: node.last_applied, ..Checks::default() }
    }

    /// Returns a hash of all inputs and effects of the servers and of all answers to clients, in
    /// order.
    pub fn hash(&self) -> u64 {
        self.hash.finish()
    }

    /// Records a broken property. Only the first one is kept.
    pub fn complain(&mut self, property: &'static str, what: String) {
        self.broken.get_or_insert(Broken { property, what });
    }

    /// Records an answer to a client.
    pub fn note_response(&mut self, id: NodeId, response: &impl Hash) {
        (id, response).hash(&mut self.hash);
    }

    /// Records the start of a server, and checks its log, and that its term is not higher than before.
    pub fn started(&mut self, node: &Node) {
        self.waiting_votes.retain(|(id, ..)| *id != node.id());
        let term = node.current_term;
        if let Some((seen, _)) = self.seen.get(&node.id())
            && seen.term < term
        {
            self.complain(
                "monotonic",
                format!("{} restarted in {term:?}, a higher term than it ever had", node.id()),
            );
        }
        let view = View::of_node(node);
        let checked = self.monitor.check_log(&view, Index::ZERO);
        self.note(checked);
        self.seen.insert(node.id(), (view.outline(), node.disk.durable));
    }

    /// Records the start in the node log of a server.
    pub fn log_start(&mut self, config: Config, state: PersistentState, applied: Index) {
        if let Some(logs) = &mut self.node_logs {
            let log = logs.entry(config.id).or_default();
            log.push(NodeRecord::Start { config, state, applied });
        }
    }

    fn log_step(&mut self, input: &Input, effects: &[Effect], node: &Node) {
        let Some(logs) = &mut self.node_logs else { return };
        let log = logs.entry(node.id()).or_default();
        let seq = match log.last() {
            Some(NodeRecord::Step { seq, .. }) => seq + 1,
            _ => 1,
        };
        let (input, effects) = (input.clone(), effects.to_vec());
        log.push(NodeRecord::Step { seq, input, effects, after: NodeDigest::of(node) });
    }

    fn watch(&mut self, input: &Input, effects: &[Effect], node: &Node) {
        self.steps += 1;
        self.log_step(input, effects, node);
        let id = node.id();
        (id, input, effects).hash(&mut self.hash);
        let blank =
            || (View::new(id, Role::Follower, Term::ZERO, LogView::default()), Mark::default());
        let (before, durable) = self.seen.remove(&id).unwrap_or_else(blank);
        let after = View::of_node(node);
        self.record_input(id, input, durable);
        for effect in effects {
            self.watch_effect(node, effect);
        }
        if let Input::Durable { mark } = input {
            self.release_votes(id, *mark);
        }
        if after.leads().is_some() && !after.still_leads(&before) {
            self.elections += 1;
            self.vote(id, after.term, id);
        }
        let checked = self.monitor.check_step(&before, &after, monitor::first_written(effects));
        self.note(checked);
        if after.commits_as_leader(&before) {
            let known = Index(self.decided.len() as u64);
            let new =
                (known.0 + 1..=after.commit.0).filter_map(|index| after.log.entry(Index(index)));
            self.decided.extend(new.cloned());
            self.committed_by = node.membership.clone();
            let later = self.seen.values().filter(|(other, _)| other.leads() > Some(after.term));
            self.elected.extend(later.map(|(other, _)| other.id));
        }
        self.seen.insert(id, (after.outline(), node.disk.durable));
    }

    fn note(&mut self, checked: Result<(), monitor::Broken>) {
        if let Err(broken) = checked {
            self.complain(broken.property.name(), broken.detail);
        }
    }

    fn watch_effect(&mut self, node: &Node, effect: &Effect) {
        let id = node.id();
        match effect {
            Effect::Send { to, message: Message::RequestVoteReply(reply), after } => {
                let RequestVoteReply { term, granted } = *reply;
                match after {
                    Some(mark) if granted && *mark > node.disk.durable => {
                        self.waiting_votes.push((id, *mark, term, *to));
                    }
                    _ if granted => self.vote(id, term, *to),
                    _ => {}
                }
            }
            Effect::Send {
                message:
                    Message::RequestVote(_) | Message::AppendEntries(_) | Message::InstallSnapshot(_),
                ..
            } => self.calls += 1,
            Effect::Halt(reason) => self.complain("nobody-halts", format!("{id}: {reason:?}")),
            Effect::Rejected(reason) => {
                self.complain(
                    "nothing-rejected",
                    format!("{id} rejected a Raft message as invalid: {reason:?}"),
                );
            }
            _ => {}
        }
    }

    fn release_votes(&mut self, id: NodeId, mark: Mark) {
        let waiting = std::mem::take(&mut self.waiting_votes);
        for (voter, waits, term, candidate) in waiting {
            if voter == id && waits <= mark {
                self.vote(id, term, candidate);
            } else {
                self.waiting_votes.push((voter, waits, term, candidate));
            }
        }
    }

    /// Records an input as an action of the model. The tasks of the state machine are recorded
    /// elsewhere, when they are done.
    fn record_input(&mut self, server: NodeId, input: &Input, durable: Mark) {
        let Some(recorded) = &mut self.recorded else { return };
        recorded.push(match input.clone() {
            Input::ElectionTimeout => Action::ElectionTimeout { server },
            Input::Heartbeat => Action::Heartbeat { server },
            Input::LeaderSilent => Action::LeaderSilent { server },
            Input::CheckQuorum => Action::CheckQuorum { server },
            Input::TransferLeadership { to } => Action::TransferLeadership { server, to },
            Input::EndTransfer => Action::EndTransfer { server },
            Input::Variant(input) => Action::Variant { server, input },
            Input::ChangeMembers { voters, learners, .. } => {
                Action::ChangeMembers { server, voters, learners }
            }
            Input::Propose { commands } => {
                let each = commands.into_iter();
                return recorded.extend(each.map(|command| Action::Propose { server, command }));
            }
            Input::Read { id } => Action::Read { server, id },
            Input::Receive { from, message } => {
                Action::Deliver(Envelope { from, to: server, message })
            }
            Input::Durable { mark } => {
                let writes = usize::try_from(mark.0.saturating_sub(durable.0)).unwrap_or(0);
                Action::Sync { server, writes }
            }
            Input::SnapshotTaken { .. } => Action::FinishSnapshot { server },
            Input::Applied { .. } => return,
        });
    }

    fn vote(&mut self, id: NodeId, term: Term, candidate: NodeId) {
        if let Some(other) = self.votes.insert((id, term), candidate)
            && other != candidate
        {
            let what = format!("{id} votes for {other} and for {candidate} in {term:?}");
            self.complain("vote-once", what);
        }
    }

    /// Checks that a leader has all entries that were committed in earlier terms.
    pub fn check_leader(&mut self, node: &Node) {
        self.note(self.monitor.check_leader(&View::of_node(node)));
    }

    /// Checks that newly committed entries are on a majority. `has` says whether a disk has an entry.
    pub(super) fn check_disks(&mut self, has: impl Fn(NodeId, LogPosition) -> bool) {
        if self.durable_checked < self.monitor.committed() {
            self.durable_checked = self.monitor.committed();
            self.note(self.monitor.check_disks(&self.committed_by, has));
        }
    }
}

impl Observe for Checks {
    fn step(&mut self, input: &Input, effects: &[Effect], node: &Node) {
        self.watch(input, effects, node);
    }
}
