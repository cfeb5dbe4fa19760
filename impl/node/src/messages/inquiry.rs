//! The question by which a server learns who runs at an address, and the answer.
//!
//! Every connection begins with an inquiry. It ends after the answer, unless the sender is a peer whose
//! handshake follows. Releases before 0.2.0 end it at once. Both frames begin with what 0.2.0 sends, each later release
//! appends its fields, and each ignores the rest.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::{Index, LogPosition, NodeId};
use serde::{Deserialize, Serialize};

use super::index_gap;
use super::initial_state::Basis;
use super::tag;
use super::wire;
pub use crate::types::Addresses;
use crate::types::MAX_ADDRESS;

/// The maximum length of the body of an answer, in bytes. It has up to three lists of addresses, and some seeds.
pub(crate) const MAX_ANSWER: usize = 32 << 10;

/// The number of its seeds that a server names. More may not fit into an answer.
pub(crate) const NAMED_SEEDS: usize = 8;

/// The total length of the aliases that a server names, in bytes. More may not fit into an inquiry.
const MAX_ALIAS_BYTES: usize = 1000;

/// Servers, each with the random name of its disk.
pub type Disks = BTreeMap<NodeId, u64>;

/// Asks a server of the cluster of this name for its [`Answer`].
#[derive(Clone, Debug)]
pub(crate) struct Inquiry {
    pub(crate) cluster: String,
    pub(crate) sender: Sender,
    /// The address that was dialled. Releases up to 0.4.0 do not name it.
    pub(crate) to: Option<String>,
}

/// Who sends an inquiry.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) enum Sender {
    /// An empty server, or an offline operation.
    #[default]
    Anonymous,
    Member(Profile),
    /// An operator who requests the bootstrap of a cluster on the disks with these random numbers.
    Bootstrap(BTreeSet<u64>),
    /// The first seed, which bootstraps a cluster if it finds the requested servers empty.
    Confirming,
    /// A member whose handshake follows on this connection. Releases up to 0.4.0 take it for an anonymous sender.
    Peer(Profile),
}

/// The outcome of an inquiry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "most answers are reports, and few are kept")]
pub enum Answer {
    /// There was no answer, for this reason.
    Silent(String),
    /// The server has no log.
    Empty(EmptyServer),
    /// The server has a log.
    Member(Report),
}

/// The answer of a server that looks for its cluster too.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EmptyServer {
    pub(crate) id: NodeId,
    pub(crate) address: String,
    pub(crate) seeds: BTreeSet<String>,
    /// Always true. It keeps a first seed of release 0.6.0 from bootstrapping by itself.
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
    pub(crate) members: Addresses,
    pub(crate) learners: BTreeSet<NodeId>,
    /// The listener adds it, if the server compares initial states.
    pub(crate) basis: Option<Basis>,
    /// Whether its cluster has removed the sender of the inquiry for good. It travels at the end of the frame.
    #[serde(skip)]
    pub(crate) has_removed_asker: bool,
    /// The first of its seeds. They travel at the end of the frame. Releases up to 0.4.0 do not name them.
    #[serde(skip)]
    pub(crate) seeds: Option<BTreeSet<String>>,
}

/// The identity of a server with data, and that of its cluster.
///
/// Three things identify a cluster: the ids of its initial members, their disks, and its recoveries. Fixed ids repeat from
/// one cluster to the next, but the names of disks are random.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Profile {
    /// Unknown if it runs release 0.2.0.
    pub(crate) id: Option<NodeId>,
    pub(crate) disk: u64,
    /// Its address, by its own configuration.
    pub(crate) address: String,
    pub(crate) founders: BTreeSet<NodeId>,
    /// The recoveries that led to its cluster. Unknown until its own log has it as a member.
    pub(crate) recoveries: Option<BTreeSet<u64>>,
    pub(crate) last: LogPosition,
    pub(crate) status: Status,
    /// The disks with which the initial members began, as far as it knows them. They travel at the end of the frame.
    #[serde(skip)]
    pub(crate) founder_disks: Disks,
    /// The addresses that initial members advertise, where it knows them by others. They travel at the end of the frame.
    /// Releases up to 0.5.0 do not name them.
    #[serde(skip)]
    pub(crate) aliases: Option<BTreeSet<String>>,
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

impl Report {
    /// Returns whether the server takes a handshake after this answer, and answers pings. Those up to 0.4.0 may not.
    pub(crate) fn takes_handshake(&self) -> bool {
        self.seeds.is_some()
    }

    /// Returns its seeds, in order. For an earlier release, those with which its cluster was bootstrapped.
    pub(crate) fn seeds(&self) -> BTreeSet<&String> {
        self.seeds
            .as_ref()
            .map_or_else(|| self.founders.values().collect(), |it| it.iter().collect())
    }
}

impl Profile {
    /// Returns the address that the server advertises.
    pub fn address(&self) -> &str {
        &self.address
    }

    pub(crate) fn aliases(&self) -> impl Iterator<Item = &String> {
        self.aliases.iter().flatten()
    }

    /// Returns whether the server has met an initial member that advertised this address behind NAT or a gateway.
    pub(crate) fn has_alias(&self, address: &str) -> bool {
        self.aliases().any(|it| it == address)
    }

    /// Returns whether the server sends and accepts progress bytes. Releases up to 0.5.0 do neither.
    pub(crate) fn knows_progress_bytes(&self) -> bool {
        self.aliases.is_some()
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.status == Status::WithLeader
    }

    pub(crate) fn is_founder(&self) -> bool {
        self.id.is_some_and(|id| self.founders.contains(&id))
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
        other.id.and_then(|id| self.founder_disks.get(&id)).is_some_and(|it| *it != other.disk)
    }

    /// Returns whether the two servers know some initial member with the same disk, or none if they know of no common one.
    /// One is proof enough, because the names of disks are random. Another may differ if it was wiped in between.
    pub(crate) fn shares_founder_disk(&self, other: &Profile) -> Option<bool> {
        let compare = |(id, disk)| Some(other.founder_disks.get(id)? == disk);
        self.founder_disks.iter().filter_map(compare).max()
    }

    /// Adds the fields from the end of a frame.
    fn with_tail(self, mut founder_disks: Disks, aliases: Option<BTreeSet<String>>) -> Profile {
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

/// The answer of release 0.2.0.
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
    pub(crate) fn new(cluster: &str, sender: Sender) -> Inquiry {
        Inquiry { cluster: cluster.to_owned(), sender, to: None }
    }

    /// Appends the inquiry for an address to `out`, as a frame.
    pub(crate) fn encode(&self, to: &str, out: &mut Vec<u8>) {
        let (disks, aliases) = match &self.sender {
            Sender::Member(it) | Sender::Peer(it) => (&it.founder_disks, &it.aliases),
            _ => (&Disks::new(), &None),
        };
        wire::encode_body(&(tag::INQUIRY, &self.cluster, &self.sender, disks, to, aliases), out);
    }

    /// Reads the body of a frame. Later releases may add fields at the end.
    pub(crate) fn decode(body: &[u8]) -> Option<Inquiry> {
        let (cluster, rest) =
            postcard::take_from_bytes(body.strip_prefix(&[tag::INQUIRY])?).ok()?;
        let (sender, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (disks, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (to, rest) = postcard::take_from_bytes(rest).ok().unzip();
        let aliases = postcard::from_bytes(rest.unwrap_or_default()).unwrap_or_default();
        let sender = match sender {
            Sender::Member(it) | Sender::Peer(it) if !is_address(&it.address) => return None,
            Sender::Member(profile) => Sender::Member(profile.with_tail(disks, aliases)),
            Sender::Peer(profile) => Sender::Peer(profile.with_tail(disks, aliases)),
            sender => sender,
        };
        Some(Inquiry { cluster, sender, to })
    }
}

impl Answer {
    /// Returns who has answered, if it has data.
    pub fn profile(&self) -> Option<&Profile> {
        if let Answer::Member(report) = self { Some(&report.profile) } else { None }
    }

    /// Returns the servers with data to which an empty server refers.
    pub(crate) fn callers(&self) -> impl Iterator<Item = &String> {
        let empty = if let Answer::Empty(empty) = self { Some(empty) } else { None };
        empty.into_iter().flat_map(|empty| &empty.callers)
    }

    /// Appends the answer to `out`, as a frame.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let summary = match self.clone() {
            Answer::Silent(_) => return,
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
                (&profile.founder_disks, *has_removed_asker, seeds, &profile.aliases)
            }
            _ => (&Disks::new(), false, &None, &None),
        };
        wire::encode_body(&(tag::INQUIRY, summary, self, end), out);
    }

    /// Reads the body of a frame from the address that was `asked`. Later releases may add fields at the end.
    pub(crate) fn decode(body: &[u8], asked: &str) -> Option<Answer> {
        let (summary, rest) =
            postcard::take_from_bytes(body.strip_prefix(&[tag::INQUIRY])?).ok()?;
        match (summary, postcard::take_from_bytes(rest)) {
            (Summary::InCluster { founders, .. }, Ok((Answer::Member(report), rest))) => {
                let ((disks, has_removed_asker), rest) =
                    postcard::take_from_bytes(rest).unwrap_or_default();
                let (seeds, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
                let aliases = postcard::from_bytes(rest).unwrap_or_default();
                let profile = report.profile.with_tail(disks, aliases);
                let report = Report { profile, founders, has_removed_asker, seeds, ..report };
                is_address(&report.profile.address).then_some(Answer::Member(report))
            }
            (Summary::Empty { .. }, Ok((answer @ Answer::Empty(_), _))) => Some(answer),
            (Summary::Empty { id, address, seeds }, _) => {
                let (awaits_request, callers) = Default::default();
                Some(Answer::Empty(EmptyServer { id, address, seeds, awaits_request, callers }))
            }
            (Summary::InCluster { founders, members }, _) => {
                let profile = Profile {
                    id: None,
                    disk: 0,
                    address: asked.to_owned(),
                    founders: founders.keys().copied().collect(),
                    recoveries: None,
                    last: LogPosition::default(),
                    status: if members.is_empty() {
                        Status::Leaderless
                    } else {
                        Status::WithLeader
                    },
                    founder_disks: Disks::new(),
                    aliases: None,
                };
                Some(Answer::Member(Report {
                    profile,
                    founders,
                    members,
                    learners: [].into(),
                    basis: None,
                    has_removed_asker: false,
                    seeds: None,
                }))
            }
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
pub(crate) fn is_address(text: &str) -> bool {
    text.len() <= MAX_ADDRESS && !text.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::wire::HEADER;
    use super::*;

    fn report(founder_disks: Disks) -> Report {
        let founders: Addresses = [(NodeId(1), "one".to_owned())].into();
        let profile = Profile {
            id: Some(NodeId(1)),
            disk: 7,
            address: "one".to_owned(),
            founders: founders.keys().copied().collect(),
            recoveries: None,
            last: LogPosition::default(),
            status: Status::Leaderless,
            founder_disks,
            aliases: None,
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
        report.profile.aliases = Some(["private".to_owned()].into());
        let (profile, answer) = (report.profile.clone(), Answer::Member(report));
        assert_eq!(Answer::decode(&body(|out| answer.encode(out)), "one"), Some(answer));
        let inquiry = Inquiry::new("", Sender::Member(profile.clone()));
        let received = Inquiry::decode(&body(|out| inquiry.encode("two", out))).unwrap();
        assert_eq!(received.to.as_deref(), Some("two"));
        assert!(matches!(received.sender, Sender::Member(it) if it == profile));
    }

    #[test]
    fn an_answer_of_release_0_3_0_names_no_disk_and_no_removal() {
        let answer = Answer::Member(report(Disks::new()));
        let mut bytes = body(|out| answer.encode(out));
        let tail = bytes.split_off(bytes.len() - 4);
        assert_eq!(tail, [0; 4], "no disks, false, no seeds, and no aliases");
        assert_eq!(Answer::decode(&bytes, "one"), Some(answer));
    }

    #[test]
    fn the_longest_inquiry_and_answer_fit_into_the_limits_of_every_release() {
        let ids = || (0..crate::types::MAX_VOTERS as u64).map(|it| NodeId(u64::MAX - it));
        let address = |id: NodeId| format!("{:1$}", id.0, MAX_ADDRESS);
        let mut report = report(ids().map(|id| (id, u64::MAX)).collect());
        report.founders = ids().map(|id| (id, address(id))).collect();
        (report.members, report.learners) = (report.founders.clone(), ids().collect());
        report.seeds = Some(ids().take(NAMED_SEEDS).map(address).collect());
        let profile = &mut report.profile;
        (profile.address, profile.founders) = (address(NodeId(1)), ids().collect());
        profile.recoveries = Some((0..128).map(|it| u64::MAX - it).collect());
        profile.status = Status::WithLeader;
        profile.aliases = Some(named_aliases(&report.founders));
        let inquiry = Inquiry::new(&address(NodeId(0)), Sender::Peer(profile.clone()));
        assert!(body(|out| inquiry.encode(&address(NodeId(2)), out)).len() <= 4096);
        assert!(body(|out| Answer::Member(report).encode(out)).len() <= 32 << 10);
    }
}
