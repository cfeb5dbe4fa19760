//! The peers that this server has accepted, with the disk and the address that each named in its handshake.
//!
//! A server whose data is gone has forgotten its votes, and could vote twice. It comes back with another disk
//! and is refused. So the disks are kept in a file: this server may be restarted in the meantime.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use raft_core::NodeId;
use raft_node_core::messages::wire::Hello;
use raft_node_core::storage::checksummed::{decode_lines, encode_lines};
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::threads::lock::Locked as _;

/// The maximum number of servers that are remembered. Without certificates, anybody can connect under any id.
const SERVERS: usize = 1024;

/// The name of the file in the data directory that holds the disks of the other servers.
pub(crate) const PEERS_FILE: &str = "peers";

/// The peers whose handshakes were accepted.
#[derive(Debug)]
pub(crate) struct KnownPeers {
    files: Arc<SmallFiles>,
    known: Mutex<Peers>,
    /// Held while the file is written. `known` is not, because the event loop reads it.
    writing: Mutex<()>,
}

#[derive(Debug, Default)]
struct Peers {
    /// The name of each server's disk, as in the file.
    disks: BTreeMap<NodeId, u64>,
    /// The address at which each server says that others reach it, since this server was started.
    addresses: BTreeMap<NodeId, String>,
}

impl KnownPeers {
    /// Reads the disks that this server has met before.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or is damaged.
    pub(crate) fn open(files: Arc<SmallFiles>) -> io::Result<KnownPeers> {
        let disks = read(&files)?;
        let known = Mutex::new(Peers { disks, addresses: BTreeMap::new() });
        Ok(KnownPeers { files, known, writing: Mutex::default() })
    }

    /// Stores the hello of a server, unless that server has connected with another disk before. Returns
    /// whether it is stored. The first handshake of a server is on this server's disk before it is accepted.
    ///
    /// # Errors
    ///
    /// The file cannot be written. Nothing is stored.
    pub(super) fn store(&self, hello: &Hello) -> io::Result<bool> {
        let known = || self.known.locked();
        if self.disk(hello.from).is_none() {
            let _writing = self.writing.locked();
            let mut disks = known().disks.clone();
            if disks.len() < SERVERS && disks.insert(hello.from, hello.disk).is_none() {
                self.files.write(PEERS_FILE, encode(&disks))?;
                known().disks = disks;
            }
        }
        let is_stored = self.disk(hello.from) == Some(hello.disk);
        if is_stored {
            known().addresses.insert(hello.from, hello.address.clone());
        }
        Ok(is_stored)
    }

    /// Returns the name of the disk with which a server is accepted.
    pub(crate) fn disk(&self, server: NodeId) -> Option<u64> {
        self.known.locked().disks.get(&server).copied()
    }

    pub(crate) fn disks(&self) -> BTreeMap<NodeId, u64> {
        self.known.locked().disks.clone()
    }

    pub(crate) fn addresses(&self) -> BTreeMap<NodeId, String> {
        self.known.locked().addresses.clone()
    }

    /// Returns the address at which a server says that others reach it.
    pub(crate) fn address(&self, server: NodeId) -> Option<String> {
        self.known.locked().addresses.get(&server).cloned()
    }
}

/// Reads a line for each server: its id, and the name of its disk in hexadecimal digits.
fn read(files: &SmallFiles) -> io::Result<BTreeMap<NodeId, u64>> {
    let Some(bytes) = files.read(PEERS_FILE)? else { return Ok(BTreeMap::new()) };
    let line = |line: &str| {
        let (id, disk) = line.split_once(' ')?;
        Some((NodeId(id.parse().ok()?), u64::from_str_radix(disk, 16).ok()?))
    };
    let disks = decode_lines("", &bytes)
        .filter(|text| !text.is_empty())
        .and_then(|text| text.lines().map(line).collect());
    if let Some(with_checksum) = disks.as_ref().map(encode).filter(|it| *it != bytes) {
        // The file of an earlier release works as it is, also on a full disk.
        let _ = files.write(PEERS_FILE, with_checksum);
    }
    disks.ok_or_else(|| {
        let why = "the file is corrupt. It records the disk identities of the other servers. If none of \
             them has lost its data, remove the file and `expect-peers`";
        io::Error::new(io::ErrorKind::InvalidData, why)
    })
}

fn encode(disks: &BTreeMap<NodeId, u64>) -> Vec<u8> {
    let line = |(id, disk): (&NodeId, &u64)| format!("{} {disk:016x}\n", id.0);
    encode_lines("", &disks.iter().map(line).collect::<Vec<_>>().concat())
}
