//! The membership changes by which a server becomes a voter, and replaces the server that lost its disk at that address.

use std::collections::BTreeSet;

use raft_core::NodeId;

use super::record::{MemberIdentity, Record};
use super::round::{Answers, contacts, reports};
use super::settings::{Guard, Settings};
use crate::messages::inquiry::{Profile, Status};
use crate::types::{Address, Addresses, MemberChange, Members};

/// What a joining server does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JoinStep {
    /// It waits for a round of inquiries.
    Wait,
    /// It asks the leader for a change.
    Request(MemberChange),
    /// It is a voter, and the log has its address.
    Done,
}

/// What a round of inquiries has shown about the members of the server's own cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Survey {
    /// The members that answer at another address than the log says.
    pub(super) moved: Addresses,
    /// The members that take the place of a joining server's contacts.
    pub(super) new_contacts: Option<Addresses>,
    /// The other members that are recorded at this server's address, and still answer somewhere.
    alive: BTreeSet<NodeId>,
    /// The learners that other logs record at this server's address, and that answer nowhere.
    dead_learners: BTreeSet<NodeId>,
}

impl Survey {
    /// Evaluates the answers to server `own`, whose log has these `members`.
    pub(super) fn of(own: &Profile, members: &Addresses, answers: &Answers) -> Survey {
        let peers = reports(answers).filter(|(_, it)| {
            own.shares_cluster(&it.profile) && it.profile.status != Status::Fenced
        });
        let mut survey = Survey::default();
        for (at, report) in peers.clone() {
            let Profile { id, address, .. } = &report.profile;
            let is_elsewhere = members.get(id).is_some_and(|in_log| in_log != at);
            if *id != own.id && at == address && is_elsewhere {
                survey.moved.insert(*id, at.clone());
            }
        }
        for (_, report) in peers.clone() {
            let here = report.members.iter().filter(|(_, at)| **at == own.address);
            for (id, _) in here.filter(|(id, _)| **id != own.id) {
                if peers.clone().any(|(_, it)| it.profile.id == *id) {
                    survey.alive.insert(*id);
                } else if report.learners.contains(id) && report.profile.has_leader() {
                    survey.dead_learners.insert(*id);
                }
            }
        }
        survey
    }
}

/// Returns other members to ask, if none of the `stored` contacts of server `own` knows a leader. They may all have been
/// replaced since.
pub(super) fn new_contacts(
    own: &Profile,
    stored: &Addresses,
    answers: &Answers,
) -> Option<Addresses> {
    let working = reports(answers)
        .filter(|(_, it)| it.profile.has_leader() && own.shares_cluster(&it.profile));
    let (_, first) = working.clone().next()?;
    let is_stored = |it: &Profile| stored.contains_key(&it.id);
    // Like a newcomer, it takes no side in a split brain.
    let falls_back = working
        .clone()
        .all(|(_, it)| !is_stored(&it.profile) && it.profile.shares_cluster(&first.profile));
    falls_back.then(|| contacts(&own.address, working))
}

pub(super) struct Joining<'m> {
    pub(super) settings: &'m Settings,
    pub(super) identity: &'m MemberIdentity,
    pub(super) record: &'m Record,
    pub(super) members: &'m Members,
}

impl Joining<'_> {
    pub(super) fn next_step(&self, survey: Option<&Survey>) -> JoinStep {
        let Joining { settings, identity, members, .. } = self;
        let (server, addresses) = (identity.id, members.addresses(&identity.founders));
        let is_recorded = addresses.get(&server) == Some(&settings.address);
        let address = Address { peer: settings.address.clone(), client: String::new() };
        let add = JoinStep::Request(MemberChange::Add { server, address });
        let remove = |server: &NodeId| JoinStep::Request(MemberChange::Remove { server: *server });
        let is_voter = members.membership.is_voter(server);
        if is_voter && (!is_recorded || settings.has(Guard::VotersRemoveNobody)) {
            return if is_recorded { JoinStep::Done } else { add };
        }
        let Some(survey) = survey else { return JoinStep::Wait };
        // A server that the leader cannot reach never gets a log. If it waited for one, each of its attempts on a fresh
        // disk would leave another learner behind.
        let may_replace = settings.address == identity.first_address
            && (self.record.past_addresses.is_empty() || is_voter);
        if let Some(learner) = survey.dead_learners.first()
            && may_replace
            && !addresses.contains_key(&server)
            && settings.has(Guard::LearnersFirst)
        {
            return remove(learner);
        }
        // An addition that is not committed can be lost with its leader.
        if !is_recorded || members.are_changing {
            return add;
        }
        let is_predecessor = |id: &NodeId| {
            let is_here = addresses[id] == settings.address;
            may_replace && is_here && *id != server && !survey.alive.contains(id)
        };
        let predecessors: Vec<NodeId> = addresses.keys().copied().filter(is_predecessor).collect();
        if is_voter {
            return predecessors.first().map_or(JoinStep::Done, remove);
        }
        // In one change, so that the quorum does not grow by a voter that will never answer.
        let replaces = predecessors.iter().copied().find(|id| members.membership.is_voter(*id));
        let promote = JoinStep::Request(MemberChange::Promote { server, replaces });
        predecessors.iter().find(|id| Some(**id) != replaces).map_or(promote, remove)
    }
}
