//! The test that users run on their transport.

use std::io;
use std::time::Duration;

use raft_node_core::messages::inquiry::{Inquiry, Sender};
use raft_node_core::messages::wire::MAX_BODY;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::Connection;
use super::incoming::Incoming;
use super::stream::Stream;
use super::transport::Transport;

/// The time for each requirement.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// The number of streams that are open at once.
const STREAMS: u8 = 8;

/// The number of pongs that may wait while the dialler is busy writing.
const PONGS: u8 = 64;

/// The number of streams that each end drops. Losing bytes on close is usually a race, which one stream rarely shows.
const CLOSES: usize = 64;

/// The lengths of the last write in the first rounds, whose reader is late. The long ones exceed the default windows of
/// HTTP/2 and TCP, so a part still waits at the sender. Later rounds alternate between the short ones.
const LAST_WRITES: [usize; 4] = [4, 4 << 10, 96 << 10, 1 << 20];

/// The delay of a reader that lets the close arrive first. A reset discards the bytes that are still unread.
const LATE: Duration = Duration::from_millis(30);

/// The end that has dialled, and the end that was accepted.
type Ends = (Box<dyn Stream>, Box<dyn Stream>);

impl Transport {
    /// Tests that this transport's streams meet the library's requirements. `address` must loop back to this
    /// transport's own [`accept`](Transport::accept), through the application's listener and any proxy in front of it.
    /// Services can keep running during the test.
    ///
    /// The test sends about 15 MiB over 140 streams. It does not cover authentication, or behaviour during a partition.
    ///
    /// # Errors
    ///
    /// Returns the first requirement that is not met within 10 s, and what happened instead.
    pub async fn check(&self, address: &str) -> io::Result<()> {
        let cluster = format!("check {:x}", rand::random::<u64>());
        let accepted = self.listen(&cluster).ok_or(io::ErrorKind::AddrInUse)?;
        let mut it = Loopback {
            transport: self,
            address,
            inquiry: Inquiry::new(&cluster, Sender::Anonymous),
            accepted,
        };
        require("a dialled stream reaches `accept` with its first bytes", it.open()).await?;
        require("flushed bytes arrive unchanged and in order", it.carries_bytes()).await?;
        require("a few bytes can be written before they are read", it.buffers()).await?;
        require("streams are separate, and an unread one blocks no other", it.separates()).await?;
        for round in 0..CLOSES {
            let what = "a dropped stream delivers what was flushed, and then ends";
            require(what, it.closes(round)).await?;
        }
        Ok(())
    }
}

async fn require<T>(what: &str, test: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let result =
        timeout(STEP_TIMEOUT, test).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    result.map_err(|it| {
        io::Error::new(it.kind(), format!("the transport fails the requirement \"{what}\": {it}"))
    })
}

struct Loopback<'l> {
    transport: &'l Transport,
    address: &'l str,
    inquiry: Inquiry,
    accepted: mpsc::Receiver<Incoming>,
}

impl Loopback<'_> {
    async fn open(&mut self) -> io::Result<Ends> {
        let mut near = Connection::new(self.transport.dial(self.address).await?);
        near.writer
            .send_other(|out| self.inquiry.encode(self.address, out))
            .await
            .map_err(io::Error::other)?;
        let far = self.accepted.recv().await.ok_or(io::ErrorKind::BrokenPipe)?.connection;
        Ok((near.into_stream(), far.into_stream()))
    }

    async fn carries_bytes(&mut self) -> io::Result<()> {
        let (mut near, mut far) = self.open().await?;
        // The period is a prime, so that two chunks which change places differ.
        let period: Vec<u8> = (0..=u8::MAX).chain([0]).collect();
        let bytes = period.repeat(MAX_BODY.div_ceil(period.len()));
        for bytes in [1, period.len(), MAX_BODY, 1].map(|length| &bytes[..length]) {
            tokio::try_join!(send(&mut near, bytes), expect(&mut far, bytes))?;
            tokio::try_join!(send(&mut far, bytes), expect(&mut near, bytes))?;
        }
        Ok(())
    }

    async fn buffers(&mut self) -> io::Result<()> {
        let (mut near, mut far) = self.open().await?;
        for byte in 0..PONGS {
            send(&mut far, &[byte]).await?;
        }
        expect(&mut near, &(0..PONGS).collect::<Vec<_>>()).await
    }

    async fn separates(&mut self) -> io::Result<()> {
        let ((mut near, _unread), mut others) = (self.open().await?, Vec::new());
        // Whether it all fits into the buffers does not matter.
        let _ = timeout(Duration::from_millis(300), send(&mut near, &vec![0xff; MAX_BODY])).await;
        for number in 0..STREAMS {
            let (mut near, far) = self.open().await?;
            send(&mut near, &[number]).await?;
            others.push((number, near, far));
        }
        for (number, _, far) in others.iter_mut().rev() {
            expect(far, &[*number]).await?;
        }
        Ok(())
    }

    async fn closes(&mut self, round: usize) -> io::Result<()> {
        let is_late = round < LAST_WRITES.len();
        let last = vec![b'.'; LAST_WRITES[if is_late { round } else { round % 2 }]];
        let (mut one, (near, far)) = (self.open().await?, self.open().await?);
        // A dialler always reads an answer first. With TLS that consumes the session tickets, and TCP would reset a
        // connection that is dropped with those unread.
        tokio::try_join!(send(&mut one.1, b"!"), expect(&mut one.0, b"!"))?;
        for (end, (mut dropped, mut other)) in [("dialling", one), ("accepting", (far, near))] {
            let writing = async {
                send(&mut dropped, &last).await?;
                drop(dropped);
                Ok(())
            };
            let reading = async {
                if is_late {
                    sleep(LATE).await;
                }
                expect(&mut other, &last).await
            };
            tokio::try_join!(writing, reading).map_err(|error| {
                let why = format!(
                    "the last {} bytes of the {end} end did not all arrive ({error}). Let a task own the \
                     connection until it has sent them, and close it without a reset",
                    last.len()
                );
                io::Error::new(error.kind(), why)
            })?;
            if other.read_u8().await.is_ok() {
                return Err(io::Error::other("received more bytes than were sent"));
            }
        }
        Ok(())
    }
}

async fn send(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

async fn expect(stream: &mut (impl AsyncRead + Unpin), sent: &[u8]) -> io::Result<()> {
    let mut arrived = vec![0; sent.len()];
    stream.read_exact(&mut arrived).await?;
    match sent.iter().zip(&arrived).position(|(sent, arrived)| sent != arrived) {
        None => Ok(()),
        Some(place) => Err(io::Error::other(format!(
            "byte {place} of {} differs from what was sent",
            sent.len()
        ))),
    }
}
