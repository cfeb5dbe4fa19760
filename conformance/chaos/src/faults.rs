//! Faults that pass: how each begins and ends, and the evidence that it had an effect.

use std::io;

use raft_kv::api::AlarmKind;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;

use crate::environment::disk::Register;
use crate::environment::network::Network;
use crate::environment::process::Process;
use crate::environment::proxy::Mode;
use crate::feature::Feature;
use crate::protocol::Host;
use crate::server::Server;

/// What a full disk has left, in MiB: nothing, less than the ballast, less than the reserve, or a little more.
const FREE_MIB: [u64; 4] = [0, 4, 12, 18];

/// A fault at one server.
pub(crate) struct Fault {
    pub(crate) feature: Feature,
    /// The name of the server.
    pub(crate) victim: String,
    cut_links: Vec<(Host, Host)>,
    is_excuse: bool,
    /// The value of [`Fault::counter`] before the fault.
    before: u64,
    has_struck: bool,
}

impl Fault {
    /// Begins a fault at a server that has these peers. The cluster has to work while a fault `is_held`.
    pub(crate) fn begin(
        feature: Feature,
        is_held: bool,
        server: &mut Server,
        peers: &[Host],
        network: &Network,
        random: &mut SmallRng,
    ) -> io::Result<Fault> {
        let is_partition = feature == Feature::Partition;
        let cut_links =
            if is_partition { cut(server.settings.host, peers, random) } else { Vec::new() };
        let is_excuse = matches!(feature, Feature::CrashAtFsync | Feature::FailingDisk);
        let mut fault = Fault {
            feature,
            victim: server.name.clone(),
            cut_links,
            is_excuse,
            before: 0,
            has_struck: false,
        };
        fault.before = fault.counter(server, network)?;
        server.note(format_args!("{feature} begins"));
        match feature {
            Feature::Kill | Feature::KillAll => {
                fault.has_struck = server.kill();
                server.outages += 1;
            }
            Feature::Pause => {
                fault.has_struck = server.process.as_mut().map(Process::pause).is_some();
            }
            Feature::Partition if random.random_ratio(1, 4) => {
                let (further, bytes) = (random.random_range(0..2), random.random_range(0..400));
                server.note(format_args!("silent after {bytes} bytes: {:?}", fault.cut_links));
                let links = fault.cut_links.iter().map(|(from, to)| network.link(*from, *to));
                links.for_each(|it| it.silence(further, bytes));
            }
            Feature::Partition => {
                let modes = [
                    Mode::Stalled,
                    Mode::Stalled,
                    Mode::Reset,
                    Mode::ResetAfter(random.random_range(1..3000)),
                ];
                // By the manual, a leader stays if its links pass heartbeats and break at longer messages.
                let mode = modes[random.random_range(0..modes.len() - usize::from(is_held))];
                server.note(format_args!("{mode:?}: {:?}", fault.cut_links));
                fault.cut_links.iter().for_each(|(from, to)| network.link(*from, *to).set(mode));
            }
            Feature::CrashAtFsync => {
                server.disk.set(Register::FsyncsUntilCrash, random.random_range(1..20))?;
            }
            Feature::SlowDisk => {
                let latency = [60, 200, 600_000][random.random_range(0..3)];
                server.note(format_args!("an fsync takes {latency} ms"));
                server.disk.set(Register::ExtraLatencyMs, latency)?;
            }
            Feature::FailingDisk => server.disk.set(Register::IsFailing, 1)?,
            Feature::FullDisk => {
                let left = FREE_MIB[random.random_range(0..FREE_MIB.len())];
                server.note(format_args!("{left} MiB are free"));
                // The ballast protects a server once it has been allocated, and not a database of the program's own.
                let has_ballast = server.has_joined && !server.settings.has(Feature::OwnDatabase);
                fault.is_excuse = left < 8 && !has_ballast;
                server.disk.fill(left << 20)?;
            }
            // No process can start without descriptors.
            Feature::NoDescriptors if server.status().is_none() => {}
            Feature::NoDescriptors => {
                server.process.iter().for_each(|it| it.exhaust_descriptors(true));
            }
            _ => unreachable!("{feature} is not a fault"),
        }
        server.excuses += u32::from(fault.is_excuse);
        Ok(fault)
    }

    /// Returns whether the fault has had an effect.
    pub(crate) fn has_struck(
        &mut self,
        server: &mut Server,
        network: &Network,
    ) -> io::Result<bool> {
        self.has_struck = self.has_struck
            || self.counter(server, network)? > self.before
            || self
                .cut_links
                .iter()
                .any(|(from, to)| network.link(*from, *to).stalls_a_connection())
            || self.feature == Feature::FullDisk
                && server.status().is_some_and(|it| it.raises(AlarmKind::LowSpace));
        Ok(self.has_struck)
    }

    fn counter(&self, server: &Server, network: &Network) -> io::Result<u64> {
        let register = match self.feature {
            Feature::CrashAtFsync => Register::Crashes,
            Feature::SlowDisk => Register::DelayedFsyncs,
            Feature::FailingDisk => Register::FailedFsyncs,
            Feature::NoDescriptors => Register::FailedOpens,
            _ => {
                let links = self.cut_links.iter().map(|(from, to)| network.link(*from, *to));
                return Ok(links.map(|it| it.resets() + it.silenced()).sum());
            }
        };
        server.disk.get(register).map(u64::from)
    }

    pub(crate) fn end(self, server: &mut Server, network: &Network) -> io::Result<()> {
        server.note(format_args!("{} ends", self.feature));
        server.excuses -= u32::from(self.is_excuse);
        match self.feature {
            Feature::Kill | Feature::KillAll => server.outages -= 1,
            Feature::Pause => server.process.iter_mut().for_each(Process::resume),
            Feature::CrashAtFsync => server.disk.set(Register::FsyncsUntilCrash, 0)?,
            Feature::SlowDisk => server.disk.set(Register::ExtraLatencyMs, 0)?,
            Feature::FailingDisk => server.disk.set(Register::IsFailing, 0)?,
            Feature::FullDisk => server.disk.free()?,
            Feature::NoDescriptors => {
                server.process.iter().for_each(|it| it.exhaust_descriptors(false));
            }
            _ => self
                .cut_links
                .iter()
                .for_each(|(from, to)| network.link(*from, *to).set(Mode::Open)),
        }
        Ok(())
    }
}

/// Returns the links of a partition: all of a host's, those of one direction, or those to one peer.
fn cut(host: Host, peers: &[Host], random: &mut SmallRng) -> Vec<(Host, Host)> {
    let (outgoing, incoming) = (|it: &Host| (host, *it), |it: &Host| (*it, host));
    let both = |it| [outgoing(it), incoming(it)];
    match random.random_range(0..5) {
        0 => peers.iter().map(outgoing).collect(),
        1 => peers.iter().map(incoming).collect(),
        2 => peers.choose(random).into_iter().flat_map(both).collect(),
        _ => peers.iter().flat_map(both).collect(),
    }
}
