//! A small cluster in memory that keeps node logs. It has the queues of a real stepper. Its scheduler
//! loses, repeats and reorders messages, kills servers, and cuts the last lines of the logs of
//! killed servers.

use raft_core::{
    Bytes, Config, Entry, Index, Input, LeaderStability, Limits, Message, NodeId, Payload,
    PersistentState, ReadId, TermAt,
};

use super::logs::{Logs, line_of};
use super::server::{Logged, Server};

/// The number of bytes of entries that a transport of these tests sends in one piece.
const PIECE: usize = 80 << 10;

/// Random numbers: the `SplitMix64` generator.
#[derive(Clone, Debug)]
pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns one of `0..count`.
    pub(crate) fn below(&mut self, count: usize) -> usize {
        usize::try_from(self.next() % count.max(1) as u64).expect("it is below a usize")
    }

    /// Returns `true` in `percent` of 100 cases.
    pub(crate) fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }
}

/// A cluster of three servers.
#[derive(Debug)]
pub(crate) struct Cluster {
    servers: Vec<Server>,
    network: Vec<(NodeId, NodeId, Message)>,
    pub(crate) logs: Logs,
    dice: Dice,
    value_size: usize,
    next: u64,
}

pub(crate) fn config(id: u64) -> Config {
    let limits = Limits { batch: 4, window: 8, reads: 3 };
    Config {
        id: NodeId(id),
        voters: (1..=3).map(NodeId).collect(),
        limits,
        stability: LeaderStability::off(),
        variant: raft_core::Variant::default(),
    }
}

impl Cluster {
    /// Creates a cluster of three servers that start for the first time.
    pub(crate) fn boot(seed: u64, value_size: usize) -> Cluster {
        let mut cluster = Cluster {
            servers: Vec::new(),
            network: Vec::new(),
            logs: Logs::new(3),
            dice: Dice(seed),
            value_size,
            next: 0,
        };
        for place in 0..3 {
            let server = cluster.start(place, PersistentState::default(), Index::ZERO, "");
            cluster.servers.push(server);
        }
        cluster
    }

    /// Creates a cluster, and runs it for a number of steps.
    pub(crate) fn ran(seed: u64, steps: usize) -> Cluster {
        let mut cluster = Cluster::boot(seed, 8);
        cluster.run(steps);
        cluster
    }

    pub(crate) fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            self.something_happens();
        }
    }

    fn start(&mut self, place: usize, disk: PersistentState, applied: Index, cut: &str) -> Server {
        let (server, start) = Server::start(config(place as u64 + 1), disk, applied);
        self.logs.files[place].push(format!("{cut}{}", line_of(&start.record)));
        server
    }

    fn something_happens(&mut self) {
        let place = self.dice.below(3);
        let leads = self.servers[place].node.is_leader();
        match self.dice.below(100) {
            0..=49 => self.deliver(),
            50..=69 => self.sync(place),
            70..=79 => self.apply(place),
            80..=87 if leads => self.propose(place),
            88..=90 if leads => {
                self.next += 1;
                self.input(place, Input::Read { id: ReadId(self.next) });
            }
            91..=94 if leads => self.input(place, Input::Heartbeat),
            95 => self.snapshot(place),
            96 => self.kill(place),
            97 if !leads && !self.servers.iter().any(|server| server.node.is_leader()) => {
                self.input(place, Input::ElectionTimeout);
            }
            98 if self.dice.chance(30) => self.input(place, Input::ElectionTimeout),
            _ => {}
        }
    }

    fn deliver(&mut self) {
        if self.network.is_empty() {
            return;
        }
        let chosen = self.dice.below(self.network.len().min(6));
        let (from, to, message) = if self.dice.chance(8) {
            self.network[chosen].clone()
        } else {
            self.network.remove(chosen)
        };
        if self.dice.chance(5) {
            return;
        }
        let place = usize::try_from(to.0 - 1).expect("one of three");
        for message in in_pieces(message) {
            self.input(place, Input::Receive { from, message });
        }
    }

    fn propose(&mut self, place: usize) {
        let command = |number: u64| {
            let mut bytes = format!("{number}").into_bytes();
            bytes.resize(self.value_size.max(bytes.len()), b'.');
            Bytes::from(bytes)
        };
        let count = 1 + self.dice.next() % 3;
        let commands = (self.next + 1..=self.next + count).map(command).collect();
        self.next += count;
        self.input(place, Input::Propose { commands });
    }

    fn sync(&mut self, place: usize) {
        let count = self.servers[place].writes.len();
        if count > 0
            && let Some(report) = self.servers[place].sync(1 + self.dice.below(count))
        {
            self.input(place, report);
        }
    }

    fn apply(&mut self, place: usize) {
        let random = self.dice.next();
        let part = |count| 1 + usize::try_from(random % count as u64).expect("at most the count");
        if let Some(report) = self.servers[place].apply(part) {
            self.input(place, report);
        }
    }

    fn snapshot(&mut self, place: usize) {
        let node = &self.servers[place].node;
        let index = node.last_applied;
        let TermAt::Present(term) = node.log.term_at(index) else { return };
        if index > node.log.base().index {
            let handle = Bytes::from(format!("snapshot-{index}-{term}-7-deadbeef").as_str());
            self.input(place, Input::SnapshotTaken { index, handle });
        }
    }

    /// Kills a server, and starts it again. Any number of the oldest writes have reached the disk.
    /// The state machine has lost some of its latest entries. The log may end with a line that is
    /// cut short.
    fn kill(&mut self, place: usize) {
        let cut = if self.dice.chance(50) { self.cut_line(place) } else { String::new() };
        let kept = self.dice.below(self.servers[place].writes.len() + 1);
        let server = &mut self.servers[place];
        let mut disk = server.disk.clone();
        server.writes.iter().take(kept).for_each(|(_, write)| disk.write(write));
        let (base, max) = (disk.log.base().index, server.applied);
        let lost = self.dice.next() % (max.since(base) + 1);
        let applied = Index(max.0.saturating_sub(lost)).max(base);
        self.servers[place] = self.start(place, disk, applied, &cut);
    }

    /// Stops all servers, drops all messages in the network, and begins new logs.
    pub(crate) fn stop_and_begin_new_logs(&mut self) {
        self.network.clear();
        self.logs = Logs::new(3);
        (0..3).for_each(|place| self.kill(place));
        for file in &mut self.logs.files {
            let start = file[0].find("{\"schema\"").expect("it is a start");
            file[0].drain(..start);
        }
    }

    /// Returns the beginning of one more line of a server, for a step that no other server has
    /// seen.
    pub(crate) fn cut_line(&mut self, place: usize) -> String {
        let whole = self.next_line(place);
        let length = 1 + self.dice.below(whole.len() - 1);
        whole[..length].to_owned()
    }

    /// Returns one more line of a server, for a step that no other server has seen.
    pub(crate) fn next_line(&mut self, place: usize) -> String {
        let mut server = self.servers[place].clone();
        let input = if server.node.is_leader() { Input::Heartbeat } else { Input::ElectionTimeout };
        line_of(&server.input(input).record)
    }

    fn input(&mut self, place: usize, input: Input) {
        let Logged { record, left } = self.servers[place].input(input);
        let from = self.servers[place].node.id();
        self.network.extend(left.into_iter().map(|(to, message)| (from, to, message)));
        self.logs.files[place].push(line_of(&record));
    }
}

/// Splits a large AppendEntries as a transport does.
fn in_pieces(message: Message) -> Vec<Message> {
    let Message::AppendEntries(whole) = message else { return vec![message] };
    let bytes = |entry: &Entry| match &entry.payload {
        Payload::Noop | Payload::Membership(_) => 0,
        Payload::Command(command) => command.as_slice().len(),
    };
    let mut pieces = vec![raft_core::AppendEntries { entries: Vec::new(), ..whole.clone() }];
    let mut room = PIECE;
    for entry in whole.entries {
        let piece = pieces.last_mut().expect("there is one");
        if bytes(&entry) > room && !piece.entries.is_empty() {
            let mut next = raft_core::AppendEntries { entries: Vec::new(), ..piece.clone() };
            next.prev_log.index = piece.prev_log.index.plus(piece.entries.len());
            next.prev_log.term = piece.entries.last().expect("it holds some").term;
            pieces.push(next);
            room = PIECE;
        }
        room = room.saturating_sub(bytes(&entry));
        pieces.last_mut().expect("there is one").entries.push(entry);
    }
    pieces.into_iter().map(Message::AppendEntries).collect()
}
