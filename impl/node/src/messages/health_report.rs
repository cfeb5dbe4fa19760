//! The health report, which a server sends to all others several times a second.
//!
//! Earlier releases of the same wire format end a connection at a frame that they do not know. So a server gets
//! health reports only while its own connection has begun with [`WANTS_REPORTS`], which those releases ignore.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Bytes, Index, NodeId, Term};
use serde::{Deserialize, Serialize};

use super::digest::{ComparisonId, Digest};
use super::release::{Announcement, Release};
use super::server_health::ServerHealth;
use super::tag;
use super::wire::{self, Frame};
use crate::types::{MAX_ADDRESS, MAX_VOTERS, Order};

/// The frame by which a server asks for health reports. Nobody leads term 0.
pub(crate) const WANTS_REPORTS: Frame = Frame::LeaderAlive(Term::ZERO);

/// The time between two reports, and the time for which a report is valid.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_millis(200);
pub(crate) const REPORT_LIFETIME: Duration = Duration::from_secs(3);

/// What a server tells the others of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReport {
    /// A random number, which changes at each start of the server.
    pub(crate) start: u64,
    /// The last index of its log at that start.
    pub(crate) started_with: Index,
    pub(crate) applied: Index,
    pub(crate) restores: bool,
    /// Its part in the latest comparison. A leader begins one by naming it here.
    pub(crate) digest: Option<(ComparisonId, Digest)>,
    /// Where clients reach it, by its own configuration.
    pub(crate) client_address: Option<String>,
    /// The members that it reaches at another address than the one in the log.
    pub(crate) reached: BTreeMap<NodeId, String>,
    /// Encoded after the other fields, because earlier releases do not send it.
    #[serde(skip)]
    pub(crate) health: Option<ServerHealth>,
    /// Encoded after `health`, for the same reason.
    #[serde(skip)]
    pub(crate) release: Option<Release>,
    /// Whether it takes [forwarded calls](crate::messages::forwarded). Encoded after `release`, for the same reason.
    #[serde(skip)]
    pub(crate) takes_calls: bool,
    /// What its digest leaves out. Encoded after `takes_calls`, for the same reason.
    #[serde(skip)]
    pub(crate) order: Order,
    /// The server of whose state its own is a copy. Encoded after `order`, for the same reason.
    #[serde(skip)]
    pub(crate) copied_from: Option<NodeId>,
    /// The schema of its commands. Only the first report with a `release` on each connection has it.
    #[serde(skip)]
    pub(crate) schema: Option<Bytes>,
    /// Whether it reads commands of format 2, with sessions and in raftd. Release 0.6.0 does not. Encoded last.
    #[serde(skip)]
    pub(crate) reads_format_2: bool,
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
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        // Earlier releases compare every digest that they see with their own. So one that leaves out the order is
        // missing for them, and travels at the end.
        let mut first = self.clone();
        let unordered = match &mut first.digest {
            Some((_, digest @ Digest::Known { .. })) if self.order != Order::InDigest => {
                Some((std::mem::replace(digest, Digest::Missing), self.order))
            }
            _ => None,
        };
        let ServerHealth { log, pace, speed, commits, .. } = self.health.unwrap_or_default();
        wire::encode_body(
            &(
                tag::HEALTH_REPORT,
                first,
                self.health,
                &self.release,
                self.takes_calls,
                unordered,
                log,
                (pace, self.copied_from, speed, &self.schema, commits, self.reads_format_2),
            ),
            out,
        );
    }

    /// Reads the body of a frame. Later releases may add fields at the end.
    pub(crate) fn decode(body: &[u8]) -> Option<HealthReport> {
        let (report, rest) =
            postcard::take_from_bytes(body.strip_prefix(&[tag::HEALTH_REPORT])?).ok()?;
        let (health, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (release, rest): (Option<Release>, _) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let release = release.filter(Release::is_sound);
        let (takes_calls, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (unordered, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (log, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (pace, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (copied_from, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (speed, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (schema, rest): (Option<Bytes>, _) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let (commits, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let reads_format_2 = postcard::from_bytes(rest).unwrap_or_default();
        let schema = schema.filter(|it| it.as_slice().len() <= Announcement::MAX_SCHEMA);
        let health =
            Option::map(health, |health| ServerHealth { log, pace, speed, commits, ..health });
        let mut report = HealthReport {
            health,
            release,
            takes_calls,
            copied_from,
            schema,
            reads_format_2,
            ..report
        };
        if let Some((_, digest)) = &mut report.digest
            && let Some(unordered) = unordered
        {
            (*digest, report.order) = unordered;
        }
        let mut addresses = report.reached.values().chain(&report.client_address);
        let fits = addresses
            .all(|address| address.len() <= MAX_ADDRESS && !address.contains(char::is_control));
        (fits && report.reached.len() <= 2 * MAX_VOTERS).then_some(report)
    }
}
