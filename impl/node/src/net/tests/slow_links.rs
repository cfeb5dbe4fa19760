//! Connections on which bytes keep arriving, however slowly.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use raft_core::{AppendEntries, Entry, Message, Payload};
use raft_node_core::messages::peer_message::PeerMessage;
use tokio::io::{AsyncRead, AsyncWrite, duplex, split};
use tokio::time::{sleep, timeout};

use super::*;
use crate::net::{Link, SnapshotLink};

const SECOND: Duration = Duration::from_secs(1);

/// What a link does to the bytes in each of its directions.
#[derive(Clone, Copy, Debug)]
struct Line {
    bytes_per_second: usize,
    /// The bytes that a writer can get rid of at once.
    buffer: usize,
    /// The time that a byte takes on an idle line.
    delay: Duration,
    /// After each 50 kB nothing moves for this long, as when TCP resends a packet.
    hiccup: Duration,
}

const FAST: Line = Line {
    bytes_per_second: 1 << 30,
    buffer: 4 << 20,
    delay: Duration::ZERO,
    hiccup: Duration::ZERO,
};

/// Lines that need minutes for a fragment or a chunk. With the large buffer, the sender's writes never block.
const SLOW: [Line; 3] = [
    Line { bytes_per_second: 500, ..FAST },
    Line { bytes_per_second: 500, buffer: 1000, ..FAST },
    Line { bytes_per_second: 12_000, hiccup: Duration::from_secs(20), ..FAST },
];

impl Line {
    async fn pump(self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        let (mut bytes, mut total) = (vec![0; (self.bytes_per_second / 10).min(50_000)], 0);
        while let Ok(count @ 1..) = from.read(&mut bytes).await {
            let hiccups = u32::from(total % 50_000 + count >= 50_000);
            let share = u32::try_from(1000 * count / self.bytes_per_second).unwrap();
            sleep(self.delay + SECOND / 1000 * share + self.hiccup * hiccups).await;
            total += count;
            if to.write_all(&bytes[..count]).await.is_err() {
                break;
            }
        }
        let _ = to.shutdown().await;
    }

    async fn relay(self, near: impl AsyncRead + AsyncWrite, far: impl AsyncRead + AsyncWrite) {
        let ((down, up), (back, forth)) = (split(near), split(far));
        tokio::join!(self.pump(down, forth), self.pump(back, up));
    }

    /// Returns a server at the end of this line, a dialler at its beginning, and the number of dials.
    fn connect(self, purpose: Purpose) -> (One, Dialler, Arc<AtomicUsize>) {
        let accepting = Transport::new(|_| async { Ok(tokio::io::empty()) });
        let one =
            One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(accepting.clone()));
        let dials = Arc::<AtomicUsize>::default();
        let counted = dials.clone();
        let dialling = Transport::new(move |_| {
            let ((near, entrance), (exit, far)) = (duplex(self.buffer), duplex(1000));
            counted.fetch_add(1, Relaxed);
            accepting.accept(far, Peer::Trusted);
            tokio::spawn(self.relay(entrance, exit));
            async move {
                sleep(2 * self.delay).await;
                Ok(near)
            }
        });
        let hello = Hello { purpose, ..hello(TWO, 2) };
        (one, dialler("host:1", hello, Connector::Program(dialling)), dials)
    }
}

fn entries(count: usize, bytes: usize) -> PeerMessage {
    let entry = Entry { term: Term(1), payload: Payload::Command(vec![7; bytes].into()) };
    PeerMessage::Message(Message::AppendEntries(AppendEntries {
        term: Term(1),
        prev_log: LogPosition::default(),
        entries: vec![entry; count],
        leader_commit: Index(0),
        read_round: ReadRound(0),
    }))
}

/// Sends copies of a message once the link is up. Returns whether all arrive within an hour.
async fn arrive(link: &Link, one: &mut One, message: &PeerMessage, copies: usize) -> bool {
    let sending = async {
        link.send(PeerMessage::LeaderAlive(Term(1)));
        one.inbox.recv().await;
        (0..copies).for_each(|_| link.send(message.clone()));
        for _ in 0..copies {
            while !matches!(one.inbox.recv().await, Some(FromPeer::Message(_, it)) if it == *message)
            {
            }
        }
    };
    timeout(3600 * SECOND, sending).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn large_and_many_messages_arrive_over_one_connection_however_slow_it_is() {
    for line in SLOW {
        for (message, copies) in [(entries(1, 400_000), 1), (entries(1, 100), 3000)] {
            let (mut one, dialler, dials) = line.connect(Purpose::Messages);
            let link = Link::start(dialler, 1 << 20, &Supervisor::new().0);
            assert!(arrive(&link, &mut one, &message, copies).await, "{line:?}");
            assert_eq!(dials.load(Relaxed), 1, "{line:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_link_with_a_backlog_counts_as_draining() {
    for (line, is_draining) in [(FAST, false), (SLOW[0], true)] {
        let (mut one, dialler, _) = line.connect(Purpose::Messages);
        let link = Link::start(dialler, 1 << 20, &Supervisor::new().0);
        assert!(arrive(&link, &mut one, &entries(1, 10_000), 1).await);
        assert_eq!(link.is_draining(), is_draining);
        tokio::spawn(async move { while one.inbox.recv().await.is_some() {} });
        sleep(10 * SECOND).await;
        assert!(!link.is_draining());
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_arrives_over_one_connection_however_slow_it_is() {
    let (directory, bytes) = (tempfile::tempdir().unwrap(), vec![7; 600_000]);
    let name = format!("snapshot-7-1-{}-{:08x}", bytes.len(), crc32fast::hash(&bytes));
    std::fs::write(directory.path().join(&name), bytes).unwrap();
    let store = SnapshotStore::new(OsDirectory::at(directory.path()).unwrap(), u64::MAX);
    let mut offer = offer(2);
    offer.snapshot.handle = name.parse::<SnapshotName>().unwrap().handle();
    for line in SLOW {
        let ((mut one, dialler, _), mut link) =
            (line.connect(Purpose::Snapshot), SnapshotLink::default());
        // The offer is not repeated, so there is no second connection.
        link.start(&dialler, offer.clone(), &store, &Supervisor::new().0);
        while timeout(10 * SECOND, one.inbox.recv()).await.is_err() {
            assert!(link.is_receiving(), "{line:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_handshake_succeeds_if_each_of_its_steps_is_in_time() {
    let line = Line { delay: SECOND * 9 / 10, ..FAST };
    line.connect(Purpose::Messages).1.dial().await.unwrap();
}

#[tokio::test]
async fn a_tls_record_may_take_longer_than_a_connection_may_be_silent() {
    let authority = Authority::new();
    let mut one = One::listens(Some(authority.security(ONE)));
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dialler = one.dialler(hello(TWO, 2), Some(authority.security(TWO)));
    let dialler = Dialler { address: proxy.local_addr().unwrap().to_string(), ..dialler };
    let server = one.address;
    // The proxy takes one connection only.
    tokio::spawn(async move {
        let (near, far) = (proxy.accept().await.unwrap().0, TcpStream::connect(server).await);
        Line { bytes_per_second: 3500, ..FAST }.relay(near, far.unwrap()).await;
    });
    let link = Link::start(dialler, 1 << 20, &Supervisor::new().0);
    let message = entries(1, 16_000);
    assert_eq!(timeout(60 * SECOND, arrive(&link, &mut one, &message, 1)).await, Ok(true));
    assert!(!link.fails());
}
