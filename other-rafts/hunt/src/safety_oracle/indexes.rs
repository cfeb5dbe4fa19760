//! Checks the rules of the paper's Figure 2 about commit, applied, match and next indexes. Safety does not depend on them.

use raft_core::Index;
use raft_driver::Follower;
use raft_view::Progress;
use raft_view::properties::Property;

use crate::breach::{Breach, Check};
use crate::safety_oracle::ghost_state::Step;

/// Returns the rules that a step violates. `sender` sent the message that the step handles.
///
/// A Raft that follows Figure 2 literally can lower a next index to the match index if a rejection is duplicated or
/// reordered. Equal indexes are therefore reported only if no message was (`is_in_order`).
pub(crate) fn slips(step: &Step<'_>, is_in_order: bool, sender: Option<u64>) -> Vec<Breach> {
    let (before, after, mut slips) = (step.before, step.after, Vec::new());
    let mut rises = |name: &str, of: &dyn std::fmt::Display, was: Index, is: Index| {
        if is < was && !step.forgets() {
            let detail = format!("The {name} of {of} decreases from {was} to {is}.");
            slips.push(Breach::new(Property::Monotonic, detail).by(name));
        }
    };
    rises("commit index", &after.id, before.commit, after.commit);
    // If the commit index decreased too, report only that: both have the same cause.
    if after.commit >= before.commit {
        rises("applied index", &after.id, before.applied, after.applied);
    }
    // A leader may reset a match index to 0, for example on a disconnect, but not on a message from that follower.
    let counts = |it: &&Progress| it.match_index > Index::ZERO || sender == Some(it.follower.0);
    for known in after.followers.iter().filter(counts) {
        if let Some(was) = before.progress(known.follower).filter(|_| after.still_leads(before)) {
            rises("match index", &known.follower, was.match_index, known.match_index);
        }
    }
    let followers = step.shown.followers.iter();
    let mut others = followers.filter(|(id, _)| after.leads().is_some() && **id != after.id.0);
    let is_behind = |it: &Follower| it.match_index + u64::from(is_in_order) > it.next_index.max(1);
    if let Some((id, known)) = others.find(|(_, known)| is_behind(known)) {
        let (next, matched) = (known.next_index, known.match_index);
        let detail = format!(
            "{} has next index {next} for n{id}, which is not above match index {matched}.",
            after.id
        );
        slips.push(Breach::new(Check::NextAboveMatch, detail));
    }
    slips
}
