//! More happens before the state machine has been restored from a snapshot.

use raft_core::{
    AppendEntriesReply, AppendOutcome, Bytes, Entry, Index, InstallSnapshot, Message, NodeId,
    Payload, ReadId, ReadRound, RequestVoteReply, Snapshot, Term,
};
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Envelope};
use raft_view::snapshot_data::encode;

use crate::support::{conforms, settings};

fn snapshot(entries: &[Entry]) -> Action {
    let term = Term(1);
    let snapshot = Snapshot {
        last_included_index: Index(entries.len() as u64),
        last_included_term: term,
        handle: encode(entries),
        membership: None,
    };
    let read_round = ReadRound::default();
    delivery(Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round }))
}

fn delivery(message: Message) -> Action {
    Action::Deliver(Envelope { from: NodeId(1), to: NodeId(2), message })
}

/// Tests for a former bug: the file of the first snapshot was removed when the second became the
/// base of the log, and the state machine could not be restored from it.
#[test]
fn two_snapshots_arrive_before_the_first_is_restored() {
    let command = Payload::Command(Bytes::from("a"));
    let entries = [
        Entry { term: Term(1), payload: Payload::Noop },
        Entry { term: Term(1), payload: command },
    ];
    let server = NodeId(2);
    let apply = || Action::Apply { server };
    for disk in [DiskMode::Atomic, DiskMode::Queued] {
        let mut actions = vec![snapshot(&entries[..1]), snapshot(&entries)];
        if disk == DiskMode::Queued {
            actions.push(Action::Sync { server, writes: 2 });
        }
        actions.extend([apply(), apply()]);
        let settings = settings(2, disk, ApplyMode::Separate);
        let trace = ClusterTrace { settings, about: String::new(), actions };
        assert_eq!(conforms(&trace).steps, trace.actions.len() as u64);
    }
}

/// In service, such a leader soon transfers its leadership. In a trace, only an action begins a transfer.
#[test]
fn a_server_leads_before_it_is_restored() {
    let (server, term) = (NodeId(2), Term(2));
    let outcome = AppendOutcome::Matched { match_index: Index(2) };
    let ack = AppendEntriesReply { term, outcome, read_round: ReadRound::default() };
    let mut actions = vec![
        snapshot(&[Entry { term: Term(1), payload: Payload::Noop }]),
        Action::ElectionTimeout { server },
        delivery(Message::RequestVoteReply(RequestVoteReply { term, granted: true })),
    ];
    // Each step takes some time.
    actions.extend(std::iter::repeat_n(delivery(Message::AppendEntriesReply(ack)), 12));
    actions.push(Action::Read { server, id: ReadId(1) });
    let settings = settings(2, DiskMode::Atomic, ApplyMode::Separate);
    let trace = ClusterTrace { settings, about: String::new(), actions };
    assert_eq!(conforms(&trace).steps, trace.actions.len() as u64);
}
