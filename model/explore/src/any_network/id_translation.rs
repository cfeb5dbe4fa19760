//! Translates the numbers of interned values for a reader that has other numbers: another process, or the
//! process that resumes from a checkpoint.
//!
//! A writer sends each content once, before the first number that refers to it. A reader interns
//! the content and notes its own number for it. So states are compared as exactly as within one
//! process, and no hash stands for a content.

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use super::state::{Messages, Tuple};
use crate::message_set::{MessageId, MessageSets, SetId};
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

/// The numbers whose contents a reader lacks. Message sets come with their contents already, because those are only
/// numbers, whose type does not depend on the system.
#[derive(Default)]
struct Lacking {
    messages: Vec<MessageId>,
    sets: Vec<(SetId, Vec<MessageId>)>,
    servers: Vec<ServerId>,
    used: Vec<UsedId>,
    histories: Vec<HistoryId>,
}

impl Defined {
    /// Returns the contents that the reader lacks for these tuples and messages. From now on it has them.
    pub(crate) fn define<'s, S: System>(
        &mut self,
        cache: &Cache<S>,
        mut tuples: impl Iterator<Item = &'s Tuple>,
        mut messages: impl Iterator<Item = &'s Messages>,
    ) -> Definitions<S> {
        let lacking = self.add(&cache.sets, cache.server_count(), &mut tuples, &mut messages);
        Definitions::of(cache, lacking)
    }

    // Not generic, so that it is compiled once.
    fn add(
        &mut self,
        sets: &MessageSets,
        count: usize,
        tuples: &mut dyn Iterator<Item = &Tuple>,
        messages: &mut dyn Iterator<Item = &Messages>,
    ) -> Lacking {
        let mut lacking = Lacking::default();
        for set in messages.flat_map(|sets| &sets[..count]).filter(|set| self.sets.insert(**set)) {
            let content = sets.messages(*set);
            add_new(&mut self.messages, content, &mut lacking.messages);
            lacking.sets.push((*set, content.to_vec()));
        }
        for tuple in tuples {
            add_new(&mut self.servers, &tuple.servers[..count], &mut lacking.servers);
            add_new(&mut self.used, &[tuple.used], &mut lacking.used);
            add_new(&mut self.histories, &[tuple.history], &mut lacking.histories);
        }
        lacking
    }
}

/// Adds each of `ids` that is not in `defined` yet to `defined` and to `lacking`.
fn add_new(defined: &mut FxHashSet<u32>, ids: &[u32], lacking: &mut Vec<u32>) {
    lacking.extend(ids.iter().filter(|id| defined.insert(**id)));
}

impl<S: System> Definitions<S> {
    fn of(cache: &Cache<S>, lacking: Lacking) -> Definitions<S> {
        let Lacking { messages, sets, servers, used, histories } = lacking;
        Definitions {
            messages: messages.iter().map(|id| (*id, cache.message(*id).clone())).collect(),
            sets,
            servers: servers.iter().map(|id| (*id, cache.server(*id).clone())).collect(),
            used: used.iter().map(|id| (*id, cache.used(*id))).collect(),
            histories: histories.iter().map(|id| (*id, cache.history(*id).clone())).collect(),
        }
    }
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
            self.sets.insert(*id, cache.set_of(self.own_messages(messages)?.into_iter()));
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

    fn own_messages(&self, messages: &[MessageId]) -> Option<Vec<MessageId>> {
        messages.iter().map(|id| self.messages.get(id).copied()).collect()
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
