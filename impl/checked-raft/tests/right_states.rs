//! A correct state with all that could mislead the check.

use std::collections::{BinaryHeap, HashMap, HashSet, VecDeque};
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use checked_raft::proptest::prelude::*;
use checked_raft::{Check, State};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
struct Shop {
    tags: HashMap<(u8, char), HashSet<String>>,
    bids: BinaryHeap<u128>,
    #[serde(default, skip_serializing_if = "VecDeque::is_empty")]
    visitors: VecDeque<IpAddr>,
    notes: Vec<serde_json::Value>,
    #[serde(flatten)]
    prices: Prices,
    /// A cache, which queries fill and a snapshot leaves out.
    #[serde(skip)]
    count: OnceLock<usize>,
    /// For a log. No result depends on it.
    #[serde(skip)]
    changed: Option<Instant>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Prices {
    rate: f64,
    lease: Option<Duration>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Command {
    Tag { shelf: u8, tag: String },
    Bid { amount: u64 },
    Sell,
    Rate { rate: f64 },
    Visit { host: u8, now: Duration },
}

#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    Tags(HashSet<String>),
    Sold(Result<u128, ()>),
    Rate(f64),
    Seen(Option<Duration>),
}

impl State for Shop {
    type Command = Command;
    type Answer = Answer;
    type Query = ();
    type Reply = (usize, f64, HashMap<(u8, char), HashSet<String>>);

    fn apply(&mut self, command: Command) -> Answer {
        (self.count, self.changed) = (OnceLock::new(), Some(Instant::now()));
        match command {
            Command::Tag { shelf, tag } => {
                let tags = self.tags.entry((shelf, '\'')).or_default();
                tags.insert(tag);
                Answer::Tags(tags.clone())
            }
            Command::Bid { amount } => {
                self.bids.push(u128::from(amount) << 40);
                Answer::Seen(None)
            }
            Command::Sell => Answer::Sold(self.bids.pop().ok_or(())),
            Command::Rate { rate } => Answer::Rate(std::mem::replace(&mut self.prices.rate, rate)),
            Command::Visit { host, now } => {
                self.notes.push(serde_json::json!({ "host": host, "name": null }));
                self.visitors.push_back([10, 0, 0, host].into());
                Answer::Seen(self.prices.lease.replace(now))
            }
        }
    }

    fn query(&self, (): ()) -> Self::Reply {
        let count = self.count.get_or_init(|| self.tags.values().map(HashSet::len).sum());
        (*count, self.prices.rate, self.tags.clone())
    }
}

#[test]
fn hash_maps_caches_odd_numbers_and_the_attributes_of_serde_are_not_accused() {
    let tag =
        prop::sample::select(&["a", "b, c", "\"}", "d: e", "\\", "é\n"]).prop_map(String::from);
    let commands = prop_oneof![
        3 => (0..3_u8, tag).prop_map(|(shelf, tag)| Command::Tag { shelf, tag }),
        1 => any::<u64>().prop_map(|amount| Command::Bid { amount }),
        1 => Just(Command::Sell),
        1 => prop_oneof![Just(f64::NAN), Just(-0.0), any::<f64>()].prop_map(|rate| Command::Rate { rate }),
        1 => any::<(u8, Duration)>().prop_map(|(host, now)| Command::Visit { host, now }),
    ];
    Check::<Shop>::new(commands, Just(()))
        .regressions(None)
        .seed(1)
        .runs_alone(raft_testing::by_tier([40, 500, 3000]))
        .cluster_runs(raft_testing::by_tier([1, 5]))
        .run()
        .unwrap();
}
