//! Connections with a [bandwidth](super::Network::bandwidth). Their buffers have no limit, which is the worst case: what
//! a server has written delays all that it writes later.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::NodeId;
use raft_node::protocol::wire::{HEADER, Header};

use super::Cluster;
use super::event::{ConnectionId, Event};
use crate::application::Application;
use crate::failure::Failure;

struct Connection {
    id: ConnectionId,
    latency: Duration,
    /// The time at which all that was written has left the sender.
    busy_until: Duration,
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
            Connection { id, latency, busy_until: self.now }
        });
        for frame in split_into_frames(bytes) {
            let begins = connection.busy_until.max(self.now);
            connection.busy_until = begins + self.network.transmission(frame.len() as u64);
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
        if self.connections.get(id).is_none() {
            return Ok(());
        }
        self.happen(Event::Arrive { from, to, bytes: frame.to_vec() })
    }
}

fn split_into_frames(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let header = Header::decode(*bytes.first_chunk()?).ok()?;
        bytes.split_off(..HEADER + header.length)
    })
}
