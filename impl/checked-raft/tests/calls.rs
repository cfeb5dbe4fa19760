//! Commands, queries and snapshots at real servers.

use std::pin::pin;
use std::sync::Barrier;
use std::task::{Context, Waker};
use std::time::Duration;

use checked_raft::node::{MAX_CALL, MAX_NAME, NodeError, Options, ProposeError, RunningNode};
use checked_raft::{Alarm, CallError, Config, NodeId, Service, State, block_on, encode};
use raft_testing::{WAIT_TIMEOUT, wait_for};
use serde::{Deserialize, Serialize};

use crate::queue::{Command, Queue};
use crate::support::{Site, Sum, leader};

#[test]
fn every_server_takes_commands_and_its_queries_see_those_of_the_others() {
    let site = Site::of(3);
    let servers = site.start_all::<Sum>();
    for sum in 1..=30 {
        assert_eq!(block_on(servers[&(sum % 3 + 1)].submit(1)), Ok(sum));
        for server in servers.values() {
            assert_eq!(block_on(server.query(())), Ok(sum));
        }
    }
}

#[test]
fn a_name_counts_once_at_every_server_also_after_a_snapshot_and_a_restart_of_all() {
    let site = Site::of(3);
    let servers = site.start_all::<Sum>();
    assert_eq!(block_on(servers[&1].submit_as("first", 5)), Ok(5));
    for server in servers.values() {
        assert_eq!(block_on(server.submit_as("first", 5)), Ok(5));
        block_on(server.query(())).unwrap();
        block_on(server.snapshot()).unwrap();
    }
    assert_eq!(block_on(servers[&2].submit_as("second", 1)), Ok(6));
    drop(servers);
    let servers = site.start_all::<Sum>();
    assert_eq!(block_on(servers[&3].submit_as("first", 5)), Ok(5));
    assert_eq!(block_on(servers[&3].submit_as("second", 1)), Ok(6));
    assert_eq!(block_on(servers[&3].query(())), Ok(6));
}

#[test]
fn a_state_on_a_disk_keeps_names_and_answers_over_a_restart() {
    let site = Site::of(1);
    let queue = site.start::<Queue>(1);
    for job in ["a", "b", "c"] {
        block_on(queue.submit(Command::Push(job.into()))).unwrap();
    }
    let pop = |queue: &Service<Queue>, name| block_on(queue.submit_as(name, Command::Pop));
    pop(&queue, "before").unwrap();
    let index = block_on(queue.snapshot()).unwrap();
    wait_for("the compaction", || {
        block_on(queue.node().status()).filter(|it| it.snapshot_index == index)
    });
    pop(&queue, "after").unwrap();
    drop(queue);
    let queue = site.start::<Queue>(1);
    assert_eq!(
        [pop(&queue, "before"), pop(&queue, "after")],
        ["a", "b"].map(|it| Ok(Some(it.into())))
    );

    drop(queue);
    std::fs::write(site.home.path().join("1/raft/answers"), "damaged").unwrap();
    let queue = site.start::<Queue>(1);
    assert_eq!(pop(&queue, "after"), Err(CallError::AnswerLost));
    assert_eq!(block_on(queue.query(())), Ok(1));
}

#[test]
fn of_a_client_with_numbers_only_the_latest_command_is_answered_again() {
    let site = Site::of(1);
    let server = site.start::<Sum>(1);
    let submit = |serial| block_on(server.submit_as(("till", serial), 1));
    assert_eq!(
        [submit(1), submit(2), submit(2), submit(1)],
        [Ok(1), Ok(2), Ok(2), Err(CallError::Overtaken)]
    );
}

#[test]
fn commands_in_flight_count_once_when_their_leader_stops() {
    let site = Site::of(3);
    let servers = site.start_all::<Sum>();
    let first = leader(&servers);
    let follower = &servers[&(first % 3 + 1)];
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert!((0..50).all(|_| block_on(follower.submit(1)).is_ok())));
        }
        wait_for("some commands", || follower.query_stale(()).ok().filter(|sum| *sum > 10));
        servers[&first].stop().unwrap();
    });
    assert_eq!(block_on(follower.query(())), Ok(200));
}

#[test]
fn without_a_majority_calls_end_and_say_that_nothing_was_done() {
    let site = Site::initialized(3);
    let config = site.config(1).tune(|it| it.bounds.request_timeout = Duration::from_millis(50));
    let server = Service::<Sum>::start(config).unwrap();
    assert_eq!(block_on(server.submit(1)), Err(CallError::Unavailable));
    assert_eq!(block_on(server.query(())), Err(CallError::Unavailable));
    assert_eq!(server.query_stale(()), Ok(0));
}

#[tokio::test]
async fn a_call_beyond_the_limit_is_refused_at_once() {
    let site = Site::initialized(3);
    let server = Service::<Sum>::start(site.config(1).tune(|it| it.bounds.unanswered = 1)).unwrap();
    tokio::select! {
        biased;
        first = server.submit(1) => panic!("{first:?} without a majority"),
        second = server.submit(1) => assert_eq!(second, Err(CallError::Overloaded)),
    }
}

#[test]
fn a_panic_stops_the_server_with_its_reason_and_nobody_reads_its_state() {
    let site = Site::of(1);
    let server = site.start::<Sum>(1);
    block_on(server.submit(1)).unwrap();
    assert_eq!(block_on(server.submit(u64::MAX)), Err(CallError::Unknown));
    assert!(server.wait().unwrap_err().to_string().contains("a sum that fits"));
    assert_eq!(server.query_stale(()), Err(CallError::Stopped));
}

/// Takes values that have no bytes.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Odd {
    #[serde(skip_deserializing)]
    one_way: bool,
}

#[derive(Serialize, Deserialize)]
enum OddCommand {
    Set,
    Answer(usize),
    Text(String),
    #[serde(skip_deserializing)]
    Unreadable,
}

impl State for Odd {
    type Command = OddCommand;
    type Answer = String;
    type Query = ();
    type Reply = ();

    fn apply(&mut self, command: OddCommand) -> String {
        match command {
            OddCommand::Set => self.one_way = true,
            OddCommand::Answer(length) => return "x".repeat(length),
            OddCommand::Text(_) | OddCommand::Unreadable => {}
        }
        String::new()
    }

    fn query(&self, (): ()) {}
}

#[test]
fn a_command_that_no_server_could_read_never_reaches_the_log() {
    let site = Site::of(1);
    let server = site.start::<Odd>(1);
    assert!(matches!(block_on(server.submit(OddCommand::Unreadable)), Err(CallError::State(_))));
    assert!(matches!(block_on(server.node().submit(None, "raw".into())), Err(CallError::State(_))));
    block_on(server.submit(OddCommand::Answer(0))).unwrap();
}

#[test]
fn the_longest_command_name_and_answer_pass_through_a_follower_and_longer_ones_do_not() {
    let site = Site::of(3);
    let servers = site.start_all::<Odd>();
    let follower = &servers[&(leader(&servers) % 3 + 1)];
    let text = |length| OddCommand::Text("x".repeat(length));
    let submit = |name: usize, command| {
        block_on(follower.submit_as("n".repeat(name), command)).map(|it| it.len())
    };
    assert_eq!(submit(MAX_NAME, text(MAX_CALL - 11)), Ok(0));
    assert_eq!(submit(1, text(MAX_CALL - 10)), Err(CallError::TooLarge));
    assert_eq!(submit(MAX_NAME + 1, text(0)), Err(CallError::TooLarge));
    assert_eq!(submit(2, OddCommand::Answer(MAX_CALL - 5)), Ok(MAX_CALL - 5));
    assert_eq!(submit(3, OddCommand::Answer(MAX_CALL - 4)), Err(CallError::AnswerLost));
}

#[test]
fn a_snapshot_that_could_not_be_restored_fails_with_its_reason_and_an_alarm() {
    let site = Site::of(1);
    let server = site.start::<Odd>(1);
    block_on(server.submit(OddCommand::Set)).unwrap();
    let Err(CallError::Snapshot(why)) = block_on(server.snapshot()) else { panic!("it is stored") };
    assert!(why.contains("in `one_way`"), "{why}");
    assert!(block_on(server.alarms()).contains(&(NodeId(1), Alarm::SnapshotFailed(why))));
}

#[test]
fn a_wrong_configuration_is_refused_with_what_to_do() {
    let site = Site::of(1);
    let folder = site.home.path().join("1");
    let refusal = |config| Service::<Sum>::start(config).unwrap_err().to_string();
    let founders = [(1, site.address(1))];
    for (config, words) in [
        (Config::new("test", 2, &folder, founders.clone()), "`Config::address`"),
        (Config::new("", 1, &folder, founders), "1 to 56 bytes"),
        (Config::new("test", 1, &folder, [(1, "127.0.0.1")]), "`host:port`"),
    ] {
        assert!(refusal(config).contains(words), "{words}");
    }
    assert!(!folder.exists());
}

#[test]
fn a_service_does_not_open_the_data_of_a_node_without_sessions() {
    let site = Site::of(1);
    let (founders, data) = ([(NodeId(1), site.address(1))].into(), site.home.path().join("1/raft"));
    let options = Options::new("test", NodeId(1), founders, site.address(1).parse().unwrap(), data);
    RunningNode::create_data(&options).unwrap();
    assert!(matches!(
        Service::<Sum>::start(site.config(1)),
        Err(checked_raft::ServiceError::Node(NodeError::OpenLog { .. }))
    ));
}

#[test]
fn a_proposal_at_the_node_is_applied_by_the_leader_and_redirected_by_a_follower() {
    let site = Site::of(2);
    let servers = site.start_all::<Sum>();
    for server in servers.values() {
        block_on(server.join(WAIT_TIMEOUT)).unwrap();
    }
    let (leader, five) = (leader(&servers), encode(&5).unwrap());
    let propose = |id| block_on(servers[&id].node().propose(five.clone()));
    assert_eq!(propose(3 - leader), Err(ProposeError::NotLeader { leader: Some(NodeId(leader)) }));
    assert_eq!(propose(leader), Ok(five.clone()));
}

/// A command meets the test here when it begins, and again before it ends.
static MEETING: Barrier = Barrier::new(2);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Slow;

impl State for Slow {
    type Command = ();
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {
        MEETING.wait();
        MEETING.wait();
    }

    fn query(&self, (): ()) {}
}

#[test]
fn a_query_yields_and_ends_in_its_time_while_a_later_command_holds_the_state() {
    let result = wait_for("a query that gets its read index in time", query_behind_a_held_command);
    assert_eq!(result, Err(CallError::Overloaded));
}

/// Returns the query's result, or `None` if a busy machine has used up the timeout before the query reached the state.
fn query_behind_a_held_command() -> Option<Result<(), CallError>> {
    let site = Site::initialized(1);
    let config = site.config(1).tune(|it| it.bounds.request_timeout = Duration::from_secs(1));
    let server = Service::<Slow>::start(config).unwrap();
    block_on(server.join(WAIT_TIMEOUT)).unwrap();
    let mut context = Context::from_waker(Waker::noop());
    let query = wait_for("a query that waits for its read index", || {
        let mut query = Box::pin(server.query(()));
        query.as_mut().poll(&mut context).is_pending().then_some(query)
    });
    // After this one, the first has its index.
    block_on(server.query(())).ok()?;
    assert!(pin!(server.submit(())).poll(&mut context).is_pending());
    MEETING.wait();
    let (sender, ended) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(move || sender.send(block_on(query)));
        let result = ended.recv_timeout(WAIT_TIMEOUT);
        MEETING.wait();
        let result = result.expect("the query ends");
        (result != Err(CallError::Unavailable)).then_some(result)
    })
}
