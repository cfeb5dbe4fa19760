//! A cause that a hunt has found, with the run that tells most about it.

use std::time::Duration;

use raft_driver::{DriverError, Run};

use crate::breach::{Breach, Harm};
use crate::cluster::network::Disorder;
use crate::script::Script;
use crate::shrink::execution::{Incident, Rank};
use crate::shrink::reproducer::Claim;
use crate::target::Hosts;

/// A mistake of a Raft, or of its driver. New servers have taken its run, from their first starts on.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finding {
    /// The first wrong step. Its [name](Breach::name) is that of the finding.
    pub cause: Breach,
    /// What follows on a broken obligation, if the hunt has found that: damage, or else a panic or a stall.
    pub effect: Option<Breach>,
    /// The other obligations that are broken after the cause and up to the effect. If there are any, the effect may be
    /// due to one of them.
    pub between: Vec<Breach>,
    /// What the run needs that TCP does not do.
    pub disorder: Disorder,
    /// The inputs of the run.
    pub script: Script,
    /// The run with its views. The last step is marked as the violation, and an earlier cause as contradicted.
    pub run: Run,
    /// Whether the user has listed it as known.
    pub is_known: bool,
    /// The time from the beginning of the hunt until the cause was first seen.
    pub found_after: Duration,
    pub(crate) rank: Rank,
    pub(crate) replies: Vec<(usize, String)>,
}

impl Finding {
    /// Returns the finding of a script, if new servers meet a claim in it.
    pub(crate) fn confirmed(
        hosts: &mut Hosts<'_>,
        claim: &Claim<'_>,
        script: &Script,
    ) -> Result<Option<(Finding, Incident)>, DriverError> {
        let confirmed = claim.confirm(hosts, script);
        let Some(Some(incident)) = hosts.unless_dropped(confirmed)? else { return Ok(None) };
        let Some(cause) = incident.causes().find(|it| it.is_like(claim.cause)) else {
            return Ok(None);
        };
        let mut run = incident.run(hosts, claim.capabilities)?;
        run.contradicted = cause.step.checked_sub(1).filter(|place| place + 1 < run.steps.len());
        let effect = incident.effect(cause).map(|effect| Breach::clone(effect));
        let between = incident.cluster.violations.later.iter().filter(|_| effect.is_some());
        let finding = Finding {
            cause: Breach::clone(cause),
            between: between.map(|it| Breach::clone(it)).collect(),
            effect,
            disorder: incident.cluster.network.disorder,
            script: incident.script(),
            run,
            is_known: false,
            found_after: Duration::ZERO,
            rank: incident.rank(cause),
            replies: incident.cluster.replies.clone(),
        };
        Ok(Some((finding, incident)))
    }

    /// Returns the steps of its run, from 0 on, that break the obligations [between](Finding::between).
    pub fn steps_between(&self) -> Vec<usize> {
        self.between.iter().filter_map(|it| it.step.checked_sub(1)).collect()
    }

    /// Returns the worst that its run shows.
    pub fn harm(&self) -> Harm {
        self.rank.harm
    }
}
