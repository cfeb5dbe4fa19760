//! The timers of a server: elections and heartbeats (paper, sections 5.2 and 5.6), contact with the
//! leader (thesis, section 4.2.3), checks of the quorum (section 6.2) and the end of a transfer of the
//! leadership (section 3.10).

use std::time::Duration;

use raft_core::{Input, Node, Role};

/// The times that a server waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The shortest election timeout. The paper's range is 150 to 300 ms.
    pub election_min: Duration,
    /// The longest election timeout of a server that hears from a leader. Without a leader, the time that votes
    /// take on the disks comes on top.
    pub election_max: Duration,
    /// How often a leader shows that it is alive.
    pub heartbeat: Duration,
}

/// The shortest [`Timing::silence_limit`].
const CONTACT: Duration = Duration::from_secs(1);

impl Timing {
    /// Returns the time after which a server that has sent nothing to the leader counts as silent.
    pub fn silence_limit(&self) -> Duration {
        CONTACT.max(self.election_max * 2)
    }
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            election_min: Duration::from_millis(150),
            election_max: Duration::from_millis(300),
            heartbeat: Duration::from_millis(50),
        }
    }
}

/// The delay from which on a late timer says nothing about the silence of others. After such a
/// delay, the process or the whole machine was stopped for a while, messages may be waiting unread,
/// and an election or the end of a leadership would be premature.
const STOOD_STILL: Duration = Duration::from_millis(100);

/// A timer of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// Ends a transfer of the leadership that takes too long.
    Transfer,
    /// Ends the period in which a leader collects answers.
    CheckQuorum,
    /// Makes a leader send heartbeats.
    Heartbeat,
    /// Ends a follower's contact with its leader.
    Contact,
    /// Makes another server than the leader start an election.
    Election,
}

impl Timer {
    /// Returns the input that tells a node that this timer ran out.
    pub fn input(self) -> Input {
        match self {
            Timer::Transfer => Input::EndTransfer,
            Timer::CheckQuorum => Input::CheckQuorum,
            Timer::Heartbeat => Input::Heartbeat,
            Timer::Contact => Input::LeaderSilent,
            Timer::Election => Input::ElectionTimeout,
        }
    }

    /// Returns whether the timer measures for how long other servers have sent nothing.
    fn measures_silence(self) -> bool {
        matches!(self, Timer::CheckQuorum | Timer::Contact | Timer::Election)
    }
}

/// The timers of a server. The caller chooses the origin of time, but time must never go back.
///
/// The role of the node decides which of them run. The node is therefore an argument of every
/// question about them.
#[derive(Clone, Debug)]
pub struct Timers {
    timing: Timing,
    election: Duration,
    contact: Duration,
    heartbeat: Duration,
    check_quorum: Duration,
    transfer: Duration,
    /// The time that the disk took for the last write.
    write_time: Duration,
}

impl Timers {
    /// Starts the timers at `now`. `random` is a fresh random number.
    pub fn new(timing: Timing, now: Duration, random: u64) -> Timers {
        let heartbeat = now + timing.heartbeat;
        let mut timers = Timers {
            timing,
            election: now,
            contact: now,
            heartbeat,
            check_quorum: now,
            transfer: now,
            write_time: Duration::ZERO,
        };
        timers.draw_election(now, Duration::ZERO, random);
        timers
    }

    /// Returns the times that the timers take.
    pub fn timing(&self) -> Timing {
        self.timing
    }

    /// Records how long the disk took for a write.
    pub fn set_write_time(&mut self, time: Duration) {
        self.write_time = time;
    }

    /// Returns how long the disk took for the last write.
    pub fn write_time(&self) -> Duration {
        self.write_time
    }

    /// Returns the time that votes take on the disks. A vote counts when it is durable: first the
    /// candidate's own, then those of the others.
    fn voting_time(&self) -> Duration {
        2 * self.write_time
    }

    /// Returns the longest time that an election should take.
    pub fn longest_election(&self) -> Duration {
        self.timing.election_max + self.voting_time()
    }

    /// Resets the election timer to a timeout that `random` selects from the range, and the contact
    /// timer to the shortest election timeout (thesis, section 4.2.3).
    ///
    /// The election timeout must be much longer than an election takes (paper, section 5.6). So while there is
    /// no leader, the range begins and ends later, and gets wider, by the time that votes take on the disks.
    /// Without that, servers with slow disks would start one election after the other, and none would win.
    pub fn reset_election(&mut self, now: Duration, node: &Node, random: u64) {
        let elects = node.known_leader().is_none();
        self.draw_election(now, if elects { self.voting_time() } else { Duration::ZERO }, random);
    }

    fn draw_election(&mut self, now: Duration, voting: Duration, random: u64) {
        let Timing { election_min, election_max, .. } = self.timing;
        let spread = (election_max.saturating_sub(election_min) + voting).as_nanos().max(1);
        let extra = u64::try_from(u128::from(random) % spread).unwrap_or(0);
        self.contact = now + election_min;
        self.election = now + election_min + voting + Duration::from_nanos(extra);
    }

    /// Begins the first period in which a new leader collects answers: the shortest election timeout.
    /// So a leader without a majority gives way after two of them at the latest (thesis, section 6.2),
    /// which is about when the others would start an election.
    pub fn begin_leadership(&mut self, now: Duration) {
        self.check_quorum = now + self.timing.election_min;
    }

    /// Begins a transfer of the leadership, which may take as long as an election (thesis, section 3.10).
    pub fn begin_transfer(&mut self, now: Duration) {
        self.transfer = now + self.longest_election();
    }

    /// Extends the timeouts of a follower by the time for which the server read no messages.
    pub fn stood_still(&mut self, time: Duration) {
        self.contact += time;
        self.election += time;
    }

    /// Returns the timers that run, with the times at which they run out. If several have run out,
    /// they have to be handled in this order.
    fn running(&self, node: &Node) -> impl Iterator<Item = (Timer, Duration)> + use<> {
        let (mut transfer, mut check_quorum, mut heartbeat) = (None, None, None);
        let (mut contact, mut election) = (None, None);
        match &node.role {
            Role::Leader(leadership) => {
                transfer = leadership.transfer.map(|_| (Timer::Transfer, self.transfer));
                let is_enabled = node.config.stability.check_quorum;
                check_quorum = is_enabled.then_some((Timer::CheckQuorum, self.check_quorum));
                heartbeat = Some((Timer::Heartbeat, self.heartbeat));
            }
            Role::Follower { in_contact, .. } => {
                contact = in_contact.then_some((Timer::Contact, self.contact));
                election = Some((Timer::Election, self.election));
            }
            Role::PreCandidate { .. } | Role::Candidate { .. } => {
                election = Some((Timer::Election, self.election));
            }
        }
        [transfer, check_quorum, heartbeat, contact, election].into_iter().flatten()
    }

    /// Returns the time at which [`expire`](Timers::expire) must be called next.
    pub fn next(&self, node: &Node) -> Duration {
        self.running(node).map(|(_, until)| until).min().unwrap_or(Duration::MAX)
    }

    /// Returns the time at which the heartbeat timer of a leader, or the election timer of another
    /// server, runs out.
    pub fn heartbeat_or_election(&self, node: &Node) -> Duration {
        if node.is_leader() { self.heartbeat } else { self.election }
    }

    /// Returns whether a timer has run out that measures for how long others have sent nothing.
    pub fn silence_is_over(&self, now: Duration, node: &Node) -> bool {
        self.running(node).any(|(timer, until)| timer.measures_silence() && until <= now)
    }

    /// Returns a timer that has run out at `now` and that the node has to be told of, if there is
    /// one. A timer that recurs starts anew. A timer that measures silence starts anew without
    /// effect if it ran out too long ago. `random` is a fresh random number.
    pub fn expire(&mut self, now: Duration, node: &Node, random: u64) -> Option<Timer> {
        while let Some((timer, is_late)) = self.expired(now, node) {
            self.restart(timer, now, node, random);
            if !is_late {
                return Some(timer);
            }
        }
        None
    }

    /// Returns a timer that has run out, and whether that is too long ago to say anything about the silence of others.
    pub(super) fn expired(&self, now: Duration, node: &Node) -> Option<(Timer, bool)> {
        let (timer, until) = self.running(node).find(|(_, until)| *until <= now)?;
        Some((timer, timer.measures_silence() && now >= until + STOOD_STILL))
    }

    /// Starts an expired timer anew.
    pub fn restart(&mut self, timer: Timer, now: Duration, node: &Node, random: u64) {
        let Timing { election_min, heartbeat, .. } = self.timing;
        match timer {
            Timer::Transfer => self.begin_transfer(now),
            Timer::CheckQuorum => self.check_quorum = now + election_min,
            Timer::Heartbeat => self.heartbeat = now + heartbeat,
            Timer::Contact => self.contact = now + election_min,
            Timer::Election => self.reset_election(now, node, random),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet, VecDeque};

    use raft_core::{Config, LeaderStability, Leadership, Limits, NodeId, Paper, ReadRound};

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn follower(in_contact: bool) -> Node {
        let voters = BTreeSet::from([NodeId(1), NodeId(2), NodeId(3)]);
        let (limits, stability) = (Limits::default(), LeaderStability::default());
        let config = Config {
            id: NodeId(1),
            voters,
            limits,
            stability,
            variant: raft_core::Variant::default(),
        };
        let mut node = Node::boot(&Paper, config).expect("a sound configuration");
        node.role = Role::Follower { leader: in_contact.then_some(NodeId(2)), in_contact };
        node
    }

    fn leader(transfer: Option<NodeId>) -> Node {
        let leadership = Leadership {
            followers: BTreeMap::new(),
            read_round: ReadRound(0),
            reads: VecDeque::new(),
            answered: BTreeSet::new().into(),
            transfer,
        };
        Node { role: Role::Leader(leadership), ..follower(false) }
    }

    fn timers() -> Timers {
        Timers::new(Timing::default(), Duration::ZERO, 0)
    }

    #[test]
    fn timeouts_are_spread_over_the_whole_range() {
        let (mut timers, node) = (timers(), follower(false));
        assert_eq!(timers.next(&node), 150 * MS);
        timers.reset_election(MS, &node, 150_000_000 - 1);
        assert!(timers.next(&node) > 300 * MS && timers.next(&node) <= 301 * MS);
    }

    #[test]
    fn an_election_has_the_time_to_write_two_votes() {
        let (mut timers, elects, follows) = (timers(), follower(false), follower(true));
        timers.set_write_time(200 * MS);
        timers.reset_election(Duration::ZERO, &elects, 0);
        assert_eq!(timers.next(&elects), 550 * MS);
        timers.reset_election(Duration::ZERO, &elects, 550_000_000 - 1);
        assert!(timers.next(&elects) > 1099 * MS);
        timers.reset_election(Duration::ZERO, &follows, 0);
        assert_eq!(
            timers.heartbeat_or_election(&follows),
            150 * MS,
            "its leader may fail at any time"
        );
    }

    #[test]
    fn a_timer_fires_once_and_starts_anew() {
        let (mut timers, node) = (timers(), follower(false));
        assert_eq!(timers.expire(149 * MS, &node, 0), None);
        assert_eq!(timers.expire(151 * MS, &node, 0), Some(Timer::Election));
        assert_eq!(timers.expire(151 * MS, &node, 0), None);
        assert_eq!(timers.next(&node), 301 * MS);
    }

    #[test]
    fn a_server_that_stood_still_listens_before_it_campaigns() {
        let (mut timers, node) = (timers(), follower(false));
        assert_eq!(timers.expire(10_000 * MS, &node, 0), None);
        assert_eq!(timers.expire(10_151 * MS, &node, 0), Some(Timer::Election));
    }

    #[test]
    fn a_leader_has_no_election_timer_and_a_follower_no_heartbeat() {
        let mut timers = timers();
        timers.begin_leadership(100 * MS);
        assert_eq!(timers.expire(200 * MS, &leader(None), 0), Some(Timer::Heartbeat));
        assert_eq!(timers.expire(220 * MS, &leader(None), 0), None);
        assert_eq!(timers.expire(220 * MS, &follower(false), 0), Some(Timer::Election));
    }

    #[test]
    fn contact_ends_before_the_election_timeout_at_the_latest() {
        let mut timers = timers();
        timers.reset_election(Duration::ZERO, &follower(true), 40_000_000);
        assert_eq!(timers.next(&follower(true)), 150 * MS);
        assert_eq!(timers.expire(149 * MS, &follower(true), 0), None);
        assert_eq!(timers.expire(150 * MS, &follower(true), 0), Some(Timer::Contact));
        assert_eq!(timers.expire(189 * MS, &follower(false), 0), None);
        assert_eq!(timers.expire(190 * MS, &follower(false), 0), Some(Timer::Election));

        timers.reset_election(Duration::ZERO, &follower(true), 0);
        assert_eq!(timers.expire(150 * MS, &follower(true), 0), Some(Timer::Contact));
        assert_eq!(timers.expire(150 * MS, &follower(false), 0), Some(Timer::Election));
    }

    #[test]
    fn a_leader_checks_its_quorum_once_in_the_shortest_election_timeout() {
        let mut timers = timers();
        timers.begin_leadership(1000 * MS);
        let fired = |timers: &mut Timers, now| -> Vec<_> {
            std::iter::from_fn(|| timers.expire(now, &leader(None), 0)).collect()
        };
        assert_eq!(fired(&mut timers, 1149 * MS), [Timer::Heartbeat]);
        assert_eq!(fired(&mut timers, 1150 * MS), [Timer::CheckQuorum]);
        assert_eq!(fired(&mut timers, 1299 * MS), [Timer::Heartbeat]);
        assert_eq!(fired(&mut timers, 1300 * MS), [Timer::CheckQuorum]);
        // The process was stopped, and answers may be waiting unread.
        assert_eq!(fired(&mut timers, 2000 * MS), [Timer::Heartbeat]);
        assert_eq!(fired(&mut timers, 2150 * MS), [Timer::CheckQuorum, Timer::Heartbeat]);
    }

    #[test]
    fn a_leader_without_check_quorum_checks_nothing() {
        let mut timers = timers();
        let mut node = leader(None);
        node.config.stability.check_quorum = false;
        timers.begin_leadership(Duration::ZERO);
        assert_eq!(timers.expire(300 * MS, &node, 0), Some(Timer::Heartbeat));
        assert_eq!(timers.expire(300 * MS, &node, 0), None);
    }

    #[test]
    fn a_transfer_takes_the_longest_election_timeout_at_most() {
        let mut timers = timers();
        timers.begin_leadership(160 * MS);
        timers.begin_transfer(10 * MS);
        let node = leader(Some(NodeId(2)));
        assert_eq!(timers.expire(309 * MS, &node, 0), Some(Timer::Heartbeat));
        assert_eq!(timers.expire(310 * MS, &node, 0), Some(Timer::Transfer));
        assert_eq!(timers.expire(310 * MS, &leader(None), 0), Some(Timer::CheckQuorum));
    }

    #[test]
    fn the_wait_for_the_own_disk_is_no_silence_of_the_leader() {
        let mut timers = timers();
        timers.stood_still(30 * MS);
        assert!(!timers.silence_is_over(179 * MS, &follower(true)));
        assert!(timers.silence_is_over(180 * MS, &follower(true)));
        let mut unchecked = leader(None);
        unchecked.config.stability.check_quorum = false;
        assert!(!timers.silence_is_over(10_000 * MS, &unchecked), "it has a heartbeat only");
    }
}
