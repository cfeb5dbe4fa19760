//! Distributed search: the connections between the processes that explore together.
//!
//! They work in rounds: each process sends one block to every other one, and waits for theirs. After a
//! round all processes know the same statuses, so all take the same decisions. Blocks go over TCP, one
//! connection for each pair of processes. The greeting says what is explored, and by how many processes;
//! others are refused before anything is sent. There is no encryption: the addresses belong to
//! a network that is trusted. An [`AllToAll`] can take the place of these connections.
//!
//! `timely` was considered. Its progress tracking is of no use to rounds, and it reports the loss of a
//! peer as a panic in a background thread, while the worker waits on.

mod all_to_all;
mod listen;

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::all_to_all::AllToAll;
use self::listen::{NAME_TIME, listen};
use crate::control::{Control, StopReason};
use crate::hash::content_hash;

/// The processes that explore together, and which of them this one is.
#[derive(Clone, Debug)]
pub struct Hosts {
    addresses: Vec<String>,
    process: usize,
    all_to_all: Option<Arc<dyn AllToAll>>,
}

/// The most processes that can explore together. Each has a connection to each other one.
pub const MOST_PROCESSES: usize = 1 << 10;

/// A list of hosts that is of no use.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostsError {
    /// A line is no address.
    #[error("{0:?} is not of the form host:port")]
    NotAnAddress(String),
    /// There are more than [`MOST_PROCESSES`].
    #[error("{0} addresses are listed, but the limit is {MOST_PROCESSES}")]
    TooMany(usize),
    /// The list has no such process.
    #[error("there is no process {process}: the {addresses} addresses are numbered from 0")]
    NoSuchProcess {
        /// The process that was asked for.
        process: usize,
        /// The number of addresses.
        addresses: usize,
    },
}

impl Hosts {
    /// Returns a list of processes. `addresses` has the address of every process, as `host:port`, in
    /// the same order for all; `process` is the place of this one, from 0 on.
    ///
    /// # Errors
    ///
    /// If there are too many addresses, none for this process, or one that is of another form.
    pub fn new(addresses: Vec<String>, process: usize) -> Result<Hosts, HostsError> {
        if addresses.len() > MOST_PROCESSES {
            return Err(HostsError::TooMany(addresses.len()));
        }
        if process >= addresses.len() {
            return Err(HostsError::NoSuchProcess { process, addresses: addresses.len() });
        }
        let is_address = |address: &String| {
            let parts = address.rsplit_once(':');
            parts.is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
        };
        match addresses.iter().find(|address| !is_address(address)) {
            Some(other) => Err(HostsError::NotAnAddress(other.clone())),
            None => Ok(Hosts { addresses, process, all_to_all: None }),
        }
    }

    /// Returns processes that are connected already.
    ///
    /// # Errors
    ///
    /// If there are too many.
    pub fn connected(all_to_all: Arc<dyn AllToAll>) -> Result<Hosts, HostsError> {
        let (process, count) = all_to_all.place();
        if count > MOST_PROCESSES {
            return Err(HostsError::TooMany(count));
        }
        let addresses = (0..count).map(rank).collect();
        Ok(Hosts { addresses, process, all_to_all: Some(all_to_all) })
    }

    /// Returns the place of this process, and the number of all.
    pub fn place(&self) -> (usize, usize) {
        (self.process, self.addresses.len())
    }
}

/// A failure of the exchange with other processes.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The process cannot listen at its own address.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The reason.
        source: io::Error,
    },
    /// A process explores something else, or counts the processes otherwise.
    #[error("the process at {address} {difference}")]
    Foreign {
        /// The address of the other process.
        address: String,
        /// What it does instead.
        difference: String,
    },
    /// The search was stopped before all processes were there.
    #[error("stopped while waiting for process {process} at {address}")]
    Stopped {
        /// The process that was not there.
        process: usize,
        /// Its address.
        address: String,
        /// The reason to stop.
        reason: StopReason,
    },
    /// The connection to a process was lost.
    #[error("lost process {process} at {address}: {source}")]
    Lost {
        /// The process.
        process: usize,
        /// Its address.
        address: String,
        /// The reason.
        source: io::Error,
    },
}

/// The connections to the other processes.
pub(crate) struct Peers {
    /// The place of this process.
    pub(crate) process: usize,
    /// By process; none for this one, and none at all beside an [`AllToAll`].
    links: Vec<Option<Link>>,
    all_to_all: Option<Arc<dyn AllToAll>>,
}

struct Link {
    address: String,
    stream: TcpStream,
    blocks: Receiver<io::Result<Vec<u8>>>,
}

/// What a process with another identity does.
const FOREIGN: &str = "runs a different search: the configuration, options or binary differ";

/// The first bytes of a greeting.
const MAGIC: [u8; 8] = *b"explore1";

/// The bytes of a greeting.
const GREETING: usize = 32;

/// The byte with which a process that has connected confirms the greetings.
const CONFIRMED: u8 = 1;

/// What a process says first.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Greeting {
    identity: u64,
    processes: u64,
    process: u64,
}

/// The time that a connected process has to greet. A stray connection must not hold up the others.
const GREETING_TIME: Duration = Duration::from_secs(5);

/// The time between two attempts to reach a process that is not there yet.
const RETRY: Duration = Duration::from_millis(100);

/// The time after which a machine counts as gone that acknowledges nothing.
#[cfg(target_os = "linux")]
const VANISHED: Duration = Duration::from_secs(30);

/// The largest block, in bytes. A round's states are far smaller.
const LARGEST_BLOCK: u64 = 4 << 30;

impl Peers {
    /// Returns a process that explores alone.
    pub(crate) fn alone() -> Peers {
        Peers { process: 0, links: vec![None], all_to_all: None }
    }

    /// Connects to all other processes. `identity` is equal for processes that explore the same.
    pub(crate) fn connect(
        hosts: &Hosts,
        identity: u64,
        control: &Control,
    ) -> Result<Peers, PeerError> {
        let Hosts { addresses, process, all_to_all } = hosts;
        if all_to_all.is_some() {
            let links = addresses.iter().map(|_| None).collect();
            return Peers { process: *process, links, all_to_all: all_to_all.clone() }
                .greet(identity);
        }
        let own =
            Greeting { identity, processes: addresses.len() as u64, process: *process as u64 };
        let mut streams: Vec<Option<TcpStream>> = addresses.iter().map(|_| None).collect();
        let later = process + 1..addresses.len();
        // The last process waits for nobody, so it need not listen.
        let listener = if later.is_empty() { None } else { Some(open_listener(hosts, control)?) };
        for (to, address) in addresses.iter().enumerate().take(*process) {
            streams[to] = Some(dial(address, to, own, control)?);
        }
        while let Some(listener) = &listener
            && let Some(absent) = later.clone().find(|other| streams[*other].is_none())
        {
            stop_if_asked(control, absent, &addresses[absent])?;
            control.progress.wait_for(format!("process {absent} at {}", addresses[absent]));
            match listener.accept() {
                Ok((stream, from)) => {
                    // A process that was started again takes the place of its earlier one.
                    if let Some((other, stream)) = welcome(stream, &from.to_string(), own)? {
                        streams[other] = Some(stream);
                    }
                }
                Err(_) => std::thread::sleep(RETRY),
            }
        }
        control.progress.begin();
        let links = streams.into_iter().zip(addresses).enumerate();
        let links = links.map(|(process, (stream, address))| {
            let lost = |source| PeerError::Lost { process, address: address.clone(), source };
            stream.map(|stream| Link::new(stream, address).map_err(lost)).transpose()
        });
        Ok(Peers { process: *process, links: links.collect::<Result<_, _>>()?, all_to_all: None })
    }

    /// Checks that all processes of an [`AllToAll`] explore the same.
    fn greet(mut self, identity: u64) -> Result<Peers, PeerError> {
        match self.share(identity)?.iter().position(|other| *other != identity) {
            Some(other) => {
                Err(PeerError::Foreign { address: rank(other), difference: FOREIGN.into() })
            }
            None => Ok(self),
        }
    }

    /// Returns the number of processes.
    pub(crate) fn count(&self) -> usize {
        self.links.len()
    }

    /// Sends a value to each process, this one included, and returns the values that each sent to this
    /// one. Fails if a process is lost.
    pub(crate) fn exchange<T: Serialize + DeserializeOwned>(
        &mut self,
        values: Vec<T>,
    ) -> Result<Vec<T>, PeerError> {
        // The value for this process stays as it is.
        let mut values: Vec<Option<T>> = values.into_iter().map(Some).collect();
        let mut own = values[self.process].take();
        let mut blocks = Vec::new();
        for (process, value) in values.into_iter().enumerate() {
            let block = value.map_or(Ok(Vec::new()), |value| encode(&value));
            blocks.push(block.map_err(|source| self.lost(process, source))?);
        }
        let blocks = match &self.all_to_all {
            Some(all) => all.exchange(blocks).map_err(|source| self.lost(self.process, source))?,
            None => self.exchange_over_links(blocks)?,
        };
        let decode = |(process, block): (usize, Vec<u8>)| {
            let own = own.take_if(|_| process == self.process);
            own.map_or_else(|| decode(&block), Ok).map_err(|source| self.lost(process, source))
        };
        blocks.into_iter().enumerate().map(decode).collect()
    }

    fn exchange_over_links(&mut self, blocks: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>, PeerError> {
        for (process, block) in blocks.into_iter().enumerate() {
            let sent = self.links[process].as_mut().map_or(Ok(()), |link| link.send(&block));
            sent.map_err(|source| self.lost(process, source))?;
        }
        let receive = |(process, link): (usize, &Option<Link>)| {
            let block = link.as_ref().map_or(Ok(Vec::new()), Link::receive);
            block.map_err(|source| self.lost(process, source))
        };
        self.links.iter().enumerate().map(receive).collect()
    }

    fn lost(&self, process: usize, source: io::Error) -> PeerError {
        let address = self.links[process].as_ref().map(|link| link.address.clone());
        PeerError::Lost { process, address: address.unwrap_or_else(|| rank(process)), source }
    }

    /// Returns the failure of a process that sends blocks which contradict each other.
    pub(crate) fn invalid_block(&self, process: usize) -> PeerError {
        self.lost(
            process,
            io::Error::new(io::ErrorKind::InvalidData, "received an inconsistent data block"),
        )
    }

    /// Sends one value to all processes and returns the values of all, this one included. Fails if a process is lost.
    pub(crate) fn share<T: Clone + Serialize + DeserializeOwned>(
        &mut self,
        value: T,
    ) -> Result<Vec<T>, PeerError> {
        self.exchange(vec![value; self.count()])
    }

    /// Returns whether something is true in every process. Fails if a process is lost.
    pub(crate) fn all(&mut self, is_true_here: bool) -> Result<bool, PeerError> {
        Ok(!self.share(is_true_here)?.contains(&false))
    }
}

impl Link {
    fn new(stream: TcpStream, address: &str) -> io::Result<Link> {
        // A machine that vanishes closes no connection.
        let keepalive = socket2::TcpKeepalive::new()
            .with_time(Duration::from_secs(10))
            .with_interval(Duration::from_secs(5))
            .with_retries(4);
        let socket = socket2::SockRef::from(&stream);
        socket.set_tcp_keepalive(&keepalive)?;
        // While sent bytes are not acknowledged, this limit is in force instead.
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(Some(VANISHED))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(None)?;
        let reader = BufReader::new(stream.try_clone()?);
        // No process is more than one round ahead.
        let (sender, blocks) = sync_channel(1);
        std::thread::Builder::new().spawn(move || read_blocks(reader, &sender))?;
        Ok(Link { address: address.to_owned(), stream, blocks })
    }

    fn send(&mut self, block: &[u8]) -> io::Result<()> {
        self.stream.write_all(&(block.len() as u64).to_le_bytes())?;
        self.stream.write_all(block)
    }

    fn receive(&self) -> io::Result<Vec<u8>> {
        self.blocks.recv().map_err(|_| io::Error::from(io::ErrorKind::UnexpectedEof))?
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        // Ends the thread that reads. It does not matter if the connection has gone already.
        let _ = self.stream.shutdown(std::net::Shutdown::Both);
    }
}

/// Returns what stands for the address of a process that has none.
fn rank(process: usize) -> String {
    format!("rank {process}")
}

fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    postcard::to_stdvec(&(type_tag::<T>(), value)).map_err(io::Error::other)
}

fn decode<T: DeserializeOwned>(block: &[u8]) -> io::Result<T> {
    let (tag, value) = postcard::take_from_bytes::<u64>(block).map_err(io::Error::other)?;
    if tag != type_tag::<T>() {
        return Err(io::Error::other("received data for a different step of the search"));
    }
    postcard::from_bytes(value).map_err(io::Error::other)
}

/// Returns a number for the type of a block's value. Processes that are out of step send different
/// types, and the bytes of one type may decode as another one.
fn type_tag<T>() -> u64 {
    content_hash(&std::any::type_name::<T>())
}

fn read_blocks(mut reader: impl Read, blocks: &SyncSender<io::Result<Vec<u8>>>) {
    loop {
        let block = read_block(&mut reader);
        let ended = block.is_err();
        if blocks.send(block).is_err() || ended {
            return;
        }
    }
}

fn read_block(reader: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 8];
    reader.read_exact(&mut length)?;
    let length = u64::from_le_bytes(length);
    if length > LARGEST_BLOCK {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "received a data block that is too large ({length} bytes; the limit is {} GiB), so the data is \
                 probably corrupt; if this happens again, please report this bug",
                LARGEST_BLOCK >> 30
            ),
        ));
    }
    read_exactly(reader, length)
}

/// Reads so many bytes. The buffer grows as they come, so a wrong length takes no memory.
pub(super) fn read_exactly(reader: &mut dyn Read, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if (reader.take(length).read_to_end(&mut bytes)? as u64) < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(bytes)
}

/// Returns what the name in an address stands for now.
fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
    Ok(address.to_socket_addrs()?.collect())
}

/// Listens at the address of this process.
fn open_listener(hosts: &Hosts, control: &Control) -> Result<TcpListener, PeerError> {
    let address = &hosts.addresses[hosts.process];
    let wait = |reason: &io::Error| {
        let minutes = NAME_TIME.as_secs() / 60;
        let what =
            format!("{address} to resolve to this machine, at most {minutes} minutes: {reason}");
        control.progress.wait_for(what);
        std::thread::sleep(RETRY);
        control.stopped().is_none()
    };
    let listener = listen(address, NAME_TIME, look_up, wait);
    let listener = listener.and_then(|listener| listener.set_nonblocking(true).map(|()| listener));
    listener.or_else(|source| {
        stop_if_asked(control, hosts.process, address)?;
        Err(PeerError::Listen { address: address.clone(), source })
    })
}

fn stop_if_asked(control: &Control, process: usize, address: &str) -> Result<(), PeerError> {
    let stopped = |reason| PeerError::Stopped { process, address: address.to_owned(), reason };
    control.stopped().map_or(Ok(()), |reason| Err(stopped(reason)))
}

/// Connects to a process, as soon as it listens.
fn dial(
    address: &str,
    process: usize,
    own: Greeting,
    control: &Control,
) -> Result<TcpStream, PeerError> {
    loop {
        stop_if_asked(control, process, address)?;
        let found = look_up(address);
        let why = found.as_ref().map_or_else(|error| format!(": {error}"), |_| String::new());
        control.progress.wait_for(format!("process {process} at {address}{why}"));
        let greeted = found.into_iter().flatten().find_map(|address| {
            let mut stream = TcpStream::connect_timeout(&address, GREETING_TIME).ok()?;
            Some((own.exchange(&mut stream).ok()?, stream))
        });
        if let Some((other, mut stream)) = greeted {
            own.check(other, Some(process as u64), address)?;
            if stream.write_all(&[CONFIRMED]).is_ok() {
                return Ok(stream);
            }
        }
        std::thread::sleep(RETRY);
    }
}

/// Greets a process that has connected. Returns its place; none if it is no process of any search.
fn welcome(
    mut stream: TcpStream,
    address: &str,
    own: Greeting,
) -> Result<Option<(usize, TcpStream)>, PeerError> {
    let greeted = stream.set_nonblocking(false).and_then(|()| own.exchange(&mut stream));
    let Ok(other) = greeted else {
        return Ok(None);
    };
    own.check(other, None, address)?;
    // The other may have given up before this process has read its greeting.
    let mut confirmed = [0];
    if stream.read_exact(&mut confirmed).is_err() || confirmed != [CONFIRMED] {
        return Ok(None);
    }
    Ok(usize::try_from(other.process).ok().map(|process| (process, stream)))
}

impl Greeting {
    /// Sends this greeting and receives the other.
    fn exchange(self, stream: &mut TcpStream) -> io::Result<Greeting> {
        stream.set_read_timeout(Some(GREETING_TIME))?;
        let fields = [self.identity, self.processes, self.process];
        let bytes: Vec<u8> =
            MAGIC.into_iter().chain(fields.into_iter().flat_map(u64::to_le_bytes)).collect();
        stream.write_all(&bytes)?;
        let mut received = [0; GREETING];
        stream.read_exact(&mut received)?;
        let words: Vec<[u8; 8]> = received.as_chunks().0.to_vec();
        let field = |place: usize| u64::from_le_bytes(words[place]);
        if words[0] != MAGIC {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(Greeting { identity: field(1), processes: field(2), process: field(3) })
    }

    /// Checks the greeting of another process. Processes that connect have later places.
    fn check(self, other: Greeting, expected: Option<u64>, address: &str) -> Result<(), PeerError> {
        let Greeting { process, processes, .. } = other;
        let difference = if processes != self.processes {
            format!("expects {processes} processes, but this process expects {}", self.processes)
        } else if let Some(expected) = expected.filter(|expected| *expected != process) {
            format!("is process {process}, not {expected}")
        } else if expected.is_none() && !(self.process + 1..self.processes).contains(&process) {
            format!(
                "connected as process {process}, which process {} does not expect",
                self.process
            )
        } else if other.identity != self.identity {
            FOREIGN.to_owned()
        } else {
            return Ok(());
        };
        Err(PeerError::Foreign { address: address.to_owned(), difference })
    }
}
