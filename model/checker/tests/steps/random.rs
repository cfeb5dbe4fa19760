//! Beyond any size that is enumerated: proptest draws states with long logs and high terms.
//!
//! It shrinks a failure, and adds its seed to `specs/corpus/steps.proptest-regressions`. Those cases come first in
//! every later run, so commit that file with the repair.

use std::fmt::Write as _;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{FileFailurePersistence, RngAlgorithm, RngSeed, TestError, TestRunner};
use raft_checker::evidence::mutants;
use raft_core::{NUMBER_LIMIT, Paper};
use raft_steps::{Case, Size};
use raft_testing::by_tier;
use raft_view::protocol::Protocol;

const REGRESSIONS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/corpus/steps.proptest-regressions");

/// Cases with up to 7 servers and 40 entries, whose terms begin anywhere up to the limit.
fn large_cases() -> impl Strategy<Value = Case> {
    let first_term = prop_oneof![Just(1), 1..300_u64, 1..NUMBER_LIMIT - 100];
    // Small numbers make long runs of entries of one term, and indexes that are close to each other.
    let numbers = vec(prop_oneof![0..3_u64, 0..64_u64], 300);
    (2..=7_u64, 1..=40_u64, first_term, 0..12_u64, numbers).prop_filter_map(
        "not well-formed, or not lawful",
        |(servers, entries, first_term, more_terms, numbers)| {
            let mut size = Size::everything(servers, entries, first_term + more_terms, 3);
            size.first_term = first_term;
            let mut numbers = numbers.into_iter();
            Case::draw(&size, &mut || numbers.next().unwrap_or(0))
        },
    )
}

/// Returns a shrunk case in which the protocol does something wrong.
fn search(config: ProptestConfig, protocol: &dyn Protocol) -> Option<Case> {
    // Without optimisation, the default generator takes more time than the steps.
    let config = ProptestConfig {
        rng_algorithm: RngAlgorithm::XorShift,
        max_local_rejects: u32::MAX,
        max_shrink_iters: 100_000,
        ..config
    };
    let keeps =
        |case: Case| case.judge(protocol).map(drop).map_err(|it| TestCaseError::fail(it.wrong()));
    match TestRunner::new(config).run(&large_cases(), keeps) {
        Ok(()) => None,
        Err(TestError::Fail(_, case)) => Some(case),
        Err(TestError::Abort(reason)) => panic!("{reason}"),
    }
}

/// The cases differ every time. `PROPTEST_CASES` and `PROPTEST_RNG_SEED` set their number and the seed.
#[test]
fn large_random_steps_keep_the_obligations() {
    let failure_persistence = Some(Box::new(FileFailurePersistence::Direct(REGRESSIONS)) as Box<_>);
    let mut config = ProptestConfig { failure_persistence, ..ProptestConfig::default() };
    config.cases *= by_tier([8, 8, 80]);
    let Some(case) = search(config, &Paper) else { return };
    let mut step = String::new();
    for (heading, lines) in case.describe(&Paper) {
        let _ = writeln!(step, "{heading:8}{}", lines.join("\n        "));
    }
    panic!("{:?}\n{step}", case.judge(&Paper).err());
}

#[test]
fn a_bug_is_found_and_shrunk_to_a_small_case() {
    let mutant = mutants::all().into_iter().find(|it| it.id == "EL-05").unwrap();
    let (failure_persistence, rng_seed) = (None, RngSeed::Fixed(1));
    let config =
        ProptestConfig { cases: 100_000, failure_persistence, rng_seed, ..Default::default() };
    let case = search(config, &mutant).expect("it votes by the length of the log");
    assert_eq!(case.judge(&mutant).unwrap_err().name(), "vote-needs-up-to-date-log");
    assert!(case.server.log.len() <= 10, "{case:#?}");
}
