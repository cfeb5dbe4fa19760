//! Background jobs outlast other events.

use raft_driver::{
    HostInput, HostOutput, Input, Offers, Output, Raft, RaftCore, RaftCoreServer, Server, View,
};

use crate::subjects::{hunt, names, raft_core, steps};

/// Raft-core in a host that cleans up after each own snapshot, in the background. A clean-up that outlasts two
/// installed snapshots deletes a file that the next start needs.
struct Cleaning(RaftCore);

struct Cleaner {
    server: RaftCoreServer,
    holds: bool,
    /// While a clean-up waits: the snapshots that were installed since it began.
    installed: Option<u8>,
    has_file: bool,
}

impl Raft for Cleaning {
    type Server = Cleaner;

    fn start(&self, id: u64, servers: &[u64]) -> Cleaner {
        Cleaner { server: self.0.start(id, servers), holds: false, installed: None, has_file: true }
    }

    fn offers(&self) -> Offers {
        let mut offers = Offers::default();
        offers.jobs = vec!["clean".to_owned()];
        offers
    }
}

impl Server for Cleaner {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let before = self.view().snapshot;
        self.server.input(input, out);
        match input {
            Input::Restart { .. } => {
                assert!(self.has_file, "a file is missing");
                (self.holds, self.installed) = (false, None);
            }
            Input::Snapshot => self.installed = self.installed.or(self.holds.then_some(0)),
            _ if self.view().snapshot != before => self.installed = self.installed.map(|it| it + 1),
            _ => {}
        }
    }

    fn host_input(&mut self, input: &HostInput, _: &mut Output) {
        self.holds = *input != HostInput::Release;
        self.has_file &= self.installed.take() < Some(2);
    }

    fn host_output(&mut self) -> HostOutput {
        let mut host = HostOutput::default();
        host.jobs.extend(self.installed.map(|_| "clean".to_owned()));
        host
    }

    fn view(&self) -> View {
        self.server.view()
    }
}

#[test]
fn a_job_outlasts_two_installed_snapshots_and_a_restart_follows() {
    for seed in 1..=raft_testing::by_tier([1, 3]) {
        let mut options = steps(150_000);
        (options.seed, options.servers, options.until_first) = (seed, vec![3], true);
        let report = hunt(&Cleaning(raft_core("replication-3")), &options);
        assert_eq!(names(&report), ["nobody-halts: a file is missing"], "{report}");
    }
}
