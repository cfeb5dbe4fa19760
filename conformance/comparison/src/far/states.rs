//! A far state of a server. Its parts fit each other, but no run need lead to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::quorum::majority;
use raft_core::{
    Config, DiskProgress, Entry, Index, LeaderStability, Leadership, Limits, Log, Mark, Membership,
    NUMBER_LIMIT, Node, NodeId, Pace, Payload, PendingRead, Progress, ReadId, ReadRound, Role,
    Snapshot, Term, Unsynced,
};

use super::dice::{Dice, length};

/// The model appends each effect to a list, so its time grows with the square of their number.
const MAX_EFFECTS: u64 = 2100;

/// It finds an entry by walking along a list. A step should not pass more items than this.
pub(super) const MAX_LOOKUPS: u64 = 2_000_000;

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Follower,
    PreCandidate,
    Candidate,
    Leader,
}

pub(super) fn node(dice: &mut Dice) -> Node {
    let kinds =
        [(Kind::Follower, 32), (Kind::PreCandidate, 7), (Kind::Candidate, 13), (Kind::Leader, 48)];
    let kind = dice.weighted(&kinds);
    let writes = if dice.percent(35) { 0 } else { dice.size(5000) };
    // Most other things need entries to be large.
    let count =
        if dice.percent(50) { dice.large(dice.scale) } else { dice.size(u64::MAX) }.max(writes);
    let (log, current_term) = log(dice, kind, count);
    let config = config(dice, kind, &log);
    let (base, last) = (log.base().index.0, log.last_index().0);
    let commit_index = Index(match dice.uniform(0, 9) {
        0 => last,
        // Much of what a leader does needs a committed entry of its term, and no change in progress.
        3..=5 if kind == Kind::Leader => dice.within(first_of_last_term(&log), last),
        6..=9 if kind == Kind::Leader => {
            dice.within(first_of_last_term(&log).max(last_change(&log)), last)
        }
        1 => base,
        _ => dice.within(base, last),
    });
    let mut node = Node {
        membership: config.membership_at(&log, log.last_index()),
        voted_for: Some(config.id),
        variant_durable: raft_core::Slot::default(),
        variant_volatile: raft_core::Slot::default(),
        disk: disk(dice, &log, writes),
        role: Role::Follower { leader: None, in_contact: false },
        last_applied: Index::ZERO,
        apply_requested: Index::ZERO,
        config,
        current_term,
        log,
        commit_index,
    };
    let due = commit_index.min(node.durable_index()).0.max(base);
    let requested = if dice.percent(70) { due } else { dice.within(base, commit_index.0) };
    let lowest = if dice.percent(10) { 0 } else { base };
    node.apply_requested = Index(requested);
    node.last_applied = Index(dice.within(lowest, requested));
    if matches!(kind, Kind::Follower | Kind::PreCandidate) {
        node.voted_for = dice.percent(50).then(|| dice.server());
    }
    node.role = role(dice, kind, &node);
    node
}

/// Returns a log, and the term of its server.
fn log(dice: &mut Dice, kind: Kind, count: u64) -> (Log, Term) {
    let terms = if dice.percent(70) { dice.uniform(0, 3) } else { dice.size(count) };
    let base = dice.start(count);
    let first_term = dice.start(terms).max(1);
    let snapshot = match base {
        0 => Snapshot::none(),
        _ => snapshot(dice, Index(base), Term(first_term)),
    };
    let log = Log::new(snapshot, entries(dice, count, first_term, terms, NUMBER_LIMIT + 3));
    let last = log.last().term.0;
    let later = last + 1 + if dice.percent(50) { 0 } else { dice.distance(NUMBER_LIMIT / 4) };
    let term = match kind {
        Kind::Leader if last > 0 && dice.percent(95) => last,
        Kind::Follower | Kind::PreCandidate if dice.percent(40) => last,
        _ => later,
    };
    (log, Term(term))
}

pub(super) fn snapshot(dice: &mut Dice, index: Index, term: Term) -> Snapshot {
    let membership = dice.percent(60).then(|| Arc::new(membership(dice, 1)));
    let handle = dice.bytes(1);
    Snapshot { last_included_index: index, last_included_term: term, handle, membership }
}

/// Returns `count` entries. Their term begins with `term`, rises up to `rises` times, and stays within `highest`.
pub(super) fn entries(
    dice: &mut Dice,
    count: u64,
    mut term: u64,
    rises: u64,
    highest: u64,
) -> Vec<Entry> {
    let max_changes = 3000 / dice.servers.len() as u64;
    let changes = match dice.uniform(0, 9) {
        0..=3 => 0,
        4..=7 => dice.uniform(1, 3),
        8 => dice.uniform(4, 20),
        _ => dice.size(max_changes),
    };
    let mut places = |number| dice.ascending(number, 1, count).into_iter().peekable();
    let (mut rises, mut changing) = (places(rises), places(changes));
    let commands = dice.chance(20);
    let mut entry = |place| {
        if rises.next_if_eq(&place).is_some() {
            let gap = if dice.percent(80) { 0 } else { dice.distance(NUMBER_LIMIT >> 16) };
            term = (term + 1 + gap).min(highest.max(term));
        }
        let payload = if changing.next_if_eq(&place).is_some() {
            Payload::Membership(Arc::new(membership(dice, changes)))
        } else if dice.percent(commands) {
            Payload::Command(dice.bytes(count))
        } else {
            Payload::Noop
        };
        Entry { term: Term(term), payload }
    };
    (1..=count).map(&mut entry).collect()
}

/// Returns voters among the servers of the walk.
pub(super) fn voters(dice: &mut Dice) -> BTreeSet<NodeId> {
    let (all, own) = (dice.servers.len() as u64, dice.servers[0]);
    let count = if dice.percent(10) { 1 } else { dice.within(all.div_ceil(3), all) };
    let is_voter = all == 1 || dice.percent(dice.belongs);
    let mut voters = dice.some_of(count - u64::from(is_voter), dice.servers[1..].to_vec());
    voters.extend(is_voter.then_some(own));
    voters
}

/// Returns one of `count` configurations.
fn membership(dice: &mut Dice, count: u64) -> Membership {
    let context = dice.bytes(count);
    let voters = voters(dice);
    let old_voters = if dice.percent(40) { self::voters(dice) } else { BTreeSet::new() };
    let first = usize::from(!dice.percent(dice.belongs));
    let others: Vec<_> =
        dice.servers[first..].iter().copied().filter(|it| !voters.contains(it)).collect();
    let count = if dice.percent(40) { 0 } else { dice.within(0, others.len() as u64) };
    Membership { learners: dice.some_of(count, others), voters, old_voters, context }
}

fn first_of_last_term(log: &Log) -> u64 {
    let earlier = log.entries().partition_point(|entry| entry.term < log.last().term);
    log.base().index.plus(earlier + 1).min(log.last_index()).0
}

/// Returns the index of the latest configuration, or that of the snapshot.
pub(super) fn last_change(log: &Log) -> u64 {
    let place = log.entries().iter().rposition(|entry| entry.membership().is_some());
    log.base().index.plus(place.map_or(0, |place| place + 1)).0
}

fn config(dice: &mut Dice, kind: Kind, log: &Log) -> Config {
    let id = dice.servers[0];
    let may_join = kind == Kind::Follower || log.membership_at(log.last_index()).is_some();
    let mut voters = voters(dice);
    voters.insert(id);
    if may_join && dice.percent(15) {
        voters.clear();
    }
    let stability = LeaderStability { pre_vote: dice.percent(55), check_quorum: dice.percent(55) };
    Config { id, voters, limits: limits(dice), stability, variant: raft_core::Variant::default() }
}

fn limits(dice: &mut Dice) -> Limits {
    let mut limit = || if dice.percent(25) { dice.any() } else { dice.size(u64::MAX) };
    let (batch, window, reads) = (limit().max(1), limit().max(1), limit());
    let limits = Limits { batch: length(batch), window: length(window), reads: length(reads) };
    let mut limits = if dice.percent(35) { Limits::default() } else { limits };
    // One step may fill the window of every follower.
    let each = length(MAX_EFFECTS.min(MAX_LOOKUPS / 2 / dice.scale)) / dice.servers.len();
    limits.window = limits.window.min(limits.batch.saturating_mul(each.max(16)));
    limits
}

fn disk(dice: &mut Dice, log: &Log, writes: u64) -> DiskProgress {
    // Parts stay when a snapshot replaces their entries.
    let lowest = if dice.percent(10) { 1 } else { log.base().index.0 + 1 };
    let firsts = dice.ascending(writes, lowest, log.last_index().0);
    let durable = dice.start(writes);
    let others = match dice.uniform(0, 9) {
        0..=3 => 0,
        4..=8 => dice.uniform(1, 3),
        _ => dice.distance(NUMBER_LIMIT),
    };
    let issued = durable + firsts.len() as u64 + others;
    let marks = dice.ascending(firsts.len() as u64, durable + 1, issued);
    let part = |(first, mark)| Unsynced { first: Index(first), mark: Mark(mark) };
    let has_vote = issued > durable && dice.percent(40);
    DiskProgress {
        issued: Mark(issued),
        durable: Mark(durable),
        unsynced: firsts.into_iter().zip(marks).map(part).collect(),
        unsynced_vote: has_vote.then(|| Mark(dice.within(durable + 1, issued))),
    }
}

fn role(dice: &mut Dice, kind: Kind, node: &Node) -> Role {
    match kind {
        Kind::Follower => {
            let leader = dice.percent(70).then(|| dice.one_of(node.peers()));
            let LeaderStability { pre_vote, check_quorum } = node.config.stability;
            let in_contact = leader.is_some() && (pre_vote || check_quorum) && dice.percent(50);
            Role::Follower { leader, in_contact }
        }
        Kind::PreCandidate => {
            let mut pre_votes = supporters(dice, node);
            pre_votes.insert(node.id());
            Role::PreCandidate { pre_votes }
        }
        Kind::Candidate => {
            let mut votes = supporters(dice, node);
            votes.extend(node.disk.unsynced_vote.is_none().then_some(node.id()));
            Role::Candidate { votes }
        }
        Kind::Leader => Role::Leader(leadership(dice, node)),
    }
}

/// Returns other members. With the server itself they are often just a majority, or just none.
fn supporters(dice: &mut Dice, node: &Node) -> BTreeSet<NodeId> {
    let Membership { voters, old_voters, learners, .. } = &*node.membership;
    let count = dice.within(0, learners.len() as u64);
    let mut chosen = dice.some_of(count, learners.iter().copied());
    for voters in [voters, old_voters] {
        let needed = majority(voters.len()) as u64;
        let any = dice.uniform(0, voters.len() as u64);
        let wanted = dice.pick(&[needed - 1, needed - 1, needed, any]);
        let (have, others): (Vec<_>, Vec<_>) =
            voters.iter().copied().partition(|it| *it == node.id() || chosen.contains(it));
        chosen.extend(dice.some_of(wanted.saturating_sub(have.len() as u64), others));
    }
    chosen.remove(&node.id());
    chosen
}

fn leadership(dice: &mut Dice, node: &Node) -> Leadership {
    let (base, commit, last) =
        (node.log.base().index.0, node.commit_index.0, node.log.last_index().0);
    let waiting = match dice.uniform(0, 9) {
        0..=2 => 0,
        3 if node.config.limits.reads <= 1 << 10 && dice.size(u64::MAX) > 40 => {
            (node.config.limits.reads as u64).saturating_sub(dice.uniform(0, 1))
        }
        _ => dice.size(MAX_EFFECTS),
    };
    let served = dice.start(waiting);
    let round = served + waiting + if dice.percent(80) { 0 } else { dice.distance(NUMBER_LIMIT) };
    let ahead = if dice.percent(15) { node.peers().collect() } else { supporters(dice, node) };
    let high_match = dice.within(commit, last);
    let (prompt, high_round) = (supporters(dice, node), dice.within(served, round));
    let replicating = dice.chance(65);
    let follower = |id| {
        let match_index = match dice.uniform(0, 9) {
            _ if dice.percent(12) => last - dice.edge(last),
            _ if ahead.contains(&id) => dice.within(high_match, last),
            0 => 0,
            1 => dice.within(0, base),
            5 => dice.within(0, last),
            2 => dice.mostly(50, last.saturating_sub(node.config.limits.window as u64)).min(last),
            3 | 4 => dice.within(base, last),
            _ => dice.within(base, commit),
        };
        let (lowest, highest) =
            if prompt.contains(&id) { (high_round, round) } else { (0, served) };
        let acked_round = ReadRound(dice.within(lowest, highest));
        let pace = if dice.percent(replicating) { Pace::Replicate } else { Pace::Probe };
        let next_index = Index(sent(dice, node, match_index) + 1);
        (
            id,
            Progress {
                next_index: next_index.into(),
                match_index: Index(match_index),
                pace: pace.into(),
                acked_round,
            },
        )
    };
    let followers = node.peers().map(follower).collect();
    let checks = node.config.stability.check_quorum;
    Leadership {
        followers,
        read_round: ReadRound(round),
        reads: reads(dice, node, served, waiting).into(),
        answered: if checks { supporters(dice, node) } else { BTreeSet::new() }.into(),
        transfer: dice.percent(25).then(|| dice.one_of(node.peers())),
    }
}

/// Returns the last index that a leader has sent to a follower.
fn sent(dice: &mut Dice, node: &Node, matched: u64) -> u64 {
    let last = node.log.last_index().0;
    let full = matched.saturating_add(node.config.limits.window as u64);
    match dice.uniform(0, 299) {
        // The server halts.
        0 => last + 1 + dice.distance(NUMBER_LIMIT),
        1..70 => matched,
        70..140 => last,
        140..200 => dice.mostly(60, full).clamp(matched, last),
        200..230 => dice.mostly(50, node.log.base().index.0).clamp(matched, last),
        _ => dice.within(matched, last),
    }
}

/// Returns the reads of the rounds after `served`.
fn reads(dice: &mut Dice, node: &Node, served: u64, count: u64) -> Vec<PendingRead> {
    let commit = node.commit_index.0;
    let mut index = if dice.percent(70) { node.last_applied.0 } else { commit };
    index -= if dice.percent(50) { 0 } else { dice.distance(index) };
    let (mut id, repeats) = (dice.start(count), dice.percent(10));
    let mut read = |round| {
        if dice.uniform(1, count + 2) <= 2 {
            index = dice.within(index, commit);
        }
        id += u64::from(!repeats || dice.percent(50));
        PendingRead { id: ReadId(id), read_index: Index(index), round: ReadRound(round) }
    };
    (served + 1..=served + count).map(&mut read).collect()
}
