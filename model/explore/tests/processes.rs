//! Several processes that explore together reach what one reaches.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;

use crate::doorbell::{DOORBELL, Doorbell};
use crate::system::{Action, CONSISTENT, TwoPhaseCommit};
use raft_explore::any_network::{
    AllToAll, Hosts, HostsError, Options, Outcome, PeerError, Scale, SearchError, search,
    search_at_scale,
};
use raft_explore::control::{Control, StopReason};
use raft_explore::{Relevance, RunStep, System};
use raft_testing::Ports;

const CORRECT: TwoPhaseCommit = TwoPhaseCommit { participants: 4, enough: 4 };

/// Commits without asking the last participant.
const HASTY: TwoPhaseCommit = TwoPhaseCommit { participants: 4, enough: 3 };

type Result<S = TwoPhaseCommit> = std::result::Result<Outcome<S>, SearchError>;

fn run<S: System>(system: S, options: Options, identity: u64, hosts: Hosts) -> Result<S> {
    run_until(system, options, identity, hosts, &Control::default())
}

fn run_until<S: System>(
    system: S,
    options: Options,
    identity: u64,
    hosts: Hosts,
    control: &Control,
) -> Result<S> {
    let scale = Scale { identity, hosts: Some(hosts), checkpoints: None };
    search_at_scale(&Arc::new(system), options, &scale, control)
}

fn together<S: System + Copy + 'static>(
    system: S,
    options: Options,
    count: usize,
) -> Vec<Outcome<S>> {
    let addresses = Ports::for_this_thread(count);
    let start = |process| {
        let hosts = Hosts::new(addresses.clone(), process).expect("the process exists");
        thread::spawn(move || run(system, options, 1, hosts))
    };
    let processes: Vec<_> = (0..count).map(start).collect();
    let outcome = |process: thread::JoinHandle<Result<S>>| process.join().expect("no panic");
    processes.into_iter().map(|process| outcome(process).expect("no process fails")).collect()
}

/// Threads in the place of processes that somebody else has connected.
#[derive(Debug)]
struct Threads {
    process: usize,
    senders: Vec<Sender<Vec<u8>>>,
    receivers: Mutex<Vec<Receiver<Vec<u8>>>>,
}

impl AllToAll for Threads {
    fn place(&self) -> (usize, usize) {
        (self.process, self.senders.len())
    }

    fn exchange(&self, blocks: Vec<Vec<u8>>) -> std::io::Result<Vec<Vec<u8>>> {
        self.senders.iter().zip(blocks).for_each(|(to, block)| drop(to.send(block)));
        let receivers = self.receivers.lock().unwrap();
        receivers.iter().map(|from| from.recv().map_err(std::io::Error::other)).collect()
    }
}

/// Explores with a thread for each of these identities.
fn connected(identities: [u64; 3]) -> Vec<Result> {
    let mut receivers = identities.map(|_| Vec::new());
    let mut connect = |to: usize| {
        let (sender, receiver) = channel();
        receivers[to].push(receiver);
        sender
    };
    let senders = identities.map(|_| (0..3).map(&mut connect).collect());
    let start = |(process, (senders, receivers))| {
        let threads = Threads { process, senders, receivers: Mutex::new(receivers) };
        let hosts = Hosts::connected(Arc::new(threads)).unwrap();
        thread::spawn(move || run(CORRECT, Options::default(), identities[process], hosts))
    };
    let processes: Vec<_> = senders.into_iter().zip(receivers).enumerate().map(start).collect();
    processes.into_iter().map(|process| process.join().unwrap()).collect()
}

#[test]
fn processes_that_are_connected_already_keep_the_states_of_one() {
    let alone = search(&Arc::new(CORRECT), Options::default(), &Control::default());
    for outcome in connected([1, 1, 1]) {
        assert_eq!(outcome.unwrap().kept, alone.kept);
    }
}

#[test]
fn connected_processes_all_refuse_one_that_explores_something_else() {
    for outcome in connected([1, 2, 1]) {
        assert!(matches!(outcome, Err(SearchError::Peer(PeerError::Foreign { .. }))));
    }
}

#[test]
fn each_process_has_the_outcome_of_one_that_explores_alone() {
    for symmetry in [false, true] {
        for prune in [false, true] {
            let options = Options { symmetry, prune, ..Options::default() };
            let alone = search(&Arc::new(CORRECT), options, &Control::default());
            for count in 2..=3 {
                for outcome in together(CORRECT, options, count) {
                    assert!(outcome.complete && outcome.removals_hold);
                    assert_eq!(outcome.kept, alone.kept);
                    assert_eq!(outcome.findings, alone.findings);
                    assert_eq!(outcome.local_transitions, alone.local_transitions);
                    assert!(outcome.violation.is_none());
                }
            }
        }
    }
}

#[test]
fn the_first_process_has_the_run_of_a_violation_and_all_know_of_it() {
    for outcome in together(HASTY, Options::default(), 3).iter().enumerate() {
        let (process, outcome) = outcome;
        assert_eq!(outcome.findings.broken, CONSISTENT);
        assert!(!outcome.complete);
        assert_eq!(outcome.violation.is_some(), process == 0);
        let Some((steps, broken)) = &outcome.violation else { continue };
        assert_eq!(*broken, CONSISTENT);
        let gives_up = |step: &RunStep<_>| matches!(step, RunStep::Act(_, Action::GiveUp));
        assert_eq!(steps.iter().filter(|step| gives_up(step)).count(), 1);
    }
}

#[test]
fn all_processes_know_that_a_claim_about_messages_is_wrong() {
    let wrong = Doorbell { while_asleep: Relevance::Dead, ..DOORBELL };
    for count in 2..=4 {
        for outcome in together(wrong, Options::default(), count) {
            assert!(outcome.complete && !outcome.removals_hold);
        }
    }
}

/// Starts two processes, each with its identity and options. Both must refuse the other.
fn refuse_each_other([first, second]: [(u64, Options); 2]) {
    let addresses = Ports::for_this_thread(2);
    let start = |process, (identity, options)| {
        let hosts = Hosts::new(addresses.clone(), process).expect("the process exists");
        thread::spawn(move || run(CORRECT, options, identity, hosts))
    };
    for process in [start(0, first), start(1, second)] {
        let result = process.join().expect("no panic");
        assert!(matches!(result, Err(SearchError::Peer(PeerError::Foreign { .. }))));
    }
}

#[test]
fn processes_that_explore_something_else_are_refused_by_both() {
    refuse_each_other([(1, Options::default()), (2, Options::default())]);
}

#[test]
fn processes_that_reduce_otherwise_are_refused_by_both() {
    let plain = Options { symmetry: false, ..Options::default() };
    refuse_each_other([(1, Options::default()), (1, plain)]);
}

#[test]
fn a_process_that_counts_the_processes_otherwise_is_refused() {
    let addresses = Ports::for_this_thread(3);
    let first = Hosts::new(addresses[..2].to_vec(), 0).expect("the process exists");
    let second = Hosts::new(addresses, 1).expect("the process exists");
    let control = Arc::new(Control::default());
    let stop = Arc::clone(&control);
    let other =
        thread::spawn(move || run_until(CORRECT, Options::default(), 1, second, &control).err());
    let error = run(CORRECT, Options::default(), 1, first).err().expect("the other is refused");
    assert!(
        error.to_string().ends_with("expects 3 processes, but this process expects 2"),
        "{error}"
    );
    stop.stop(StopReason::Interrupted);
    assert!(other.join().expect("no panic").is_some());
}

/// Returns the greeting of process 1 of 2 and the byte that confirms it, made from process 0's.
fn greeting(answered: &mut TcpStream) -> [u8; 33] {
    let mut greeting = [1; 33];
    answered.read_exact(&mut greeting[..32]).expect("the process greets");
    greeting[24..32].copy_from_slice(&1u64.to_le_bytes());
    greeting
}

fn connect(address: &str) -> TcpStream {
    loop {
        if let Ok(stream) = TcpStream::connect(address) {
            return stream;
        }
        thread::yield_now();
    }
}

/// Connects as process 1 of 2, and returns once process 0 has started to send its first block.
/// Retries if this thread stalls for so long that process 0 times out the handshake.
fn join(address: &str) -> TcpStream {
    loop {
        let mut peer = connect(address);
        let greeting = greeting(&mut peer);
        if peer.write_all(&greeting).is_ok() && peer.read_exact(&mut [0]).is_ok() {
            return peer;
        }
    }
}

#[test]
fn a_stray_connection_is_ignored_and_a_lost_process_is_reported() {
    let addresses = Ports::for_this_thread(2);
    let hosts = Hosts::new(addresses.clone(), 0).expect("the process exists");
    let process = thread::spawn(move || run(CORRECT, Options::default(), 1, hosts).err());
    let mut stray = connect(&addresses[0]);
    stray.write_all(&[7; 32]).expect("it is connected");
    drop(join(&addresses[0]));
    let error = process.join().expect("no panic").expect("the process is lost");
    assert!(error.to_string().starts_with("lost process 1 at 127.0.0.1:"), "{error}");
}

#[test]
fn a_process_that_gave_up_before_it_was_greeted_does_not_count() {
    let addresses = Ports::for_this_thread(2);
    let hosts = |process| Hosts::new(addresses.clone(), process).expect("the process exists");
    let (first, second) = (hosts(0), hosts(1));
    let process = thread::spawn(move || run(CORRECT, Options::default(), 1, first));
    let mut peer = connect(&addresses[0]);
    let greeting = greeting(&mut peer);
    peer.write_all(&greeting[..32]).expect("it is connected");
    drop(peer);
    assert!(run(CORRECT, Options::default(), 1, second).expect("nothing fails").complete);
    assert!(process.join().expect("no panic").expect("nothing fails").complete);
}

#[test]
fn a_block_that_is_no_block_ends_the_search() {
    for block in [vec![0xff; 8], [4u64.to_le_bytes().to_vec(), vec![0xff; 4]].concat()] {
        let addresses = Ports::for_this_thread(2);
        let hosts = Hosts::new(addresses.clone(), 0).expect("the process exists");
        let process = thread::spawn(move || run(CORRECT, Options::default(), 1, hosts).err());
        let mut peer = join(&addresses[0]);
        peer.write_all(&block).expect("it is connected");
        let error = process.join().expect("no panic").expect("the block is refused");
        assert!(error.to_string().starts_with("lost process 1 at 127.0.0.1:"), "{error}");
    }
}

#[test]
fn waiting_for_the_others_can_be_stopped() {
    let hosts = Hosts::new(Ports::for_this_thread(2), 0).expect("the process exists");
    let control = Control::default();
    control.stop(StopReason::TimeLimit);
    let error = run_until(CORRECT, Options::default(), 1, hosts, &control).err();
    assert!(matches!(
        error,
        Some(SearchError::Peer(PeerError::Stopped { reason: StopReason::TimeLimit, .. }))
    ));
}

#[test]
fn a_process_says_for_which_one_it_waits() {
    let (addresses, control) = (Ports::for_this_thread(2), Arc::new(Control::default()));
    let hosts = Hosts::new(addresses.clone(), 0).expect("the process exists");
    let search = Arc::clone(&control);
    let process =
        thread::spawn(move || run_until(CORRECT, Options::default(), 1, hosts, &search).err());
    let what = loop {
        if let Some(what) = control.progress.waits_for() {
            break what;
        }
        thread::yield_now();
    };
    control.stop(StopReason::Interrupted);
    assert_eq!(what, format!("process 1 at {}", addresses[1]));
    assert!(process.join().expect("no panic").is_some());
}

#[test]
fn a_list_without_this_process_is_refused() {
    let refused = HostsError::NoSuchProcess { process: 2, addresses: 2 };
    assert_eq!(Hosts::new(Ports::for_this_thread(2), 2).err(), Some(refused));
    assert!(matches!(Hosts::new(vec![String::new(); 2_000], 0), Err(HostsError::TooMany(2_000))));
    for other in ["# comment", "host", "host:", ":7400", "host:70000"] {
        let error = Hosts::new(vec![other.to_owned()], 0).err();
        assert_eq!(error, Some(HostsError::NotAnAddress(other.to_owned())));
    }
}
