//! A limit on the bytes that the transfers of all clients hold in memory.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use raft_node_core::threads::lock::Locked as _;
use tokio::sync::Notify;

use super::pace::{Evictions, Pace};

#[derive(Debug)]
pub(crate) struct Capacity(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    limit: usize,
    used: usize,
    next: u64,
    holders: HashMap<u64, Holder>,
    evictions: Evictions,
}

#[derive(Debug)]
struct Holder {
    bytes: usize,
    /// Its speed and the way to end it, if it waits for a client.
    transfer: Option<(Pace, Arc<Notify>)>,
}

/// A part of the capacity, until it is dropped or has to give way.
#[derive(Debug)]
pub(crate) struct Share {
    capacity: Arc<Capacity>,
    id: u64,
}

/// There is no capacity, and nobody else has to give way.
#[derive(Debug)]
pub(crate) struct NoCapacity;

impl Capacity {
    pub(crate) fn new(limit: usize) -> Arc<Capacity> {
        Arc::new(Capacity(Mutex::new(Table { limit, ..Table::default() })))
    }

    pub(crate) fn limit_to(&self, bytes: usize) {
        self.0.locked().limit = bytes;
    }

    /// Returns an empty share. With `evicted`, it is that of a transfer, which has to end when that is notified.
    pub(crate) fn share(self: &Arc<Capacity>, evicted: Option<Arc<Notify>>) -> Share {
        let holder = Holder { bytes: 0, transfer: evicted.map(|it| (Pace::new(), it)) };
        let mut table = self.0.locked();
        table.next += 1;
        let id = table.next;
        table.holders.insert(id, holder);
        Share { capacity: self.clone(), id }
    }
}

impl Table {
    fn remove(&mut self, id: u64) -> Option<Holder> {
        self.holders.remove(&id).inspect(|it| self.used -= it.bytes)
    }

    fn evict(&mut self) -> Option<()> {
        let holders = self.holders.iter().filter(|(_, it)| it.bytes > 0);
        let transfers = holders.filter_map(|(id, it)| Some((*id, it.transfer.as_ref()?.0)));
        let slowest = self.evictions.choose(transfers)?;
        self.remove(slowest)?.transfer.map(|(_, evicted)| evicted.notify_one())
    }
}

impl Share {
    /// Takes more capacity, from slower transfers if necessary.
    pub(crate) fn grow(&self, bytes: usize) -> Result<(), NoCapacity> {
        let mut table = self.capacity.0.locked();
        while table.used + bytes > table.limit && table.holders.contains_key(&self.id) {
            table.evict().ok_or(NoCapacity)?;
        }
        table.holders.get_mut(&self.id).ok_or(NoCapacity)?.bytes += bytes;
        table.used += bytes;
        Ok(())
    }

    /// Counts bytes that the client has just sent or read.
    pub(crate) fn note(&self, bytes: usize) {
        let mut table = self.capacity.0.locked();
        if let Some(Holder { transfer: Some((pace, _)), .. }) = table.holders.get_mut(&self.id) {
            pace.note(bytes);
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.capacity.0.locked().remove(self.id);
    }
}
