//! The data of a snapshot of the model's state machine: the applied entries in order, as readable
//! text. `1-` is a no-op entry of term 1, `2+3:abc` the three-byte command `abc` of term 2, and
//! `2=1,2,4/1,2,3/5;` the members of the cluster from then on: voters, old voters, learners. The context of the
//! members is empty in the model.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::Arc;

use raft_core::{Bytes, Entry, Membership, NodeId, Payload, Term};

/// Encodes a state machine as the handle of a snapshot.
pub fn encode(state_machine: &[Entry]) -> Bytes {
    let mut data = Vec::new();
    for entry in state_machine {
        match &entry.payload {
            Payload::Noop => _ = write!(data, "{}-", entry.term),
            Payload::Command(command) => {
                let command = command.as_slice();
                _ = write!(data, "{}+{}:", entry.term, command.len());
                data.extend_from_slice(command);
            }
            Payload::Membership(membership) => {
                let Membership { voters, old_voters, learners, .. } = &**membership;
                let sets = [voters, old_voters, learners].map(|servers| {
                    servers.iter().map(|id| id.0.to_string()).collect::<Vec<_>>().join(",")
                });
                data.extend(format!("{}={};", entry.term, sets.join("/")).bytes());
            }
        }
    }
    Bytes::from(data)
}

/// Decodes the state from a snapshot's handle. Data that no server of the model has written, as in
/// a trace by hand, is decoded as far as possible. The properties that compare the result detect
/// it.
pub fn decode(handle: &Bytes) -> Vec<Entry> {
    let mut entries = Vec::new();
    let mut rest = handle.as_slice();
    while let Some(entry) = decode_entry(&mut rest) {
        entries.push(entry);
    }
    entries
}

fn decode_entry(rest: &mut &[u8]) -> Option<Entry> {
    let term = Term(take_number(rest)?);
    match take_byte(rest)? {
        b'-' => Some(Entry { term, payload: Payload::Noop }),
        b'+' => {
            let len = usize::try_from(take_number(rest)?).ok()?;
            take_byte(rest).filter(|byte| *byte == b':')?;
            let (command, after) = rest.split_at_checked(len)?;
            *rest = after;
            Some(Entry { term, payload: Payload::Command(Bytes::from(command)) })
        }
        b'=' => {
            let end = rest.iter().position(|byte| *byte == b';')?;
            let (text, after) = rest.split_at(end);
            *rest = &after[1..];
            let mut sets = std::str::from_utf8(text).ok()?.split('/').map(servers);
            let (voters, old_voters, learners) = (sets.next()??, sets.next()??, sets.next()??);
            let context = Bytes::empty();
            let membership = Membership { voters, old_voters, learners, context };
            Some(Entry { term, payload: Payload::Membership(Arc::new(membership)) })
        }
        _ => None,
    }
}

fn servers(text: &str) -> Option<BTreeSet<NodeId>> {
    let ids = text.split(',').filter(|id| !id.is_empty());
    ids.map(|id| id.parse().ok().map(NodeId)).collect()
}

fn take_byte(rest: &mut &[u8]) -> Option<u8> {
    let (first, after) = rest.split_first()?;
    *rest = after;
    Some(*first)
}

fn take_number(rest: &mut &[u8]) -> Option<u64> {
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (number, after) = rest.split_at(digits);
    *rest = after;
    std::str::from_utf8(number).ok()?.parse().ok()
}
