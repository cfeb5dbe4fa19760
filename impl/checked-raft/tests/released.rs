//! The data that services of the releases wrote opens whole. `release/service.py` has made the archives.

#[path = "../../../release/service/main.rs"]
#[expect(dead_code, reason = "the servers run in this process")]
mod server;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::process::Command;
use std::sync::{Arc, OnceLock};

use checked_raft::{CallError, Config, NodeId, Peer, Service, State, Transport, block_on};
use raft_testing::{WAIT_TIMEOUT, by_tier, repository, wait_for};
use tokio::runtime::Runtime;

use crate::support::Site;
use server::ledger::{InMemory, OnDisk};
use server::{AnyLedger, reply};

const RELEASES: &[&str] =
    &["fe3d2209", "a2401177", "22537592", "02918603", "f2ab1b5e", "b475db13", "7d1dd1ba"];

/// The archives from 0.2.0 on also have clusters that use discovery, backups, and values in the extended encoding.
const SINCE_0_2: &[&str] = RELEASES.split_at(1).1;

/// The archives from 0.3.0 on also have the files `lifecycle`, `programs` and `initial-state`.
const SINCE_0_3: &[&str] = RELEASES.split_at(2).1;

/// The archives from 0.4.0 on also have the `expect-*` files, which show that a small file was deleted.
const SINCE_0_4: &[&str] = RELEASES.split_at(3).1;

/// Plain `cargo test` opens only the data of the oldest of these releases.
fn sweep<'a>(releases: &'a [&'a str]) -> &'a [&'a str] {
    by_tier([&releases[..1], releases])
}

/// Returns a site whose directory has the files that a release wrote for one kind of service.
fn unpack(release: &str, kind: &str) -> Site {
    let site = Site::of(3);
    let archive = repository("release/data").join(format!("{release}-service.tar.gz"));
    let mut tar = Command::new("tar");
    tar.arg("xzf").arg(archive).args(["--strip-components=1", kind]);
    assert!(tar.current_dir(&site.home).status().unwrap().success());
    site
}

/// Returns transports that connect these addresses within this process, so the recorded ports need not be free.
fn transports(addresses: &[&str]) -> BTreeMap<String, Transport> {
    let all = Arc::new(OnceLock::<BTreeMap<String, Transport>>::new());
    let targets = all.clone();
    let dial = move |address: String| {
        let (near, far) = tokio::io::duplex(64 << 10);
        let accepted = targets.wait().get(&address).map(|target| target.accept(far, Peer::Trusted));
        std::future::ready(accepted.map(|()| near).ok_or(ErrorKind::NotFound.into()))
    };
    let transports = addresses.iter().map(|&it| (it.to_owned(), Transport::new(dial.clone())));
    all.get_or_init(|| transports.collect()).clone()
}

/// Servers on the data of a release.
struct Reopened<S: AnyLedger> {
    servers: Vec<Service<S>>,
    site: Site,
}

impl<S: AnyLedger> Reopened<S> {
    fn of(release: &str, kind: &str) -> Reopened<S> {
        let site = unpack(release, kind);
        let start = |id| Service::start(site.config(id)).unwrap();
        Reopened { servers: (1..=3).map(start).collect(), site }
    }

    /// Starts servers that use discovery at their recorded addresses, and checks their ids and members. Server 2 has
    /// replaced an initial member.
    fn with_discovery(release: &str, kind: &str) -> Reopened<S> {
        let site = unpack(release, kind);
        let members = fs::read_to_string(site.home.path().join("members.txt")).unwrap();
        let (ids, seeds): (Vec<&str>, Vec<&str>) =
            members.lines().map(|line| line.split_once(' ').unwrap()).unzip();
        let transports = transports(&seeds);
        let start = |(number, &address): (u64, &&str)| {
            let directory = site.home.path().join(number.to_string());
            let config = Config::discover("test", address, directory, seeds.clone())
                .transport(&transports[address])
                .tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT);
            Service::start(config).unwrap()
        };
        let servers: Vec<Service<S>> = (1..).zip(&seeds).map(start).collect();
        let members: BTreeMap<u64, String> =
            ids.iter().zip(&seeds).map(|(id, &it)| (id.parse().unwrap(), it.to_owned())).collect();
        for (server, id) in servers.iter().zip(ids) {
            assert_eq!(reply(server, "join"), id);
            assert_eq!(server.members(), members);
        }
        Reopened { servers, site }
    }

    /// Starts a new cluster of one server from the backup.
    fn restored(release: &str, kind: &str) -> Reopened<S> {
        let site = unpack(release, kind);
        let (address, directory) = (site.address(1), site.home.path().join("restored"));
        let config = if kind.ends_with("-discovery") {
            Config::discover("test", &address, directory, [&address])
        } else {
            Config::new("test", 1, directory, [(1, address)])
        };
        let config = config.tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT);
        let backup = File::open(site.home.path().join("backup")).unwrap();
        block_on(Service::<S>::restore(config.clone(), backup)).unwrap();
        let server = Service::start(config).unwrap();
        block_on(server.join(WAIT_TIMEOUT)).unwrap();
        Reopened { servers: vec![server], site }
    }

    fn expected(&self, file: &str) -> String {
        fs::read_to_string(self.site.home.path().join(file)).unwrap()
    }

    fn is_whole(&self) {
        self.has_the_recorded_state();
        self.repeats_the_recorded_answers();
    }

    fn has_the_recorded_state(&self) {
        for server in &self.servers {
            assert_eq!(reply(server, "numbers"), self.expected("numbers.txt"));
        }
    }

    fn repeats_the_recorded_answers(&self) {
        for server in &self.servers {
            let id = NodeId(server.id());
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
    for release in sweep(RELEASES) {
        Reopened::<InMemory>::of(release, "memory").has_the_recorded_state();
        Reopened::<OnDisk>::of(release, "disk").has_the_recorded_state();
    }
}

#[test]
fn a_repeated_name_gets_the_answer_that_a_release_gave() {
    for release in sweep(RELEASES) {
        Reopened::<InMemory>::of(release, "memory").repeats_the_recorded_answers();
        Reopened::<OnDisk>::of(release, "disk").repeats_the_recorded_answers();
    }
}

#[test]
fn servers_that_used_discovery_keep_their_ids_members_state_and_answers() {
    let runtime = Runtime::new().unwrap();
    let _for_transports = runtime.enter();
    for release in sweep(SINCE_0_2) {
        Reopened::<InMemory>::with_discovery(release, "memory-discovery").is_whole();
        Reopened::<OnDisk>::with_discovery(release, "disk-discovery").is_whole();
    }
}

#[test]
fn the_backup_of_a_release_restores_its_state_and_answers() {
    for release in sweep(SINCE_0_2) {
        for suffix in ["", "-discovery"] {
            Reopened::<InMemory>::restored(release, &format!("memory{suffix}")).is_whole();
            Reopened::<OnDisk>::restored(release, &format!("disk{suffix}")).is_whole();
        }
    }
}

#[test]
fn a_server_agrees_with_the_lifecycle_record_and_the_initial_state_that_a_release_stored() {
    let runtime = Runtime::new().unwrap();
    let _for_transports = runtime.enter();
    let file = |site: &Site, name| fs::read(site.home.path().join("1/raft").join(name)).unwrap();
    for release in SINCE_0_3 {
        let reopened = Reopened::<InMemory>::with_discovery(release, "memory-discovery");
        let (now, then) = (&reopened.site, &unpack(release, "memory-discovery"));
        assert_eq!(file(now, "initial-state"), file(then, "initial-state"));
        // The record may have grown at its end. Its format, length and checksum take 13 bytes.
        assert!(file(now, "lifecycle")[13..].starts_with(&file(then, "lifecycle")[13..]));
    }
}

#[test]
fn a_deleted_small_file_of_a_release_prevents_the_start() {
    for release in SINCE_0_4 {
        let site = unpack(release, "memory");
        fs::remove_file(site.home.path().join("1/raft/programs")).unwrap();
        let refusal = Service::<InMemory>::start(site.config(1)).err();
        assert!(refusal.is_some_and(|it| it.to_string().contains("programs")), "{release}");
    }
}

#[test]
fn the_version_gate_goes_by_the_announcements_that_a_release_stored() {
    #[derive(serde::Serialize, serde::Deserialize)]
    enum Shape {
        Added,
    }
    #[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
    struct Upgraded;
    impl State for Upgraded {
        type Command = (u64, Shape);
        type Answer = ();
        type Query = ();
        type Reply = ();

        fn apply(&mut self, _: Self::Command) {}

        fn query(&self, (): ()) {}
    }
    let file = |site: &Site| site.home.path().join("1/raft/programs");
    for release in SINCE_0_3 {
        let site = Site::of(3);
        site.start::<Upgraded>(1).stop().unwrap();
        fs::copy(file(&unpack(release, "memory")), file(&site)).unwrap();
        let result = block_on(site.start::<Upgraded>(1).submit((0, Shape::Added)));
        let lacks = "the variant `Added`".to_owned();
        assert_eq!(result, Err(CallError::NotUpgraded { member: NodeId(2), lacks }));
    }
}
