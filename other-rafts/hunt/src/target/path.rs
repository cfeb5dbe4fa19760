//! A server of somebody else's Raft cannot be copied. It is known by its *path*, the inputs since its first start, and
//! reached again by giving them to a new one.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::{Arc, OnceLock};

use raft_driver::parts::Age;
use raft_driver::{Input, Request, Start};

/// The most servers of a cluster.
pub(crate) const MOST_SERVERS: usize = 5;

/// Returns the place of a server, from 0 on.
pub(crate) fn place(server: u64) -> usize {
    usize::try_from(server).map_or(usize::MAX, |server| server.wrapping_sub(1))
}

pub(crate) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The servers of a run. The first ones found the cluster, and the others start outside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Roster {
    pub(crate) servers: u64,
    pub(crate) founders: u64,
}

impl Roster {
    pub(crate) fn of_founders(servers: u64) -> Roster {
        Roster { servers, founders: servers }
    }

    pub(crate) fn has_joiners(self) -> bool {
        self.founders < self.servers
    }
}

/// A server with its inputs since its first start. Paths share their beginnings.
#[derive(Clone)]
pub(crate) struct Path(Arc<Link>);

pub(crate) struct Link {
    pub(crate) server: u64,
    pub(crate) roster: Roster,
    last: Option<(Path, Arc<Input>)>,
    pub(crate) age: Age,
    /// A hash of all the above. Should two paths ever share one, new servers do not confirm what follows from that.
    pub(crate) key: u64,
    /// A hash of what the run has seen at its end, where a new server may get elsewhere.
    pub(crate) seen: OnceLock<u64>,
}

impl std::ops::Deref for Path {
    type Target = Link;

    fn deref(&self) -> &Link {
        &self.0
    }
}

impl Path {
    pub(crate) fn first_start(server: u64, roster: Roster) -> Path {
        let (key, seen) = (hash(&(server, roster)), OnceLock::new());
        Path(Arc::new(Link { server, roster, last: None, age: Age::New, key, seen }))
    }

    pub(crate) fn then(&self, input: &Arc<Input>) -> Path {
        let Link { server, roster, age, key, .. } = *self.0;
        let age = age.after(matches!(**input, Input::Restart { .. }));
        let (last, key) = (Some((self.clone(), Arc::clone(input))), hash(&(key, input)));
        Path(Arc::new(Link { server, roster, last, age, key, seen: OnceLock::new() }))
    }

    /// Returns its beginnings, the longest first.
    pub(crate) fn beginnings(&self) -> impl Iterator<Item = &Path> {
        std::iter::successors(Some(self), |path| Some(&path.last.as_ref()?.0)).skip(1)
    }

    /// Returns the request that takes a server to the end of this path, from the path that it has taken.
    pub(crate) fn request(&self, from: Option<u64>) -> Request {
        let (mut inputs, mut link) = (Vec::new(), &*self.0);
        let is_there = |link: &Link, inputs: &[_]| Some(link.key) == from && !inputs.is_empty();
        while let Some((before, input)) = link.last.as_ref().filter(|_| !is_there(link, &inputs)) {
            inputs.push(Arc::clone(input));
            link = &before.0;
        }
        let start = (!is_there(link, &inputs))
            .then(|| Start { id: link.server, servers: (1..=link.roster.founders).collect() });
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
