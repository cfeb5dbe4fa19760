//! A bug often needs two things at once. So every two roles, features and kinds of input meet in some slice.
//!
//! The test looks at real steps of each slice, because a part that a slice varies may still never occur in it.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_core::{
    AppendEntriesReply, AppendOutcome, Input, Limits, Membership, Message, Node, Pace, Paper,
    Payload, Role, step,
};
use raft_steps::{Case, Scale, Stimulus, slices};

/// The random cases of each slice. A pair that is too rare for them counts as missing.
const CASES: usize = 40_000;

const ROLES: [&str; 4] = ["follower", "pre-candidate", "candidate", "leader"];

const INPUTS: [&str; 23] = [
    "restart",
    "election timeout",
    "heartbeat",
    "proposal",
    "read",
    "leader silent",
    "quorum check",
    "transfer request",
    "end of transfer",
    "change of members",
    "durable",
    "applied",
    "snapshot taken",
    "RequestVote",
    "vote",
    "PreVote",
    "pre-vote reply",
    "AppendEntries",
    "acknowledgement",
    "conflict",
    "InstallSnapshot",
    "snapshot reply",
    "TimeoutNow",
];

/// Tells from the node before a step, and from the membership after it, whether the step has a feature.
type Has = fn(&Node, &Membership) -> bool;

const FEATURES: [(&str, Has); 16] = [
    ("a snapshot", |it, _| it.log.base().index.0 > 0),
    ("a queued write", |it, _| it.disk.issued > it.disk.durable),
    ("a lagging state machine", |it, _| it.last_applied < it.apply_requested),
    ("a command", |it, _| {
        it.log.entries().iter().any(|it| matches!(it.payload, Payload::Command(_)))
    }),
    ("small limits", |it, _| it.config.limits != Limits::default()),
    ("pre-vote", |it, _| it.config.stability.pre_vote),
    ("check quorum", |it, _| it.config.stability.check_quorum),
    ("a server that has joined", |it, _| it.config.voters.is_empty()),
    ("a joint configuration", |it, _| it.membership.is_joint()),
    ("a learner", |it, _| !it.membership.learners.is_empty()),
    ("a context", |it, _| !it.membership.context.as_slice().is_empty()),
    ("a promotion", |it, after| !it.membership.learners.is_disjoint(&after.voters)),
    ("a demotion", |it, after| !it.membership.voters.is_disjoint(&after.learners)),
    ("a pending read", |it, _| matches!(&it.role, Role::Leader(it) if !it.reads.is_empty())),
    ("a transfer", |it, _| matches!(&it.role, Role::Leader(it) if it.transfer.is_some())),
    (
        "a probe",
        |it, _| matches!(&it.role, Role::Leader(it) if it.followers.values().any(|it| it.pace == Pace::Probe)),
    ),
];

/// Each thing on the left cannot meet any on the right.
const CANNOT_MEET: [(&[&str], &[&str]); 4] = [
    // A step has one role and one input.
    (&ROLES, &ROLES),
    (&INPUTS, &INPUTS),
    // Only a leader has these.
    (&["a pending read", "a transfer", "a probe"], &["follower", "pre-candidate", "candidate"]),
    // A restart reads only the disk, and begins as a follower.
    (
        &["restart"],
        &["pre-candidate", "candidate", "leader", "a pending read", "a transfer", "a probe"],
    ),
];

/// A promotion or a demotion is a step that changes the membership, which only these inputs do.
const CHANGE_MEMBERS: [&str; 3] = ["change of members", "AppendEntries", "InstallSnapshot"];

fn role(node: &Node) -> &'static str {
    match node.role {
        Role::Follower { .. } => "follower",
        Role::PreCandidate { .. } => "pre-candidate",
        Role::Candidate { .. } => "candidate",
        Role::Leader(_) => "leader",
    }
}

fn kind(input: &Input) -> &'static str {
    match input {
        Input::ElectionTimeout => "election timeout",
        Input::Heartbeat => "heartbeat",
        Input::Propose { .. } => "proposal",
        Input::Read { .. } => "read",
        Input::LeaderSilent => "leader silent",
        Input::CheckQuorum => "quorum check",
        Input::TransferLeadership { .. } => "transfer request",
        Input::EndTransfer => "end of transfer",
        Input::ChangeMembers { .. } => "change of members",
        Input::Durable { .. } => "durable",
        Input::Variant(_) => "input of a variant",
        Input::Applied { .. } => "applied",
        Input::SnapshotTaken { .. } => "snapshot taken",
        Input::Receive { message, .. } => match message {
            Message::RequestVote(_) => "RequestVote",
            Message::RequestVoteReply(_) => "vote",
            Message::PreVote(_) => "PreVote",
            Message::PreVoteReply(_) => "pre-vote reply",
            Message::AppendEntries(_) => "AppendEntries",
            Message::AppendEntriesReply(AppendEntriesReply {
                outcome: AppendOutcome::Conflict { .. },
                ..
            }) => "conflict",
            Message::AppendEntriesReply(_) => "acknowledgement",
            Message::InstallSnapshot(_) => "InstallSnapshot",
            Message::InstallSnapshotReply(_) => "snapshot reply",
            Message::TimeoutNow(_) => "TimeoutNow",
            Message::Variant { .. } => "message of a variant",
        },
    }
}

/// Returns the role, the features and the input of a step.
fn things(Case { server, stimulus, .. }: Case) -> Vec<&'static str> {
    let (before, mut after) = (&server.node, server.node.clone());
    let input = match stimulus {
        Stimulus::Input(input, _) => {
            let kind = kind(&input);
            step(&Paper, &mut after, input, &mut Vec::new());
            kind
        }
        _ => "restart",
    };
    let features = FEATURES.into_iter().filter(|(_, has)| has(before, &after.membership));
    [role(before), input].into_iter().chain(features.map(|it| it.0)).collect()
}

/// Returns the pairs that meet in some slice. The things of a pair are in alphabetical order.
fn pairs_of_slices() -> BTreeSet<[&'static str; 2]> {
    let mut random = fastrand::Rng::with_seed(0);
    let of_slice = |size| {
        let cases = (0..CASES).filter_map(|_| Case::draw(&size, &mut || random.u64(..)));
        cases.map(things).unique().collect_vec()
    };
    let steps = slices(Scale::DEFAULT).into_iter().map(|it| it.size).flat_map(of_slice);
    steps.flat_map(|it| it.into_iter().sorted().array_combinations()).collect()
}

fn can_meet(pair: [&str; 2]) -> bool {
    let excludes = |[one, other]: [&str; 2]| {
        let is_change = ["a promotion", "a demotion"].contains(&one);
        CANNOT_MEET.iter().any(|(left, right)| left.contains(&one) && right.contains(&other))
            || is_change && INPUTS.contains(&other) && !CHANGE_MEMBERS.contains(&other)
    };
    !excludes(pair) && !excludes([pair[1], pair[0]])
}

#[test]
fn exactly_the_pairs_that_can_meet_do_so_in_some_slice() {
    let all = ROLES.into_iter().chain(INPUTS).chain(FEATURES.map(|it| it.0)).sorted();
    let wanted: BTreeSet<_> = all.array_combinations().filter(|it| can_meet(*it)).collect();
    let met = pairs_of_slices();
    assert_eq!(wanted.difference(&met).collect_vec(), [&[""; 2]; 0], "no slice has these");
    assert_eq!(met.difference(&wanted).collect_vec(), [&[""; 2]; 0], "these can meet");
}
