//! Compares the inputs that copies of both servers accept. Production must refuse each input that
//! the model refuses, for the same reason and without any effect. An action must be possible for
//! both servers or for neither.

use std::sync::{Arc, Mutex, PoisonError};

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Bytes, Effect, Entry, Index, Input,
    InstallSnapshot, LogPosition, Message, Node, NodeId, Paper, Payload, ReadId, ReadRound,
    RequestVote, RequestVoteReply, Role, Snapshot, Term, step,
};
use raft_node_core::decisions::replica::effect::{IdleWorkers, ReplicaEffect};
use raft_node_core::decisions::replica::{Observer, Replica};
use raft_node_core::messages::peer_message::PeerMessage;
use raft_trace::Action;

use super::divergence::{Divergence, same};
use super::{Lockstep, Watcher, one_by_one, rejections, timer};
use raft_simulated_store::server::Running;

/// Disk and state machine count as busy, because the effects of a copy are not performed.
const BUSY: IdleWorkers = IdleWorkers { disk: false, machine: false };

impl Lockstep<'_> {
    /// Compares the inputs that copies of both servers accept. Returns the number of inputs.
    ///
    /// # Errors
    ///
    /// The first input about which the servers do not agree.
    pub fn accepts(&self) -> Result<u64, Divergence> {
        let (Some(process), Some(running)) = (&self.model.process, &self.running) else {
            // Both servers are down, as the comparison has checked. They accept no input.
            return Ok(0);
        };
        let probes = messages(&process.node);
        for (what, from, message) in &probes {
            self.would_refuse(what, &process.node, running, *from, message)?;
        }
        self.would_begin(&process.node, running)?;
        let mut asked = probes.len() as u64 + 3;
        let possible = |action: &Action| {
            let settings = one_by_one(self.settings);
            self.model.clone().run(&settings, &Paper, action).is_ok()
        };
        let server = self.setup.id;
        let stepper = running.replica.stepper();
        let would_apply = !running.tasks.is_empty() || stepper.has_task();
        let would_take = self.copy(running).takes_a_snapshot();
        for (action, would) in [
            (Action::Apply { server }, would_apply),
            (Action::StartSnapshot { server }, would_take),
            (Action::FinishSnapshot { server }, running.storing.is_some()),
            (Action::Sync { server, writes: 1 }, !running.writes.is_empty()),
        ] {
            let what = format!("whether this is possible: {action:?}");
            same(&what, &possible(&action), &would)?;
            asked += 1;
        }
        Ok(asked)
    }

    fn copy(&self, running: &Running) -> Copy {
        let watcher: Arc<Mutex<Watcher>> = Arc::default();
        let replica = running.replica.fork(Some(watcher.clone() as Observer));
        Copy { replica, watcher, now: self.now }
    }

    /// Returns the effects of an input on a copy of the model's node.
    fn effects(&self, node: &Node, input: Input) -> Vec<Effect> {
        let mut effects = Vec::new();
        step(&Paper, &mut self.refinement.node(node), input, &mut effects);
        effects
    }

    fn would_refuse(
        &self,
        what: &str,
        node: &Node,
        running: &Running,
        from: NodeId,
        message: &Message,
    ) -> Result<(), Divergence> {
        let mut copy = self.copy(running);
        let message = self.refinement.message(message);
        let input = Input::Receive { from, message: message.clone() };
        let model: Vec<_> = rejections(&self.effects(node, input)).collect();
        copy.replica.receive(copy.now, from, PeerMessage::Message(message));
        let seen = copy.watcher.lock().unwrap_or_else(PoisonError::into_inner);
        same(&format!("whether {what} is rejected"), &model, &seen.rejections)?;
        if !model.is_empty() {
            let what = format!("the node state after rejecting {what}");
            same(&what, running.replica.stepper().node(), copy.replica.stepper().node())?;
        }
        Ok(())
    }

    /// Compares whether a command and a read are accepted, and the input that the timer gives.
    fn would_begin(&self, node: &Node, running: &Running) -> Result<(), Divergence> {
        same(
            "the input that the timer triggers",
            &timer_input(node),
            &self.copy(running).timer_input(),
        )?;
        if running.replica.is_transferring_leadership() {
            // Commands and reads wait until the outcome of the transfer is known.
            return Ok(());
        }
        let command = self.refinement.command(&Bytes::from("would"));
        let proposed = self.effects(node, Input::Propose { commands: vec![command.clone()] });
        let accepted = proposed.iter().any(|effect| matches!(effect, Effect::Proposed { .. }));
        let copy = self.copy(running);
        same("whether a command is accepted", &accepted, &copy.accepts_command(command))?;

        // The id must not be in use.
        let read = self.effects(node, Input::Read { id: ReadId(u64::MAX) });
        let accepted = !read.iter().any(|effect| matches!(effect, Effect::ReadRefused { .. }));
        same("whether a read is accepted", &accepted, &self.copy(running).accepts_read())
    }
}

/// Returns the input that the model's node gets when the time of its next heartbeat or election has come.
fn timer_input(node: &Node) -> Option<Input> {
    let Role::Leader(leadership) = &node.role else { return Some(Input::ElectionTimeout) };
    // With these timeouts, a leadership transfer expires before the next heartbeat, and a leader that was removed from
    // the cluster steps down at that point.
    let mut later = node.clone();
    if leadership.transfer.is_some() {
        step(&Paper, &mut later, Input::EndTransfer, &mut Vec::new());
    }
    later.is_leader().then_some(Input::Heartbeat)
}

/// A copy of a replica, with the observer of its steps.
struct Copy {
    replica: Replica,
    watcher: Arc<Mutex<Watcher>>,
    now: std::time::Duration,
}

impl Copy {
    fn takes_a_snapshot(mut self) -> bool {
        self.replica.take_snapshot();
        let effects = self.replica.effects(self.now, BUSY);
        effects.iter().any(|effect| matches!(effect, ReplicaEffect::TakeView))
    }

    fn accepts_command(mut self, command: Bytes) -> bool {
        let Ok(id) = self.replica.propose(self.now, command) else { return false };
        self.replica.advance(self.now, false);
        let effects = self.replica.effects(self.now, BUSY);
        let refused = |effect: &ReplicaEffect| matches!(effect, ReplicaEffect::AnswerProposal(of, Err(_)) if *of == id);
        !effects.iter().any(refused)
    }

    fn accepts_read(mut self) -> bool {
        let id = self.replica.read(self.now);
        self.replica.advance(self.now, false);
        let effects = self.replica.effects(self.now, BUSY);
        let refused = |effect: &ReplicaEffect| matches!(effect, ReplicaEffect::AnswerRead(of, Err(_)) if *of == id);
        !effects.iter().any(refused)
    }

    fn timer_input(mut self) -> Option<Input> {
        timer::run_out(&mut self.replica, &self.watcher);
        let mut seen = self.watcher.lock().unwrap_or_else(PoisonError::into_inner);
        seen.timer.take()
    }
}

/// Returns probe messages on either side of the boundaries of input validation, each with a description for reports and
/// its sender.
fn messages(node: &Node) -> Vec<(&'static str, NodeId, Message)> {
    let own = node.id();
    let Some(peer) = node.config.voters.iter().copied().find(|id| *id != own) else {
        return Vec::new();
    };
    let stranger = NodeId(node.config.voters.iter().map(|id| id.0).max().unwrap_or(0) + 1);
    let leader = node.known_leader().filter(|leader| *leader != own).unwrap_or(peer);
    let usurper = node.config.voters.iter().copied().find(|id| *id != own && *id != leader);
    let (term, last) = (node.current_term.max(Term(1)), node.log.last());
    let read_round = ReadRound::default();
    let ask = |term, last_log| {
        Message::RequestVote(RequestVote { term, last_log, leadership_transfer: false })
    };
    let append = |term, prev_log, entries| {
        let leader_commit = Index::ZERO;
        Message::AppendEntries(AppendEntries { term, prev_log, entries, leader_commit, read_round })
    };
    let answer = |match_index| {
        let outcome = AppendOutcome::Matched { match_index };
        Message::AppendEntriesReply(AppendEntriesReply { term, outcome, read_round })
    };
    let no_op = |term| Entry { term, payload: Payload::Noop };
    let begin = LogPosition::default();
    let descending = vec![no_op(term.next()), no_op(term)];
    let no_snapshot = InstallSnapshot { term, snapshot: Snapshot::none(), read_round };
    let granted = RequestVoteReply { term: term.next(), granted: true };
    let mut probes = vec![
        ("a vote request from a non-member", stranger, ask(term.next(), last)),
        ("a heartbeat from the server itself", own, append(term, begin, Vec::new())),
        ("a candidate with an entry of its own term", peer, {
            ask(term.next(), LogPosition { term: term.next(), index: last.index.next() })
        }),
        ("a heartbeat of term 0", peer, append(Term::ZERO, begin, Vec::new())),
        (
            "an AppendEntries with decreasing entry terms",
            leader,
            append(term.next(), begin, descending),
        ),
        ("a heartbeat from the leader", leader, append(term, begin, Vec::new())),
        ("an entry that conflicts with a committed entry", leader, {
            let first = node.log.base();
            append(term.next(), first, vec![no_op(term.next())])
        }),
        ("an acknowledgement of an entry that was never sent", peer, answer(last.index.next())),
        ("an acknowledgement of the whole log", peer, answer(last.index)),
        ("a vote for a future term", peer, Message::RequestVoteReply(granted)),
        ("an empty snapshot", leader, Message::InstallSnapshot(no_snapshot)),
    ];
    if let (Role::Follower { leader: Some(_), .. }, Some(usurper)) = (&node.role, usurper) {
        let heartbeat = append(node.current_term, begin, Vec::new());
        probes.push(("a heartbeat from a second leader", usurper, heartbeat));
    }
    probes
}
