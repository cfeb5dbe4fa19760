//! Random numbers that cross thresholds.
//!
//! Code goes wrong from a size on, or where a number is cut to fewer bits. So sizes are spread over all orders of
//! magnitude, and numbers and their differences lie at the edges of powers of two. An edge of a high power is one of
//! all lower powers too.

use std::collections::BTreeSet;

use raft_core::{Bytes, NUMBER_LIMIT, NodeId};

/// The sizes of the longest lists in a walk, each with its share of 10,000 walks. Time goes with the size.
const SCALES: [(u64, u64); 8] = [
    (5, 3000),
    (20, 2400),
    (80, 1900),
    (300, 1400),
    (1300, 850),
    (5000, 390),
    (18_000, 45),
    (HUGE, 15),
];

/// The same for the longest command, context or handle of a state or of an input.
const BYTES: [(u64, u64); 5] =
    [(0, 8000), (600, 1600), (10_000, 300), (80_000, 90), (1_200_000, 10)];

/// More than 16 bits can count.
const HUGE: u64 = 70_000;

/// The source of all choices of a walk.
pub(super) struct Dice {
    random: fastrand::Rng,
    /// The size of the longest list.
    pub(super) scale: u64,
    /// The servers that states and inputs name.
    pub(super) servers: Vec<NodeId>,
    /// The chance in percent that the server itself, the first of those, is in a configuration.
    pub(super) belongs: u64,
    /// The length of the longest command, context or handle.
    bytes: u64,
}

impl Dice {
    /// Without a `scale`, the seed chooses one.
    pub(super) fn new(seed: u64, scale: Option<u64>) -> Dice {
        let random = fastrand::Rng::with_seed(seed);
        let mut dice = Dice { random, scale: 0, servers: Vec::new(), belongs: 0, bytes: 0 };
        dice.scale = scale.unwrap_or_else(|| dice.weighted(&SCALES));
        // Every step carries the bytes of the state.
        dice.bytes = dice.weighted(&BYTES[..4]);
        dice.belongs = dice.weighted(&[(100, 45), (75, 40), (20, 15)]);
        let limit = dice.weighted(&[(3, 25), (5, 25), (12, 38), (dice.scale.min(300), 12)]);
        // A leader may send its whole log to each of them.
        let limit = limit.min(2 * HUGE / (dice.scale + dice.bytes / 16)).max(3);
        let count = dice.uniform(limit.div_ceil(2), limit);
        let style = dice.uniform(0, 3);
        let mut servers = BTreeSet::new();
        for number in 1..=count {
            servers.insert(NodeId(match style {
                0 => dice.any(),
                // These are equal in their low bits.
                1 => dice.uniform(0, 1).wrapping_add(number << dice.pick(&[6, 8, 16, 32, 56])),
                _ => number,
            }));
        }
        dice.servers = servers.into_iter().collect();
        dice.random.shuffle(&mut dice.servers);
        dice
    }

    /// Chooses the length of bytes for the next input. Returns whether they are too long to keep.
    pub(super) fn vary_bytes(&mut self) -> bool {
        self.bytes = self.weighted(&BYTES).min(15_000_000 / self.servers.len() as u64);
        self.bytes > 10_000
    }

    pub(super) fn percent(&mut self, chance: u64) -> bool {
        self.uniform(1, 100) <= chance
    }

    /// Returns a chance in percent for all items of a list. Without that, no long list would be of one kind.
    pub(super) fn chance(&mut self, usual: u64) -> u64 {
        self.weighted(&[(usual, 6), (0, 1), (100, 2)])
    }

    /// Returns a number from `lowest` to `highest`; `lowest` if there is none.
    pub(super) fn uniform(&mut self, lowest: u64, highest: u64) -> u64 {
        self.random.u64(lowest..=highest.max(lowest))
    }

    pub(super) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.random.usize(..items.len())]
    }

    pub(super) fn weighted<T: Copy>(&mut self, items: &[(T, u64)]) -> T {
        let (lot, mut sum) = (self.uniform(1, items.iter().map(|it| it.1).sum()), 0);
        let reaches = |(_, weight): &&(T, u64)| {
            sum += weight;
            sum >= lot
        };
        items.iter().find(reaches).unwrap_or(&items[0]).0
    }

    /// Returns a number up to `limit`. All orders of magnitude are equally likely.
    fn spread(&mut self, limit: u64) -> u64 {
        let bits = self.random.u32(0..=limit.max(1).ilog2());
        self.uniform((1 << bits) - 1, (u64::MAX >> (63 - bits)).min(limit)).min(limit)
    }

    /// Returns a number up to `limit` that is a power of two or a round decimal one, or is next to one.
    pub(super) fn edge(&mut self, limit: u64) -> u64 {
        let (two, ten) = (limit.max(1).ilog2(), limit.max(1).ilog10());
        let round = match self.uniform(0, 5) {
            0 => 10_u64.pow(self.random.u32(0..=ten)).saturating_mul(self.pick(&[1, 1, 2, 5])),
            1 => 1 << self.pick(&[7, 8, 15, 16, 31, 32]).min(two),
            2 => 1 << two,
            _ => 1 << self.random.u32(0..=two),
        };
        round.saturating_add_signed(self.pick(&[-1, 0, 0, 1])).min(limit)
    }

    /// Returns a distance between two numbers, up to `limit`.
    pub(super) fn distance(&mut self, limit: u64) -> u64 {
        match self.uniform(0, 9) {
            0..=3 => self.uniform(0, limit.min(3)),
            4..=6 => self.edge(limit),
            _ => self.spread(limit),
        }
    }

    /// Returns the size of a list. It is tiny, or anything up to the scale of the walk and `limit`.
    pub(super) fn size(&mut self, limit: u64) -> u64 {
        let limit = limit.min(self.scale);
        match self.uniform(0, 9) {
            0..=2 => self.uniform(0, limit.min(3)),
            3 => self.spread(limit),
            4 | 5 => self.edge(limit),
            _ => self.large(limit),
        }
    }

    /// Returns a size that is mostly above the round numbers near `limit`.
    pub(super) fn large(&mut self, limit: u64) -> u64 {
        let lowest = if self.percent(60) { limit - limit / 16 } else { limit / 4 };
        self.uniform(lowest, limit)
    }

    /// Returns the beginning of a range of `length` numbers. Most of these ranges lie across an edge.
    pub(super) fn start(&mut self, length: u64) -> u64 {
        match self.uniform(0, 99) {
            0..20 => 0,
            20..30 => self.uniform(1, 5),
            30..40 => self.spread(NUMBER_LIMIT / 2),
            // What is beyond the limit of messages can only grow in the server itself.
            40..43 => NUMBER_LIMIT.saturating_sub(self.within(0, length + 3)),
            _ => self.edge(NUMBER_LIMIT / 2).saturating_sub(self.within(0, length + 3)),
        }
    }

    /// Returns any number that the type has.
    pub(super) fn any(&mut self) -> u64 {
        if self.percent(10) { u64::MAX - self.uniform(0, 2) } else { self.distance(u64::MAX) }
    }

    /// Returns a number from `lowest` to `highest`, often at a telling distance from one of them.
    pub(super) fn within(&mut self, lowest: u64, highest: u64) -> u64 {
        let width = highest.saturating_sub(lowest);
        match self.uniform(0, 9) {
            0..=2 => lowest + self.distance(width),
            3..=6 => lowest + width - self.distance(width),
            // The roundest number of the range, or the one before it.
            7 if width > 0 => {
                let bits = (lowest ^ highest).ilog2();
                (highest >> bits << bits) - self.uniform(0, 1)
            }
            _ => self.uniform(lowest, highest),
        }
    }

    /// Returns another number: a neighbour, or one that differs in high bits alone, or any.
    pub(super) fn beside(&mut self, number: u64) -> u64 {
        let distance = match self.uniform(0, 9) {
            0..=4 => 1,
            5..=7 => self.edge(NUMBER_LIMIT / 2).max(1),
            8 => self.spread(NUMBER_LIMIT).max(1),
            _ => return self.any(),
        };
        let below = number.checked_sub(distance).filter(|_| self.percent(50));
        below.unwrap_or(number.saturating_add(distance))
    }

    /// Returns `number` with a chance in percent, and otherwise one beside it.
    pub(super) fn mostly(&mut self, chance: u64, number: u64) -> u64 {
        if self.percent(chance) { number } else { self.beside(number) }
    }

    /// Returns up to `count` different numbers from `lowest` to `highest`, in ascending order.
    pub(super) fn ascending(&mut self, count: u64, lowest: u64, highest: u64) -> Vec<u64> {
        let count = count.min((highest + 1).saturating_sub(lowest));
        let mut spare = (highest + 1).saturating_sub(lowest) - count;
        let mut next = lowest;
        let mut number = |place| {
            let gap = match place {
                0 => self.within(0, spare),
                _ if self.uniform(1, count) <= 4 => self.distance(spare),
                _ => 0,
            };
            (spare, next) = (spare - gap, next + gap + 1);
            next - 1
        };
        (0..count).map(&mut number).collect()
    }

    pub(super) fn server(&mut self) -> NodeId {
        self.servers[self.random.usize(..self.servers.len())]
    }

    /// Returns one of some servers, and now and then any other.
    pub(super) fn one_of(&mut self, servers: impl IntoIterator<Item = NodeId>) -> NodeId {
        let servers: Vec<_> = servers.into_iter().collect();
        if !servers.is_empty() && self.percent(92) {
            return self.pick(&servers);
        }
        let server = self.server();
        NodeId(self.mostly(60, server.0))
    }

    /// Returns `count` of some servers, or all of them.
    pub(super) fn some_of(
        &mut self,
        count: u64,
        servers: impl IntoIterator<Item = NodeId>,
    ) -> BTreeSet<NodeId> {
        let mut servers: Vec<_> = servers.into_iter().collect();
        self.random.shuffle(&mut servers);
        servers.into_iter().take(length(count)).collect()
    }

    /// Returns one of `count` commands, contexts or handles that share the bytes of the walk.
    pub(super) fn bytes(&mut self, count: u64) -> Bytes {
        let limit = match self.uniform(0, count.max(2)) {
            0 => self.bytes,
            _ if self.percent(30) => self.bytes / count.max(1),
            _ => 0,
        };
        let mut bytes = vec![0; length(self.within(0, limit.max(2)))];
        self.random.fill(&mut bytes);
        bytes.into()
    }
}

/// Converts a number to a length or a place in a list.
pub(super) fn length(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
