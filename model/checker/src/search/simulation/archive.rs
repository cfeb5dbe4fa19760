//! An archive of states from which a simulation resumes (Go-Explore, Ecoffet et al. 2021). States are grouped into
//! *kinds* (Go-Explore's cells) by a coarse fingerprint, and the archive keeps at most one run per kind.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use std::mem::discriminant;

use fastrand::Rng;
use raft_core::{Role, Term};

use super::walk::Walk;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::viewed_server::ViewedServer;
use crate::runs::lenient::Marks;

/// The size of the tournament: how many random states are compared to choose a rarely visited one.
const TOURNAMENT: usize = 4;

/// The level of detail at which servers are classified into kinds. No level depends on server ids.
#[derive(Clone, Copy)]
pub(super) enum Detail {
    /// Whether the server is a leader, the set of terms in its log, and the number of membership entries.
    Outline,
    /// The terms in the log, how much of it is committed, and whether the server leads.
    Logs,
    /// `Logs`, plus the server's term, role and entries, and its knowledge of the other servers.
    Roles,
    /// The server's log terms, term, role and knowledge of the others, plus its disk and its state machine.
    Storage,
    /// The server's role, whether it is up and in the latest term, and the state that its timers would reset: contact
    /// with a leader, the followers that have answered, and a leadership transfer. The kind of the whole cluster also
    /// includes the kinds of messages in flight, which can race with those timers.
    Timers,
}

impl Detail {
    pub(super) const ALL: [Detail; 4] =
        [Detail::Outline, Detail::Logs, Detail::Roles, Detail::Storage];

    /// The levels for property tests. They include `Timers`, because a test's property may depend on timers, whereas
    /// Raft's own properties do not.
    pub(super) const OF_TESTS: [Detail; 5] =
        [Detail::Outline, Detail::Timers, Detail::Logs, Detail::Roles, Detail::Storage];

    fn kind(self, ViewedServer { server, view }: &ViewedServer, latest: Term) -> u64 {
        let terms = view.log.iter().fold(0_u64, |all, it| all.wrapping_mul(67) ^ it.term.0);
        let logs = (terms, view.commit, view.leads);
        let matched = || view.matches.iter().map(|(_, it)| it.0 * it.0).sum::<u64>();
        let roles = || (logs, view.term, view.votes.len(), matched(), view.disk_vote.is_some());
        match self {
            Detail::Outline => {
                let terms = view.log.iter().fold(0_u64, |all, it| all | 1 << (it.term.0 % 64));
                let memberships = view.log.iter().filter(|it| it.membership().is_some()).count();
                fingerprint((view.leads.is_some(), terms, memberships))
            }
            Detail::Logs => fingerprint(logs),
            Detail::Roles => fingerprint((roles(), &view.log)),
            Detail::Timers => fingerprint(server.node().map(|node| {
                let timers = match &node.role {
                    Role::Follower { leader, in_contact } => {
                        (usize::from(leader.is_some()), *in_contact)
                    }
                    Role::PreCandidate { .. } | Role::Candidate { .. } => (0, false),
                    Role::Leader(it) => (it.answered.len(), it.transfer.is_some()),
                };
                (view.term == latest, discriminant(&node.role), timers)
            })),
            Detail::Storage => {
                let disk = (view.disk_term, view.durable.len(), server.disk.log.base().index);
                fingerprint((roles(), disk, server.applied(), server.pending_reads().count()))
            }
        }
    }
}

struct Archived {
    kind: u64,
    walk: Walk,
    /// How often a run has entered this kind of state, or resumed from it.
    visits: u64,
}

pub(super) struct Archive {
    detail: Detail,
    /// The maximum number of states. Each takes a few kilobytes.
    capacity: usize,
    /// The archived states. The first is never evicted.
    states: Vec<Archived>,
    places: HashMap<u64, usize>,
    /// The kind of the current run's last state.
    current: u64,
}

impl Archive {
    pub(super) fn new(detail: Detail, capacity: usize, start: &Walk) -> Archive {
        let kind = kind(detail, start);
        let states = vec![Archived { kind, walk: start.clone(), visits: 0 }];
        Archive { detail, capacity, states, places: HashMap::from([(kind, 0)]), current: kind }
    }

    /// Chooses a run to resume. Prefers a rarely visited kind, and sometimes a low term, which leaves more room within
    /// the bounds.
    pub(super) fn rare_state(&mut self, rng: &mut Rng) -> Walk {
        let prefers_low_terms = rng.u8(..3) == 0;
        let candidates = (0..TOURNAMENT).map(|_| rng.usize(..self.states.len()));
        let cost = |it: &Archived| (prefers_low_terms.then(|| it.walk.term()), it.visits);
        let rarest = candidates.min_by_key(|it| cost(&self.states[*it])).unwrap_or(0);
        let chosen = &mut self.states[rarest];
        chosen.visits += 1;
        self.current = chosen.kind;
        chosen.walk.clone()
    }

    /// Counts a visit to the run's last state, and archives the run if its kind is new or it is shorter than the
    /// archived run. A shorter run has usually used less of the budgets. Returns whether the last step changed the
    /// kind.
    pub(super) fn visit(&mut self, walk: &Walk, rng: &mut Rng) -> bool {
        let kind = kind(self.detail, walk);
        if std::mem::replace(&mut self.current, kind) == kind {
            return false;
        }
        match self.places.entry(kind) {
            Entry::Occupied(place) => {
                let known = &mut self.states[*place.get()];
                known.visits += 1;
                if walk.len() < known.walk.len() {
                    known.walk = walk.clone();
                }
            }
            Entry::Vacant(vacant) => {
                let new = Archived { kind, walk: walk.clone(), visits: 0 };
                if self.states.len() < self.capacity {
                    vacant.insert(self.states.len());
                    self.states.push(new);
                } else {
                    let place = *vacant.insert(rng.usize(1..self.capacity));
                    self.places.remove(&std::mem::replace(&mut self.states[place], new).kind);
                }
            }
        }
        true
    }
}

fn kind(detail: Detail, walk: &Walk) -> u64 {
    let latest = walk.term();
    // If the protocol depends on ids, only servers of the same block are interchangeable.
    let kinds = walk
        .servers()
        .zip(walk.blocks)
        .map(|(it, block)| detail.kind(it, latest).rotate_left(block.into()));
    let Marks { labels, history } = walk.marks;
    let more = match detail {
        // A history variable can take a new value in every step, so only the finest level tells its values apart.
        Detail::Storage => history,
        Detail::Timers => fingerprint(walk.current_messages()),
        Detail::Outline | Detail::Logs | Detail::Roles => 0,
    };
    kinds.fold(labels ^ more, u64::wrapping_add)
}
