//! Busy polling: a leader stays awake for a client whose commands follow each other at once.
//!
//! Such a client waits for threads to wake up about as long as for the disk. So the event loop polls for a moment after
//! an answer, if the command before came within that moment. A client that is far away or pauses causes no polling.
//!
//! Callers that were answered together also come back together. If the first of them began a write alone, the others would
//! wait for two fsyncs. So the event loop gathers them for that moment: group commit.

use std::time::Duration;

/// The time for which the event loop polls at most.
const MOMENT: Duration = Duration::from_micros(400);

/// A yield that takes this long shows a busy machine, and polling then pauses for [`REST`]. There, a sleeping thread
/// gets a core as soon as it is woken, but a yielding one waits for the end of another program's time slice.
const DISPLACED: Duration = Duration::from_millis(1);
const REST: Duration = Duration::from_millis(100);

/// The time without gathering after most callers have stayed away.
const GATHERING_REST: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(crate) struct BusyPoll {
    /// The end of the moment after the last answer, until the next command arrives.
    until: Duration,
    /// Whether the last command arrived within its moment.
    was_prompt: bool,
    rests_until: Duration,
    /// The number of callers in this process that have just been answered.
    pub(crate) answered: usize,
    gathers_from: Duration,
}

impl BusyPoll {
    pub(crate) fn note_answer(&mut self, now: Duration) {
        self.until = now + MOMENT;
    }

    pub(crate) fn note_command(&mut self, now: Duration) {
        self.was_prompt = now < std::mem::take(&mut self.until);
    }

    /// Notes that the thread has left its core to others between these times.
    pub(crate) fn note_yield(&mut self, began: Duration, ended: Duration) {
        if ended >= began + DISPLACED {
            self.rests_until = ended + REST;
        }
    }

    /// Returns whether more of the answered callers should be awaited, when this many calls have arrived.
    pub(crate) fn gathers(&mut self, now: Duration, arrived: usize) -> bool {
        let lacks_some = self.answered > arrived.max(1) && now >= self.gathers_from;
        if lacks_some && now < self.until {
            return true;
        }
        if lacks_some && arrived < self.answered / 2 {
            self.gathers_from = now + GATHERING_REST;
        }
        self.answered = 0;
        false
    }

    /// Returns whether the next command is to be expected before a sleep would pay.
    pub(crate) fn expects_command(&self, now: Duration) -> bool {
        self.was_prompt && (self.rests_until..self.until).contains(&now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    /// Returns the state after an answer at [`NOW`], whose command came this long after the answer before.
    fn after_a_pause_of(pause: Duration) -> BusyPoll {
        let mut polling = BusyPoll::default();
        polling.note_answer(Duration::ZERO);
        polling.note_command(pause);
        polling.note_answer(NOW);
        polling
    }

    #[test]
    fn a_prompt_client_is_expected_for_a_moment() {
        let polling = after_a_pause_of(MOMENT / 2);
        assert_eq!([NOW, NOW + MOMENT].map(|now| polling.expects_command(now)), [true, false]);
    }

    #[test]
    fn nobody_is_expected_for_a_while_on_a_busy_machine() {
        let mut polling = after_a_pause_of(MOMENT / 2);
        polling.note_yield(NOW, NOW + DISPLACED);
        for (now, is_expected) in [(NOW + REST, false), (NOW + DISPLACED + REST, true)] {
            polling.note_answer(now);
            assert_eq!(polling.expects_command(now), is_expected);
        }
    }

    #[test]
    fn callers_are_gathered_for_a_moment_and_not_again_at_once_if_most_have_stayed_away() {
        for (arrived, tries_again) in [(6, true), (2, false)] {
            let mut polling = BusyPoll { answered: 8, ..after_a_pause_of(MOMENT) };
            assert!(polling.gathers(NOW, arrived) && !polling.gathers(NOW + MOMENT, arrived));
            polling.answered = 8;
            polling.note_answer(NOW + MOMENT);
            assert_eq!(polling.gathers(NOW + MOMENT, 0), tries_again);
            assert!(!polling.gathers(NOW + MOMENT, 8));
        }
    }

    #[test]
    fn a_client_that_pauses_is_not_expected() {
        assert!(!after_a_pause_of(MOMENT).expects_command(NOW));
    }
}
