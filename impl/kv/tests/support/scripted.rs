//! HTTP servers that follow a script, and a simulated clock for them.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_kv::client::Address;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::sleep;

/// The action of a server at its next request.
#[derive(Clone, Debug)]
pub(crate) enum Act {
    /// Answers with a status, further headers and a body.
    Answer(&'static str, String, &'static str),
    /// Reads the request and closes the connection.
    Drop,
    /// Reads the request and never answers.
    Hang,
    /// Sends this text, and closes the connection without announcing that.
    Close(String),
    /// Sends this text byte by byte, each after a pause. Then it stays silent.
    Trickle(&'static str, Duration),
}

pub(crate) const WRITTEN: &str = r#"{"version":7,"length":3}"#;

pub(crate) fn written() -> Act {
    Act::Answer("200 OK", String::new(), WRITTEN)
}

pub(crate) fn redirect(to: &Server) -> Act {
    let location = format!("location: {}/v1/kv/k\r\n", to.address);
    Act::Answer("307 Temporary Redirect", location, "")
}

/// A server that follows a script. When the script ends, it answers 400, which no test expects.
pub(crate) struct Server {
    pub(crate) address: Address,
    script: Arc<Mutex<VecDeque<Act>>>,
    /// All requests so far, with their heads and bodies.
    requests: Arc<Mutex<Vec<String>>>,
    connections: Arc<Mutex<usize>>,
}

impl Server {
    pub(crate) fn start(script: impl IntoIterator<Item = Act>) -> Server {
        Server::with_read_pause(Duration::ZERO, script)
    }

    /// Starts a server that pauses before every 4 KiB that it reads.
    pub(crate) fn with_read_pause(
        pause: Duration,
        script: impl IntoIterator<Item = Act>,
    ) -> Server {
        let socket = TcpSocket::new_v4().expect("a socket");
        // A large buffer would hide the pauses from the sender.
        socket.set_recv_buffer_size(64 << 10).expect("a buffer");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
        let listener = socket.listen(1024).expect("a listener");
        let server = Server {
            address: address(listener.local_addr().expect("its address")),
            script: Arc::new(Mutex::new(script.into_iter().collect())),
            requests: Arc::default(),
            connections: Arc::default(),
        };
        let (script, requests) = (Arc::clone(&server.script), Arc::clone(&server.requests));
        let connections = Arc::clone(&server.connections);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                *connections.lock().expect("a lock") += 1;
                tokio::spawn(serve(stream, pause, Arc::clone(&script), Arc::clone(&requests)));
            }
        });
        server
    }

    pub(crate) fn then(&self, acts: impl IntoIterator<Item = Act>) {
        self.script.lock().expect("a lock").extend(acts);
    }

    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.lock().expect("a lock").clone()
    }

    pub(crate) fn count(&self) -> usize {
        self.requests().len()
    }

    pub(crate) fn connections(&self) -> usize {
        *self.connections.lock().expect("a lock")
    }
}

async fn serve(
    mut stream: TcpStream,
    pause: Duration,
    script: Arc<Mutex<VecDeque<Act>>>,
    requests: Arc<Mutex<Vec<String>>>,
) {
    while let Some(request) = read(&mut stream, pause).await {
        requests.lock().expect("a lock").push(request);
        let act = script.lock().expect("a lock").pop_front();
        let bad = Act::Answer("400 Bad Request", String::new(), "the script is over");
        match act.unwrap_or(bad) {
            Act::Answer(status, headers, body) => {
                let length = body.len();
                let answer =
                    format!("HTTP/1.1 {status}\r\n{headers}content-length: {length}\r\n\r\n{body}");
                stream.write_all(answer.as_bytes()).await.expect("an answer");
            }
            Act::Drop => return,
            Act::Close(text) => return stream.write_all(text.as_bytes()).await.expect("an answer"),
            Act::Trickle(text, pause) => {
                stream.set_nodelay(true).expect("an option");
                for byte in text.bytes() {
                    sleep(pause).await;
                    stream.write_u8(byte).await.expect("an answer");
                }
                std::future::pending::<()>().await;
            }
            Act::Hang => std::future::pending().await,
        }
    }
}

/// Reads a whole request. Returns `None` at the end of the connection.
async fn read(stream: &mut TcpStream, pause: Duration) -> Option<String> {
    let mut text = String::new();
    loop {
        if !pause.is_zero() {
            sleep(pause).await;
        }
        let mut buffer = [0; 4096];
        let length = stream.read(&mut buffer).await.ok().filter(|length| *length > 0)?;
        text.push_str(std::str::from_utf8(&buffer[..length]).expect("text"));
        let Some((head, body)) = text.split_once("\r\n\r\n") else { continue };
        let stated = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        if body.len() >= stated.map_or(0, |length| length.parse().expect("a length")) {
            return Some(text);
        }
    }
}

fn address(socket: SocketAddr) -> Address {
    format!("http://{socket}").parse().expect("an address")
}

/// Returns an address where no server listens.
pub(crate) async fn nobody() -> Address {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    address(listener.local_addr().expect("its address"))
}

/// Replaces the clock with one that advances a small step per turn of the runtime. The client and the servers share
/// the test's thread, so a stall of that thread cannot cause a timeout.
///
/// Pausing alone would not do: an idle runtime jumps to its next timer while a reply is still in a socket.
pub(crate) fn simulate_time() {
    const STEP: Duration = Duration::from_micros(50);
    tokio::time::pause();
    tokio::spawn(async {
        loop {
            tokio::time::advance(STEP).await;
        }
    });
}

/// Returns the value of a header, if the request has this header.
pub(crate) fn header<'a>(request: &'a str, name: &str) -> Option<&'a str> {
    request.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}
