//! A confirmed root cause, with its best counterexample.

use std::time::Duration;

use raft_driver::{DriverError, Run};

use crate::breach::{Breach, Harm};
use crate::cluster::Disorder;
use crate::fuzz_target::Target;
use crate::script::Script;
use crate::shrink::execution::{Execution, Rank};
use crate::shrink::shrinker::Shrinker;

/// A bug in a Raft or in its driver. Its run has been reproduced on fresh servers.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finding {
    /// The root cause: the first wrong step. Its [name](Breach::name) is also the name of the finding.
    pub cause: Breach,
    /// The failure that the violated obligation leads to, if one was found: damage, or else a panic or a stall.
    pub effect: Option<Breach>,
    /// The other obligations that are broken after the cause and up to the effect. If there are any, the effect may be
    /// due to one of them.
    pub between: Vec<Breach>,
    /// The network faults in the run that TCP would prevent: duplicated or reordered messages.
    pub disorder: Disorder,
    /// The inputs of the run.
    pub script: Script,
    /// The run with each server's states. `violation` marks the last step, and `contradicted` the root cause, if earlier.
    pub run: Run,
    /// Whether the user has listed this finding as known.
    pub is_known: bool,
    /// The time from the beginning of the hunt until the cause was first seen.
    pub found_after: Duration,
    pub(crate) rank: Rank,
    pub(crate) replies: Vec<(usize, String)>,
}

impl Finding {
    /// Returns a finding if the script reproduces the failure on fresh servers.
    pub(crate) fn confirmed(
        target: &mut Target<'_>,
        shrinker: &Shrinker<'_>,
        script: &Script,
    ) -> Result<Option<(Finding, Execution)>, DriverError> {
        let confirmed = shrinker.confirm(target, script);
        let Some(Some(execution)) = target.unless_dropped(confirmed)? else { return Ok(None) };
        let Some(cause) = execution.causes().find(|it| it.is_like(shrinker.cause)) else {
            return Ok(None);
        };
        let mut run = execution.run(target, shrinker.capabilities)?;
        run.contradicted = cause.step.checked_sub(1).filter(|place| place + 1 < run.steps.len());
        let effect = execution.effect(cause).map(|effect| Breach::clone(effect));
        let between = execution.cluster.violations.later.iter().filter(|_| effect.is_some());
        let finding = Finding {
            cause: Breach::clone(cause),
            between: between.map(|it| Breach::clone(it)).collect(),
            effect,
            disorder: execution.cluster.network.disorder,
            script: execution.script(),
            run,
            is_known: false,
            found_after: Duration::ZERO,
            rank: execution.rank(cause),
            replies: execution.cluster.replies.clone(),
        };
        Ok(Some((finding, execution)))
    }

    /// Returns the zero-based step index of each violation in [`Finding::between`].
    pub fn steps_between(&self) -> Vec<usize> {
        self.between.iter().filter_map(|it| it.step.checked_sub(1)).collect()
    }

    /// Returns the severity of the worst violation in its run.
    pub fn harm(&self) -> Harm {
        self.rank.harm
    }
}
