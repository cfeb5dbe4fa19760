//! Checks, after a search, that the messages which it removed or replaced really made no difference.
//!
//! [`System::relevance`] makes a claim about a server's state and all states that can follow it. The search assumes the
//! claim while it runs. This module then proves it by induction over the transitions of each server. In every server
//! state that was reached:
//!
//! - A dead message changes nothing, sends nothing and breaks nothing, and no transition makes it relevant again.
//! - A replaced message has the same effect as its replacement. After each transition, both are again replaced by the
//!   same message, or both are dead.
//! - A refused message leaves the server unchanged, and is still refused or dead after each transition. The refusals
//!   that it causes have the same effect as the refusals of its replacement, on every server state that was reached.
//! - If the system claims that refusals cannot affect the server, they do not, and no transition revokes that claim.

use std::sync::Mutex;

use itertools::Itertools as _;
use rustc_hash::{FxHashMap, FxHashSet};

use super::inbox::Inboxes;
use super::peers::{PeerError, Peers};
use super::state::Tuple;
use crate::intern::number;
use crate::lock::lock;
use crate::message_set::MessageId;
use crate::parallel;
use crate::system::System;
use crate::transition_cache::{Cache, Label, Relevant, ServerId};

/// The servers that were reached at a place, and the messages to it.
#[derive(Clone, Default)]
struct Place {
    servers: Vec<ServerId>,
    messages: Vec<MessageId>,
}

/// The refusal of a message, and the refusal of the message that replaces it.
type Refusals = (MessageId, MessageId);

/// Returns whether the removed messages make no difference. `tuples` are all that this process has
/// reached. Each process checks its own servers, with the messages of all processes.
///
/// # Errors
///
/// If a process is lost.
pub(crate) fn removals_hold<S: System>(
    inboxes: &Inboxes<S>,
    tuples: &[Tuple],
    peers: &mut Peers,
) -> Result<bool, PeerError> {
    let cache = &inboxes.cache;
    let own = cache.message_ids().map(|id| cache.message(id).clone());
    for message in peers.share(own.collect::<Vec<_>>())?.iter().flatten() {
        cache.intern_message(message);
    }
    let places = places(inboxes, tuples);
    let claimed = |server, message| cache.claimed_relevance(server, message);
    let learns = |server| cache.learns_from_refusals(server);
    let lasts = claims_last(&places, &mut cache.changes(), &claimed, &learns);
    let refusals = if lasts { refusals_of_all(cache, &places) } else { None };
    let content = |(a, b): &Refusals| (cache.message(*a).clone(), cache.message(*b).clone());
    let own: Vec<_> = refusals.iter().flatten().map(content).collect();
    let all = peers.share(own)?;
    // The refusals were computed for one server of each symmetry class. The other servers send renamings of them.
    let renamed = |(a, b): &(S::Message, S::Message)| {
        let (a, b) = (cache.intern_message(a), cache.intern_message(b));
        let renamings = 0..cache.renamings.len();
        renamings.map(move |by| (cache.rename_message(by, a), cache.rename_message(by, b)))
    };
    let all = distinct(all.iter().flatten().flat_map(renamed).collect());
    let holds = refusals.is_some() && refusals_do_the_same(cache, &places, &all);
    peers.all(holds)
}

/// Returns the places with all known messages and their renamings.
fn places<S: System>(inboxes: &Inboxes<S>, tuples: &[Tuple]) -> Vec<Place> {
    let cache = &inboxes.cache;
    for id in cache.message_ids() {
        for renaming in 0..cache.renamings.len() {
            cache.rename_message(renaming, id);
        }
    }
    let mut places = vec![Place::default(); inboxes.count()];
    for (place, at) in places.iter_mut().enumerate() {
        at.servers = servers_at(place, tuples);
    }
    for id in cache.message_ids() {
        places[cache.receiver(id)].messages.push(id);
    }
    places
}

/// Returns the servers that some tuple has at a place, in ascending order.
fn servers_at(place: usize, tuples: &[Tuple]) -> Vec<ServerId> {
    let servers: FxHashSet<ServerId> = tuples.iter().map(|tuple| tuple.servers[place]).collect();
    servers.into_iter().sorted_unstable().collect()
}

/// Returns each pair of numbers once, in ascending order.
fn distinct(mut pairs: Vec<(u32, u32)>) -> Vec<(u32, u32)> {
    pairs.sort_unstable();
    pairs.dedup();
    pairs
}

/// Checks the inductive step: returns whether the claims about each server state still hold in its successors. `steps`
/// yields the pairs of a state and a successor. The function is not generic, so that it is compiled once.
fn claims_last(
    places: &[Place],
    steps: &mut dyn Iterator<Item = (ServerId, ServerId)>,
    claimed: &(dyn Fn(ServerId, MessageId) -> Relevant + Sync),
    learns: &(dyn Fn(ServerId) -> bool + Sync),
) -> bool {
    let mut changes: FxHashMap<ServerId, FxHashSet<ServerId>> = FxHashMap::default();
    for (from, to) in steps {
        changes.entry(from).or_default().insert(to);
    }
    places.iter().all(|Place { servers, messages }| {
        let claims = |server: &ServerId| {
            let claims = messages.iter().map(|id| claimed(*server, *id));
            (*server, claims.collect::<Box<[Relevant]>>())
        };
        let claims: FxHashMap<ServerId, _> = parallel::map(servers, claims).into_iter().collect();
        let columns: FxHashMap<MessageId, usize> =
            messages.iter().enumerate().map(|(column, id)| (*id, column)).collect();
        let relevance = |server: ServerId, id: MessageId| {
            let known = claims.get(&server).zip(columns.get(&id));
            known.map_or_else(|| claimed(server, id), |(row, column)| row[*column])
        };
        let lasts = |id: MessageId, from: ServerId, to: ServerId| {
            let before = relevance(from, id);
            if before.message() == Some(id) && !before.is_refused() {
                return true;
            }
            let after = relevance(to, id);
            let replaced = before.message().and_then(|other| relevance(to, other).message());
            after.message() == replaced
                && (!before.is_refused() || after.is_refused() || replaced.is_none())
        };
        parallel::all(servers, |from| {
            changes.get(from).into_iter().flatten().all(|to| {
                (learns(*from) || !learns(*to)) && messages.iter().all(|id| lasts(*id, *from, *to))
            })
        })
    })
}

/// Checks the claims in one server state of each symmetry class, and returns the refusals that these states send.
/// Returns `None` if a removed message makes a difference.
fn refusals_of_all<S: System>(cache: &Cache<S>, places: &[Place]) -> Option<Vec<Refusals>> {
    let representative = |(place, id): (usize, &ServerId)| {
        let hashes = cache.server_hashes(*id).iter().enumerate();
        let (least, _) = hashes.min_by_key(|(_, hash)| **hash)?;
        Some((number(cache.renamings[least][place]), cache.rename_server(least, *id)))
    };
    let servers = places.iter().enumerate();
    let servers = servers.flat_map(|(place, at)| at.servers.iter().map(move |id| (place, id)));
    let representatives = distinct(servers.filter_map(representative).collect());
    let all = Mutex::new(FxHashSet::default());
    let hold = parallel::all(&representatives, |(place, server)| {
        let more = refusals(cache, *server, &places[*place as usize].messages);
        more.map(|more| lock(&all).extend(more)).is_some()
    });
    hold.then(|| lock(&all).drain().collect())
}

/// Returns the refusals of a server; none if a message that was removed makes a difference.
fn refusals<S: System>(
    cache: &Cache<S>,
    server: ServerId,
    messages: &[MessageId],
) -> Option<Vec<Refusals>> {
    let mut refusals = Vec::new();
    // Many messages have the same replacement, so the refusals of each replacement are cached.
    let mut of_others: FxHashMap<MessageId, Option<Vec<MessageId>>> = FxHashMap::default();
    for message in messages.iter().copied() {
        let relevant = cache.claimed_relevance(server, message);
        let Some(other) = relevant.message() else {
            makes_no_difference(cache, server, message).then_some(())?;
            continue;
        };
        if relevant.is_refused() {
            let sent = idle_sends(cache, server, message)?;
            let expected =
                of_others.entry(other).or_insert_with(|| idle_sends(cache, server, other));
            let expected = expected.clone()?;
            (sent.len() == expected.len()).then_some(())?;
            refusals.extend(sent.into_iter().zip(expected));
        } else {
            cache.do_the_same(server, message, other).then_some(())?;
        }
    }
    Some(refusals)
}

/// Returns whether the two refusals of each pair have the same effect on every server state, and no effect on the
/// states that the system claims refusals cannot affect.
fn refusals_do_the_same<S: System>(
    cache: &Cache<S>,
    places: &[Place],
    refusals: &[Refusals],
) -> bool {
    parallel::all(refusals, |(a, b)| {
        let place = cache.receiver(*a);
        place == cache.receiver(*b)
            && places[place].servers.iter().all(|server| {
                // The search may have dropped the refusals to a server that they cannot affect, so that claim is
                // checked here.
                let refusals_matter = cache.learns_from_refusals(*server);
                cache.do_the_same(*server, *a, *b)
                    && (refusals_matter || makes_no_difference(cache, *server, *a))
            })
    })
}

/// Returns whether a server stays as it is at a message, sends nothing, and breaks nothing.
fn makes_no_difference<S: System>(cache: &Cache<S>, server: ServerId, message: MessageId) -> bool {
    idle_sends(cache, server, message).is_some_and(|sent| sent.is_empty())
}

/// Returns the messages that a server sends when it receives `message`, or `None` if the delivery is not idle or breaks
/// a property.
fn idle_sends<S: System>(
    cache: &Cache<S>,
    server: ServerId,
    message: MessageId,
) -> Option<Vec<MessageId>> {
    cache.look_at(server, Label::receive(message), |known| {
        let Some(transition) = &known.transition else {
            return Some(Vec::new());
        };
        let sets = transition.sends.iter().map(|(_, set)| cache.sets.messages(*set));
        let breaks = transition.findings.broken != 0;
        (known.is_idle && !breaks).then(|| sets.flatten().copied().collect())
    })
}
