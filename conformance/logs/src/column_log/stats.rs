//! Counts of events.

use std::collections::BTreeMap;
use std::fmt;

use raft_core::{Index, NodeId, Term};
use raft_support::columns::table;
use serde::Serialize;

use super::event::{Event, State};
use super::event_topic::Topic;

/// Counts of events, for each server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Stats {
    /// The counts of each server.
    pub servers: BTreeMap<NodeId, ServerStats>,
}

/// Counts of the events of one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ServerStats {
    /// The number of events of each topic.
    pub events: BTreeMap<Topic, u64>,
    /// The number of its campaigns. A campaign that is won in the same step is not counted.
    pub campaigns: u64,
    /// The number of elections that it won.
    pub elections_won: u64,
    /// Its highest term.
    pub term: Term,
    /// Its highest commit index.
    pub commit: Index,
    /// The highest index that it has applied.
    pub applied: Index,
    #[serde(skip)]
    last: Option<State>,
}

impl Stats {
    /// Counts an event.
    pub fn note(&mut self, event: &Event) {
        let server = self.servers.entry(event.server).or_default();
        *server.events.entry(event.topic).or_default() += 1;
        let Some(state) = event.state else {
            server.last = None;
            return;
        };
        let was = server.last.replace(state).map(|last| (last.role, last.term));
        if was != Some((state.role, state.term)) {
            // A server that is alone in its cluster campaigns and wins in one step, without a
            // candidate state.
            server.campaigns += u64::from(state.role == 'C');
            server.elections_won += u64::from(state.role == 'L');
        }
        server.term = server.term.max(state.term);
        server.commit = server.commit.max(state.commit);
        server.applied = server.applied.max(state.applied);
    }
}

type Number = fn(&ServerStats) -> u64;

/// The rows below those of the topics.
const NUMBERS: [(&str, Number); 5] = [
    ("campaigns", |server| server.campaigns),
    ("elections won", |server| server.elections_won),
    ("highest term", |server| server.term.0),
    ("commit index", |server| server.commit.0),
    ("applied index", |server| server.applied.0),
];

impl fmt::Display for Stats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let row = |name: &str, number: &dyn Fn(&ServerStats) -> u64| {
            let numbers = self.servers.values().map(|server| number(server).to_string());
            [name.to_owned()].into_iter().chain(numbers).collect::<Vec<_>>()
        };
        let occurs = |topic: &Topic| self.servers.values().any(|it| it.events.contains_key(topic));
        let topics = Topic::ALL.into_iter().filter(occurs).map(|topic| {
            row(topic.name(), &|server| server.events.get(&topic).copied().unwrap_or(0))
        });
        let rows = topics.chain(NUMBERS.map(|(name, number)| row(name, &number)));
        let mut header = vec!["events".to_owned()];
        header.extend(self.servers.keys().map(NodeId::to_string));
        f.write_str(&table(&header, rows, 1..))
    }
}
