//! Checks the steps and the clusters of a driver by the properties of raft-view.

use raft_core::{Entry, Index, NodeId, ReadId, Term};
use raft_view::history::Fact as CommonFact;
use raft_view::properties::committed_on_majority::{self, Shortfall};
use raft_view::properties::{
    Property, PropertySet, Witness, WitnessSet, leader_append_only, monotonic, own_term_commit,
    state_machine_safety, vote_once,
};
use raft_view::{LogView, Role, View, checks};

use crate::bounds::{Bounds, Recovery};
use crate::interface::output::Output;
use crate::interface::{common_view, view};
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, Event, Local, MessageId};
use crate::learning::transitions::{Message, State, StateId, Table};
use crate::search::history::{Fact, History};
use crate::search::membership;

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
            step.note(CommonFact::ReadBegan(ReadId(u64::from(number) + 1)));
        }
        Cause::Receive(message) => {
            step.witness_arrival(&before.view, table.message(message), &after.view);
        }
        _ => {}
    }
    if step.to != from {
        step.check_change(before, after, event, automaton.pool.bounds.servers);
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
    fn note(&mut self, fact: CommonFact) {
        self.facts.push(Fact::Common(fact));
    }

    /// A server releases the vote that it has when it answers that candidate's request, or campaigns itself.
    fn check_vote(&mut self, table: &Table, after: &State, event: Event) {
        let view::View { term, voted_for: Some(candidate), role, .. } = *after.view else { return };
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
            self.broken
                .insert_if(Property::VoteOnce, vote_once::broken_by(self.vote, term, candidate));
            self.vote = self.vote.filter(|(newest, _)| *newest > term).or(Some((term, candidate)));
        }
    }

    fn witness_arrival(&mut self, before: &view::View, message: &Message, after: &view::View) {
        let has_other_vote =
            message.term == before.term && before.voted_for.is_some_and(|id| id != message.from);
        self.witnessed
            .insert_if(Witness::SecondVoteRefused, message.asks_for_vote && has_other_vote);
        self.witnessed.insert_if(Witness::LateAcknowledgement, message.term < before.term);
        self.witnessed.insert_if(
            Witness::SnapshotInstalled,
            after.snapshot.index > before.snapshot.index.max(before.applied),
        );
    }

    fn check_change(&mut self, before: &State, after: &State, event: Event, servers: u64) {
        let ([was, disk_before], [is, disk]) = (views(before), views(after));
        if monotonic::disk_broken(disk_before, disk) {
            self.broken.insert(Property::Monotonic);
            self.detail = Some(format!(
                "The persisted term decreases from {} to {}.",
                disk_before.term, disk.term
            ));
        }
        if is.is_down() {
            return;
        }
        // Some leaders take up their term again after a restart. That is no second election.
        if is.leads().is_some() && !is.still_leads(was) {
            self.note(CommonFact::Won(is.term));
        }
        if was.is_down() || event.restarts() {
            self.witnessed.insert_if(Witness::RestartedWithLog, is.log.last().index > Index::ZERO);
            return self.note_applications(is, is, is.log.base.index);
        }
        let (broken, witnessed) = checks::check_step(was, is);
        self.broken.extend(broken);
        self.witnessed.extend(witnessed);
        self.detail = self.detail.take().or_else(|| monotonic::violation(was, is));
        let (last, initial_members) = (is.log.last().index, membership::initial_members(servers));
        let members = is.log.membership_at(last).map_or(&initial_members, |it| it);
        self.witnessed
            .insert_if(Witness::OlderTermHeldBack, own_term_commit::witnessed(is, members, last));
        if let Cause::Local(Local::Propose(_)) = event.cause {
            self.witnessed.insert_if(
                Witness::LeaderBuildsOnOlderEntry,
                leader_append_only::witnessed(was, is),
            );
        }
        if is.commits_as_leader(was) {
            let first = was.commit.next();
            let entries =
                (first.0..=is.commit.0).map_while(|index| entry(was, is, Index(index))).collect();
            self.note(CommonFact::Committed { term: is.term, first, entries });
            self.facts
                .extend(membership::uncommitted_voters(is, &initial_members).map(Fact::Counted));
        }
        // A follower's old entries are not those of a snapshot that it gets.
        let leads = is.leads().or(was.leads()) == Some(is.term);
        self.note_applications(if leads { was } else { is }, is, was.applied);
    }

    fn note_applications(&mut self, was: &View<'_>, is: &View<'_>, after: Index) {
        for index in (after.0 + 1..=is.applied.0).map(Index) {
            if let Some(entry) = entry(was, is, index) {
                self.note(CommonFact::Applied(index, entry));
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
            self.witnessed.insert_if(
                Witness::AppliedEverywhere,
                was.role != Role::Leader && is.commands.len() > was.commands.len(),
            );
        }
    }

    fn note_output(&mut self, output: &Output) {
        for read in &output.reads {
            self.note(CommonFact::ReadServed(ReadId(read.id), Index(read.index)));
            self.witnessed.insert(Witness::ReadServed);
        }
        for read in &output.refused_reads {
            self.note(CommonFact::ReadEnded(ReadId(*read)));
        }
        if let Some(broken) = &output.broken {
            self.broken.insert(broken.property);
            self.detail = Some(broken.to_string());
        }
    }
}

/// Returns the entry that a log has at an index after a step, or had before the step compacted it.
fn entry(was: &View<'_>, is: &View<'_>, index: Index) -> Option<Entry> {
    is.log.entry(index).or_else(|| was.log.entry(index)).cloned()
}

/// Returns a server and its disk.
fn views(state: &State) -> &[View<'static>; 2] {
    let State { server, view, restarted, checked, .. } = state;
    checked.get_or_init(|| {
        Box::new([
            common_view::server(*server, view, restarted),
            common_view::disk(*server, restarted),
        ])
    })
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
    let (views, disks): (Vec<_>, Vec<_>) =
        servers.iter().map(|state| unfold(state, history).into()).unzip();
    let (mut broken, mut witnessed) = checks::check_cluster(&views, &disks, &history.common);
    let commands = servers.iter().map(|state| state.view.commands.len());
    witnessed.insert_if(Witness::AppliedEverywhere, state_machine_safety::witnessed(commands));
    let mut shortfall = None;
    if broken.contains(Property::CommittedOnMajority) {
        shortfall = committed_on_majority::shortfalls(&disks, &history.common)
            .find(|shortfall| !membership::allows(shortfall, servers.len() as u64, history));
        broken = broken
            .iter()
            .filter(|it| *it != Property::CommittedOnMajority || shortfall.is_some())
            .collect();
    }
    CheckedCluster { broken, witnessed, shortfall }
}

/// Returns whether [`check_cluster`] finds with `before` whatever it finds with `after`: the logs stand for the same
/// entries, and the server has not begun to lead.
pub(crate) fn shows_nothing_new(before: &State, after: &State) -> bool {
    let same_log = |a: &view::View, b: &view::View| {
        a.last_index() == b.last_index()
            && a.log.ends_with(&b.log)
            && b.snapshot.index <= a.snapshot.index.max(before.view.applied)
    };
    let (was, is) = (&before.view, &after.view);
    same_log(was, is)
        && same_log(&before.restarted, &after.restarted)
        && (is.role != Role::Leader || (was.role, was.term) == (is.role, is.term))
}

/// Returns a server and its disk with the entries that their snapshots replace. Those were committed, so the history
/// has them.
pub(crate) fn unfold<'s>(state: &'s State, history: &History) -> [View<'s>; 2] {
    views(state).each_ref().map(|folded| {
        let mut view =
            View::new(folded.id, folded.role, folded.term, LogView::whole(&*folded.log.entries));
        if let Some(replaced @ [_, ..]) = history.decided(folded.log.base.index.0) {
            view.log.entries.to_mut().splice(0..0, replaced.iter().map(|it| it.entry.clone()));
        }
        view
    })
}

/// Returns all that the view of a server shows, with the entries that its snapshot replaces.
pub(crate) fn whole<'s>(state: &'s State, history: &History) -> View<'s> {
    let ([mut whole, _disk], [server, _]) = (unfold(state, history), views(state));
    (whole.voted_for, whole.commit) = (server.voted_for, server.commit);
    (whole.applied, whole.followers) = (server.applied, server.followers.clone());
    whole
}
