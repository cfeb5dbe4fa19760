//! Plays a script's events on a cluster, resolving each event's reference to a message or job.

use itertools::Itertools as _;
use raft_driver::{DriverError, HostInput};
use raft_support::text_width::cut;
use raft_view::notation::role_name;

use crate::cluster::network::Delivery;
use crate::cluster::{Cluster, Stimulus};
use crate::fuzz_target::{Packet, Response, Target, kind, place};
use crate::script::{Event, MessageRef, StepFault, Trigger};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Matching {
    /// Accepts only the message that the script names.
    Exact,
    /// Falls back to a message of the same kind, so that a script survives shrinking and changes to the Raft under test.
    Loose,
}

/// Executes an event. Returns whether it was possible.
pub(crate) fn take(
    cluster: &mut Cluster,
    target: &mut Target<'_>,
    event: &Event,
    fit: Matching,
) -> Result<bool, DriverError> {
    let Event { server, ref trigger, ref fault } = *event;
    let stimulus = match trigger {
        Trigger::Local(input) => Some(Stimulus::Local(input.clone())),
        Trigger::Host(HostInput::Finish { job }) => {
            let job = named(&cluster.host(server).jobs, job, fit);
            job.map(|job| HostInput::Finish { job }.into())
        }
        Trigger::Host(input) => Some(input.clone().into()),
        Trigger::Arrival(name) => arriving(cluster, server, name, fit).map(Stimulus::Arrival),
        Trigger::Failure(name) => {
            let mut calls = cluster.calls(server);
            calls.retain(|envelope| cluster.network.packet(*envelope).to == name.peer);
            let sent: Vec<usize> = cluster.network.between(server, name.peer).collect();
            choose(cluster, &sent, &calls, name, fit).map(Stimulus::Failure)
        }
    };
    let Some(stimulus) = stimulus.filter(|it| cluster.allows(server, it)) else { return Ok(false) };
    cluster.take(target, server, stimulus, |response| match (fault, response) {
        (Some(StepFault::Error(operation)), Response::Done { host, .. }) => {
            named(&host.fallible, operation, fit).map(StepFault::Error)
        }
        _ => fault.clone(),
    })?;
    let is_whole = cluster.events.last().is_some_and(|it| it.fault.is_some() == fault.is_some());
    Ok(is_whole || fit == Matching::Loose)
}

/// Finds a job or I/O operation by its name or a prefix of it. Loose matching falls back to any name of the same kind.
fn named(names: &[String], words: &str, fit: Matching) -> Option<String> {
    let first = |fits: &dyn Fn(&str) -> bool| names.iter().find(|name| fits(name)).cloned();
    first(&|name| name == words)
        .or_else(|| first(&|name| name.starts_with(words)))
        .or_else(|| first(&|name| fit == Matching::Loose && kind(name).eq(kind(words))))
}

/// Explains why an event could not be executed.
pub(crate) fn obstacle(cluster: &Cluster, event: &Event) -> String {
    let (server, network) = (event.server, &cluster.network);
    let listed = |envelopes: Vec<usize>| {
        let words = envelopes.into_iter().rev().map(|it| network.packet(it));
        let words = words.map(|it| if it.is_reset() { "a broken connection" } else { &it.words });
        let list = words.unique().take(5).map(|words| format!("`{}`", cut(words, 80))).join(", ");
        if list.is_empty() { "nothing".to_owned() } else { list }
    };
    let was_taken =
        cluster.events.last().is_some_and(|it| it.server == server && it.fault.is_none());
    let reason = match &event.trigger {
        Trigger::Arrival(MessageRef { peer, .. }) if network.is_ordered => {
            let next = network
                .between(*peer, server)
                .find(|it| network.envelopes[*it].delivery == Delivery::InFlight);
            format!(
                "the next message from n{peer} to n{server} is {}",
                listed(Vec::from_iter(next))
            )
        }
        Trigger::Arrival(MessageRef { peer, .. }) => {
            let mut sent = network.between(*peer, server).collect_vec();
            sent.retain(|envelope| network.packet(*envelope).reaches(cluster.view(server)));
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
            let role = role_name(&*cluster.ghost.servers[place(server)]);
            format!("n{server}, a {role}, does not accept this input now")
        }
    };
    match event.fault.as_ref().filter(|_| was_taken) {
        Some(StepFault::Crash(_)) => {
            format!("the input has too few writes for the crash after it, or {reason}")
        }
        Some(StepFault::Error(_)) => {
            format!("the input has no such operation to fail, or {reason}")
        }
        None => reason,
    }
}

fn arriving(cluster: &mut Cluster, server: u64, name: &MessageRef, fit: Matching) -> Option<usize> {
    let network = &cluster.network;
    let sent: Vec<usize> = network.between(name.peer, server).collect();
    let mut possible = sent.clone();
    possible.retain(|envelope| network.packet(*envelope).reaches(cluster.view(server)));
    let has_arrived = |envelope: &usize| network.envelopes[*envelope].delivery == Delivery::Arrived;
    if !network.is_ordered {
        possible.sort_by_key(|envelope| (has_arrived(envelope), network.is_late(*envelope)));
        return choose(cluster, &sent, &possible, name, fit);
    }
    let next = *possible
        .iter()
        .find(|envelope| network.envelopes[**envelope].delivery == Delivery::InFlight)?;
    let is_it = fit == Matching::Loose || choose(cluster, &sent, &[next], name, fit).is_some();
    // Any earlier messages are responses to closed RPCs, which the receiver discards.
    sent.into_iter().take_while(|it| *it < next).for_each(|it| cluster.network.lose(it));
    is_it.then_some(next)
}

/// Returns the message in `possible` that best matches `name`. `sent` holds all messages from that sender to that receiver.
fn choose(
    cluster: &Cluster,
    sent: &[usize],
    possible: &[usize],
    name: &MessageRef,
    fit: Matching,
) -> Option<usize> {
    let packet = |envelope: &usize| &**cluster.network.packet(*envelope);
    let first =
        |fits: &dyn Fn(&Packet) -> bool| possible.iter().copied().find(|it| fits(packet(it)));
    let numbered = || {
        let alike = sent.iter().map(packet).filter(|it| it.matches_ignoring_spaces(&name.words));
        alike.map(|it| &it.arrival).unique().nth(name.number?.checked_sub(1)?)
    };
    let exact = match name.exactly.as_ref().or_else(numbered) {
        Some(arrival) => first(&|it| it.arrival == *arrival),
        None => first(&|it| it.words == name.words)
            .or_else(|| first(&|it| !it.is_reset() && it.words.starts_with(&*name.words)))
            .or_else(|| first(&|it| it.matches_ignoring_spaces(&name.words))),
    };
    let is_fresh =
        |envelope: &&usize| cluster.network.envelopes[**envelope].delivery != Delivery::Arrived;
    let similar = || {
        let mut fresh = possible.iter().filter(is_fresh);
        fresh.find(|it| kind(&packet(it).words).eq(kind(&name.words))).copied()
    };
    exact.or_else(|| {
        (fit == Matching::Loose).then(|| first(&|it| it.words == name.words).or_else(similar))?
    })
}
