//! Chooses the faults within a step: a crash between two writes, or an I/O error.

use fastrand::Rng;

use crate::cluster::Cluster;
use crate::coverage::transitions::TransitionCorpus;
use crate::fuzz_target::{Response, hash, kind};
use crate::generator::fault_rates::FaultRates;
use crate::script::StepFault;

/// A fault is injected with a higher probability until it has been tried this many times on steps with the same signature.
pub(crate) const RARE: u32 = 3;

/// Like `RARE`, for I/O errors. They need more tries, because their effects appear only later, and in few runs.
const RARE_ERROR: u32 = 8;

const MAX_ERRORS: usize = 3;

/// Returns the server and the operation of each I/O error injected so far in a run.
pub(crate) fn errors(cluster: &Cluster) -> Vec<(u64, String)> {
    let all = cluster.events.iter().filter_map(|event| match &event.fault {
        Some(StepFault::Error(operation)) => Some((event.server, operation.clone())),
        _ => None,
    });
    all.collect()
}

pub(crate) struct FaultChooser<'c> {
    pub(crate) rates: FaultRates,
    pub(crate) transitions: &'c mut TransitionCorpus,
    pub(crate) rng: &'c mut Rng,
}

impl FaultChooser<'_> {
    /// Sometimes chooses an operation of this step to fail. `earlier` holds the run's previous errors.
    pub(crate) fn error(
        &mut self,
        response: &Response,
        signature: u64,
        (server, earlier): (u64, &[(u64, String)]),
    ) -> Option<StepFault> {
        let Response::Done { host, .. } = response else { return None };
        if self.rates.host.error == 0 || earlier.len() >= MAX_ERRORS {
            return None;
        }
        let like = |operation: &str| hash(&(signature, kind(operation).collect::<String>()));
        let operation =
            host.fallible.iter().min_by_key(|it| self.transitions.occurrences(like(it)))?;
        let is_rare = self.transitions.occurrences(like(operation)) < RARE_ERROR;
        // Errors tend to repeat: a full disk stays full for a while.
        let is_again = earlier.iter().any(|(id, failed)| (*id, failed) == (server, operation));
        let percent = if is_rare { 50 } else { self.rates.host.error.max(15 * u8::from(is_again)) };
        self.happens(like(operation), percent).then(|| StepFault::Error(operation.clone()))
    }

    /// Sometimes chooses a crash point. Points that are equivalent to a crash before or after the step are excluded.
    pub(crate) fn crash(&mut self, response: &Response, signature: u64) -> Option<StepFault> {
        let Response::Done { sent, output, .. } = response else { return None };
        let points = u64::from(sent.iter().all(|packet| packet.after_writes > 0))..output.writes;
        let point = (!points.is_empty()).then(|| self.rng.u64(points))?;
        let like = hash(&(signature, point));
        let is_rare = self.rates.tears_rare_steps && self.transitions.occurrences(like) < RARE;
        let percent = self.rates.torn.max(if is_rare { 30 } else { 0 });
        self.happens(like, percent).then_some(StepFault::Crash(point))
    }

    fn happens(&mut self, like: u64, percent: u8) -> bool {
        (self.rng.u8(..100) < percent).then(|| self.transitions.count(like)).is_some()
    }
}
