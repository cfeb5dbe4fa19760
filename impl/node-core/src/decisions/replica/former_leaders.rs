//! The servers that have lately lost the leadership, and that no leader therefore transfers it to for their speed.
//!
//! A server can look fastest as a follower and fail as a leader, for example if its link is too slow for its heartbeats. Nobody
//! measures why. Keeping a slow leader for a while is a lesser harm than an election every few seconds.
//!
//! # Invariants
//!
//! - The wait for a server is bounded: it doubles at most [`MAX_DOUBLINGS`] times.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{NodeId, Term};

/// The wait after a first loss.
const FIRST_WAIT: Duration = Duration::from_mins(2);
const MAX_DOUBLINGS: u32 = 5;

/// The time after which a loss is forgotten. It is longer than the longest wait.
const FORGOTTEN: Duration = Duration::from_hours(2);

#[derive(Clone, Copy, Debug)]
struct Loss {
    at: Duration,
    doublings: u32,
}

#[derive(Clone, Debug, Default)]
pub(super) struct FormerLeaders {
    latest: Option<(Term, NodeId)>,
    losses: BTreeMap<NodeId, Loss>,
}

impl FormerLeaders {
    pub(super) fn note_leader(&mut self, now: Duration, term: Term, leader: NodeId) {
        if let Some((earlier, former)) = self.latest.replace((term, leader))
            && earlier < term
        {
            self.losses.retain(|_, it| now < it.at + FORGOTTEN);
            let doublings = self.losses.get(&former).map_or(0, |it| it.doublings + 1);
            self.losses.insert(former, Loss { at: now, doublings: doublings.min(MAX_DOUBLINGS) });
        }
    }

    pub(super) fn has_lately_lost(&self, now: Duration, id: NodeId) -> bool {
        self.losses.get(&id).is_some_and(|it| now < it.at + FIRST_WAIT * (1 << it.doublings))
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.losses.values().all(|it| it.doublings <= MAX_DOUBLINGS));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_doubles_with_each_loss_up_to_a_limit_and_begins_anew_after_a_calm_time() {
        let (mut leaders, mut now) = (FormerLeaders::default(), Duration::ZERO);
        let mut minutes_of_wait = |term: u64| {
            now += if term == 8 { FORGOTTEN } else { Duration::ZERO };
            leaders.note_leader(now, Term(2 * term), NodeId(1));
            leaders.note_leader(now, Term(2 * term + 1), NodeId(2));
            (0..100)
                .take_while(|it| leaders.has_lately_lost(now + Duration::from_mins(*it), NodeId(1)))
                .count()
        };
        assert_eq!(
            (1..=8).map(&mut minutes_of_wait).collect::<Vec<_>>(),
            [2, 4, 8, 16, 32, 64, 64, 2]
        );
    }
}
