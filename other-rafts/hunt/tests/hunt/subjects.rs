//! The Rafts of these tests, and hunts whose runs do not depend on the speed of the machine.

use std::time::Duration;

use raft_checker::config::Catalog;
use raft_driver::{
    Control, Driver, Input, Offers, Output, Raft, RaftCore, RaftCoreServer, Server, View,
};
use raft_hunt::{Method, Options, Report, hunt_with};
use raft_view::protocol::Protocol;

pub(crate) fn raft_core(config: &str) -> RaftCore {
    RaftCore::new(&Catalog::embedded().unwrap().find(config).unwrap().settings, raft_core::Paper)
}

pub(crate) fn mutant(id: &str) -> RaftCore {
    of_protocol(
        raft_checker::evidence::mutants::all().into_iter().find(|mutant| mutant.id == id).unwrap(),
    )
}

pub(crate) fn of_protocol(protocol: impl Protocol + Send + Sync + 'static) -> RaftCore {
    RaftCore::new(&Catalog::embedded().unwrap().find("replication-3").unwrap().settings, protocol)
}

/// Returns the options of long runs with so many steps, on one thread.
pub(crate) fn steps(most: u64) -> Options {
    let mut options = Options::default();
    (options.most_steps, options.threads, options.method) = (Some(most), 1, Method::LongRuns);
    options.time = Duration::from_hours(1);
    options
}

pub(crate) fn until_first() -> Options {
    let mut options = steps(200_000);
    options.until_first = true;
    options
}

pub(crate) fn hunt(driver: &dyn Driver, options: &Options) -> Report {
    hunt_with(driver, options, &Control::default(), &|_| {}).unwrap()
}

pub(crate) fn names(report: &Report) -> Vec<String> {
    report.findings.iter().map(|finding| finding.cause.name()).collect()
}

/// A server of raft-core, with what a host around it remembers.
pub(crate) struct Hosted {
    pub(crate) server: RaftCoreServer,
    pub(crate) numbers: [u64; 18],
    host: Host,
}

/// Raft-core in a host that handles each input, and may change each view.
#[derive(Clone)]
pub(crate) struct Host {
    pub(crate) raft: RaftCore,
    pub(crate) input: fn(&mut Hosted, &Input, &mut Output),
    pub(crate) view: fn(&Hosted, &mut View),
    pub(crate) needs_order: bool,
}

impl Host {
    pub(crate) fn plain() -> Host {
        let input = |it: &mut Hosted, input: &Input, out: &mut Output| it.server.input(input, out);
        Host { raft: raft_core("replication-3"), input, view: |_, _| {}, needs_order: false }
    }
}

impl Raft for Host {
    type Server = Hosted;

    fn start(&self, id: u64, servers: &[u64]) -> Hosted {
        Hosted { server: self.raft.start(id, servers), numbers: [0; 18], host: self.clone() }
    }

    fn needs_order(&self) -> bool {
        self.needs_order
    }
}

impl Server for Hosted {
    fn input(&mut self, input: &Input, out: &mut Output) {
        (self.host.input)(self, input, out);
    }

    fn view(&self) -> View {
        let mut view = self.server.view();
        (self.host.view)(self, &mut view);
        view
    }
}

/// A host with other offers than it has.
pub(crate) struct Offering(pub(crate) Host, pub(crate) fn(&mut Offers));

impl Raft for Offering {
    type Server = Hosted;

    fn start(&self, id: u64, servers: &[u64]) -> Hosted {
        self.0.start(id, servers)
    }

    fn offers(&self) -> Offers {
        let mut offers = Offers::default();
        self.1(&mut offers);
        offers
    }
}
