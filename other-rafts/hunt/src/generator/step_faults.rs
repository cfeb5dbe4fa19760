//! Chooses what goes wrong in the middle of a step of a long run: mostly nothing.

use fastrand::Rng;

use crate::cluster::Cluster;
use crate::coverage::transitions::Situations;
use crate::generator::fault_rates::Mix;
use crate::script::Mishap;
use crate::target::packet::kind;
use crate::target::path::hash;
use crate::target::response::Reaction;

/// A fault is likelier in a step whose like has had it less often than this.
pub(crate) const RARE: u32 = 3;

/// The same for an error. What a server makes of one shows only later, and in few runs.
const RARE_ERROR: u32 = 8;

/// The most errors in a run.
const MOST_ERRORS: usize = 3;

/// Returns the operations that have failed in a run, each with its server.
pub(crate) fn errors(cluster: &Cluster) -> Vec<(u64, String)> {
    let all = cluster.events.iter().filter_map(|event| match &event.mishap {
        Some(Mishap::Error(operation)) => Some((event.server, operation.clone())),
        _ => None,
    });
    all.collect()
}

pub(crate) struct Choice<'c> {
    pub(crate) mix: Mix,
    pub(crate) situations: &'c mut Situations,
    pub(crate) rng: &'c mut Rng,
}

impl Choice<'_> {
    /// Chooses an operation that fails in a server's step with this outline, after these earlier errors.
    pub(crate) fn error(
        &mut self,
        reaction: &Reaction,
        outline: u64,
        (server, earlier): (u64, &[(u64, String)]),
    ) -> Option<Mishap> {
        let Reaction::Done { host, .. } = reaction else { return None };
        if self.mix.host.error == 0 || earlier.len() >= MOST_ERRORS {
            return None;
        }
        let like = |operation: &str| hash(&(outline, kind(operation).collect::<String>()));
        let operation =
            host.fallible.iter().min_by_key(|it| self.situations.occurrences(like(it)))?;
        let is_rare = self.situations.occurrences(like(operation)) < RARE_ERROR;
        // A disk that is full stays so for a while.
        let is_again = earlier.iter().any(|(id, failed)| (*id, failed) == (server, operation));
        let percent = if is_rare { 50 } else { self.mix.host.error.max(15 * u8::from(is_again)) };
        self.happens(like(operation), percent).then(|| Mishap::Error(operation.clone()))
    }

    /// Chooses a crash in a step with this outline. It is neither one before the input nor one after it.
    pub(crate) fn crash(&mut self, reaction: &Reaction, outline: u64) -> Option<Mishap> {
        let Reaction::Done { sent, output, .. } = reaction else { return None };
        let points = u64::from(sent.iter().all(|packet| packet.after_writes > 0))..output.writes;
        let point = (!points.is_empty()).then(|| self.rng.u64(points))?;
        let like = hash(&(outline, point));
        let is_rare = self.mix.tears_rare_steps && self.situations.occurrences(like) < RARE;
        let percent = self.mix.torn.max(if is_rare { 30 } else { 0 });
        self.happens(like, percent).then_some(Mishap::Crash(point))
    }

    fn happens(&mut self, like: u64, percent: u8) -> bool {
        (self.rng.u8(..100) < percent).then(|| self.situations.count(like)).is_some()
    }
}
