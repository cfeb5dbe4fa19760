//! The reaction of the client to servers that redirect, refuse, disappear or report an unknown
//! outcome. The servers follow a script.

use std::time::Duration;

use raft_kv::api::Outcome;
use raft_kv::client::{Address, Client, Error, Expected, Options, Swapped};
use tokio::time::Instant;

use crate::support::scripted::{
    Act, Server, WRITTEN, header, nobody, redirect, simulate_time, written,
};

const NO_LEADER: &str =
    r#"{"error":"no_leader","message":"there is no leader","outcome":"not_done"}"#;
const LOST: &str = r#"{"error":"lost","message":"no longer the leader","outcome":"unknown"}"#;
const TOO_LARGE: &str =
    r#"{"error":"too_large","message":"the value is too large","outcome":"not_done"}"#;
const NOT_CAUGHT_UP: &str =
    r#"{"error":"not_caught_up","message":"n4 has not caught up yet","outcome":"not_done"}"#;
const NOT_FOUND: &str =
    r#"{"error":"not_found","message":"there is no such key","outcome":"not_done"}"#;
const CONFLICT: &str = r#"{"error":"conflict","message":"another version","outcome":"not_done"}"#;

fn found() -> Act {
    Act::Answer("200 OK", "etag: \"7\"\r\n".to_owned(), "abc")
}

fn busy(seconds: u32, body: &'static str) -> Act {
    Act::Answer("503 Service Unavailable", format!("retry-after: {seconds}\r\n"), body)
}

fn session() -> Act {
    Act::Answer("201 Created", String::new(), r#"{"client":42}"#)
}

fn options() -> Options {
    let request_timeout = Duration::from_millis(200);
    Options { request_timeout, deadline: Duration::from_secs(3), tls: None }
}

fn client(servers: &[&Server]) -> Client {
    let servers = servers.iter().map(|server| server.address.clone()).collect();
    Client::new(servers, options()).expect("a client")
}

/// Returns a client that gives up after a short time.
fn impatient(server: &Server) -> Client {
    let options = Options { deadline: SHORT_DEADLINE, ..options() };
    Client::new(vec![server.address.clone()], options).expect("a client")
}

const SHORT_DEADLINE: Duration = Duration::from_millis(300);

#[tokio::test]
async fn follows_a_redirection_and_stays_with_the_leader() {
    simulate_time();
    let leader = Server::start([written(), found()]);
    let follower = Server::start([redirect(&leader)]);
    let mut client = client(&[&follower, &leader]);
    assert_eq!(client.put(b"k", "abc").await.expect("a put").version, 7);
    let found = client.get(b"k").await.expect("a get").expect("a value");
    assert_eq!((&found.value[..], found.version), (&b"abc"[..], 7));
    assert_eq!((follower.count(), leader.count(), leader.connections()), (1, 2, 1));
    assert_eq!(client.target(), &leader.address);
    assert!(leader.requests()[0].starts_with("PUT /v1/kv/k HTTP/1.1"), "{:?}", leader.requests());
    assert!(leader.requests()[0].ends_with("\r\n\r\nabc"), "{:?}", leader.requests());
}

#[tokio::test]
async fn goes_on_when_nobody_listens() {
    simulate_time();
    let server = Server::start([written()]);
    let servers = vec![nobody().await, nobody().await, server.address.clone()];
    let mut client = Client::new(servers, options()).expect("a client");
    client.put(b"k", "abc").await.expect("a put");
}

#[tokio::test]
async fn waits_as_long_as_it_is_told() {
    simulate_time();
    let server = Server::start([busy(1, NO_LEADER), busy(0, NO_LEADER), written()]);
    let started = Instant::now();
    client(&[&server]).put(b"k", "abc").await.expect("a put");
    assert!(started.elapsed() >= Duration::from_secs(1));
    assert_eq!(server.count(), 3);
}

#[tokio::test]
async fn gives_up_and_says_that_nothing_was_done() {
    simulate_time();
    let server = Server::start([busy(60, NO_LEADER), busy(60, NO_LEADER)]);
    let started = Instant::now();
    let error = impatient(&server).put(b"k", "abc").await.expect_err("no leader");
    // The client gives up at its deadline and not earlier, although the server has asked for a
    // longer pause. Before that, it makes another attempt.
    assert!(started.elapsed() >= SHORT_DEADLINE);
    assert_eq!(server.count(), 2);
    assert!(matches!(error, Error::Unavailable { .. }), "{error}");
    assert_eq!(error.outcome(), Outcome::NotDone);
    assert!(error.to_string().contains("there is no leader"), "{error}");
}

#[tokio::test]
async fn a_write_without_a_session_is_not_repeated_in_doubt() {
    simulate_time();
    for act in [Act::Drop, Act::Hang, busy(0, LOST), busy(0, "a proxy is down")] {
        let server = Server::start([act.clone(), written()]);
        let error = client(&[&server]).put(b"k", "abc").await.expect_err("doubt");
        assert!(matches!(error, Error::Unknown { .. }), "{act:?}: {error}");
        assert_eq!(error.outcome(), Outcome::Unknown);
        assert_eq!(server.count(), 1, "{act:?}");
    }
}

#[tokio::test]
async fn after_a_write_in_doubt_the_next_one_goes_to_another_server() {
    simulate_time();
    for failure in [Act::Drop, busy(0, LOST)] {
        let (broken, works) = (Server::start([failure]), Server::start([written()]));
        let mut client = client(&[&broken, &works]);
        let first = client.put(b"k", "abc").await;
        assert!(matches!(first, Err(Error::Unknown { .. })), "{first:?}");
        assert_eq!(client.put(b"k", "abc").await.expect("the other server works").version, 7);
        assert_eq!((broken.count(), works.count()), (1, 1));
    }
}

#[tokio::test]
async fn every_kind_of_write_is_a_write() {
    simulate_time();
    let server = Server::start([Act::Drop, Act::Drop, Act::Drop]);
    let mut client = client(&[&server]);
    let append = client.append(b"k", "x").await.expect_err("doubt");
    let delete = client.delete(b"k").await.expect_err("doubt");
    let swap = client.compare_and_set(b"k", Expected::Version(3), "x").await.expect_err("doubt");
    for error in [append, delete, swap] {
        assert!(matches!(error, Error::Unknown { .. }), "{error}");
    }
    let requests = server.requests();
    assert_eq!(header(&requests[2], "if-match"), Some("\"3\""));
    assert!(requests[0].starts_with("POST /v1/kv/k/append "));
    assert!(requests[1].starts_with("DELETE /v1/kv/k "));
    assert!(requests[2].starts_with("POST /v1/kv/k/cas "));
}

#[tokio::test]
async fn a_write_in_a_session_is_repeated_with_the_same_number() {
    simulate_time();
    let script = [session(), Act::Drop, busy(0, LOST), Act::Hang, written(), written()];
    let server = Server::start(script);
    let mut client = client(&[&server]);
    assert_eq!(client.open_session().await.expect("a session"), 42);
    client.put(b"k", "abc").await.expect("a put");
    client.append(b"k", "def").await.expect("an append");
    let requests = server.requests();
    let serials = requests.iter().map(|request| header(request, "raft-serial"));
    let expected = [None, Some("1"), Some("1"), Some("1"), Some("1"), Some("2")];
    assert_eq!(serials.collect::<Vec<_>>(), expected);
    assert!(requests[1..].iter().all(|request| header(request, "raft-client") == Some("42")));
}

#[tokio::test]
async fn a_write_in_a_session_stays_unknown_when_later_attempts_fail() {
    simulate_time();
    let busy = [busy(60, NO_LEADER), busy(60, NO_LEADER)];
    let server = Server::start([session(), Act::Drop].into_iter().chain(busy));
    let mut in_time = impatient(&server);
    in_time.open_session().await.expect("a session");
    let error = in_time.put(b"k", "abc").await.expect_err("doubt");
    assert!(matches!(error, Error::Unknown { .. }), "{error}");

    let refusal = Act::Answer("410 Gone", String::new(), TOO_LARGE);
    let server = Server::start([session(), Act::Drop, refusal]);
    let mut refused = client(&[&server]);
    refused.open_session().await.expect("a session");
    let error = refused.put(b"k", "abc").await.expect_err("doubt");
    assert!(matches!(error, Error::Unknown { .. }), "{error}");
}

/// The change may have been done, and may still be done when a later attempt is refused.
#[tokio::test]
async fn a_change_of_a_member_in_doubt_stays_unknown_whatever_later_servers_say() {
    simulate_time();
    for first in [Act::Drop, Act::Hang, busy(0, LOST)] {
        let server = Server::start([first.clone()]);
        server.then([busy(60, NO_LEADER), busy(60, NO_LEADER)]);
        let options = Options { deadline: 2 * SHORT_DEADLINE, ..options() };
        let servers = vec![server.address.clone(), nobody().await];
        let mut client = Client::new(servers, options).expect("a client");
        let error = client.remove_member(3).await.expect_err("no leader");
        assert_eq!(error.outcome(), Outcome::Unknown, "{first:?}: {error}");
    }
    let refusal = Act::Answer("409 Conflict", String::new(), NOT_CAUGHT_UP);
    let server = Server::start([Act::Drop, refusal.clone(), refusal]);
    let mut client = client(&[&server]);
    for outcome in [Outcome::Unknown, Outcome::NotDone] {
        let error = client.promote_member(4, None).await.expect_err("a refusal");
        assert_eq!(error.outcome(), outcome);
        let Error::Refused { failure, .. } = error else { panic!("{error}") };
        assert_eq!(failure.error, "not_caught_up", "the reason tells whether to wait");
    }
}

#[tokio::test]
async fn a_change_of_a_member_in_doubt_is_repeated_until_it_succeeds() {
    simulate_time();
    let members = r#"{"voters":[1,2],"learners":[]}"#;
    let done = Act::Answer("200 OK", String::new(), members);
    let server = Server::start([busy(0, LOST), busy(0, NO_LEADER), done]);
    let members = client(&[&server]).remove_member(3).await.expect("it is done");
    assert_eq!((members.voters, server.count()), (vec![1, 2], 3));
}

#[tokio::test]
async fn a_read_is_repeated_whatever_happens() {
    simulate_time();
    let script = [Act::Drop, Act::Hang, busy(0, LOST), busy(0, NO_LEADER), found()];
    let server = Server::start(script);
    let found = client(&[&server]).get(b"k").await.expect("a get").expect("a value");
    assert_eq!(&found.value[..], b"abc");
    assert_eq!(server.count(), 5);
}

#[tokio::test]
async fn a_refusal_is_final() {
    simulate_time();
    let refusal = Act::Answer("413 Content Too Large", String::new(), TOO_LARGE);
    let server = Server::start([refusal]);
    let error = client(&[&server]).put(b"k", "abc").await.expect_err("a refusal");
    assert_eq!(error.outcome(), Outcome::NotDone);
    assert!(matches!(&error, Error::Refused { status: 413, .. }), "{error}");
    assert_eq!(server.count(), 1);
}

#[tokio::test]
async fn not_found_and_conflict_are_answers() {
    simulate_time();
    let server = Server::start([
        Act::Answer("404 Not Found", String::new(), NOT_FOUND),
        Act::Answer("412 Precondition Failed", "etag: \"9\"\r\n".to_owned(), CONFLICT),
        Act::Answer("412 Precondition Failed", String::new(), CONFLICT),
        Act::Answer("200 OK", String::new(), r#"{"existed":true}"#),
    ]);
    let mut client = client(&[&server]);
    assert_eq!(client.get(b"k").await.expect("a get"), None);
    let there = client.compare_and_set(b"k", Expected::Absent, "x").await.expect("an answer");
    assert_eq!(there, Swapped::Conflict { present: Some(9) });
    let gone = client.compare_and_set(b"k", Expected::Version(9), "x").await.expect("an answer");
    assert_eq!(gone, Swapped::Conflict { present: None });
    assert!(client.delete(b"k").await.expect("a delete").existed);
    assert_eq!(header(&server.requests()[1], "if-none-match"), Some("*"));
}

#[tokio::test]
async fn another_kind_of_server_is_told_apart() {
    simulate_time();
    let server =
        Server::start([Act::Answer("404 Not Found", String::new(), "<h1>404</h1>"), written()]);
    let mut client = client(&[&server]);
    let error = client.get(b"k").await.expect_err("a web server");
    assert!(matches!(error, Error::Protocol { .. }), "{error}");
    let error = client.get(b"k").await.expect_err("no ETag");
    assert!(error.to_string().contains("ETag"), "{error}");
    assert!(matches!(client.put(b"", "x").await, Err(Error::EmptyKey)));
}

#[tokio::test]
async fn servers_that_point_at_each_other_do_not_keep_it_busy() {
    simulate_time();
    let (a, b) = (Server::start([]), Server::start([]));
    a.then((0..100).map(|_| redirect(&b)));
    b.then((0..100).map(|_| redirect(&a)));
    let options = Options { deadline: Duration::from_millis(300), ..options() };
    let mut client = Client::new(vec![a.address.clone()], options).expect("a client");
    let error = client.put(b"k", "abc").await.expect_err("a circle");
    assert!(matches!(error, Error::Unavailable { .. }), "{error}");
    assert!(a.count() + b.count() < 20, "{} requests", a.count() + b.count());
}

#[tokio::test]
async fn a_connection_that_was_closed_meanwhile_is_no_failure() {
    simulate_time();
    let (a, b) = (Server::start([written()]), Server::start([]));
    // The server announces that it closes the connection, so the client must not use it again.
    b.then([Act::Answer("200 OK", "connection: close\r\n".to_owned(), WRITTEN), written()]);
    let mut to_b = client(&[&b, &a]);
    to_b.put(b"k", "abc").await.expect("a put");
    to_b.put(b"k", "abc").await.expect("a put");
    assert_eq!((a.count(), b.count(), b.connections()), (0, 2, 2));
}

#[tokio::test]
async fn one_attempt_without_a_deadline() {
    simulate_time();
    let servers = vec![nobody().await];
    let options = Options { deadline: Duration::ZERO, ..options() };
    let error = Client::new(servers, options).expect("a client").status().await;
    let error = error.expect_err("nobody").to_string();
    assert!(error.contains("refused"), "{error}");
}

#[test]
fn tls_needs_an_authority() {
    let server: Address = "https://127.0.0.1:1".parse().expect("an address");
    let error = Client::new(vec![server], Options::default()).expect_err("no authority");
    assert!(matches!(error, Error::NoAuthority(_)), "{error}");
    assert!(matches!(Client::new(Vec::new(), Options::default()), Err(Error::NoServers)));
}

#[tokio::test]
async fn tells_what_a_server_has_said_rather_than_that_another_one_is_down() {
    simulate_time();
    let server = Server::start([busy(60, NO_LEADER), Act::Hang]);
    let down = Server::start([Act::Drop, Act::Hang]);
    let options = Options { deadline: SHORT_DEADLINE, ..options() };
    let mut client = Client::new(vec![server.address, down.address], options).expect("a client");
    let error = client.get(b"k").await.expect_err("no leader");
    assert!(error.to_string().contains("there is no leader"), "{error}");
}

#[tokio::test]
async fn a_server_that_hangs_may_have_begun_its_snapshot() {
    simulate_time();
    let server = Server::start([Act::Hang, Act::Hang, Act::Hang]);
    let error = impatient(&server).snapshot().await.expect_err("no answer");
    assert_eq!(error.outcome(), Outcome::Unknown);
}

#[tokio::test]
async fn the_deadline_covers_all_attempts_and_pauses() {
    simulate_time();
    let silent = Server::start(vec![Act::Hang; 4]).address;
    let leaderless = Server::start(vec![busy(60, NO_LEADER); 4]).address;
    let all = vec![nobody().await, leaderless.clone(), silent.clone()];
    for servers in [vec![silent], vec![leaderless], all] {
        let options = Options { deadline: SHORT_DEADLINE, ..options() };
        let mut client = Client::new(servers, options).expect("a client");
        let started = Instant::now();
        let error = client.get(b"k").await.expect_err("no leader");
        let took = started.elapsed();
        assert!(
            (SHORT_DEADLINE..SHORT_DEADLINE + SHORT_DEADLINE / 10).contains(&took),
            "{took:?}: {error}"
        );
    }
}

#[tokio::test]
async fn an_answer_that_keeps_arriving_outlasts_the_timeout_and_the_deadline() {
    simulate_time();
    let answer = "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\npart";
    let server = Server::start([Act::Trickle(answer, options().request_timeout / 8)]);
    let started = Instant::now();
    let part = impatient(&server).part_of_snapshot("name", 0).await.expect("a part");
    assert_eq!((&part[..], server.count()), (&b"part"[..], 1));
    assert!(started.elapsed() > 2 * SHORT_DEADLINE);
}

#[tokio::test]
async fn an_answer_that_stops_arriving_is_given_up() {
    simulate_time();
    let half = "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\npa";
    let server = Server::start([Act::Trickle(half, Duration::from_millis(1)), found()]);
    let found = client(&[&server]).get(b"k").await.expect("a get").expect("a value");
    assert_eq!((&found.value[..], server.connections()), (&b"abc"[..], 2));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_slow_upload_outlasts_the_timeout_and_the_deadline_also_after_a_redirect() {
    simulate_time();
    let (timeout, pause) = (Duration::from_secs(1), Duration::from_millis(10));
    let leader = Server::with_read_pause(pause, [written()]);
    let follower = Server::with_read_pause(pause, [redirect(&leader)]);
    let options = Options { request_timeout: timeout, deadline: timeout, tls: None };
    let mut client = Client::new(vec![follower.address.clone()], options).expect("a client");
    let started = Instant::now();
    client.put(b"k", vec![b'x'; 1 << 20]).await.expect("a put");
    assert!(started.elapsed() > 4 * timeout);
}

#[test]
fn no_error_after_an_attempt_in_doubt_says_that_nothing_was_done() {
    let server: Address = "https://127.0.0.1:1".parse().expect("an address");
    let unavailable = Error::Unavailable { waited: SHORT_DEADLINE, reason: String::new() };
    for error in [Error::NotTls(server), unavailable, Error::Unknown { reason: String::new() }] {
        assert_eq!(error.in_doubt().outcome(), Outcome::Unknown);
    }
}

#[tokio::test]
async fn a_request_is_not_in_doubt_if_only_the_question_who_answers_was_lost() {
    simulate_time();
    let server = Server::start([Act::Drop, Act::Hang, Act::Hang]);
    let mut client = impatient(&server);
    client.pin("test", 1);
    assert_eq!(client.drain(true).await.expect_err("no answer").outcome(), Outcome::NotDone);
    assert!(server.requests().iter().all(|it| it.starts_with("GET /v1/status")));
}
