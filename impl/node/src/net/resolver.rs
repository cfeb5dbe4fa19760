//! From a `host:port` to a TCP connection, despite a slow resolver or addresses that do not answer.
//!
//! Every dial starts a lookup, unless one is in flight for that name. If the lookup is slow, the dial uses the last known
//! addresses, and a later dial gets the result. So only the first lookup of a name has to be waited for.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_node_core::threads::lock::Locked as _;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

/// The wait for the first lookup of a name. glibc spends 5 s on each name server that is down, and has up to three.
const FIRST_LOOKUP: Duration = Duration::from_secs(20);

/// The wait for a lookup after a failed one, if there is no address to use instead. It counts towards the handshake's limit.
const REPEATED_LOOKUP: Duration = Duration::from_secs(2);

/// The wait for a lookup if addresses are known. With a healthy resolver, no dial goes to an outdated address.
const REFRESH: Duration = Duration::from_millis(50);

/// The head start of each address over the next: the Connection Attempt Delay of RFC 8305.
const STAGGER: Duration = Duration::from_millis(250);

/// The number of names at which those that are not in use are forgotten.
const MAX_NAMES: usize = 1024;

/// Belongs to the process, like the system's resolver: discovery and the node after it run on different runtimes.
static NAMES: Mutex<BTreeMap<String, Name>> = Mutex::new(BTreeMap::new());

/// What a dial does if the latest lookup has failed. The name may be gone, and its IP address may be another server's.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum OnLookupError {
    /// For a handshake that names the server it is meant for.
    UseKnown,
    Fail,
}

/// Waits until a name has been looked up once, which may take longer than a handshake may.
pub(super) async fn first_lookup(address: &str) -> io::Result<()> {
    if address.parse::<SocketAddr>().is_ok() {
        return Ok(());
    }
    Name::of(address).first_lookup(|name| look_up(address, name)).await
}

pub(super) async fn connect(address: &str, on_error: OnLookupError) -> io::Result<TcpStream> {
    if let Ok(address) = address.parse::<SocketAddr>() {
        return TcpStream::connect(address).await;
    }
    let addresses = Name::of(address).addresses(on_error, |name| look_up(address, name)).await?;
    race(addresses, TcpStream::connect).await
}

/// Uses a detached thread, because a lookup cannot be cancelled and a runtime that stops waits for its blocking tasks.
fn look_up(address: &str, name: &Name) {
    let (address, shared) = (address.to_owned(), name.clone());
    let lookup = move || shared.finish(address.to_socket_addrs().map(Iterator::collect));
    if let Err(error) = std::thread::Builder::new().name("raft-lookup".into()).spawn(lookup) {
        name.finish(Err(error));
    }
}

#[derive(Default)]
struct Lookups {
    in_flight_since: Option<Instant>,
    /// The result of the latest lookup that succeeded.
    known: Vec<SocketAddr>,
    /// The error of the latest lookup, if it failed.
    error: Option<io::Error>,
}

impl Lookups {
    fn has_outcome(&self) -> bool {
        !self.known.is_empty() || self.error.is_some()
    }

    fn addresses(&self, on_error: OnLookupError) -> io::Result<Vec<SocketAddr>> {
        match &self.error {
            Some(error) if self.known.is_empty() || on_error == OnLookupError::Fail => {
                Err(io::Error::new(error.kind(), error.to_string()))
            }
            None if self.known.is_empty() => Err(timed_out()),
            _ => Ok(self.known.clone()),
        }
    }
}

fn timed_out() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the lookup of the host name timed out")
}

/// The lookups of one `host:port`. Each `start` below begins a lookup, which ends with a call of [`Name::finish`].
#[derive(Clone, Default)]
struct Name(Arc<watch::Sender<Lookups>>);

impl Name {
    fn of(address: &str) -> Name {
        let mut names = NAMES.locked();
        if names.len() >= MAX_NAMES {
            names.retain(|_, name| Arc::strong_count(&name.0) > 1);
        }
        names.entry(address.to_owned()).or_default().clone()
    }

    async fn first_lookup(&self, start: impl FnOnce(&Name)) -> io::Result<()> {
        if !self.0.borrow().has_outcome() {
            self.refresh(FIRST_LOOKUP, start).await;
        }
        self.0.borrow().has_outcome().ok_or_else(timed_out)
    }

    async fn addresses(
        &self,
        on_error: OnLookupError,
        start: impl FnOnce(&Name),
    ) -> io::Result<Vec<SocketAddr>> {
        let has_fallback = self.0.borrow().addresses(on_error).is_ok();
        self.refresh(if has_fallback { REFRESH } else { REPEATED_LOOKUP }, start).await;
        self.0.borrow().addresses(on_error)
    }

    /// Starts or joins a lookup. The limit counts from the lookup's start, so a hung lookup does not delay every dial.
    async fn refresh(&self, limit: Duration, start: impl FnOnce(&Name)) {
        let (mut began, mut is_new) = (Instant::now(), false);
        self.0.send_modify(|it| {
            is_new = it.in_flight_since.is_none();
            began = *it.in_flight_since.get_or_insert(began);
        });
        if is_new {
            start(self);
        }
        let mut lookups = self.0.subscribe();
        let ended = lookups.wait_for(|it| it.in_flight_since != Some(began));
        let _ = timeout_at(began + limit, ended).await;
    }

    fn finish(&self, outcome: io::Result<Vec<SocketAddr>>) {
        self.0.send_modify(|it| {
            it.in_flight_since = None;
            match outcome {
                Ok(found) => (it.known, it.error) = (found, None),
                Err(error) => it.error = Some(error),
            }
        });
    }
}

/// Returns the first connection to any address. The next attempt starts after [`STAGGER`], or as soon as one fails.
async fn race<S: Send + 'static, F: Future<Output = io::Result<S>> + Send + 'static>(
    mut untried: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<S> {
    let (mut attempts, mut was_ipv6) = (JoinSet::new(), None);
    let mut last_error = io::ErrorKind::AddrNotAvailable.into();
    loop {
        if !untried.is_empty() {
            // The families take turns, because all addresses of one tend to be unreachable together.
            let other_family = untried.iter().position(|it| Some(it.is_ipv6()) != was_ipv6);
            let address = untried.remove(other_family.unwrap_or(0));
            was_ipv6 = Some(address.is_ipv6());
            attempts.spawn(connect(address));
        }
        tokio::select! {
            Some(outcome) = attempts.join_next() => match outcome? {
                Ok(stream) => return Ok(stream),
                Err(error) => last_error = error,
            },
            () = sleep(STAGGER), if !untried.is_empty() => {}
            else => return Err(last_error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

    use super::OnLookupError::{Fail, UseKnown};
    use super::*;

    const SLOW: Duration = Duration::from_secs(5);
    const OLD: SocketAddr = loopback(1);
    const NEW: SocketAddr = loopback(2);
    const REFUSING: SocketAddr = loopback(3);
    const DISTANT: SocketAddr = loopback(4);
    const SILENT: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::LOCALHOST), 5);

    const fn loopback(port: u16) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)
    }

    fn finds(address: SocketAddr, after: Duration) -> impl FnOnce(&Name) {
        move |name| {
            let name = name.clone();
            tokio::spawn(async move {
                sleep(after).await;
                name.finish(Ok(vec![address]));
            });
        }
    }

    fn fails(name: &Name) {
        name.finish(Err(io::Error::other("no such host")));
    }

    fn hangs(_: &Name) {}

    fn must_not_start(_: &Name) {
        panic!("a needless lookup");
    }

    fn known() -> Name {
        let name = Name::default();
        name.finish(Ok(vec![OLD]));
        name
    }

    /// Returns the address that wins a race, and the time that the race takes.
    async fn winner(addresses: &[SocketAddr]) -> (Option<SocketAddr>, Duration) {
        let connect = |address| async move {
            match address {
                REFUSING => return Err(io::ErrorKind::ConnectionRefused.into()),
                SILENT => std::future::pending().await,
                DISTANT => sleep(3 * STAGGER).await,
                _ => {}
            }
            Ok(address)
        };
        let began = Instant::now();
        (race(addresses.to_vec(), connect).await.ok(), began.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_lookup_may_take_longer_than_a_handshake() {
        let name = Name::default();
        name.first_lookup(finds(NEW, SLOW)).await.unwrap();
        assert_eq!(name.addresses(Fail, hangs).await.unwrap(), [NEW]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_hung_lookup_is_started_once_and_waited_for_once() {
        let (name, began) = (Name::default(), Instant::now());
        name.first_lookup(hangs).await.unwrap_err();
        name.first_lookup(must_not_start).await.unwrap_err();
        assert_eq!(began.elapsed(), FIRST_LOOKUP);
    }

    #[tokio::test(start_paused = true)]
    async fn a_known_address_is_used_until_a_slow_lookup_replaces_it() {
        let (name, began) = (known(), Instant::now());
        name.first_lookup(must_not_start).await.unwrap();
        assert_eq!(name.addresses(UseKnown, finds(NEW, SLOW)).await.unwrap(), [OLD]);
        assert_eq!(name.addresses(UseKnown, must_not_start).await.unwrap(), [OLD]);
        assert_eq!(began.elapsed(), REFRESH);
        sleep(SLOW).await;
        assert_eq!(name.addresses(UseKnown, hangs).await.unwrap(), [NEW]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_healthy_resolver_is_followed_at_once() {
        assert_eq!(known().addresses(UseKnown, finds(NEW, REFRESH / 2)).await.unwrap(), [NEW]);
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_failed_lookup_the_known_address_is_used_only_on_request() {
        let name = known();
        assert_eq!(name.addresses(UseKnown, fails).await.unwrap(), [OLD]);
        assert_eq!(name.addresses(Fail, fails).await.unwrap_err().to_string(), "no such host");
        assert_eq!(name.addresses(Fail, finds(NEW, 2 * REFRESH)).await.unwrap(), [NEW]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusing_address_costs_no_time() {
        assert_eq!(winner(&[REFUSING, NEW]).await, (Some(NEW), Duration::ZERO));
        assert_eq!(winner(&[REFUSING, REFUSING]).await, (None, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_address_family_costs_one_head_start() {
        assert_eq!(winner(&[SILENT, SILENT, NEW]).await, (Some(NEW), STAGGER));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_attempt_continues_while_later_ones_fail() {
        assert_eq!(winner(&[DISTANT, SILENT, REFUSING]).await, (Some(DISTANT), 3 * STAGGER));
    }

    #[tokio::test]
    async fn the_system_resolver_finds_localhost() {
        let listener = std::net::TcpListener::bind(loopback(0)).unwrap();
        let address = format!("localhost:{}", listener.local_addr().unwrap().port());
        first_lookup(&address).await.unwrap();
        connect(&address, Fail).await.unwrap();
    }
}
