//! Threads and channels in the place of the processes of an MPI job.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};

use raft_explore::any_network::AllToAll;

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

/// Runs `process` on `count` connected threads, and returns their results in the order of the ranks.
pub(crate) fn job<T: Send>(
    count: usize,
    process: impl Fn(Arc<dyn AllToAll>) -> T + Sync,
) -> Vec<T> {
    let mut receivers: Vec<_> = (0..count).map(|_| Vec::new()).collect();
    let mut connect = |to: usize| {
        let (sender, receiver) = channel();
        receivers[to].push(receiver);
        sender
    };
    let senders: Vec<_> = (0..count).map(|_| (0..count).map(&mut connect).collect()).collect();
    std::thread::scope(|scope| {
        let start = |(rank, (senders, receivers))| {
            let (threads, process) =
                (Threads { process: rank, senders, receivers: Mutex::new(receivers) }, &process);
            scope.spawn(move || process(Arc::new(threads)))
        };
        let started: Vec<_> = senders.into_iter().zip(receivers).enumerate().map(start).collect();
        started.into_iter().map(|it| it.join().unwrap()).collect()
    })
}
