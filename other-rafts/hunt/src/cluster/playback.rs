//! Lets a cluster follow a script: finds the message that each step means.

use itertools::Itertools as _;
use raft_driver::{DriverError, HostInput};
use raft_support::text_width::cut;
use raft_view::notation::role_name;

use crate::cluster::network::Fate;
use crate::cluster::{Cluster, Stimulus};
use crate::script::{Event, Mention, Mishap, Trigger};
use crate::target::Hosts;
use crate::target::packet::{Packet, kind};
use crate::target::path::place;
use crate::target::response::Reaction;

/// How well a message has to fit its mention.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fit {
    /// It is that message.
    Exact,
    /// If that message was not sent, one of its kind will do. That keeps a run going when steps are left out, or when
    /// the Raft has changed.
    Loose,
}

/// Takes an event. Returns whether it was possible.
pub(crate) fn take(
    cluster: &mut Cluster,
    hosts: &mut Hosts<'_>,
    event: &Event,
    fit: Fit,
) -> Result<bool, DriverError> {
    let Event { server, ref trigger, ref mishap } = *event;
    let stimulus = match trigger {
        Trigger::Local(input) => Some(Stimulus::Local(input.clone())),
        Trigger::Host(HostInput::Finish { job }) => {
            let job = named(&cluster.host(server).jobs, job, fit);
            job.map(|job| HostInput::Finish { job }.into())
        }
        Trigger::Host(input) => Some(input.clone().into()),
        Trigger::Arrival(mention) => arriving(cluster, server, mention, fit).map(Stimulus::Arrival),
        Trigger::Failure(mention) => {
            let mut calls = cluster.calls(server);
            calls.retain(|letter| cluster.network.packet(*letter).to == mention.peer);
            let sent: Vec<usize> = cluster.network.between(server, mention.peer).collect();
            choose(cluster, &sent, &calls, mention, fit).map(Stimulus::Failure)
        }
    };
    let Some(stimulus) = stimulus.filter(|it| cluster.allows(server, it)) else { return Ok(false) };
    cluster.take(hosts, server, stimulus, |reaction| match (mishap, reaction) {
        (Some(Mishap::Error(operation)), Reaction::Done { host, .. }) => {
            named(&host.fallible, operation, fit).map(Mishap::Error)
        }
        _ => mishap.clone(),
    })?;
    let is_whole = cluster.events.last().is_some_and(|it| it.mishap.is_some() == mishap.is_some());
    Ok(is_whole || fit == Fit::Loose)
}

/// Returns the job or the operation that some words mean. Their beginning is enough.
fn named(names: &[String], words: &str, fit: Fit) -> Option<String> {
    let first = |fits: &dyn Fn(&str) -> bool| names.iter().find(|name| fits(name)).cloned();
    first(&|name| name == words)
        .or_else(|| first(&|name| name.starts_with(words)))
        .or_else(|| first(&|name| fit == Fit::Loose && kind(name).eq(kind(words))))
}

/// Says why an event was not possible.
pub(crate) fn obstacle(cluster: &Cluster, event: &Event) -> String {
    let (server, network) = (event.server, &cluster.network);
    let listed = |letters: Vec<usize>| {
        let words = letters.into_iter().rev().map(|it| network.packet(it));
        let words = words.map(|it| if it.is_break() { "a broken connection" } else { &it.words });
        let list = words.unique().take(5).map(|words| format!("`{}`", cut(words, 80))).join(", ");
        if list.is_empty() { "nothing".to_owned() } else { list }
    };
    let was_taken =
        cluster.events.last().is_some_and(|it| it.server == server && it.mishap.is_none());
    let reason = match &event.trigger {
        Trigger::Arrival(Mention { peer, .. }) if network.is_ordered => {
            let next = network
                .between(*peer, server)
                .find(|it| network.letters[*it].fate == Fate::UnderWay);
            format!(
                "the next message from n{peer} to n{server} is {}",
                listed(Vec::from_iter(next))
            )
        }
        Trigger::Arrival(Mention { peer, .. }) => {
            let mut sent = network.between(*peer, server).collect_vec();
            sent.retain(|letter| network.packet(*letter).reaches(cluster.view(server)));
            format!("from n{peer}, n{server} can receive {}", listed(sent))
        }
        Trigger::Failure(_) => {
            format!("n{server} is waiting for responses to {}", listed(cluster.calls(server)))
        }
        Trigger::Host(HostInput::Finish { .. }) => {
            let jobs = cluster.host(server).jobs.iter().map(|job| format!("`{job}`")).join(", ");
            format!("n{server} can finish {}", if jobs.is_empty() { "nothing" } else { &jobs })
        }
        Trigger::Local(_) | Trigger::Host(_) => {
            let role = role_name(&*cluster.ledger.servers[place(server)]);
            format!("n{server}, a {role}, does not accept this input now")
        }
    };
    match event.mishap.as_ref().filter(|_| was_taken) {
        Some(Mishap::Crash(_)) => {
            format!("the input has too few writes for the crash after it, or {reason}")
        }
        Some(Mishap::Error(_)) => format!("the input has no such operation to fail, or {reason}"),
        None => reason,
    }
}

fn arriving(cluster: &mut Cluster, server: u64, mention: &Mention, fit: Fit) -> Option<usize> {
    let network = &cluster.network;
    let sent: Vec<usize> = network.between(mention.peer, server).collect();
    let mut possible = sent.clone();
    possible.retain(|letter| network.packet(*letter).reaches(cluster.view(server)));
    let has_arrived = |letter: &usize| network.letters[*letter].fate == Fate::Arrived;
    if !network.is_ordered {
        possible.sort_by_key(|letter| (has_arrived(letter), network.is_late(*letter)));
        return choose(cluster, &sent, &possible, mention, fit);
    }
    let next = *possible.iter().find(|letter| network.letters[**letter].fate == Fate::UnderWay)?;
    let is_it = fit == Fit::Loose || choose(cluster, &sent, &[next], mention, fit).is_some();
    // Answers to calls that were closed go before it, and nobody reads them.
    sent.into_iter().take_while(|it| *it < next).for_each(|it| cluster.network.lose(it));
    is_it.then_some(next)
}

/// Returns the first of the possible letters that fits best. `sent` are all between the two servers.
fn choose(
    cluster: &Cluster,
    sent: &[usize],
    possible: &[usize],
    mention: &Mention,
    fit: Fit,
) -> Option<usize> {
    let packet = |letter: &usize| &**cluster.network.packet(*letter);
    let first =
        |fits: &dyn Fn(&Packet) -> bool| possible.iter().copied().find(|it| fits(packet(it)));
    let numbered = || {
        let alike = sent.iter().map(packet).filter(|it| it.has_letters_of(&mention.words));
        alike.map(|it| &it.arrival).unique().nth(mention.number?.checked_sub(1)?)
    };
    let exact = match mention.exactly.as_ref().or_else(numbered) {
        Some(arrival) => first(&|it| it.arrival == *arrival),
        None => first(&|it| it.words == mention.words)
            .or_else(|| first(&|it| !it.is_break() && it.words.starts_with(&*mention.words)))
            .or_else(|| first(&|it| it.has_letters_of(&mention.words))),
    };
    let is_fresh = |letter: &&usize| cluster.network.letters[**letter].fate != Fate::Arrived;
    let similar = || {
        let mut fresh = possible.iter().filter(is_fresh);
        fresh.find(|it| kind(&packet(it).words).eq(kind(&mention.words))).copied()
    };
    exact.or_else(|| {
        (fit == Fit::Loose).then(|| first(&|it| it.words == mention.words).or_else(similar))?
    })
}
