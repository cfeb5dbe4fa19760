//! Values that are hard to store, in a running service.

use checked_raft::node::{Options, RunningNode};
use checked_raft::{CallError, NodeId, Replicated as _, Service, State, block_on, encode};
use raft_node_core::storage::directory::OsDirectory;
use raft_testing::{WAIT_TIMEOUT, wait_for};
use serde::{Deserialize, Serialize};

use crate::support::Site;

#[derive(Debug, Default, Serialize, Deserialize)]
enum Chain {
    #[default]
    End,
    Link(Box<Chain>),
}

impl Chain {
    fn of(depth: usize) -> Chain {
        (0..depth).fold(Chain::End, |inner, _| Chain::Link(inner.into()))
    }
}

/// The latest command. The answer is the one before.
impl State for Chain {
    type Command = Chain;
    type Answer = Chain;
    type Query = ();
    type Reply = usize;

    fn apply(&mut self, command: Chain) -> Chain {
        std::mem::replace(self, command)
    }

    fn query(&self, (): ()) -> usize {
        let (mut rest, mut depth) = (self, 0);
        while let Chain::Link(inner) = rest {
            (rest, depth) = (inner, depth + 1);
        }
        depth
    }
}

/// Starts a server with a command in its log that only an earlier release would take.
fn with_depth(site: &Site, depth: usize) -> Service<Chain> {
    let (founders, data) = ([(NodeId(1), site.address(1))].into(), site.home.path().join("1/raft"));
    let mut options =
        Options::new("service test", NodeId(1), founders, site.address(1).parse().unwrap(), data);
    options.bounds.request_timeout = WAIT_TIMEOUT;
    RunningNode::create_data(&options).unwrap();
    let machine = Chain::open(OsDirectory::at(site.home.path()).unwrap()).unwrap().0;
    options.sessions = true;
    let node = RunningNode::start(options, machine).unwrap();
    let bytes = [&b"\x81\xa4Link".repeat(depth), encode(&Chain::End).unwrap().as_slice()].concat();
    block_on(node.handle.submit(None, bytes.into())).unwrap();
    drop(node);
    let server = site.start(1);
    block_on(server.join(WAIT_TIMEOUT)).unwrap();
    server
}

#[test]
fn a_command_that_is_too_deep_is_refused_and_has_no_effect() {
    let site = Site::of(1);
    let server = with_depth(&site, 1);
    assert!(matches!(block_on(server.submit(Chain::of(257))), Err(CallError::State(_))));
    assert_eq!(block_on(server.query(())), Ok(1));
}

#[test]
fn an_answer_that_is_too_deep_is_lost_and_its_command_has_its_effect() {
    let site = Site::of(1);
    let server = with_depth(&site, 257);
    assert_eq!(block_on(server.submit(Chain::of(256))).err(), Some(CallError::AnswerLost));
    assert_eq!(block_on(server.submit(Chain::End)).unwrap().query(()), 256);
}

#[test]
fn a_server_starts_from_a_log_and_from_a_snapshot_with_a_deep_value() {
    let site = Site::of(1);
    let server = with_depth(&site, 16_384);
    assert_eq!(block_on(server.query(())), Ok(16_384));
    let index = block_on(server.snapshot()).unwrap();
    wait_for("the compaction", || {
        block_on(server.node().status()).filter(|it| it.snapshot_index == index)
    });
    drop(server);
    assert_eq!(block_on(site.start::<Chain>(1).query(())), Ok(16_384));
}

#[test]
fn a_state_that_is_too_deep_gets_no_snapshot_until_a_command_repairs_it() {
    let site = Site::of(1);
    let server = with_depth(&site, 16_385);
    let failure = block_on(server.snapshot()).unwrap_err().to_string();
    assert!(failure.contains("more than 16384 levels"), "{failure}");
    block_on(server.submit(Chain::End)).unwrap_err();
    block_on(server.snapshot()).unwrap();
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Echo;

impl State for Echo {
    type Command = usize;
    type Answer = Option<serde_json::Value>;
    type Query = ();
    type Reply = ();

    fn apply(&mut self, length: usize) -> Self::Answer {
        Some((length > 0).then(|| "x".repeat(length)).into())
    }

    fn query(&self, (): ()) {}
}

#[test]
fn answers_that_the_same_batch_releases_push_out_no_other() {
    let site = Site::of(1);
    let named = |server: &Service<Echo>| block_on(server.submit_as("kept", 0));
    let server = site.start(1);
    named(&server).unwrap();
    for _ in 0..36 {
        block_on(server.submit(2_000_000)).unwrap();
    }
    drop(server);
    assert_eq!(named(&site.start(1)), Ok(Some(serde_json::Value::Null)));
}
