//! The data that services of the releases wrote opens whole. `release/service.py` has made the archives.

#[path = "../../../release/service/main.rs"]
#[expect(dead_code, reason = "the servers run in this process")]
mod server;

use std::process::Command;

use checked_raft::{NodeId, Service, block_on};
use raft_testing::{repository, wait_for};

use crate::support::Site;
use server::ledger::{InMemory, OnDisk};
use server::{AnyLedger, reply};

const RELEASES: [&str; 1] = ["fe3d2209"];

/// Three servers on the data of a release.
struct Reopened<S: AnyLedger> {
    servers: [Service<S>; 3],
    site: Site,
}

impl<S: AnyLedger> Reopened<S> {
    fn of(release: &str, kind: &str) -> Reopened<S> {
        let site = Site::of(3);
        let archive = repository("release/data").join(format!("{release}-service.tar.gz"));
        let mut tar = Command::new("tar");
        tar.arg("xzf").arg(archive).args(["--strip-components=1", kind]);
        assert!(tar.current_dir(&site.home).status().unwrap().success());
        let start = |id| Service::start(site.config(id).existing_data_only()).unwrap();
        Reopened { servers: [1, 2, 3].map(start), site }
    }

    fn expected(&self, file: &str) -> String {
        std::fs::read_to_string(self.site.home.path().join(file)).unwrap()
    }

    fn has_the_recorded_state(&self) {
        for server in &self.servers {
            assert_eq!(reply(server, "numbers"), self.expected("numbers.txt"));
        }
    }

    fn repeats_the_recorded_answers(&self) {
        for (id, server) in (1..).map(NodeId).zip(&self.servers) {
            // A follower may pass on the leader's answer, and not its own.
            let transfer = |from: &Service<S>| block_on(from.node().transfer(Some(id))).ok();
            wait_for("a transfer", || self.servers.iter().find_map(transfer));
            for line in self.expected("answers.txt").lines() {
                let (request, answer) = line.split_once(" => ").unwrap();
                assert_eq!(reply(server, request), answer, "{request} at {id}");
            }
        }
        self.has_the_recorded_state();
    }
}

#[test]
fn every_server_has_the_state_that_a_release_left() {
    for release in RELEASES {
        Reopened::<InMemory>::of(release, "memory").has_the_recorded_state();
        Reopened::<OnDisk>::of(release, "disk").has_the_recorded_state();
    }
}

#[test]
fn a_repeated_name_gets_the_answer_that_a_release_gave() {
    for release in RELEASES {
        Reopened::<InMemory>::of(release, "memory").repeats_the_recorded_answers();
        Reopened::<OnDisk>::of(release, "disk").repeats_the_recorded_answers();
    }
}
