//! Chooses the faults between two steps: late messages, crashes, snapshots and timeouts.

use itertools::Itertools as _;
use raft_driver::{Input, Role};

use crate::cluster::{Feature, Stimulus};
use crate::coverage::transitions;
use crate::generator::walk::{Group, Stop, Walk};

impl Walk<'_, '_> {
    /// Injects each kind of fault with the probability that this run has drawn for it.
    pub(crate) fn inject_faults(&mut self) -> Result<(), Stop> {
        let rates = self.rates;
        if self.chance(rates.late) {
            let decides =
                |id: &u64| matches!(self.cluster.view(*id).role, Role::Leader | Role::Candidate);
            let deciding = self.cluster.ids().filter(decides).collect_vec();
            let at = (!deciding.is_empty() && self.chance(50)).then(|| self.pick(&deciding));
            self.deliver_late(at)?;
        }
        // Prefer the server of the last step: a fault there exposes work that the step left unfinished.
        let last = self.cluster.events.last().map(|event| event.server).filter(|_| self.rng.bool());
        let server = last.unwrap_or_else(|| self.any_server());
        if self.chance(rates.snapshot) {
            self.give(server, Input::Snapshot)?;
        }
        if self.chance(rates.crash)
            || (self.cluster.view(server).role == Role::Stopped && self.chance(20))
        {
            self.restart(server)?;
        }
        if let Some(leader) =
            self.newest_leader(Group::ALL).filter(|_| self.chance(rates.early_heartbeat))
        {
            (0..self.pick(&[1, 2])).try_for_each(|_| self.give(leader, Input::Heartbeat))?;
        }
        if self.chance(rates.read / 4) {
            self.read(server)?;
        }
        if self.features.is_timed {
            if self.chance(rates.timer / 2 + 2) {
                self.pass_time(server)?;
            }
        } else if self.chance(rates.timer) {
            let leads = self.cluster.leads(server);
            self.give(server, if leads { Input::CheckQuorum } else { Input::LeaderSilent })?;
        }
        self.inject_host_faults(server)
    }

    /// Delivers any earlier message, even a lost or delivered one, to `at` or to any server. Prefers rarely covered ones.
    pub(crate) fn deliver_late(&mut self, at: Option<u64>) -> Result<(), Stop> {
        let (cluster, network) = (&*self.cluster, &self.cluster.network);
        let is_possible = |envelope: &usize| {
            let packet = network.packet(*envelope);
            at.is_none_or(|at| at == packet.to)
                && cluster.allows(packet.to, &Stimulus::Arrival(*envelope))
        };
        let mut envelopes = (0..network.envelopes.len()).filter(is_possible).collect_vec();
        self.rng.shuffle(&mut envelopes);
        // Most Rafts simply drop a message of an earlier term, so messages of the current term reach more code.
        let is_old = |envelope: &usize| {
            network.packet(*envelope).term < cluster.view(network.packet(*envelope).to).term
        };
        if self.rng.bool() {
            envelopes.sort_by_key(is_old);
        }
        let kinds = envelopes
            .into_iter()
            .unique_by(|it| (network.packet(*it).to, network.packet(*it).kind));
        let arrivals = |envelope: &usize| {
            let (to, arrival) = (network.packet(*envelope).to, Stimulus::Arrival(*envelope));
            self.transitions.occurrences(transitions::before(cluster, to, &arrival))
        };
        let Some(envelope) = kinds.take([1, 1, 3, 9][self.rng.usize(..4)]).min_by_key(arrivals)
        else {
            return Ok(());
        };
        self.give(network.packet(envelope).to, Stimulus::Arrival(envelope))
    }

    /// Gives a server a burst of late messages, restarts and snapshots. Stops if it becomes a candidate, to let it win.
    pub(crate) fn stress(&mut self, server: u64) -> Result<(), Stop> {
        let role = self.cluster.view(server).role;
        for _ in 0..6 {
            if role != Role::Candidate && self.cluster.view(server).role == Role::Candidate {
                break;
            }
            let snapshot = self.has(Feature::Snapshots).then_some((Input::Snapshot, 5));
            for (input, percent) in
                snapshot.into_iter().chain([(Input::Restart { writes: None }, 15)])
            {
                let stimulus = Stimulus::from(input);
                let signature = transitions::before(self.cluster, server, &stimulus);
                let is_rare = self.transitions.occurrences(signature) < 10;
                if self.chance(if is_rare { 60 } else { percent }) {
                    self.give(server, stimulus)?;
                }
            }
            if self.cluster.network.is_ordered {
                self.deliver(Group::ALL.only_to(server))?;
            } else {
                self.deliver_late(Some(server))?;
            }
        }
        Ok(())
    }
}
