//! The decisions of a running server, without its threads, sockets and clocks.
//!
//! A [`Replica`] steps raft-core, and coordinates the parts in this directory. Each part owns its state, and reads the
//! others only through its arguments. This file has the turn of the event loop; `client_requests`, `worker_results` and
//! `health` have the replica's other entry points.

mod admission;
mod applying;
mod backlog;
mod backpressure;
mod client_requests;
mod compaction;
pub mod consensus;
mod context;
mod disk_space;
mod disk_speed;
pub mod effect;
mod elections;
mod followers;
mod former_leaders;
mod granted_pre_vote;
pub(crate) mod health;
mod job_times;
mod leader_speed;
mod leadership_transfer;
mod log_size;
mod lost_entries;
mod member_changes;
mod peer_health;
mod requests;
pub(crate) mod restrictions;
pub mod scrub;
pub mod timers;
mod worker_results;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core::{HaltReason, Input, LogPosition, Membership, Message, Node, NodeId, ReadId, Term};
use tracing::{error, info, warn};

use super::lifecycle::{Fence, Participation};
use super::node_stepper::{NodeStepper, Observe};
use crate::messages::peer_message::PeerMessage;
use crate::messages::server_health::Fitness;
use crate::messages::wire::{self, BATCH_BYTES};
use crate::metrics::{NodeMetrics, RoleSummary, rejected_message};
pub use crate::types::Bounds;
use admission::CommandQueue;
pub use applying::APPLY_DELAY;
use applying::{Applying, View};
use backlog::Backlog;
use compaction::{Compaction, Due, Retention};
use context::Context;
use disk_space::DiskSpace;
use effect::{IdleWorkers, ReplicaEffect};
use elections::Elections;
pub use elections::MAX_SKIPPED_ELECTIONS;
use followers::Followers;
use former_leaders::FormerLeaders;
use granted_pre_vote::GrantedPreVote;
use job_times::{JobTimes, write_job};
use leader_speed::LeaderSpeed;
use leadership_transfer::Transfers;
use log_size::bytes_between;
use lost_entries::Evidence;
use member_changes::MemberChanges;
use requests::Requests;
use restrictions::{Restrictions, Verdict};
use scrub::Scrub;
use timers::{Timer, Timing};

/// The bytes of commands from which on a probe leaves without its entries. `raftgate validate` expects smaller
/// messages to arrive whole.
const MAX_PROBE_BYTES: usize = 64 << 10;

/// The interval at which sizes are measured and metrics are published.
pub const HOUSEKEEPING: Duration = Duration::from_millis(100);

/// An observer that is called for every step.
pub type Observer = Arc<Mutex<dyn Observe + Send>>;

/// A server, without its threads: a [`NodeStepper`] with timers, clients, and the rules for when to write, apply, take
/// a snapshot and compact.
///
/// Its caller reports events and the current time, and receives [`ReplicaEffect`]s. The caller executes the effects
/// immediately or in the background, and reports the results. In production, the caller is one task with a few threads
/// (`RunningNode` of raft-node). A test can run the same replica on a simulated disk, network and clock.
#[derive(Clone)]
pub struct Replica {
    cx: Context,
    restrictions: Restrictions,
    elections: Elections,
    requests: Requests,
    commands: CommandQueue,
    member_changes: MemberChanges,
    transfers: Transfers,
    leader_speed: LeaderSpeed,
    former_leaders: FormerLeaders,
    granted_pre_vote: GrantedPreVote,
    followers: Followers,
    disk: JobTimes,
    space: DiskSpace,
    applying: Applying,
    backlog: Backlog,
    compaction: Compaction,
    scrub: Scrub,
    /// The server whose snapshot was installed, until the monitor has taken note.
    snapshot_sender: Option<NodeId>,
    observer: Option<Observer>,
    /// The metrics of this server.
    pub metrics: NodeMetrics,
}

impl Replica {
    /// Creates a replica around a node that was started from its disk. The caller chooses the
    /// origin of time, but time must never go back. `seed` is a fresh random number, for the
    /// election timeouts.
    pub fn new(
        node: Node,
        timing: Timing,
        bounds: Bounds,
        now: Duration,
        seed: u64,
        observer: Option<Observer>,
    ) -> Replica {
        let cx = Context::new(node, timing, bounds, now);
        Replica {
            restrictions: Restrictions::NONE,
            elections: Elections::new(now, &cx, seed),
            requests: Requests::default(),
            commands: CommandQueue::default(),
            member_changes: MemberChanges::default(),
            transfers: Transfers::default(),
            leader_speed: LeaderSpeed::default(),
            former_leaders: FormerLeaders::default(),
            granted_pre_vote: GrantedPreVote::default(),
            followers: Followers::default(),
            disk: JobTimes::default(),
            space: DiskSpace::default(),
            applying: Applying::default(),
            backlog: Backlog::default(),
            compaction: Compaction::new(&cx),
            scrub: Scrub::default(),
            snapshot_sender: None,
            observer,
            metrics: NodeMetrics::new(cx.node()),
            cx,
        }
    }

    /// Returns a copy of the replica in its current state, with another observer.
    pub fn fork(&self, observer: Option<Observer>) -> Replica {
        Replica { observer, ..self.clone() }
    }

    /// Panics if a part has broken one of its invariants. The simulation calls this after every step.
    #[doc(hidden)]
    pub fn assert_invariants(&self) {
        self.restrictions.assert_invariants();
        self.elections.assert_invariants(&self.cx);
        self.requests.assert_invariants(&self.cx);
        self.commands.assert_invariants(&self.cx);
        self.member_changes.assert_invariants(&self.requests);
        self.transfers.assert_invariants(&self.cx);
        self.leader_speed.assert_invariants();
        self.former_leaders.assert_invariants();
        self.followers.assert_invariants();
        self.space.assert_invariants(&self.cx);
        self.applying.assert_invariants(&self.cx);
        self.backlog.assert_invariants(&self.cx);
        self.compaction.assert_invariants(&self.cx);
        self.scrub.assert_invariants();
    }

    /// Returns the node and its queues, for inspection.
    pub fn stepper(&self) -> &NodeStepper {
        &self.cx.stepper
    }

    /// Returns whether this server leads.
    pub fn leads(&self) -> bool {
        self.cx.leads()
    }

    /// Returns the term that this server leads. A snapshot that it has offered in another one would be refused, so its
    /// transfer should end.
    pub fn led_term(&self) -> Option<Term> {
        self.leads().then_some(self.cx.node().current_term)
    }

    /// Returns whether the state machine still has to restore the snapshot at the base of the log. Until then
    /// this server could lead, and answer no client.
    pub fn restores(&self) -> bool {
        self.cx.restores()
    }

    /// Returns the reason why the node has halted, if it has.
    pub fn halted(&self) -> Option<HaltReason> {
        self.cx.stepper.halted()
    }

    /// Returns the time at which [`advance`](Replica::advance) must be called even if no event
    /// happens.
    pub fn deadline(&self, idle: IdleWorkers) -> Duration {
        let apply = (self.cx.stepper.has_task() && idle.machine).then(|| self.applying.deadline());
        let commands = self.transfers.deadline().or_else(|| self.commands.held_until(&self.cx));
        let timer = self.elections.timers().next(self.cx.node());
        let others = [apply, commands, self.requests.deadline()].into_iter().flatten();
        others.fold(timer.min(self.cx.log.measured_at() + HOUSEKEEPING), Duration::min)
    }

    /// Returns the time at which the heartbeat timer of a leader, or the election timer of another
    /// server, expires.
    pub fn timer(&self) -> Duration {
        self.elections.timers().heartbeat_or_election(self.cx.node())
    }

    /// Returns whether a timer has expired that measures for how long other servers have sent nothing.
    /// Messages that have arrived and are not read yet should be handled before the next call of
    /// [`advance`](Replica::advance).
    pub fn silence_is_over(&self, now: Duration) -> bool {
        self.elections.timers().silence_is_over(now, self.cx.node())
    }

    /// Extends the timeouts of a follower by the time for which the server read no messages.
    pub fn stood_still(&mut self, time: Duration) {
        self.elections.stood_still(time);
    }

    /// Lets a timer expire before its time, as a model of a server without a clock does.
    pub fn expire(&mut self, now: Duration, timer: Timer) {
        self.elections.restart(timer, now, &self.cx);
        self.input(now, timer.input());
    }

    /// Passes on an input that a variant of Raft adds. The node has no source of such inputs.
    pub fn variant_input(&mut self, now: Duration, input: raft_core::VariantInput) {
        self.input(now, Input::Variant(input));
    }

    /// Names the backup with which the log began. Messages about earlier entries come from the former cluster.
    #[doc(hidden)]
    pub fn set_backup(&mut self, backup: Option<crate::types::SnapshotName>) {
        self.restrictions.backup = backup;
    }

    /// Enforces the decisions of the lifecycle.
    #[doc(hidden)]
    pub fn set_participation(&mut self, participation: Participation, fence: Option<Fence>) {
        self.restrictions.set_participation(participation, fence);
    }

    /// Runs a step of the node, and lets the parts follow it. The election timer is reset immediately, so that the next
    /// input in the same batch finds it reset.
    fn step(
        &mut self,
        now: Duration,
        step: impl FnOnce(&mut NodeStepper, Option<&mut dyn Observe>),
    ) {
        let base = self.cx.base();
        match self.observer.as_ref().map(|it| it.lock().unwrap_or_else(PoisonError::into_inner)) {
            None => step(&mut self.cx.stepper, None),
            Some(mut observer) => step(&mut self.cx.stepper, Some(&mut *observer)),
        }
        if self.cx.stepper.take_timer_reset() {
            self.elections.reset(now, &self.cx);
        }
        if let Some(leader) = self.cx.node().known_leader() {
            self.former_leaders.note_leader(now, self.cx.node().current_term, leader);
        }
        self.transfers.conclude(now, &self.cx);
        self.member_changes.conclude(&self.cx, self.is_transferring_leadership());
        if self.leads() {
            self.commands.note_committed(now, self.cx.node().commit_index);
        } else {
            self.commands.forget_batches();
        }
        self.backlog.update(self.cx.node());
        if self.cx.base() > base {
            self.cx.log.note_new_base(self.cx.stepper.node());
            self.compaction.note_new_base(&self.cx);
        }
    }

    fn input(&mut self, now: Duration, input: Input) {
        let (before, checks_quorum) =
            (RoleSummary::of(self.cx.node()), input == Input::CheckQuorum);
        self.step(now, |stepper, observer| stepper.input(input, observer));
        self.metrics.observe_step(before, self.cx.node(), checks_quorum);
        if self.leads() && !before.leads {
            self.elections.begin_leadership(now, &self.cx);
        }
    }

    /// Handles a message from another server.
    pub fn receive(&mut self, now: Duration, from: NodeId, message: PeerMessage) {
        if !self.restrictions.admits(from, &message, &self.cx.node().log) {
            return;
        }
        self.followers.note_message(now, from);
        match message {
            PeerMessage::LeaderAlive(term) if self.cx.stepper.heeds_leader(from, term) => {
                self.elections.reset(now, &self.cx);
            }
            PeerMessage::LeaderAlive(_) => {}
            // These messages are dropped, as the network may drop them. The leader tries again with its next heartbeat.
            PeerMessage::Message(Message::AppendEntries(it))
                if !self.granted_pre_vote.admits_leader(now, it.term) => {}
            PeerMessage::Message(message) if has_entries(&message) && self.refuses_entries() => {
                self.metrics.overloaded();
            }
            PeerMessage::Message(message) => self.receive_message(now, from, message),
        }
    }

    fn receive_message(&mut self, now: Duration, from: NodeId, message: Message) {
        self.metrics.received();
        match &message {
            Message::AppendEntriesReply(reply) => {
                let evidence = self.followers.note_answer(now, &self.cx, from, reply);
                self.follow_evidence(now, from, evidence);
            }
            Message::AppendEntries(it) if self.cx.stepper.heeds_leader(from, it.term) => {
                self.backlog.hear_leader(LogPosition { term: it.term, index: it.leader_commit });
            }
            _ => {}
        }
        let (base, had) = (self.cx.base(), self.cx.node().log.last_index());
        self.input(now, Input::Receive { from, message });
        let accepted = bytes_between(&self.cx.node().log, had, self.cx.node().log.last_index());
        self.cx.log.note_appended(accepted);
        if let Some(candidate) = self.cx.stepper.take_granted_pre_vote() {
            self.granted_pre_vote.note(now, &self.cx, candidate);
        }
        if self.cx.base() > base {
            self.snapshot_sender = Some(from);
        }
        for (from, rejection) in self.cx.stepper.take_rejections() {
            warn!(
                %from, ?rejection,
                "rejected an invalid Raft message from a peer; it had no effect. If this repeats, \
                 check that peer for a duplicate id or reverted data"
            );
            rejected_message(rejection).increment(1);
        }
    }

    /// Sends a follower that has lost entries those entries again.
    ///
    /// The leader stays in office for that. In an election, that follower could vote for a server that lacks
    /// committed entries. As soon as it has an entry of this term again, it votes for no candidate of this term or
    /// an earlier one, so the votes that it has forgotten in them do no further harm.
    fn follow_evidence(&mut self, now: Duration, follower: NodeId, evidence: Option<Evidence>) {
        match evidence {
            None => {}
            Some(Evidence::NeedsRound) => {
                let id = ReadId(self.requests.next_id());
                self.input(now, Input::Read { id });
            }
            Some(Evidence::Proof) => {
                error!(%follower, "a follower has lost acknowledged entries; resending them. Check its disk");
                self.cx.stepper.forget_progress(follower);
            }
        }
    }

    /// Does all work that is due: begins the commands and reads of clients, handles expired timers,
    /// and does the housekeeping. `sending` tells whether a snapshot is being sent to another
    /// server.
    pub fn advance(&mut self, now: Duration, sending: bool) {
        self.transfers.conclude(now, &self.cx);
        if self.commands.held_until(&self.cx).is_none_or(|time| time <= now) {
            self.begin_commands(now);
        }
        self.begin_reads(now);
        while self.elections.timers().next(self.cx.node()) <= now {
            let (own, is_far_behind) = (self.speed(now), self.is_far_behind());
            if let Some(input) =
                self.elections.expire(now, &self.cx, &self.restrictions, &own, is_far_behind)
            {
                self.input(now, input);
            }
        }
        self.begin_member_changes(now);
        // Large commands can fill a small log within that interval.
        if now >= self.cx.log.measured_at() + HOUSEKEEPING
            || self.cx.log.unmeasured() > self.cx.bounds.log_bytes / 32
        {
            self.housekeeping(now, sending);
        }
    }

    /// Measures the log, publishes metrics, and begins transfers, snapshots and compactions that are due.
    fn housekeeping(&mut self, now: Duration, sending: bool) {
        self.cx.log.measure(now, self.cx.stepper.node(), self.cx.timing.heartbeat);
        self.commands.adapt(now, &self.cx, &self.health(now));
        self.publish_metrics();
        self.followers.follow_catch_ups(now, &self.cx, sending);
        if self.leader_speed.is_period_over(now) {
            let had_jobs = (self.disk.end_period(), self.applying.end_period());
            self.leader_speed.end_period(now, &self.cx, &self.speed(now), had_jobs);
        }
        self.transfer_if_due(now);
        self.append_if_awaited(now);
        let keep = retention(&self.followers, &self.space, &self.restrictions, sending);
        match self.compaction.due(now, &self.cx, keep) {
            None => {}
            Some(Due::TakeSnapshot) => self.take_snapshot(),
            Some(Due::Compact(name)) => {
                let (index, handle) = (name.last_included.index, name.handle());
                self.followers.note_compaction(now, &self.cx, index);
                self.input(now, Input::SnapshotTaken { index, handle });
            }
        }
    }

    /// Appends an entry that changes nothing, if a member needs one to replace a damaged snapshot.
    fn append_if_awaited(&mut self, now: Duration) {
        let node = self.cx.node();
        let awaits = |id| {
            self.health_of(now, id)
                .is_some_and(|it| it.log.awaits_entry && it.applied == node.log.last_index())
        };
        if node.is_leader() && node.peers().chain([node.id()]).any(awaits) {
            // After a refusal, the next housekeeping tries again.
            let _ = self.change_members(now, Membership::clone(&node.membership));
        }
    }

    /// Returns everything that is ready for the network, the disk, the state machine and the
    /// clients. The effects must be executed in the returned sequence. A result that is reported
    /// immediately may make further effects ready. Writes are ordered only if the disk is idle, and
    /// tasks only if the state machine is idle.
    pub fn effects(&mut self, now: Duration, idle: IdleWorkers) -> Vec<ReplicaEffect> {
        let mut effects = Vec::new();
        let view = self.request_view(now);
        let is_silent = disk_speed::is_silent(now, &self.cx, &self.disk)
            || self.restrictions.participation() == Participation::None;
        for (to, message) in self.cx.stepper.take_sends().into_iter().filter(|_| !is_silent) {
            self.send(now, to, message, &mut effects);
        }
        if idle.disk
            && let Some((mark, writes)) = self.cx.stepper.take_writes()
        {
            self.disk.begin(write_job(now, &writes));
            effects.push(ReplicaEffect::Commit { mark, writes });
        }
        if idle.machine {
            effects.extend(self.applying.next_task(now, &mut self.cx, self.backlog.bytes()));
        } else {
            self.cx.stepper.drop_replaced_tasks();
        }
        effects.extend(view);
        self.compaction.take_effects(&self.cx, &mut effects);
        self.answer_clients(now, &mut effects);
        effects
    }

    /// Adds the effects that send a message, or as much of it as the receiver can take.
    fn send(
        &mut self,
        now: Duration,
        to: NodeId,
        message: Message,
        effects: &mut Vec<ReplicaEffect>,
    ) {
        let (health, elected) = (self.cx.peers.of(now, to), self.elections.elected());
        let is_refused = health.is_some_and(|it| it.refuses_entries);
        let is_too_much = |it: &Message| disk_space::is_too_much(now, &self.cx, elected, to, it);
        let send = |message| ReplicaEffect::Send { to, message: PeerMessage::Message(message) };
        // Any answer ends a probe, and the leader then sends the same entries again. On a slow link that doubles a catch-up.
        let empty_probe = || wire::heartbeat_before(&message, MAX_PROBE_BYTES);
        match self.cx.probes(to).then(empty_probe).flatten().unwrap_or(message) {
            Message::InstallSnapshot(offer) => {
                // The file is sent on another connection. Meanwhile this message shows that a leader is alive.
                let message = PeerMessage::LeaderAlive(offer.term);
                self.followers.note_snapshot_offer(now, to);
                if health.is_some() {
                    self.scrub.note_offer(now);
                }
                // Snapshots would pile up on the disk of a follower whose state machine hangs.
                let is_wanted = self.may_share_state()
                    && (!is_refused || backlog::blocks_commits(now, &self.cx, to));
                effects.extend(is_wanted.then_some(ReplicaEffect::SendSnapshot { to, offer }));
                effects.push(ReplicaEffect::Send { to, message });
            }
            // The follower would drop the entries, and get them all again after each heartbeat.
            message if is_refused && has_entries(&message) => {}
            // A batch can be larger than a small disk.
            message if is_too_much(&message) => {
                let parts = wire::split(message, BATCH_BYTES).into_iter();
                effects.extend(parts.take_while(|part| !is_too_much(part)).map(send));
            }
            message => effects.push(send(message)),
        }
    }

    /// Asks for the view that is wanted. A leader that expects a long pause transfers its leadership first.
    fn request_view(&mut self, now: Duration) -> Option<ReplicaEffect> {
        // The next leader would send another snapshot to a follower that catches up, so a large one would never arrive.
        let should_transfer = || {
            self.applying.expects_long_pause(now, &self.cx, self.disk.last())
                && self.successor(now).is_some_and(|(_, fitness)| fitness == Fitness::Fit)
                && !self.followers.catching_up().any(|(_, advances)| advances)
        };
        match self.applying.view() {
            View::Wanted if should_transfer() => {
                info!("transferring leadership, because a snapshot will pause the state machine");
                self.applying.set_view(View::AwaitsTransfer);
                self.transfer(now, None);
                None
            }
            View::AwaitsTransfer if self.is_transferring_leadership() => None,
            View::Wanted | View::AwaitsTransfer => {
                self.applying.set_view(View::Requested(now));
                Some(ReplicaEffect::TakeView)
            }
            View::None | View::Requested(_) => None,
        }
    }

    /// Begins to take a snapshot, unless one is being taken, the latest one covers everything that is
    /// applied, or the log is about to be compacted with it. If a follower still needs the entries, the log
    /// is compacted with the new snapshot.
    pub fn take_snapshot(&mut self) {
        let keep = retention(&self.followers, &self.space, &self.restrictions, false);
        if self.compaction.begin_snapshot(&self.cx, keep) {
            self.applying.set_view(View::Wanted);
        }
    }
}

fn retention<'r>(
    followers: &'r Followers,
    space: &'r DiskSpace,
    restrictions: &Restrictions,
    is_sending: bool,
) -> Retention<'r> {
    Retention {
        followers,
        space,
        is_disputed: restrictions.verdict() == Verdict::Disputed,
        is_sending,
    }
}

fn has_entries(message: &Message) -> bool {
    matches!(message, Message::AppendEntries(request) if !request.entries.is_empty())
}
