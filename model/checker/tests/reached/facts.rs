//! What the query language can say about a server and about the history. It is read from the state, not from the evaluator.

use itertools::Itertools as _;
use raft_checker::cluster::server::Server;
use raft_core::{Entry, Log, NodeId, Payload, Role, Term};
use raft_view::history::History;
use raft_view::notation::{describe_entry, describe_server};
use raft_view::snapshot_data::decode;

/// A part of a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// A server as a counterexample prints it.
    Whole,
    Role,
    Vote,
    Entries,
    /// The terms and kinds of the entries.
    Kinds,
    Commit,
    Applied,
    Progress,
    Disk,
    Snapshot,
    Members,
    Decided,
    Reads,
}

pub(super) const PARTS: [Part; 13] = [
    Part::Whole,
    Part::Role,
    Part::Vote,
    Part::Entries,
    Part::Kinds,
    Part::Commit,
    Part::Applied,
    Part::Progress,
    Part::Disk,
    Part::Snapshot,
    Part::Members,
    Part::Decided,
    Part::Reads,
];

/// What follows the name of a server in a true statement.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Fact {
    Claim(String),
    /// A field, and its value.
    Term(String, u64),
    Index(String, u64),
    /// A statement in which `$` stands for the server.
    Formula(String),
}

/// The server that facts about votes, progress and membership refer to, and its name in the query.
pub(super) type Peer<'a> = (NodeId, &'a str);

pub(super) fn log(server: &Server) -> &Log {
    server.node().map_or(&server.disk.log, |it| &it.log)
}

/// Returns the entries from index 1 on, including those in the snapshot.
pub(super) fn entries(log: &Log) -> Vec<Entry> {
    [&decode(&log.snapshot().handle), log.entries()].concat()
}

pub(super) fn of_server(part: Part, server: &Server, peer: Peer<'_>) -> Vec<Fact> {
    let (node, process) = (server.node(), server.process.as_ref());
    let (index, whole) =
        (|field: &str, value| Fact::Index(field.into(), value), entries(log(server)));
    let commit = node.map_or(0, |it| it.commit_index.0);
    match part {
        Part::Whole => vec![Fact::Claim(format!("is {}", describe_server(server)))],
        Part::Role => role(server),
        Part::Vote => vec![vote("", node.map_or(server.disk.voted_for, |it| it.voted_for), peer)],
        Part::Entries => listed("at", &whole).into_iter().map(Fact::Claim).collect(),
        Part::Kinds => kinds(&whole).chain([index("last", log(server).last_index().0)]).collect(),
        Part::Commit => {
            let committed = (1..=commit).zip(&whole).map(|it| it.1.clone()).collect_vec();
            let claims = listed("committed", &committed).into_iter().map(Fact::Claim);
            claims.chain([index("commit", commit)]).collect()
        }
        Part::Applied => {
            let claims = listed("applied", &server.state_machine).into_iter().map(Fact::Claim);
            claims.chain([index("applied", server.state_machine.len() as u64)]).collect()
        }
        Part::Progress => {
            let known = match node.map(|it| &it.role) {
                Some(Role::Leader(it)) => it.followers.get(&peer.0),
                _ => None,
            };
            let (matched, next) = known.map_or((0, 1), |it| (it.match_index.0, it.next_index.0));
            let next = Fact::Claim(format!("next {} = {next}", peer.1));
            vec![index(&format!("match {}", peer.1), matched), next]
        }
        Part::Disk => {
            let (disk, writes) = (&server.disk, process.map_or(0, |it| it.writes.len()));
            let claims = listed("disk at", &entries(&disk.log)).into_iter();
            let others = [
                Fact::Term("disk term".into(), disk.current_term.0),
                vote("disk ", disk.voted_for, peer),
                index("disk last", disk.log.last_index().0),
                index("disk snapshot", disk.log.base().index.0),
            ];
            claims.chain([format!("writes = {writes}")]).map(Fact::Claim).chain(others).collect()
        }
        Part::Snapshot => vec![
            index("snapshot", log(server).base().index.0),
            status(process.is_some_and(|it| it.storing.is_some()), "storing"),
        ],
        Part::Members => members(server, peer),
        Part::Decided | Part::Reads => Vec::new(),
    }
}

/// Returns true statements about a history. `old` is the prefix for the state before a step, or empty.
pub(super) fn of_history(part: Part, history: &History, old: &str) -> Vec<String> {
    let not = |is_so| if is_so { "" } else { "not " };
    match part {
        Part::Decided => {
            let decided = history.decided.iter().map(|it| it.entry.clone()).collect_vec();
            listed(&format!("{old}committed"), &decided)
        }
        Part::Reads if old.is_empty() => vec![
            format!("{}read served", not(history.read_served)),
            format!("{}stale read served", not(history.stale_read_served)),
        ],
        _ => Vec::new(),
    }
}

fn listed(sequence: &str, entries: &[Entry]) -> Vec<String> {
    let entries = entries.iter().map(describe_entry).chain(["nothing".to_owned()]);
    entries.zip(1..).map(|(entry, index)| format!("{sequence} {index} = {entry}")).collect()
}

fn status(is_so: bool, status: &str) -> Fact {
    Fact::Claim(format!("is {}{status}", if is_so { "" } else { "not " }))
}

fn role(server: &Server) -> Vec<Fact> {
    let Term(term) = server.current_term();
    let claims = match server.node().map(|it| &it.role) {
        None => ["is down", "is not up"],
        Some(Role::Follower { .. }) => ["is follower", "is up"],
        Some(Role::PreCandidate { .. }) => ["is precandidate", "is not leader"],
        Some(Role::Candidate { .. }) => ["campaigns", "is candidate"],
        Some(Role::Leader(_)) => ["leads", "is leader"],
    };
    let [in_term, plain] = [format!("{} in {term}", claims[0]), claims[1].into()].map(Fact::Claim);
    vec![in_term, plain, Fact::Term("term".into(), term)]
}

fn vote(disk: &str, vote: Option<NodeId>, (peer, name): Peer<'_>) -> Fact {
    match vote {
        None => Fact::Claim(format!("{disk}voted for nobody")),
        Some(it) if it == peer => Fact::Claim(format!("{disk}voted for {name}")),
        Some(_) => Fact::Formula(format!("exists server v: v != {name} and $ {disk}voted for v")),
    }
}

fn kinds(entries: &[Entry]) -> impl Iterator<Item = Fact> {
    entries.iter().zip(1..).flat_map(|(entry, index)| {
        let kind = match &entry.payload {
            Payload::Noop if index == 1 => format!("= no-op@{}", entry.term),
            Payload::Noop => "is no-op".into(),
            Payload::Command(_) => "is command".into(),
            Payload::Membership(it) if it.is_joint() => "is joint".into(),
            Payload::Membership(_) => "is membership".into(),
        };
        let term = Fact::Term(format!("term at {index}"), entry.term.0);
        [Fact::Claim(format!("at {index} {kind}")), term]
    })
}

fn members(server: &Server, (peer, name): Peer<'_>) -> Vec<Fact> {
    let Some(members) = server.node().map(|it| &it.membership) else { return Vec::new() };
    let kind = match (members.is_voter(peer), members.learners.contains(&peer)) {
        (true, _) => "voter",
        (false, true) => "learner",
        (false, false) => "not voter",
    };
    let not = if members.has_majority(|it| it != peer) { "" } else { "not " };
    vec![
        status(members.is_joint(), "joint"),
        Fact::Formula(format!("{name} is {kind} in $")),
        Fact::Formula(format!("{not}(quorum v of $: v != {name})")),
    ]
}
