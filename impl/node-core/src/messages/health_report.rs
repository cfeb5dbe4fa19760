//! The health report, which a server sends to all others several times a second.
//!
//! The fields have a fixed order on the wire. A release may append fields, which its predecessor ignores.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Bytes, Index, NodeId};
use serde::{Deserialize, Serialize};

use super::digest::{ComparisonId, Digest};
use super::release::{Announcement, Release};
use super::server_health::{CommitHealth, LogHealth, PaceHealth, ServerHealth, SpeedHealth};
use super::tag;
use super::wire::{self, WireError};
use crate::types::{MAX_ADDRESS, MAX_VOTERS, Order};

/// The time between two reports, and the time for which a report is valid.
pub const REPORT_INTERVAL: Duration = Duration::from_millis(200);
pub(crate) const REPORT_LIFETIME: Duration = Duration::from_secs(3);

/// Indexes, each with a time that has passed since it was committed, at least.
pub(crate) type CommitAges = Vec<(Duration, Index)>;

/// The number of [`CommitAges`] that a server passes on.
pub(crate) const MAX_AGES: u32 = 10;

/// What a server tells the others of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReport {
    /// A random number, which changes at each start of the server.
    pub(crate) start: u64,
    /// The last index of its log at that start.
    pub(crate) started_with: Index,
    /// The last index that the sender has applied.
    pub applied: Index,
    pub(crate) restores: bool,
    /// Its part in the latest consistency check. A leader begins one by naming it here.
    pub(crate) digest: Option<(ComparisonId, Digest)>,
    /// Where clients reach it, by its own configuration.
    pub client_address: Option<String>,
    /// The members that it reaches at another address than the one in the log.
    pub(crate) reached: BTreeMap<NodeId, String>,
    // These fields travel in the `Tail`.
    #[serde(skip)]
    pub(crate) health: Option<ServerHealth>,
    /// The sender's release.
    #[serde(skip)]
    pub release: Option<Release>,
    /// What its digest leaves out.
    #[serde(skip)]
    pub(crate) order: Order,
    /// The server of whose state its own is a copy.
    #[serde(skip)]
    pub(crate) copied_from: Option<NodeId>,
    /// The schema of its commands. Only the first report with a `release` on each connection has it.
    #[serde(skip)]
    pub schema: Option<Bytes>,
    // The other fields travel behind the `Tail`. Release 0.7.0 does not send them.
    /// They date the idempotency keys at a server that has restarted.
    #[serde(skip)]
    pub commit_ages: CommitAges,
    /// Whether it answers nothing until a consistency check has confirmed its state.
    #[serde(skip)]
    pub(crate) awaits_check: bool,
}

/// The second part of a health report on the wire.
#[derive(Serialize, Deserialize)]
struct Tail {
    health: Option<ServerHealth>,
    release: Option<Release>,
    /// Always true.
    takes_calls: bool,
    /// A digest that leaves out the order. The first part has [`Digest::Missing`] in its place.
    unordered: Option<(Digest, Order)>,
    log: LogHealth,
    pace: PaceHealth,
    copied_from: Option<NodeId>,
    speed: SpeedHealth,
    schema: Option<Bytes>,
    commits: CommitHealth,
    /// Always true. Release 0.7.0 keeps idempotency keys for their lifetime only once all members have said so.
    reads_format_2: bool,
}

impl HealthReport {
    /// Returns the level of the commands that the server knows.
    pub(crate) fn level(&self) -> u32 {
        self.release.as_ref().map_or(0, |release| release.commands)
    }

    /// Returns whether its digest and that of another report are equal for equal states.
    pub(crate) fn digests_like(&self, other: &HealthReport) -> bool {
        (self.order == Order::InDigest) == (other.order == Order::InDigest)
    }

    /// Appends the health report to `out`, as a frame.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut first = self.clone();
        let unordered = match &mut first.digest {
            Some((_, digest @ Digest::Known { .. })) if self.order != Order::InDigest => {
                Some((std::mem::replace(digest, Digest::Missing), self.order))
            }
            _ => None,
        };
        let ServerHealth { log, pace, speed, commits, .. } = self.health.unwrap_or_default();
        let tail = Tail {
            health: self.health,
            release: self.release.clone(),
            takes_calls: true,
            unordered,
            log,
            pace,
            copied_from: self.copied_from,
            speed,
            schema: self.schema.clone(),
            commits,
            reads_format_2: true,
        };
        let end = (&self.commit_ages, self.awaits_check);
        wire::encode_body(&(tag::HEALTH_REPORT, first, tail, end), out);
    }

    /// Reads the body of a frame. Later releases may add fields at the end.
    pub fn decode(body: &[u8]) -> Result<HealthReport, WireError> {
        let body = body.strip_prefix(&[tag::HEALTH_REPORT]).ok_or(WireError::Body)?;
        let (first, rest) = postcard::take_from_bytes(body).or(Err(WireError::Body))?;
        let (tail, rest) = postcard::take_from_bytes(rest).or(Err(WireError::OldRelease))?;
        let (mut commit_ages, awaits_check): (CommitAges, _) =
            postcard::from_bytes(rest).unwrap_or_default();
        commit_ages.truncate(MAX_AGES as usize);
        let Tail {
            health, release, unordered, log, pace, copied_from, speed, schema, commits, ..
        } = tail;
        let mut report = HealthReport {
            health: health.map(|health| ServerHealth { log, pace, speed, commits, ..health }),
            release: release.filter(Release::is_valid),
            copied_from,
            schema: schema.filter(|it| it.as_slice().len() <= Announcement::MAX_SCHEMA),
            commit_ages,
            awaits_check,
            ..first
        };
        if let Some((_, digest)) = &mut report.digest
            && let Some(unordered) = unordered
        {
            (*digest, report.order) = unordered;
        }
        let mut addresses = report.reached.values().chain(&report.client_address);
        let fits = addresses
            .all(|address| address.len() <= MAX_ADDRESS && !address.contains(char::is_control));
        (fits && report.reached.len() <= 2 * MAX_VOTERS).then_some(report).ok_or(WireError::Body)
    }
}
