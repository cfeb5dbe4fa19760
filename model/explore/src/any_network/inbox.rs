//! Inboxes and their numbers. An inbox is a server together with the messages that it may receive.
//!
//! The possible deliveries to a server depend only on its inbox, and its actions only on the server
//! and the budgets. States share inboxes. So each list of steps is computed once, with the inbox
//! after each delivery.

use std::sync::atomic::{AtomicU32, Ordering};

use crate::concurrent_map::ConcurrentMap;
use crate::hash::content_hash;
use crate::intern::{Interner, number, pair};
use crate::message_set::SetId;
use crate::system::{Findings, System};
use crate::transition_cache::{Cache, Label, Sends, ServerId, UsedId};

/// The number of an inbox.
pub(crate) type InboxId = u32;

/// A server, and the messages that it may receive and that can make a difference to it.
pub(crate) struct Inbox {
    pub(crate) server: ServerId,
    pub(crate) messages: SetId,
    /// The messages that the idle arrivals send.
    idle_sends: SendsId,
    /// The number of the list of its arrivals; [`UNKNOWN`] until somebody asks for it.
    arrivals: AtomicU32,
    /// The places of the servers to which this server sends refusals of these messages, as bits.
    refusals: u8,
    learns_from_refusals: bool,
}

impl Inbox {
    /// Returns whether the idle arrivals of both inboxes send the same messages.
    pub(crate) fn has_same_idle_sends(&self, other: &Inbox) -> bool {
        self.idle_sends == other.idle_sends
    }
}

/// The number of a list of messages to send.
type SendsId = u32;

const UNKNOWN: u32 = u32::MAX;

/// The arrival of a message that changes the server or adds facts to the history.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) transition: u32,
    /// The inbox after the arrival.
    pub(crate) next: InboxId,
}

/// The actions that a server can take by itself.
pub(crate) struct Actions {
    /// The messages that its idle actions send.
    pub(crate) idle_sends: Sends,
    /// The transitions of the other actions, each with the budgets after it.
    pub(crate) steps: Box<[(u32, UsedId)]>,
}

pub(crate) struct Inboxes<S: System> {
    pub(crate) cache: Cache<S>,
    ids: ConcurrentMap,
    items: boxcar::Vec<Inbox>,
    sends: Interner<Sends>,
    arrivals: boxcar::Vec<Box<[Arrival]>>,
    /// The inbox after messages were sent to it.
    additions: ConcurrentMap,
    /// The inbox after an action.
    after_actions: ConcurrentMap,
    /// The inbox without messages whose refusals make no difference.
    without_refused: ConcurrentMap,
    action_ids: ConcurrentMap,
    actions: boxcar::Vec<Actions>,
}

impl<S: System> Inboxes<S> {
    pub(crate) fn new(cache: Cache<S>) -> Inboxes<S> {
        Inboxes {
            cache,
            ids: ConcurrentMap::new(),
            items: boxcar::Vec::new(),
            sends: Interner::new(),
            arrivals: boxcar::Vec::new(),
            additions: ConcurrentMap::new(),
            after_actions: ConcurrentMap::new(),
            without_refused: ConcurrentMap::new(),
            action_ids: ConcurrentMap::new(),
            actions: boxcar::Vec::new(),
        }
    }

    /// Frees the memory of maps that have been replaced by larger ones.
    pub(crate) fn free_old_maps(&mut self) {
        let Inboxes { ids, additions, after_actions, without_refused, action_ids, .. } = self;
        for map in [ids, additions, after_actions, without_refused, action_ids] {
            map.free_old();
        }
        self.sends.free_old_maps();
        self.cache.free_old_maps();
    }

    pub(crate) fn get(&self, id: InboxId) -> &Inbox {
        &self.items[id as usize]
    }

    /// Returns the inbox of a server with the messages that were sent to it.
    ///
    /// Adds the findings of messages that make no difference to `findings`, and those of idle
    /// messages when the inbox is made, which is the first time that they matter.
    pub(crate) fn of(&self, server: ServerId, sent: SetId, findings: &mut Findings) -> InboxId {
        let messages = self.cache.relevant(server, sent, findings);
        self.of_relevant(server, messages, findings)
    }

    /// Returns the inbox of a server with messages that can all make a difference.
    pub(crate) fn of_relevant(
        &self,
        server: ServerId,
        messages: SetId,
        findings: &mut Findings,
    ) -> InboxId {
        self.ids.get_or_compute(pair(server, messages.0), || {
            let labels = self.cache.sets.messages(messages).iter().map(|id| Label::receive(*id));
            let idle_sends = self.idle_sends(Vec::new(), server, labels, findings);
            self.push(server, messages, &idle_sends, self.cache.refusals(server, messages))
        })
    }

    /// The inbox after messages were sent to it.
    pub(crate) fn add(&self, id: InboxId, sent: SetId, findings: &mut Findings) -> InboxId {
        self.additions.get_or_compute(pair(id, sent.0), || {
            let inbox = self.get(id);
            let server = inbox.server;
            let sent = self.cache.relevant(server, sent, findings);
            let messages = self.cache.merge(inbox.messages, sent);
            if messages == inbox.messages {
                return id;
            }
            self.ids.get_or_compute(pair(server, messages.0), || {
                let refusals = inbox.refusals | self.cache.refusals(server, sent);
                let sent = self.cache.sets.messages(sent).iter().map(|id| Label::receive(*id));
                let before = self.idle_sends_of(inbox).to_vec();
                let idle_sends = self.idle_sends(before, server, sent, findings);
                self.push(server, messages, &idle_sends, refusals)
            })
        })
    }

    /// Removes the messages of inboxes whose refusals all go to servers that learn nothing from them.
    pub(crate) fn remove_refused(&self, inboxes: &mut [InboxId], findings: &mut Findings) {
        let mut places = 0;
        for (place, id) in inboxes.iter().enumerate() {
            places |= u8::from(!self.get(*id).learns_from_refusals) << place;
        }
        for id in inboxes {
            let Inbox { server, messages, refusals, .. } = self.get(*id);
            let places = refusals & places;
            if places != 0 {
                *id = self.without_refused.get_or_compute(pair(*id, places.into()), || {
                    let rest = self.cache.without_refused(*server, *messages, places);
                    self.of_relevant(*server, rest, findings)
                });
            }
        }
    }

    fn push(&self, server: ServerId, messages: SetId, idle_sends: &Sends, refusals: u8) -> InboxId {
        let same = |sends: &Sends| sends == idle_sends;
        let idle_sends = self.sends.intern(content_hash(idle_sends), same, || idle_sends.clone());
        let arrivals = AtomicU32::new(UNKNOWN);
        let learns_from_refusals = self.cache.learns_from_refusals(server);
        let inbox =
            Inbox { server, messages, idle_sends, arrivals, refusals, learns_from_refusals };
        number(self.items.push(inbox))
    }

    /// Returns the messages that the idle arrivals of an inbox send.
    pub(crate) fn idle_sends_of(&self, inbox: &Inbox) -> &Sends {
        self.sends.get(inbox.idle_sends)
    }

    /// Returns the arrivals that are not idle.
    pub(crate) fn arrivals(&self, id: InboxId, findings: &mut Findings) -> &[Arrival] {
        let inbox = self.get(id);
        // Acquire and release ordering: a thread that sees the list's number also sees the list.
        let mut list = inbox.arrivals.load(Ordering::Acquire);
        if list == UNKNOWN {
            let messages = self.cache.sets.messages(inbox.messages).iter();
            let arrival = |message: &u32| {
                let label = Label::receive(*message);
                let (id, known) = self.cache.known(inbox.server, label);
                let transition = known.transition.as_ref().filter(|_| !known.is_idle)?;
                let next = self.of(transition.server, inbox.messages, findings);
                Some(Arrival { transition: id, next })
            };
            list = number(self.arrivals.push(messages.filter_map(arrival).collect()));
            inbox.arrivals.store(list, Ordering::Release);
        }
        &self.arrivals[list as usize]
    }

    /// Returns the actions that a server can take within the bounds.
    pub(crate) fn actions(
        &self,
        server: ServerId,
        used: UsedId,
        findings: &mut Findings,
    ) -> &Actions {
        let id = self.action_ids.get_or_compute(pair(server, used), || {
            let (mut idle, mut steps) = (Vec::new(), Vec::new());
            for (label, after) in self.cache.action_list(server, used) {
                let (transition, known) = self.cache.known(server, label);
                if after == used && known.is_idle {
                    idle.push(label);
                } else if known.transition.is_some() {
                    steps.push((transition, after));
                }
            }
            let idle_sends = self.idle_sends(Vec::new(), server, idle.into_iter(), findings);
            number(self.actions.push(Actions { idle_sends, steps: steps.into() }))
        });
        &self.actions[id as usize]
    }

    /// Returns the inbox after the transition of an action.
    pub(crate) fn after_action(
        &self,
        id: InboxId,
        transition: u32,
        findings: &mut Findings,
    ) -> InboxId {
        let after = self.cache.listed_transition(transition).server;
        self.after_actions
            .get_or_compute(pair(id, after), || self.of(after, self.get(id).messages, findings))
    }

    /// Adds the messages that the server sends for each input whose step is idle.
    fn idle_sends(
        &self,
        mut sends: Vec<(u8, SetId)>,
        server: ServerId,
        labels: impl Iterator<Item = Label>,
        findings: &mut Findings,
    ) -> Sends {
        for label in labels {
            let (_, known) = self.cache.known(server, label);
            let Some(transition) = known.transition.as_ref().filter(|_| known.is_idle) else {
                continue;
            };
            findings.extend(transition.findings);
            for (to, sent) in &transition.sends {
                match sends.iter_mut().find(|(place, _)| place == to) {
                    Some((_, set)) => *set = self.cache.union(*set, *sent),
                    None => sends.push((*to, *sent)),
                }
            }
        }
        sends.sort_unstable();
        sends.into()
    }
}
