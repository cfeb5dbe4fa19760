//! The far states are those that the model is for, and their steps do all that a step can do.

use std::collections::BTreeMap;

use raft_comparison::{Amount, Answer, Case, Source, answer, is_presumed};
use raft_core::{Effect, Paper};
use serde_json::json;

fn each_case(parts: usize, mut visit: impl FnMut(&Case) + Send) {
    for part in Source::Far.parts(Amount::Sample).into_iter().take(parts) {
        part.each_case(&mut |case| {
            visit(case);
            true
        });
    }
}

/// Returns the names of the variants in an effect that has no entries, such as `rejected malformed`.
fn kind(effect: &Effect) -> Option<String> {
    Some(match effect {
        Effect::Rejected(reason) => format!("rejected {}", json!(reason)),
        Effect::Halt(reason) => format!("halt {}", json!(reason)),
        Effect::ReadRefused { reason, .. } => format!("read {:?}", std::mem::discriminant(reason)),
        Effect::TransferRefused { reason, .. } => {
            format!("transfer {:?}", std::mem::discriminant(reason))
        }
        Effect::MembershipRefused { reason } => {
            format!("change {:?}", std::mem::discriminant(reason))
        }
        _ => return None,
    })
}

#[test]
fn every_far_state_is_one_that_the_model_is_for() {
    each_case(2, |case| assert!(is_presumed(case), "{case:?}"));
}

#[test]
fn far_cases_have_every_refusal_and_most_pass_validation() {
    let (mut kinds, mut cases, mut rejected) = (BTreeMap::new(), 0, 0);
    each_case(4, |case| {
        cases += 1;
        let found = match answer(&Paper, case).unwrap() {
            Answer::Step { effects, .. } => {
                rejected += u64::from(matches!(effects[..], [Effect::Rejected(_)]));
                effects.iter().filter_map(kind).collect()
            }
            Answer::Restart(Err(reason)) => vec![format!("halt {}", json!(reason))],
            Answer::Restart(Ok(_)) | Answer::Write(_) => Vec::new(),
        };
        for kind in found {
            *kinds.entry(kind).or_insert(0) += 1;
        }
    });
    let (rejections, halts, reads, transfers, changes) = (5, 8, 3, 3, 6);
    assert_eq!(kinds.len(), rejections + halts + reads + transfers + changes, "{kinds:#?}");
    assert!(rejected * 5 < cases, "{rejected} of {cases} are rejected");
}

#[test]
fn a_step_of_the_sample_applies_megabytes_at_once() {
    let mut max = 0;
    Source::Far.parts(Amount::Sample).last().unwrap().each_case(&mut |case| {
        assert!(is_presumed(case));
        if let Answer::Step { effects, .. } = answer(&Paper, case).unwrap() {
            let applies = effects.iter().filter(|it| matches!(it, Effect::Apply { .. }));
            max = applies.map(|it| postcard::to_vec(it).unwrap().len()).fold(max, usize::max);
        }
        true
    });
    assert!(max > 3 << 20, "{max}");
}
