//! Checks each property whenever it could be broken: in the step of one server, among all servers, and when the
//! history records a fact. These checks read whole logs. Long runs use the [`monitor`](crate::monitor).

use itertools::Itertools as _;

use crate::history::{Finding, History};
use crate::properties::{
    Property, PropertySet, Witness, WitnessSet, committed_on_majority, election_safety,
    leader_append_only, leader_completeness, log_matching, monotonic, own_term_commit, reads,
};
use crate::view::View;

/// Checks a step of a server that runs before and after it. Returns the broken properties and the reached witnesses.
pub fn check_step(before: &View<'_>, after: &View<'_>) -> (PropertySet, WitnessSet) {
    let (mut broken, mut witnessed) = (PropertySet::default(), WitnessSet::default());
    broken.insert_if(Property::LeaderAppendOnly, leader_append_only::broken(before, after));
    broken.insert_if(Property::OwnTermCommit, own_term_commit::broken(before, after));
    broken.insert_if(Property::Monotonic, monotonic::broken(before, after));
    witnessed.insert_if(Witness::ConflictTruncated, log_matching::witnessed(before, after));
    (broken, witnessed)
}

/// Checks all servers and their disks together. Returns the broken properties and the reached witnesses.
pub fn check_cluster(
    servers: &[View<'_>],
    disks: &[View<'_>],
    history: &History,
) -> (PropertySet, WitnessSet) {
    let (mut broken, mut witnessed) = (PropertySet::default(), WitnessSet::default());
    for [a, b] in servers.iter().array_combinations() {
        broken.insert_if(Property::ElectionSafety, election_safety::broken(a, b));
        broken.insert_if(Property::LogMatching, log_matching::broken(a, b));
        witnessed.insert_if(Witness::TwoLeadersOfDifferentTerms, election_safety::witnessed(a, b));
    }
    for server in servers {
        broken
            .insert_if(Property::LeaderCompleteness, leader_completeness::broken(server, history));
        witnessed
            .insert_if(Witness::LeaderAfterCommit, leader_completeness::witnessed(server, history));
    }
    broken.insert_if(Property::CommittedOnMajority, committed_on_majority::broken(disks, history));
    witnessed
        .insert_if(Witness::CommittedWithoutOne, committed_on_majority::witnessed(disks, history));
    (broken, witnessed)
}

/// Returns the property that a finding of the history breaks.
pub fn broken_by(finding: Option<Finding>) -> PropertySet {
    let property = match finding {
        Some(Finding::TermWonBefore) => Some(Property::ElectionSafety),
        Some(Finding::DecidedOtherwise) => Some(Property::StateMachineSafety),
        Some(Finding::ReadServed { committed, applied }) => {
            reads::broken(committed, applied).then_some(Property::Reads)
        }
        None => None,
    };
    property.into_iter().collect()
}

/// Returns the earlier step, counted from 0, that a violation contradicts: the first of two elections, or the
/// commitment of the entry that a server lacks.
///
/// `actor` has taken the step that breaks the properties. `servers` are the servers after it. `histories` has the
/// history after each step, up to that one.
pub fn contradicted(
    broken: PropertySet,
    actor: &View<'_>,
    servers: &[View<'_>],
    histories: &[&History],
) -> Option<usize> {
    let (history, earlier) = histories.split_last()?;
    broken.iter().find_map(|property| match property {
        Property::ElectionSafety => {
            earlier.iter().position(|it| it.terms_won.contains(&actor.term))
        }
        Property::LeaderCompleteness
        | Property::StateMachineSafety
        | Property::CommittedOnMajority => {
            let place = history.indexed().position(|(index, decided)| {
                let has_to = |it: &View<'_>| it.leads().is_some() || index <= it.log.last().index;
                servers.iter().any(|it| has_to(it) && !it.log.has(index, &decided.entry))
            })?;
            earlier.iter().position(|it| it.decided.len() > place)
        }
        _ => None,
    })
}
