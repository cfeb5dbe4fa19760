//! Summarises how the servers behaved in an exploration, for comparison with the baseline.
//!
//! A *local transition* is one server's step on one input. Local transitions are grouped into *classes* by the server's
//! role, the kind of input and the kinds of effects. Each class has a count, an example and a hash of all its
//! transitions, so a change of behaviour is detected even if every count stays the same.
//!
//! Timer resets and replies to clients are called *signals*. A transition with signals also belongs to a second class,
//! which hashes the signals. Baselines written by releases up to 0.4.0 have no signal classes.
//!
//! Invariant: the summary depends neither on the order of the transitions nor on the number of threads.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;
use raft_core::{AppendOutcome, InstallOutcome, Message, Paper};
use raft_trace::{Action, Envelope};
use raft_view::notation::{Signal, action_kind, describe_action, describe_envelope, role_name};
use raft_view::protocol::Protocol;
use serde::{Deserialize, Serialize};

use crate::cluster::fingerprint::fingerprint;
use crate::cluster::rename::Renaming;
use crate::cluster::server::{Reaction, Server};
use crate::cluster::server_view::describe_server_in_detail;
use crate::config::BoundedConfig;
use crate::evidence::baseline::signals::{self, Probes};
use crate::evidence::decisive_answers::{self, RuleAnswers};

/// The prefix of the name of a signal class.
const SIGNALS: &str = "signals of ";

/// The separator before each signal in [`Example::after`].
const THEN: &str = "; ";

/// A summary of all single-server transitions in an exploration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Behaviour {
    /// The evaluation counts of each rule that was evaluated, by rule name.
    pub rules: BTreeMap<String, RuleAnswers>,
    /// The local transitions, by class.
    pub classes: BTreeMap<String, Class>,
    /// The transitions selected by the `list` filter of [`Behaviour::of`].
    pub listed: BTreeSet<Example>,
}

/// A summary of the transitions that share a role, a kind of input and the same kinds of effects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Class {
    /// The number of transitions.
    pub count: u64,
    /// An order-independent hash of all the transitions.
    pub hash: u64,
    /// The transition whose server and input have the smallest hash. This pseudo-random choice gives different
    /// configurations different examples, so a change that affects few transitions is more likely to show in an
    /// example.
    pub example: Example,
}

/// One server's transition, as text in the notation of printed runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Example {
    /// The server's state before the transition.
    pub server: String,
    /// The input.
    pub input: String,
    /// The server's state after the transition, followed by its timer resets and client replies, separated by
    /// semicolons.
    pub after: String,
    /// The messages that the server sends.
    pub sends: Vec<String>,
}

impl Example {
    fn of(
        (server, input): (String, String),
        after: &Server,
        sent: &[Envelope],
        signals: &[Signal],
    ) -> Example {
        let after = describe_server_in_detail(after);
        let after = std::iter::once(&after).chain(signals.iter().map(|it| &it.text)).join(THEN);
        Example { server, input, after, sends: sent.iter().map(describe_envelope).collect() }
    }

    /// Executes a transition under `protocol` and describes it.
    fn by(protocol: &dyn Protocol, config: &BoundedConfig, transition: &Canonical) -> Example {
        let mut after = transition.server.clone();
        let (reaction, signals) =
            signals::run(&mut after, &config.settings, protocol, &transition.action);
        Example::of(transition.texts.clone(), &after, &reaction.unwrap_or_default().sent, &signals)
    }

    pub(super) fn without_signals(&self) -> Example {
        let after = self.after.split(THEN).next().unwrap_or_default().to_owned();
        Example { after, ..self.clone() }
    }

    /// Describes the server after the step, its signals and the messages that it sends, in one line.
    pub fn effect(&self) -> String {
        let mut parts = self.after.split(THEN).map(str::to_owned).collect_vec();
        if parts[0] == self.server {
            "no change".clone_into(&mut parts[0]);
        }
        parts
            .into_iter()
            .chain(self.sends.iter().map(|message| format!("sends {message}")))
            .join(THEN)
    }

    /// Returns whether `other` starts from the same server state and has the same input.
    pub fn has_cause_of(&self, other: &Example) -> bool {
        self.server == other.server && self.input == other.input
    }
}

impl Behaviour {
    /// Re-executes the local transitions of a configuration in parallel and summarises them. Transitions for which
    /// `list` returns true are also collected in `listed`.
    pub fn of<'t>(
        config: &BoundedConfig,
        transitions: impl Iterator<Item = (&'t Server, Action)>,
        threads: usize,
        list: &(dyn Fn(&Example) -> bool + Sync),
    ) -> Behaviour {
        let transitions: Vec<_> = transitions.collect();
        let probes = &Probes::of(config, &transitions, message_kind);
        let share = |all: usize| all.div_ceil(threads.max(1)).max(1);
        std::thread::scope(|scope| {
            let behave = |share| scope.spawn(move || Behaviour::of_share(config, share, list));
            let probe =
                |share| scope.spawn(move || Behaviour::of_probes(config, probes, share, list));
            let mut shares = transitions.chunks(share(transitions.len())).map(behave).collect_vec();
            shares.extend(probes.servers.chunks(share(probes.servers.len())).map(probe));
            let mut behaviour = Behaviour::default();
            for share in shares {
                let share = share.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
                behaviour.add(share);
            }
            behaviour
        })
    }

    fn of_share(
        config: &BoundedConfig,
        transitions: &[(&Server, Action)],
        list: &dyn Fn(&Example) -> bool,
    ) -> Behaviour {
        let renamings = config.renamings();
        let mut behaviour = Behaviour::default();
        for (server, action) in transitions {
            let Canonical { texts, server, action } = canonical(&renamings, server, action);
            let (result, answers) = decisive_answers::ask(|rules| {
                let mut after = server.clone();
                let reaction = after.run(&config.settings, rules, &action).ok()?;
                Some((after, reaction))
            });
            // An exploration reports only enabled transitions, so this is not expected to skip any.
            let Some((after, reaction)) = result else { continue };
            let (_, signals) = signals::run(&mut server.clone(), &config.settings, &Paper, &action);
            let step = Example::of(texts, &after, &reaction.sent, &signals);
            behaviour.add_signals(&server, &action, &signals, &step);
            if list(&step) {
                behaviour.listed.insert(step.clone());
            }
            let class = class_name(&server, &action, &after, &reaction);
            let hash = fingerprint((&server, &action, &after, &reaction.sent));
            for (rule, answers) in answers {
                behaviour.rules.entry(rule.name()).or_default().add(answers);
            }
            behaviour.add_class(class, Class { count: 1, hash, example: step });
        }
        behaviour
    }

    fn of_probes(
        config: &BoundedConfig,
        probes: &Probes<'_>,
        servers: &[Server],
        list: &dyn Fn(&Example) -> bool,
    ) -> Behaviour {
        let mut behaviour = Behaviour::default();
        for server in servers {
            let text = describe_server_in_detail(server);
            for action in probes.actions(server) {
                let mut after = server.clone();
                let (reaction, signals) =
                    signals::run(&mut after, &config.settings, &Paper, &action);
                if signals.is_empty() {
                    continue;
                }
                let texts = (text.clone(), describe_action(&action));
                let step = Example::of(texts, &after, &reaction.unwrap_or_default().sent, &signals);
                behaviour.add_signals(server, &action, &signals, &step);
                behaviour.listed.extend(list(&step).then_some(step));
            }
        }
        behaviour
    }

    fn add_signals(
        &mut self,
        server: &Server,
        action: &Action,
        signals: &[Signal],
        step: &Example,
    ) {
        if !signals.is_empty() {
            let kinds = signals.iter().map(|it| it.kind).dedup().join(", ");
            let name = format!("{SIGNALS}{}: {kinds}", input_name(server, action));
            let hash =
                fingerprint((server, action, signals.iter().map(|it| &it.text).collect_vec()));
            self.add_class(name, Class { count: 1, hash, example: step.clone() });
        }
    }

    /// Merges in the summary of other transitions of the same configuration.
    fn add(&mut self, other: Behaviour) {
        for (rule, answers) in other.rules {
            self.rules.entry(rule).or_default().add(answers);
        }
        for (name, class) in other.classes {
            self.add_class(name, class);
        }
        self.listed.extend(other.listed);
    }

    fn add_class(&mut self, name: String, other: Class) {
        match self.classes.entry(name) {
            Entry::Vacant(class) => {
                class.insert(other);
            }
            Entry::Occupied(mut class) => class.get_mut().add(other),
        }
    }
}

/// Finds the simplest local transition of each of these [kinds](kind_of) on which `other`, another version of raft-core, differs
/// from this version. Returns the kind, the other version's transition, and this version's.
///
/// `has_answered` is called after each input, and the input is skipped if the other version did not understand it.
#[doc(hidden)]
pub fn simplest_differences(
    config: &BoundedConfig,
    transitions: &[(Server, Action)],
    kinds: &[&str],
    other: &dyn Protocol,
    has_answered: &dyn Fn() -> bool,
) -> Vec<(String, Example, Example)> {
    let mut all = transitions.iter().map(|(server, action)| (server, action.clone())).collect_vec();
    let probes = Probes::of(config, &all, message_kind);
    let of = |server| probes.actions(server).into_iter().map(move |action| (server, action));
    all.extend(probes.servers.iter().flat_map(of));
    let (renamings, by_kind) =
        (config.renamings(), all.iter().into_group_map_by(|it| input_name(it.0, &it.1)));
    let simplest = |kind: &&str| {
        let all = by_kind.get(*kind)?.iter().map(|it| canonical(&renamings, it.0, &it.1));
        all.sorted_by(|a, b| (a.texts.0.len(), &a.texts).cmp(&(b.texts.0.len(), &b.texts)))
            .find_map(|transition| {
                let [before, now] =
                    [other, &Paper].map(|protocol| Example::by(protocol, config, &transition));
                (has_answered() && before != now).then(|| ((*kind).to_owned(), before, now))
            })
    };
    kinds.iter().filter_map(simplest).collect()
}

/// Returns the role and the kind of input that the transitions of a class have.
#[doc(hidden)]
pub fn kind_of(class: &str) -> &str {
    let name = class.trim_start_matches(SIGNALS);
    name.split_once(':').map_or(name, |it| it.0)
}

pub(super) fn is_of_signals(class: &str) -> bool {
    class.starts_with(SIGNALS)
}

impl Class {
    fn add(&mut self, other: Class) {
        self.count += other.count;
        self.hash = self.hash.wrapping_add(other.hash);
        if order(&other.example) < order(&self.example) {
            self.example = other.example;
        }
    }
}

/// Returns the sort key for choosing a class's example; the smallest key wins.
fn order(step: &Example) -> (u64, &Example) {
    (fingerprint((&step.server, &step.input)), step)
}

/// The canonical representative of the transitions that are equal up to a permutation of server ids.
struct Canonical {
    /// The descriptions of the server and of the action.
    texts: (String, String),
    server: Server,
    action: Action,
}

/// Canonicalises a transition: among the permutations that give the server its lowest id, picks the permutation whose
/// descriptions sort first.
fn canonical(renamings: &[Renaming], server: &Server, action: &Action) -> Canonical {
    let lowest = renamings.iter().map(|renaming| renaming.id(server.id)).min();
    let to_lowest = renamings.iter().filter(|renaming| Some(renaming.id(server.id)) == lowest);
    let renamed = to_lowest.map(|renaming| {
        let (server, action) = (renaming.server(server), renaming.action(action));
        let texts = (describe_server_in_detail(&server), describe_action(&action));
        Canonical { texts, server, action }
    });
    // Different server states may have the same description, so the fingerprint breaks ties.
    let key = |c: &Canonical| (c.texts.clone(), fingerprint((&c.server, &c.action)));
    renamed.min_by_key(key).expect("one renaming changes nothing")
}

/// Returns the prefix shared by the names of all classes with this role and kind of action.
fn cause(role: &str, action: &str) -> String {
    format!("{role}, {action}")
}

/// Returns whether the class named `class` contains transitions with this role and kind of action.
pub(crate) fn has_cause(class: &str, role: &str, action: &str) -> bool {
    let rest = class.strip_prefix(&cause(role, action));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', ' ']))
}

/// Returns the role of a server and the kind of its input.
fn input_name(server: &Server, action: &Action) -> String {
    let name = cause(role_name(server), action_kind(action));
    match action {
        Action::Deliver(envelope) => format!("{name} {}", message_kind(&envelope.message)),
        _ => name,
    }
}

/// Returns the name of the class of a transition: role, input, and the kinds of effects.
fn class_name(before: &Server, action: &Action, after: &Server, reaction: &Reaction) -> String {
    let (role, role_after) = (role_name(before), role_name(after));
    let mut name = input_name(before, action);
    let mut effects = Vec::new();
    if role != role_after {
        effects.push(format!("becomes {role_after}"));
    }
    if matches!(action, Action::Sync { .. }) {
        // The messages that a sync releases depend on earlier steps, so the class name omits their types.
        effects.extend((!reaction.sent.is_empty()).then(|| "sends what waited".to_owned()));
    } else {
        let sent = kinds(&reaction.sent);
        effects.extend(sent.into_iter().map(|kind| format!("sends {kind}")));
        let waiting = kinds(newly_waiting(before, after));
        effects.extend(waiting.into_iter().map(|kind| format!("{kind} waits for the disk")));
    }
    effects.extend(changes(before, after).map(str::to_owned));
    if !effects.is_empty() {
        name += ": ";
        name += &effects.join(", ");
    }
    name
}

fn kinds<'m>(messages: impl IntoIterator<Item = &'m Envelope>) -> BTreeSet<&'static str> {
    messages.into_iter().map(|envelope| message_kind(&envelope.message)).collect()
}

/// Returns a label for a message: its type for a request, and its outcome for a reply.
fn message_kind(message: &Message) -> &'static str {
    match message {
        Message::RequestVote(_) => "RequestVote",
        Message::RequestVoteReply(reply) if reply.granted => "a vote",
        Message::RequestVoteReply(_) => "no vote",
        Message::AppendEntries(_) => "AppendEntries",
        Message::AppendEntriesReply(reply) => match reply.outcome {
            AppendOutcome::StaleTerm => "stale term (AppendEntries)",
            AppendOutcome::Matched { .. } => "match",
            AppendOutcome::Conflict { .. } => "conflict",
        },
        Message::InstallSnapshot(_) => "InstallSnapshot",
        Message::InstallSnapshotReply(reply) => match reply.outcome {
            InstallOutcome::StaleTerm => "stale term (InstallSnapshot)",
            InstallOutcome::Covered { .. } => "snapshot covered",
        },
        Message::PreVote(_) => "PreVote",
        Message::PreVoteReply(reply) if reply.granted => "a pre-vote",
        Message::PreVoteReply(_) => "no pre-vote",
        Message::TimeoutNow(_) => "TimeoutNow",
        Message::Variant { .. } => "a message of the variant",
    }
}

/// Returns the messages that a transition has queued to be sent once a disk write is durable.
fn newly_waiting<'s>(before: &'s Server, after: &'s Server) -> impl Iterator<Item = &'s Envelope> {
    let outbox = |server: &'s Server| server.process.iter().flat_map(|process| &process.outbox);
    let added = outbox(after).filter(move |waiting| outbox(before).all(|old| old != *waiting));
    added.map(|(_, envelope)| envelope)
}

/// Returns the parts of a server that a transition has changed.
fn changes(before: &Server, after: &Server) -> impl Iterator<Item = &'static str> {
    let mut parts = vec![("disk", before.disk != after.disk)];
    if let (Some(was), Some(is)) = (before.node(), after.node()) {
        parts.extend([
            ("term", was.current_term != is.current_term),
            ("vote", was.voted_for != is.voted_for && is.voted_for.is_some()),
            ("longer log", is.log.last_index() > was.log.last_index()),
            ("shorter log", is.log.last_index() < was.log.last_index()),
            ("log base", is.log.base() != was.log.base()),
            ("commit", is.commit_index != was.commit_index),
        ]);
    }
    parts.push(("state machine", before.state_machine != after.state_machine));
    parts.into_iter().filter_map(|(part, differs)| differs.then_some(part))
}
