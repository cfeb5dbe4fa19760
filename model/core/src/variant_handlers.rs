//! The handlers of the messages and inputs that a variant adds.

#![allow(clippy::unused_self, clippy::needless_pass_by_value, reason = "a variant fills them in")]

use crate::step::Step;
use crate::types::{NodeId, Term};
use crate::variant_additions::{VariantInput, VariantMessage};

impl Step<'_> {
    /// Handles a message. This server has entered its term, unless it was in a later one.
    pub(crate) fn variant_message(&mut self, _from: NodeId, _term: Term, body: VariantMessage) {
        match body {}
    }

    /// Handles an input, in any role.
    pub(crate) fn variant_input(&mut self, input: VariantInput) {
        match input {}
    }
}
