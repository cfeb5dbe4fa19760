//! Bugs that are aimed at the prophecy about writes and at the guesses. Each changes the input or the result of a step.

use raft_core::{
    AppendEntries, AppendOutcome, Config, Effect, HaltReason, Index, Input, Leadership, LogWrite,
    Mark, Message, Node, NodeId, Pace, Paper, PersistentState, Progress, Role, TermAt, TimeoutNow,
    Unsynced, Write,
};
use raft_view::protocol::{Memory, Protocol};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DiskBug {
    /// A request that has overtaken another is acknowledged once the next write is durable.
    ParksGap,
    /// A restore waits for the write before that of its snapshot, if the step has written its term too.
    RestoresEarly,
    /// The notice of one write is taken for that of all.
    NoticeIsForAll,
    /// A compaction is taken to make the whole log durable.
    CompactionIsSync,
    /// Any notice is taken for that of the vote.
    OldNoticeClearsVote,
    /// An installed snapshot is taken to be durable at once.
    InstallIsDurable,
    /// A new term forgets which entries are not durable.
    NewTermForgetsUnsynced,
    /// A heartbeat withdraws the entries after its position that are not durable yet.
    DropsUnsyncedTail,
    /// A vote is not written while the write of its term is pending.
    JoinsPendingVote,
    /// The reply to a snapshot waits only for the term.
    SnapshotReplyIsEarly,
    /// A vote leaves before it is written.
    VotesEarly,
    /// Entries are applied while the term in which they were committed is not durable.
    AppliesInUnsyncedTerm,
    /// A request for a pre-vote claims a far longer log.
    Boasts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GuessBug {
    /// A leader that is elected again takes for stored what it had sent in its earlier term.
    TableSurvives,
    /// After a refusal, the index of the next probe is taken for a match.
    ProbeIsMatch,
    /// A snapshot is taken for stored when it is sent.
    SnapshotSentIsStored,
    /// The target of a transfer is taken to be caught up once all is sent to it.
    TransferWhenSent,
    /// Any contact since the last check of the quorum confirms a read.
    ReadByContact,
    /// An acknowledgement counts for all that has been sent since.
    AckCreditsPipeline,
    /// A stale leader's request counts as contact with a follower.
    RequestIsContact,
    /// A heartbeat moves each next index beyond the log.
    Overshoots,
    /// A message gives all followers the pace of its sender.
    SharesPace,
}

fn leadership(node: &mut Node) -> Option<&mut Leadership> {
    if let Role::Leader(leadership) = &mut node.role { Some(leadership) } else { None }
}

fn progress(node: &mut Node, follower: NodeId) -> Option<&mut Progress> {
    leadership(node)?.followers.get_mut(&follower)
}

/// Returns the messages of a step, each with the write that it waits for.
fn sends(effects: &mut [Effect]) -> impl Iterator<Item = (&mut Message, &mut Option<Mark>)> {
    effects.iter_mut().filter_map(|it| match it {
        Effect::Send { message, after, .. } => Some((message, after)),
        _ => None,
    })
}

fn written(effects: &[Effect]) -> Option<&Write> {
    effects.iter().rev().find_map(|it| match it {
        Effect::Persist { write, .. } => Some(write),
        _ => None,
    })
}

impl DiskBug {
    fn before_step(self, node: &mut Node, input: &mut Input) {
        match (self, input) {
            (DiskBug::NoticeIsForAll, Input::Durable { mark }) => *mark = node.disk.issued,
            (DiskBug::OldNoticeClearsVote, Input::Durable { .. }) => node.disk.unsynced_vote = None,
            (DiskBug::NewTermForgetsUnsynced, Input::Receive { message, .. })
                if message.term() > node.current_term =>
            {
                node.disk.unsynced.clear();
            }
            _ => {}
        }
    }

    fn after_request(self, node: &mut Node, request: &AppendEntries, effects: &mut Vec<Effect>) {
        let (previous, mark) = (request.prev_log.index, node.disk.issued.next());
        let has_previous = node.log.term_at(previous) == TermAt::Present(request.prev_log.term);
        let is_unsynced = node.durable_index().max(node.commit_index) <= previous;
        if self == DiskBug::ParksGap && previous > node.log.last_index() {
            for (message, after) in sends(effects) {
                let Message::AppendEntriesReply(reply) = message else { continue };
                (reply.outcome, *after) =
                    (AppendOutcome::Matched { match_index: previous }, Some(mark));
            }
        } else if self == DiskBug::DropsUnsyncedTail
            && request.entries.is_empty()
            && has_previous
            && is_unsynced
            && previous < node.log.last_index()
        {
            let first = previous.next();
            node.log.truncate_from(first);
            node.disk.issued = mark;
            node.disk.unsynced.retain(|it| it.first < first);
            node.disk.unsynced.push_back(Unsynced { first, mark });
            let log = Some(LogWrite::Append { first, entries: Vec::new() });
            effects.push(Effect::Persist { mark, write: Write { vote: None, log } });
        }
    }

    fn after_step(self, before: &Node, node: &mut Node, effects: &mut Vec<Effect>) {
        let Write { vote, log } = written(effects).cloned().unwrap_or_default();
        let keeps_term = node.current_term == before.current_term;
        match (self, log) {
            (DiskBug::CompactionIsSync, Some(LogWrite::Compact(_)))
            | (DiskBug::InstallIsDurable, Some(LogWrite::Install(_))) => node.disk.unsynced.clear(),
            (DiskBug::RestoresEarly, _) if !keeps_term => {
                for effect in effects {
                    if let Effect::Restore { after, .. } = effect {
                        after.0 -= 1;
                    }
                }
            }
            (DiskBug::JoinsPendingVote, None)
                if vote.is_some() && keeps_term && before.disk.unsynced_vote.is_some() =>
            {
                node.disk = before.disk.clone();
                effects.retain(|it| !matches!(it, Effect::Persist { .. }));
                sends(effects).for_each(|(_, after)| *after = Some(before.disk.issued));
            }
            (DiskBug::AppliesInUnsyncedTerm, _) => {
                let (first, last) = (node.apply_requested.next(), node.durable_index());
                let count = last.min(node.commit_index).since(node.apply_requested);
                let entries = node.log.entries_from(first, count.try_into().unwrap()).to_vec();
                node.apply_requested = node.apply_requested.plus(entries.len());
                effects.extend((!entries.is_empty()).then_some(Effect::Apply { first, entries }));
            }
            _ => sends(effects).for_each(|(message, after)| match (self, message) {
                (DiskBug::SnapshotReplyIsEarly, Message::InstallSnapshotReply(_)) => {
                    *after = node.disk.unsynced_vote;
                }
                (DiskBug::VotesEarly, Message::RequestVoteReply(_)) => *after = None,
                (DiskBug::Boasts, Message::PreVote(request)) => request.last_log.index.0 += 100,
                _ => {}
            }),
        }
    }
}

impl Protocol for DiskBug {
    fn step(&self, node: &mut Node, memory: &mut Memory, mut input: Input, out: &mut Vec<Effect>) {
        let (before, effects) = (node.clone(), &mut Vec::new());
        self.before_step(node, &mut input);
        Paper.step(node, memory, input.clone(), effects);
        if let Input::Receive { message: Message::AppendEntries(request), .. } = &input
            && request.term == node.current_term
        {
            self.after_request(node, request, effects);
        }
        self.after_step(&before, node, effects);
        out.append(effects);
    }

    fn restart(
        &self,
        of: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Paper.restart(of, disk, applied)
    }
}

impl GuessBug {
    fn on_message(self, node: &mut Node, from: NodeId, message: &mut Message) -> Option<()> {
        let (is_stale, known) = (message.term() < node.current_term, *progress(node, from)?);
        match (self, message) {
            (GuessBug::AckCreditsPipeline, Message::AppendEntriesReply(reply)) => {
                let AppendOutcome::Matched { match_index } = &mut reply.outcome else {
                    return None;
                };
                if *match_index > known.match_index && known.pace == Pace::Replicate {
                    *match_index = known.next_index.prev().max(*match_index);
                }
            }
            (GuessBug::RequestIsContact, Message::AppendEntries(_)) if is_stale => {
                leadership(node)?.answered.insert(from);
            }
            (GuessBug::SharesPace, _) => {
                leadership(node)?.followers.values_mut().for_each(|it| it.pace = known.pace);
            }
            _ => {}
        }
        Some(())
    }

    fn after_step(self, node: &mut Node, input: &Input, effects: &mut Vec<Effect>) -> Option<()> {
        let (own, term, last) = (node.id(), node.current_term, node.log.last_index());
        let (members, applied) = (node.membership.clone(), node.last_applied);
        match (self, input) {
            (
                GuessBug::ProbeIsMatch,
                Input::Receive { from, message: Message::AppendEntriesReply(reply) },
            ) if reply.term == term && matches!(reply.outcome, AppendOutcome::Conflict { .. }) => {
                let known = progress(node, *from).filter(|it| it.pace == Pace::Probe)?;
                known.match_index = known.next_index.prev();
            }
            (GuessBug::SnapshotSentIsStored, _) => {
                let base = node.log.base().index;
                for effect in effects {
                    if let Effect::Send { to, message: Message::InstallSnapshot(_), .. } = effect {
                        let known = progress(node, *to)?;
                        (known.match_index, known.next_index) = (base, base.next().into());
                    }
                }
            }
            (GuessBug::TransferWhenSent, Input::TransferLeadership { to }) => {
                leadership(node).filter(|it| it.transfer == Some(*to))?;
                progress(node, *to).filter(|it| *it.next_index > last)?;
                let message = Message::TimeoutNow(TimeoutNow { term });
                effects.push(Effect::Send { to: *to, message, after: None });
            }
            (GuessBug::ReadByContact, Input::Read { .. }) => {
                let Leadership { reads, answered, .. } = leadership(node)?;
                let read = reads.pop_front_if(|read| {
                    read.read_index <= applied
                        && members.has_majority(|id| id == own || answered.contains(&id))
                })?;
                effects.push(Effect::ReadReady { id: read.id, read_index: read.read_index });
            }
            (GuessBug::Overshoots, Input::Heartbeat) => {
                let followers = leadership(node)?.followers.values_mut();
                followers.for_each(|it| it.next_index = last.plus(2).into());
            }
            _ => {}
        }
        Some(())
    }
}

/// Keeps in the memory what a deposed leader had sent, and credits it after the next election.
fn carry_table(before: &Role, node: &mut Node, memory: &mut Memory) {
    let last = node.log.last_index();
    match (before, &mut node.role) {
        (Role::Leader(_), Role::Leader(_)) => {}
        (Role::Leader(led), _) => {
            let replicating = led.followers.iter().filter(|(_, it)| it.pace == Pace::Replicate);
            memory.extend(replicating.map(|(id, it)| (*id, it.next_index.prev())));
        }
        (_, Role::Leader(leads)) => {
            for (id, sent) in std::mem::take(memory) {
                leads.followers.get_mut(&id).unwrap().match_index = sent.min(last.prev());
            }
        }
        _ => {}
    }
}

impl Protocol for GuessBug {
    fn step(&self, node: &mut Node, memory: &mut Memory, mut input: Input, out: &mut Vec<Effect>) {
        let (before, effects) = (node.role.clone(), &mut Vec::new());
        if let Input::Receive { from, message } = &mut input {
            self.on_message(node, *from, message);
        }
        Paper.step(node, memory, input.clone(), effects);
        self.after_step(node, &input, effects);
        if *self == GuessBug::TableSurvives {
            carry_table(&before, node, memory);
        }
        out.append(effects);
    }

    fn restart(
        &self,
        of: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Paper.restart(of, disk, applied)
    }
}
