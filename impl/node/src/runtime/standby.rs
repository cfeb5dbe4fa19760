//! A standby thread for the event loop, so that the loop can do short disk work inline and still never hang.
//!
//! Passing a write to another thread and its result back costs two wake-ups, which take about as long as the write.
//! But any write may hang. So the thread that runs the event loop parks the loop's state, does the write as an
//! *inline job*, and takes the state back. The standby thread checks regularly, and takes over if the state has been
//! parked for too long. While there are no inline jobs, it sleeps until the next one.

use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use raft_node_core::threads::lock::Locked as _;

use crate::threads::system;

/// The time between two checks of the standby thread. The event loop stalls for at most 1.5 times as long.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Work that usually takes less than a millisecond, and reports its own result.
pub(crate) type InlineJob = Box<dyn FnOnce() + Send>;

/// What the two threads share.
struct Parking<State> {
    /// The state, and the time since which it is parked.
    parked: Option<(State, Instant)>,
    /// Whether a state was parked since the last check.
    was_used: bool,
    standby_sleeps: bool,
}

impl<State> Parking<State> {
    /// Parks the state. Returns whether the standby thread has to be woken.
    fn park(&mut self, state: State) -> bool {
        (self.parked, self.was_used) = (Some((state, system::now())), true);
        std::mem::take(&mut self.standby_sleeps)
    }

    /// Returns the time until the next check of the standby thread.
    fn until_next_check(&mut self) -> Duration {
        self.standby_sleeps = !std::mem::take(&mut self.was_used) && self.parked.is_none();
        if self.standby_sleeps { Duration::MAX } else { CHECK_INTERVAL }
    }
}

/// Calls `turn` until it breaks, and runs the inline jobs that it returns. Returns when no inline job is in progress
/// any more.
pub(crate) fn run<State: Send, End: Send>(
    state: State,
    turn: impl Fn(State) -> ControlFlow<End, (State, InlineJob)> + Sync,
) -> End {
    let parking = Mutex::new(Parking { parked: None, was_used: false, standby_sleeps: false });
    // A thread that ends or panics drops its sender, which ends the other one.
    let take_turns = |mut held: Option<State>, wakes: SyncSender<()>, other: Receiver<()>| loop {
        let taken = match held.map(&turn) {
            Some(ControlFlow::Break(end)) => return Some(end),
            Some(ControlFlow::Continue((state, inline_job))) => {
                if parking.locked().park(state) {
                    let _ = wakes.try_send(());
                }
                inline_job();
                parking.locked().parked.take()
            }
            None => {
                let pause = parking.locked().until_next_check();
                if system::receive(&other, pause) == Err(RecvTimeoutError::Disconnected) {
                    return None;
                }
                let parked = &mut parking.locked().parked;
                parked.take_if(|(_, since)| system::now() - *since >= CHECK_INTERVAL / 2)
            }
        };
        held = taken.map(|(state, _)| state);
    };
    let ((first, of_first), (second, of_second)) = (sync_channel(1), sync_channel(1));
    let (end, other) = system::beside(
        "raft-event-loop",
        || take_turns(Some(state), first, of_second),
        || take_turns(None, second, of_first),
    );
    end.or(other).expect("the thread that ends first has the result")
}
