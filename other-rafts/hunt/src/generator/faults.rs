//! Chooses the faults between two steps.

use itertools::Itertools as _;
use raft_driver::{Input, Role};

use crate::cluster::Stimulus;
use crate::cluster::capabilities::Feature;
use crate::coverage::transitions;
use crate::generator::walk::{Group, Stop, Walk};

impl Walk<'_, '_> {
    /// Lets the faults of the mix happen, between two steps.
    pub(crate) fn disturb(&mut self) -> Result<(), Stop> {
        let mix = self.mix;
        if self.chance(mix.late) {
            let decides =
                |id: &u64| matches!(self.cluster.view(*id).role, Role::Leader | Role::Candidate);
            let deciding = self.cluster.ids().filter(decides).collect_vec();
            let at = (!deciding.is_empty() && self.chance(50)).then(|| self.pick(&deciding));
            self.deliver_late(at)?;
        }
        // A fault right after a step finds what that step has left undone.
        let last = self.cluster.events.last().map(|event| event.server).filter(|_| self.rng.bool());
        let server = last.unwrap_or_else(|| self.any_server());
        if self.chance(mix.snapshot) {
            self.give(server, Input::Snapshot)?;
        }
        if self.chance(mix.crash)
            || (self.cluster.view(server).role == Role::Stopped && self.chance(20))
        {
            self.restart(server)?;
        }
        if let Some(leader) = self.newest_leader(Group::ALL).filter(|_| self.chance(mix.haste)) {
            (0..self.pick(&[1, 2])).try_for_each(|_| self.give(leader, Input::Heartbeat))?;
        }
        if self.chance(mix.read / 4) {
            self.read(server)?;
        }
        if self.is_timed {
            if self.chance(mix.timer / 2 + 2) {
                self.pass_time(server)?;
            }
        } else if self.chance(mix.timer) {
            let leads = self.cluster.leads(server);
            self.give(server, if leads { Input::CheckQuorum } else { Input::LeaderSilent })?;
        }
        self.disturb_host(server)
    }

    /// Lets an earlier message arrive: at this server, or at any. Of a few, it is the one whose like has arrived least.
    pub(crate) fn deliver_late(&mut self, at: Option<u64>) -> Result<(), Stop> {
        let (cluster, network) = (&*self.cluster, &self.cluster.network);
        let is_possible = |letter: &usize| {
            let packet = network.packet(*letter);
            at.is_none_or(|at| at == packet.to)
                && cluster.allows(packet.to, &Stimulus::Arrival(*letter))
        };
        let mut letters = (0..network.letters.len()).filter(is_possible).collect_vec();
        self.rng.shuffle(&mut letters);
        // Most Rafts drop a message of an earlier term in one line, and do more with one of the present term.
        let is_old = |letter: &usize| {
            network.packet(*letter).term < cluster.view(network.packet(*letter).to).term
        };
        if self.rng.bool() {
            letters.sort_by_key(is_old);
        }
        let kinds =
            letters.into_iter().unique_by(|it| (network.packet(*it).to, network.packet(*it).kind));
        let arrivals = |letter: &usize| {
            let (to, arrival) = (network.packet(*letter).to, Stimulus::Arrival(*letter));
            self.situations.occurrences(transitions::before(cluster, to, &arrival))
        };
        let Some(letter) = kinds.take([1, 1, 3, 9][self.rng.usize(..4)]).min_by_key(arrivals)
        else {
            return Ok(());
        };
        self.give(network.packet(letter).to, Stimulus::Arrival(letter))
    }

    /// Gives one server several inputs that need nobody else: late messages, restarts and snapshots.
    /// It stops when the server begins to campaign, so that the campaign can be seen to its end.
    pub(crate) fn barrage(&mut self, server: u64) -> Result<(), Stop> {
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
                let outline = transitions::before(self.cluster, server, &stimulus);
                let is_rare = self.situations.occurrences(outline) < 10;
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
