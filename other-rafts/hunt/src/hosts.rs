//! The real servers of one thread: a connection to the driver for each, and a cache of their answers.
//!
//! A server of somebody else's Raft cannot be copied. It is known by its path, the inputs since its first start, and
//! reached again by giving them to a new one. Nothing here compares views, so they need not be complete.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::Arc;

use raft_driver::parts::{Age, normalise};
use raft_driver::{Answer, Connection, Driver, DriverError, Input, Output, Request, Start, View};
use rustc_hash::FxHashMap;

use crate::clock::{Clock, out_of_time};
use crate::network::Packet;

/// The most servers of a cluster.
pub(crate) const MOST_SERVERS: usize = 5;

/// The most answers in the cache. Then it begins anew.
const MOST_ANSWERS: usize = 2_000;

/// Returns the place of a server, from 0 on.
pub(crate) fn place(server: u64) -> usize {
    usize::try_from(server).map_or(usize::MAX, |server| server.wrapping_sub(1))
}

/// A server with its inputs since its first start. Paths share their beginnings.
#[derive(Clone)]
pub(crate) struct Path(Arc<Link>);

struct Link {
    server: u64,
    servers: u64,
    last: Option<(Path, Arc<Input>)>,
    age: Age,
    /// A hash of all the above. Should two paths ever share one, new servers do not confirm what follows from that.
    key: u64,
}

impl Path {
    pub(crate) fn first_start(server: u64, servers: u64) -> Path {
        let key = hash(&(server, servers));
        Path(Arc::new(Link { server, servers, last: None, age: Age::New, key }))
    }

    pub(crate) fn then(&self, input: &Arc<Input>) -> Path {
        let Link { server, servers, age, key, .. } = *self.0;
        let age = age.after(matches!(**input, Input::Restart { .. }));
        let (last, key) = (Some((self.clone(), Arc::clone(input))), hash(&(key, input)));
        Path(Arc::new(Link { server, servers, last, age, key }))
    }

    /// Returns the request that takes a server to the end of this path, from the path that it has taken.
    fn request(&self, from: Option<u64>) -> Request {
        let (mut inputs, mut link) = (Vec::new(), &*self.0);
        let is_there = |link: &Link, inputs: &[_]| Some(link.key) == from && !inputs.is_empty();
        while let Some((before, input)) = link.last.as_ref().filter(|_| !is_there(link, &inputs)) {
            inputs.push(Arc::clone(input));
            link = &before.0;
        }
        let start = (!is_there(link, &inputs))
            .then(|| Start { id: link.server, servers: (1..=link.servers).collect() });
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

pub(crate) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// What a server does at the last input of a path.
pub(crate) enum Reaction {
    Done {
        view: Arc<View>,
        /// The messages.
        sent: Vec<Arc<Packet>>,
        /// All else that it puts out.
        output: Output,
    },
    Panicked(String),
}

#[derive(Default)]
struct Host<'d> {
    connection: Option<Box<dyn Connection + 'd>>,
    /// The key of the path that its server has taken, if that can go on.
    at: Option<u64>,
}

/// The servers of one thread.
pub(crate) struct Hosts<'d> {
    driver: &'d dyn Driver,
    slots: [Host<'d>; MOST_SERVERS],
    answers: FxHashMap<u64, Arc<Reaction>>,
    pub(crate) clock: Option<Clock<'d>>,
    /// Whether steps fail as soon as the time is over. Otherwise they fail when it is overdue.
    pub(crate) explores: bool,
    /// Whether the last step has failed for one of these reasons.
    pub(crate) is_cut_off: bool,
    /// The number of steps, also of those that the cache has answered. So it is the same in every hunt with one seed.
    pub(crate) steps: u64,
    /// The number of requests to the driver.
    pub(crate) requests: u64,
}

impl<'d> Hosts<'d> {
    pub(crate) fn new(driver: &'d dyn Driver) -> Hosts<'d> {
        let (slots, answers) = Default::default();
        let (explores, is_cut_off) = (false, false);
        Hosts { driver, slots, answers, clock: None, explores, is_cut_off, steps: 0, requests: 0 }
    }

    /// Takes connections in the place of its own, which it returns.
    pub(crate) fn exchange(
        &mut self,
        connections: impl IntoIterator<Item = Box<dyn Connection + 'd>>,
    ) -> Vec<Box<dyn Connection + 'd>> {
        let mut new = connections.into_iter();
        let replace = |host| std::mem::replace(host, Host { connection: new.next(), at: None });
        self.slots.iter_mut().map(replace).filter_map(|host| host.connection).collect()
    }

    /// Forgets all answers and servers, so that the next run is taken by new ones.
    pub(crate) fn forget(&mut self) {
        self.answers.clear();
        self.slots.iter_mut().for_each(|host| host.at = None);
    }

    /// Returns the connection for a server.
    pub(crate) fn connection(&mut self, server: u64) -> Result<&mut dyn Connection, DriverError> {
        let slot = &mut self.slots[place(server)].connection;
        let connection = slot.take().map_or_else(|| self.driver.connect(), Ok)?;
        Ok(&mut **slot.insert(connection))
    }

    pub(crate) fn reaction(&mut self, path: &Path) -> Result<Arc<Reaction>, DriverError> {
        if let Some(clock) = self.clock {
            self.is_cut_off = if self.explores { clock.is_over() } else { clock.is_overdue() };
            if self.is_cut_off {
                return Err(out_of_time());
            }
            clock.control.progress.add(0, 1);
        }
        self.steps += 1;
        if let Some(known) = self.answers.get(&path.0.key) {
            return Ok(Arc::clone(known));
        }
        let reaction = Arc::new(self.ask(path).map_err(|error| {
            self.slots[place(path.0.server)] = Host::default();
            let request = error.request.as_ref().map(|_| path.request(None).to_string());
            DriverError { request, ..error }
        })?);
        if self.answers.len() == MOST_ANSWERS {
            self.answers.clear();
        }
        self.answers.insert(path.0.key, Arc::clone(&reaction));
        Ok(reaction)
    }

    fn ask(&mut self, path: &Path) -> Result<Reaction, DriverError> {
        let Link { server, servers, age, key, .. } = *path.0;
        let request = path.request(self.slots[place(server)].at.take());
        self.requests += 1;
        let (mut output, mut view) = match self.connection(server)?.ask(&request)? {
            Answer::Done(output, view) => (output, view),
            Answer::Panicked(text) => return Ok(Reaction::Panicked(text)),
        };
        normalise(&mut output, &mut view, servers, age)
            .map_err(|error| DriverError { request: Some(request.to_string()), ..error })?;
        self.slots[place(server)].at = Some(key);
        let sent = output.sent.drain(..).map(|sent| Packet::new(server, &view, sent)).collect();
        Ok(Reaction::Done { view: view.into(), sent, output })
    }
}
