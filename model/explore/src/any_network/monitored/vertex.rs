//! The states of the search with a monitor.

use crate::any_network::state::{Messages, Tuple};
use crate::monitor::Judged;
use crate::system::System;
use crate::transition_cache::{Cache, Label};

/// An input, with the place of the server that takes it.
pub(super) type Move = (u8, Label);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct VertexKey {
    pub(super) tuple: Tuple,
    pub(super) memory: u32,
}

/// All states that differ only in their messages.
pub(super) struct Vertex {
    pub(super) key: VertexKey,
    /// An antichain: no state's live messages are a subset of another state's live messages.
    states: Vec<KeptState>,
    /// The messages whose delivery the monitor has judged. `None` until it has judged the state itself and the actions.
    pub(super) judged: Option<Messages>,
    /// The steps that the monitor forbids, or that change its memory.
    pub(super) exceptions: Box<[(Move, Judged)]>,
    /// Whether the system's checks can find anything here that they have not found in the state before.
    pub(super) needs_check: bool,
}

/// The messages of a state.
#[derive(Clone, Copy, Default)]
pub(super) struct Sent {
    pub(super) all: Messages,
    /// The messages that are not dead. In a search that merges no states, this equals `all`.
    pub(super) live: Messages,
}

pub(super) struct KeptState {
    pub(super) sent: Sent,
    pub(super) number: u32,
    is_expanded: bool,
}

fn is_subset<S: System>(cache: &Cache<S>, part: &Messages, whole: &Messages) -> bool {
    (0..cache.server_count()).all(|at| cache.sets.is_subset(part[at], whole[at]))
}

pub(super) fn union<S: System>(cache: &Cache<S>, a: &Messages, b: &Messages) -> Messages {
    std::array::from_fn(|at| cache.union(a[at], b[at]))
}

impl Vertex {
    pub(super) fn new(key: VertexKey, needs_check: bool) -> Vertex {
        Vertex { key, states: Vec::new(), judged: None, exceptions: Box::default(), needs_check }
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = &KeptState> {
        self.states.iter().filter(|it| !it.is_expanded)
    }

    pub(super) fn subsumes<S: System>(&self, cache: &Cache<S>, messages: &Messages) -> bool {
        self.states.iter().any(|it| is_subset(cache, messages, &it.sent.all))
    }

    /// Adds a state under the id `number`, and returns true. But if a kept state already has all of the new state's
    /// live messages, adds the other messages to that state instead, and returns false.
    pub(super) fn add<S: System>(&mut self, cache: &Cache<S>, mut sent: Sent, number: u32) -> bool {
        if let Some(kept) =
            self.states.iter_mut().find(|it| is_subset(cache, &sent.live, &it.sent.live))
        {
            let all = union(cache, &kept.sent.all, &sent.all);
            kept.is_expanded &= all == kept.sent.all;
            kept.sent.all = all;
            return false;
        }
        for old in self.states.extract_if(.., |it| is_subset(cache, &it.sent.live, &sent.live)) {
            sent.all = union(cache, &sent.all, &old.sent.all);
        }
        self.states.reserve_exact(1);
        self.states.push(KeptState { sent, number, is_expanded: false });
        true
    }

    /// Marks the waiting states as expanded, and replaces their messages by the saturated sets.
    pub(super) fn set_expanded(&mut self, saturated: &[Sent]) {
        for (state, sent) in self.states.iter_mut().filter(|it| !it.is_expanded).zip(saturated) {
            (state.sent, state.is_expanded) = (*sent, true);
        }
    }
}
