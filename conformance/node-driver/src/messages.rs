//! Messages in a hunt: the frames of the wire format in hexadecimal, each with a text for people.

use raft_core::{Bytes, InstallSnapshot, Message, Payload};
use raft_driver::Output;
use raft_node_core::messages::forwarded::Forwarded;
use raft_node_core::messages::wire::{self, CHUNK, Frame, HEADER};
use raft_node_core::snapshot_transfer::{Receiving, Sending};
use raft_node_core::storage::snapshot_store::{SnapshotError, SnapshotStore};
use raft_testbed::server::{Sent, frames};
use raft_view::notation::describe_message;
use serde_json::Value;

use crate::commands;

/// Gives a hunt what has left a server.
pub(crate) fn send(sent: Sent, snapshots: &SnapshotStore, out: &mut Output) {
    let (to, bytes) = match sent {
        Sent::Frames(to, bytes) => (to, bytes),
        Sent::Snapshot(to, offer) => match snapshot_frames(offer, snapshots) {
            Ok(bytes) => (to, bytes),
            // The file may be gone, because the log has moved on. The leader will offer the next one.
            Err(_) => return,
        },
    };
    let sent = out.send(to.0, hex::encode(&bytes));
    if let Some(forwarded) = Forwarded::decode(&bytes[HEADER..]) {
        sent.text(describe_forwarded(&forwarded));
        return;
    }
    let mut message = match frames(&bytes).expect("the server has encoded them").swap_remove(0) {
        Frame::Raft(message) => message,
        Frame::SnapshotOffer(offer) => Message::InstallSnapshot(offer),
        Frame::LeaderAlive(term) => {
            sent.term(term.0).text(format!("alive t{term}"));
            return;
        }
        other => unreachable!("{other:?} begins no message"),
    };
    if let Message::AppendEntries(request) = &mut message {
        for entry in &mut request.entries {
            if let Payload::Command(bytes) = &mut entry.payload {
                *bytes = commands::decode(bytes).as_str().into();
            }
        }
    }
    sent.term(message.term().0).text(describe_message(&message));
}

/// Returns what a connection for a snapshot carries to the receiver: the offer, and the file in one chunk.
fn snapshot_frames(offer: InstallSnapshot, from: &SnapshotStore) -> Result<Vec<u8>, SnapshotError> {
    let chunk = Sending::begin(&offer, from, CHUNK)?.next_chunk()?;
    let mut bytes = Vec::new();
    for frame in [Frame::SnapshotOffer(offer)].into_iter().chain(chunk) {
        wire::encode(&frame, &mut bytes);
    }
    Ok(bytes)
}

/// Stores the file of a snapshot that has arrived.
pub(crate) fn store_snapshot(
    offer: &InstallSnapshot,
    chunk: &wire::Chunk,
    snapshots: &SnapshotStore,
) -> Result<(), SnapshotError> {
    let mut receiving = Receiving::begin(offer, snapshots)?;
    // A transfer that has failed may have left the whole file.
    if !receiving.is_complete() {
        receiving.add(chunk)?;
    }
    receiving.finish()
}

/// Describes calls or their outcomes, each with its number: `forward a #1`, `applied #1`.
fn describe_forwarded(forwarded: &Forwarded) -> String {
    // The node keeps the parts private, but they can be serialized.
    let forwarded = serde_json::to_value(forwarded).expect("it is plain data");
    let parts = forwarded["parts"].as_array().into_iter().flatten();
    let describe = |part: &Value| {
        let text = match (variant(&part[1]), variant(variant(&part[1]).1)) {
            (("Ask", _), ("Command", bytes)) => {
                let bytes: Bytes = serde_json::from_value(bytes.clone()).expect("it was bytes");
                format!("forward {}", commands::decode(&bytes))
            }
            (("Ask", _), ("Read", _)) => "forward read".to_owned(),
            (("Ask", _), _) => "forward change".to_owned(),
            (_, ("ReadIndex", index)) => format!("read at {index}"),
            (_, (outcome, _)) => outcome.to_lowercase(),
        };
        format!("{text} #{}", part[0])
    };
    parts.map(describe).collect::<Vec<_>>().join(", ")
}

/// Returns the name and the content of a serialized variant of an enum.
fn variant(value: &Value) -> (&str, &Value) {
    let with_content = value.as_object().and_then(|it| it.iter().next());
    with_content.map_or((value.as_str().unwrap_or_default(), value), |(name, it)| (name, it))
}
