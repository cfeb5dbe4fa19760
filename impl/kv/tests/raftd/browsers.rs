//! A page in a browser cannot make a server do anything, whatever host name the page uses.

use crate::support::cluster::Cluster;
use crate::support::http::{ask, await_ok, get, rest, say};

fn status_of(port: u16, headers: &str) -> u16 {
    ask(port, "GET /v1/status HTTP/1.1", headers).0
}

#[test]
fn a_request_names_the_server_that_it_is_for() {
    let (cluster, port) =
        Cluster::single("names = [\"kv.example\", \"192.0.2.7\", \"2001:db8::7\"]").ready();
    let own = [
        format!("127.0.0.1:{port}"),
        "127.0.0.1".to_owned(),
        format!("localhost:{port}"),
        "LocalHost".to_owned(),
        "localhost.:80".to_owned(),
        "[::1]:7101".to_owned(),
        "kv.example".to_owned(),
        "KV.EXAMPLE:443".to_owned(),
        "192.0.2.7:7101".to_owned(),
        "[2001:db8:0::7]:7101".to_owned(),
    ];
    for host in own {
        assert_eq!(status_of(port, &format!("Host: {host}\r\n")), 200, "{host}");
    }
    let foreign = [
        "evil.example",
        "evil.example:7101",
        "localhost.evil.example",
        "kv.example.evil.example",
        "kv.example@evil.example",
        "evil.example@kv.example",
        "kv.example:7101:7101",
        "kv.example:port",
        "192.0.2.8",
        "[2001:db8::8]",
        "2001:db8::7",
        "[::1",
        "",
    ];
    for host in foreign {
        for port in [port, cluster.health_ports[0]] {
            let (status, answer) = ask(port, "GET /readyz HTTP/1.1", &format!("Host: {host}\r\n"));
            assert_eq!(status, 421, "{host}: {answer}");
            assert!(answer.contains("unknown host"), "{answer}");
        }
    }
    // A whole URL is checked in addition to the header.
    let whole = "GET http://evil.example/v1/status HTTP/1.1";
    assert_eq!(ask(port, whole, "Host: localhost\r\n").0, 421);
    let whole = "GET http://localhost/v1/status HTTP/1.1";
    assert_eq!(ask(port, whole, "Host: evil.example\r\n").0, 421);
    assert_eq!(ask(port, whole, "Host: localhost\r\n").0, 200);
}

#[test]
fn a_request_names_exactly_one_host() {
    let (_cluster, port) = Cluster::single("").ready();
    assert_eq!(status_of(port, ""), 400);
    assert_eq!(ask(port, "GET /v1/status HTTP/1.0", "").0, 400);
    assert_eq!(ask(port, "GET /v1/status HTTP/1.0", "Host: localhost\r\n").0, 200);
    assert_eq!(status_of(port, "Host: localhost\r\nHost: localhost\r\n"), 400);
    assert_eq!(status_of(port, "Host: localhost\r\nHost: evil.example\r\n"), 400);
}

#[test]
fn a_page_of_another_origin_changes_nothing() {
    let (_cluster, port) = Cluster::single("").ready();
    let origins = ["https://evil.example", "null", "http://localhost", ""];
    for origin in origins {
        for line in
            ["POST /v1/kv/k/append HTTP/1.1", "PUT /v1/kv/k HTTP/1.1", "OPTIONS /v1/kv/k HTTP/1.1"]
        {
            let request = format!(
                "{line}\r\nHost: localhost\r\nOrigin: {origin}\r\nContent-Type: text/plain\r\n\
                 Content-Length: 4\r\nConnection: close\r\n\r\nevil"
            );
            let answer = rest(say(port, request.as_bytes()));
            assert!(answer.starts_with("HTTP/1.1 403"), "{line}, {origin}: {answer}");
            assert!(answer.contains("\"outcome\":\"not_done\""), "{answer}");
            assert!(!answer.contains("access-control"), "{answer}");
        }
        let headers = format!("Host: localhost\r\nOrigin: {origin}\r\n");
        assert_eq!(ask(port, "GET /v1/kv/k HTTP/1.1", &headers).0, 403);
    }
    assert_eq!(ask(port, "GET /v1/kv/k HTTP/1.1", "Host: localhost\r\n").0, 404);
}

#[test]
fn a_page_of_an_allowed_origin_is_served_and_may_read_the_answer() {
    let (cluster, port) =
        Cluster::single("allowed_origins = [\"https://app.example\", \"http://localhost:3000\"]")
            .ready();
    let allowed = "Host: localhost\r\nOrigin: https://app.example\r\n";
    let (status, answer) =
        ask(port, "PUT /v1/kv/k HTTP/1.1", &format!("{allowed}Content-Length: 0\r\n"));
    assert_eq!(status, 200, "{answer}");
    assert!(answer.contains("access-control-allow-origin: https://app.example\r\n"), "{answer}");
    let (status, answer) = ask(port, "OPTIONS /v1/kv/k HTTP/1.1", allowed);
    assert_eq!(status, 204, "{answer}");
    assert!(
        answer.contains("access-control-allow-methods: GET, PUT, DELETE, POST\r\n"),
        "{answer}"
    );
    for origin in ["https://app.example:444", "http://app.example", "https://app.example.evil"] {
        assert_eq!(
            status_of(port, &format!("Host: localhost\r\nOrigin: {origin}\r\n")),
            403,
            "{origin}"
        );
    }
    let two = "Host: localhost\r\nOrigin: https://app.example\r\nOrigin: https://evil.example\r\n";
    assert_eq!(status_of(port, two), 403);
    assert_eq!(ask(cluster.health_ports[0], "GET /metrics HTTP/1.1", two).0, 403);
}

#[test]
fn a_stored_page_is_not_served_as_a_page() {
    let (cluster, port) = Cluster::single("").ready();
    cluster.put(&mut cluster.client(), b"page", "<script>alert(1)</script>");
    let (_, answer) = get(port, "/v1/kv/page");
    assert!(answer.contains("content-type: application/octet-stream\r\n"), "{answer}");
    assert!(answer.contains("x-content-type-options: nosniff\r\n"), "{answer}");
}

#[test]
fn a_page_of_an_allowed_origin_reaches_the_leader_without_a_redirection() {
    let cluster = Cluster::with_fixed_leader("allowed_origins = [\"https://app.example\"]");
    let page = "Host: localhost\r\nOrigin: https://app.example\r\n";
    for &port in &cluster.client_ports {
        await_ok(port, "/readyz");
        let create = format!(
            "POST /v1/kv/{port}/cas HTTP/1.1\r\n{page}If-None-Match: *\r\nContent-Length: 5\r\n\
             Connection: close\r\n\r\nvalue"
        );
        for status in ["200", "412"] {
            let answer = rest(say(port, create.as_bytes()));
            assert_eq!(&answer[9..12], status, "{answer}");
        }
        let (_, answer) = ask(port, &format!("GET /v1/kv/{port} HTTP/1.1"), page);
        for part in ["allow-origin: https://app.example", "etag: ", "nosniff", "\r\n\r\nvalue"] {
            assert!(answer.contains(part), "{answer}");
        }
    }
}

#[test]
fn a_write_that_a_page_retries_at_each_server_is_applied_once() {
    let cluster = Cluster::with_fixed_leader("allowed_origins = [\"https://app.example\"]");
    let mut client = cluster.client();
    let session = cluster.runtime.block_on(client.open_session()).unwrap();
    let append = format!(
        "POST /v1/kv/k/append HTTP/1.1\r\nHost: localhost\r\nOrigin: https://app.example\r\n\
         Raft-Client: {session}\r\nRaft-Serial: 1\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx"
    );
    for &port in &cluster.client_ports {
        await_ok(port, "/readyz");
        let answer = rest(say(port, append.as_bytes()));
        assert_eq!(&answer[9..12], "200", "{answer}");
    }
    assert_eq!(cluster.runtime.block_on(client.get(b"k")).unwrap().unwrap().value, "x");
}
