//! A server under test cannot be cloned. It is identified by its *path*, the inputs since its first start, and restored
//! by replaying them on a new server.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::{Arc, OnceLock};

use raft_driver::parts::Age;
use raft_driver::{Input, Request, Start};

pub(crate) const MAX_SERVERS: usize = 5;

/// Converts a server id to a zero-based index.
pub(crate) fn place(server: u64) -> usize {
    usize::try_from(server).map_or(usize::MAX, |server| server.wrapping_sub(1))
}

pub(crate) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The servers of a run. Ids up to `initial` are the initial members, and the others start outside the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Topology {
    pub(crate) servers: u64,
    pub(crate) initial: u64,
}

impl Topology {
    pub(crate) fn all_members(servers: u64) -> Topology {
        Topology { servers, initial: servers }
    }

    pub(crate) fn has_new_members(self) -> bool {
        self.initial < self.servers
    }
}

/// A server's input history, as a persistent linked list: paths share their prefixes.
#[derive(Clone)]
pub(crate) struct Path(Arc<Link>);

pub(crate) struct Link {
    pub(crate) server: u64,
    pub(crate) topology: Topology,
    last: Option<(Path, Arc<Input>)>,
    pub(crate) age: Age,
    /// A hash of the whole path. A collision cannot cause a false alarm, because findings are confirmed on fresh servers.
    pub(crate) key: u64,
    /// For a multithreaded server, the fingerprint of the state first observed after this path.
    pub(crate) seen: OnceLock<u64>,
}

impl std::ops::Deref for Path {
    type Target = Link;

    fn deref(&self) -> &Link {
        &self.0
    }
}

impl Path {
    pub(crate) fn first_start(server: u64, topology: Topology) -> Path {
        let (key, seen) = (hash(&(server, topology)), OnceLock::new());
        Path(Arc::new(Link { server, topology, last: None, age: Age::New, key, seen }))
    }

    pub(crate) fn then(&self, input: &Arc<Input>) -> Path {
        let Link { server, topology, age, key, .. } = *self.0;
        let age = age.after(matches!(**input, Input::Restart { .. }));
        let (last, key) = (Some((self.clone(), Arc::clone(input))), hash(&(key, input)));
        Path(Arc::new(Link { server, topology, last, age, key, seen: OnceLock::new() }))
    }

    /// Returns the proper prefixes, longest first.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &Path> {
        std::iter::successors(Some(self), |path| Some(&path.last.as_ref()?.0)).skip(1)
    }

    /// Returns the driver request that replays these inputs. If `from` is a proper prefix's `key`, it omits that prefix.
    pub(crate) fn request(&self, from: Option<u64>) -> Request {
        let (mut inputs, mut link) = (Vec::new(), &*self.0);
        let is_there = |link: &Link, inputs: &[_]| Some(link.key) == from && !inputs.is_empty();
        while let Some((before, input)) = link.last.as_ref().filter(|_| !is_there(link, &inputs)) {
            inputs.push(Arc::clone(input));
            link = &before.0;
        }
        let start = (!is_there(link, &inputs))
            .then(|| Start { id: link.server, servers: (1..=link.topology.initial).collect() });
        inputs.reverse();
        Request { start, inputs }
    }
}

impl Drop for Link {
    /// Drops a long path without recursion.
    fn drop(&mut self) {
        let mut last = self.last.take();
        while let Some(mut link) = last.and_then(|(path, _)| Arc::into_inner(path.0)) {
            last = link.last.take();
        }
    }
}
