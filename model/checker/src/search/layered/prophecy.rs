//! Models a queued disk in a way that lets runs be sorted by term.
//!
//! With a queued disk, a message waits in the server's outbox until the write that it depends on is durable. It may
//! leave after its sender has entered a later term, which would break the sorting. So the search uses a *prophecy*: a
//! step that issues a write decides at once whether the write will ever become durable, and both choices are explored.
//!
//! - A *kept* write is put on the disk at once, and the messages that wait for it leave at once. The node gets its
//!   *notice*, the input `Durable`, at any later time. Until then, an empty write in the queue stands for the notice.
//! - A *lost* write never reaches the disk, and neither does any later write before the next crash. The messages that
//!   wait for it never leave.
//!
//! So a state of this search has an empty outbox, and each message leaves in the term that it carries. A state of the
//! real model corresponds to a state of this search in which all of the pending writes are lost, and no notice is
//! outstanding.
//!
//! A server whose current term is only in a lost write is in a *lost term*. A crash would take it back to an earlier
//! term, which sorting cannot express, so the search omits these crashes. That loses no state, because the search
//! checks that the server does nothing visible in a lost term except ask for pre-votes. So a crash just before that
//! term has the same result.

use raft_core::{
    Index, Log, LogPosition, LogWrite, Mark, Message, PersistentState, PreVote, Role, Term, Write,
};
use raft_trace::{Action, ApplyMode, DiskMode};
use raft_view::View;
use raft_view::properties::{Property, PropertySet, monotonic};
use raft_view::protocol::Protocol;

use super::alarm::{Alarm, Condition, require, unless_broken};
use super::ghost::{Ghost, saturated};
use super::label::Taken;
use crate::cluster::id;
use crate::cluster::server::{ApplyTask, Process, Server};
use crate::cluster::unfolded_server::UnfoldedServer;
use crate::config::BoundedConfig;
use crate::node_properties::promise_is_durable;
use crate::search::bounded_cluster::BoundedCluster;

/// Returns whether the process has issued a lost write, so that all its further writes are lost too.
pub(super) fn loses_writes(process: &Process) -> bool {
    process.node.disk.issued > kept(process)
}

/// Returns the mark (the sequence number) of the newest kept write.
pub(super) fn kept(process: &Process) -> Mark {
    Mark(process.writes.len() as u64)
}

pub(super) fn is_in_lost_term(server: &Server) -> bool {
    server.current_term() > server.disk.current_term
}

/// Returns whether this search takes the given action of the real model. The search omits crashes in a lost term. It
/// also omits crashes that let pending writes reach the disk, because all kept writes are on the disk already.
pub(super) fn has_action(server: &Server, action: &Action) -> bool {
    !matches!(action, Action::Crash { writes_kept, .. } if *writes_kept > 0 || is_in_lost_term(server))
}

/// Returns the state of the real model that `server` corresponds to, as far as a query can see it: the lost writes
/// become pending writes without content. Returns `None` while a notice is outstanding, because the real model makes a
/// write durable and tells the node in one step.
pub(super) fn as_real(server: &Server) -> Option<Server> {
    server.process.iter().all(|it| it.writes.is_empty()).then_some(())?;
    let mut server = server.clone();
    if let Some(Process { node, writes, .. }) = &mut server.process {
        writes.extend((1..=node.disk.issued.0).map(|mark| (Mark(mark), Write::default())));
    }
    Some(server)
}

/// Returns every pre-vote request that is possible within the bounds, sorted. The list is empty unless the
/// configuration has both pre-vote and a queued disk.
///
/// A server can send such a request in a lost term and then crash back to an earlier term. The search omits those runs,
/// and makes up for them by delivering all these requests to every state.
pub(super) fn all_pre_votes(config: &BoundedConfig) -> Vec<Message> {
    let BoundedConfig { settings, bounds, .. } = config;
    if settings.disk == DiskMode::Atomic || !settings.stability.pre_vote {
        return Vec::new();
    }
    let requested = u64::from(bounds.proposals) + 2 * u64::from(bounds.changes);
    let of_term = |term| (1..=term + requested).map(move |index| (term, index));
    let request = |term| {
        std::iter::once((0, 0)).chain((1..=term).flat_map(of_term)).map(move |(of_last, index)| {
            let last_log = LogPosition { term: Term(of_last), index: Index(index) };
            Message::PreVote(PreVote { term: Term(term), last_log })
        })
    };
    let mut all: Vec<Message> = (0..bounds.max_term).flat_map(request).collect();
    all.sort_unstable();
    all
}

/// Returns whether a message that the server sent earlier in this term would violate `promise-is-durable` if it left
/// after this step. The search sends a message as soon as its write is kept, but the real server sends it when the
/// notice arrives, which can be in any later state. The ghost variables tell which messages were sent.
pub(super) fn breaks_earlier_promise(
    (before, earlier): (&Server, &Ghost),
    (after, ghost): (&Server, &Ghost),
) -> bool {
    let Some(process) = &after.process else { return false };
    let campaign = |it: &Server| {
        let campaigns = matches!(it.node()?.role, Role::Candidate { .. });
        campaigns.then(|| (it.disk.voted_for, it.disk.log.last()))
    };
    let has_asked = earlier.iter().any(|it| it.asked > 0);
    let has_moved_vote = |at: usize| ghost[at].granted && after.disk.voted_for != Some(id(at));
    let acked = ghost.iter().map(|it| u64::from(it.acked)).max().unwrap_or_default();
    has_asked && campaign(after).is_some_and(|it| campaign(before) != Some(it))
        || (0..ghost.len()).any(has_moved_vote)
        || (1..=acked).any(|index| promise_is_durable::lacks(Index(index), &after.disk, process))
}

/// Takes the steps of the model, and decides for each write to a queued disk whether it is kept or lost.
#[derive(Clone, Copy)]
pub(super) struct Prophecy<'a> {
    pub(super) system: &'a BoundedCluster,
    /// Whether a query reads the servers' disks. If none does, most of the disk of a server in a lost term is erased,
    /// so that fewer states differ.
    pub(super) keeps_disks: bool,
}

impl Prophecy<'_> {
    /// Takes an action with the model's runtime and checks. Returns one result for each choice of how many of the
    /// step's writes are kept. `server` must be a copy of `before`, and the step runs on it.
    pub(super) fn act(
        self,
        protocol: &dyn Protocol,
        (before, mut server): (&Server, Box<Server>),
        action: &Action,
    ) -> Result<Vec<Taken>, Alarm> {
        let BoundedConfig { settings, bounds, .. } = self.system.config();
        let is_queued = settings.disk == DiskMode::Queued;
        let notices = if let Action::Sync { writes, .. } = action { *writes } else { 0 };
        let queue = server.process.as_mut().filter(|_| is_queued).map(|it| Queue::of(it, notices));
        let Some((reaction, findings)) =
            self.system.checked_step((before, &mut server), protocol, action)
        else {
            return Ok(Vec::new());
        };
        let mut taken = Taken {
            notices: saturated(notices as u64),
            sent: reaction.sent,
            facts: reaction.facts,
            broken: findings.broken,
            ..Taken::default()
        };
        let goes_on = !matches!(action, Action::Crash { .. });
        let Some((queue, process)) = queue.filter(|_| goes_on).zip(server.process.as_mut()) else {
            return Ok(vec![Taken { after: Some(server), ..taken }]);
        };
        if queue.kept > 0 {
            // `commit-not-stalled` compares the node with its disk. Here the disk has writes whose notice the node has
            // not received, which never happens in the real model, so a violation would be spurious.
            taken.broken &= !Property::CommitNotStalled.bit();
        }
        let broken = taken.broken;
        let explained = |alarm| unless_broken(broken).err().unwrap_or(alarm);
        let new = queue.take_new_writes(process).map_err(explained)?;
        if bounds.exceeds_pending_writes(process.node.disk.issued.0) {
            return Ok(Vec::new());
        }
        taken.asks_after = asks_after(&taken, process);
        let most = if queue.is_losing { 0 } else { new.len() };
        let copies = std::iter::repeat_n((server, taken), most + 1).enumerate();
        let keep = |(count, (server, taken))| self.keep(&new[..count], before, server, taken);
        copies.map(keep).collect::<Result<_, _>>().map_err(explained)
    }

    /// Completes a step in which `writes` are kept and any further writes are lost. Puts `writes` on the disk, sends
    /// the messages that wait for them, and drops the other waiting messages.
    fn keep(
        self,
        writes: &[Write],
        before: &Server,
        mut server: Box<Server>,
        mut taken: Taken,
    ) -> Result<Taken, Alarm> {
        let mut broken = PropertySet::default();
        for write in writes {
            let PersistentState { current_term, voted_for, .. } = server.disk;
            let earlier = PersistentState::new(current_term, voted_for, Log::default());
            server.disk.write(write);
            let [earlier, now] = [&earlier, &server.disk].map(|it| View::of_disk(server.id, it));
            broken.insert_if(Property::Monotonic, monotonic::disk_broken(&earlier, &now));
        }
        let process = server.process.as_mut().expect("a server with a queue runs");
        for _ in writes {
            process.writes.push_back((kept(process).next(), Write::default()));
        }
        let newest = kept(process);
        taken.sent.extend(server.release_sends(newest, &mut broken));
        server.process.iter_mut().for_each(|it| it.outbox.clear());
        server.forget_what_is_settled();
        taken.broken |= self.system.reported(broken.bits());
        if is_in_lost_term(&server) {
            require(writes.is_empty(), Condition::LostTermIsSilent)?;
            let outlasts = self.system.config().settings.apply == ApplyMode::Separate;
            let is_erasable = !outlasts || runnable(before).ends_with(&runnable(&server));
            require(is_erasable, Condition::LostTermAppliesNothing)?;
            server.released_vote.take_if(|(term, _)| *term <= server.disk.current_term);
            if !self.keeps_disks && (!is_in_lost_term(before) || before.log() != server.log()) {
                forget_disk(&mut server);
            }
            taken.asks_after = None;
        }
        Ok(Taken { after: Some(server), ..taken })
    }
}

/// A summary of a process's write queue before a step. When a step delivers a notice, the model renumbers the remaining
/// writes from 1. So the counts here exclude the writes that this step reports as durable.
struct Queue {
    /// The number of kept writes whose notice is still outstanding after the step.
    kept: u64,
    /// The number of writes, kept or lost, that were issued before the step.
    issued: u64,
    /// Whether one of the issued writes is lost.
    is_losing: bool,
}

impl Queue {
    /// The number of stand-in writes that `Queue::of` queues in place of the lost writes.
    const STAND_INS: usize = 2;

    /// Summarises the queue before a step that reports `notices` writes as durable.
    ///
    /// The property `disk-is-fact` compares the node with its disk and queued writes, but the search has dropped the
    /// lost writes. So if there are lost writes, this function queues *stand-ins* for them: writes that overwrite the
    /// disk with the node's vote and log. The property then still checks the writes that the step issues.
    fn of(process: &mut Process, notices: usize) -> Queue {
        let (node, is_losing) = (&process.node, loses_writes(process));
        let [kept, issued] = [kept(process), node.disk.issued].map(|it| it.0 - notices as u64);
        if is_losing {
            let vote = node.vote();
            let (first, entries) = (node.log.base().index.next(), node.log.entries().to_vec());
            let writes: [Write; Queue::STAND_INS] = [
                Write {
                    vote: Some(vote),
                    log: Some(LogWrite::Install(node.log.snapshot().clone())),
                },
                Write { vote: None, log: Some(LogWrite::Append { first, entries }) },
            ];
            process.writes.extend(writes.map(|it| (node.disk.issued, it)));
        }
        Queue { kept, issued, is_losing }
    }

    /// Removes the writes that the step has issued from the queue, and returns them. Also removes the stand-ins, so
    /// that only the empty writes for outstanding notices remain.
    fn take_new_writes(&self, process: &mut Process) -> Result<Vec<Write>, Alarm> {
        let issued = process.node.disk.issued;
        let stand_ins = if self.is_losing { Queue::STAND_INS } else { 0 };
        let old = (1..=self.kept).chain(std::iter::repeat_n(self.issued, stand_ins));
        let marks = old.clone().chain(self.issued + 1..=issued.0);
        let is_numbered =
            issued.0 >= self.issued && process.writes.iter().map(|it| it.0.0).eq(marks);
        require(is_numbered, Condition::NumbersWrites)?;
        require(process.outbox.iter().all(|it| it.0 <= issued), Condition::WaitsForIssuedWrite)?;
        let old = old.count();
        let new = process.writes.drain(old..).map(|(_, write)| write).collect();
        process.writes.truncate(old - stand_ins);
        Ok(new)
    }
}

/// If a step requests votes, returns how many writes must be reported durable before the real server would send the
/// requests.
fn asks_after(taken: &Taken, process: &Process) -> Option<u8> {
    let sent = taken.sent.iter().map(|it| (0, it));
    let all = sent.chain(process.outbox.iter().map(|(mark, it)| (saturated(mark.0), it)));
    all.filter(|(_, it)| matches!(it.message, Message::RequestVote(_))).map(|it| it.0).min()
}

/// Returns the queued tasks of the state machine, up to the first task that waits for a lost write. Their marks are
/// reset to 0, so that the tasks can be compared before and after a step.
fn runnable(server: &Server) -> Vec<ApplyTask> {
    let Some(process) = &server.process else { return Vec::new() };
    let unless_lost = |task: &ApplyTask| match task {
        ApplyTask::Entry(..) => Some(task.clone()),
        ApplyTask::Restore(snapshot, mark) => {
            (*mark <= kept(process)).then(|| ApplyTask::Restore(snapshot.clone(), Mark(0)))
        }
    };
    process.apply_queue.iter().map_while(unless_lost).collect()
}

/// Erases the disk, except for the entries that its log shares with the node's log. This is sound because no check
/// passes more easily with less on the disk.
fn forget_disk(server: &mut Server) {
    let UnfoldedServer { log, durable, .. } = UnfoldedServer::of(server);
    server.disk = PersistentState { log: durable.shared_with(&log), ..PersistentState::default() };
}
