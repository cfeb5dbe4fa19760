//! The obligation `heartbeat-finds-gap`: after lost messages, heartbeats alone get replication going again.
//!
//! Rafts probe in many ways: with or without entries, at the next index or at the match index, with the snapshot at once
//! or only after a rejection. So no single message is prescribed. Instead the leader talks to an ideal follower, and
//! must raise that follower's match index.

use std::collections::VecDeque;

use raft_core::{
    AppendEntriesReply, AppendOutcome, Effect, Entry, Index, Input, InstallOutcome,
    InstallSnapshotReply, Message, Node, NodeId,
};
use raft_view::obligations::whole_log::{last, up_to};

use super::step::{Kept, Step, leadership, next_report, sent};
use crate::well_formed::need;

/// The heartbeats that the leader gets, besides one for each entry of its log. That suffices for a leader that waits for
/// a few heartbeats before it retries, and then goes back by one entry for each heartbeat.
const SPARE_HEARTBEATS: usize = 8;

/// The maximum number of replies and reports between two heartbeats. It ends an exchange that goes on for ever.
const MAX_INPUTS_PER_HEARTBEAT: usize = 256;

pub(super) fn heartbeat_finds_gap(step: &Step<'_>) -> Kept {
    let (Input::Heartbeat, Some(led)) = (step.input, leadership(step.before)) else {
        return Ok(());
    };
    let end = last(step.log).index;
    for (&id, progress) in led.followers.iter().filter(|it| it.1.match_index < end) {
        let catches_up = |has| {
            Follower { id, log: step.log, has }.gets_matched_beyond(step, progress.match_index)
        };
        let lacks_snapshot = progress.match_index < step.before.log.base().index;
        need(
            catches_up(progress.match_index),
            if lacks_snapshot {
                "the leader's heartbeats never bring a follower the snapshot that it lacks"
            } else {
                "the leader's heartbeats never bring a follower the entries that it lacks"
            },
        )?;
        need(catches_up(end), "the leader's heartbeats never replace a lost acknowledgement")?;
    }
    Ok(())
}

/// A follower that has a prefix of the leader's log, and answers at once.
struct Follower<'s> {
    id: NodeId,
    /// The leader's whole log.
    log: &'s [Entry],
    /// The end of the prefix.
    has: Index,
}

impl Follower<'_> {
    /// Returns whether the leader raises this follower's match index above `matched`, when the exchange begins with the
    /// heartbeat of `step` and nothing is lost any more.
    fn gets_matched_beyond(mut self, step: &Step<'_>, matched: Index) -> bool {
        let mut leader = step.after.clone();
        let mut replies: VecDeque<Input> = self.answer_all(step.effects).collect();
        let (mut heartbeats, mut inputs) = (SPARE_HEARTBEATS + self.log.len(), 0);
        while self.match_index(&leader).is_some_and(|it| it <= matched) {
            inputs += 1;
            let input = match replies.pop_front().or_else(|| next_report(&leader)) {
                Some(input) if inputs <= MAX_INPUTS_PER_HEARTBEAT => input,
                None if heartbeats > 0 => {
                    (heartbeats, inputs) = (heartbeats - 1, 0);
                    Input::Heartbeat
                }
                _ => return false,
            };
            // A step without a result is a fault of its own.
            let Some((after, effects)) = step.take(&leader, input) else { return true };
            leader = after;
            replies.extend(self.answer_all(&effects));
        }
        true
    }

    /// Returns `None` if the node has stepped down or has removed this follower. It then owes it nothing.
    fn match_index(&self, leader: &Node) -> Option<Index> {
        Some(leadership(leader)?.followers.get(&self.id)?.match_index)
    }

    fn answer_all(&mut self, effects: &[Effect]) -> impl Iterator<Item = Input> {
        let from = self.id;
        sent(effects, from)
            .filter_map(move |it| Some(Input::Receive { from, message: self.answer(it)? }))
    }

    /// Answers as in Figures 2 and 13.
    fn answer(&mut self, request: &Message) -> Option<Message> {
        match request {
            Message::AppendEntries(it) => {
                let prev_log_index = it.prev_log.index;
                let outcome = if prev_log_index <= self.has {
                    let match_index = prev_log_index.plus(it.entries.len());
                    self.has = self.has.max(match_index);
                    AppendOutcome::Matched { match_index }
                } else {
                    AppendOutcome::Conflict {
                        prev_log_index,
                        hint: last(up_to(self.log, self.has)),
                    }
                };
                let (term, read_round) = (it.term, it.read_round);
                Some(Message::AppendEntriesReply(AppendEntriesReply { term, outcome, read_round }))
            }
            Message::InstallSnapshot(it) => {
                let last_included_index = it.snapshot.last_included_index;
                self.has = self.has.max(last_included_index);
                let (term, read_round) = (it.term, it.read_round);
                let outcome = InstallOutcome::Covered { last_included_index };
                Some(Message::InstallSnapshotReply(InstallSnapshotReply {
                    term,
                    outcome,
                    read_round,
                }))
            }
            _ => None,
        }
    }
}
