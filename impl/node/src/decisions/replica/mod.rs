//! The decisions of a running server, without its threads, sockets and clocks.
//!
//! A [`Replica`] is a [`NodeStepper`] with timers, clients, and the rules for when to write, apply, take
//! a snapshot and compact. Its caller reports events and the current time, and receives [`ReplicaEffect`]s.
//! The caller executes the effects immediately or in the background, and reports the results. In
//! production, the caller is one task with a few threads ([`RunningNode`](crate::RunningNode)). A
//! test can run the same replica on a simulated disk, network and clock, one effect at a time.

mod applying;
mod backlog;
mod command_queue;
mod compaction;
pub mod effect;
mod followers;
mod full_disk;
mod health;
mod job_times;
mod leadership_transfer;
mod log_size;
mod lost_entries;
mod member_changes;
mod pacing;
pub(crate) mod queued_change;
mod quorum_speed;
mod requests;
mod scrub;
mod speeds;
mod stopping;
pub mod timers;
mod voter_check;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::{HaltReason, Index, Input, LogPosition, Mark, Message, Node, NodeId, ReadId, Term};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tracing::warn;

use crate::decisions::node_stepper::{NodeStepper, Observe, ProposalId};
use crate::decisions::replica::queued_change::QueuedChange;
use crate::messages::peer_message::PeerMessage;
use crate::messages::server_health::ServerHealth;
use crate::metrics::{NodeMetrics, RoleSummary, rejected_message};
use crate::threads::lock::Locked as _;
pub use crate::types::Bounds;
use crate::types::{
    Durable, MemberChange, MemberChangeError, QueueMap, RestoreProgress, SnapshotName, Space,
    TransferError, log_bytes,
};
use applying::Applying;
use backlog::{Backlog, bytes_between};
use command_queue::CommandQueue;
use effect::{IdleWorkers, MemberChangeId, ReaderId, ReplicaEffect, TransferId};
use job_times::{JobTimes, write_job};
use leadership_transfer::LeadershipTransfer;
use log_size::LogSize;
use lost_entries::LostEntries;
use pacing::CatchUp;
use scrub::Scrub;
use speeds::LeaderSpeed;
use timers::{Timer, Timers, Timing};

/// The maximum number of groups of reads that wait for a proof of leadership at the same time.
/// Later reads wait and form one group.
const READ_GROUPS: usize = 4;

/// The time for which a follower's state machine waits for more entries.
pub const APPLY_DELAY: Duration = Duration::from_millis(10);

/// The number of election timeouts in a row after which even a server that drains, restores a snapshot or does
/// not vote starts an election, because nobody else has become leader.
pub const PASSED_OVER: u32 = 10;

/// The longest time of a write that election timeouts take into account.
const LONGEST_WRITE: Duration = Duration::from_secs(1);

/// The interval at which sizes are measured and metrics are published.
pub const HOUSEKEEPING: Duration = Duration::from_millis(100);

/// A request of a client that waits for an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    Proposal(ProposalId),
    Read(ReaderId),
    MemberChange(MemberChangeId),
}

/// The state of the work on a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Snapshotting {
    Idle,
    /// The state machine was asked for a view, or the view is being written.
    Taking,
    /// The snapshot is stored. The log is compacted when no follower needs the entries any more, or
    /// when the log is too long to wait for the followers.
    Stored(SnapshotName),
}

/// An observer that is called for every step.
pub type Observer = Arc<Mutex<dyn Observe + Send>>;

/// A server, without its threads.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct Replica {
    stepper: NodeStepper,
    timers: Timers,
    random: SmallRng,
    bounds: Bounds,
    observer: Option<Observer>,
    next_id: u64,
    /// The unanswered requests of clients and their deadlines, by the number in their ids. A higher
    /// number never has an earlier deadline.
    open: QueueMap<(Duration, Request)>,
    commands: CommandQueue,
    /// The part of a command's latency that does not depend on the load.
    pub(crate) base_latency: Duration,
    waiting_reads: BTreeSet<ReaderId>,
    readers: BTreeMap<ReadId, BTreeSet<ReaderId>>,
    /// The transfer of the leadership whose outcome is not known yet.
    pending_transfer: Option<LeadershipTransfer>,
    /// Outcomes of transfers that were not reported yet.
    ended_transfers: Vec<(TransferId, Result<NodeId, TransferError>)>,
    /// Changes of members that have not begun.
    queued_changes: BTreeMap<MemberChangeId, QueuedChange>,
    /// Changes of members that are not committed yet, each with whether it was in this server's log.
    member_changes: BTreeMap<MemberChangeId, (MemberChange, bool)>,
    /// Outcomes of such changes that were not reported yet.
    ended_member_changes: Vec<(MemberChangeId, Result<(), MemberChangeError>)>,
    draining: bool,
    /// The time at which the server stops at the latest, if it was asked to stop.
    stop_until: Option<Duration>,
    /// The earliest time at which a draining leader tries again to hand over.
    next_transfer: Duration,
    /// The number of election timeouts since the last sign of a leader or candidate that started no
    /// election.
    passed_over: u32,
    /// The time of the last message from each other server.
    heard: BTreeMap<NodeId, Duration>,
    /// The time at which each other server last answered this one as its leader.
    answered: BTreeMap<NodeId, Duration>,
    lost_entries: LostEntries,
    /// The latest health of each other server, and the time at which it arrived.
    peer_health: BTreeMap<NodeId, (Duration, ServerHealth)>,
    /// The highest index that another server had applied according to a report before its latest one.
    applied_elsewhere: Index,
    /// The time at which this server last became leader.
    elected: Duration,
    /// The latest term whose leader it has known.
    last_led_term: Term,
    backlog: Backlog,
    /// The space on the disk, and an index that was applied before that was measured.
    space: Option<(Space, Index)>,
    /// Whether the state is not that of the majority.
    differs: bool,
    /// Whether it is not that of another server, and no majority has decided.
    is_disputed: bool,
    may_campaign: bool,
    /// The address at which another server reaches this one, if the log has another.
    pub(crate) reached_at: Option<String>,
    /// The last index of the log at each housekeeping of about the last second.
    log_ends: VecDeque<(Duration, Index)>,
    disk: JobTimes,
    applying: Applying,
    leader_speed: LeaderSpeed,
    catching_up: BTreeMap<NodeId, CatchUp>,
    /// The followers that were too slow for this leader to keep its log, until they have caught up.
    left_behind: BTreeSet<NodeId>,
    restore: Option<RestoreProgress>,
    /// The highest index for which a read at this server waits.
    awaited: Index,
    snapshotting: Snapshotting,
    /// The earliest time for another snapshot on a disk that is short of space.
    next_snapshot: Duration,
    /// The time until which the log may grow longer, because the last snapshot was expensive.
    rests_until: Duration,
    /// The number of snapshots in a row that have failed.
    failed_snapshots: u32,
    scrub: Scrub,
    wants_sync: bool,
    /// The new snapshot at the base of the log, and the write that stores this base, until that
    /// write is durable.
    new_base: Option<(Mark, SnapshotName)>,
    /// The snapshot at the durable base of the log, until the removal of the snapshots before it is
    /// ordered.
    durable_base: Option<SnapshotName>,
    base: Index,
    log_bytes: u64,
    /// The part of the log that a stored snapshot covers.
    covered_bytes: u64,
    /// The bytes that were appended since `log_bytes` was measured.
    unmeasured_bytes: u64,
    /// The bytes of the entries that are not durable yet.
    unwritten_bytes: u64,
    /// The size of the logs that a leader's snapshots have replaced. They wait for the state machine until the restore.
    replaced_bytes: u64,
    log_size: LogSize,
    last_housekeeping: Duration,
    pub(crate) metrics: NodeMetrics,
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
        let mut random = SmallRng::seed_from_u64(seed);
        let mut metrics = NodeMetrics::new(&node);
        if let Ok(name) = SnapshotName::of(node.log.snapshot()) {
            metrics.snapshot_bytes = name.length;
        }
        Replica {
            timers: Timers::new(timing, now, random.random()),
            random,
            bounds,
            observer,
            next_id: 0,
            open: QueueMap::default(),
            commands: CommandQueue::default(),
            base_latency: Duration::ZERO,
            waiting_reads: BTreeSet::new(),
            readers: BTreeMap::new(),
            pending_transfer: None,
            ended_transfers: Vec::new(),
            queued_changes: BTreeMap::new(),
            member_changes: BTreeMap::new(),
            ended_member_changes: Vec::new(),
            draining: false,
            stop_until: None,
            next_transfer: now,
            passed_over: 0,
            heard: BTreeMap::new(),
            answered: BTreeMap::new(),
            lost_entries: LostEntries::default(),
            peer_health: BTreeMap::new(),
            applied_elsewhere: Index::ZERO,
            elected: now,
            last_led_term: node.current_term,
            backlog: Backlog::default(),
            space: None,
            differs: false,
            is_disputed: false,
            may_campaign: true,
            reached_at: None,
            log_ends: VecDeque::new(),
            disk: JobTimes::default(),
            applying: Applying::default(),
            leader_speed: LeaderSpeed::default(),
            catching_up: BTreeMap::new(),
            left_behind: BTreeSet::new(),
            restore: None,
            awaited: Index::ZERO,
            snapshotting: Snapshotting::Idle,
            next_snapshot: now,
            rests_until: now,
            failed_snapshots: 0,
            scrub: Scrub::default(),
            wants_sync: false,
            new_base: None,
            durable_base: None,
            base: node.log.base().index,
            log_bytes: log_bytes(node.log.entries()),
            covered_bytes: 0,
            unmeasured_bytes: 0,
            unwritten_bytes: 0,
            replaced_bytes: 0,
            log_size: LogSize::default(),
            last_housekeeping: now,
            metrics,
            stepper: NodeStepper::new(node),
        }
    }

    /// Returns a copy of the replica in its current state, with another observer.
    pub fn fork(&self, observer: Option<Observer>) -> Replica {
        Replica { observer, ..self.clone() }
    }

    /// Returns the node and its queues, for inspection.
    pub fn stepper(&self) -> &NodeStepper {
        &self.stepper
    }

    /// Returns whether this server leads.
    pub fn leads(&self) -> bool {
        self.stepper.node().is_leader()
    }

    /// Returns the term that this server leads. A snapshot that it has offered in another one would be refused, so its
    /// transfer should end.
    pub fn led_term(&self) -> Option<Term> {
        self.leads().then_some(self.stepper.node().current_term)
    }

    /// Returns the reason why the node has halted, if it has.
    pub fn halted(&self) -> Option<HaltReason> {
        self.stepper.halted()
    }

    /// Returns the time at which [`advance`](Replica::advance) must be called even if no event
    /// happens.
    pub fn deadline(&self, idle: IdleWorkers) -> Duration {
        let timer = self.timers.next(self.stepper.node());
        let house = self.last_housekeeping + HOUSEKEEPING;
        let apply = if self.stepper.has_task() && idle.machine {
            self.applying.began + APPLY_DELAY
        } else {
            house
        };
        let answer = self.open.first().map_or(house, |(_, (until, _))| *until);
        let pending_transfer =
            self.pending_transfer.as_ref().map_or(house, LeadershipTransfer::deadline);
        let held = self.commands_held_until().unwrap_or(house);
        timer.min(house).min(held).min(apply).min(answer).min(pending_transfer)
    }

    /// Returns the time at which the heartbeat timer of a leader, or the election timer of another
    /// server, expires.
    pub fn timer(&self) -> Duration {
        self.timers.heartbeat_or_election(self.stepper.node())
    }

    /// Returns whether a timer has expired that measures for how long other servers have sent nothing.
    /// Messages that have arrived and are not read yet should be handled before the next call of
    /// [`advance`](Replica::advance).
    pub fn silence_is_over(&self, now: Duration) -> bool {
        self.timers.silence_is_over(now, self.stepper.node())
    }

    /// Extends the timeouts of a follower by the time for which the server read no messages.
    pub fn stood_still(&mut self, time: Duration) {
        self.timers.stood_still(time);
    }

    /// Returns how long the disk took for the last write, up to one second.
    pub fn write_time(&self) -> Duration {
        self.timers.write_time()
    }

    /// Makes the server leave the leadership to others, or ends that. A draining server starts an
    /// election only after [`PASSED_OVER`] election timeouts in a row. If it leads after all, it tries to
    /// hand over, at most once in as many timeouts.
    pub fn drain(&mut self, draining: bool) {
        self.draining = draining;
        self.passed_over = 0;
    }

    fn input(&mut self, now: Duration, input: Input) {
        let before = RoleSummary::of(self.stepper.node());
        let checks_quorum = input == Input::CheckQuorum;
        match &self.observer {
            None => self.stepper.input(input, None),
            Some(observer) => self.stepper.input(input, Some(&mut *observer.locked())),
        }
        let node = self.stepper.node();
        self.metrics.observe_step(before, node, checks_quorum);
        if node.is_leader() && !before.leads {
            self.elected = now;
            self.timers.begin_leadership(now);
        }
        self.after_step(now);
    }

    /// Handles the effects of a step. The election timer is reset immediately, so that the next
    /// input in the same batch finds it reset.
    fn after_step(&mut self, now: Duration) {
        if self.stepper.take_timer_reset() {
            self.reset_election(now);
        }
        self.end_transfer(now);
        self.end_member_changes();
        self.metrics.observe_leader(self.stepper.node());
        if !self.leads() {
            self.commands.forget_batches();
        }
        self.backlog.update(self.stepper.node());
        let log = &self.stepper.node().log;
        if log.base().index > self.base {
            self.base = log.base().index;
            self.covered_bytes = 0;
            if self.restores() {
                self.replaced_bytes += std::mem::take(&mut self.log_bytes);
            }
            match SnapshotName::of(log.snapshot()) {
                Ok(name) => {
                    self.metrics.snapshot_bytes = name.length;
                    self.new_base = Some((self.stepper.node().disk.issued, name));
                }
                Err(error) => warn!(
                    %error,
                    "cannot remove old snapshots; the server continues, and they use disk space \
                     until a later cleanup"
                ),
            }
        }
    }

    fn reset_election(&mut self, now: Duration) {
        self.passed_over = 0;
        self.timers.reset_election(now, self.stepper.node(), self.random.random());
    }

    /// Reports that a write and all writes before it are on the disk.
    pub fn durable(&mut self, now: Duration, durable: &Durable) {
        let mark = durable.mark();
        let had_entries = self.disk.end(now).is_some_and(|job| job.entries > 0);
        self.timers.set_write_time(self.disk.last().min(LONGEST_WRITE));
        let committed = self.stepper.node().commit_index;
        self.input(now, Input::Durable { mark });
        self.leader_speed.was_overtaken |=
            had_entries && committed >= self.stepper.node().durable_index();
        if let Some((_, name)) = self.new_base.take_if(|(write, _)| *write <= mark) {
            self.durable_base = Some(name);
            self.scrub.damaged.take_if(|index| *index < name.last_included.index);
        }
    }

    /// Handles a message from another server.
    pub fn receive(&mut self, now: Duration, from: NodeId, message: PeerMessage) {
        self.heard.insert(from, now);
        match message {
            PeerMessage::LeaderAlive(term) => {
                if self.stepper.heeds_leader(from, term) {
                    self.reset_election(now);
                }
            }
            PeerMessage::Message(Message::AppendEntries(request))
                if !request.entries.is_empty() && self.refuses_entries() =>
            {
                // The message is dropped, as the network may drop it. The leader tries again with
                // its next heartbeat.
                self.metrics.overloaded();
            }
            PeerMessage::Message(message) => {
                self.metrics.received();
                match &message {
                    Message::AppendEntriesReply(reply) => self.note_answer(now, from, reply),
                    Message::AppendEntries(request)
                        if self.stepper.heeds_leader(from, request.term) =>
                    {
                        let (term, index) = (request.term, request.leader_commit);
                        self.backlog.hear_leader(LogPosition { term, index });
                    }
                    _ => {}
                }
                let (had, was_backlogged) = (
                    self.stepper.node().log.last_index(),
                    self.is_backlogged() && !self.restores(),
                );
                self.input(now, Input::Receive { from, message });
                let log = &self.stepper.node().log;
                let accepted = bytes_between(log, had, log.last_index());
                self.unmeasured_bytes += accepted;
                self.backlog.note_accepted(accepted, was_backlogged);
                for (from, rejection) in self.stepper.take_rejections() {
                    warn!(
                        %from, ?rejection,
                        "rejected an invalid Raft message from a peer; it had no effect. If this \
                         repeats, check that peer for a duplicate id or reverted data"
                    );
                    rejected_message(rejection).increment(1);
                }
            }
        }
    }

    /// Returns whether the state machine still has to restore the snapshot at the base of the log. Until then
    /// this server could lead, and answer no client.
    pub fn restores(&self) -> bool {
        let node = self.stepper.node();
        node.last_applied < node.log.base().index
    }

    /// Does all work that is due: begins the commands and reads of clients, handles expired timers,
    /// and does the housekeeping. `sending` tells whether a snapshot is being sent to another
    /// server.
    pub fn advance(&mut self, now: Duration, sending: bool) {
        self.end_transfer(now);
        if self.commands_held_until().is_none_or(|time| time <= now) {
            self.begin_commands(now);
        }
        self.begin_reads(now);
        let random = self.random.random();
        while let Some(timer) = self.timers.expire(now, self.stepper.node(), random) {
            let fires = match timer {
                Timer::Election => {
                    self.may_campaign && !self.awaits_vote(now) && !self.passes_over()
                }
                Timer::CheckQuorum => !self.awaits_term_sync(now),
                Timer::Transfer | Timer::Heartbeat | Timer::Contact => true,
            };
            if fires {
                self.input(now, timer.input());
            }
        }
        self.begin_member_changes(now);
        // Large commands can fill a small log within that interval.
        if now.saturating_sub(self.last_housekeeping) >= HOUSEKEEPING
            || self.unmeasured_bytes > self.bounds.log_bytes / 32
        {
            self.housekeeping(now, sending);
        }
    }

    /// Decides whether to leave an election to the others. A server that drains, restores a snapshot or does not
    /// vote starts one only if nobody else has become leader for long.
    fn passes_over(&mut self) -> bool {
        let node = self.stepper.node();
        let waits = self.draining
            || self.differs
            || self.restores()
            || !node.membership.is_voter(node.id());
        if !waits || self.passed_over >= PASSED_OVER {
            return false;
        }
        self.passed_over += 1;
        true
    }

    /// Lets a timer expire before its time, as a model of a server without a clock does.
    pub fn expire(&mut self, now: Duration, timer: Timer) {
        let random = self.random.random();
        self.timers.restart(timer, now, self.stepper.node(), random);
        self.input(now, timer.input());
    }

    /// Returns everything that is ready for the network, the disk, the state machine and the
    /// clients. The effects must be executed in the returned sequence. A result that is reported
    /// immediately may make further effects ready. Writes are ordered only if the disk is idle, and
    /// tasks only if the state machine is idle.
    pub fn effects(&mut self, now: Duration, idle: IdleWorkers) -> Vec<ReplicaEffect> {
        let mut effects = Vec::new();
        let view = self.request_view(now);
        let is_silent = self.is_silent(now);
        let sends = self.stepper.take_sends();
        for (to, message) in sends.into_iter().filter(|_| !is_silent) {
            let send = |message| ReplicaEffect::Send { to, message: PeerMessage::Message(message) };
            match message {
                Message::InstallSnapshot(offer) => {
                    // The file is sent on another connection. Meanwhile this message shows that a
                    // leader is alive.
                    let message = PeerMessage::LeaderAlive(offer.term);
                    self.catching_up.entry(to).or_insert(CatchUp::new(now));
                    self.scrub_for(now, to);
                    let is_wanted = self.may_share_state() && !self.refuses_entries_at(now, to);
                    effects.extend(is_wanted.then_some(ReplicaEffect::SendSnapshot { to, offer }));
                    effects.push(ReplicaEffect::Send { to, message });
                }
                message if self.is_unwanted(now, to, &message) => {}
                message if self.is_too_much(now, to, &message) => {
                    effects.extend(self.fitting_parts(now, to, message).into_iter().map(send));
                }
                message => effects.push(send(message)),
            }
        }
        if idle.disk
            && let Some((mark, writes)) = self.stepper.take_writes()
        {
            self.disk.running = Some(write_job(now, &writes));
            effects.push(ReplicaEffect::Commit { mark, writes });
        }
        if idle.machine {
            effects.extend(self.next_task(now));
        }
        effects.extend(view);
        if std::mem::take(&mut self.wants_sync) {
            effects.push(ReplicaEffect::SyncState);
        }
        // Snapshots are removed only after the state machine has reached this one: it may still
        // have to restore an older one.
        let applied = self.stepper.node().last_applied;
        if let Some(keep) = self.durable_base.take_if(|keep| keep.last_included.index <= applied) {
            effects.push(ReplicaEffect::RemoveSnapshots { keep });
        }
        for answer in self.stepper.take_answers() {
            self.answer(answer, &mut effects);
        }
        let ended = std::mem::take(&mut self.ended_transfers).into_iter();
        effects.extend(ended.map(|(id, result)| ReplicaEffect::AnswerTransfer(id, result)));
        self.answer_member_changes(&mut effects);
        self.shed_load(now, &mut effects);
        self.give_up(now, &mut effects);
        effects
    }

    /// Measures the log, publishes metrics, and begins transfers, snapshots and compactions that are due.
    fn housekeeping(&mut self, now: Duration, sending: bool) {
        let passed = now.saturating_sub(std::mem::replace(&mut self.last_housekeeping, now));
        self.note_log_end(now);
        let node = self.stepper.node();
        if node.known_leader().is_some() {
            self.last_led_term = node.current_term;
        }
        self.log_size.update(node, passed);
        self.log_bytes = self.log_size.behind(node, Index::ZERO);
        self.unwritten_bytes = self.log_size.behind(node, node.durable_index());
        self.unmeasured_bytes = 0;
        if !self.restores() {
            self.replaced_bytes = 0;
        }
        self.commands.delay = self.backpressure(now);
        self.commands.quorum_window = self.quorum_window(now);
        self.base_latency = self.estimate_base_latency(now);
        self.metrics.publish(&self.stepper, |index| self.log_size.behind(node, index));
        self.metrics.publish_pace(self.commands.delay, self.restore.unwrap_or_default());
        self.follow_catch_ups(now, sending);
        self.applying.note_restored(now, self.restore.unwrap_or_default().restored_bytes);
        self.compare_speeds(now);
        self.hand_over_if_due(now);
        self.append_if_awaited(now);
        self.compact_if_due(now, sending);
    }
}
