//! The fault model and driver settings that all clusters of a hunt share.

use raft_driver::{Offers, Timing};

#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Conventions {
    pub(crate) is_ordered: bool,
    pub(crate) never_crashes: bool,
    pub(crate) never_repeats: bool,
    /// Whether the membership can change without a log entry that shows it.
    pub(crate) hides_members: bool,
    /// Whether a recovery may be required to succeed [by heartbeats alone](raft_driver::parts::FairSchedule::quiet).
    pub(crate) recovers_quietly: bool,
    pub(crate) learners_campaign: bool,
    pub(crate) tells_outcomes: bool,
    pub(crate) has_retries: bool,
    /// Whether servers that do not lead take requests too.
    pub(crate) asks_any_server: bool,
    pub(crate) timing: Option<Timing>,
}

impl Conventions {
    /// Reads the driver's handshake. Membership counts as hidden until calibration sees a change in a log.
    pub(crate) fn new(is_ordered: bool, offers: &Offers) -> Conventions {
        Conventions {
            is_ordered,
            hides_members: true,
            learners_campaign: offers.learners_campaign,
            tells_outcomes: offers.outcomes,
            has_retries: offers.retries,
            asks_any_server: offers.any_server,
            timing: offers.clock,
            ..Conventions::default()
        }
    }
}
