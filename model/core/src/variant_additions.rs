//! The messages, inputs and state that a variant adds to Raft. Raft itself adds none.
//!
//! The checker and the production node carry these types without knowing them. `docs/variants.md` has the rules.

use serde::{Deserialize, Serialize};

use crate::types::NodeId;
use crate::variant::Variant;

/// The body of a [`Message::Variant`](crate::Message::Variant).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum VariantMessage {}

/// A timeout or a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum VariantInput {}

/// State that a crash resets to its default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct VariantVolatile {}

/// State that is written together with the term and the vote. A step that changes it has to call `write_vote`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct VariantDurable {}

impl Variant {
    /// Returns the inputs that every server of a cluster with these servers can get at any time.
    pub fn inputs(&self, _servers: &[NodeId]) -> Vec<VariantInput> {
        Vec::new()
    }
}

impl VariantVolatile {
    /// Replaces each id of a server. If one is left out, the checker notices, and does without symmetry reduction.
    pub fn rename(&mut self, _new_id: &dyn Fn(NodeId) -> NodeId) {}
}

impl VariantDurable {
    /// Replaces each id of a server, like [`VariantVolatile::rename`].
    pub fn rename(&mut self, _new_id: &dyn Fn(NodeId) -> NodeId) {}
}
