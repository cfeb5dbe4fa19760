//! Reads the traces that a user names, and writes those that a check finds.

use std::path::Path;

use raft_support::file_kind::{Kind, mistaken};
use raft_support::text;
use raft_core::{AppendEntriesReply, AppendOutcome, Index, LogPosition, Message, Paper, Term};
use raft_trace::{Action, ClusterTrace, Envelope, Subject, TraceError};

use crate::cluster::Cluster;

/// The largest cluster that is replayed while its trace is read. A damaged header may name any number.
const MOST_SERVERS: u64 = 64;

/// Reads a trace from a file; `-` is standard input.
///
/// # Errors
///
/// [`TraceError`]. If the file is one for another command, the error names the command.
pub fn read(path: &Path) -> Result<ClusterTrace, TraceError> {
    parse(&text::read(path)?)
}

/// Reads a trace from the text of its file, also one of version 1.
///
/// # Errors
///
/// As for [`read`].
pub fn parse(text: &str) -> Result<ClusterTrace, TraceError> {
    match ClusterTrace::read(text.as_bytes()) {
        Err(TraceError::OtherVersion { found: 1 }) => parse_version_1(text),
        Err(TraceError::NotATrace(reason)) => {
            Err(TraceError::NotATrace(mistaken(text, Kind::Trace).unwrap_or(reason)))
        }
        read => read,
    }
}

/// The folder for the traces of violations, if the user names none.
#[doc(hidden)]
pub const FOLDER: &str = "raftcheck-traces";

/// Returns the contents of a trace's file. An empty subject is left out, so that earlier releases can read it.
#[doc(hidden)]
pub fn to_bytes(trace: &ClusterTrace, subject: Subject) -> Vec<u8> {
    let mut bytes = Vec::new();
    let written = if subject == Subject::default() {
        trace.write(&mut bytes)
    } else {
        trace.write_with(subject, &mut bytes)
    };
    written.expect("a vector takes everything");
    bytes
}

/// In version 1, a follower that refused entries named a term and an index, which do not determine today's hint.
/// So the run is replayed, and each refusal becomes the one that the follower sends today.
fn parse_version_1(text: &str) -> Result<ClusterTrace, TraceError> {
    let text = text
        .replacen(r#""version":1"#, r#""version":2"#, 1)
        .replace(r#""conflict_term":"#, r#""hint":{"term":0,"index":0},"conflict_term":"#);
    let mut trace = ClusterTrace::read(text.as_bytes())?;
    if !(1..=MOST_SERVERS).contains(&trace.settings.servers) {
        return Ok(trace);
    }
    let mut cluster = Cluster::boot(&trace.settings, &Paper);
    for action in &mut trace.actions {
        if let Action::Deliver(named) | Action::Drop(named) | Action::Duplicate(named) = action
            && let Some(sent) = cluster.network.keys().find(|sent| without_hint(sent) == *named)
        {
            named.clone_from(sent);
        }
        // Whoever replays the trace explains an impossible step.
        if cluster.act(&trace.settings, &Paper, action).is_err() {
            break;
        }
    }
    Ok(trace)
}

fn without_hint(envelope: &Envelope) -> Envelope {
    let mut envelope = envelope.clone();
    if let Message::AppendEntriesReply(AppendEntriesReply { outcome, .. }) = &mut envelope.message
        && let AppendOutcome::Conflict { hint, .. } = outcome
    {
        *hint = LogPosition { term: Term::ZERO, index: Index::ZERO };
    }
    envelope
}
