//! Guided random runs for a property test. The test's condition sees every step. Its history variable and its result
//! also help to classify states, so the runs are steered towards situations that are new to the condition.

use fastrand::Rng;
use raft_trace::Action;

use super::archive::Detail;
use super::guidance::{FIRST_ROUND, Guidance};
use super::walk::{MAX_RUN_LENGTH, Walk};
use crate::cluster::Cluster;
use crate::runs::generator::Phase;
use crate::runs::lenient::{Objection, Test};
use crate::search::bounded_cluster::BoundedCluster;

/// Takes about this many steps in a system over the bounded network, whose servers run the test's protocol. Returns a
/// run from the first boot that fails the test's condition or a check of the system, if it finds one.
pub fn find_failure(
    system: &BoundedCluster,
    test: Test<'_>,
    seed: u64,
    steps: u64,
) -> Option<Vec<Action>> {
    let (settings, rng) = (&system.config().settings, &mut Rng::with_seed(seed));
    let script = system.config().script().start(test.protocol).actions;
    let (mut start, _) = Walk::start(system);
    start.variable = test.variable_after(settings, &script);
    let mut search = GuidedTest { system, test, steps_left: steps };
    for round in 0.. {
        let mut guidance = Guidance::new(system, &Detail::OF_TESTS, &start, rng);
        for _ in 0..FIRST_ROUND << round.min(10) {
            // Count an attempt to extend a run even if no step was possible, so that the loop ends.
            search.steps_left = search.steps_left.checked_sub(1)?;
            if let Err(walk) = search.extend(&mut guidance, rng) {
                return Some([script, walk.actions()].concat());
            }
        }
    }
    None
}

struct GuidedTest<'a> {
    system: &'a BoundedCluster,
    test: Test<'a>,
    steps_left: u64,
}

impl GuidedTest<'_> {
    /// Continues an earlier run for a few phases. The error is a run that fails.
    fn extend(&mut self, guidance: &mut Guidance, rng: &mut Rng) -> Result<(), Box<Walk>> {
        let (system, settings) = (self.system, &self.system.config().settings);
        let mut walk = guidance.choose(rng);
        let mut cluster = walk.cluster();
        loop {
            let mut phase = match rng.u8(..4) {
                0 | 1 => Phase::of_any_kind(rng.u64(..)),
                2 => Phase::of_races(rng.u64(..), settings),
                _ => walk.begin_phase(system, rng.u64(..)),
            };
            while self.step(&mut walk, &mut cluster, &mut phase)? {
                guidance.visit(system, &walk, rng);
            }
            if rng.u8(..3) == 0 || walk.len() >= MAX_RUN_LENGTH {
                return Ok(());
            }
        }
    }

    /// Takes the phase's next step that the condition permits. Returns false at the end of the phase.
    fn step(
        &mut self,
        walk: &mut Walk,
        cluster: &mut Cluster,
        phase: &mut Phase,
    ) -> Result<bool, Box<Walk>> {
        loop {
            let mut next = walk.clone();
            let Some(findings) = next.go_on(self.system, phase) else { return Ok(false) };
            self.steps_left = self.steps_left.saturating_sub(1);
            let (after, mut variable) = (next.cluster(), next.variable.clone());
            let step = (&*cluster, next.last_action().expect("it has just stepped"), &after);
            match self.test.condition.judge(&mut variable, &self.system.config().settings, step) {
                Err(Objection::Forbids) => {}
                Ok(marks) if findings.broken == 0 => {
                    (next.marks, next.variable) = (marks, variable);
                    (*walk, *cluster) = (next, after);
                    return Ok(true);
                }
                Ok(_) | Err(Objection::Fails(_)) => return Err(Box::new(next)),
            }
        }
    }
}
