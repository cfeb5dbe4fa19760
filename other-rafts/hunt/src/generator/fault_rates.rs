//! Chooses the fault rates of one run. Most rates are 0, because frequent faults of all kinds mask each other (swarm
//! testing: Groce et al., 2012).

use fastrand::Rng;
use raft_driver::Offers;

use crate::cluster::{Capabilities, Feature, FeatureSet};

/// The order in which messages arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Order {
    #[default]
    Sent,
    /// Any order that keeps each connection FIFO.
    OfConnections,
    Any,
}

/// The probability of each fault at each opportunity, in percent. The default is no faults.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FaultRates {
    pub(crate) order: Order,
    /// A message is lost.
    pub(crate) loss: u8,
    /// A lost or already delivered message arrives.
    pub(crate) late: u8,
    /// Messages in flight are kept, rather than dropped, when an election begins.
    pub(crate) delay: u8,
    /// A leader sends heartbeats before it has the answers to earlier ones.
    pub(crate) early_heartbeat: u8,
    /// A one-way partition hides a follower's responses during replication.
    pub(crate) mute: u8,
    pub(crate) crash: u8,
    /// A server crashes between its writes.
    pub(crate) torn: u8,
    /// Whether crashes between writes are more likely in kinds of step that have rarely had one.
    pub(crate) tears_rare_steps: bool,
    /// A second server campaigns at the same time.
    pub(crate) rival: u8,
    pub(crate) snapshot: u8,
    pub(crate) read: u8,
    pub(crate) change: u8,
    pub(crate) transfer: u8,
    /// A leader's check-quorum timer fires, or a follower's contact with its leader expires. In a timed run, time passes.
    pub(crate) timer: u8,
    /// The probabilities of the optional parts of an isolation scenario: `seldom` if unusual, `mostly` if usual.
    pub(crate) seldom: u8,
    pub(crate) mostly: u8,
    pub(crate) host: HostFaultRates,
}

/// The rates of the faults outside the protocol: in background jobs, I/O and clients. In percent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HostFaultRates {
    /// A server starts to delay one kind of background job.
    pub(crate) hold: u8,
    /// A delayed job stays pending even after all messages are delivered.
    pub(crate) lag: u8,
    /// A server crashes while it has a delayed job pending.
    pub(crate) cut: u8,
    /// An I/O operation fails. Unless this is 0, the rate is higher in kinds of step that have rarely failed.
    pub(crate) error: u8,
    /// Whether a delayed job is more likely in kinds of step that have rarely had one.
    pub(crate) favours_rare_steps: bool,
    /// The probability that a client retries an earlier command instead of proposing a new one.
    pub(crate) retry: u8,
    /// A client sends its request to a random server.
    pub(crate) stray: u8,
}

impl HostFaultRates {
    /// Draws the rates of one run. Features that the driver does not offer get 0, and consume no random numbers.
    fn draw(rng: &mut Rng, offers: &Offers) -> HostFaultRates {
        let (holds, fails) = (!offers.jobs.is_empty() && rng.bool(), offers.errors && rng.bool());
        let mut rate = |is_on: bool, choices: &[u8]| {
            if is_on { choices[rng.usize(..choices.len())] } else { 0 }
        };
        HostFaultRates {
            hold: rate(holds, &[2, 5, 15, 40]),
            lag: rate(holds, &[0, 30, 70, 95]),
            cut: rate(holds, &[0, 0, 5, 25]),
            error: rate(fails, &[1, 1, 3, 15]),
            favours_rare_steps: rate(holds, &[0, 1]) == 1,
            retry: rate(offers.retries, &[0, 30, 60]),
            stray: rate(offers.any_server, &[0, 0, 10]),
        }
    }

    fn plain(offers: &Offers) -> HostFaultRates {
        let rate = |is_on, rate| if is_on { rate } else { 0 };
        let holds = !offers.jobs.is_empty();
        HostFaultRates {
            hold: rate(holds, 3),
            lag: rate(holds, 30),
            cut: rate(holds, 3),
            error: rate(offers.errors, 2),
            favours_rare_steps: false,
            retry: rate(offers.retries, 30),
            stray: rate(offers.any_server, 3),
        }
    }
}

impl FaultRates {
    pub(crate) fn draw(rng: &mut Rng, capabilities: &Capabilities, features: FeatureSet) -> Self {
        // Occasionally enable the features that calibration did not detect, in case it missed their effect.
        let tries_all = rng.u8(..32) == 0;
        let has = |feature| tries_all || capabilities.has(feature);
        let is_orderly = capabilities.conventions.is_ordered || rng.u8(..5) < 2;
        let orders = [Order::Sent, Order::Sent, Order::OfConnections, Order::Any];
        let order = orders[rng.usize(..orders.len() - usize::from(is_orderly))];
        let host = HostFaultRates::draw(rng, &capabilities.offers);
        let mut rate = |is_on: bool, choices: &[u8]| {
            if is_on { choices[rng.usize(..choices.len())] } else { 0 }
        };
        let is_new = |feature| tries_all && !capabilities.has(feature);
        FaultRates {
            order,
            loss: rate(true, &[0, 0, 0, 15]),
            late: rate(!is_orderly, &[0, 5, 20, 40]),
            delay: rate(true, &[0, 0, 50, 100]),
            early_heartbeat: rate(true, &[0, 0, 0, 0, 20]),
            mute: rate(true, &[0, 0, 0, 70]),
            crash: rate(true, &[0, 0, 0, 8]),
            torn: rate(true, &[0, 0, 0, 0, 5, 20]),
            tears_rare_steps: rate(true, &[0, 1]) == 1,
            rival: rate(true, &[0, 0, 0, 60]),
            snapshot: rate(features.snapshots || is_new(Feature::Snapshots), &[0, 10, 30, 60]),
            read: rate(has(Feature::Reads), &[0, 0, 20, 60]),
            change: rate(features.members || is_new(Feature::Members), &[0, 30, 70, 70]),
            transfer: rate(has(Feature::Transfers), &[0, 0, 0, 30]),
            timer: rate(has(Feature::CheckQuorum) || has(Feature::LeaderSilent), &[0, 0, 0, 10]),
            seldom: rate(true, &[10, 25, 40]),
            mostly: rate(true, &[60, 75, 90]),
            host,
        }
    }

    /// Returns the fixed rates of unguided runs: a low rate for every fault that the driver supports.
    pub(crate) fn plain(capabilities: &Capabilities) -> Self {
        let rate = |feature, rate| if capabilities.has(feature) { rate } else { 0 };
        FaultRates {
            order: if capabilities.conventions.is_ordered {
                Order::OfConnections
            } else {
                Order::Any
            },
            loss: 5,
            late: if capabilities.conventions.is_ordered { 0 } else { 5 },
            crash: 2,
            torn: 2,
            snapshot: rate(Feature::Snapshots, 10),
            read: rate(Feature::Reads, 10),
            change: rate(Feature::Members, 20),
            transfer: rate(Feature::Transfers, 5),
            timer: rate(Feature::CheckQuorum, 5).max(rate(Feature::LeaderSilent, 20)),
            host: HostFaultRates::plain(&capabilities.offers),
            ..FaultRates::default()
        }
    }

    /// Disables most random faults. They would derail a scenario, which injects its own.
    pub(crate) fn mild(self) -> Self {
        let FaultRates { order, delay, seldom, mostly, host, .. } = self;
        let host = HostFaultRates {
            hold: host.hold.min(5),
            cut: host.cut.min(5),
            error: host.error.min(3),
            ..host
        };
        FaultRates { order, delay, seldom, mostly, host, ..FaultRates::default() }
    }

    /// Like `mild`, but also disables random job delays, and the crashes and I/O errors that would cancel a pending job.
    pub(crate) fn sparing_jobs(self) -> Self {
        FaultRates {
            host: HostFaultRates { hold: 0, cut: 0, error: 0, ..self.host },
            ..self.mild()
        }
    }

    /// Disables snapshots and membership changes unless `features` has them.
    pub(crate) fn within(self, features: FeatureSet) -> Self {
        let snapshot = if features.snapshots { self.snapshot } else { 0 };
        FaultRates { snapshot, change: if features.members { self.change } else { 0 }, ..self }
    }
}
