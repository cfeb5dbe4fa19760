//! A write with a chunked body, which raftd's client library never sends.

use itertools::Itertools as _;
use raft_kv::api::{CLIENT_HEADER, Failure, Outcome, SERIAL_HEADER, Written};
use raft_kv::client::{Address, Tls, connect, key_path};
use raft_linearizability::Answer;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, timeout_at};

use crate::protocol::{CLIENT_TIMEOUT, Error, IdempotencyKey, Reply, Response};

/// Appends a token to a list, on a connection of its own.
pub(super) async fn append(
    server: &Address,
    tls: Option<&Tls>,
    key: &str,
    token: &str,
    idempotency_key: Option<IdempotencyKey>,
) -> Response {
    let end = Instant::now() + CLIENT_TIMEOUT;
    let stream = timeout_at(end, connect(server, tls)).await.unwrap_or_else(|it| Err(it.into()));
    let mut stream = stream.map_err(|it| Error::NotDone(it.to_string()))?;
    let session = idempotency_key.map_or_else(String::new, |IdempotencyKey { session, serial }| {
        format!("{CLIENT_HEADER}: {session}\r\n{SERIAL_HEADER}: {serial}\r\n")
    });
    let (first, second) = token.split_at(token.len() / 2);
    let chunks =
        [first, second, ""].iter().map(|it| format!("{:x}\r\n{it}\r\n", it.len())).join("");
    let request = format!(
        "POST {}/append HTTP/1.1\r\nhost: {}\r\nconnection: close\r\ntransfer-encoding: chunked\r\n{session}\r\n{chunks}",
        key_path(key.as_bytes()),
        server.authority(),
    );
    let mut response = Vec::new();
    let exchange = async {
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        stream.read_to_end(&mut response).await
    };
    // A complete response counts, however the connection ends.
    let _ = timeout_at(end, exchange).await;
    parse(&String::from_utf8_lossy(&response))
}

fn parse(response: &str) -> Response {
    let (_, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    match (response.split(' ').nth(1), serde_json::from_str(body), serde_json::from_str(body)) {
        (Some("200"), Ok(Written { version, length }), _) => {
            Ok(Reply::Answer(Answer::Written { version, length }))
        }
        (Some("307"), ..) => Err(Error::WrongAnswer("a streamed write was redirected".to_owned())),
        (.., Ok(Failure { outcome: Outcome::NotDone, message, .. })) => {
            Err(Error::NotDone(message))
        }
        _ => Err(Error::Unknown(response.to_owned())),
    }
}
