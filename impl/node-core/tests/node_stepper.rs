//! The stepper sends no message too early, and answers each client's command.

use raft_core::{
    AppendEntries, AppendEntriesReply, AppendOutcome, Bytes, Entry, Index, Input, InstallSnapshot,
    LeaderStability, LogPosition, LogWrite, Mark, Message, NodeId, Payload, ReadRound, RequestVote,
    RequestVoteReply, Snapshot, Term, Write,
};
use raft_node_core::decisions::node_stepper::{Answer, NodeStepper, ProposalId, Task};

use crate::support::{THREE, TWO, one_of_three};

fn stepper() -> NodeStepper {
    NodeStepper::new(one_of_three(LeaderStability::off()))
}

fn receive(stepper: &mut NodeStepper, from: NodeId, message: Message) {
    stepper.input(Input::Receive { from, message }, None);
}

/// Takes all writes from the stepper and reports them durable. Returns their number.
fn sync(stepper: &mut NodeStepper) -> usize {
    let Some((mark, writes)) = stepper.take_writes() else { return 0 };
    stepper.input(Input::Durable { mark }, None);
    writes.len()
}

/// Returns a leader of term 1 whose no-op entry is on its disk and on that of server 2.
fn leader() -> NodeStepper {
    let mut stepper = stepper();
    stepper.input(Input::ElectionTimeout, None);
    sync(&mut stepper);
    let reply = RequestVoteReply { term: Term(1), granted: true };
    receive(&mut stepper, TWO, Message::RequestVoteReply(reply));
    sync(&mut stepper);
    acknowledge(&mut stepper, 1);
    apply_all(&mut stepper);
    stepper.take_sends();
    stepper.take_answers();
    stepper
}

fn acknowledge(stepper: &mut NodeStepper, index: u64) {
    let reply = AppendEntriesReply {
        term: stepper.node().current_term,
        outcome: AppendOutcome::Matched { match_index: Index(index) },
        read_round: ReadRound(0),
    };
    receive(stepper, TWO, Message::AppendEntriesReply(reply));
}

/// Runs all tasks, with a state machine that answers each command with the command itself.
fn apply_all(stepper: &mut NodeStepper) {
    while let Some(task) = stepper.take_task() {
        let index = match task {
            Task::Apply { first, entries } => {
                let index = first.prev().plus(entries.len());
                let answer = |entry: &Entry| match &entry.payload {
                    Payload::Noop | Payload::Membership(_) => Bytes::empty(),
                    Payload::Command(command) => command.clone(),
                };
                stepper.answer_applied(index, entries.iter().map(answer).collect());
                index
            }
            Task::Restore(snapshot) => snapshot.last_included_index,
        };
        stepper.input(Input::Applied { index }, None);
    }
}

fn propose(stepper: &mut NodeStepper, id: u64, command: &str) {
    stepper.propose(vec![(ProposalId(id), Bytes::from(command))], None);
}

fn entry(term: u64, command: &str) -> Entry {
    Entry { term: Term(term), payload: Payload::Command(Bytes::from(command)) }
}

/// Returns a message of a leader of `term`, with entries from the beginning of the log.
fn append(term: u64, entries: Vec<Entry>, commit: u64) -> Message {
    Message::AppendEntries(AppendEntries {
        term: Term(term),
        prev_log: LogPosition::default(),
        entries,
        leader_commit: Index(commit),
        read_round: ReadRound(0),
    })
}

#[test]
fn a_vote_leaves_only_when_it_is_on_the_disk() {
    let mut stepper = stepper();
    let request =
        RequestVote { term: Term(1), last_log: LogPosition::default(), leadership_transfer: false };
    receive(&mut stepper, TWO, Message::RequestVote(request.clone()));
    assert_eq!(stepper.take_sends(), []);
    // A repeated request must not be answered before the write is durable, either.
    receive(&mut stepper, TWO, Message::RequestVote(request));
    assert_eq!(stepper.take_sends(), []);
    sync(&mut stepper);
    assert_eq!(stepper.take_sends().len(), 2);
}

/// Takes the messages that leave, and returns the match index of each.
fn confirmed(stepper: &mut NodeStepper) -> Vec<u64> {
    let match_index = |(_, message)| match message {
        Message::AppendEntriesReply(AppendEntriesReply {
            outcome: AppendOutcome::Matched { match_index },
            ..
        }) => match_index.0,
        other => panic!("{other:?}"),
    };
    stepper.take_sends().into_iter().map(match_index).collect()
}

#[test]
fn a_heartbeat_is_answered_while_the_disk_is_busy_with_entries() {
    let mut stepper = stepper();
    let (entries, heartbeat) = (append(1, vec![entry(1, "x")], 0), append(1, Vec::new(), 0));
    // The term has to be durable first.
    receive(&mut stepper, TWO, heartbeat.clone());
    let (term, _) = stepper.take_writes().unwrap();
    receive(&mut stepper, TWO, entries.clone());
    receive(&mut stepper, TWO, heartbeat);
    assert!(confirmed(&mut stepper).is_empty());
    stepper.input(Input::Durable { mark: term }, None);
    assert_eq!(confirmed(&mut stepper), [0, 0]);
    receive(&mut stepper, TWO, entries);
    assert_eq!(confirmed(&mut stepper), [0]);
    sync(&mut stepper);
    assert_eq!(confirmed(&mut stepper), [1]);
}

#[test]
fn a_leaders_entries_leave_while_its_own_disk_is_busy() {
    let mut stepper = leader();
    propose(&mut stepper, 1, "x");
    let sent = stepper.take_sends();
    assert!(sent.iter().any(|(to, message)| {
        *to == TWO && matches!(message, Message::AppendEntries(append) if append.entries.len() == 1)
    }));
    assert!(stepper.take_writes().is_some());
}

#[test]
fn writes_that_wait_become_one_transaction() {
    let mut stepper = leader();
    for id in 1..=5 {
        propose(&mut stepper, id, "x");
    }
    assert_eq!(sync(&mut stepper), 5);
    assert_eq!(stepper.take_writes(), None);
}

#[test]
fn writes_and_tasks_keep_the_order_of_their_steps() {
    let mut stepper = leader();
    propose(&mut stepper, 1, "x");
    propose(&mut stepper, 2, "y");
    let batches = [(Index(2), vec![entry(1, "x")]), (Index(3), vec![entry(1, "y")])];
    let (mark, writes) = stepper.take_writes().unwrap();
    let appends = batches.clone().map(|(first, entries)| LogWrite::Append { first, entries });
    assert_eq!(writes, appends.map(|log| Write { vote: None, log: Some(log) }));
    stepper.input(Input::Durable { mark }, None);
    acknowledge(&mut stepper, 2);
    acknowledge(&mut stepper, 3);
    let tasks: Vec<_> = std::iter::from_fn(|| stepper.take_task()).collect();
    assert_eq!(tasks, batches.map(|(first, entries)| Task::Apply { first, entries }));
}

#[test]
fn a_client_is_answered_when_its_command_is_applied_and_not_before() {
    let mut stepper = leader();
    propose(&mut stepper, 7, "x");
    acknowledge(&mut stepper, 2);
    assert_eq!(stepper.take_task(), None, "committed, but not durable here");
    sync(&mut stepper);
    assert_eq!(stepper.take_answers(), []);
    apply_all(&mut stepper);
    assert_eq!(stepper.take_answers(), [Answer::Applied(ProposalId(7), Bytes::from("x"))]);
    assert_eq!(stepper.unanswered(), 0);
}

#[test]
fn who_does_not_lead_says_so_and_appends_nothing() {
    let mut stepper = stepper();
    propose(&mut stepper, 1, "x");
    assert_eq!(stepper.take_answers(), [Answer::NotLeader(ProposalId(1), None)]);
    assert_eq!(stepper.node().log.last_index(), Index::ZERO);
}

fn noop(term: u64) -> Entry {
    Entry { term: Term(term), payload: Payload::Noop }
}

#[test]
fn a_command_that_another_leader_overwrites_may_still_be_committed_and_its_client_hears_so_at_once()
{
    let mut stepper = leader();
    propose(&mut stepper, 1, "x");
    sync(&mut stepper);
    receive(&mut stepper, THREE, append(2, vec![noop(1), noop(2)], 1));
    assert_eq!(stepper.take_answers(), [Answer::Unknown(ProposalId(1))]);
    assert_eq!(stepper.unanswered(), 0);
}

#[test]
fn a_command_is_superseded_when_another_entry_is_committed_in_its_place_or_before_it() {
    let mut stepper = leader();
    propose(&mut stepper, 1, "x");
    propose(&mut stepper, 2, "y");
    sync(&mut stepper);
    receive(&mut stepper, THREE, append(2, vec![noop(1), noop(2)], 2));
    let superseded = [1, 2].map(|id| Answer::Superseded(ProposalId(id)));
    assert_eq!(stepper.take_answers(), superseded);
}

#[test]
fn commands_behind_an_overwritten_entry_are_answered_and_not_taken_for_later_ones() {
    let mut stepper = leader();
    for (id, command) in [(1, "a"), (2, "b"), (3, "c")] {
        propose(&mut stepper, id, command);
    }
    sync(&mut stepper);
    // The no-op entry of another leader gets index 2, which the first of the three commands had.
    receive(&mut stepper, THREE, append(2, vec![noop(1), noop(2)], 1));
    assert_eq!(stepper.take_answers(), [1, 2, 3].map(|id| Answer::Unknown(ProposalId(id))));
    // This server leads again. Its own no-op entry has index 3. A new command has index 4, which an
    // old command had.
    stepper.input(Input::ElectionTimeout, None);
    sync(&mut stepper);
    let reply = RequestVoteReply { term: Term(3), granted: true };
    receive(&mut stepper, TWO, Message::RequestVoteReply(reply));
    propose(&mut stepper, 4, "d");
    sync(&mut stepper);
    assert_eq!(stepper.node().log.last_index(), Index(4));
    acknowledge(&mut stepper, 4);
    apply_all(&mut stepper);
    assert_eq!(stepper.take_answers(), [Answer::Applied(ProposalId(4), Bytes::from("d"))]);
    assert_eq!(stepper.unanswered(), 0);
}

#[test]
fn a_command_that_a_deposed_leader_appended_is_answered_when_the_next_one_commits_it() {
    let mut stepper = leader();
    propose(&mut stepper, 1, "x");
    sync(&mut stepper);
    let entries = vec![noop(1), entry(1, "x"), entry(2, "y")];
    receive(&mut stepper, THREE, append(2, entries, 3));
    sync(&mut stepper);
    apply_all(&mut stepper);
    assert_eq!(stepper.take_answers(), [Answer::Applied(ProposalId(1), Bytes::from("x"))]);
}

#[test]
fn nobody_knows_what_became_of_the_commands_in_a_log_that_a_snapshot_replaces() {
    let mut stepper = leader();
    for id in 1..=9 {
        propose(&mut stepper, id, "x");
    }
    sync(&mut stepper);
    let snapshot = Snapshot {
        last_included_index: Index(9),
        last_included_term: Term(2),
        handle: Bytes::from("elsewhere"),
        membership: None,
    };
    let install =
        InstallSnapshot { term: Term(2), snapshot: snapshot.clone(), read_round: ReadRound(0) };
    receive(&mut stepper, THREE, Message::InstallSnapshot(install));
    let unknown: Vec<_> = (1..=9).map(|id| Answer::Unknown(ProposalId(id))).collect();
    assert_eq!(
        stepper.take_answers(),
        unknown,
        "also behind the snapshot's last entry, at index 10"
    );
    assert_eq!(stepper.take_task(), None, "it is restored when it is the log's durable base");
    sync(&mut stepper);
    assert_eq!(stepper.take_task(), Some(Task::Restore(snapshot)));
}

#[test]
fn only_the_latest_restore_is_left_of_the_waiting_tasks_and_every_client_gets_an_answer() {
    let mut stepper = leader();
    for id in 2..=3 {
        propose(&mut stepper, id, "x");
        sync(&mut stepper);
        acknowledge(&mut stepper, id);
    }
    stepper.drop_replaced_tasks();
    assert!(matches!(stepper.take_task(), Some(Task::Apply { first: Index(2), .. })));
    let at = |index| Snapshot {
        last_included_index: Index(index),
        last_included_term: Term(2),
        ..Snapshot::none()
    };
    for snapshot in [at(8), at(9)] {
        let install = InstallSnapshot { term: Term(2), snapshot, read_round: ReadRound(0) };
        receive(&mut stepper, THREE, Message::InstallSnapshot(install));
    }
    sync(&mut stepper);
    stepper.drop_replaced_tasks();
    stepper.answer_applied(Index(2), vec!["done".into()]);
    assert_eq!(
        stepper.take_answers(),
        [Answer::Unknown(ProposalId(3)), Answer::Applied(ProposalId(2), "done".into())]
    );
    assert_eq!([stepper.take_task(), stepper.take_task()], [Some(Task::Restore(at(9))), None]);
}

#[test]
fn a_message_that_makes_no_sense_is_counted_and_changes_nothing() {
    let mut stepper = leader();
    let before = stepper.node().clone();
    let own = stepper.node().id();
    receive(&mut stepper, own, append(5, vec![], 0));
    assert_eq!(stepper.take_rejections().len(), 1);
    assert_eq!(*stepper.node(), before);
    assert_eq!(stepper.take_sends(), []);
}

#[test]
fn after_a_contradiction_nothing_has_an_effect() {
    let mut stepper = leader();
    stepper.input(Input::Durable { mark: Mark(99) }, None);
    assert!(stepper.halted().is_some());
    propose(&mut stepper, 1, "x");
    assert!(matches!(stepper.take_answers()[..], [Answer::NotLeader(ProposalId(1), _)]));
    stepper.input(Input::Heartbeat, None);
    assert_eq!(stepper.take_sends(), []);
}
