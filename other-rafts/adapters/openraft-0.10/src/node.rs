//! A node with its host: what each input does, and what the view shows.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use openraft::rt::WatchReceiver as _;
use openraft::{AsyncRuntime as _, ChangeMembers, Config, EmptyNode, EntryPayload};
use openraft::{RaftMetrics, ReadPolicy, ServerState};

use crate::log_store::LogStore;
use crate::network::{Answer, Network, Request};
use crate::options::Options;
use crate::raftdriver::{Follower, Host, Input, Role, Sent, Server, Snapshot, View};
use crate::runtime::{self, Instant, Runtime};
use crate::state_machine::Raft;
use crate::state_machine::StateMachine;
use crate::types::{Types, Vote, index, shown_entry, shown_members, uniform};

/// The least time between two inputs.
const MOMENT: Duration = Duration::from_micros(1);

pub(crate) struct Node {
    raft: Raft,
    runtime: Runtime,
    host: Host,
    options: Options,
    store: LogStore,
    machine: StateMachine,
    network: Network,
    /// The last vote that it has granted, or has found at its start.
    cast: Rc<Cell<Option<Vote>>>,
    /// When the last append or snapshot arrived, or a follower restarted. Each renews the lease, which openraft does
    /// not show.
    heard_leader: Option<Instant>,
    /// The last term in which the node was asked to hand over.
    handed_over_in: Option<u64>,
    is_stopped: bool,
}

impl Node {
    pub(crate) fn start(host: Host, options: Options, config: &Arc<Config>) -> Node {
        let mut runtime = Runtime::new(1);
        let network = Network::open(host.clone());
        let store = LogStore::open(host.clone(), options);
        let machine = StateMachine::open(host.clone(), options);
        let raft =
            Raft::new(host.id, Arc::clone(config), network.clone(), store.clone(), machine.clone());
        let raft = runtime.block_on(raft).unwrap_or_else(|error| panic!("no start: {error}"));
        let vote: Option<Vote> = host.load("vote");
        let follows = vote.is_some_and(|it| it.committed && it.leader_id.voted_for != host.id);
        let mut node = Node {
            raft,
            runtime,
            cast: Rc::new(Cell::new(vote)),
            host,
            options,
            store,
            machine,
            network,
            heard_leader: follows.then(runtime::now),
            handed_over_in: None,
            is_stopped: false,
        };
        node.pass(MOMENT);
        node
    }

    /// Lets the node run for some time. A fatal error counts as a panic.
    fn pass(&mut self, time: Duration) {
        self.runtime.pass(time);
        if let Err(error) = &self.raft.metrics().borrow_watched().running_state {
            panic!("the node has stopped: {error}");
        }
    }

    fn metrics(&self) -> RaftMetrics<Types> {
        self.raft.metrics().borrow_watched().clone()
    }

    fn lease(&self) -> Duration {
        Duration::from_millis(self.raft.config().election_timeout_max)
    }

    /// Lets a task call the node. Its result does not matter: a refusal has no effect, and `pass` notices a stop.
    fn ask<T>(&self, call: impl AsyncFnOnce(&Raft) -> T + 'static) {
        let raft = self.raft.clone();
        runtime::spawn(async move { drop(call(&raft).await) });
    }

    fn receive(&mut self, from: u64, message: String) {
        let request = Request::parse(&message);
        if matches!(request, Request::Append(_) | Request::Snapshot(..)) {
            self.heard_leader = Some(runtime::now());
        }
        let (host, cast) = (self.host.clone(), Rc::clone(&self.cast));
        self.ask(async move |raft| {
            if let Some(Answer { reply, text, granted }) = request.serve(raft).await {
                cast.set(granted.or(cast.get()));
                let answers = Some(message);
                host.send(Sent { to: from, message: reply, text, answers, term: None });
            }
        });
    }

    fn heartbeat(&mut self) {
        self.pass(Duration::from_millis(self.raft.config().heartbeat_interval));
        self.ask(async |raft| raft.trigger().heartbeat().await);
        // A joint configuration stays if the call that began it was cut off. The application has to finish it.
        if self.metrics().membership_config.get_joint_config().len() > 1 {
            let nothing = ChangeMembers::AddVoterIds(BTreeSet::new());
            self.ask(async |raft| raft.change_membership(nothing, false).await);
        }
    }

    /// Returns whether the node still leads the term in which it began a transfer. Such a leader sends no heartbeats.
    fn is_transferring(&self) -> bool {
        let metrics = self.metrics();
        metrics.state == ServerState::Leader && self.handed_over_in == Some(metrics.current_term)
    }

    /// Lets a transfer time out. The leader then campaigns, but only on its election timer: it ignores the trigger.
    ///
    /// The node must not remain a silent leader. Real followers would depose it, but the checker's fair schedule fires
    /// no election timeout while there is a leader.
    fn end_transfer(&mut self) {
        if !self.is_transferring() {
            return;
        }
        // The timer waits for the lease, a random timeout, and two more if a voter had a longer log.
        self.pass(4 * self.lease());
        // Voters would reject a pre-vote: no time has passed on their clocks, so their leases still hold.
        self.raft.runtime_config().pre_vote(false);
        self.raft.runtime_config().elect(true);
        self.pass(MOMENT);
        self.raft.runtime_config().elect(false);
        self.raft.runtime_config().pre_vote(self.options.pre_vote);
        // A leader that has demoted itself to a learner cannot campaign.
        self.is_stopped = self.is_transferring();
    }

    fn read(&self, id: u64) {
        let (host, machine) = (self.host.clone(), self.machine.clone());
        self.ask(async move |raft| match raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
            Ok(_) => host.answer_read(id, index(machine.state.borrow().meta.last_log_id)),
            Err(_) => host.refuse_read(id),
        });
    }

    fn change_members(&self, voters: BTreeSet<u64>, learners: &[u64]) {
        let present = self.metrics().membership_config.membership().clone();
        let wanted = uniform(voters.clone(), learners);
        let is_single = matches!(&present.get_joint_config()[..],
            [old] if old.symmetric_difference(&voters).count() <= 1);
        if is_single && self.options.single_changes {
            return self
                .ask(async |raft| raft.append_membership(wanted, EntryPayload::Blank, []).await);
        }
        let nodes = wanted.nodes().map(|(id, _)| (*id, EmptyNode::default())).collect();
        let unwanted =
            present.non_write_voter_ids().filter(|id| wanted.get_node(id).is_none()).collect();
        let change = ChangeMembers::Batch(vec![
            ChangeMembers::AddNodes(nodes),
            ChangeMembers::RemoveNodes(unwanted),
            ChangeMembers::ReplaceAllVoters(voters),
        ]);
        // Openraft keeps either all former voters as learners, or none.
        let retain = present.voter_ids().any(|id| learners.contains(&id));
        self.ask(async move |raft| raft.change_membership(change, retain).await);
    }

    /// Returns the vote in the paper's sense. Openraft's own also names a leader, or a candidate that the node has only
    /// heard of in a refusal. It still compares the logs before it grants the request of that candidate.
    fn voted_for(&self, vote: Vote) -> Option<u64> {
        let own = Some(vote).filter(|it| it.leader_id.voted_for == self.host.id);
        let cast = own.or(self.cast.get())?.leader_id;
        (cast.term == vote.leader_id.term && cast.term > 0).then_some(cast.voted_for)
    }

    /// Returns the end of what the node no longer needs of its log. A purge may follow its snapshot much later.
    fn snapshot(&self) -> Snapshot {
        let (snapshot, purged) = (self.machine.snapshot.borrow(), self.store.log.borrow().purged);
        let meta = snapshot.as_ref().map(|it| &it.meta).filter(|it| it.last_log_id >= purged);
        let last = meta.map_or(purged, |meta| meta.last_log_id);
        Snapshot {
            index: index(last),
            term: last.map_or(0, |id| id.leader_id.term),
            members: meta.map(|meta| shown_members(meta.last_membership.membership())),
        }
    }
}

impl Server for Node {
    fn step(&mut self, input: Input) {
        if self.is_stopped {
            return;
        }
        match input {
            Input::Receive { from, message, answers: None } => self.receive(from, message),
            Input::Receive { message, answers: Some(request), .. } => {
                self.network.close(&request, Some(message));
            }
            Input::Fail { message, .. } => self.network.close(&message, None),
            Input::ElectionTimeout => {
                // The election timer starts at the end of the lease, and takes at most as long.
                self.pass(2 * self.lease());
                let pre_vote = self.options.pre_vote;
                self.ask(async move |raft| raft.trigger().elect(pre_vote).await);
            }
            Input::Heartbeat => self.heartbeat(),
            Input::Propose { command } => {
                self.ask(async |raft| raft.client_write(command).await);
            }
            Input::Snapshot => self.ask(async |raft| raft.trigger().snapshot().await),
            Input::Read { id } => self.read(id),
            Input::Transfer { to } => {
                self.handed_over_in = Some(self.metrics().current_term);
                self.ask(async move |raft| raft.trigger().transfer_leader(to).await);
            }
            Input::EndTransfer => self.end_transfer(),
            Input::ChangeMembers { voters, learners } => {
                self.change_members(voters.into_iter().collect(), &learners);
            }
            Input::CheckQuorum | Input::LeaderSilent => self.pass(self.lease()),
            Input::Restart { .. } => unreachable!("`serve` starts a new node"),
        }
        self.pass(MOMENT);
    }

    fn view(&self) -> View {
        let (metrics, state) = (self.metrics(), self.machine.state.borrow());
        let (snapshot, log) = (self.snapshot(), self.store.log.borrow());
        let entries = log.entries.iter().filter(|entry| entry.log_id.index > snapshot.index);
        // Openraft shows no next index.
        let follower = |id| Follower { matched: index(id), next: index(id) + 1 };
        let followers = metrics.replication.into_iter().flatten();
        let view = View {
            term: metrics.current_term,
            voted_for: self.voted_for(metrics.vote),
            role: match metrics.state {
                _ if self.is_stopped => Role::Stopped,
                ServerState::Leader => Role::Leader,
                ServerState::Candidate => Role::Candidate,
                ServerState::Follower => Role::Follower,
                ServerState::Learner => Role::Learner,
                ServerState::Shutdown => Role::Stopped,
            },
            leader: metrics.current_leader,
            log: entries.map(shown_entry).collect(),
            snapshot,
            commit: index(metrics.local_committed),
            applied: index(state.meta.last_log_id),
            commands: state.commands.clone(),
            followers: followers.map(|(id, matched)| (id, follower(matched))).collect(),
            calls: self.network.calls(),
            ..View::default()
        };
        let has_lease = self.heard_leader.is_some_and(|at| runtime::now() <= at + self.lease());
        view.with("lease", &has_lease)
    }
}
