//! The change feed: the latest applied commands of one server, which all its subscribers share.

use std::collections::VecDeque;
use std::fmt;
use std::marker::PhantomData;

use raft_core::{Bytes, Index};
use raft_node::EntryRef;
use tokio::sync::watch;

use crate::encoding::{decode, decode_known_fields};
use crate::replicated::Replicated;

/// The number of commands that are kept for subscribers.
const COMMANDS: usize = 65_536;

/// An event from a [`Subscription`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event<C, A> {
    /// The next command that this server applied. A deduplicated retry produces no event.
    Applied {
        /// The command's log index, the same on every server. Indexes increase but need not be consecutive.
        index: Index,
        /// The command.
        command: C,
        /// The answer, or `None` if it could not be encoded.
        answer: Option<A>,
    },
    /// Commands may have been skipped, because the subscriber fell behind or a snapshot replaced the state. Query the
    /// state to resynchronize.
    Gap {
        /// Events resume after this index, which this server has already applied.
        through: Index,
    },
}

/// A change feed of the commands that one server applies, in log order.
///
/// It exerts no backpressure on commands, and does not keep the server running.
pub struct Subscription<S: Replicated> {
    recent: watch::Receiver<Recent>,
    position: Index,
    state: PhantomData<fn() -> S>,
}

impl<S: Replicated> fmt::Debug for Subscription<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("position", &self.position).finish_non_exhaustive()
    }
}

impl<S: Replicated> Subscription<S> {
    /// Returns the current position: the next event comes after this index.
    pub fn position(&self) -> Index {
        self.position
    }

    /// Waits for the next event. Returns `None` once the server has stopped and all events are consumed. This method is
    /// cancel safe: dropping the future loses no event.
    pub async fn next(&mut self) -> Option<Event<S::Command, S::Answer>> {
        let position = self.position;
        let is_ready = |it: &Recent| it.has_ended || it.after(position).is_some();
        let (index, kept) = self.recent.wait_for(is_ready).await.ok()?.after(position)?;
        self.position = index;
        // A command can be nested too deeply for the stack of this thread.
        let applied = kept.and_then(|Kept { command, answer }| {
            let answer = decode_known_fields(answer.as_slice()).ok();
            Some(Event::Applied { index, command: decode(command.as_slice()).ok()?, answer })
        });
        Some(applied.unwrap_or(Event::Gap { through: index }))
    }
}

#[derive(Clone)]
struct Kept {
    command: Bytes,
    answer: Bytes,
}

impl Kept {
    fn bytes(&self) -> usize {
        self.command.as_slice().len() + self.answer.as_slice().len()
    }
}

#[derive(Default)]
struct Recent {
    /// Nothing is kept until the first subscription.
    is_wanted: bool,
    has_ended: bool,
    applied: Index,
    /// `commands` has all commands after this index.
    skipped: Index,
    commands: VecDeque<(Index, Kept)>,
    /// The bytes of these commands and their answers, and the limit on that.
    bytes: usize,
    limit: usize,
}

impl Recent {
    /// Returns the next command after an index, or the end of a gap.
    fn after(&self, position: Index) -> Option<(Index, Option<Kept>)> {
        if position < self.skipped {
            // With the oldest command that is kept, a slow subscriber would meet the next gap at once.
            return Some((self.applied, None));
        }
        let next = self.commands.partition_point(|(index, _)| *index <= position);
        self.commands.get(next).map(|(index, kept)| (*index, Some(kept.clone())))
    }

    fn push(&mut self, index: Index, kept: Kept) {
        self.bytes += kept.bytes();
        self.commands.push_back((index, kept));
        while (self.commands.len() > COMMANDS || self.bytes > self.limit)
            && let Some((index, oldest)) = self.commands.pop_front()
        {
            (self.skipped, self.bytes) = (index, self.bytes - oldest.bytes());
        }
    }
}

pub(crate) struct Feed(watch::Sender<Recent>);

impl Feed {
    pub(crate) fn new(limit: usize) -> Feed {
        Feed(watch::Sender::new(Recent { limit, ..Recent::default() }))
    }

    /// Subscribes after an index, or after all that is applied.
    pub(crate) fn subscribe<S: Replicated>(&self, after: Option<Index>) -> Subscription<S> {
        self.0.send_if_modified(|recent| !std::mem::replace(&mut recent.is_wanted, true));
        let position = after.unwrap_or_else(|| self.0.borrow().applied);
        Subscription { recent: self.0.subscribe(), position, state: PhantomData }
    }

    pub(crate) fn publish(&self, first: Index, entries: &[EntryRef<'_>], answers: &[Bytes]) {
        self.0.send_if_modified(|recent| {
            for (index, (entry, answer)) in (first.0..).map(Index).zip(entries.iter().zip(answers))
            {
                match entry.command {
                    Some(command) if recent.is_wanted => {
                        recent
                            .push(index, Kept { command: command.into(), answer: answer.clone() });
                    }
                    Some(_) => recent.skipped = index,
                    None => {}
                }
                recent.applied = index;
            }
            recent.is_wanted
        });
    }

    /// Notes that the state has reached an index without its commands.
    pub(crate) fn skip_to(&self, index: Index) {
        self.0.send_modify(|recent| {
            let Recent { is_wanted, limit, .. } = *recent;
            *recent =
                Recent { is_wanted, limit, applied: index, skipped: index, ..Recent::default() };
        });
    }

    pub(crate) fn end(&self) {
        self.0.send_modify(|recent| recent.has_ended = true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscriber_meets_a_gap_exactly_when_its_next_command_is_beyond_a_limit() {
        for (size, room) in [(0, COMMANDS as u64), (8, 64)] {
            let bytes = Bytes::from(vec![0; size]);
            let mut recent = Recent { applied: Index(room + 1), limit: 1024, ..Recent::default() };
            for index in 1..=room + 1 {
                recent.push(Index(index), Kept { command: bytes.clone(), answer: bytes.clone() });
            }
            let after =
                |index| recent.after(Index(index)).map(|(next, kept)| (next.0, kept.is_some()));
            assert_eq!(
                [0, 1, room + 1].map(after),
                [Some((room + 1, false)), Some((2, true)), None]
            );
        }
    }
}
