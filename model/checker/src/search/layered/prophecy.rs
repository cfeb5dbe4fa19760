//! A queued disk, by prophecy. A step that writes decides at once whether the write becomes durable in this run.
//!
//! - A *kept* write is on the disk at once, and the messages that wait for it leave at once. The node hears of it at any
//!   later time. An empty write in the queue stands for that notice.
//! - A *lost* write never reaches the disk, nor does a later one before the next crash. Its messages never leave.
//!
//! So a state has no outbox, and a message leaves in the term that it carries. A real state is one here in which the pending
//! writes are lost.
//!
//! A server whose term is only in a lost write is in a *lost term*, and a crash would take it back to an earlier term. But it
//! can only ask for pre-votes there, so the same crash before the lost term has the same result. It never crashes here.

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

pub(super) fn loses_writes(process: &Process) -> bool {
    process.node.disk.issued > kept(process)
}

/// Returns the mark of the newest kept write.
pub(super) fn kept(process: &Process) -> Mark {
    Mark(process.writes.len() as u64)
}

pub(super) fn is_in_lost_term(server: &Server) -> bool {
    server.current_term() > server.disk.current_term
}

/// Returns whether an action of the real model is one here. A crash keeps no write, because kept ones are on the disk.
pub(super) fn has_action(server: &Server, action: &Action) -> bool {
    !matches!(action, Action::Crash { writes_kept, .. } if *writes_kept > 0 || is_in_lost_term(server))
}

/// Returns the real state that a state stands for, as far as a query can see it. There is none while a notice is due.
pub(super) fn as_real(server: &Server) -> Option<Server> {
    server.process.iter().all(|it| it.writes.is_empty()).then_some(())?;
    let mut server = server.clone();
    if let Some(Process { node, writes, .. }) = &mut server.process {
        writes.extend((1..=node.disk.issued.0).map(|mark| (Mark(mark), Write::default())));
    }
    Some(server)
}

/// Returns all requests for pre-votes within the bounds, sorted. One that was sent in a lost term can reach a server of any
/// term, so every state gets these.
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

/// Returns whether a message that has left in this term would break `promise-is-durable` if it left only now. A real one
/// leaves when the node hears of its write, which can be in any later state.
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

#[derive(Clone, Copy)]
pub(super) struct Prophecy<'a> {
    pub(super) system: &'a BoundedCluster,
    /// Whether a query reads disks. Otherwise that of a server in a lost term is mostly forgotten, which saves states.
    pub(super) keeps_disks: bool,
}

impl Prophecy<'_> {
    /// Takes an action with the model's runtime and checks. Returns a result for each prophecy about its writes. `server` is
    /// a copy of `before`.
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
            // This property compares the node with its disk, and no real disk has a write whose notice is due.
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

    /// Puts some writes of a step on the disk, and loses the others.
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

/// The queue of a process before a step. The marks count from the newest write that the step gives notice of.
struct Queue {
    /// The kept writes whose notice is due after the step, and all that were issued before it.
    kept: u64,
    issued: u64,
    is_losing: bool,
}

impl Queue {
    /// The writes that stand for the lost ones.
    const STAND_INS: usize = 2;

    /// If the process loses writes, this queues some that turn any disk into the node's state. Then `disk-is-fact` checks
    /// those of the next step.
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

    /// Takes the writes of the step out of the queue, and leaves only the notices.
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

/// If a step asks for votes, returns of how many writes the node has to hear before its requests really leave.
fn asks_after(taken: &Taken, process: &Process) -> Option<u8> {
    let sent = taken.sent.iter().map(|it| (0, it));
    let all = sent.chain(process.outbox.iter().map(|(mark, it)| (saturated(mark.0), it)));
    all.filter(|(_, it)| matches!(it.message, Message::RequestVote(_))).map(|it| it.0).min()
}

/// Returns the tasks of the state machine that wait for no lost write, without their marks.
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

/// Cuts the disk down to the entries that the node's log shares with it. With less on the disk, no check passes more easily.
fn forget_disk(server: &mut Server) {
    let UnfoldedServer { log, durable, .. } = UnfoldedServer::of(server);
    server.disk = PersistentState { log: durable.shared_with(&log), ..PersistentState::default() };
}
