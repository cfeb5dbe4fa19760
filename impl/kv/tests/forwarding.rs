//! A follower that forwards streamed writes to a leader that follows a script.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use hyper::Request;
use hyper::header::{HOST, TRANSFER_ENCODING};
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use metrics_exporter_prometheus::PrometheusBuilder;
use raft_core::NodeId;
use raft_kv::api::{Failure, Outcome};
use raft_kv::client::Address;
use raft_kv::server::Service;
use raft_kv::store::KvStore;
use raft_node::{Members, NodeHandle, ProposeError};
use serde_json::json;
use tempfile::TempDir;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{advance, sleep};

use crate::support::scripted::{Act, Server, WRITTEN, nobody, redirect, simulate_time, written};

const FOLLOWER: &str = "127.0.0.1:7101";
const REQUEST_TIMEOUT: Duration = Duration::from_millis(100);

/// Server 1, whose node refers every command to the leader.
#[derive(Clone)]
struct Follower {
    routes: TowerToHyperService<Router>,
    leader: Arc<AtomicU64>,
    _data: Arc<TempDir>,
}

impl Follower {
    /// Starts a follower of server 2. The other servers have these addresses, and the ids from 2 on.
    fn of(others: &[&Address]) -> Follower {
        let data = Arc::new(tempfile::tempdir().unwrap());
        let clients =
            [FOLLOWER.to_owned()].into_iter().chain(others.iter().map(|it| it.authority()));
        let member =
            |(id, client)| json!({ "id": id, "peer": format!("n{id}:1"), "client": client });
        let config = json!({
            "cluster": "test",
            "id": 1,
            "data": data.path(),
            "request_timeout": humantime::format_duration(REQUEST_TIMEOUT).to_string(),
            "members": (1_u64..).zip(clients).map(member).collect::<Vec<_>>(),
        });
        let (requests, mut inbox) = mpsc::channel(1024);
        let leader = Arc::new(AtomicU64::new(2));
        let known = leader.clone();
        tokio::spawn(async move {
            while let Some(raft_node::internal::Request::Propose(_, answer)) = inbox.recv().await {
                let leader = Some(NodeId(known.load(Relaxed)));
                answer.send(Err(ProposeError::NotLeader { leader })).unwrap();
            }
        });
        let service = Service::new(
            serde_json::from_value(config).unwrap(),
            NodeHandle::new(requests, watch::channel(Members::default()).1),
            KvStore::open(data.path(), 1 << 20).unwrap().reader(),
            PrometheusBuilder::new().build_recorder().handle(),
        );
        Follower { routes: TowerToHyperService::new(service.router()), leader, _data: data }
    }

    /// Streams an append. Returns the outcome that the follower reports if it fails.
    async fn append(&self) -> Result<(), Outcome> {
        let request = Request::post("/v1/kv/k/append").header(HOST, FOLLOWER);
        let request = request.header(TRANSFER_ENCODING, "chunked").body(Body::from("x")).unwrap();
        let answer = self.routes.call(request).await.unwrap();
        let is_done = answer.status().is_success();
        let body = to_bytes(answer.into_body(), 1 << 10).await.unwrap();
        if is_done {
            assert_eq!(body, WRITTEN);
            return Ok(());
        }
        Err(serde_json::from_slice::<Failure>(&body).unwrap().outcome)
    }

    async fn append_at_once(&self, count: usize) {
        let append = async |follower: Follower| follower.append().await;
        let appends: JoinSet<_> = (0..count).map(|_| append(self.clone())).collect();
        assert_eq!(appends.join_all().await, vec![Ok(()); count]);
    }
}

/// Returns all ways in which the leader can receive a request without a complete answer coming back.
fn lost_replies() -> Vec<Act> {
    let head = "HTTP/1.1 200 OK\r\ncontent-length: 24\r\n\r\n";
    let cut = [&head[..12], head, &format!("{head}{{"), "not HTTP\r\n\r\n"];
    let stalled = [&head[..12], head].map(|it| Act::Trickle(it, Duration::ZERO));
    let cut = cut.map(|it| Act::Close(it.to_owned()));
    [Act::Drop, Act::Hang].into_iter().chain(cut).chain(stalled).collect()
}

#[tokio::test]
async fn a_write_whose_reply_is_lost_is_unknown_and_is_not_sent_again() {
    simulate_time();
    for loss in lost_replies() {
        // On a new connection, and on one that is reused.
        for earlier in [0, 1] {
            let leader = Server::start(vec![written(); earlier]);
            leader.then([loss.clone(), written()]);
            let follower = Follower::of(&[&leader.address]);
            follower.append_at_once(earlier).await;
            assert_eq!(follower.append().await, Err(Outcome::Unknown), "{loss:?}");
            assert_eq!((leader.count(), leader.connections()), (earlier + 1, 1), "{loss:?}");
            // A late answer on the old connection must not be taken for the answer to this write.
            assert_eq!(follower.append().await, Ok(()), "{loss:?}");
            assert_eq!(leader.connections(), 2, "{loss:?}");
        }
    }
}

#[tokio::test]
async fn a_write_whose_reply_is_lost_after_a_second_redirect_is_unknown() {
    simulate_time();
    let leader = Server::start([Act::Drop]);
    let former = Server::start([redirect(&leader)]);
    assert_eq!(Follower::of(&[&former.address]).append().await, Err(Outcome::Unknown));
    assert_eq!((former.count(), leader.count()), (1, 1));
}

#[tokio::test]
async fn a_write_that_no_leader_has_taken_is_not_done() {
    simulate_time();
    let circle = Server::start([]);
    circle.then([redirect(&circle), redirect(&circle), written()]);
    for address in [nobody().await, circle.address.clone()] {
        assert_eq!(Follower::of(&[&address]).append().await, Err(Outcome::NotDone), "{address}");
    }
}

#[tokio::test]
async fn the_outcome_that_the_leader_reports_is_passed_on() {
    simulate_time();
    let leader = Server::start(
        [
            r#"{"error":"unknown","message":"","outcome":"unknown"}"#,
            r#"{"error":"overloaded","message":"","outcome":"not_done"}"#,
        ]
        .map(|it| Act::Answer("503 Service Unavailable", String::new(), it)),
    );
    let follower = Follower::of(&[&leader.address]);
    assert_eq!(follower.append().await, Err(Outcome::Unknown));
    assert_eq!(follower.append().await, Err(Outcome::NotDone));
    assert_eq!(leader.count(), 2);
}

#[tokio::test]
async fn successive_writes_share_a_connection() {
    simulate_time();
    let leader = Server::start(vec![written(); 20]);
    let follower = Follower::of(&[&leader.address]);
    for _ in 0..20 {
        assert_eq!(follower.append().await, Ok(()));
    }
    assert_eq!((leader.count(), leader.connections()), (20, 1));
}

#[tokio::test]
async fn a_connection_that_the_leader_has_closed_is_replaced_without_a_failure() {
    simulate_time();
    for headers in ["", "connection: close\r\n"] {
        let last = format!("HTTP/1.1 200 OK\r\n{headers}content-length: 24\r\n\r\n{WRITTEN}");
        let leader = Server::start([Act::Close(last), written()]);
        let follower = Follower::of(&[&leader.address]);
        assert_eq!(follower.append().await, Ok(()));
        sleep(REQUEST_TIMEOUT).await;
        assert_eq!(follower.append().await, Ok(()));
        assert_eq!((leader.count(), leader.connections()), (2, 2));
    }
}

#[tokio::test]
async fn a_connection_that_was_idle_for_long_is_not_trusted() {
    simulate_time();
    let leader = Server::start(vec![written(); 3]);
    let follower = Follower::of(&[&leader.address]);
    for (idle_seconds, connections) in [(0, 1), (4, 1), (5, 2)] {
        advance(Duration::from_secs(idle_seconds)).await;
        assert_eq!((follower.append().await, leader.connections()), (Ok(()), connections));
    }
}

#[tokio::test]
async fn after_a_change_of_the_leader_no_write_goes_to_the_former_one() {
    simulate_time();
    let [former, leader] = [(); 2].map(|()| Server::start([written(), written()]));
    let follower = Follower::of(&[&former.address, &leader.address]);
    assert_eq!(follower.append().await, Ok(()));
    follower.leader.store(3, Relaxed);
    assert_eq!(follower.append().await, Ok(()));
    assert_eq!((former.count(), leader.count()), (1, 1));
}

#[tokio::test]
async fn only_a_limited_number_of_idle_connections_is_kept() {
    simulate_time();
    // The pause makes all writes overlap.
    let leader = Server::with_read_pause(REQUEST_TIMEOUT / 4, vec![written(); 140]);
    let follower = Follower::of(&[&leader.address]);
    for connections in [70, 70 + (70 - 64)] {
        follower.append_at_once(70).await;
        assert_eq!(leader.connections(), connections);
    }
}

#[tokio::test]
async fn a_reply_that_keeps_arriving_outlasts_the_request_timeout() {
    simulate_time();
    let reply = "HTTP/1.1 200 OK\r\ncontent-length: 24\r\n\r\n{\"version\":7,\"length\":3}";
    let leader = Server::start([Act::Trickle(reply, REQUEST_TIMEOUT / 10)]);
    assert_eq!(Follower::of(&[&leader.address]).append().await, Ok(()));
}
