//! What operators ask for: one server joins, begins to vote, or leaves.
//!
//! Each request names the state that it wants, so it can be repeated after a lost answer. A request is done
//! when the latest configuration is committed and the request would change nothing in it.

use std::collections::BTreeSet;

use raft_core::{Membership, MembershipRefusal, NodeId};
use serde::{Deserialize, Serialize};

use super::address_book::{Address, AddressBook};
use crate::types::{MAX_ADDRESS, MAX_VOTERS};

/// A change of one member.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MemberChange {
    /// A server receives the log from now on, and does not vote yet (a *learner*). If it is a member already,
    /// only its addresses change.
    Add {
        /// The server.
        server: NodeId,
        /// Where it is reached.
        address: Address,
    },
    /// A learner votes from now on.
    Promote {
        /// The learner.
        server: NodeId,
        /// The member that leaves in the same step.
        replaces: Option<NodeId>,
    },
    /// A member leaves.
    Remove {
        /// The member.
        server: NodeId,
    },
    /// The same change, also if too few servers answer for it. If they never answer again, the cluster decides
    /// nothing any more.
    // No call forwards it, and a frame could nest it until the stack ends.
    #[serde(skip_deserializing)]
    Forced(Box<MemberChange>),
}

/// The reason why a member was not changed, or why the outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum MemberChangeError {
    /// This server does not lead, and has not begun the change.
    #[error("this server is not the leader")]
    NotLeader {
        /// The leader, if this server knows it.
        leader: Option<NodeId>,
    },
    /// The server is not a member.
    #[error("{0} is not a member of the cluster")]
    NotMember(NodeId),
    /// The server was a member.
    #[error(
        "{0} was removed from the cluster, and ids cannot be reused: give the server a new id and \
         an empty data directory"
    )]
    WasRemoved(NodeId),
    /// Nobody would vote.
    #[error("{0} is the only voter; promote another server first")]
    LastVoter(NodeId),
    /// The address cannot be one.
    #[error("address too long: the limit is {MAX_ADDRESS} bytes")]
    LongAddress,
    /// There are too many members.
    #[error("a cluster can have at most {MAX_VOTERS} members; remove one first")]
    TooMany,
    /// The learner lacks too many entries. It can be promoted soon.
    #[error("{0} has not caught up yet; retry shortly")]
    Behind(NodeId),
    /// The learner does not answer, or only receives a snapshot. It can be promoted when it does.
    #[error("{0} has not caught up yet, or does not answer; check that it is running, and retry")]
    Silent(NodeId),
    /// After the change, no majority of the voters would answer. Nothing was changed.
    #[error("{}", no_majority(silent, instead))]
    NoMajority {
        /// The voters that do not answer.
        silent: BTreeSet<NodeId>,
        /// Those of them that could be removed.
        instead: BTreeSet<NodeId>,
    },
    /// The member answers at its present address, and not at the new one. Nothing was changed.
    #[error(
        "{server} answers at its current address, but not at {address} ({why}); the other servers \
         would lose contact with it. Check the address, or stop {server} before it moves"
    )]
    NotThere {
        /// The member.
        server: NodeId,
        /// The new address.
        address: String,
        /// What happened there.
        why: String,
    },
    /// Another change is not complete.
    #[error("another membership change is in progress; retry when it completes")]
    UnderWay,
    /// The leader cannot change members at this moment: it was just elected, or is transferring leadership.
    #[error("the leader was just elected or is transferring leadership; retry shortly")]
    NotNow,
    /// The change may have taken effect, or may still do so: it was not committed in time, or this server
    /// stopped leading or stopped before. It can be asked for again.
    #[error(
        "outcome unknown: the membership change may or may not take effect; it is safe to retry"
    )]
    Unknown,
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl MemberChangeError {
    /// Returns whether the same request can succeed a little later, without an operator's help.
    #[doc(hidden)]
    pub fn may_pass(&self) -> bool {
        use MemberChangeError::{Behind, NotLeader, NotNow, Silent, UnderWay, Unknown};
        matches!(self, NotLeader { .. } | Behind(_) | Silent(_) | UnderWay | NotNow | Unknown)
    }
}

fn no_majority(silent: &BTreeSet<NodeId>, instead: &BTreeSet<NodeId>) -> String {
    let names = |servers: &BTreeSet<NodeId>, word: &str| {
        let names: Vec<String> = servers.iter().map(ToString::to_string).collect();
        names.join(word)
    };
    let (do_not, them) = if silent.len() == 1 { ("does not", "it") } else { ("do not", "them") };
    let advice = if instead.is_empty() {
        format!("Start {them} first")
    } else {
        format!("Remove {} instead, or start {them} first", names(instead, " or "))
    };
    format!(
        "{} {do_not} answer. After this change, no majority of the voters would answer, and all \
         reads and writes would fail. {advice}",
        names(silent, " and ")
    )
}

impl From<MembershipRefusal> for MemberChangeError {
    fn from(refusal: MembershipRefusal) -> MemberChangeError {
        match refusal {
            MembershipRefusal::NotLeader { leader } => MemberChangeError::NotLeader { leader },
            MembershipRefusal::ChangeUnderWay => MemberChangeError::UnderWay,
            MembershipRefusal::NotCaughtUp { servers } => servers
                .first()
                .map_or(MemberChangeError::NotNow, |server| MemberChangeError::Behind(*server)),
            // The changes here never ask for members that contradict themselves.
            MembershipRefusal::TransferUnderWay { .. }
            | MembershipRefusal::NothingCommittedInTerm
            | MembershipRefusal::BadMembers => MemberChangeError::NotNow,
        }
    }
}

impl MemberChange {
    /// Returns the configuration that fulfils the request, or none if the present one does. A joint one does if
    /// the configuration that follows it will.
    ///
    /// # Errors
    ///
    /// The request cannot be fulfilled, whatever the state of the servers.
    pub fn applied_to(&self, now: &Membership) -> Result<Option<Membership>, MemberChangeError> {
        let now = &Membership { old_voters: BTreeSet::new(), ..now.clone() };
        let mut next = now.clone();
        // A server that has just received a configuration that it cannot read is about to stop.
        let known = AddressBook::read(now).ok_or(MemberChangeError::NotNow)?;
        let mut book = known.clone();
        let is_member = |server: &NodeId| now.members().contains(server);
        match self {
            MemberChange::Forced(change) => return change.applied_to(now),
            MemberChange::Add { server, .. } if book.removed.contains(server) => {
                return Err(MemberChangeError::WasRemoved(*server));
            }
            MemberChange::Add { address, .. }
                if address.peer.len().max(address.client.len()) > MAX_ADDRESS =>
            {
                return Err(MemberChangeError::LongAddress);
            }
            MemberChange::Add { server, address } => {
                if !is_member(server) {
                    next.learners.insert(*server);
                }
                book.addresses.insert(*server, address.clone());
            }
            MemberChange::Promote { server, replaces } => {
                if !is_member(server) {
                    return Err(MemberChangeError::NotMember(*server));
                }
                next.learners.remove(server);
                next.voters.insert(*server);
                if let Some(old) = replaces {
                    remove(*old, &mut next, &mut book)?;
                }
            }
            MemberChange::Remove { server } => remove(*server, &mut next, &mut book)?,
        }
        if next.members().len() > MAX_VOTERS {
            return Err(MemberChangeError::TooMany);
        }
        if book != known {
            next.context = book.encode();
        }
        Ok((next != *now).then_some(next))
    }

    pub(crate) fn is_forced(&self) -> bool {
        matches!(self, MemberChange::Forced(_))
    }

    /// Returns the member whose address for the other servers changes, and the new address. This server does not
    /// know what the files of the others say, so the first address in the log counts as new.
    pub(crate) fn new_address(&self, now: &Membership) -> Option<(NodeId, &str)> {
        let MemberChange::Add { server, address: Address { peer, .. } } = self else { return None };
        let book = AddressBook::of(now);
        let is_new = book.addresses.get(server).is_none_or(|known| known.peer != *peer);
        (is_new && now.members().contains(server)).then_some((*server, peer.as_str()))
    }
}

fn remove(
    server: NodeId,
    next: &mut Membership,
    book: &mut AddressBook,
) -> Result<(), MemberChangeError> {
    if book.removed.contains(&server) {
        return Ok(());
    }
    if !next.voters.remove(&server) && !next.learners.remove(&server) {
        return Err(MemberChangeError::NotMember(server));
    }
    if next.voters.is_empty() {
        return Err(MemberChangeError::LastVoter(server));
    }
    book.addresses.remove(&server);
    book.removed.insert(server);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: NodeId = NodeId(1);
    const TWO: NodeId = NodeId(2);
    const THREE: NodeId = NodeId(3);
    const FOUR: NodeId = NodeId(4);

    fn address(port: u16) -> Address {
        Address { peer: format!("host:{port}"), client: format!("host:1{port}") }
    }

    fn add(server: NodeId, port: u16) -> MemberChange {
        MemberChange::Add { server, address: address(port) }
    }

    /// Does the changes one after the other. Each of them changes something, and nothing more when it is
    /// repeated.
    fn after(changes: &[MemberChange]) -> Membership {
        let founders = Membership::of_voters([ONE, TWO, THREE].into());
        changes.iter().fold(founders, |now, change| {
            let next =
                change.applied_to(&now).expect("it can be done").expect("it changes something");
            assert_eq!(change.applied_to(&next), Ok(None), "{change:?} is done");
            next
        })
    }

    #[test]
    fn a_server_is_replaced_in_two_steps() {
        let replace = MemberChange::Promote { server: FOUR, replaces: Some(ONE) };
        let learns = after(&[add(FOUR, 4)]);
        assert_eq!((learns.voters.len(), learns.learners.clone()), (3, [FOUR].into()));
        let replaced = after(&[add(FOUR, 4), replace]);
        assert_eq!(
            (replaced.voters.clone(), replaced.learners.len()),
            ([TWO, THREE, FOUR].into(), 0)
        );
        let book = AddressBook::of(&replaced);
        assert_eq!(book.addresses, [(FOUR, address(4))].into());
        assert_eq!(book.removed, [ONE].into());
    }

    #[test]
    fn a_member_that_is_added_again_has_moved() {
        let moved = after(&[add(TWO, 2), add(TWO, 9)]);
        assert_eq!((moved.voters.len(), moved.learners.len()), (3, 0));
        assert_eq!(AddressBook::of(&moved).addresses, [(TWO, address(9))].into());
    }

    #[test]
    fn what_cannot_be_done_says_why() {
        let remove = |server| MemberChange::Remove { server };
        let promote = |server, replaces| MemberChange::Promote { server, replaces };
        let without_one = after(&[remove(ONE)]);
        let refused = |now: &Membership, change: MemberChange| change.applied_to(now).unwrap_err();
        assert_eq!(refused(&without_one, add(ONE, 1)), MemberChangeError::WasRemoved(ONE));
        assert_eq!(refused(&without_one, promote(ONE, None)), MemberChangeError::NotMember(ONE));
        assert_eq!(refused(&without_one, remove(FOUR)), MemberChangeError::NotMember(FOUR));
        let address = Address { peer: "h".repeat(MAX_ADDRESS + 1), client: "host:1".to_owned() };
        let long = MemberChange::Add { server: FOUR, address };
        assert_eq!(refused(&without_one, long), MemberChangeError::LongAddress);
        let alone = after(&[remove(ONE), remove(TWO)]);
        assert_eq!(refused(&alone, remove(THREE)), MemberChangeError::LastVoter(THREE));
        let full =
            (5..).take(MAX_VOTERS - 3).map(|id| add(NodeId(id), 1000 + u16::try_from(id).unwrap()));
        let full = after(&full.collect::<Vec<_>>());
        assert_eq!(refused(&full, add(FOUR, 4)), MemberChangeError::TooMany);
    }
}
