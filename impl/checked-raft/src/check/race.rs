//! Queries while another thread is in a call of the state machine, as in a service.

use std::thread;
use std::time::Duration;

use raft_node::StateMachine;
use raft_testbed::failure::Failure;

use super::instance::{Instance, reply};
use super::mismatch::{Mismatch, catching};
use super::shown::Shown;
use super::step::Checkable;

/// The number of different replies after which no more are collected.
const REPLIES: usize = 256;

/// The number of queries between two naps. A thread that wakes interrupts the call even if both share a core.
const BURST: usize = 16;

/// Makes the call, and returns its result with the replies that the query got meanwhile.
pub(super) fn race<S: Checkable, T: Send>(
    server: &mut Instance<S>,
    query: Option<&S::Query>,
    call: impl FnOnce(&mut dyn StateMachine) -> Result<T, Failure> + Send,
) -> Result<(T, Vec<Shown>), Mismatch> {
    let (machine, reader) = (&mut *server.machine, &server.reader);
    let Some(query) = query else { return Ok((call(machine)?, Vec::new())) };
    let ask = || reply::<S>(reader, query).ok();
    ask_during(Box::new(|| catching(|| Ok(call(machine)?))), &ask)
}

/// Takes trait objects, because the start of a thread would be compiled again for each type of state.
fn ask_during<T: Send>(
    call: Box<dyn FnOnce() -> Result<T, Mismatch> + Send + '_>,
    ask: &dyn Fn() -> Option<Shown>,
) -> Result<(T, Vec<Shown>), Mismatch> {
    thread::scope(|scope| {
        let (writer, mut replies) = (scope.spawn(call), Vec::new());
        while !writer.is_finished() && replies.len() < REPLIES {
            // A reader may refuse while the state is busy.
            replies.extend((0..BURST).filter_map(|_| ask()));
            replies.dedup_by(|one, other| one.text == other.text);
            thread::sleep(Duration::from_micros(1));
        }
        Ok((writer.join().expect("its panics are caught")?, replies))
    })
}
