//! Parses the initial state of a scenario's servers, and rejects states that contradict Raft's invariants.
//!
//! The notation is the same as in the table of a printed run. `T7 v3 {2}[c1 -4]` is a server in term 7 that has voted
//! for n3, with a snapshot up to index 2 and two entries after it. The prefix `down` marks a server that is not
//! running.
//!
//! In an accepted state, the logs satisfy Log Matching, every vote is for a possible candidate, the term of every entry
//! can have had a leader, and the entries of every snapshot are stored on a majority.

use std::ops::Range;

use raft_core::{Entry, Index, Log, NodeId, Paper, PersistentState, Snapshot, Term, quorum};
use raft_trace::{Action, Settings};
use raft_view::history::{Decided, History};
use raft_view::snapshot_data::encode;

use crate::cluster::server::Server;
use crate::cluster::{self, Cluster};
use crate::query::notation::entry;
use crate::query::text_error::TextError;

/// The highest term that a server may start in.
const MAX_INITIAL_TERM: u64 = 64;

/// The initial state of one server, as parsed from the scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerStart {
    is_up: bool,
    current_term: Term,
    voted_for: Option<NodeId>,
    /// The last index that the snapshot covers, or 0 without a snapshot.
    base: usize,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
    places: Places,
}

/// The byte range of each part of a server's description, for error messages.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Places {
    term: Range<usize>,
    vote: Range<usize>,
    snapshot: Range<usize>,
    entries: Vec<Range<usize>>,
}

/// An error in a server's description, preceded by the server's zero-based position in the list.
pub type ServerTextError = (usize, TextError);

impl ServerStart {
    /// Parses the description of one server in a cluster of `servers` servers.
    ///
    /// # Errors
    ///
    /// The first syntax error, or an error if the server's term, vote and log terms are inconsistent.
    pub fn parse(text: &str, servers: u64) -> Result<ServerStart, TextError> {
        let whole = 0..text.len();
        let form = |span| {
            TextError::new(span, "this is not a valid server state")
                .with_help("write its term, vote, snapshot and log like T7 v3 {2}[c1 -4]")
        };
        let open = text.find('[').ok_or_else(|| form(whole.clone()))?;
        if !text.trim_end().ends_with(']') {
            return Err(form(whole));
        }
        let mut start = ServerStart {
            is_up: true,
            current_term: Term::ZERO,
            voted_for: None,
            base: 0,
            entries: Vec::new(),
            places: Places { term: 0..open, vote: 0..0, snapshot: 0..0, entries: Vec::new() },
        };
        // Treat braces as spaces, so that a snapshot parses with or without whitespace around it.
        let head = text[..open].replace(['{', '}'], " ");
        let mut has_term = false;
        for span in words(&head, 0) {
            let is_snapshot = text[..span.start].ends_with('{');
            let word = &text[span.clone()];
            let number = |from: usize| word[from..].parse::<u64>().map_err(|_| form(span.clone()));
            match word.as_bytes()[0] {
                b'd' if word == "down" && !has_term => start.is_up = false,
                b'T' if !has_term => {
                    start.current_term = Term(number(1)?);
                    start.places.term = span;
                    has_term = true;
                }
                b'v' if has_term && start.voted_for.is_none() => {
                    start.voted_for = Some(candidate(number(1)?, servers, &span)?);
                    start.places.vote = span;
                }
                _ if has_term && is_snapshot => {
                    start.base = usize::try_from(number(0)?).unwrap_or(usize::MAX);
                    start.places.snapshot = span;
                }
                _ => return Err(form(span)),
            }
        }
        if !has_term {
            return Err(form(0..open));
        }
        let close = text.trim_end().len() - 1;
        for span in words(&text[open + 1..close], open + 1) {
            let parsed = entry(&text[span.clone()]);
            start.entries.push(parsed.map_err(|message| TextError::new(span.clone(), message))?);
            start.places.entries.push(span);
        }
        start.check_terms()?;
        Ok(start)
    }

    fn check_terms(&self) -> Result<(), TextError> {
        let Places { term, vote, entries, .. } = &self.places;
        if self.current_term.0 > MAX_INITIAL_TERM {
            let message = format!("the term must be at most {MAX_INITIAL_TERM}");
            return Err(TextError::new(term.clone(), message));
        }
        if self.current_term == Term::ZERO && self.voted_for.is_some() {
            return Err(TextError::new(vote.clone(), "a server cannot have a vote in term 0"));
        }
        let mut last = Term(1);
        for (entry, span) in self.entries.iter().zip(entries) {
            let Entry { term, .. } = entry;
            let message = if *term == Term::ZERO {
                "an entry cannot have term 0, because that term has no leader".to_owned()
            } else if *term < last {
                format!("terms never decrease along a log: term {term} follows term {last}")
            } else if *term > self.current_term {
                let current = self.current_term;
                format!(
                    "the server is in term {current}, so it cannot have an entry of term {term}"
                )
            } else {
                last = *term;
                continue;
            };
            return Err(TextError::new(span.clone(), message));
        }
        Ok(())
    }

    /// Returns whether this server may have voted for `candidate` in `term`. A server in a later term no longer records
    /// that vote, so it may have voted for any candidate.
    fn can_have_voted(&self, term: Term, candidate: NodeId) -> bool {
        self.current_term > term || self.current_term == term && self.voted_for == Some(candidate)
    }

    /// Returns the byte range of the entry at a log index, or of the snapshot if the snapshot covers that index.
    fn place_of(&self, index: usize) -> Range<usize> {
        let entry = index.checked_sub(self.base + 1).and_then(|at| self.places.entries.get(at));
        entry.unwrap_or(&self.places.snapshot).clone()
    }
}

fn candidate(number: u64, servers: u64, span: &Range<usize>) -> Result<NodeId, TextError> {
    if (1..=servers).contains(&number) {
        return Ok(NodeId(number));
    }
    Err(TextError::new(span.clone(), format!("there is no server n{number} to vote for"))
        .with_help(format!("the servers are n1 to n{servers}")))
}

/// Returns the byte range of each word in `text`, shifted by `offset`.
fn words(text: &str, offset: usize) -> Vec<Range<usize>> {
    let begin = |word: &str| word.as_ptr() as usize - text.as_ptr() as usize + offset;
    text.split_whitespace().map(|word| begin(word)..begin(word) + word.len()).collect()
}

/// Checks the names of the servers, which must be n1, n2, and so on.
///
/// # Errors
///
/// The position of the first invalid name, and the error. More than `max` names are an error too.
pub fn check_names(names: &[&str], max: usize) -> Result<(), ServerTextError> {
    for (place, name) in names.iter().enumerate() {
        let expected = format!("n{}", place + 1);
        if *name != expected {
            let message = format!("{name:?} is not {expected}");
            let help = "servers are named n1, n2, n3 and so on, in this order";
            return Err((place, TextError::new(0..name.len(), message).with_help(help)));
        }
        if place >= max {
            let message = format!("at most {max} servers can be explored");
            return Err((place, TextError::new(0..name.len(), message)));
        }
    }
    Ok(())
}

/// Builds the initial cluster. Every server that is not marked `down` has just restarted from its described state.
///
/// # Errors
///
/// The first contradiction between the servers' states.
pub fn cluster(settings: &Settings, starts: &[ServerStart]) -> Result<Cluster, ServerTextError> {
    let logs = complete_logs(starts)?;
    check_log_matching(starts, &logs)?;
    check_votes(starts)?;
    check_leaders(starts, &logs)?;
    let committed = starts.iter().map(|start| start.base).max().unwrap_or(0);
    let of = starts.iter().position(|start| start.base == committed).unwrap_or(0);
    check_snapshot(starts, &logs, of)?;
    let decided = logs[of][..committed].iter();
    let decided = decided.map(|entry| Decided { entry: entry.clone(), committed_in: None });
    let mut cluster = Cluster {
        servers: (1..).map(NodeId).zip(starts.iter().zip(&logs)).map(server).collect(),
        network: crate::cluster::InFlight::default(),
        history: History {
            founders: settings.founders(),
            decided: decided.collect(),
            ..History::default()
        },
    };
    for (place, start) in starts.iter().enumerate().filter(|(_, start)| start.is_up) {
        let restart = Action::Restart { server: NodeId(place as u64 + 1) };
        let impossible = |_| {
            (
                place,
                TextError::new(
                    start.places.term.clone(),
                    "the server cannot start from this state",
                ),
            )
        };
        cluster.act(settings, &Paper, &restart).map_err(impossible)?;
    }
    Ok(cluster)
}

fn server((id, (start, log)): (NodeId, (&ServerStart, &Vec<Entry>))) -> Server {
    let state_machine = log[..start.base].to_vec();
    let snapshot = match state_machine.last() {
        None => Snapshot::none(),
        Some(last) => Snapshot {
            last_included_index: Index(start.base as u64),
            last_included_term: last.term,
            handle: encode(&state_machine),
            membership: state_machine.iter().rev().find_map(Entry::membership).cloned(),
        },
    };
    let disk = PersistentState::new(
        start.current_term,
        start.voted_for,
        Log::new(snapshot, start.entries.clone()),
    );
    let released_vote = start.voted_for.map(|candidate| (start.current_term, candidate));
    Server { state_machine, released_vote, ..Server::down(id, disk) }
}

/// Returns each server's full log from index 1. The entries covered by a snapshot are copied from the log of a server
/// without a snapshot.
fn complete_logs(starts: &[ServerStart]) -> Result<Vec<Vec<Entry>>, ServerTextError> {
    let whole = || starts.iter().filter(|start| start.base == 0).map(|start| &start.entries);
    let mut logs = Vec::new();
    for (place, start) in starts.iter().enumerate() {
        let next = start.entries.first();
        // If several logs are long enough, prefer a log that also has the first entry after the snapshot.
        let agrees = |log: &&Vec<Entry>| next.is_none() || log.get(start.base) == next;
        let longest = || whole().filter(|log| log.len() >= start.base);
        let Some(log) = longest().find(agrees).or_else(|| longest().next()) else {
            let message = format!("no server's log lists the entries up to index {}", start.base);
            let help = "list the snapshot's entries in the log of at least one server";
            let error = TextError::new(start.places.snapshot.clone(), message);
            return Err((place, error.with_help(help)));
        };
        let snapshot = log[..start.base].iter().cloned();
        let log: Vec<Entry> = snapshot.chain(start.entries.iter().cloned()).collect();
        if start.base > 0
            && start.base < log.len()
            && log[start.base].term < log[start.base - 1].term
        {
            let message = "terms never decrease along a log: the snapshot ends with a later term";
            return Err((place, TextError::new(start.place_of(start.base + 1), message)));
        }
        logs.push(log);
    }
    Ok(logs)
}

/// Checks a stronger form of Log Matching (Figure 3). A term has one leader, which only appends to its log. So if two
/// logs are each cut after their last entry of the same term, one must be a prefix of the other.
fn check_log_matching(starts: &[ServerStart], logs: &[Vec<Entry>]) -> Result<(), ServerTextError> {
    for (second, log) in logs.iter().enumerate() {
        for (first, other) in logs[..second].iter().enumerate() {
            for term in log.iter().map(|entry| entry.term) {
                let up_to_term = |log: &[Entry]| {
                    let last = log.iter().rposition(|entry| entry.term == term);
                    last.map_or(0, |last| last + 1)
                };
                let common = up_to_term(log).min(up_to_term(other));
                if let Some(at) = (0..common).find(|at| log[*at] != other[*at]) {
                    let message = format!(
                        "n{} has a different entry at index {}, though both logs have an entry of \
                         term {term} there or later",
                        first + 1,
                        at + 1
                    );
                    let help = "a term has one leader, which only appends to its log: this \
                        violates Log Matching (paper, Figure 3)";
                    let span = starts[second].place_of(at + 1);
                    return Err((second, TextError::new(span, message).with_help(help)));
                }
            }
        }
    }
    Ok(())
}

/// Checks that every vote is for a server that may have been a candidate in that term.
fn check_votes(starts: &[ServerStart]) -> Result<(), ServerTextError> {
    for (place, start) in starts.iter().enumerate() {
        let Some(candidate) = start.voted_for else { continue };
        let voted_for = &starts[cluster::place(candidate)];
        if !voted_for.can_have_voted(start.current_term, candidate) {
            let message = format!(
                "{candidate} was not a candidate in term {}: it is in term {}{}",
                start.current_term,
                voted_for.current_term,
                voted_for.voted_for.map_or(String::new(), |vote| format!(" and voted for {vote}")),
            );
            let help = "a candidate votes for itself in its term";
            return Err((
                place,
                TextError::new(start.places.vote.clone(), message).with_help(help),
            ));
        }
    }
    Ok(())
}

/// Checks that a majority can have elected a leader in the term of each entry.
fn check_leaders(starts: &[ServerStart], logs: &[Vec<Entry>]) -> Result<(), ServerTextError> {
    let majority = quorum::majority(starts.len());
    for (place, log) in logs.iter().enumerate() {
        for (at, entry) in log.iter().enumerate() {
            let term = entry.term;
            let can_have_won = |(candidate, own): (NodeId, &ServerStart)| {
                let voters = starts.iter().filter(|start| start.can_have_voted(term, candidate));
                own.can_have_voted(term, candidate) && voters.count() >= majority
            };
            if !(1..).map(NodeId).zip(starts).any(can_have_won) {
                let span = starts[place].place_of(at + 1);
                let message = format!(
                    "no server can have been leader in term {term}, so no entry can have this term"
                );
                let help = format!(
                    "a leader needs the votes of {majority} servers: give them T{term} and a \
                     vote, or a later term"
                );
                return Err((place, TextError::new(span, message).with_help(help)));
            }
        }
    }
    Ok(())
}

/// Checks that the entries of the longest snapshot are stored on a majority, and that every other snapshot is a prefix
/// of it.
fn check_snapshot(
    starts: &[ServerStart],
    logs: &[Vec<Entry>],
    longest: usize,
) -> Result<(), ServerTextError> {
    let snapshot = &logs[longest][..starts[longest].base];
    let holders = logs.iter().filter(|log| log.starts_with(snapshot)).count();
    if holders < quorum::majority(starts.len()) {
        let message =
            "a snapshot contains only committed entries, but these are on too few servers";
        return Err((longest, TextError::new(starts[longest].places.snapshot.clone(), message)));
    }
    let differs = |place: &usize| !snapshot.starts_with(&logs[*place][..starts[*place].base]);
    match (0..logs.len()).find(differs) {
        None => Ok(()),
        Some(place) => {
            let message = format!("this snapshot differs from the snapshot of n{}", longest + 1);
            Err((place, TextError::new(starts[place].places.snapshot.clone(), message)))
        }
    }
}
