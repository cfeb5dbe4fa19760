//! An input for a far state. Most inputs fit the state, and the others miss it narrowly or by a power of two.

use std::collections::BTreeSet;

use raft_core::{
    AppendEntriesReply, AppendOutcome, Index, Input, InstallOutcome, InstallSnapshotReply,
    Leadership, LogPosition, Mark, Message, Node, NodeId, Pace, PreVote, PreVoteReply, Progress,
    ReadId, ReadRound, RequestVote, RequestVoteReply, Role, Term, TimeoutNow,
};

use super::dice::Dice;
use super::offers::{append_entries, index, install_snapshot, position};
use super::states::voters;

type Make = fn(&mut Dice, &Node) -> Input;

/// Each kind of input, with its weight for a follower, a pre-candidate, a candidate and a leader.
#[rustfmt::skip]
const INPUTS: [(Make, [u64; 4]); 21] = [
    (|_, _| Input::ElectionTimeout,     [ 5,  6,  6,  1]),
    (|_, _| Input::Heartbeat,           [ 1,  1,  1,  4]),
    (|_, _| Input::LeaderSilent,        [ 2,  1,  1,  1]),
    (|_, _| Input::CheckQuorum,         [ 1,  1,  1,  5]),
    (|_, _| Input::EndTransfer,         [ 1,  1,  1,  3]),
    (propose,                           [ 1,  1,  1, 10]),
    (read,                              [ 1,  1,  1,  8]),
    (transfer,                          [ 1,  1,  1,  4]),
    (change_members,                    [ 1,  1,  1, 10]),
    (durable,                           [ 8,  4, 16, 10]),
    (applied,                           [ 3,  1,  1,  6]),
    (snapshot_taken,                    [ 5,  2,  2,  4]),
    (request_vote,                      [12,  9,  6,  4]),
    (request_vote_reply,                [ 1,  2, 26,  1]),
    (pre_vote,                          [ 7,  4,  3,  2]),
    (pre_vote_reply,                    [ 1, 28,  2,  1]),
    (timeout_now,                       [ 4,  3,  3,  1]),
    (offer_entries,                     [42, 12, 10,  5]),
    (offer_snapshot,                    [12,  4,  4,  2]),
    (append_entries_reply,              [ 1,  1,  1, 30]),
    (install_snapshot_reply,            [ 1,  1,  1,  6]),
];

pub(super) fn input(dice: &mut Dice, node: &Node) -> Input {
    let role = match node.role {
        Role::Follower { .. } => 0,
        Role::PreCandidate { .. } => 1,
        Role::Candidate { .. } => 2,
        Role::Leader(_) => 3,
    };
    dice.weighted(&INPUTS.map(|(make, weights)| (make, weights[role])))(dice, node)
}

/// Now and then repeats an input. An answer comes from another server then, so that a majority forms.
pub(super) fn echo(dice: &mut Dice, node: &Node, input: Input) -> Option<Input> {
    use Message::{AppendEntriesReply, PreVoteReply, RequestVoteReply};
    match input {
        Input::Receive {
            message: message @ (AppendEntriesReply(_) | PreVoteReply(_) | RequestVoteReply(_)),
            ..
        } => dice.percent(30).then(|| from_peer(dice, node, message)),
        _ => dice.percent(4).then_some(input),
    }
}

fn propose(dice: &mut Dice, _: &Node) -> Input {
    let count = dice.size(u64::MAX) + u64::from(dice.percent(50));
    Input::Propose { commands: (0..count).map(|_| dice.bytes(count)).collect() }
}

fn read(dice: &mut Dice, node: &Node) -> Input {
    let waiting = leadership(node).and_then(|it| it.reads.back()).filter(|_| dice.percent(20));
    Input::Read { id: waiting.map_or_else(|| ReadId(dice.any()), |read| read.id) }
}

fn transfer(dice: &mut Dice, node: &Node) -> Input {
    Input::TransferLeadership { to: dice.one_of(node.membership.members()) }
}

fn change_members(dice: &mut Dice, node: &Node) -> Input {
    let now = &node.membership.voters;
    let mut voters = match dice.uniform(0, 29) {
        0 => BTreeSet::new(),
        1..8 => now.clone(),
        _ => voters(dice),
    };
    // One new voter that lags is enough for a refusal.
    if dice.percent(70) {
        let is_near = |it: &Progress| {
            let lacks = node.log.last_index().since(it.match_index);
            it.pace == Pace::Replicate && lacks <= node.config.limits.window as u64
        };
        voters.retain(|id| {
            now.contains(id) || *id == node.id() || progress(node, *id).is_some_and(is_near)
        });
        let learners = node.membership.learners.iter().copied();
        voters.extend(dice.percent(50).then(|| dice.one_of(learners)));
    }
    let others: Vec<_> = dice.servers.iter().copied().filter(|it| !voters.contains(it)).collect();
    let count = dice.within(0, others.len() as u64);
    let mut learners = dice.some_of(count, others);
    learners.extend(dice.percent(6).then(|| dice.one_of(voters.iter().copied())));
    Input::ChangeMembers { voters, learners, context: dice.bytes(1) }
}

fn durable(dice: &mut Dice, node: &Node) -> Input {
    let disk = &node.disk;
    let mark = match disk.unsynced_vote {
        Some(vote) if dice.percent(30) => vote.0,
        _ if dice.percent(25) => disk.issued.0,
        _ => dice.within(disk.durable.0 + 1, disk.issued.0).min(disk.issued.0),
    };
    Input::Durable { mark: Mark(dice.mostly(85, mark)) }
}

fn applied(dice: &mut Dice, node: &Node) -> Input {
    let index = dice.within(node.last_applied.0, node.apply_requested.0);
    Input::Applied { index: Index(dice.mostly(85, index)) }
}

fn snapshot_taken(dice: &mut Dice, node: &Node) -> Input {
    let index = match dice.uniform(0, 4) {
        0 => index(dice, node),
        _ => dice.within(node.log.base().index.0, node.last_applied.0),
    };
    Input::SnapshotTaken { index: Index(dice.mostly(90, index)), handle: dice.bytes(1) }
}

fn leadership(node: &Node) -> Option<&Leadership> {
    if let Role::Leader(leadership) = &node.role { Some(leadership) } else { None }
}

fn progress(node: &Node, follower: NodeId) -> Option<&Progress> {
    leadership(node)?.followers.get(&follower)
}

/// Returns the term of a message: with a chance in percent a later one, and otherwise mostly the node's own.
fn term(dice: &mut Dice, node: &Node, later: u64) -> Term {
    let own = node.current_term.0;
    Term(match dice.percent(later) {
        true if dice.percent(60) => own + 1,
        true => own + 1 + dice.distance(u64::MAX / 8),
        false => dice.mostly(85, own),
    })
}

fn from_peer(dice: &mut Dice, node: &Node, message: Message) -> Input {
    Input::Receive { from: dice.one_of(node.peers()), message }
}

fn from_leader(dice: &mut Dice, node: &Node, message: Message) -> Input {
    match node.known_leader().filter(|leader| *leader != node.id()) {
        Some(leader) => Input::Receive { from: dice.one_of([leader]), message },
        None => from_peer(dice, node, message),
    }
}

/// Returns the end of a candidate's log. It is nearly the end of the node's.
fn last_log(dice: &mut Dice, node: &Node) -> LogPosition {
    let LogPosition { term, index } = node.log.last();
    LogPosition { term: Term(dice.mostly(65, term.0)), index: Index(dice.mostly(35, index.0)) }
}

fn request_vote(dice: &mut Dice, node: &Node) -> Input {
    let (term, last_log) = (term(dice, node, 55), last_log(dice, node));
    let request = RequestVote { term, last_log, leadership_transfer: dice.percent(40) };
    let message = Message::RequestVote(request);
    match node.voted_for {
        Some(from) if dice.percent(20) => Input::Receive { from, message },
        _ => from_peer(dice, node, message),
    }
}

fn request_vote_reply(dice: &mut Dice, node: &Node) -> Input {
    let reply = RequestVoteReply { term: term(dice, node, 5), granted: dice.percent(80) };
    from_peer(dice, node, Message::RequestVoteReply(reply))
}

fn pre_vote(dice: &mut Dice, node: &Node) -> Input {
    let request = PreVote { term: term(dice, node, 30), last_log: last_log(dice, node) };
    from_peer(dice, node, Message::PreVote(request))
}

fn pre_vote_reply(dice: &mut Dice, node: &Node) -> Input {
    let (term, request_term) = (term(dice, node, 5), term(dice, node, 3));
    let reply = PreVoteReply { term, request_term, granted: dice.percent(80) };
    from_peer(dice, node, Message::PreVoteReply(reply))
}

fn timeout_now(dice: &mut Dice, node: &Node) -> Input {
    let request = TimeoutNow { term: term(dice, node, 20) };
    from_leader(dice, node, Message::TimeoutNow(request))
}

/// Returns the term of a leader's request. Another leader of a leader's own term is rejected at once.
fn term_of_offer(dice: &mut Dice, node: &Node) -> Term {
    term(dice, node, if node.is_leader() { 80 } else { 30 })
}

fn offer_entries(dice: &mut Dice, node: &Node) -> Input {
    let term = term_of_offer(dice, node);
    let request = append_entries(dice, node, term);
    from_leader(dice, node, Message::AppendEntries(request))
}

fn offer_snapshot(dice: &mut Dice, node: &Node) -> Input {
    let term = term_of_offer(dice, node);
    let request = install_snapshot(dice, node, term);
    from_leader(dice, node, Message::InstallSnapshot(request))
}

/// A follower that answers, with the numbers that it can return.
struct Follower {
    from: NodeId,
    term: Term,
    read_round: ReadRound,
    /// An index that it can confirm.
    confirmed: Index,
    /// An index that it can refuse.
    refused: u64,
}

fn follower(dice: &mut Dice, node: &Node) -> Follower {
    let target = leadership(node).and_then(|it| it.transfer).filter(|_| dice.percent(40));
    let from = target.unwrap_or_else(|| dice.one_of(node.peers()));
    let (last, newest) =
        (node.log.last_index().0, leadership(node).map_or(0, |it| it.read_round.0));
    let (matched, sent, acked) = progress(node, from)
        .map_or((0, last, 0), |it| (it.match_index.0, it.next_index.prev().0, it.acked_round.0));
    let oldest = leadership(node).and_then(|it| it.reads.front()).map_or(acked, |it| it.round.0);
    let round = match dice.uniform(0, 9) {
        0 => dice.within(0, acked),
        1..=4 => dice.within(oldest, newest),
        _ => newest,
    };
    let confirmed = match dice.uniform(0, 9) {
        0..=2 => last,
        3 | 4 => sent,
        5 | 6 => dice.within(matched, last),
        7 => dice.within(0, matched),
        _ => index(dice, node),
    };
    let refused = if dice.percent(65) { sent } else { dice.within(matched, sent) };
    Follower {
        from,
        term: term(dice, node, 3),
        read_round: ReadRound(dice.mostly(94, round)),
        confirmed: Index(dice.mostly(90, confirmed)),
        refused: dice.mostly(85, refused),
    }
}

fn append_entries_reply(dice: &mut Dice, node: &Node) -> Input {
    let Follower { from, term, read_round, confirmed, refused } = follower(dice, node);
    let outcome = match dice.uniform(0, 29) {
        0 => AppendOutcome::StaleTerm,
        1..20 => AppendOutcome::Matched { match_index: confirmed },
        _ => {
            let lowest = if dice.percent(80) { node.log.base().index.0.min(refused) } else { 0 };
            let hinted = dice.within(lowest, refused);
            let hinted = dice.mostly(92, hinted);
            let hint = position(dice, node, hinted, term);
            AppendOutcome::Conflict { prev_log_index: Index(refused), hint }
        }
    };
    let reply = AppendEntriesReply { term, outcome, read_round };
    Input::Receive { from, message: Message::AppendEntriesReply(reply) }
}

fn install_snapshot_reply(dice: &mut Dice, node: &Node) -> Input {
    let Follower { from, term, read_round, confirmed, .. } = follower(dice, node);
    let last_included_index = if dice.percent(40) { node.log.base().index } else { confirmed };
    let outcome = match dice.uniform(0, 14) {
        0 => InstallOutcome::StaleTerm,
        _ => InstallOutcome::Covered { last_included_index },
    };
    let reply = InstallSnapshotReply { term, outcome, read_round };
    Input::Receive { from, message: Message::InstallSnapshotReply(reply) }
}
