//! The fault model and driver settings that all clusters of a hunt share.

use raft_driver::{Offers, Timing};

#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Conventions {
    pub(crate) is_ordered: bool,
    pub(crate) never_crashes: bool,
    pub(crate) never_repeats: bool,
    /// Whether the membership can change without a visible log entry.
    pub(crate) hides_members: bool,
    /// Whether liveness checks may require catching up [by heartbeats alone](raft_driver::parts::FairSchedule::quiet).
    pub(crate) recovers_quietly: bool,
    pub(crate) learners_campaign: bool,
    pub(crate) tells_outcomes: bool,
    pub(crate) has_retries: bool,
    /// Whether non-leaders also accept client requests.
    pub(crate) asks_any_server: bool,
    pub(crate) timing: Option<Timing>,
}

impl Conventions {
    /// Takes the settings from the driver's handshake. `hides_members` is set until calibration sees a membership log entry.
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
