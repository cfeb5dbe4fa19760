//! The routes of a server whose node the test plays, or whose disk never answers.

use std::path::Path;

use axum::Router;
use axum::body::{Body, to_bytes};
use hyper::Request;
use hyper::header::HOST;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use metrics_exporter_prometheus::PrometheusBuilder;
use raft_core::{Bytes, Index};
use raft_kv::api::{Failure, Outcome};
use raft_kv::command::Answer;
use raft_kv::server::Service;
use raft_kv::store::KvStore;
use raft_node::{Members, NodeHandle, ProposeError, TransferError};
use serde_json::json;
use tokio::runtime::Builder;
use tokio::sync::{mpsc, watch};

const SERVER: &str = "127.0.0.1:7101";

/// Returns the routes of a server with this data, and the inbox of its node.
fn routes(
    data: &Path,
) -> (TowerToHyperService<Router>, mpsc::Receiver<raft_node::internal::Request>) {
    let config = json!({
        "cluster": "test",
        "id": 1,
        "data": data,
        "request_timeout": "50ms",
        "members": [{ "id": 1, "peer": "127.0.0.1:7201", "client": SERVER }],
    });
    let config = serde_json::from_value(config).unwrap();
    let store = KvStore::open(data, 1 << 20).unwrap();
    let (requests, inbox) = mpsc::channel(16);
    let node = NodeHandle::new(requests, watch::channel(Members::default()).1);
    let metrics = PrometheusBuilder::new().build_recorder().handle();
    (TowerToHyperService::new(Service::new(config, node, store.reader(), metrics).router()), inbox)
}

#[test]
fn a_read_that_waits_for_the_disk_is_answered_in_time_and_stops_nothing_else() {
    let directory = tempfile::tempdir().unwrap();
    let (service, mut inbox) = routes(directory.path());
    let runtime =
        Builder::new_current_thread().enable_time().max_blocking_threads(1).build().unwrap();
    // The only thread for the disk hangs until the test ends.
    let (_end, ended) = std::sync::mpsc::channel::<()>();
    runtime.spawn_blocking(move || ended.recv());
    runtime.spawn(async move {
        while let Some(raft_node::internal::Request::Read(barrier)) = inbox.recv().await {
            barrier.send(Ok(Index::ZERO)).unwrap();
        }
    });
    for (path, status) in [("/v1/kv/key", 503), ("/v1/snapshot", 503), ("/metrics", 200)] {
        let request = Request::get(path).header(HOST, SERVER).body(Body::empty()).unwrap();
        assert_eq!(runtime.block_on(service.call(request)).unwrap().status(), status, "{path}");
    }
}

#[tokio::test]
async fn what_a_silent_node_was_asked_to_do_has_an_unknown_outcome() {
    let directory = tempfile::tempdir().unwrap();
    let (service, _inbox) = routes(directory.path());
    for (method, path) in [
        ("PUT", "/v1/kv/key"),
        ("DELETE", "/v1/members/3"),
        ("POST", "/v1/transfer/2"),
        ("POST", "/v1/drain"),
        ("DELETE", "/v1/drain"),
        ("POST", "/v1/snapshot"),
    ] {
        let request = Request::builder().method(method).uri(path).header(HOST, SERVER);
        let answer = service.call(request.body(Body::empty()).unwrap()).await.unwrap();
        let body = to_bytes(answer.into_body(), 1 << 10).await.unwrap();
        let failure: Failure = serde_json::from_slice(&body).unwrap();
        assert_eq!(failure.outcome, Outcome::Unknown, "{method} {path}: {}", failure.message);
    }
}

#[tokio::test]
async fn a_parameter_that_may_change_a_write_or_means_something_to_etcd_or_consul_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let (service, mut inbox) = routes(directory.path());
    for (method, path, is_refused) in [
        ("PUT", "key?ttl=1", true),
        ("PUT", "key?_=17&prevExist=false", true),
        ("PUT", "key?%63as=0", true),
        ("POST", "key/append?TTL=1", true),
        ("DELETE", "key?recurse", true),
        ("GET", "key?wait=true", true),
        ("PUT", "key?if_not_exists=true", true),
        ("POST", "key/append?_=17&expire=60", true),
        ("DELETE", "key?version=3", true),
        ("PUT", "key?_=17&nocache&flags=0&", false),
        ("GET", "key?recursive=false&quorum=true&raw", false),
    ] {
        let request = Request::builder().method(method).uri(format!("/v1/kv/{path}"));
        let answer = service.call(request.header(HOST, SERVER).body(Body::empty()).unwrap());
        assert_eq!(answer.await.unwrap().status() == 400, is_refused, "{method} {path}");
        assert_eq!(inbox.try_recv().is_err(), is_refused, "{method} {path}");
    }
}

#[tokio::test]
async fn a_write_with_an_idempotency_key_is_refused_unless_it_has_a_session() {
    let directory = tempfile::tempdir().unwrap();
    let (service, mut inbox) = routes(directory.path());
    let keyed = || Request::post("/v1/kv/key/append").header("Idempotency-Key", "order-17");
    assert_eq!(failure(&service, keyed()).await.0, 400);
    assert!(inbox.try_recv().is_err());
    failure(&service, keyed().header("Raft-Client", 1).header("Raft-Serial", 1)).await;
    assert!(inbox.try_recv().is_ok());
}

/// Returns the status and the outcome of a request that fails.
async fn failure(
    service: &TowerToHyperService<Router>,
    request: hyper::http::request::Builder,
) -> (u16, Outcome) {
    let answer =
        service.call(request.header(HOST, SERVER).body(Body::empty()).unwrap()).await.unwrap();
    let status = answer.status().as_u16();
    let body = to_bytes(answer.into_body(), 1 << 10).await.unwrap();
    (status, serde_json::from_slice::<Failure>(&body).unwrap().outcome)
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_is_not_done_only_if_the_node_or_the_store_says_so() {
    let directory = tempfile::tempdir().unwrap();
    let (service, mut inbox) = routes(directory.path());
    for (result, expected) in [
        (Ok(Bytes::from(vec![0xff; 3])), (504, Outcome::Unknown)),
        (Ok(Answer::UnknownSession.encode()), (410, Outcome::Unknown)),
        (Ok(Answer::StaleSerial.encode()), (409, Outcome::Unknown)),
        (Ok(Answer::ReusedSerial.encode()), (422, Outcome::NotDone)),
        (Ok(Answer::TooLarge.encode()), (413, Outcome::NotDone)),
        (Ok(Answer::BadCommand.encode()), (400, Outcome::NotDone)),
        (Err(ProposeError::Unknown), (504, Outcome::Unknown)),
        (Err(ProposeError::TooLarge), (413, Outcome::NotDone)),
    ] {
        let node = async {
            let Some(raft_node::internal::Request::Propose(_, answer)) = inbox.recv().await else {
                panic!("no proposal")
            };
            answer.send(result.clone()).unwrap();
        };
        let (found, ()) = tokio::join!(failure(&service, Request::put("/v1/kv/key")), node);
        assert_eq!(found, expected, "{result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_whose_transfer_fails_is_undone() {
    let directory = tempfile::tempdir().unwrap();
    let (service, mut inbox) = routes(directory.path());
    let node = async {
        assert!(matches!(inbox.recv().await, Some(raft_node::internal::Request::Drain(true))));
        let Some(raft_node::internal::Request::Transfer(_, answer)) = inbox.recv().await else {
            panic!("no transfer")
        };
        answer.send(Err(TransferError::NobodyAnswers)).unwrap();
    };
    let (found, ()) = tokio::join!(failure(&service, Request::post("/v1/drain")), node);
    assert_eq!(found, (409, Outcome::NotDone));
    assert!(matches!(inbox.try_recv(), Ok(raft_node::internal::Request::Drain(false))));
}

#[tokio::test]
async fn a_write_with_a_header_that_the_server_cannot_obey_is_not_proposed() {
    let directory = tempfile::tempdir().unwrap();
    let (service, mut inbox) = routes(directory.path());
    for (name, value) in [("transfer-encoding", &b"gzip, chunked"[..]), ("content-range", b"\xff")]
    {
        let request = Request::put("/v1/kv/key").header(name, value);
        assert_eq!(failure(&service, request).await, (400, Outcome::NotDone), "{name}");
        assert!(inbox.try_recv().is_err(), "{name}");
    }
}
