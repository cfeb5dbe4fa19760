//! A client gets its answer, however it uses its connection.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};

use crate::support::cluster::{Cluster, wait_for};
use crate::support::http::{get, rest, say};

fn put(length: usize, headers: &str) -> Vec<u8> {
    format!("PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n")
        .into_bytes()
}

#[test]
fn a_client_that_sends_all_of_a_huge_value_before_it_reads_gets_the_refusal() {
    let (_cluster, port) = Cluster::single("").ready();
    let mut stream = say(port, &put(32 << 20, ""));
    stream.write_all(&vec![0; 32 << 20]).unwrap();
    let answer = rest(stream);
    assert!(answer.starts_with("HTTP/1.1 413") && answer.contains("connection: close"), "{answer}");
}

#[test]
fn a_client_that_ends_its_sending_side_gets_its_answer() {
    let (_cluster, port) = Cluster::single("").ready();
    for _ in 0..10 {
        let stream = say(port, &put(0, ""));
        stream.shutdown(Shutdown::Write).unwrap();
        assert!(rest(stream).starts_with("HTTP/1.1 200"));
    }
}

#[test]
fn an_idle_connection_is_closed_after_the_configured_time() {
    let (_cluster, port) = Cluster::single("keep_alive = \"1s\"").ready();
    assert!(rest(say(port, &put(0, ""))).starts_with("HTTP/1.1 200"));
}

#[test]
fn a_request_that_is_in_flight_at_a_stop_is_answered() {
    let (mut cluster, port) = Cluster::single("").ready();
    let mut stream = say(port, &put(5, "Expect: 100-continue\r\n"));
    stream.read_exact(&mut [0; "HTTP/1.1 100 Continue\r\n\r\n".len()]).unwrap();
    cluster.signal(1, "TERM");
    wait_for("the port to close", || TcpStream::connect(("127.0.0.1", port)).err());
    let health = ["/livez", "/readyz"].map(|path| get(cluster.health_ports[0], path).0);
    assert_eq!(health, [200, 503]);
    stream.write_all(b"value").unwrap();
    assert!(rest(stream).starts_with("HTTP/1.1 200"));
    assert_eq!(cluster.terminate(1), Some(0));
}
