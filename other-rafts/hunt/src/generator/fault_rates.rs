//! The faults of one run. Each run leaves most kinds out: where all happen, none has time to work (swarm testing, by
//! Groce and others, 2012).

use fastrand::Rng;
use raft_driver::Offers;

use crate::cluster::capabilities::{Capabilities, Feature, Theme};

/// The order in which messages arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Order {
    /// As they were sent.
    #[default]
    Sent,
    /// Any that keeps the order between each two servers.
    OfConnections,
    Any,
}

/// How often each fault happens where it can, in percent. The default has none.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Mix {
    pub(crate) order: Order,
    /// A message is lost.
    pub(crate) loss: u8,
    /// A message that was lost, or has arrived before, arrives.
    pub(crate) late: u8,
    /// Messages stay under way when an election begins.
    pub(crate) delay: u8,
    /// A leader sends heartbeats before it has the answers to earlier ones.
    pub(crate) haste: u8,
    /// In a spell of replication, a follower is not heard.
    pub(crate) mute: u8,
    pub(crate) crash: u8,
    /// A server crashes between its writes.
    pub(crate) torn: u8,
    /// Whether it does so more often in a rare situation.
    pub(crate) tears_rare_steps: bool,
    /// A second server campaigns at the same time.
    pub(crate) rival: u8,
    pub(crate) snapshot: u8,
    pub(crate) read: u8,
    pub(crate) change: u8,
    pub(crate) transfer: u8,
    /// A leader checks its quorum, or a follower finds its leader silent.
    pub(crate) timer: u8,
    /// An absence takes a stage that it seldom takes, and one that it mostly takes.
    pub(crate) seldom: u8,
    pub(crate) mostly: u8,
    pub(crate) host: HostMix,
}

/// How often each fault of the host happens where it can, in percent. The default has none.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HostMix {
    /// A server begins to hold a kind of jobs, before a step.
    pub(crate) hold: u8,
    /// A job is left waiting when all messages have arrived.
    pub(crate) lag: u8,
    /// A server crashes while a job waits.
    pub(crate) cut: u8,
    /// An operation fails. Unless this is 0, it does so more often in a rare situation.
    pub(crate) error: u8,
    /// Whether holds come more often in a rare situation.
    pub(crate) favours_rare_steps: bool,
    /// A proposal is a retry.
    pub(crate) retry: u8,
    /// A request goes to any server.
    pub(crate) stray: u8,
}

impl HostMix {
    /// Draws no random number for a driver that offers nothing.
    fn draw(rng: &mut Rng, offers: &Offers) -> HostMix {
        let (holds, fails) = (!offers.jobs.is_empty() && rng.bool(), offers.errors && rng.bool());
        let mut rate =
            |is_on: bool, rates: &[u8]| if is_on { rates[rng.usize(..rates.len())] } else { 0 };
        HostMix {
            hold: rate(holds, &[2, 5, 15, 40]),
            lag: rate(holds, &[0, 30, 70, 95]),
            cut: rate(holds, &[0, 0, 5, 25]),
            error: rate(fails, &[1, 1, 3, 15]),
            favours_rare_steps: rate(holds, &[0, 1]) == 1,
            retry: rate(offers.retries, &[0, 30, 60]),
            stray: rate(offers.any_server, &[0, 0, 10]),
        }
    }

    fn plain(offers: &Offers) -> HostMix {
        let rate = |is_on, rate| if is_on { rate } else { 0 };
        let holds = !offers.jobs.is_empty();
        HostMix {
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

impl Mix {
    pub(crate) fn draw(rng: &mut Rng, capabilities: &Capabilities, theme: Theme) -> Mix {
        // An input may have an effect that a calm cluster does not show.
        let is_curious = rng.u8(..32) == 0;
        let has = |feature| is_curious || capabilities.has(feature);
        let is_orderly = capabilities.conventions.is_ordered || rng.u8(..5) < 2;
        let orders = [Order::Sent, Order::Sent, Order::OfConnections, Order::Any];
        let order = orders[rng.usize(..orders.len() - usize::from(is_orderly))];
        let host = HostMix::draw(rng, &capabilities.offers);
        let mut rate =
            |is_on: bool, rates: &[u8]| if is_on { rates[rng.usize(..rates.len())] } else { 0 };
        let is_new = |feature| is_curious && !capabilities.has(feature);
        Mix {
            order,
            loss: rate(true, &[0, 0, 0, 15]),
            late: rate(!is_orderly, &[0, 5, 20, 40]),
            delay: rate(true, &[0, 0, 50, 100]),
            haste: rate(true, &[0, 0, 0, 0, 20]),
            mute: rate(true, &[0, 0, 0, 70]),
            crash: rate(true, &[0, 0, 0, 8]),
            torn: rate(true, &[0, 0, 0, 0, 5, 20]),
            tears_rare_steps: rate(true, &[0, 1]) == 1,
            rival: rate(true, &[0, 0, 0, 60]),
            snapshot: rate(theme.snapshots || is_new(Feature::Snapshots), &[0, 10, 30, 60]),
            read: rate(has(Feature::Reads), &[0, 0, 20, 60]),
            change: rate(theme.members || is_new(Feature::Members), &[0, 30, 70, 70]),
            transfer: rate(has(Feature::Transfers), &[0, 0, 0, 30]),
            timer: rate(has(Feature::CheckQuorum) || has(Feature::LeaderSilent), &[0, 0, 0, 10]),
            seldom: rate(true, &[10, 25, 40]),
            mostly: rate(true, &[60, 75, 90]),
            host,
        }
    }

    /// Returns the one mix of plain random steps: a little of all that the driver offers.
    pub(crate) fn plain(capabilities: &Capabilities) -> Mix {
        let rate = |feature, rate| if capabilities.has(feature) { rate } else { 0 };
        Mix {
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
            host: HostMix::plain(&capabilities.offers),
            ..Mix::default()
        }
    }

    /// Returns the mix without the faults that would cut an absence short. That has faults of its own.
    pub(crate) fn mild(self) -> Mix {
        let Mix { order, delay, seldom, mostly, host, .. } = self;
        let host = HostMix {
            hold: host.hold.min(5),
            cut: host.cut.min(5),
            error: host.error.min(3),
            ..host
        };
        Mix { order, delay, seldom, mostly, host, ..Mix::default() }
    }

    /// Returns the mix without further holds, and without the crashes and errors that would drop a waiting job.
    pub(crate) fn sparing_jobs(self) -> Mix {
        Mix { host: HostMix { hold: 0, cut: 0, error: 0, ..self.host }, ..self.mild() }
    }

    /// Returns the mix without the features that a theme lacks.
    pub(crate) fn within(self, theme: Theme) -> Mix {
        let snapshot = if theme.snapshots { self.snapshot } else { 0 };
        Mix { snapshot, change: if theme.members { self.change } else { 0 }, ..self }
    }
}
