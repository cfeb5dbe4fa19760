//! Gives a leader's [guesses](Guess) every value: each `next_index`, each pace, and the followers that have answered.
//!
//! A node is stored with its lowest guesses, and stands for all nodes that differ from it in guesses within their ranges.
//! A step that does not read a guess is the same for all of its values. So the step is taken once, and then again only for
//! the other values of what it has read. That assumes nothing about how raft-core uses its guesses.
//!
//! # Invariant
//!
//! If no step has a [`Flaw`], the nodes after a step are again among those that the [forgetful](forget) result stands for.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use raft_core::{Guess, Index, Node, Pace, Role, Watcher};
use raft_view::protocol::{Memory, are_equal};

use super::rename::{Alike, PLACES, Renaming};
use super::server::leadership;
use super::{id, place};

/// Some guesses, as bits: the `next_index` of each place, then its pace, then the followers that have answered.
pub(crate) type Reads = u32;

const PACES: usize = PLACES;
const ANSWERED: usize = 2 * PLACES;

/// Why the result of a step does not stand for those of all values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    /// A `next_index` is not above the match index, or not within the log, or a guess is about no other server.
    OutOfRange,
    /// A guess was moved or copied to another follower or another field, where nothing would give it every value.
    Moved,
}

/// A value for each guess. It stands for all that agree with it on the `decided` guesses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Values {
    /// How far each `next_index` is above its lowest value.
    ahead: [u8; PLACES],
    /// Sets of places, as bits.
    replicating: u8,
    answered: u8,
    decided: Reads,
}

/// The guesses that a step has left. Their `decided` ones are those that it has not replaced.
pub(crate) type Left = Result<Values, Flaw>;

/// Sets one bit when its guess is read. Only the thread that owns the [`Guesses`] uses it.
struct Bit(&'static Register, Reads);

/// It has a cache line of its own, because each thread writes to one.
#[repr(align(128))]
struct Register(AtomicU32);

impl Watcher for Bit {
    fn note_read(&self) {
        let Bit(Register(reads), bit) = self;
        reads.store(reads.load(Relaxed) | bit, Relaxed);
    }
}

type Watchers = &'static [Bit; ANSWERED + 1];

/// A guess is `Copy`, so its watcher has to live for ever. Those that nobody uses wait here.
static UNUSED: Mutex<Vec<Watchers>> = Mutex::new(Vec::new());

/// The guesses of one node, with their ranges.
pub(crate) struct Guesses {
    watchers: Watchers,
    matched: [Index; PLACES],
    last: Index,
    /// The places of the other servers, as bits.
    others: u8,
}

impl Drop for Guesses {
    fn drop(&mut self) {
        UNUSED.lock().unwrap_or_else(PoisonError::into_inner).push(self.watchers);
    }
}

/// Returns whether the followers that have answered take every value. Without check quorum they stay in the state, where
/// they cost nothing, because raft-core notes none.
fn varies_answers(node: &Node) -> bool {
    node.config.stability.check_quorum
}

/// Gives a node its lowest guesses, without watchers.
pub(crate) fn forget(node: &mut Node) {
    let varies_answers = varies_answers(node);
    let Role::Leader(leadership) = &mut node.role else { return };
    if varies_answers {
        leadership.answered = Guess::default();
    }
    for progress in leadership.followers.values_mut() {
        progress.next_index = progress.match_index.next().into();
        progress.pace = Pace::Probe.into();
    }
}

fn places(set: u8) -> impl Iterator<Item = usize> {
    (0..PLACES).filter(move |at| set >> at & 1 == 1)
}

impl Values {
    /// Returns whether no follower has answered, as in a stored node.
    pub(crate) fn has_no_answers(&self) -> bool {
        self.answered == 0
    }
}

impl Guesses {
    pub(crate) fn of(node: &Node, servers: usize) -> Guesses {
        let unused = UNUSED.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let watchers = unused.unwrap_or_else(|| {
            let register = &*Box::leak(Box::new(Register(AtomicU32::new(0))));
            Box::leak(Box::new(std::array::from_fn(|at| Bit(register, 1 << at))))
        });
        let followers = leadership(node).map(|it| &it.followers);
        let matched = |at| followers?.get(&id(at)).map(|it| it.match_index);
        Guesses {
            watchers,
            matched: std::array::from_fn(|at| matched(at).unwrap_or_default()),
            last: node.log.last_index(),
            others: (0..servers).filter(|at| id(*at) != node.id()).map(|at| 1 << at).sum(),
        }
    }

    /// Gives watched values to the node, or to its renaming `by`. Values and reads keep the places of the original.
    pub(crate) fn fill(&self, node: &mut Node, values: &Values, by: &Renaming) {
        let varies_answers = varies_answers(node);
        let Role::Leader(leadership) = &mut node.role else { return };
        for (follower, progress) in &mut leadership.followers {
            let at = place(by.original(*follower));
            let next_index = progress.match_index.plus(1 + usize::from(values.ahead[at]));
            let pace =
                if values.replicating >> at & 1 == 1 { Pace::Replicate } else { Pace::Probe };
            progress.next_index = Guess::watched(next_index, &self.watchers[at]);
            progress.pace = Guess::watched(pace, &self.watchers[PACES + at]);
        }
        if varies_answers {
            let mut answered = BTreeSet::new();
            answered.extend(places(values.answered).map(|at| by.id(id(at))));
            leadership.answered = Guess::watched(answered, &self.watchers[ANSWERED]);
        }
    }

    /// Returns what some work returns, and the guesses that it reads.
    pub(crate) fn watch<T>(&self, work: impl FnOnce() -> T) -> (T, Reads) {
        let Bit(Register(reads), _) = self.watchers[0];
        reads.store(0, Relaxed);
        (work(), reads.load(Relaxed))
    }

    /// Returns the guesses of a [filled](Guesses::fill) node after steps that have made these reads.
    pub(crate) fn left(&self, node: &Node, reads: Reads, by: &Renaming) -> Left {
        let mut left = Values::default();
        let Some(leadership) = leadership(node) else { return Ok(left) };
        let last = node.log.last_index();
        let place_of = |server| {
            let at = place(by.original(server));
            (at < PLACES && self.others >> at & 1 == 1).then_some(at).ok_or(Flaw::OutOfRange)
        };
        for (follower, progress) in &leadership.followers {
            let at = place_of(*follower)?;
            let (next_index, keeps_next) = self.watch(|| *progress.next_index);
            let (pace, keeps_pace) = self.watch(|| *progress.pace);
            if keeps_next & !(1 << at) != 0 || keeps_pace & !(1 << (PACES + at)) != 0 {
                return Err(Flaw::Moved);
            }
            // An unread `next_index` can have any value of its former range.
            let has_narrowed = progress.match_index > self.matched[at] || last < self.last;
            let is_in_range = progress.match_index < next_index && next_index <= last.next();
            if !is_in_range || keeps_next & !reads != 0 && has_narrowed {
                return Err(Flaw::OutOfRange);
            }
            let ahead = next_index.since(progress.match_index.next());
            left.ahead[at] = ahead.try_into().map_err(|_| Flaw::OutOfRange)?;
            left.replicating |= u8::from(pace == Pace::Replicate) << at;
            left.decided |= keeps_next | keeps_pace;
        }
        let (answered, keeps_answered) = self.watch(|| &*leadership.answered);
        for follower in answered {
            left.answered |= 1 << place_of(*follower)?;
        }
        Ok(Values { decided: left.decided | keeps_answered, ..left })
    }

    /// Returns whether a node that has [forgotten](forget) its guesses still has one somewhere.
    pub(crate) fn has_strays(&self, node: &Node) -> bool {
        let memory = &Memory::new();
        self.watch(|| are_equal((node, memory), (node, memory))).1 != 0
    }

    /// After a step with `values` has made these reads, adds values for all that it does not stand for. Among followers that
    /// are `alike`, it adds only ascending values of `next_index`, of which the others are renamings.
    pub(crate) fn add_others(
        &self,
        mut values: Values,
        reads: Reads,
        alike: &Alike,
        open: &mut Vec<Values>,
    ) {
        let mut undecided = reads & !values.decided;
        while undecided != 0 {
            let bit = undecided.trailing_zeros() as usize;
            undecided &= undecided - 1;
            values.decided |= 1 << bit;
            if bit == ANSWERED {
                let sets = (1..=self.others).filter(|it| it & !self.others == 0);
                open.extend(sets.map(|answered| Values { answered, ..values }));
            } else if let Some(at) = bit.checked_sub(PACES) {
                open.push(Values { replicating: values.replicating | 1 << at, ..values });
            } else {
                let highest = self.last.since(self.matched[bit]).try_into().unwrap_or(u8::MAX);
                let follows =
                    |at: &usize| alike[*at] == alike[bit] && values.decided >> at & 1 == 0;
                for ahead in (values.ahead[bit]..=highest).skip(1) {
                    let mut other = values;
                    for at in (bit + 1..PLACES).filter(follows).chain([bit]) {
                        other.ahead[at] = other.ahead[at].max(ahead);
                    }
                    open.push(other);
                }
            }
        }
    }
}
