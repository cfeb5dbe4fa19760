//! Connections with a [bandwidth](super::Network::bandwidth), and with the flow control of production. Their buffers are
//! large, which is the worst case: what a server has written delays all that it writes later.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::NodeId;
use raft_node_core::messages::flow_control::{Outbox, Reassembly};
use raft_node_core::messages::forwarded::Forwarded;
use raft_node_core::messages::wire::{HEADER, Header};

use super::Cluster;
use super::event::{ConnectionId, Event};
use crate::application::Application;
use crate::failure::Failure;
use crate::server::frames;

/// A socket accepts bytes until it takes this long to send them.
const BUFFERED: Duration = Duration::from_secs(2);

struct Connection {
    id: ConnectionId,
    latency: Duration,
    /// The time at which all that was written has left the sender.
    busy_until: Duration,
    outbox: Outbox,
    fragments: Reassembly,
}

#[derive(Default)]
pub(super) struct Connections {
    open: BTreeMap<(NodeId, NodeId), Connection>,
    opened: u64,
}

impl Connections {
    /// Breaks the connections of a server that is gone.
    pub(super) fn forget(&mut self, server: NodeId) {
        self.open.retain(|(from, to), _| *from != server && *to != server);
    }

    /// Returns the bytes that wait in the outboxes of a server.
    pub(super) fn queued_bytes(&self, server: NodeId) -> usize {
        self.open.values().filter(|it| it.id.from == server).map(|it| it.outbox.bytes()).sum()
    }

    fn get(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        self.open.get_mut(&(id.from, id.to)).filter(|connection| connection.id == id)
    }
}

impl<A: Application> Cluster<A> {
    pub(super) fn send_on_connection(&mut self, from: NodeId, to: NodeId, bytes: &[u8]) {
        let Connections { open, opened } = &mut self.connections;
        let connection = open.entry((from, to)).or_insert_with(|| {
            *opened += 1;
            let id = ConnectionId { from, to, number: *opened };
            let latency = self.network.latency(from, to, &mut self.random);
            let outbox = Outbox::with_limit(self.options.bounds.link_bytes(self.hosts.len() - 1));
            let fragments = Reassembly::default();
            Connection { id, latency, busy_until: self.now, outbox, fragments }
        });
        match bytes.get(HEADER..).and_then(Forwarded::decode) {
            Some(calls) => connection.outbox.push_calls(calls),
            None => {
                frames(bytes).into_iter().flatten().for_each(|it| connection.outbox.push_frame(it));
            }
        }
        let id = connection.id;
        self.transmit(id);
    }

    pub(super) fn receive_pong(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get(id) else { return };
        connection.outbox.pong(self.now);
        self.transmit(id);
    }

    /// Writes all that may leave the outbox.
    fn transmit(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get(id) else { return };
        let mut bytes = Vec::new();
        let duration = |bytes: &[u8]| self.network.transmission(id.from, id.to, bytes.len() as u64);
        while connection.busy_until.saturating_sub(self.now) + duration(&bytes) < BUFFERED
            && connection.outbox.write(self.now, &mut bytes)
        {}
        for frame in split_into_frames(&bytes) {
            let begins = connection.busy_until.max(self.now);
            connection.busy_until = begins + duration(frame);
            let arrival = Event::Transmitted(connection.id, frame.to_vec());
            self.events.push(connection.busy_until + connection.latency, arrival);
        }
    }

    pub(super) fn end_transmission(
        &mut self,
        id: ConnectionId,
        frame: &[u8],
    ) -> Result<(), Failure> {
        let ConnectionId { from, to, .. } = id;
        if !self.network.connects(from, to) || !self.is_up(to) {
            self.connections.open.remove(&(from, to));
        }
        self.transmit(id);
        let Some(connection) = self.connections.get(id) else { return Ok(()) };
        let whole = if Reassembly::is_fragment(&frame[HEADER..]) {
            connection.fragments.add(&frame[HEADER..])?.map(|(_, whole)| whole)
        } else if frames(frame)
            .is_ok_and(|frames| frames == [raft_node_core::messages::wire::Frame::Ping])
        {
            self.events.push(self.now + connection.latency, Event::Pong(id));
            None
        } else {
            Some(frame.to_vec())
        };
        whole.map_or(Ok(()), |bytes| self.happen(Event::Arrive { from, to, bytes }))
    }
}

fn split_into_frames(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let header = Header::decode(*bytes.first_chunk()?).ok()?;
        bytes.split_off(..HEADER + header.length)
    })
}
