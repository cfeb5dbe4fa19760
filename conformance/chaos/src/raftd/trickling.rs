//! Uploads that fill the capacity for request bodies, and then trickle.

use std::io;
use std::time::Duration;

use raft_kv::client::{Address, Client, Tls, connect};
use raft_kv::command::MAX_VALUE;
use tokio::io::AsyncWriteExt as _;

use crate::protocol::{CLIENT_TIMEOUT, Error, Reply, Response};

/// So many uploads fill the default capacity, if each lacks only a few bytes. None ever ends.
const UPLOADS: usize = 64;
const LACKING: usize = 100;

/// The number of writes that are tried, with a byte of each upload before each. They outlast the limit on silence.
const ATTEMPTS: usize = 30;
const PAUSE: Duration = Duration::from_millis(500);

/// Writes a value that does not fit beside the uploads. The answer is wrong if each attempt is refused for lack of
/// capacity.
pub(super) async fn write_beside(
    client: &mut Client,
    server: &Address,
    tls: Option<&Tls>,
) -> Response {
    let beginning = format!(
        "PUT /v1/kv/trickle HTTP/1.1\r\nhost: {}\r\ncontent-length: {MAX_VALUE}\r\n\r\n{}",
        server.authority(),
        "x".repeat(MAX_VALUE - LACKING),
    );
    let mut uploads = Vec::new();
    for _ in 0..UPLOADS {
        let begin = async {
            let mut stream = connect(server, tls).await?;
            stream.write_all(beginning.as_bytes()).await?;
            stream.flush().await.map(|()| stream)
        };
        let opened = tokio::time::timeout(CLIENT_TIMEOUT, begin).await;
        uploads.push(
            opened
                .map_err(io::Error::from)
                .flatten()
                .map_err(|it| Error::NotDone(it.to_string()))?,
        );
    }
    for _ in 0..ATTEMPTS {
        tokio::time::sleep(PAUSE).await;
        for upload in &mut uploads {
            // The server may have ended it.
            let _ = (upload.write_all(b"x").await, upload.flush().await);
        }
        match client.put(b"beside-trickles", vec![b'x'; 2 * UPLOADS * LACKING]).await {
            Ok(_) => return Ok(Reply::Done),
            Err(error) if error.to_string().contains("request bytes in flight") => {}
            Err(error) => return Err(Error::NotDone(error.to_string())),
        }
    }
    Err(Error::WrongAnswer("uploads that trickle keep all other writes out".to_owned()))
}
