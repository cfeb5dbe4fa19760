//! The progress obligations catch bugs that lose nothing, and accept other ways to make progress.

use itertools::Itertools as _;
use raft_checker::evidence::mutants;
use raft_core::{
    AppendOutcome, Effect, Input, InstallSnapshot, LeaderStability, LogPosition, Message, Node,
    Paper, ReadRefusal, Role, Rule, TermAt, step,
};
use raft_steps::{Fault, Outcome, ProgressObligation, Scale, Watch, enumerate, sample};
use raft_testing::by_tier;
use raft_view::protocol::Protocol;

use super::{Answer, Changed, slice};

/// Tries the slices with every role and with every timer, and random steps.
fn outcomes(protocol: &(dyn Protocol + Sync)) -> impl Iterator<Item = Outcome> {
    let small = |name| enumerate(&slice(name, Scale::new(2, 1, 2)), protocol, 1, &Watch::default());
    let random = || {
        sample(
            &Scale::new(1, 2, 2).of_sample(),
            (by_tier([5_000, 5_000, 50_000]), 0),
            protocol,
            1,
            &Watch::default(),
        )
    };
    ["roles", "stability", "stable-changes"]
        .into_iter()
        .map(small)
        .chain(std::iter::once_with(random))
}

fn broken(protocol: &(dyn Protocol + Sync)) -> Option<ProgressObligation> {
    outcomes(protocol).find_map(|outcome| match outcome.stall?.fault {
        Fault::Stalls(obligation, _) => Some(obligation),
        other => panic!("{other:?} is no stall"),
    })
}

/// Takes a step, unless it is ignored.
fn unless(is_ignored: bool, node: &mut Node, input: Input, effects: &mut Vec<Effect>) {
    if !is_ignored {
        step(&Paper, node, input, effects);
    }
}

/// With pre-vote or check quorum, a heartbeat never contains the snapshot.
fn snapshot_is_not_resent(node: &mut Node, input: Input, effects: &mut Vec<Effect>) {
    let omits = input == Input::Heartbeat && node.config.stability != LeaderStability::off();
    step(&Paper, node, input, effects);
    effects.retain(|it| {
        !omits || !matches!(it, Effect::Send { message: Message::InstallSnapshot(_), .. })
    });
}

/// Takes a step, but lets each heartbeat begin at the follower's match index if the leader still has that entry.
fn heartbeat_at_match_index(node: &mut Node, input: Input, effects: &mut Vec<Effect>) {
    let is_heartbeat = input == Input::Heartbeat;
    step(&Paper, node, input, effects);
    let (true, Role::Leader(leadership)) = (is_heartbeat, &node.role) else { return };
    for effect in effects {
        if let Effect::Send { to, message: Message::AppendEntries(request), .. } = effect
            && let index = leadership.followers[to].match_index
            && let TermAt::Present(term) = node.log.term_at(index)
        {
            request.prev_log = LogPosition { term, index };
        }
    }
}

fn broken_by_probes(protocol: &(dyn Protocol + Sync)) -> Option<&'static str> {
    let outcome =
        enumerate(&slice("stable-probes", Scale::DEFAULT), protocol, 1, &Watch::default());
    outcome.failure.or(outcome.stall).map(|it| it.fault.name())
}

#[test]
fn a_heartbeat_at_the_match_index_hides_lost_entries() {
    assert_eq!(broken_by_probes(&Changed(heartbeat_at_match_index)), Some("heartbeat-finds-gap"));
}

#[test]
fn a_heartbeat_may_begin_at_the_match_index_if_it_carries_the_next_entry() {
    let resends = Changed(|node, input, effects| {
        let is_heartbeat = input == Input::Heartbeat;
        heartbeat_at_match_index(node, input, effects);
        for effect in effects.iter_mut().filter(|_| is_heartbeat) {
            if let Effect::Send { message: Message::AppendEntries(request), .. } = effect {
                request.entries = node.log.entries_from(request.prev_log.index.next(), 1).to_vec();
            }
        }
    });
    assert_eq!(broken_by_probes(&resends), None);
}

#[test]
fn a_snapshot_may_wait_until_the_follower_has_rejected_a_heartbeat() {
    let on_demand = Changed(|node, input, effects| {
        let rejecter = match &input {
            Input::Receive { from, message: Message::AppendEntriesReply(reply) } => {
                matches!(reply.outcome, AppendOutcome::Conflict { .. }).then_some(*from)
            }
            _ => None,
        };
        snapshot_is_not_resent(node, input, effects);
        if let (Some(to), Role::Leader(leadership)) = (rejecter, &node.role)
            && *leadership.followers[&to].next_index <= node.log.base().index
        {
            let (term, read_round, snapshot) =
                (node.current_term, leadership.read_round, node.log.snapshot().clone());
            let message = Message::InstallSnapshot(InstallSnapshot { term, snapshot, read_round });
            effects.push(Effect::Send { to, message, after: None });
        }
    });
    assert_eq!(broken_by_probes(&on_demand), None);
}

#[test]
#[ignore = "merge: a search for each obligation"]
fn each_obligation_catches_a_bug_that_is_about_it() {
    use ProgressObligation as O;
    let all = mutants::all();
    let mutant = |id| all.iter().find(|it| it.id == id).expect(id) as &(dyn Protocol + Sync);
    let deaf_candidate = Changed(|node, input, effects| {
        let campaigns = matches!(node.role, Role::Candidate { .. });
        unless(campaigns && input == Input::ElectionTimeout, node, input, effects);
    });
    let no_reads = Changed(|node, input, effects| match input {
        Input::Read { id } if node.is_leader() => {
            effects.push(Effect::ReadRefused { id, reason: ReadRefusal::TooManyReads });
        }
        other => step(&Paper, node, other, effects),
    });
    let never_back = Changed(|node, input, effects| {
        let progress = node.clone();
        // Only for a follower with conflicting entries, or the heartbeats would show the bug first.
        let is_rejection = matches!(&input, Input::Receive { message: Message::AppendEntriesReply(it), .. }
            if matches!(it.outcome, AppendOutcome::Conflict { hint, .. }
                if matches!(node.log.term_at(hint.index), TermAt::Present(term) if term != hint.term)));
        step(&Paper, node, input, effects);
        if let (true, Role::Leader(was), Role::Leader(is)) =
            (is_rejection, progress.role, &mut node.role)
        {
            is.followers = was.followers;
            effects.retain(|effect| !matches!(effect, Effect::Send { .. }));
        }
    });
    let bugs: [(&(dyn Protocol + Sync), O); 14] = [
        (mutant("LV-01"), O::TimerRunsOut),
        (mutant("LV-02"), O::TimerIsReset),
        (mutant("LV-04"), O::LaterTermIsAdopted),
        (&deaf_candidate, O::TimeoutStartsElection),
        (mutant("EL-07"), O::VoteIsGranted),
        (mutant("LV-05"), O::MajorityWins),
        (&Answer(Rule::StepDownWithoutQuorum, true), O::LeaderStaysWithQuorum),
        (mutant("LA-07"), O::FollowerAnswers),
        (mutant("LV-11"), O::HeartbeatReachesAll),
        (&never_back, O::ReplyMovesNextIndex),
        (mutant("LV-06"), O::NothingIsLeftWaiting),
        (mutant("LV-13"), O::RequestGetsReply),
        (&no_reads, O::IdleLeaderAccepts),
        (&Changed(snapshot_is_not_resent), O::HeartbeatFindsGap),
    ];
    let expected = O::ALL.iter().copied().map(Some).collect_vec();
    assert_eq!(bugs.map(|(_, obligation)| Some(obligation)), expected[..]);
    assert_eq!(bugs.map(|(bug, _)| broken(bug)), expected[..]);
}

#[test]
fn a_bug_that_no_cluster_shows_is_caught_in_a_step() {
    for mutant in
        mutants::all().iter().filter(|it| it.id.starts_with("LV-") && it.survives.is_some())
    {
        let named = broken(mutant).expect(&mutant.id).name();
        assert!(mutant.survives.unwrap().contains(named), "{} breaks {named}", mutant.id);
    }
}

#[test]
fn raft_core_keeps_them() {
    assert_eq!(broken(&Paper), None);
}

#[test]
fn a_step_that_only_stalls_is_no_failure_of_safety() {
    let mutant = mutants::all().into_iter().find(|it| it.id == "LV-01").unwrap();
    let outcome = outcomes(&mutant).next().unwrap();
    let case = outcome.stall.unwrap().case;
    assert!(outcome.failure.is_none() && case.judge(&mutant).is_ok());
    assert_eq!(case.judge_progress(&mutant).unwrap_err().name(), "timer-runs-out");
}

#[test]
fn a_leader_may_step_down_as_it_sends_timeout_now() {
    assert_eq!(broken(&Changed(crate::variants::steps_down_at_timeout_now)), None);
}

#[test]
fn a_read_may_wait_for_the_next_heartbeat() {
    let lazy = Changed(|node, input, effects| {
        let is_read = matches!(input, Input::Read { .. });
        step(&Paper, node, input, effects);
        effects.retain(|effect| !is_read || !matches!(effect, Effect::Send { .. }));
    });
    assert_eq!(broken(&lazy), None);
}

#[test]
fn a_refused_vote_needs_no_reply() {
    let quiet = Changed(|node, input, effects| {
        step(&Paper, node, input, effects);
        effects.retain(|it| !matches!(it, Effect::Send { message: Message::RequestVoteReply(reply), .. } if !reply.granted));
    });
    assert_eq!(broken(&quiet), None);
}

#[test]
fn a_leader_may_ignore_the_hint_of_a_rejection() {
    let one_by_one = Changed(|node, mut input, effects| {
        if let Input::Receive { message: Message::AppendEntriesReply(reply), .. } = &mut input
            && let AppendOutcome::Conflict { prev_log_index, hint } = &mut reply.outcome
        {
            *hint = LogPosition { term: reply.term, index: *prev_log_index };
        }
        step(&Paper, node, input, effects);
    });
    assert_eq!(broken(&one_by_one), None);
}

#[test]
fn a_server_may_put_off_its_election_until_its_state_machine_has_caught_up() {
    let patient = Changed(|node, input, effects| {
        let waits = input == Input::ElectionTimeout && node.last_applied < node.commit_index;
        unless(waits, node, input, effects);
        effects.extend(waits.then_some(Effect::ResetElectionTimer));
    });
    assert_eq!(broken(&patient), None);
}

#[test]
fn the_page_has_every_obligation() {
    let page = include_str!("../../../../specs/obligations.md");
    for it in ProgressObligation::ALL {
        let row = format!("| `{}` | {} | {} |", it.name(), it.sentence(), it.source());
        assert!(page.contains(&row), "specs/obligations.md should have: {row}");
    }
}
