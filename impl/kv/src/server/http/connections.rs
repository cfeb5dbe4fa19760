//! The open connections of clients, and the choice of the connection to close when a new one needs
//! room.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Instant;

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use raft_node_core::threads::lock::Locked as _;
use tokio::sync::Notify;

use super::pace::{Evictions, Pace};
use crate::command::Owner;

/// The maximum numbers of open connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) connections: usize,
    /// The limit for one client address.
    pub(crate) per_address: usize,
}

/// The reason why there is no room for a connection: no other connection is idle, or has to give way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Full {
    /// All connections of its address have a request in progress.
    Address,
    /// All connections have a request in progress.
    Server,
}

impl Full {
    /// Returns the reason as a label for metrics.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Full::Address => "address",
            Full::Server => "server",
        }
    }
}

/// The open connections.
#[derive(Debug)]
pub(crate) struct Connections {
    limits: Limits,
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    next: u64,
    open: HashMap<u64, Arc<Shared>>,
    per_address: HashMap<Owner, usize>,
    evictions: Evictions,
}

/// The place of one connection in the table. The connection counts until its slot is dropped or the
/// connection is closed.
#[derive(Debug)]
pub(crate) struct Slot {
    id: u64,
    connections: Arc<Connections>,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    address: Owner,
    state: Mutex<State>,
    closed: Arc<Notify>,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// No request has been in progress since this time. A request is in progress from the end of
    /// its head until its answer is ready. The transfer of the head and of the answer counts as
    /// idle time.
    Idle(Instant),
    /// A request waits for more of its body, so it has had no effect yet.
    Receiving(Pace),
    Busy,
    /// The connection was closed to make room for another one.
    Closed,
}

/// A request in progress. The connection becomes idle when this value is dropped.
#[derive(Debug)]
pub(crate) struct Busy(Arc<Shared>);

/// The body of a request, which tells its connection how fast it arrives.
pub(crate) struct Upload<B> {
    body: B,
    pace: Pace,
    shared: Arc<Shared>,
}

impl Connections {
    pub(crate) fn new(limits: Limits) -> Arc<Connections> {
        Arc::new(Connections { limits, table: Mutex::default() })
    }

    /// Admits a connection. At a limit, closes another: one
    /// of the same address if that address is at its limit, otherwise one of any address.
    pub(crate) fn admit(self: &Arc<Connections>, address: Owner) -> Result<Slot, Full> {
        let mut table = self.table.locked();
        let of_address = table.per_address.get(&address).copied().unwrap_or(0);
        if of_address >= self.limits.per_address {
            table.make_room(|other| other == address).ok_or(Full::Address)?;
        } else if table.open.len() >= self.limits.connections {
            table.make_room(|_| true).ok_or(Full::Server)?;
        }
        let state = Mutex::new(State::Idle(Instant::now()));
        let shared = Arc::new(Shared { address, state, closed: Arc::default() });
        let id = table.next;
        table.next += 1;
        table.open.insert(id, shared.clone());
        *table.per_address.entry(address).or_insert(0) += 1;
        Ok(Slot { id, connections: self.clone(), shared })
    }
}

impl Table {
    /// Closes the connection that has been idle for longest, or else the slowest upload, among the addresses that `of`
    /// accepts. Returns `None` if there is neither.
    fn make_room(&mut self, of: impl Fn(Owner) -> bool) -> Option<()> {
        let (mut idle, mut uploads) = (Vec::new(), Vec::new());
        for (id, shared) in self.open.iter().filter(|(_, shared)| of(shared.address)) {
            match *shared.state.locked() {
                State::Idle(since) => idle.push((since, *id)),
                State::Receiving(pace) => uploads.push((*id, pace)),
                State::Busy | State::Closed => {}
            }
        }
        idle.sort_unstable();
        // A connection may have received a request in the meantime.
        let close = |id: &u64| self.open[id].close();
        let closed = if let Some(id) = idle.into_iter().map(|(_, id)| id).find(close) {
            metrics::counter!("http_closed_idle_connections_total").increment(1);
            id
        } else {
            self.evictions.choose(uploads.into_iter()).filter(close)?
        };
        self.remove(closed);
        Some(())
    }

    fn remove(&mut self, id: u64) {
        let Some(shared) = self.open.remove(&id) else { return };
        if let Some(count) = self.per_address.get_mut(&shared.address) {
            *count -= 1;
            if *count == 0 {
                self.per_address.remove(&shared.address);
            }
        }
    }
}

impl Shared {
    /// Closes the connection unless a request is being executed. Returns whether it has done so.
    fn close(&self) -> bool {
        let mut state = self.state.locked();
        let closes = matches!(*state, State::Idle(_) | State::Receiving(_));
        if closes {
            *state = State::Closed;
            self.closed.notify_one();
        }
        closes
    }

    /// Changes the state. Returns false if the connection is closed.
    fn enter(&self, next: State) -> bool {
        let mut state = self.state.locked();
        let is_open = !matches!(*state, State::Closed);
        if is_open {
            *state = next;
        }
        is_open
    }
}

impl Slot {
    /// Marks a request as in progress until the returned value is dropped. Returns `None` if the
    /// connection has been closed; the request must not be executed then.
    pub(crate) fn begin(&self) -> Option<Busy> {
        self.shared.enter(State::Busy).then(|| Busy(self.shared.clone()))
    }

    pub(crate) fn upload<B>(&self, body: B) -> Upload<B> {
        Upload { body, pace: Pace::new(), shared: self.shared.clone() }
    }

    /// Returns what is notified when the connection has to end, to make room for another one.
    pub(crate) fn closed(&self) -> &Arc<Notify> {
        &self.shared.closed
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for Upload<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        if let Poll::Ready(Some(Ok(frame))) = &polled {
            self.pace.note(frame.data_ref().map_or(0, Bytes::len));
        }
        let state = if polled.is_pending() { State::Receiving(self.pace) } else { State::Busy };
        // The task of a closed connection is about to end, and must not execute the request.
        if self.shared.enter(state) { polled } else { Poll::Pending }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.enter(State::Idle(Instant::now()));
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.connections.table.locked().remove(self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_closed(slot: &Slot) -> bool {
        matches!(*slot.shared.state.locked(), State::Closed)
    }

    #[test]
    fn the_connection_that_was_idle_for_longest_makes_room() {
        let connections = Connections::new(Limits { connections: 3, per_address: 3 });
        let [a, b, c] = [1, 2, 3].map(|owner| connections.admit(Owner(owner)).expect("room"));
        // The idle time counts from the end of the last request.
        drop(a.begin().expect("open"));
        let busy = b.begin().expect("open");
        let _d = connections.admit(Owner(4)).expect("the third one is idle for longest");
        assert!(is_closed(&c) && c.begin().is_none());
        let _e = connections.admit(Owner(5)).expect("and then the first one");
        assert!(is_closed(&a) && !is_closed(&b));
        drop(busy);
        assert!(b.begin().is_some());
    }

    #[test]
    fn a_connection_with_a_request_in_flight_is_not_closed() {
        let connections = Connections::new(Limits { connections: 2, per_address: 2 });
        let [a, b] = [1, 2].map(|owner| connections.admit(Owner(owner)).expect("room"));
        let busy = [a.begin().expect("open"), b.begin().expect("open")];
        assert_eq!(connections.admit(Owner(3)).err(), Some(Full::Server));
        drop(busy);
        assert!(connections.admit(Owner(3)).is_ok());
    }

    #[test]
    fn an_address_with_too_many_connections_closes_its_own() {
        let connections = Connections::new(Limits { connections: 10, per_address: 2 });
        let other = connections.admit(Owner(1)).expect("room");
        let many: Vec<Slot> =
            (0..5).map(|_| connections.admit(Owner(2)).expect("its own one makes room")).collect();
        assert!(many[..3].iter().all(is_closed) && !many[3..].iter().any(is_closed));
        assert!(!is_closed(&other));
        let _busy: Vec<Busy> = many[3..].iter().map(|slot| slot.begin().expect("open")).collect();
        assert_eq!(connections.admit(Owner(2)).err(), Some(Full::Address));
        drop(many);
        assert_eq!(connections.table.locked().per_address, HashMap::from([(Owner(1), 1)]));
    }
}
