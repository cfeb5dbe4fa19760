//! Clients of raftd that use as little CPU time as possible.
//!
//! The clients run on the same machine as the servers that they measure, so they do not use hyper.
//! A request is formatted once, and then only its key and the first bytes of its value are changed.
//! Answers are read into one buffer. With 64 clients this costs a third less CPU time: 6.7 us for
//! each request, not 10.

use std::io;
use std::ops::Range;

use raft_kv::api::Failure;
use raft_kv::client::{Address, Stream, Tls, connect, key_path};
use rand::rngs::SmallRng;
use rand::{Rng as _, SeedableRng as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::client_threads::{Done, Operation, Target, Worker, key_name};
use super::response::{self, Head};

/// The maximum number of redirections of a request. More redirections are an error.
const REDIRECTIONS: u64 = 5;

/// The maximum length of an answer, in bytes. A longer answer is an error.
const LONGEST: usize = 64 << 20;

/// The number of bytes of a value that are different in every request.
const FRESH: usize = 8;

/// A cluster of raftd.
pub(super) struct HttpTarget {
    pub(super) servers: Vec<Address>,
    pub(super) tls: Option<Tls>,
    pub(super) leader: Address,
    pub(super) value_size: usize,
}

impl Target for HttpTarget {
    type Worker = HttpWorker;

    fn name(&self) -> String {
        format!("raftd, leader at {}", self.leader)
    }

    async fn connect(&self, number: usize) -> Result<HttpWorker, String> {
        let mut value = vec![0; self.value_size];
        SmallRng::seed_from_u64(number as u64).fill_bytes(&mut value);
        let mut worker = HttpWorker {
            servers: self.servers.clone(),
            tls: self.tls.clone(),
            put: Template::new("PUT", &self.leader, &value),
            get: Template::new("GET", &self.leader, &[]),
            server: self.leader.clone(),
            stream: None,
            answer: Vec::with_capacity(self.value_size + 1024),
            value,
        };
        let stream = worker.open().await;
        worker.stream = Some(stream.map_err(|error| format!("{}: {error}", worker.server))?);
        Ok(worker)
    }
}

/// A request whose key can be changed.
struct Template {
    bytes: Vec<u8>,
    key: Range<usize>,
    /// The part of the value that can be changed.
    fresh: Range<usize>,
}

impl Template {
    fn new(method: &str, server: &Address, value: &[u8]) -> Template {
        let path = key_path(key_name(0).as_bytes());
        let key_end = method.len() + 1 + path.len();
        let length = value.len();
        let host = server.authority();
        let length = match method {
            "GET" => String::new(),
            _ => format!("content-length: {length}\r\n"),
        };
        let head = format!("{method} {path} HTTP/1.1\r\nhost: {host}\r\n{length}\r\n");
        let mut bytes = head.into_bytes();
        let fresh = bytes.len()..bytes.len() + value.len().min(FRESH);
        bytes.extend_from_slice(value);
        Template { bytes, key: key_end - 10..key_end, fresh }
    }

    /// Returns the request for a key. A write gets a value that no other write of this client has.
    fn of(&mut self, mut key: u64) -> &[u8] {
        for digit in self.bytes[self.key.clone()].iter_mut().rev() {
            *digit = b'0' + u8::try_from(key % 10).unwrap_or(0);
            key /= 10;
        }
        for byte in &mut self.bytes[self.fresh.clone()] {
            *byte = byte.wrapping_add(1);
            if *byte != 0 {
                break;
            }
        }
        &self.bytes
    }
}

/// A client of raftd.
pub(super) struct HttpWorker {
    servers: Vec<Address>,
    tls: Option<Tls>,
    server: Address,
    stream: Option<Stream>,
    put: Template,
    get: Template,
    value: Vec<u8>,
    answer: Vec<u8>,
}

impl Worker for HttpWorker {
    async fn ask(&mut self, operation: Operation) -> Result<Done, String> {
        let result = self.follow(operation).await;
        if result.is_err() {
            let place = self.servers.iter().position(|server| *server == self.server);
            let next = place.map_or(0, |place| (place + 1) % self.servers.len());
            self.turn_to(self.servers[next].clone());
        }
        result
    }
}

impl HttpWorker {
    /// Asks the server that probably is the leader, and follows its redirections.
    async fn follow(&mut self, operation: Operation) -> Result<Done, String> {
        for redirections in 0..=REDIRECTIONS {
            let head = self.exchange(operation).await.map_err(|error| short(&error))?;
            let is_get = matches!(operation, Operation::Get(_));
            match head.status {
                200 => return Ok(Done { missing: false, redirections }),
                404 if is_get => return Ok(Done { missing: true, redirections }),
                307 => {
                    let location = head.location.ok_or("307 redirect without a Location header")?;
                    self.turn_to(
                        leader(&location).ok_or("307 redirect with an invalid Location header")?,
                    );
                }
                status => return Err(self.refusal(status, head.body)),
            }
        }
        Err("too many redirects".to_owned())
    }

    /// Sends a request and reads the whole answer. The connection is kept only after a whole
    /// answer, so an abandoned request does not leave a connection with unread data.
    async fn exchange(&mut self, operation: Operation) -> io::Result<Head> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.open().await?,
        };
        let request = match operation {
            Operation::Put(key) => self.put.of(key),
            Operation::Get(key) => self.get.of(key),
        };
        stream.write_all(request).await?;
        stream.flush().await?;
        let head = read(&mut stream, &mut self.answer).await?;
        if !head.close {
            self.stream = Some(stream);
        }
        Ok(head)
    }

    async fn open(&self) -> io::Result<Stream> {
        connect(&self.server, self.tls.as_ref()).await
    }

    fn turn_to(&mut self, server: Address) {
        if server != self.server {
            self.put = Template::new("PUT", &server, &self.value);
            self.get = Template::new("GET", &server, &[]);
            self.server = server;
            self.stream = None;
        }
    }

    /// Returns the refusal of a server in a few words.
    fn refusal(&self, status: u16, body: usize) -> String {
        let said = serde_json::from_slice::<Failure>(&self.answer[body..]);
        said.map_or_else(|_| status.to_string(), |failure| format!("{status} {}", failure.error))
    }
}

/// Reads an answer to its end.
async fn read(stream: &mut Stream, answer: &mut Vec<u8>) -> io::Result<Head> {
    let odd = |reason| io::Error::new(io::ErrorKind::InvalidData, reason);
    answer.clear();
    let mut head: Option<Head> = None;
    loop {
        if answer.capacity() - answer.len() < 1024 {
            answer.reserve(4096);
        }
        if stream.read_buf(answer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if head.is_none() {
            head = response::parse(answer).map_err(odd)?;
        }
        let length = head.as_ref().map_or(0, |head| head.length);
        if answer.len() > LONGEST || head.is_some() && answer.len() > length {
            return Err(odd("unexpected data after the response"));
        }
        match head {
            Some(head) if answer.len() == length => return Ok(head),
            unfinished => head = unfinished,
        }
    }
}

fn leader(location: &str) -> Option<Address> {
    let (scheme, rest) = location.split_once("://")?;
    let authority = rest.split('/').next()?;
    format!("{scheme}://{authority}").parse().ok()
}

/// Returns the text of an error without numbers and names, so that equal errors can be counted.
fn short(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        io::ErrorKind::UnexpectedEof
        | io::ErrorKind::ConnectionReset
        | io::ErrorKind::BrokenPipe => "connection lost".to_owned(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_what_they_seem() {
        let server = "http://127.0.0.1:7101".parse().expect("an address");
        let mut put = Template::new("PUT", &server, b"0123456789");
        let expected = "PUT /v1/kv/bench-0000000042 HTTP/1.1\r\nhost: 127.0.0.1:7101\r\n\
            content-length: 10\r\n\r\n1123456789";
        assert_eq!(String::from_utf8_lossy(put.of(42)), expected);
        assert!(put.of(7).ends_with(b"2123456789"));
        let mut get = Template::new("GET", &server, &[]);
        let expected = "GET /v1/kv/bench-0000000042 HTTP/1.1\r\nhost: 127.0.0.1:7101\r\n\r\n";
        assert_eq!(String::from_utf8_lossy(get.of(42)), expected);
    }
}
