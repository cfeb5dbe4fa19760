//! A network that can be cut, slowed, silenced and misdirected: every connection goes through a proxy.

use std::io;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{Mutex, watch};

const BUFFER: usize = 16 << 10;

/// The bytes that a slow link passes on at a time.
const PACKET: usize = 1460;

/// The way in which a link treats connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It passes on everything.
    Open,
    /// It accepts connections, but passes on nothing in either direction until it is opened again.
    /// Then everything arrives.
    Stalled,
    /// It resets existing and new connections.
    Reset,
    /// It resets each connection after this many bytes from the side that opened it.
    ResetAfter(u64),
}

/// A proxy for the connections from one side to another, in both directions of each connection.
#[derive(Debug)]
pub struct Link {
    /// The port at which it accepts connections.
    pub port: u16,
    mode: watch::Sender<Mode>,
    target: watch::Sender<SocketAddr>,
    counters: Arc<Counters>,
}

#[derive(Debug, Default)]
struct Counters {
    /// The connections so far. Each has this count as its number.
    connections: AtomicU64,
    resets: AtomicU64,
    silenced: AtomicU64,
    /// The connections with a lower number go silent, each after that many further bytes.
    silent_below: AtomicU64,
    silent_after: AtomicU64,
    /// The bandwidth towards the target in kbit/s, or zero for no limit.
    kbit: AtomicU64,
    /// The bytes that have crossed under that limit.
    slow_bytes: AtomicU64,
    /// Makes the connections take turns, so that they share the bandwidth. It guards no data.
    wire: AssertUnwindSafe<Mutex<()>>,
    loses_replies: AtomicBool,
    accepts_without_backend: AtomicBool,
    closed_without_backend: AtomicU64,
}

impl Link {
    /// Creates a link from `address` to a `target`, which need not listen yet.
    ///
    /// # Errors
    ///
    /// The address is in use.
    pub fn new(runtime: &Handle, address: SocketAddr, target: SocketAddr) -> io::Result<Link> {
        let listener = runtime.block_on(TcpListener::bind(address))?;
        let port = listener.local_addr()?.port();
        let ((mode, modes), (target, targets)) =
            (watch::channel(Mode::Open), watch::channel(target));
        let counters = Arc::<Counters>::default();
        runtime.spawn(accept(listener, targets, modes, counters.clone()));
        Ok(Link { port, mode, target, counters })
    }

    /// Sets the mode from now on.
    pub fn set(&self, mode: Mode) {
        self.mode.send_replace(mode);
    }

    /// Resets the open connections, and leads new ones to another target.
    pub(crate) fn redirect(&self, target: SocketAddr) {
        self.target.send_replace(target);
    }

    /// Makes the open connections, and some `further` ones, go silent for good after this many more bytes. They swallow
    /// what is sent and never end, as behind a proxy whose other side has lost power. Later connections work.
    pub(crate) fn silence(&self, further: u64, bytes: u64) {
        self.counters.silent_after.store(bytes, Relaxed);
        self.counters.silent_below.store(self.connections() + further, Relaxed);
    }

    /// Limits the bandwidth towards the target, in kbit/s, or lifts the limit. The excess waits in the kernel's buffers.
    pub(crate) fn limit(&self, kbit: Option<u64>) {
        self.counters.kbit.store(kbit.unwrap_or(0), Relaxed);
        self.counters.slow_bytes.store(0, Relaxed);
    }

    /// Returns the bytes that have crossed since the [limit](Link::limit) was set.
    pub(crate) fn slow_bytes(&self) -> u64 {
        self.counters.slow_bytes.load(Relaxed)
    }

    /// Makes the link reset a connection now and then, in place of passing on the target's reply.
    pub(crate) fn lose_replies(&self) {
        self.counters.loses_replies.store(true, Relaxed);
    }

    /// Makes the link read from a connection and then close it while the target is down, as a sidecar or a load balancer
    /// does. Otherwise it resets the connection at once.
    pub(crate) fn accept_without_backend(&self) {
        self.counters.accepts_without_backend.store(true, Relaxed);
    }

    /// Returns the number of connections that were closed in that way.
    pub(crate) fn closed_without_backend(&self) -> u64 {
        self.counters.closed_without_backend.load(Relaxed)
    }

    /// Returns whether a connection is held up at this moment.
    pub(crate) fn stalls_a_connection(&self) -> bool {
        // One receiver belongs to the listener.
        *self.mode.borrow() == Mode::Stalled && self.mode.receiver_count() > 1
    }

    /// Returns the number of connections that were reset while they were open.
    pub fn resets(&self) -> u64 {
        self.counters.resets.load(Relaxed)
    }

    /// Returns the number of connections that have gone silent.
    pub(crate) fn silenced(&self) -> u64 {
        self.counters.silenced.load(Relaxed)
    }

    /// Returns the number of connections that have reached a target.
    pub(crate) fn connections(&self) -> u64 {
        self.counters.connections.load(Relaxed)
    }
}

async fn accept(
    listener: TcpListener,
    targets: watch::Receiver<SocketAddr>,
    modes: watch::Receiver<Mode>,
    counters: Arc<Counters>,
) {
    loop {
        // A connection that is closed before it is accepted is ignored.
        if let Ok((near, _)) = listener.accept().await {
            tokio::spawn(relay(near, targets.clone(), modes.clone(), counters.clone()));
        }
    }
}

/// Relays one connection, until either side closes it or the link ends it.
async fn relay(
    mut near: TcpStream,
    mut targets: watch::Receiver<SocketAddr>,
    mut modes: watch::Receiver<Mode>,
    counters: Arc<Counters>,
) {
    let mode = passable(&mut modes).await;
    let target = *targets.borrow_and_update();
    if matches!(mode, Some(Mode::Reset) | None) {
        return reset(&near);
    }
    let Ok(mut far) = TcpStream::connect(target).await else {
        if !counters.accepts_without_backend.load(Relaxed) {
            return reset(&near);
        }
        // Closing with unread bytes would reset the connection.
        let _ = near.read(&mut vec![0; BUFFER]).await;
        counters.closed_without_backend.fetch_add(1, Relaxed);
        return;
    };
    // The same as on a connection without a proxy.
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let (number, doomed_bytes) = (counters.connections.fetch_add(1, Relaxed), AtomicU64::new(0));
    let passes = |bytes: usize| {
        if number >= counters.silent_below.load(Relaxed) {
            return bytes;
        }
        let carried = doomed_bytes.fetch_add(bytes as u64, Relaxed);
        let left = counters.silent_after.load(Relaxed).saturating_sub(carried);
        bytes.min(left.try_into().unwrap_or(bytes))
    };
    let ended = {
        let (mut near_in, mut near_out) = near.split();
        let (mut far_in, mut far_out) = far.split();
        tokio::select! {
            ended = pump(&mut near_in, &mut far_out, modes.clone(), &counters, true, passes) => ended,
            ended = pump(&mut far_in, &mut near_out, modes.clone(), &counters, false, passes) => ended,
            _ = modes.wait_for(|mode| *mode == Mode::Reset) => Ended::Reset,
            _ = targets.changed() => Ended::Reset,
        }
    };
    match ended {
        Ended::HungUp => {}
        Ended::Reset => {
            counters.resets.fetch_add(1, Relaxed);
            reset(&near);
            reset(&far);
        }
        Ended::Silent => {
            counters.silenced.fetch_add(1, Relaxed);
            let swallow = async |mut it| tokio::io::copy(&mut it, &mut tokio::io::sink()).await;
            let _ = tokio::join!(swallow(near), swallow(far));
        }
    }
}

/// The reason why a connection carries nothing more.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ended {
    HungUp,
    Reset,
    Silent,
}

/// Copies bytes in one direction. Only the bytes of the side that opened the connection count
/// towards [`Mode::ResetAfter`]. `passes` says how many of some bytes arrive before the connection goes silent.
async fn pump(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    mut modes: watch::Receiver<Mode>,
    counters: &Counters,
    dialled: bool,
    passes: impl Fn(usize) -> usize,
) -> Ended {
    let mut buffer = vec![0; BUFFER];
    let mut carried = 0;
    loop {
        let Ok(read @ 1..) = from.read(&mut buffer).await else { return Ended::HungUp };
        // The link may have been stalled after these bytes were sent. Then they wait, too.
        let mode = passable(&mut modes).await;
        carried += read as u64;
        if dialled && matches!(mode, Some(Mode::ResetAfter(limit)) if carried > limit) {
            return Ended::Reset;
        }
        if !dialled && counters.loses_replies.load(Relaxed) && rand::random_ratio(1, 6) {
            return Ended::Reset;
        }
        let passing = passes(read);
        let is_slow = dialled && counters.kbit.load(Relaxed) > 0;
        for packet in buffer[..passing].chunks(if is_slow { PACKET } else { BUFFER }) {
            if is_slow {
                occupy_wire(counters, packet.len() as u64).await;
            }
            if mode.is_none() || to.write_all(packet).await.is_err() {
                return Ended::HungUp;
            }
        }
        if passing < read {
            return Ended::Silent;
        }
    }
}

/// Waits for as long as some bytes take on a slow link.
async fn occupy_wire(counters: &Counters, bytes: u64) {
    let _turn = counters.wire.lock().await;
    if let Some(micros) = (8000 * bytes).checked_div(counters.kbit.load(Relaxed)) {
        tokio::time::sleep(Duration::from_micros(micros)).await;
        counters.slow_bytes.fetch_add(bytes, Relaxed);
    }
}

/// Waits while the link is stalled. Returns its mode, or `None` if the link does not exist any
/// more.
async fn passable(modes: &mut watch::Receiver<Mode>) -> Option<Mode> {
    modes.wait_for(|mode| *mode != Mode::Stalled).await.ok().map(|mode| *mode)
}

/// Makes the system reset the connection when it is closed.
fn reset(stream: &TcpStream) {
    // If this fails, the connection is broken already, as intended.
    let _ = stream.set_zero_linger();
}
