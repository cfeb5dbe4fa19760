//! What clients are told about their commands.

use raft_core::{
    AppendEntries, Bytes, Entry, Index, InstallSnapshot, LogPosition, Message, NodeId, Payload,
    ReadRound, RequestVoteReply, Snapshot, Term,
};
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Envelope};
use raft_view::snapshot_data::encode;

use crate::support::{conforms, settings};

/// The inputs of n1 are from two runs. In the other one, the leader of term 2 has got the same command, one index later.
#[test]
fn a_command_is_not_done_although_a_snapshot_has_an_equal_entry_at_another_index() {
    let (server, command, read_round) = (NodeId(1), Bytes::from("a"), ReadRound::default());
    let from = |id, message| Action::Deliver(Envelope { from: NodeId(id), to: server, message });
    let noop = |term| Entry { term: Term(term), payload: Payload::Noop };
    let equal = Entry { term: Term(2), payload: Payload::Command(command.clone()) };
    let term = Term(3);
    let overwrites = AppendEntries {
        term,
        prev_log: LogPosition::default(),
        entries: vec![noop(1)],
        leader_commit: Index(2),
        read_round,
    };
    let snapshot = Snapshot {
        last_included_index: Index(4),
        last_included_term: term,
        handle: encode(&[noop(1), noop(2), equal, noop(3)]),
        membership: None,
    };
    let actions = vec![
        Action::ElectionTimeout { server },
        Action::ElectionTimeout { server },
        from(2, Message::RequestVoteReply(RequestVoteReply { term: Term(2), granted: true })),
        Action::Propose { server, command },
        from(3, Message::AppendEntries(overwrites)),
        from(3, Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round })),
    ];
    let settings = settings(3, DiskMode::Atomic, ApplyMode::AtOnce);
    let trace = ClusterTrace { settings, about: String::new(), actions };
    assert_eq!(conforms(&trace).steps, 6);
}
