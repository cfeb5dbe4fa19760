//! Reads and serializes trace files, and upgrades traces in version 1 of the format.

use std::path::Path;

use raft_core::{AppendEntriesReply, AppendOutcome, Index, LogPosition, Message, Paper, Term};
use raft_support::file_kind::{Kind, mistaken};
use raft_support::text;
use raft_trace::{Action, ClusterTrace, Envelope, Subject, TraceError};

use crate::cluster::Cluster;

/// The largest cluster that is replayed to upgrade a trace. The limit is needed because a corrupt header may give any
/// number.
const MAX_SERVERS: u64 = 64;

/// Reads a trace from a file; `-` is standard input.
///
/// # Errors
///
/// [`TraceError`]. If the file is meant for another command, the error names that command.
pub fn read(path: &Path) -> Result<ClusterTrace, TraceError> {
    parse(&text::read(path)?)
}

/// Parses a trace from the text of its file. Also accepts version 1 of the format.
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

/// Serializes a trace. An empty subject is omitted, so that earlier releases can read the file.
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

/// Parses a trace of version 1. In that version, a follower that refused entries sent a term and an index, from which
/// the current conflict hint cannot be derived. So the run is replayed, and each refusal is replaced by the one that
/// the follower sends now.
fn parse_version_1(text: &str) -> Result<ClusterTrace, TraceError> {
    let text = text
        .replacen(r#""version":1"#, r#""version":2"#, 1)
        .replace(r#""conflict_term":"#, r#""hint":{"term":0,"index":0},"conflict_term":"#);
    let mut trace = ClusterTrace::read(text.as_bytes())?;
    if !(1..=MAX_SERVERS).contains(&trace.settings.servers) {
        return Ok(trace);
    }
    let mut cluster = Cluster::boot(&trace.settings, &Paper);
    for action in &mut trace.actions {
        if let Action::Deliver(named) | Action::Drop(named) | Action::Duplicate(named) = action
            && let Some(sent) = cluster.network.keys().find(|sent| without_hint(sent) == *named)
        {
            named.clone_from(sent);
        }
        // Stop here. The caller reports the impossible step when it replays the trace.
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
