//! Connections that go silent for good, after each possible number of bytes.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use raft_node_core::messages::peer_message::PeerMessage;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, duplex, split};

use super::*;
use crate::net::{Link, SnapshotLink};

/// So small that a writer soon blocks, unless its bytes are swallowed.
const BUFFER: usize = 16;

/// The first connection carries `left` bytes in both directions together, and then nothing. Later connections work.
struct Silence {
    left: AtomicUsize,
    /// Whether further bytes vanish. Otherwise nobody reads them.
    swallows: bool,
    has_begun: AtomicBool,
}

impl Silence {
    async fn pump(&self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        while let Ok(byte) = from.read_u8().await {
            if self.left.load(Relaxed) > 0 {
                self.left.fetch_sub(1, Relaxed);
                let _ = to.write_u8(byte).await;
                continue;
            }
            self.has_begun.store(true, Relaxed);
            if !self.swallows {
                break;
            }
        }
        if self.has_begun.load(Relaxed) {
            std::future::pending::<()>().await;
        }
        let _ = to.shutdown().await;
    }

    fn wrap(self: Arc<Self>, inner: DuplexStream) -> DuplexStream {
        let (outer, middle) = duplex(BUFFER);
        let ((down, up), (near, far)) = (split(middle), split(inner));
        tokio::spawn(async move { tokio::join!(self.pump(down, far), self.pump(near, up)) });
        outer
    }
}

/// Has `send` called twice a second, as a leader does. Whenever the first connection goes silent, something has to arrive
/// afterwards. Returns the number of bytes that the first connection can carry, up to `max`.
async fn sweep<S: FnMut()>(purpose: Purpose, max: usize, start: impl Fn(Dialler) -> S) -> usize {
    for (bytes, swallows) in (0..max).flat_map(|it| [(it, true), (it, false)]) {
        let accepting = Transport::new(|_| async { Ok(tokio::io::empty()) });
        let mut one =
            One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(accepting.clone()));
        let silence = Arc::new(Silence { left: bytes.into(), swallows, has_begun: false.into() });
        let first = std::sync::Mutex::new(Some(silence.clone()));
        let dialling = Transport::new(move |_| {
            let (near, far) = duplex(BUFFER);
            accepting.accept(far, Peer::Trusted);
            std::future::ready(Ok(match first.lock().unwrap().take() {
                Some(silence) => silence.wrap(near),
                None => near,
            }))
        });
        let hello = Hello { purpose, ..hello(TWO, 2) };
        let (mut send, mut arrivals) =
            (start(dialler("host:1", hello, Connector::Program(dialling))), 0);
        for turn in 0.. {
            send();
            tokio::time::sleep(Duration::from_millis(500)).await;
            let (has_arrived, is_silent) =
                (one.inbox.try_recv().is_ok(), silence.has_begun.load(Relaxed));
            arrivals += u32::from(has_arrived && is_silent);
            // The first ones may have been in flight.
            if arrivals == 3 {
                break;
            } else if turn == 200 && !is_silent {
                return bytes;
            }
            assert!(
                turn < 200,
                "a connection for {purpose:?} that is silent after {bytes} bytes is never replaced"
            );
        }
    }
    max
}

#[tokio::test(start_paused = true)]
async fn messages_arrive_again_wherever_their_connection_goes_silent() {
    let start = |dialler| {
        let link = Link::start(dialler, 1 << 20, &Supervisor::new().0);
        move || link.send(PeerMessage::LeaderAlive(Term(1)))
    };
    // The handshake takes about 200 bytes.
    assert_eq!(sweep(Purpose::Messages, 300, start).await, 300);
}

#[tokio::test(start_paused = true)]
async fn snapshots_arrive_again_wherever_their_connection_goes_silent() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join(SNAPSHOT), "four").unwrap();
    let store = SnapshotStore::new(OsDirectory::at(directory.path()).unwrap(), u64::MAX);
    let start = |dialler| {
        let (mut link, store, supervisor) =
            (SnapshotLink::default(), store.clone(), Supervisor::new().0);
        move || link.start(&dialler, offer(2), &store, &supervisor)
    };
    let whole_transfer = sweep(Purpose::Snapshot, 1000, start).await;
    assert!((200..1000).contains(&whole_transfer), "{whole_transfer}");
}
