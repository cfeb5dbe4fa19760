//! What a server shares with its program: the working directory, the file descriptors and the log output.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use checked_raft::{CallError, Config, Role, Service, State, block_on};
use raft_node_core::storage::directory::OsDirectory;
use raft_testing::wait_for;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::example::state::Notes;
use crate::support::{Site, Sum};

const IS_CHILD: &str = "CHECKED_RAFT_TEST_IS_CHILD";

static LOG: Mutex<String> = Mutex::new(String::new());

struct Log;

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.lock().unwrap().push_str(&String::from_utf8_lossy(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn lines_with(words: &[&str]) -> usize {
    LOG.lock().unwrap().lines().filter(|line| words.iter().all(|it| line.contains(it))).count()
}

/// Runs the calling test in a process of its own.
pub(crate) fn alone(test: impl FnOnce(&Site)) {
    if std::env::var_os(IS_CHILD).is_some() {
        tracing_subscriber::fmt().with_writer(|| Log).init();
        return test(&Site::of(1));
    }
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", std::thread::current().name().unwrap()]).env(IS_CHILD, "1");
    let said = String::from_utf8(child.output().unwrap().stdout).unwrap();
    assert!(said.contains("ok. 1 passed"), "{said}");
}

fn without_descriptors<T>(work: impl FnOnce() -> T) -> T {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: Some(0), ..limit }).unwrap();
    let result = work();
    setrlimit(Resource::Nofile, limit).unwrap();
    result
}

#[test]
fn a_relative_directory_survives_a_change_of_the_working_directory() {
    alone(|site| {
        let config = Config::new("test", 1, "data", [(1, site.address(1))]);
        let config = config.tune(|it| it.bounds.request_timeout = raft_testing::WAIT_TIMEOUT);
        std::env::set_current_dir(&site.home).unwrap();
        let server = Service::<Sum>::start(config.clone()).unwrap();
        std::env::set_current_dir("data").unwrap();
        block_on(Service::<Sum>::bootstrap(config.clone())).unwrap();
        block_on(server.submit(7)).unwrap();
        block_on(server.backup(Vec::new())).unwrap();
        server.stop().unwrap();
        assert_eq!(block_on(Service::<Sum>::start(config).unwrap().query(())), Ok(7));
        assert!(!Path::new("data").exists());
    });
}

#[test]
fn a_snapshot_without_a_free_descriptor_is_taken_later() {
    alone(|site| {
        site.initialize(1);
        let open = Service::<Notes>::open_with(site.config(1), site.home.path().join("notes"));
        let server = block_on(open).unwrap();
        block_on(server.node().follower_read_barrier()).unwrap();
        let failed = without_descriptors(|| block_on(server.snapshot()));
        assert!(matches!(failed, Err(CallError::Snapshot(_))), "{failed:?}");
        block_on(server.snapshot()).unwrap();
    });
}

/// Opens a directory for each command.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
struct Opener;

impl State for Opener {
    type Command = PathBuf;
    type Answer = bool;
    type Query = ();
    type Reply = ();

    fn apply(&mut self, path: PathBuf) -> bool {
        OsDirectory::at(&path).is_ok()
    }

    fn query(&self, (): ()) {}
}

#[test]
fn a_state_machine_waits_for_a_free_descriptor() {
    alone(|site| {
        let server = site.start::<Opener>(1);
        block_on(server.query(())).unwrap();
        let path = site.home.path().to_owned();
        let client = without_descriptors(|| {
            let client = std::thread::spawn(move || block_on(server.submit(path)));
            wait_for("a warning", || (lines_with(&["cannot open a file"]) > 0).then_some(()));
            client
        });
        assert_eq!(client.join().unwrap(), Ok(true));
    });
}

#[test]
fn a_leader_that_stops_logs_why_and_claims_no_leadership() {
    alone(|site| {
        for (amount, words) in
            [(1, ["INFO", "shutdown requested"]), (u64::MAX, ["ERROR", "a sum that fits"])]
        {
            let server = site.start::<Sum>(1);
            assert_eq!(block_on(server.submit(amount)).is_ok(), server.stop().is_ok());
            let overview = server.watch().now();
            assert_eq!(
                (overview.role, overview.leader, lines_with(&words)),
                (Role::Follower, None, 1)
            );
        }
    });
}
