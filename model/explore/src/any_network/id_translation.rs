//! Translates the numbers of interned values for a reader that has other numbers: another process, or the
//! process that resumes from a checkpoint.
//!
//! A writer sends each content once, before the first number that refers to it. A reader interns
//! the content and notes its own number for it. So states are compared as exactly as within one
//! process, and no hash stands for a content.

use std::hash::Hash;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use super::state::{Messages, Tuple};
use crate::message_set::{MessageId, SetId};
use crate::system::{MAX_SERVERS, System};
use crate::transition_cache::{Cache, HistoryId, ServerId, UsedId};

/// The contents of numbers, in the order in which they refer to each other.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Definitions<S: System> {
    messages: Vec<(MessageId, S::Message)>,
    sets: Vec<(SetId, Vec<MessageId>)>,
    servers: Vec<(ServerId, S::Server)>,
    used: Vec<(UsedId, S::Used)>,
    histories: Vec<(HistoryId, S::History)>,
}

/// The numbers whose contents a reader has.
#[derive(Default)]
pub(crate) struct Defined {
    messages: FxHashSet<MessageId>,
    sets: FxHashSet<SetId>,
    servers: FxHashSet<ServerId>,
    used: FxHashSet<UsedId>,
    histories: FxHashSet<HistoryId>,
}

impl Defined {
    /// Returns the contents that the reader lacks for these tuples and messages. From now on it has them.
    pub(crate) fn define<'s, S: System>(
        &mut self,
        cache: &Cache<S>,
        tuples: impl Iterator<Item = &'s Tuple> + Clone,
        messages: impl Iterator<Item = &'s Messages>,
    ) -> Definitions<S> {
        let count = cache.server_count();
        let sets = messages.flat_map(|sets| &sets[..count]).copied();
        let sets = new_contents(&mut self.sets, sets, |id| cache.sets.messages(id).to_vec());
        let messages = sets.iter().flat_map(|(_, messages)| messages).copied();
        let servers = tuples.clone().flat_map(|tuple| &tuple.servers[..count]).copied();
        let (used, histories) = (tuples.clone().map(|it| it.used), tuples.map(|it| it.history));
        Definitions {
            messages: new_contents(&mut self.messages, messages, |id| cache.message(id).clone()),
            sets,
            servers: new_contents(&mut self.servers, servers, |id| cache.server(id).clone()),
            used: new_contents(&mut self.used, used, |id| cache.used(id)),
            histories: new_contents(&mut self.histories, histories, |id| cache.history(id).clone()),
        }
    }
}

/// Returns the numbers that are not `defined` yet, each once and with its content, and adds them.
fn new_contents<Id: Copy + Eq + Hash, T>(
    defined: &mut FxHashSet<Id>,
    ids: impl Iterator<Item = Id>,
    content: impl Fn(Id) -> T,
) -> Vec<(Id, T)> {
    ids.filter(|id| defined.insert(*id)).map(|id| (id, content(id))).collect()
}

/// A writer's numbers, each with the reader's own.
#[derive(Default)]
pub(crate) struct Translation {
    messages: FxHashMap<MessageId, MessageId>,
    sets: FxHashMap<SetId, SetId>,
    servers: FxHashMap<ServerId, ServerId>,
    used: FxHashMap<UsedId, UsedId>,
    histories: FxHashMap<HistoryId, HistoryId>,
}

impl Translation {
    /// Interns contents and notes their numbers. Returns `None` if a set has a message without a
    /// content, or if a message has a receiver that does not exist.
    pub(crate) fn learn<S: System>(
        &mut self,
        cache: &Cache<S>,
        definitions: &Definitions<S>,
    ) -> Option<()> {
        for (id, message) in &definitions.messages {
            if cache.system.receiver(message) >= cache.server_count() {
                return None;
            }
            self.messages.insert(*id, cache.intern_message(message));
        }
        for (id, messages) in &definitions.sets {
            let own: Option<Vec<_>> = messages.iter().map(|id| self.messages.get(id)).collect();
            self.sets.insert(*id, cache.set_of(own?.into_iter().copied()));
        }
        for (id, server) in &definitions.servers {
            self.servers.insert(*id, cache.intern_server(server));
        }
        for (id, used) in &definitions.used {
            self.used.insert(*id, cache.intern_used(*used));
        }
        for (id, history) in &definitions.histories {
            self.histories.insert(*id, cache.intern_history(history));
        }
        Some(())
    }

    /// Returns a tuple of `count` servers in the reader's numbers; none if a part has no content.
    pub(crate) fn tuple(&self, tuple: &Tuple, count: usize) -> Option<Tuple> {
        let mut servers = [0; MAX_SERVERS];
        for (own, id) in servers.iter_mut().zip(&tuple.servers[..count]) {
            *own = *self.servers.get(id)?;
        }
        let (used, history) = (self.used.get(&tuple.used)?, self.histories.get(&tuple.history)?);
        Some(Tuple { servers, used: *used, history: *history })
    }

    /// Returns the messages to `count` servers in the reader's numbers; none if a part has no
    /// content.
    pub(crate) fn messages(&self, messages: &Messages, count: usize) -> Option<Messages> {
        let mut own = [SetId::EMPTY; MAX_SERVERS];
        for (own, set) in own.iter_mut().zip(&messages[..count]) {
            *own = *self.sets.get(set)?;
        }
        Some(own)
    }
}
