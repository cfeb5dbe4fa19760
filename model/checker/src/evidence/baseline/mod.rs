//! The baseline: a golden file of exploration results, which detects unintended changes of behaviour.
//!
//! For each configuration and network, the file records the state and transition counts, a hash of the visited states,
//! the evaluation counts of the rules, and the classes of single-server transitions ([`behaviour`]). Later explorations
//! are compared with it. A refactoring must leave it unchanged. After a change of behaviour, [`Changes`] reports which
//! rules evaluate differently, which transitions appeared or disappeared, and one example before and after.
//!
//! The file also records hashes of the outputs of all steps that [`raft_steps`] enumerates. Those steps have settings
//! and states that no configuration has.
//!
//! Invariant: only a complete exploration produces an [`Entry`].

// Functions that call `toml::from_str`, directly or not, are `#[inline]`. Its many generic instantiations are then
// compiled in the unoptimised binaries instead of this optimised crate, which shortens the build.

pub mod behaviour;
mod signals;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use raft_support::file_kind::{Kind, mistaken};
use raft_support::text;
use raft_view::verdict::{Network, Summary};
use serde::{Deserialize, Serialize};

use self::behaviour::{Behaviour, Class, Example, is_of_signals};
use crate::evidence::decisive_answers::RuleAnswers;

/// The maximum size of a baseline file, far above the size of the baseline of all built-in configurations.
const MAX_BYTES: u64 = 8 << 20;

/// The version of the file format.
pub const SCHEMA: u64 = 2;

/// The key under which an entry counts transitions with timer resets or client replies (*signals*). Entries written by
/// releases up to 0.4.0 lack it.
const SIGNALS: &str = "signals";

/// The suffix of the keys under which an entry records the answer for a liveness property: 1 if it holds in every fair
/// run, and 0 if it holds only with probability 1. Entries written by releases up to 0.5.0 lack these keys.
const IN_EVERY_FAIR_RUN: &str = "-in-every-fair-run";

const HEAD: &str = "\
# What the explorations have found, as it was accepted last. Written by `raftcheck bless`; do not edit.
# Read the difference before you accept it: every changed number is a changed behaviour. `states-hash`
# and `hash` are hashes of all visited states and of all local transitions of a class. `steps` has hashes
# of the outputs of all single steps, for each slice.
";

/// The accepted results of explorations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Baseline {
    entries: Vec<Entry>,
    /// The hashes of the outputs of single steps, by the name of their slice. Releases up to 0.5.0 recorded none.
    #[doc(hidden)]
    pub steps: BTreeMap<String, String>,
}

/// The accepted result of the exploration of one configuration over one network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The configuration.
    pub name: String,
    /// The network.
    pub network: Network,
    /// The counts, by name.
    pub counts: BTreeMap<String, u64>,
    /// A hash of the visited states.
    pub states_hash: String,
    /// The evaluation counts of each rule, by rule name.
    pub rules: BTreeMap<String, RuleAnswers>,
    /// The classes of local transitions.
    pub classes: BTreeMap<String, Class>,
}

/// An error in reading or parsing a baseline file.
#[derive(Debug, thiserror::Error)]
pub enum BaselineError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file is not valid TOML, or does not have the structure of a baseline.
    #[error("{}: {message}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The file's contents.
        text: String,
        /// The byte range of the error in `text`.
        span: Range<usize>,
        /// The error message.
        message: String,
    },
    /// The file has a schema version that this release cannot read.
    #[error("{} has schema version {found}, but this binary reads version {SCHEMA}", path.display())]
    Schema {
        /// The file.
        path: PathBuf,
        /// The file's schema version.
        found: u64,
    },
}

/// The baseline file as deserialised from TOML.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[expect(dead_code, reason = "it is read before the rest")]
    schema: u64,
    #[serde(default)]
    steps: BTreeMap<String, String>,
    #[serde(default)]
    configuration: Vec<EntryInFile>,
}

/// The schema version alone. It is parsed first, so that a file of another version gets a clear error.
#[derive(Deserialize)]
struct AnySchema {
    schema: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct EntryInFile {
    name: String,
    network: Network,
    states_hash: String,
    counts: BTreeMap<String, u64>,
    #[serde(default)]
    rules: BTreeMap<String, RuleAnswers>,
    #[serde(default)]
    transitions: BTreeMap<String, ClassInFile>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClassInFile {
    count: u64,
    hash: String,
    example: Example,
}

impl Baseline {
    /// Reads a baseline from a file.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or parsed, or has another schema version.
    #[inline]
    pub fn read(path: &Path) -> Result<Baseline, BaselineError> {
        let text = text::read_at_most(path, MAX_BYTES)
            .map_err(|source| BaselineError::Io { path: path.to_owned(), source })?;
        Baseline::parse(path, &text)
    }

    /// Parses the contents of a baseline file.
    ///
    /// # Errors
    ///
    /// [`BaselineError`], except [`BaselineError::Io`].
    #[inline]
    pub fn parse(path: &Path, text: &str) -> Result<Baseline, BaselineError> {
        let invalid = |span: Option<Range<usize>>, message| BaselineError::Syntax {
            path: path.to_owned(),
            text: text.to_owned(),
            span: span.unwrap_or(0..0),
            message,
        };
        let syntax = |error: toml::de::Error| {
            let message = mistaken(text, Kind::Baseline);
            invalid(error.span(), message.unwrap_or_else(|| error.message().to_owned()))
        };
        let AnySchema { schema } = toml::from_str(text).map_err(syntax)?;
        if schema != SCHEMA {
            return Err(BaselineError::Schema { path: path.to_owned(), found: schema });
        }
        let file: File = toml::from_str(text).map_err(syntax)?;
        let mut entries = Vec::new();
        for entry in file.configuration {
            let mut classes = BTreeMap::new();
            for (name, ClassInFile { count, hash, example }) in entry.transitions {
                let hash = u64::from_str_radix(&hash, 16).map_err(|_| {
                    let span = text.find(&hash).map(|start| start..start + hash.len());
                    invalid(span, format!("{hash:?} is not a hash of 16 hexadecimal digits"))
                })?;
                classes.insert(name, Class { count, hash, example });
            }
            let EntryInFile { name, network, states_hash, counts, rules, .. } = entry;
            entries.push(Entry { name, network, counts, states_hash, rules, classes });
        }
        Ok(Baseline { entries, steps: file.steps })
    }

    /// Serialises the baseline as the contents of its file.
    pub fn to_toml(&self) -> String {
        let mut out = format!("{HEAD}schema = {SCHEMA}\n");
        out += if self.steps.is_empty() { "" } else { "\n[steps]\n" };
        for (slice, hashes) in &self.steps {
            let _ = writeln!(out, "{} = {}", quoted(slice), quoted(hashes));
        }
        for entry in &self.entries {
            entry.write(&mut out);
        }
        out
    }

    /// Returns all accepted results.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the accepted result of a configuration over a network.
    pub fn get(&self, name: &str, network: Network) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.name == name && entry.network == network)
    }

    /// Stores a result, replacing any earlier result for the same configuration and network.
    pub fn set(&mut self, entry: Entry) {
        self.entries.retain(|old| (&old.name, old.network) != (&entry.name, entry.network));
        self.entries.push(entry);
        self.entries.sort_by(|a, b| (&a.name, a.network.name()).cmp(&(&b.name, b.network.name())));
    }

    /// Removes the results of configurations that no longer exist.
    pub fn keep_only(&mut self, exists: impl Fn(&str) -> bool) {
        self.entries.retain(|entry| exists(&entry.name));
    }
}

impl Entry {
    /// Builds an entry from an exploration's report. Returns `None` if the exploration was incomplete.
    pub fn new(report: &Summary, behaviour: Behaviour) -> Option<Entry> {
        let mut counts = BTreeMap::from([
            ("states".to_owned(), report.distinct_states),
            ("unfolded".to_owned(), report.orbit_states),
            ("transitions".to_owned(), report.transitions),
            ("local-transitions".to_owned(), report.local_transitions),
        ]);
        let with_signals = behaviour.classes.iter().filter(|(name, _)| is_of_signals(name));
        counts.insert(SIGNALS.to_owned(), with_signals.map(|(_, class)| class.count).sum());
        match report.network {
            Network::Any => counts.extend(report.server_tuples.map(|n| ("tuples".to_owned(), n))),
            Network::Bounded => {
                counts.insert("blocked".to_owned(), report.blocked_by_in_flight);
            }
        }
        Some(Entry {
            name: report.name.clone(),
            network: report.network,
            counts,
            states_hash: report.states_hash.clone()?,
            rules: behaviour.rules,
            classes: behaviour.classes,
        })
    }

    /// Records how a liveness property holds. `property` must be valid as a bare key of TOML.
    #[doc(hidden)]
    pub fn record_liveness(&mut self, property: &str, in_every_fair_run: bool) {
        self.counts.insert(format!("{property}{IN_EVERY_FAIR_RUN}"), in_every_fair_run.into());
    }

    /// Returns whether the example of any class has the same server state and input as `step`.
    pub fn has_example_like(&self, step: &Example) -> bool {
        self.classes.values().any(|class| class.example.has_cause_of(step))
    }

    /// Returns this entry without timer resets and client replies, as releases up to 0.4.0 recorded it.
    fn without_signals(&self) -> Entry {
        let mut entry = self.clone();
        entry.counts.remove(SIGNALS);
        entry.classes.retain(|name, _| !is_of_signals(name));
        for class in entry.classes.values_mut() {
            class.example = class.example.without_signals();
        }
        entry
    }

    /// Returns whether the entry records timer resets and client replies. Releases up to 0.4.0 did not.
    #[doc(hidden)]
    pub fn has_signals(&self) -> bool {
        self.counts.contains_key(SIGNALS)
    }

    fn write(&self, out: &mut String) {
        let Entry { name, network, counts, states_hash, rules, classes } = self;
        let _ = writeln!(out, "\n[[configuration]]\nname = {}", quoted(name));
        let _ = writeln!(out, "network = {}", quoted(network.name()));
        let _ = writeln!(out, "states-hash = {}", quoted(states_hash));
        let _ = writeln!(out, "\n[configuration.counts]");
        for (count, number) in counts {
            let _ = writeln!(out, "{count} = {number}");
        }
        let _ = writeln!(out, "\n[configuration.rules]");
        for (rule, RuleAnswers { yes, no, decisive }) in rules {
            let _ = writeln!(out, "{rule} = {{ yes = {yes}, no = {no}, decisive = {decisive} }}");
        }
        let _ = writeln!(out, "\n[configuration.transitions]");
        for (class, Class { count, hash, example }) in classes {
            let Example { server, input, after, sends } = example;
            let sends: Vec<String> = sends.iter().map(|message| quoted(message)).collect();
            let _ = writeln!(
                out,
                "{} = {{ count = {count}, hash = \"{hash:016x}\", example = {{ server = {}, input = {}, \
                 after = {}, sends = [{}] }} }}",
                quoted(class),
                quoted(server),
                quoted(input),
                quoted(after),
                sends.join(", "),
            );
        }
    }
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// The differences between the baseline and the result of a new exploration.
#[derive(Clone, Debug, Serialize)]
pub struct Changes {
    /// The configuration.
    pub name: String,
    /// The network.
    pub network: Network,
    /// Whether the baseline has no entry for this configuration and network.
    pub is_new: bool,
    /// Whether the set of visited states differs.
    pub other_states: bool,
    /// The counts that differ.
    pub counts: Vec<Change<u64>>,
    /// The rules whose evaluation counts differ.
    pub rules: Vec<Change<RuleAnswers>>,
    /// The transition classes that differ, with their counts. If both counts are equal, the class's hash differs.
    pub transitions: Vec<Change<u64>>,
    /// A local transition that differs.
    pub example: Option<ChangedStep>,
}

/// A named value in the baseline and in the new result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change<T> {
    /// The name of the count, rule or class.
    pub name: String,
    /// The value in the baseline, or `None` if it is new.
    pub before: Option<T>,
    /// The value in the new result, or `None` if it has disappeared.
    pub now: Option<T>,
}

impl Change<u64> {
    /// Returns the liveness property, if this count is the answer that [`Entry::record_liveness`] has recorded for it.
    #[doc(hidden)]
    pub fn liveness_property(&self) -> Option<&str> {
        self.name.strip_suffix(IN_EVERY_FAIR_RUN)
    }
}

/// A transition that differs from the baseline. If both versions are present, they have the same server state and
/// input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChangedStep {
    /// The transition in the baseline, or `None` if it is new.
    pub before: Option<Example>,
    /// The transition in the new result, or `None` if it no longer occurs.
    pub now: Option<Example>,
}

impl Changes {
    /// Compares a new result with the baseline's entry. `listed` must contain the new transitions for which
    /// [`Entry::has_example_like`] returns true. Returns `None` if everything that the baseline's entry records is
    /// unchanged.
    pub fn between(
        before: Option<&Entry>,
        now: &Entry,
        listed: &BTreeSet<Example>,
    ) -> Option<Changes> {
        if before.is_some_and(|it| !it.has_signals()) && now.has_signals() {
            let listed = listed.iter().map(Example::without_signals).collect();
            return Changes::between(before, &now.without_signals(), &listed);
        }
        let mut changes = Changes {
            name: now.name.clone(),
            network: now.network,
            is_new: before.is_none(),
            other_states: before.is_some_and(|before| before.states_hash != now.states_hash),
            counts: Vec::new(),
            rules: Vec::new(),
            transitions: Vec::new(),
            example: None,
        };
        let Some(before) = before else { return Some(changes) };
        changes.counts = differences(&before.counts, &now.counts, |a, b| a == b, |n| *n);
        changes.counts.retain(|it| it.before.is_some() || it.liveness_property().is_none());
        changes.rules = differences(&before.rules, &now.rules, |a, b| a == b, |answers| *answers);
        let is_same = |a: &Class, b: &Class| (a.count, a.hash) == (b.count, b.hash);
        changes.transitions =
            differences(&before.classes, &now.classes, is_same, |class| class.count);
        changes.example = changed_step(before, now, &changes.transitions, listed);
        let Changes { other_states, counts, rules, transitions, .. } = &changes;
        let is_same =
            !other_states && counts.is_empty() && rules.is_empty() && transitions.is_empty();
        (!is_same).then_some(changes)
    }
}

fn differences<V, T>(
    before: &BTreeMap<String, V>,
    now: &BTreeMap<String, V>,
    is_same: impl Fn(&V, &V) -> bool,
    value: impl Fn(&V) -> T,
) -> Vec<Change<T>> {
    let names: BTreeSet<&String> = before.keys().chain(now.keys()).collect();
    let differs = |name: &&String| match (before.get(*name), now.get(*name)) {
        (Some(before), Some(now)) => !is_same(before, now),
        _ => true,
    };
    let change = |name: &String| Change {
        name: name.clone(),
        before: before.get(name).map(&value),
        now: now.get(name).map(&value),
    };
    names.into_iter().filter(differs).map(change).collect()
}

/// Picks one transition to illustrate the change. It prefers a transition with the same server state and input but a
/// different outcome, then a new transition, then a transition that no longer occurs.
fn changed_step(
    before: &Entry,
    now: &Entry,
    classes: &[Change<u64>],
    listed: &BTreeSet<Example>,
) -> Option<ChangedStep> {
    let example = |entry: &Entry, change: &Change<u64>| {
        entry.classes.get(&change.name).map(|class| class.example.clone())
    };
    let olds: Vec<Example> = classes.iter().filter_map(|change| example(before, change)).collect();
    let same_cause = |old: &Example| listed.iter().filter(|step| step.has_cause_of(old)).collect();
    let effect_now = |old: &Example| {
        let steps: Vec<&Example> = same_cause(old);
        // The notation omits some state, so several transitions may match. The old example counts as changed only if
        // none of them equals it.
        if steps.contains(&old) { None } else { steps.first().copied().cloned() }
    };
    if let Some((old, new)) = olds.iter().find_map(|old| Some((old, effect_now(old)?))) {
        return Some(ChangedStep { before: Some(old.clone()), now: Some(new) });
    }
    let is_new = |change: &&Change<u64>| change.before.is_none();
    if let Some(new) = classes.iter().filter(is_new).find_map(|change| example(now, change)) {
        return Some(ChangedStep { before: None, now: Some(new) });
    }
    let is_gone = |old: &&Example| same_cause(old).is_empty();
    let gone = olds.iter().find(is_gone)?;
    Some(ChangedStep { before: Some(gone.clone()), now: None })
}
