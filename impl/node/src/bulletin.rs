//! What a server tells all others about itself, several times a second. No rule of Raft depends on it.
//!
//! Earlier releases of the same wire format end a connection at a frame that they do not know. So a server gets
//! bulletins only while its own connection has begun with [`READS_BULLETINS`], which those releases ignore.

use std::collections::BTreeMap;

use raft_core::{Index, NodeId, Term};
use serde::{Deserialize, Serialize};

use crate::comparison::{Digest, Round};
use crate::condition::Condition;
use crate::release::Release;
use crate::wire::{self, Frame, MAX_ADDRESS, MAX_VOTERS};

/// The frame by which a server asks for bulletins. Nobody leads term 0.
pub(crate) const READS_BULLETINS: Frame = Frame::LeaderAlive(Term::ZERO);

/// The first byte of the body. No [`Frame`] begins with it.
const TAG: u8 = 0x7f;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bulletin {
    /// A random number, which is another one after each start of the server.
    pub(crate) start: u64,
    /// The last index of its log at that start.
    pub(crate) started_with: Index,
    pub(crate) applied: Index,
    pub(crate) restores: bool,
    /// Its part in the latest comparison. A leader begins one by naming it here.
    pub(crate) digest: Option<(Round, Digest)>,
    /// Where clients reach it, by its own configuration.
    pub(crate) client_address: Option<String>,
    /// The members that it reaches elsewhere than the log says.
    pub(crate) reached: BTreeMap<NodeId, String>,
    /// A part of its own behind the others, which earlier releases do not send.
    #[serde(skip)]
    pub(crate) condition: Option<Condition>,
    /// The next such part.
    #[serde(skip)]
    pub(crate) release: Option<Release>,
}

impl Bulletin {
    /// Appends the bulletin to `out`, as a frame.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        wire::encode_body(&(TAG, self, self.condition, &self.release), out);
    }

    /// Reads the body of a frame. Later releases may add fields at the end.
    pub(crate) fn decode(body: &[u8]) -> Option<Bulletin> {
        let (bulletin, rest) = postcard::take_from_bytes(body.strip_prefix(&[TAG])?).ok()?;
        let (condition, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let release = postcard::from_bytes(rest).unwrap_or(None).filter(Release::is_sound);
        let bulletin = Bulletin { condition, release, ..bulletin };
        let mut addresses = bulletin.reached.values().chain(&bulletin.client_address);
        let fits = addresses
            .all(|address| address.len() <= MAX_ADDRESS && !address.contains(char::is_control));
        (fits && bulletin.reached.len() <= 2 * MAX_VOTERS).then_some(bulletin)
    }
}
