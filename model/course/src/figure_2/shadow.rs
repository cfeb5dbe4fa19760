//! A server of raft-core that gets the inputs of a solution's server.

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Config, Effect, Entry, Index, Input,
    LeaderStability, Limits, LogPosition, Message, Node, NodeId, Payload, PersistentState,
    ReadRound, RequestVote, RequestVoteReply, Rule, Rules, Term,
};

use crate::record::{self, StepRecord};
use crate::script::{ScriptStep, StepKind};

/// The paper without the blank entry of section 8, which the course's tests do not allow.
struct Figure2;

impl Rules for Figure2 {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        answer && rule != Rule::NoopAtTermStart
    }

    fn value(&self, _: Rule, value: u64) -> u64 {
        value
    }
}

pub(super) fn id(server: usize) -> NodeId {
    NodeId(server as u64 + 1)
}

pub(super) fn boot(server: usize, servers: usize, record: &StepRecord) -> Option<Node> {
    let (voters, limits, stability) =
        ((0..servers).map(id).collect(), Limits::default(), LeaderStability::off());
    let mut node =
        Node::boot(&Figure2, Config { id: id(server), voters, limits, stability }).ok()?;
    // Some solutions begin in term 1, and some with an election.
    let campaigns = record.sent.iter().any(is_vote);
    node.current_term = Term(natural(Some(record.term - i64::from(campaigns)))?);
    if campaigns {
        give(&mut node, Input::ElectionTimeout);
    }
    Some(node)
}

/// Returns the server after a step, and whether it grants or accepts a request. `peer` is the other server of a call.
/// Returns none if the names in the solution do not tell what the step is.
pub(super) fn after(
    before: &Node,
    peer: &Node,
    step: &ScriptStep,
    record: &StepRecord,
) -> Option<(Node, Option<bool>)> {
    let mut node = before.clone();
    let receive = |message| Some(Input::Receive { from: peer.id(), message });
    let input = match step.what {
        StepKind::Start => record.started.map(|(command, _)| Input::Propose {
            commands: vec![command.to_string().into_bytes().into()],
        }),
        StepKind::Request => receive(request(record.request.as_ref()?, peer)?),
        StepKind::Reply => {
            receive(reply(&request(record.request.as_ref()?, before)?, record.reply.as_ref()?)?)
        }
        StepKind::Crash => {
            let Node { config, current_term, voted_for, log, .. } = node;
            let applied = Index(record.commands.len() as u64).min(before.commit_index);
            let disk = PersistentState { current_term, voted_for, log };
            node = Node::restart(&Figure2, config, disk, applied).ok()?;
            None
        }
        _ => None,
    };
    let mut effects = input.map(|input| give(&mut node, input)).unwrap_or_default();
    // The timer can run out whenever time passes.
    let campaigns = |it: &record::Message| {
        is_vote(it)
            && (step.what == StepKind::Timeout || natural(it.term) > Some(node.current_term.0))
    };
    if record.sent.iter().any(campaigns) {
        effects.extend(give(&mut node, Input::ElectionTimeout));
    }
    // Some leaders begin with a blank entry all the same.
    if let Some([blank]) = record.log.as_ref().and_then(|log| log.get(node.log.entries().len()..))
        && step.what != StepKind::Request
    {
        let command = blank.command.clone().unwrap_or_default();
        give(&mut node, Input::Propose { commands: vec![command.into_bytes().into()] });
    }
    let mut accepts = None;
    for effect in effects {
        match effect {
            Effect::Rejected(_) | Effect::Halt(_) => return None,
            Effect::Send { message: Message::RequestVoteReply(it), .. } => {
                accepts = Some(it.granted);
            }
            Effect::Send { message: Message::AppendEntriesReply(it), .. } => {
                accepts = Some(matches!(it.outcome, AppendOutcome::Matched { .. }));
            }
            _ => {}
        }
    }
    Some((node, accepts))
}

/// Gives an input to a server whose writes are durable at once.
fn give(node: &mut Node, input: Input) -> Vec<Effect> {
    let mut effects = Vec::new();
    raft_core::step(&Figure2, node, input, &mut effects);
    let mark = node.disk.issued;
    raft_core::step(&Figure2, node, Input::Durable { mark }, &mut effects);
    effects
}

pub(super) fn natural(number: Option<i64>) -> Option<u64> {
    number.map(|it| it.max(0).unsigned_abs())
}

pub(super) fn is_vote(message: &record::Message) -> bool {
    message.method.to_lowercase().contains("vote")
}

pub(super) fn is_snapshot(message: &record::Message) -> bool {
    message.method.to_lowercase().contains("snap")
}

pub(super) fn entries(entries: &[raft_driver::Entry]) -> Vec<Entry> {
    let entry = |it: &raft_driver::Entry| {
        let command = it.command.clone().unwrap_or_default().into_bytes();
        Entry { term: Term(it.term), payload: Payload::Command(command.into()) }
    };
    entries.iter().map(entry).collect()
}

/// Returns a request in the paper's words. A shadow keeps its whole log, so a snapshot is the entries that it replaces.
pub(super) fn request(it: &record::Message, sender: &Node) -> Option<Message> {
    let (term, read_round) = (Term(natural(it.term)?), ReadRound(0));
    // A solution of 3A needs no fields for the log.
    let zero = Some(0).filter(|_| sender.log.entries().is_empty());
    let number = |field| natural(field).or(zero);
    let index = Index(number(it.index)?);
    let log_term = Term(if index == Index::ZERO { 0 } else { number(it.log_term)? });
    let position = LogPosition { index, term: log_term };
    if is_vote(it) {
        let request = RequestVote { term, last_log: position, leadership_transfer: false };
        return Some(Message::RequestVote(request));
    }
    let (prev_log, entries, leader_commit) = if is_snapshot(it) {
        let replaced = sender.log.entries().get(..usize::try_from(index.0).ok()?)?;
        (sender.log.base(), replaced.to_vec(), index)
    } else {
        let entries = it.entries.as_deref().map(entries).or(zero.map(|_| Vec::new()))?;
        (position, entries, Index(number(it.commit)?))
    };
    let request = AppendEntries { term, prev_log, entries, leader_commit, read_round };
    Some(Message::AppendEntries(request))
}

/// Returns a reply as raft-core has it: with what the caller knows from its request.
fn reply(request: &Message, it: &record::Message) -> Option<Message> {
    // Some solutions reply with the term that they had before the request.
    let term = Term(natural(it.term)?).max(request.term());
    let success = term == request.term() && it.success.or(is_snapshot(it).then_some(1))? == 1;
    let Message::AppendEntries(AppendEntries { prev_log, entries, .. }) = request else {
        return Some(Message::RequestVoteReply(RequestVoteReply { term, granted: success }));
    };
    // Nobody reads what a shadow sends, so a refusal need not say where the logs differ.
    let matched = AppendOutcome::Matched { match_index: prev_log.index.plus(entries.len()) };
    let outcome = if success { matched } else { AppendOutcome::StaleTerm };
    let reply = AppendEntriesReply { term, outcome, read_round: ReadRound(0) };
    Some(Message::AppendEntriesReply(reply))
}
