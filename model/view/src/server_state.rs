//! A server as data, in the paper's words: what pages and pictures draw.
//!
//! [`notation`](crate::notation) says the same in one line of text.

use itertools::Itertools as _;
use raft_core::{Entry, Index, LogPosition, Membership, Payload, Term};
use raft_support::quantity::counted_as;
use serde::Serialize;

use crate::notation::{describe_server, role_name};
use crate::term_colours;
use crate::view::{Role, View, Viewed};

/// What a server has and knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ServerState {
    /// Its name.
    pub name: String,
    /// Its role, `learner` if it follows without a vote, or `down`.
    pub role: &'static str,
    /// Its current term.
    pub term: Term,
    /// The name of the candidate that it voted for in that term.
    pub voted_for: Option<String>,
    /// The last entry that its snapshot replaces; position 0 without a snapshot.
    pub snapshot: LogPosition,
    /// The entries after the snapshot.
    pub entries: Vec<EntryState>,
    /// The highest index that it knows to be committed; 0 if it is down, because it forgets that.
    pub commit_index: Index,
    /// What else [`describe_server`] says, in words.
    pub notes: Vec<String>,
    /// Its [details](Viewed::details).
    pub details: Vec<String>,
    /// The same in the notation of runs, by [`describe_server`].
    pub notation: String,
}

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EntryState {
    /// Its term.
    pub term: Term,
    /// The number of the colour of that term.
    pub colour: usize,
    /// The command of a client, or what else it is.
    pub text: String,
    /// Whether it is a command of a client.
    pub is_command: bool,
}

impl ServerState {
    /// Returns the state of a server.
    pub fn of(server: &impl Viewed) -> ServerState {
        let view = server.view();
        ServerState {
            name: view.id.to_string(),
            role: if view.role == Role::Learner { "learner" } else { role_name(&view) },
            term: view.term,
            voted_for: view.voted_for.map(|candidate| candidate.to_string()),
            snapshot: view.log.base,
            entries: view.log.entries.iter().map(EntryState::of).collect(),
            commit_index: view.commit,
            notes: notes(&view),
            details: server.details(),
            notation: describe_server(&view),
        }
    }

    /// Returns whether it is down. Then its term, vote and log are those on its disk.
    pub fn is_down(&self) -> bool {
        self.role == "down"
    }

    /// Returns its role, term and vote.
    pub fn headline(&self) -> String {
        let vote = self.voted_for.as_ref().map(|candidate| format!(", voted for {candidate}"));
        format!("{}, term {}{}", self.role, self.term, vote.unwrap_or_default())
    }
}

impl EntryState {
    /// Returns the state of an entry.
    pub fn of(entry: &Entry) -> EntryState {
        let (text, is_command) = match &entry.payload {
            Payload::Noop => ("no-op".to_owned(), false),
            Payload::Command(command) => (command.to_string(), true),
            Payload::Membership(membership) => (members(membership), false),
        };
        EntryState { term: entry.term, colour: term_colours::number(entry.term), text, is_command }
    }
}

fn members(membership: &Membership) -> String {
    let Membership { voters, old_voters, learners, .. } = membership;
    let [voters, old, learners] =
        [voters, old_voters, learners].map(|servers| servers.iter().join(" "));
    let text = if old.is_empty() {
        format!("members {voters}")
    } else {
        format!("joint: {old} and {voters}")
    };
    if learners.is_empty() { text } else { format!("{text}, learners {learners}") }
}

fn notes(view: &View<'_>) -> Vec<String> {
    let writes = view.waiting_writes as u64;
    let notes = [
        (view.applied < view.commit).then(|| format!("applied up to {}", view.applied)),
        (writes > 0)
            .then(|| counted_as(writes, "write is not durable yet", "writes are not durable yet")),
        view.stores_snapshot.then(|| "stores a snapshot".to_owned()),
    ];
    notes.into_iter().flatten().collect()
}
