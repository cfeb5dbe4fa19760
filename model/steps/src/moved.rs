//! Checks that a step whose numbers are moved far up gives the moved result.
//!
//! The obligations speak of whole logs, so they cannot judge a step at index 2^32. But Raft only compares its numbers,
//! subtracts them and counts them up. So a step that is right with small numbers says what is right with large ones.
//!
//! The exception is 0, which also stands for "none". A new leader begins with match index 0 and round 0 wherever its
//! log ends, and code may treat an empty log in a way of its own. So a result that is not the moved one is checked
//! against a second step, which is moved just far enough to have no 0 and no 1. A 0 or 1 in the result of that step is
//! a constant, and stays. Every other number has to move.

use raft_core::{Effect, Node};
use raft_view::protocol::Protocol;

use crate::case::Case;
use crate::judge::{Taken, run};
use crate::lone_server::Stimulus;
use crate::offsets::{Offsets, Shift};

/// The offset of the second step.
const NEAR: u64 = 2;

/// The result of a moved step, where it is not the moved result.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Difference {
    /// The node after the small step and its effects, moved.
    pub expected: (Node, Vec<Effect>),
    /// The node after the moved step and its effects, or why there are none, as a clause about "it".
    pub found: Result<(Node, Vec<Effect>), &'static str>,
}

impl Case {
    /// Takes the step as it is, and with its numbers moved up. Returns none if that gives the moved result, or if the
    /// step as it is has no result: [`judge`](Case::judge) reports that.
    pub fn difference(&self, protocol: &dyn Protocol, offsets: Offsets) -> Option<Difference> {
        let (node, stimulus) = (&self.server.node, &self.stimulus);
        difference(protocol, node, stimulus, run(protocol, node, stimulus).ok()?, offsets)
    }
}

/// Does what [`Case::difference`] does, for a caller that has the result of the `small` step.
pub(crate) fn difference(
    protocol: &dyn Protocol,
    node: &Node,
    stimulus: &Stimulus,
    small: Taken,
    offsets: Offsets,
) -> Option<Difference> {
    let run_at = |offsets: Offsets| {
        let stimulus = match stimulus {
            Stimulus::Input(input, _) => Stimulus::Input(offsets.input(input.clone()), Vec::new()),
            Stimulus::Restart => Stimulus::Restart,
        };
        run(protocol, &offsets.node(node.clone()), &stimulus)
    };
    let moved = |(node, effects): Taken, shift: Shift| (shift.of(node), shift.of(effects));
    let found = run_at(offsets);
    let mut expected = moved(small, Shift { by: offsets, least: 0 });
    if found.as_ref() == Ok(&expected) {
        return None;
    }
    if let Ok(near) = run_at(offsets.map(|it| it.min(NEAR))) {
        let by = offsets.map(|it| it.saturating_sub(NEAR));
        expected = moved(near, Shift { by, least: NEAR });
    }
    (found.as_ref() != Ok(&expected)).then_some(Difference { expected, found })
}
