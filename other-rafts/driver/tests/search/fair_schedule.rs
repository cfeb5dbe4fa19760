//! The fair schedule gives right servers all that they need, whatever state they begin in.

use std::sync::Arc;

use raft_core::{Membership, NodeId};
use raft_driver::parts::{FairSchedule, Majority, Prompt};
use raft_driver::{Entry, Role, View};

/// Servers that work at once: the one that times out leads them all, if it is the fit one.
struct Ideal {
    servers: Vec<u64>,
    views: Vec<Arc<View>>,
    /// For each server, its configurations from its commit index on.
    voters: Vec<Vec<Vec<u64>>>,
    fit: usize,
    /// How often the last server stops at a heartbeat.
    stops: u8,
}

impl Ideal {
    fn new(servers: &[(u64, Role, u64, &[&[u64]])], fit: usize) -> Ideal {
        let view = |role, term, voters: &[&[u64]]| {
            let change =
                |voters: &&[u64]| Entry { voters: Some(voters.to_vec()), ..Entry::blank(term) };
            Arc::new(View {
                role,
                term,
                log: voters[1..].iter().map(change).collect(),
                ..View::default()
            })
        };
        Ideal {
            servers: servers.iter().map(|it| it.0).collect(),
            views: servers.iter().map(|it| view(it.1, it.2, it.3)).collect(),
            voters: servers
                .iter()
                .map(|it| it.3.iter().map(|set| set.to_vec()).collect())
                .collect(),
            fit,
            stops: 0,
        }
    }

    fn recovers(mut self) -> bool {
        FairSchedule::new(&mut self, 4).patient().recover().is_ok_and(|leader| leader.is_ok())
    }
}

impl Majority for Ideal {
    type Error = ();

    fn servers(&self) -> &[u64] {
        &self.servers
    }

    fn view(&self, place: usize) -> &Arc<View> {
        &self.views[place]
    }

    fn configurations(&self, place: usize, index: u64) -> Vec<Membership> {
        let later = self.voters[place].iter().skip(usize::try_from(index).unwrap());
        later
            .map(|voters| Membership::of_voters(voters.iter().copied().map(NodeId).collect()))
            .collect()
    }

    fn give(&mut self, place: usize, prompt: Prompt) -> Result<(), ()> {
        let newest = self.views.iter().map(|view| view.term).max().unwrap();
        let (is_fit, last) = (place == self.fit, self.views.len() - 1);
        let leads = is_fit && self.views[place].term == newest;
        for (other, view) in self.views.iter_mut().map(Arc::make_mut).enumerate() {
            match prompt {
                Prompt::Restart if other == place => view.role = Role::Follower,
                Prompt::ElectionTimeout if is_fit => {
                    view.term = newest + 1;
                    view.role = if other == place { Role::Leader } else { Role::Follower };
                }
                Prompt::ElectionTimeout if self.fit == other => view.role = Role::Follower,
                Prompt::Heartbeat if other == last && self.stops > 0 => {
                    (view.role, self.stops) = (Role::Stopped, self.stops - 1);
                }
                Prompt::Heartbeat if leads && view.role != Role::Stopped => {
                    view.commands = vec!["z".to_owned()];
                }
                _ => {}
            }
        }
        Ok(())
    }
}

#[test]
fn a_deposed_leader_whose_stale_members_are_down_does_not_keep_the_others_from_campaigning() {
    let servers =
        [(1, Role::Leader, 1, &[&[1, 2, 3][..]][..]), (4, Role::Follower, 2, &[&[1, 2, 4]])];
    assert!(Ideal::new(&servers, 1).recovers());
}

#[test]
fn a_former_voter_with_a_newer_term_campaigns_while_the_leader_still_needs_it() {
    let servers =
        [(1, Role::Candidate, 2, &[&[1, 2][..]][..]), (2, Role::Leader, 1, &[&[1, 2], &[2]])];
    assert!(Ideal::new(&servers, 1).recovers());
}

#[test]
fn a_server_that_stops_during_the_attempt_is_started_again() {
    let servers = [(1, Role::Leader, 1, &[&[1, 2][..]][..]), (2, Role::Follower, 1, &[&[1, 2]])];
    assert!(Ideal { stops: 1, ..Ideal::new(&servers, 0) }.recovers());
}
