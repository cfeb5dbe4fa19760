//! Decides whether enough servers answer for a change of the voters.
//!
//! A leader uses a new configuration as soon as it has appended it. If no majority of the new voters answers
//! then, nothing is committed any more, not even a configuration that takes the change back. So the question
//! comes before the change. The rules of Raft do not need it: they hold without a majority as well.

use std::collections::BTreeSet;

use raft_core::{Membership, NodeId};

use crate::types::MemberChangeError;

/// Checks that the servers that answer can commit a change from the old voters to the new ones, and can go on
/// after it. They have to be a majority of both, and each server that begins to vote has to be one of them.
pub(crate) fn check_voters(
    answering: &BTreeSet<NodeId>,
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
) -> Result<(), MemberChangeError> {
    if let Some(silent) = new.difference(old).find(|id| !answering.contains(id)) {
        return Err(MemberChangeError::Silent(*silent));
    }
    if are_majority(answering, old, new) {
        return Ok(());
    }
    let silent: BTreeSet<NodeId> = old.union(new).copied().collect();
    let silent: BTreeSet<NodeId> = silent.difference(answering).copied().collect();
    let can_leave = |server: &NodeId| {
        let rest: BTreeSet<NodeId> = old.iter().copied().filter(|id| id != server).collect();
        old.contains(server) && are_majority(answering, old, &rest)
    };
    let instead = silent.iter().copied().filter(can_leave).collect();
    Err(MemberChangeError::NoMajority { silent, instead })
}

/// Returns whether the servers that answer are a majority of the old and of the new voters.
fn are_majority(
    answering: &BTreeSet<NodeId>,
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
) -> bool {
    let joint = Membership { old_voters: old.clone(), ..Membership::of_voters(new.clone()) };
    joint.has_majority(|id| answering.contains(&id))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(ids: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
        ids.into_iter().map(NodeId).collect()
    }

    /// What can be done with `voters` servers, of which the last `down` are down: removing one that works,
    /// removing one that is down, adding one, replacing one that works, replacing one that is down.
    fn possible(voters: u64, down: u64) -> [bool; 5] {
        let (old, new) = (servers(1..=voters), NodeId(9));
        let mut answering = servers(1..=voters - down);
        answering.insert(new);
        let works = voters > down;
        let can = |leaves: Option<u64>, joins: bool| {
            let mut next = old.clone();
            next.retain(|id| Some(id.0) != leaves);
            next.extend(joins.then_some(new));
            !next.is_empty() && check_voters(&answering, &old, &next).is_ok()
        };
        let (healthy, dead) = (Some(1), Some(voters));
        [
            works && can(healthy, false),
            down > 0 && can(dead, false),
            can(None, true),
            works && can(healthy, true),
            down > 0 && can(dead, true),
        ]
    }

    #[test]
    fn a_change_is_possible_if_a_majority_of_the_old_and_of_the_new_voters_answers() {
        let (yes, no) = (true, false);
        let table = [
            // voters, down: remove a working one, a dead one; add one; replace a working one, a dead one
            (1, 0, [no, no, yes, yes, no]),
            (1, 1, [no, no, no, no, no]),
            (2, 0, [yes, no, yes, yes, no]),
            (2, 1, [no, no, no, no, no]),
            (2, 2, [no, no, no, no, no]),
            (3, 0, [yes, no, yes, yes, no]),
            (3, 1, [no, yes, yes, yes, yes]),
            (3, 2, [no, no, no, no, no]),
            (4, 0, [yes, no, yes, yes, no]),
            (4, 1, [yes, yes, yes, yes, yes]),
            (4, 2, [no, no, no, no, no]),
            (5, 0, [yes, no, yes, yes, no]),
            (5, 1, [yes, yes, yes, yes, yes]),
            (5, 2, [no, yes, yes, yes, yes]),
        ];
        for (voters, down, expected) in table {
            assert_eq!(possible(voters, down), expected, "{down} of {voters} are down");
        }
    }

    #[test]
    fn a_refusal_names_the_silent_servers_and_those_that_can_be_removed_instead() {
        let refused = |answering, old, new| {
            check_voters(&answering, &old, &new).expect_err("too few answer").to_string()
        };
        let one = refused(servers([1, 2]), servers(1..=3), servers([1, 3]));
        assert!(
            one.starts_with("n3 does not answer") && one.contains("Remove n3 instead"),
            "{one}"
        );
        let two = refused(servers(1..=3), servers(1..=5), servers(2..=5));
        assert!(two.starts_with("n4 and n5 do not answer"), "{two}");
        assert!(two.contains("Remove n4 or n5 instead"), "{two}");
        let lost = refused(servers([1]), servers(1..=3), servers([1, 3]));
        assert!(!lost.contains("instead"), "no change can be committed: {lost}");
    }

    #[test]
    fn a_server_that_does_not_answer_does_not_begin_to_vote() {
        let checked = check_voters(&servers(1..=3), &servers(1..=3), &servers(1..=4));
        assert_eq!(checked, Err(MemberChangeError::Silent(NodeId(4))));
    }
}
