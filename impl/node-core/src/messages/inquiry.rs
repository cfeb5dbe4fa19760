//! The question by which a server learns who runs at an address, and the answer.
//!
//! Every connection begins with an inquiry. It ends after the answer, unless the sender is a peer whose
//! handshake follows. A release may append fields to both frames, which its predecessor ignores.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::{Index, LogPosition, NodeId};
use serde::{Deserialize, Serialize};

use super::index_gap;
use super::initial_state::Basis;
use super::tag;
use super::wire::{self, WireError};
pub use crate::types::Addresses;
use crate::types::MAX_ADDRESS;

/// The maximum length of the body of an answer, in bytes. It has up to three lists of addresses, and some seeds.
pub const MAX_ANSWER: usize = 32 << 10;

/// The number of its seeds that a server names. More may not fit into an answer.
pub(crate) const NAMED_SEEDS: usize = 8;

/// The total length of the aliases that a server names, in bytes. More may not fit into an inquiry.
const MAX_ALIAS_BYTES: usize = 1000;

/// Servers, each with the random name of its disk.
pub type Disks = BTreeMap<NodeId, u64>;

/// Asks a server of the cluster of this name for its [`Answer`].
#[derive(Clone, Debug)]
pub struct Inquiry {
    /// The name of the sender's cluster.
    pub cluster: String,
    /// The server that asks.
    pub sender: Sender,
    /// The address that was dialled.
    pub to: String,
}

/// Who sends an inquiry.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub enum Sender {
    /// An empty server, or an offline operation.
    #[default]
    Anonymous,
    /// A member of the cluster.
    Member(Profile),
    /// An operator who requests the bootstrap of a cluster on the disks with these random numbers.
    Bootstrap(BTreeSet<u64>),
    /// The first seed, which bootstraps a cluster if it finds the requested servers empty.
    Confirming,
    /// A member whose handshake follows on this connection.
    Peer(Profile),
}

/// The outcome of an inquiry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "most answers are reports, and few are kept")]
pub enum Answer {
    /// No server of this cluster runs there, or none can be reached, for this reason.
    Silent(String),
    /// The server has no log.
    Empty(EmptyServer),
    /// The server has a log.
    Member(Report),
    /// Something runs there, but the inquiry has failed for this reason. It may be any server.
    Unknown(String),
}

/// The answer of a server that looks for its cluster too.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EmptyServer {
    pub(crate) id: NodeId,
    pub(crate) address: String,
    pub(crate) seeds: BTreeSet<String>,
    /// Always true. It only keeps its place on the wire.
    pub(crate) awaits_request: bool,
    /// The servers with data that have contacted it.
    pub(crate) callers: BTreeSet<String>,
}

/// The answer of a server with data.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Report {
    /// Who it is.
    pub profile: Profile,
    /// The initial members. They travel in the [`Summary`].
    #[serde(skip)]
    pub(crate) founders: Addresses,
    /// The members in its log, including the learners. Until it is one of them, also its contacts.
    pub members: Addresses,
    pub(crate) learners: BTreeSet<NodeId>,
    /// The listener adds it, if the server compares initial states.
    pub basis: Option<Basis>,
    /// Whether its cluster has removed the sender of the inquiry for good. It travels at the end of the frame.
    #[serde(skip)]
    pub(crate) has_removed_asker: bool,
    /// The first of its seeds. They travel at the end of the frame.
    #[serde(skip)]
    pub(crate) seeds: BTreeSet<String>,
}

/// The identity of a server with data, and that of its cluster.
///
/// Three things identify a cluster: the ids of its initial members, their disks, and its recoveries. Fixed ids repeat from
/// one cluster to the next, but the names of disks are random.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Profile {
    /// The server's id.
    #[serde(with = "as_some")]
    pub id: NodeId,
    /// The identity of its disk.
    pub disk: u64,
    /// Its address, by its own configuration.
    pub address: String,
    pub(crate) founders: BTreeSet<NodeId>,
    /// The recoveries that led to its cluster. Unknown until its own log has it as a member.
    pub(crate) recoveries: Option<BTreeSet<u64>>,
    pub(crate) last: LogPosition,
    pub(crate) status: Status,
    /// The disks with which the initial members began, as far as it knows them. They travel at the end of the frame.
    #[serde(skip)]
    pub(crate) founder_disks: Disks,
    /// The addresses that initial members advertise, where it knows them by others. They travel at the end of the frame.
    #[serde(skip)]
    pub(crate) aliases: BTreeSet<String>,
}

/// The wire has an optional id, which is always present.
mod as_some {
    use raft_core::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(id: &NodeId, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_some(id)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<NodeId, D::Error> {
        Option::deserialize(from)?.ok_or_else(|| D::Error::missing_field("id"))
    }
}

/// What a server with data is doing. Variants keep their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Status {
    Fenced,
    /// It is at a new address, and takes no part in Raft yet.
    Moving,
    /// It is about to create a cluster, unless it finds a rival.
    Claiming,
    /// It knows no leader, or does not vote.
    Leaderless,
    WithLeader,
}

impl Profile {
    /// Returns the address that the server advertises.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns whether the server has met an initial member that advertised this address behind NAT or a gateway.
    pub(crate) fn has_alias(&self, address: &str) -> bool {
        self.aliases.contains(address)
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.status == Status::WithLeader
    }

    pub(crate) fn is_founder(&self) -> bool {
        self.founders.contains(&self.id)
    }

    pub(crate) fn has_empty_log(&self) -> bool {
        self.last.index == Index::ZERO
    }

    /// Returns whether the server is an established part of its cluster, so that it can speak for it.
    pub(crate) fn is_admitted(&self) -> bool {
        matches!(self.status, Status::Leaderless | Status::WithLeader)
    }

    /// Returns false if the two servers are known to be in different clusters.
    pub(crate) fn shares_cluster(&self, other: &Profile) -> bool {
        let both = self.recoveries.as_ref().zip(other.recoveries.as_ref());
        // A restore with fixed ids can keep the initial members, but it leaves a gap.
        let is_continuous = !index_gap::separates(self.last.index, other.last.index);
        // A wiped server is no cluster until it has a log.
        let began_apart = !self.has_empty_log()
            && !other.has_empty_log()
            && self.shares_founder_disk(other) == Some(false);
        self.founders == other.founders
            && !began_apart
            && both.is_none_or(|(a, b)| a == b && is_continuous)
    }

    /// Returns whether the other server has the id of an initial member that began with another disk.
    pub(crate) fn knows_other_disk_of(&self, other: &Profile) -> bool {
        self.founder_disks.get(&other.id).is_some_and(|it| *it != other.disk)
    }

    /// Returns whether the two servers know some initial member with the same disk, or none if they know of no common one.
    /// One is proof enough, because the names of disks are random. Another may differ if it was wiped in between.
    pub(crate) fn shares_founder_disk(&self, other: &Profile) -> Option<bool> {
        let compare = |(id, disk)| Some(other.founder_disks.get(id)? == disk);
        self.founder_disks.iter().filter_map(compare).max()
    }

    /// Adds the fields from the end of a frame.
    fn with_tail(self, mut founder_disks: Disks, aliases: BTreeSet<String>) -> Profile {
        founder_disks.retain(|id, _| self.founders.contains(id));
        Profile { founder_disks, aliases, ..self }
    }

    /// Returns whether the two servers run on copies of one directory.
    pub(crate) fn is_twin_of(&self, other: &Profile) -> bool {
        (self.id, self.disk) == (other.id, other.disk)
            && self.address != other.address
            && self.shares_cluster(other)
    }

    /// Returns whether the two servers could acknowledge writes that the other never sees.
    pub(crate) fn conflicts_with(&self, other: &Profile) -> bool {
        // An empty initial member knows of no recovery, but it is no second cluster either.
        let is_empty = self.has_empty_log() || other.has_empty_log();
        if is_empty && self.founders == other.founders {
            return self.is_twin_of(other);
        }
        !self.shares_cluster(other) || self.is_twin_of(other)
    }

    /// Returns whether this server's cluster was recovered from that of the other.
    pub(crate) fn is_recovered_from(&self, other: &Profile) -> bool {
        let both = self.recoveries.as_ref().zip(other.recoveries.as_ref());
        // A restore with fixed ids, or a recovery by release 0.2.0, forgets the recoveries before it.
        let is_older = self.last.index < other.last.index
            && index_gap::separates(self.last.index, other.last.index);
        !is_older
            && self.founders == other.founders
            && both.is_some_and(|(own, theirs)| own != theirs && own.is_superset(theirs))
    }
}

/// The first part of an answer on the wire. Only its `founders` are read, but release 0.7.0 expects all of it.
#[derive(Serialize, Deserialize)]
enum Summary {
    Empty {
        id: NodeId,
        address: String,
        seeds: BTreeSet<String>,
    },
    /// It names its `members` only if it has a leader.
    InCluster {
        founders: Addresses,
        members: Addresses,
    },
}

impl Inquiry {
    /// Creates an inquiry that names no address of its receiver.
    pub fn new(cluster: &str, sender: Sender) -> Inquiry {
        Inquiry { cluster: cluster.to_owned(), sender, to: String::new() }
    }

    /// Appends the inquiry for an address to `out`, as a frame.
    pub fn encode(&self, to: &str, out: &mut Vec<u8>) {
        let (disks, aliases) = match &self.sender {
            Sender::Member(it) | Sender::Peer(it) => (&it.founder_disks, Some(&it.aliases)),
            _ => (&Disks::new(), None),
        };
        wire::encode_body(&(tag::INQUIRY, &self.cluster, &self.sender, disks, to, aliases), out);
    }

    /// Reads the body of a frame. Later releases may add fields at the end.
    pub fn decode(body: &[u8]) -> Result<Inquiry, WireError> {
        let (cluster, rest) = head(body)?;
        let (sender, disks, to, aliases): (_, _, _, Option<_>) =
            postcard::from_bytes(rest).or(Err(WireError::OldRelease))?;
        let whole = |profile: Profile| {
            let profile = profile.with_tail(disks, aliases.unwrap_or_default());
            is_address(&profile.address).then_some(profile).ok_or(WireError::Body)
        };
        let sender = match sender {
            Sender::Member(profile) => Sender::Member(whole(profile)?),
            Sender::Peer(profile) => Sender::Peer(whole(profile)?),
            sender => sender,
        };
        Ok(Inquiry { cluster, sender, to })
    }
}

/// Reads the part of an inquiry or an answer that every release with inquiries sends, and returns the bytes after it.
fn head<T: serde::de::DeserializeOwned>(body: &[u8]) -> Result<(T, &[u8]), WireError> {
    let body = body.strip_prefix(&[tag::INQUIRY]).ok_or(WireError::Body)?;
    postcard::take_from_bytes(body).or(Err(WireError::Body))
}

impl Answer {
    /// Returns who has answered, if it has data.
    pub fn profile(&self) -> Option<&Profile> {
        if let Answer::Member(report) = self { Some(&report.profile) } else { None }
    }

    /// Returns the servers with data to which an empty server refers.
    pub fn callers(&self) -> impl Iterator<Item = &String> {
        let empty = if let Answer::Empty(empty) = self { Some(empty) } else { None };
        empty.into_iter().flat_map(|empty| &empty.callers)
    }

    /// Appends the answer to `out`, as a frame.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let summary = match self.clone() {
            Answer::Silent(_) | Answer::Unknown(_) => return,
            Answer::Empty(EmptyServer { id, address, seeds, .. }) => {
                Summary::Empty { id, address, seeds }
            }
            Answer::Member(Report { profile, founders, members, .. }) => {
                let members = if profile.has_leader() { members } else { Addresses::new() };
                Summary::InCluster { founders, members }
            }
        };
        let end = match self {
            Answer::Member(Report { profile, has_removed_asker, seeds, .. }) => {
                (&profile.founder_disks, *has_removed_asker, Some(seeds), Some(&profile.aliases))
            }
            _ => (&Disks::new(), false, None, None),
        };
        wire::encode_body(&(tag::INQUIRY, summary, self, end), out);
    }

    /// Reads the body of a frame. Later releases may add fields at the end.
    pub fn decode(body: &[u8]) -> Result<Answer, WireError> {
        let (summary, rest) = head(body)?;
        let (answer, disks, has_removed_asker, seeds, aliases) =
            postcard::from_bytes(rest).or(Err(WireError::OldRelease))?;
        match (summary, answer, seeds, aliases) {
            (
                Summary::InCluster { founders, .. },
                Answer::Member(report),
                Some(seeds),
                Some(aliases),
            ) if is_address(&report.profile.address) => {
                let profile = report.profile.with_tail(disks, aliases);
                Ok(Answer::Member(Report { profile, founders, has_removed_asker, seeds, ..report }))
            }
            (Summary::Empty { .. }, answer @ Answer::Empty(_), ..) => Ok(answer),
            _ => Err(WireError::Body),
        }
    }
}

/// Returns as many aliases as fit into a [`Profile`].
pub(crate) fn named_aliases(aliases: &Addresses) -> BTreeSet<String> {
    let mut bytes = 0;
    let fits = |alias: &&String| {
        bytes += alias.len() + 2;
        bytes <= MAX_ALIAS_BYTES
    };
    aliases.values().take_while(fits).cloned().collect()
}

/// Returns whether text from another server can be stored and printed as an address.
pub fn is_address(text: &str) -> bool {
    text.len() <= MAX_ADDRESS && !text.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::wire::HEADER;
    use super::*;

    fn report(founder_disks: Disks) -> Report {
        let founders: Addresses = [(NodeId(1), "one".to_owned())].into();
        let profile = Profile {
            id: NodeId(1),
            disk: 7,
            address: "one".to_owned(),
            founders: founders.keys().copied().collect(),
            recoveries: None,
            last: LogPosition::default(),
            status: Status::Leaderless,
            founder_disks,
            aliases: BTreeSet::new(),
        };
        let (members, learners, basis, has_removed_asker, seeds) = Default::default();
        Report { profile, founders, members, learners, basis, has_removed_asker, seeds }
    }

    fn body(encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
        let mut frame = Vec::new();
        encode(&mut frame);
        frame.split_off(HEADER)
    }

    #[test]
    fn both_frames_carry_the_disks_and_the_aliases_of_the_initial_members() {
        let mut report = Report { has_removed_asker: true, ..report([(NodeId(1), 7)].into()) };
        report.profile.aliases = ["private".to_owned()].into();
        let (profile, answer) = (report.profile.clone(), Answer::Member(report));
        assert_eq!(Answer::decode(&body(|out| answer.encode(out))), Ok(answer));
        let inquiry = Inquiry::new("", Sender::Member(profile.clone()));
        let received = Inquiry::decode(&body(|out| inquiry.encode("two", out))).unwrap();
        assert_eq!(received.to, "two");
        assert!(matches!(received.sender, Sender::Member(it) if it == profile));
    }

    #[test]
    fn frames_that_end_before_the_aliases_are_those_of_an_old_release() {
        let report = report(Disks::new());
        let inquiry = Inquiry::new("", Sender::Peer(report.profile.clone()));
        let (asked, answered) = (
            body(|out| inquiry.encode("two", out)),
            body(|out| Answer::Member(report).encode(out)),
        );
        // An empty set of aliases takes two bytes.
        for missing in 2..6 {
            assert_eq!(
                Inquiry::decode(&asked[..asked.len() - missing]).err(),
                Some(WireError::OldRelease)
            );
            assert_eq!(
                Answer::decode(&answered[..answered.len() - missing]),
                Err(WireError::OldRelease)
            );
        }
    }

    #[test]
    fn the_longest_inquiry_and_answer_fit_into_a_handshake_frame() {
        let ids = || (0..crate::types::MAX_VOTERS as u64).map(|it| NodeId(u64::MAX - it));
        let address = |id: NodeId| format!("{:1$}", id.0, MAX_ADDRESS);
        let mut report = report(ids().map(|id| (id, u64::MAX)).collect());
        report.founders = ids().map(|id| (id, address(id))).collect();
        (report.members, report.learners) = (report.founders.clone(), ids().collect());
        report.seeds = ids().take(NAMED_SEEDS).map(address).collect();
        let profile = &mut report.profile;
        (profile.address, profile.founders) = (address(NodeId(1)), ids().collect());
        profile.recoveries = Some((0..128).map(|it| u64::MAX - it).collect());
        profile.status = Status::WithLeader;
        profile.aliases = named_aliases(&report.founders);
        let inquiry = Inquiry::new(&address(NodeId(0)), Sender::Peer(profile.clone()));
        assert!(body(|out| inquiry.encode(&address(NodeId(2)), out)).len() <= 4096);
        assert!(body(|out| Answer::Member(report).encode(out)).len() <= 32 << 10);
    }
}
