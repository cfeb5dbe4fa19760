//! What all clusters of a hunt have in common.

use raft_driver::{Offers, Timing};

#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Conventions {
    pub(crate) is_ordered: bool,
    pub(crate) never_crashes: bool,
    pub(crate) never_repeats: bool,
    /// Whether a change of the members may have an effect that no entry shows.
    pub(crate) hides_members: bool,
    /// Whether a recovery may begin [quietly](raft_driver::parts::FairSchedule::quiet).
    pub(crate) recovers_quietly: bool,
    pub(crate) learners_campaign: bool,
    pub(crate) tells_outcomes: bool,
    pub(crate) has_retries: bool,
    /// Whether servers that do not lead take requests too.
    pub(crate) asks_any_server: bool,
    pub(crate) timing: Option<Timing>,
}

impl Conventions {
    /// Returns what the greeting of a driver says. Nothing is known of its members yet.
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
