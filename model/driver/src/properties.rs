//! The properties that views can show, checked by the definitions of raft-checker.

use std::borrow::Cow;
use std::collections::BTreeSet;

use raft_checker::cluster::history::Fact as PaperFact;
use raft_checker::cluster::server::Server;
use raft_checker::properties::committed_on_majority::Shortfall;
use raft_checker::properties::{
    self, Property, PropertySet, Witness, WitnessSet, committed_on_majority, leader_append_only,
    log_matching, monotonic, own_term_commit, vote_once,
};
use raft_checker::property_checks;
use raft_core::{Entry, Index, Node, NodeId, ReadId, Term};

use crate::automaton::{Automaton, Problem};
use crate::bounds::{Bounds, Recovery};
use crate::event::{Cause, Event, Local, MessageId};
use crate::history::{Fact, History};
use crate::membership;
use crate::output::Output;
use crate::paper;
use crate::table::{Message, State, StateId, Table};
use crate::view::{Follower, Role, View};

/// The properties that are checked with a driver. A panic breaks [`Property::NobodyHalts`].
pub const CHECKED: [Property; 14] = [
    Property::ElectionSafety,
    Property::LeaderAppendOnly,
    Property::LogMatching,
    Property::LeaderCompleteness,
    Property::StateMachineSafety,
    Property::CommittedOnMajority,
    Property::OwnTermCommit,
    Property::Monotonic,
    Property::VoteOnce,
    Property::SnapshotIsPrefix,
    Property::Reads,
    Property::CanRecover,
    Property::TransferEnds,
    Property::NobodyHalts,
];

/// Returns the properties whose violation counts.
pub(crate) fn wanted(bounds: &Bounds, except: PropertySet) -> PropertySet {
    let applies = |property: &Property| match property {
        Property::CanRecover => bounds.recovery != Recovery::None,
        Property::TransferEnds => bounds.recovery != Recovery::None && bounds.transfers > 0,
        _ => true,
    };
    PropertySet::all().without(except).iter().filter(applies).collect()
}

/// Returns the properties whose violation is the damage itself. The others say that damage can follow.
pub(crate) fn severe() -> PropertySet {
    CHECKED[..5].iter().copied().chain([Property::Reads, Property::NobodyHalts]).collect()
}

/// The newest vote that a server has sent or counted for itself, until its disk has a later term.
pub(crate) type ReleasedVote = Option<(Term, NodeId)>;

/// A step of one server, with what it shows.
#[derive(Default)]
pub(crate) struct CheckedStep {
    pub(crate) to: StateId,
    pub(crate) vote: ReleasedVote,
    pub(crate) sent: Vec<MessageId>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) broken: PropertySet,
    pub(crate) witnessed: WitnessSet,
    /// What the driver says about a violation.
    pub(crate) detail: Option<String>,
}

/// Takes a step, and checks every property that one server can break.
pub(crate) fn check_step(
    automaton: &Automaton<'_, '_>,
    from: StateId,
    vote: ReleasedVote,
    event: Event,
) -> Result<CheckedStep, Problem> {
    let table = &automaton.table;
    let mut transition = automaton.step(from, event.cause.into())?;
    let sent = transition.messages_before(event.crash_after.unwrap_or(u8::MAX)).collect();
    let mut step = CheckedStep { vote, sent, ..CheckedStep::default() };
    step.check_vote(table, table.state(transition.to), event);
    if event.crash_after.is_some() {
        transition = automaton.step(from, event)?;
        step.sent.extend(transition.messages());
    }
    step.to = transition.to;
    let (before, after) = (table.state(from), table.state(step.to));
    step.vote = step.vote.filter(|(term, _)| after.restarted.term <= term.0);
    match event.cause {
        Cause::Local(Local::Read(number)) => {
            step.note(PaperFact::ReadBegan(ReadId(u64::from(number) + 1)));
        }
        Cause::Receive(message) => {
            step.witness_arrival(&before.view, table.message(message), &after.view);
        }
        _ => {}
    }
    if step.to != from {
        let servers = automaton.pool.bounds.servers;
        step.check_change(&as_server(before, servers), &as_server(after, servers), event);
        if step.broken.contains(Property::Monotonic) {
            step.detail = Some(what_goes_back(before, after));
        }
        step.note_state_machine(before, after, event);
        if let Cause::Local(Local::ChangeMembers(place)) = event.cause
            && !event.restarts()
            && !membership::shows(&after.view, &automaton.pool.bounds.members[place])
        {
            step.facts.push(Fact::HiddenChange(place));
        }
    }
    if let Some(output) = &transition.rest {
        step.note_output(output);
    }
    Ok(step)
}

impl CheckedStep {
    fn check(&mut self, property: Property, broken: bool) {
        if broken {
            self.broken.insert(property);
        }
    }

    fn witness(&mut self, witness: Witness, reached: bool) {
        if reached {
            self.witnessed.insert(witness);
        }
    }

    fn note(&mut self, fact: PaperFact) {
        self.facts.push(Fact::Paper(fact));
    }

    /// A server releases the vote that it has when it answers that candidate's request, or campaigns itself.
    fn check_vote(&mut self, table: &Table, after: &State, event: Event) {
        let View { term, voted_for: Some(candidate), role, .. } = *after.view else { return };
        let is_released = if candidate == after.server {
            matches!(role, Role::Candidate | Role::Leader) && !event.restarts()
        } else {
            let request = event.cause.message().map(|id| table.message(id));
            request.is_some_and(|it| it.asks_for_vote && (it.from, it.term) == (candidate, term))
                && self.sent.iter().any(|id| table.message(*id).sent.to == candidate)
                && after.view.leader != Some(candidate)
        };
        if is_released {
            let (term, candidate) = (Term(term), NodeId(candidate));
            self.check(Property::VoteOnce, vote_once::broken_by(self.vote, term, candidate));
            self.vote = self.vote.filter(|(newest, _)| *newest > term).or(Some((term, candidate)));
        }
    }

    fn witness_arrival(&mut self, before: &View, message: &Message, after: &View) {
        let has_other_vote =
            message.term == before.term && before.voted_for.is_some_and(|id| id != message.from);
        self.witness(Witness::SecondVoteRefused, message.asks_for_vote && has_other_vote);
        self.witness(Witness::LateAcknowledgement, message.term < before.term);
        self.witness(
            Witness::SnapshotInstalled,
            after.snapshot.index > before.snapshot.index.max(before.applied),
        );
    }

    fn check_change(&mut self, before: &Server, after: &Server, event: Event) {
        self.check(Property::Monotonic, monotonic::disk_broken(&before.disk, &after.disk));
        let Some(is) = after.process.as_ref().map(|process| &process.node) else { return };
        let was = before.process.as_ref().map(|process| &process.node);
        // Some leaders take up their term again after a restart. That is no second election.
        if is.is_leader()
            && !was.is_some_and(|was| was.is_leader() && was.current_term == is.current_term)
        {
            self.note(PaperFact::Won(is.current_term));
        }
        let Some(was) = was.filter(|_| !event.restarts()) else {
            self.witness(Witness::RestartedWithLog, is.log.last_index() > Index::ZERO);
            return self.note_applications(is, is, is.log.base().index);
        };
        self.check(Property::LeaderAppendOnly, leader_append_only::broken(was, is));
        self.check(Property::Monotonic, monotonic::broken(was, is));
        self.check(Property::OwnTermCommit, own_term_commit::broken(was, is));
        self.witness(Witness::ConflictTruncated, log_matching::witnessed(was, is));
        self.witness(Witness::OlderTermHeldBack, own_term_commit::witnessed(is));
        if let Cause::Local(Local::Propose(_)) = event.cause {
            let proposal =
                raft_trace::Action::Propose { server: is.id(), command: raft_core::Bytes::empty() };
            self.witness(
                Witness::LeaderBuildsOnOlderEntry,
                leader_append_only::witnessed(was, is, &proposal),
            );
        }
        // A leader that is removed commits its own removal, and does not lead after that step.
        let leads = is.is_leader() || (was.is_leader() && was.current_term == is.current_term);
        if leads && is.commit_index > was.commit_index {
            let first = was.commit_index.next();
            let entries = (first.0..=is.commit_index.0)
                .map_while(|index| entry(was, is, Index(index)))
                .collect();
            self.note(PaperFact::Committed { term: is.current_term, first, entries });
            self.facts.extend(membership::uncommitted_voters(is).map(Fact::Counted));
        }
        // A follower's old entries are not those of a snapshot that it gets.
        self.note_applications(if leads { was } else { is }, is, was.last_applied);
    }

    fn note_applications(&mut self, was: &Node, is: &Node, after: Index) {
        for index in (after.0 + 1..=is.last_applied.0).map(Index) {
            if let Some(entry) = entry(was, is, index) {
                self.note(PaperFact::Applied(index, entry));
            }
        }
    }

    fn note_state_machine(&mut self, before: &State, after: &State, event: Event) {
        for (was, is) in [(&before.view, &after.view), (&before.restarted, &after.restarted)] {
            if was.snapshot != is.snapshot && is.snapshot.index > 0 {
                self.facts.push(Fact::Snapshot(is.snapshot));
            }
        }
        let (was, is) = (&before.view, &after.view);
        if (was.applied, &was.commands) != (is.applied, &is.commands) && is.role != Role::Stopped {
            let restored = is.applied > 0
                && is.applied == is.snapshot.index
                && (event.restarts() || was.applied < is.applied);
            self.facts.push(Fact::StateMachine {
                applied: is.applied,
                commands: is.commands.clone(),
                restored,
            });
            self.witness(
                Witness::AppliedEverywhere,
                was.role != Role::Leader && is.commands.len() > was.commands.len(),
            );
        }
    }

    fn note_output(&mut self, output: &Output) {
        for read in &output.reads {
            self.note(PaperFact::ReadServed(ReadId(read.id), Index(read.index)));
            self.witnessed.insert(Witness::ReadServed);
        }
        for read in &output.refused_reads {
            self.note(PaperFact::ReadEnded(ReadId(*read)));
        }
        if let Some(broken) = &output.broken {
            self.broken.insert(broken.property);
            self.detail = Some(broken.text.clone());
        }
    }
}

/// Says how a step breaks [`Property::Monotonic`]. Tables do not show all of these numbers.
fn what_goes_back(before: &State, after: &State) -> String {
    let (was, is) = (&before.view, &after.view);
    let own = [
        ("term on the disk", before.restarted.term, after.restarted.term),
        ("term", was.term, is.term),
        ("commit index", was.commit, is.commit),
        ("applied index", was.applied, is.applied),
    ];
    let matches = was.followers.iter().filter_map(|(id, known)| {
        Some((
            format!("match index of n{id}"),
            known.match_index,
            is.followers.get(id)?.match_index,
        ))
    });
    let mut numbers =
        own.into_iter().map(|(name, was, is)| (name.to_owned(), was, is)).chain(matches);
    if let Some((name, was, is)) = numbers.find(|(_, was, is)| is < was) {
        return format!("The {name} falls from {was} to {is}.");
    }
    let mut followers = is.followers.iter().filter(|(id, _)| **id != after.server);
    match followers.find(|(_, known)| known.next_index < known.match_index) {
        Some((id, Follower { match_index, next_index })) if is.role == Role::Leader => {
            format!("The next index of n{id} is {next_index}, below its match index {match_index}.")
        }
        _ => format!("The commit index is {}, and the log ends at {}.", is.commit, is.last_index()),
    }
}

/// Returns the entry that a log has at an index after a step, or had before the step compacted it.
fn entry(was: &Node, is: &Node, index: Index) -> Option<Entry> {
    is.log.entry(index).or_else(|| was.log.entry(index)).cloned()
}

fn as_server(state: &State, servers: u64) -> Server {
    let founders: BTreeSet<NodeId> = (1..=servers).map(NodeId).collect();
    paper::server(state.server, &founders, &state.view, &state.restarted, None)
}

/// What the servers show together.
pub(crate) struct CheckedCluster {
    pub(crate) broken: PropertySet,
    pub(crate) witnessed: WitnessSet,
    /// The first entry that breaks [`Property::CommittedOnMajority`].
    pub(crate) shortfall: Option<Shortfall>,
}

/// Checks the properties of all servers together.
pub(crate) fn check_cluster(servers: &[&State], history: &History) -> CheckedCluster {
    let count = servers.len() as u64;
    let unfolded: Vec<_> = servers.iter().map(|state| unfold(state, count, history)).collect();
    let views: Vec<&properties::View> = unfolded.iter().map(AsRef::as_ref).collect();
    let (broken, witnessed) = property_checks::check_cluster(&views, &history.paper);
    let shortfall = broken.contains(Property::CommittedOnMajority).then(|| {
        committed_on_majority::shortfalls(&views, &history.paper)
            .find(|shortfall| !membership::allows(shortfall, count, history))
    });
    let shortfall = shortfall.flatten();
    let counts = |property: &Property| match property {
        Property::CommittedOnMajority => shortfall.is_some(),
        _ => CHECKED.contains(property),
    };
    CheckedCluster { broken: broken.iter().filter(counts).collect(), witnessed, shortfall }
}

/// Returns whether [`check_cluster`] finds with `before` whatever it finds with `after`: the logs stand for the same
/// entries, and the server has not begun to lead.
pub(crate) fn shows_nothing_new(before: &State, after: &State) -> bool {
    let same_log = |a: &View, b: &View| {
        a.last_index() == b.last_index()
            && a.log.ends_with(&b.log)
            && b.snapshot.index <= a.snapshot.index.max(before.view.applied)
    };
    let (was, is) = (&before.view, &after.view);
    same_log(was, is)
        && same_log(&before.restarted, &after.restarted)
        && (is.role != Role::Leader || (was.role, was.term) == (is.role, is.term))
}

/// Returns a server with the entries that its snapshots replace. They were committed, so the history has them.
pub(crate) fn unfold<'s>(
    state: &'s State,
    servers: u64,
    history: &History,
) -> Cow<'s, properties::View> {
    let folded =
        state.checked.get_or_init(|| Box::new(properties::View::of(&as_server(state, servers))));
    let mut view = Cow::Borrowed(&**folded);
    let durable = state.restarted.snapshot;
    let volatile = if state.view.role == Role::Stopped { durable } else { state.view.snapshot };
    if volatile.index.max(durable.index) > 0 {
        let replaced =
            |index| history.decided(index).into_iter().flatten().map(|it| it.entry.clone());
        view.to_mut().log.splice(0..0, replaced(volatile.index));
        view.to_mut().durable.splice(0..0, replaced(durable.index));
    }
    view
}
