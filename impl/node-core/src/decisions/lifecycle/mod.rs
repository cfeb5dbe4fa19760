//! The lifecycle of a server: bootstrap, joining, replacement, address changes, restore and recovery.
//!
//! Raft is safe if each id belongs to one disk, and if all servers began with the same initial members. This protocol
//! establishes both, and keeps them true while operators wipe, move and copy disks. It has no I/O, clock or randomness:
//! production executes its decisions, and `raftgate model lifecycle` explores them.
//!
//! Servers learn about each other in rounds of [inquiries](crate::messages::inquiry). Any answer may be lost or out of date,
//! or come from another deployment that has taken over the IP address.
//!
//! - With discovery, a server without data is a [`Newcomer`]. It draws a new id, and joins the cluster of its seeds if that has
//!   a leader. With fixed ids, the configuration names the id, and the addresses of the initial members are the seeds.
//! - Seeds that have lost their disks cannot tell that from a first start, so only an operator's request bootstraps a cluster.
//!   The request names their empty disks, and is void for any later ones.
//! - A server with an id and a log is a [`Member`]. At every start it asks its seeds and the other members before it votes.
//!   From then on it keeps asking those that are not connected to it, which also tells empty seeds that a cluster exists.
//! - A member that must not count is *fenced*: it stores the reason, exchanges no Raft messages and serves no requests.
//!   To Raft that is a partition, so the proof covers it.
//! - That request, restore, recovery, self-healing and a confirmed move are [`offline`] operations, which ask the same servers first.
//!
//! # Invariants
//!
//! 1. **One cluster takes writes.** A cluster is identified by its initial members, their disks and its recoveries. A
//!    server that is about to create a cluster first listens for inquiries, then sends its own, and leads only if it finds
//!    no rival. So of two such servers that can reach each other, at least one is fenced. A member that finds a recovery
//!    of its cluster is fenced, and so is an empty initial member whose id is already in use or was removed.
//! 2. **One directory speaks for an id.** A directory remembers its address. At any other address it may be a copy, so it
//!    looks for its original first. A copy that has seen its original is fenced for good.
//! 3. **A stranger changes no cluster that has data.** A [handshake] needs both servers to be in one cluster, and an answer
//!    from another deployment counts as silence (`identity.rs`). A member of an established cluster is fenced only by answers
//!    from addresses in its own configuration or log. Whatever else it hears can only raise an alarm. An empty or restored
//!    initial member cannot tell a stranger from its own cluster behind NAT, so it believes its seeds that its id is taken.
//! 4. **Only a lost disk is replaced.** A server removes another only before its own promotion, only if it began empty at
//!    the other's address, and only if the other answers nowhere.
//!
//! A server that runs and cannot be asked, for example because its TLS handshake fails, counts as a rival. Silence proves
//! nothing either, but a lost server looks the same. If a partition hides one cluster from another, both can take writes; both raise
//! [`Alarm::SplitBrain`](crate::Alarm::SplitBrain) when they meet.

pub mod handshake;
mod identity;
mod joining;
mod member;
mod newcomer;
pub mod offline;
mod record;
mod round;
mod settings;

pub use joining::JoinStep;
pub use member::{Member, NodeView, Participation};
pub use newcomer::{Newcomer, Obstacle};
pub use record::is_drawn;
pub use record::{Fence, KnownCluster, MemberIdentity, Record, drawn_id};
pub use round::{Answers, Unasked};
pub use settings::{Guard, Mode, Settings};
