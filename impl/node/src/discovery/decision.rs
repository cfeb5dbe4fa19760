//! Whether a server with an empty disk founds a cluster, joins one, or waits. No sockets and no clock.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::NodeId;

use crate::membership::Seat;
use crate::protocol::inquiry::{Addresses, Standing};

/// What each address has answered in one round of inquiries, or why it has not.
pub type Answers = BTreeMap<String, Result<Standing, String>>;

/// A server without a log.
#[derive(Clone, Debug)]
pub struct Newcomer {
    /// The id that it has drawn and stored.
    pub id: NodeId,
    /// Where the others reach it.
    pub address: String,
    /// The addresses that it asks. If its own is one of them, they are the initial members.
    pub seeds: BTreeSet<String>,
}

/// The reason why a server can neither found a cluster nor join one yet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// An address, and the error there.
    #[error(
        "{0:?} does not answer ({1}). A cluster is founded only when all initial members answer"
    )]
    Silent(String, String),
    /// The address of a server with data.
    #[error(
        "{0:?} has data, and no leader. Start a majority of its cluster; if that is lost, recover or restore"
    )]
    NoLeader(String),
    /// An address in each.
    #[error("{0:?} and {1:?} belong to different clusters of this name. Stop the wrong one")]
    TwoClusters(String, String),
    /// The address that was asked, and the one that has answered.
    #[error("the server at {0:?} calls itself {1:?}. Spell each address in one way")]
    OtherAddress(String, String),
    /// An address, and the seeds there.
    #[error("{0:?} is empty too, and has other seeds: {1:?}. All initial members need the same")]
    OtherSeeds(String, BTreeSet<String>),
    /// Two addresses.
    #[error("{0:?} and {1:?} have copies of one directory. Empty one of them")]
    SameId(String, String),
    /// The first initial member.
    #[error("{0:?} has not founded the cluster yet; its log says why")]
    NotFounded(String),
    /// The next round will tell.
    #[error("the initial members have not yet given the same answers twice")]
    Unconfirmed,
}

impl Newcomer {
    /// Returns its own answer to an inquiry.
    pub fn standing(&self) -> Standing {
        Standing::Empty { id: self.id, address: self.address.clone(), seeds: self.seeds.clone() }
    }

    /// Decides on the `answers` of a round. The `earlier` round has ended before it began. All answers may be out of date.
    ///
    /// # Errors
    ///
    /// It has to ask again.
    pub fn decide(&self, earlier: &Answers, answers: &Answers) -> Result<Seat, Obstacle> {
        let clusters = answers.iter().filter_map(|(address, answer)| match answer {
            Ok(Standing::InCluster { founders, members }) => Some((address, founders, members)),
            _ => None,
        });
        let Some((with_data, ..)) = clusters.clone().next() else {
            // Within one round, a server can answer and then get data, while another loses its disk and then answers. Two
            // equal rounds show that all were empty at one moment.
            return self.found(answers).and_then(|seat| {
                (earlier == answers).then_some(seat).ok_or(Obstacle::Unconfirmed)
            });
        };
        if let Some((_, founders, _)) =
            clusters.clone().find(|(_, it, _)| it.contains_key(&self.id))
        {
            return Ok(self.seat(founders.clone(), Addresses::new()));
        }
        // What is left of a cluster that was restored elsewhere has no leader.
        let working = clusters.filter(|(.., members)| !members.is_empty());
        let (one, founders, _) =
            working.clone().next().ok_or_else(|| Obstacle::NoLeader(with_data.clone()))?;
        if let Some((other, ..)) = working.clone().find(|(_, it, _)| !it.keys().eq(founders.keys()))
        {
            return Err(Obstacle::TwoClusters(one.clone(), other.clone()));
        }
        let contacts =
            working.flat_map(|(.., members)| members.clone()).filter(|(_, at)| *at != self.address);
        Ok(self.seat(founders.clone(), contacts.collect()))
    }

    fn found(&self, answers: &Answers) -> Result<Seat, Obstacle> {
        let mut founders = Addresses::from([(self.id, self.address.clone())]);
        let others: BTreeSet<_> = self.seeds.iter().chain(answers.keys()).cloned().collect();
        for asked in others.into_iter().filter(|it| *it != self.address) {
            let (id, address, seeds) = match answers.get(&asked).cloned() {
                Some(Ok(Standing::Empty { id, address, seeds })) => (id, address, seeds),
                other => {
                    return Err(Obstacle::Silent(
                        asked,
                        other.and_then(Result::err).unwrap_or_default(),
                    ));
                }
            };
            if address != asked {
                return Err(Obstacle::OtherAddress(asked, address));
            }
            if seeds != self.seeds {
                return Err(Obstacle::OtherSeeds(asked, seeds));
            }
            if seeds.contains(&asked)
                && let Some(twin) = founders.insert(id, address)
            {
                return Err(Obstacle::SameId(twin, asked));
            }
        }
        // One server decides. Two could choose different founders, and the loser would be left without a majority.
        if self.seeds.first() != Some(&self.address) {
            return Err(Obstacle::NotFounded(self.seeds.first().cloned().unwrap_or_default()));
        }
        Ok(self.seat(founders, Addresses::new()))
    }

    fn seat(&self, founders: Addresses, contacts: Addresses) -> Seat {
        Seat { id: self.id, first_address: self.address.clone(), founders, contacts }
    }
}
