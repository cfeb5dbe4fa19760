//! Three processes with a state on a disk, which are killed while clients call all of them.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use checked_raft::{CallError, Config, Service, block_on};
use raft_testing::{Ports, size, wait_for};

use crate::queue::{Command, Queue};

/// Makes the test a server. It has the id, the port before the first, and the folder.
const SERVER: &str = "CHECKED_RAFT_TEST_SERVER";

const NAME: &str = "kills::each_command_counts_once_and_no_read_is_stale";

fn serve(settings: &str) {
    let [id, base, folder] = settings.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!() };
    let (id, base): (u64, u64) = (id.parse().unwrap(), base.parse().unwrap());
    let founders = [1, 2, 3].map(|id| (id, format!("127.0.0.1:{}", base + id)));
    let queue = Service::<Queue>::start(Config::new("kills", id, folder, founders)).unwrap();
    // It must not outlive the test.
    std::thread::spawn(|| std::process::exit(std::io::stdin().lines().count().try_into().unwrap()));
    for client in
        TcpListener::bind(format!("127.0.0.1:{}", base + 3 + id)).unwrap().incoming().flatten()
    {
        let queue = queue.clone();
        std::thread::spawn(move || {
            let line = BufReader::new(&client).lines().next()?.ok()?;
            let reply = match line.split_once(' ')? {
                ("push", job) => match block_on(queue.submit_as(job, Command::Push(job.into()))) {
                    Ok(_) | Err(CallError::AnswerLost) => String::new(),
                    Err(_) => return None,
                },
                ("pop", name) => {
                    block_on(queue.submit_as(name, Command::Pop)).ok()?.unwrap_or_default()
                }
                _ => block_on(queue.query(())).ok()?.to_string(),
            };
            writeln!(&client, "{reply}").ok()
        });
    }
}

pub(crate) struct Process(pub(crate) Child);

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

/// Asks one server after the other, from number `turn` on, until one replies.
fn ask(ports: &Ports, mut turn: u64, line: &str) -> String {
    wait_for(line, || {
        turn += 1;
        let port = ports.at(4 + u16::try_from(turn % 3).unwrap());
        let mut server = TcpStream::connect(("127.0.0.1", port)).ok()?;
        server.write_all(format!("{line}\n").as_bytes()).ok()?;
        BufReader::new(server).lines().next()?.ok()
    })
}

#[test]
fn each_command_counts_once_and_no_read_is_stale() {
    if let Ok(settings) = std::env::var(SERVER) {
        return serve(&settings);
    }
    let (ports, home) = (Ports::reserve(), tempfile::tempdir().unwrap());
    let start = |id: usize| {
        let mut server = std::process::Command::new(std::env::current_exe().unwrap());
        let folder = home.path().join(id.to_string());
        server.env(SERVER, format!("{id} {} {}", ports.at(0), folder.display()));
        Process(
            server
                .args(["--exact", NAME])
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .spawn()
                .unwrap(),
        )
    };
    let mut servers = [1, 2, 3].map(|id| Some(start(id)));
    let (begun, done, is_over) = (AtomicU64::new(0), AtomicU64::new(0), AtomicBool::new(false));
    let client = || {
        while !is_over.load(SeqCst) {
            let job = begun.fetch_add(1, SeqCst);
            ask(&ports, job, &format!("push {job}"));
            let least = done.fetch_add(1, SeqCst) + 1;
            let length: u64 = ask(&ports, job + 1, "length ").parse().unwrap();
            assert!((least..=begun.load(SeqCst)).contains(&length), "{length} jobs after {least}");
        }
    };
    std::thread::scope(|scope| {
        let clients = [(); 4].map(|()| scope.spawn(client));
        for round in 0..size(4, 12) {
            let goal = done.load(SeqCst) + 10;
            let has_failed = || clients.iter().any(std::thread::ScopedJoinHandle::is_finished);
            wait_for("commands", || (done.load(SeqCst) >= goal || has_failed()).then_some(()));
            let killed = if round % 4 == 3 { 0..3 } else { round % 4..round % 4 + 1 };
            servers[killed.clone()].fill_with(|| None);
            killed.for_each(|place| servers[place] = Some(start(place + 1)));
        }
        is_over.store(true, SeqCst);
    });
    let count = done.into_inner();
    assert_eq!(ask(&ports, 0, "length "), count.to_string());
    let popped = (0..count).map(|turn| ask(&ports, turn, &format!("pop pop-{turn}")));
    assert_eq!(popped.collect::<BTreeSet<_>>(), (0..count).map(|job| job.to_string()).collect());
}
