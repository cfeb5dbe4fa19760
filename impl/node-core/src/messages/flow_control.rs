//! Flow control on a connection for messages, without the socket and the clock.
//!
//! What is written to a socket delays all that follows, and a server that hears nothing for an election timeout gives
//! its peer up. At 100 Mbit/s, one command of 2 MiB takes that long. So:
//!
//! - A large frame travels in *fragments*. Raft's messages and forwarded calls each have a *lane*, and take turns.
//! - The fragments of an AppendEntries have heartbeats between them, which the follower answers at once.
//! - Calls have a window. A [ping](Frame::Ping) follows each 64 KiB of them, and the receiver answers it with one byte,
//!   a *pong*. So calls wait here, where Raft's messages pass them, and not in the buffers of the network.
//! - Each lane is bounded in bytes, because queued entries outlive the compaction of the log. The excess is dropped, as a
//!   network may drop it, and is sent again later.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::Message;

use super::forwarded::Forwarded;
use super::tag;
use super::wire::{self, Frame, HEADER, Header, WireError};
use crate::types::Scratch;

/// The bytes of a frame in one fragment: 26 ms at 20 Mbit/s.
const FRAGMENT: usize = 64 << 10;

/// The window is [`LEAST_WINDOW`] fragments, and as many as were answered within this time. So on a link of any speed,
/// calls delay a message by about this much at most.
const DELAY: Duration = Duration::from_millis(50);
const LEAST_WINDOW: usize = 2;

/// The number of Raft's frames that may wait: a window of entries that travel one by one, and heartbeats.
const FRAMES: usize = 16_384;

/// Calls or replies may wait up to this many bytes, even under a lower limit. A router forwards half as many at a time.
const LEAST_CALLS: usize = 8 << 20;

/// The bytes of entries that a heartbeat follows.
const LARGE: usize = 256 << 10;

#[derive(Clone, Copy, serde::Serialize, serde::Deserialize)]
enum Lane {
    Raft,
    Calls,
}

/// Serde writes a plain slice byte by byte.
struct Slice<'b>(&'b [u8]);

impl serde::Serialize for Slice<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

/// The sending side of one connection.
#[derive(Debug)]
pub struct Outbox {
    limit: usize,
    frames: VecDeque<Frame>,
    calls: VecDeque<Forwarded>,
    entry_bytes: usize,
    call_bytes: usize,
    /// Whether entries were dropped behind those that wait. Later ones would be rejected, and only waste the link.
    has_gap: bool,
    /// For each lane, the frame that is being sent in fragments, and the number of bytes that have left.
    begun: [Option<(Scratch, usize)>; 2],
    /// What goes between the fragments of Raft's lane.
    heartbeat: Option<Frame>,
    window: Window,
}

#[derive(Debug, Default)]
struct Window {
    /// The bytes of calls since the last ping.
    bytes: usize,
    unanswered_pings: usize,
    /// For each ping without a pong, oldest first, whether it counts there. A keepalive does not.
    counts: VecDeque<bool>,
    /// The times of the latest pongs.
    pongs: VecDeque<Duration>,
}

impl Window {
    fn is_open(&mut self, now: Duration) -> bool {
        while self.pongs.pop_front_if(|time| *time + DELAY <= now).is_some() {}
        self.unanswered_pings < LEAST_WINDOW + self.pongs.len()
    }

    fn count(&mut self, bytes: usize, out: &mut Vec<u8>) {
        self.bytes += bytes;
        while self.bytes >= FRAGMENT {
            self.bytes -= FRAGMENT;
            self.unanswered_pings += 1;
            self.counts.push_back(true);
            wire::encode(&Frame::Ping, out);
        }
    }
}

impl Default for Outbox {
    fn default() -> Outbox {
        Outbox::with_limit(64 << 20)
    }
}

impl Outbox {
    /// Creates an outbox in which each lane holds about this many bytes.
    #[doc(hidden)]
    pub fn with_limit(limit: usize) -> Outbox {
        Outbox {
            limit,
            frames: VecDeque::new(),
            calls: VecDeque::new(),
            entry_bytes: 0,
            call_bytes: 0,
            has_gap: false,
            begun: Default::default(),
            heartbeat: None,
            window: Window::default(),
        }
    }

    /// Forgets everything, for the next connection.
    pub fn reset(&mut self) {
        *self = Outbox::with_limit(self.limit);
    }

    /// Queues a frame of Raft, unless too much waits.
    pub fn push_frame(&mut self, frame: Frame) {
        self.try_push_frame(frame);
    }

    /// Queues a frame of Raft, and returns whether there was room.
    pub fn try_push_frame(&mut self, frame: Frame) -> bool {
        let bytes = entry_bytes(&frame);
        self.has_gap &= self.entry_bytes > 0;
        if self.frames.len() >= FRAMES || bytes > 0 && self.has_gap {
            return false;
        }
        let fits = bytes == 0 || self.entry_bytes <= self.limit;
        // In the place of dropped entries, the follower rejects the heartbeat, and the leader resends them without delay.
        let heartbeat = match &frame {
            Frame::Raft(message) => wire::heartbeat_after(message, if fits { LARGE } else { 0 }),
            _ => None,
        };
        if fits {
            self.entry_bytes += bytes;
            self.frames.push_back(frame);
        }
        self.has_gap |= !fits;
        self.frames.extend(heartbeat.map(Frame::Raft));
        fits
    }

    /// Returns the bytes of the entries, calls and replies that wait.
    #[doc(hidden)]
    pub fn bytes(&self) -> usize {
        self.entry_bytes + self.call_bytes
    }

    /// Queues calls or replies, unless too many wait.
    pub fn push_calls(&mut self, calls: Forwarded) {
        if self.call_bytes < self.limit.max(LEAST_CALLS) {
            self.call_bytes += calls.bytes();
            self.calls.push_back(calls);
        }
    }

    /// Appends a ping that takes no room in the window.
    pub fn keepalive(&mut self, out: &mut Vec<u8>) {
        self.window.counts.push_back(false);
        wire::encode(&Frame::Ping, out);
    }

    /// Notes that the receiver has answered a ping.
    pub fn pong(&mut self, now: Duration) {
        let window = &mut self.window;
        if window.counts.pop_front() == Some(true) {
            window.unanswered_pings -= 1;
            window.pongs.push_back(now);
        }
    }

    /// Gives each lane one turn, and appends the frames to `out`. Returns false if nothing may leave now.
    pub fn write(&mut self, now: Duration, out: &mut Vec<u8>) -> bool {
        let start = out.len();
        self.write_raft(out);
        if self.window.is_open(now) {
            self.write_calls(out);
        }
        out.len() > start
    }

    fn write_raft(&mut self, out: &mut Vec<u8>) {
        if self.begun[Lane::Raft as usize].is_some() {
            self.heartbeat.iter().for_each(|heartbeat| wire::encode(heartbeat, out));
        } else if let Some(frame) = self.frames.pop_front() {
            self.entry_bytes -= entry_bytes(&frame);
            self.begin(Lane::Raft, out, |out| wire::encode(&frame, out));
            if let Frame::Raft(message) = &frame {
                self.heartbeat = wire::heartbeat_before(message, FRAGMENT).map(Frame::Raft);
            }
        }
        self.write_fragment(Lane::Raft, out);
    }

    fn write_calls(&mut self, out: &mut Vec<u8>) {
        let start = out.len();
        if self.begun[Lane::Calls as usize].is_none()
            && let Some(calls) = self.calls.pop_front()
        {
            self.call_bytes -= calls.bytes();
            self.begin(Lane::Calls, out, |out| calls.encode(out));
        }
        self.write_fragment(Lane::Calls, out);
        self.window.count(out.len() - start, out);
    }

    /// Appends a frame to `out`, unless it has to travel in fragments.
    fn begin(&mut self, lane: Lane, out: &mut Vec<u8>, encode: impl FnOnce(&mut Vec<u8>)) {
        let mut frame = Scratch::default();
        encode(&mut frame);
        if frame.len() > FRAGMENT {
            self.begun[lane as usize] = Some((frame, 0));
        } else {
            out.extend_from_slice(&frame);
        }
    }

    fn write_fragment(&mut self, lane: Lane, out: &mut Vec<u8>) {
        let Some((frame, sent)) = self.begun[lane as usize].take() else { return };
        let end = frame.len().min(sent + FRAGMENT);
        wire::encode_body(&(tag::FRAGMENT, lane, Slice(&frame[sent..end])), out);
        self.begun[lane as usize] = (end < frame.len()).then_some((frame, end));
    }
}

fn entry_bytes(frame: &Frame) -> usize {
    let Frame::Raft(Message::AppendEntries(request)) = frame else { return 0 };
    request.entries.iter().map(wire::entry_bytes).sum()
}

/// The receiving side of one connection: the fragments that have arrived on each lane.
#[derive(Debug, Default)]
pub struct Reassembly([Vec<u8>; 2]);

impl Reassembly {
    /// Returns whether this is the body of a fragment.
    pub fn is_fragment(body: &[u8]) -> bool {
        body.first() == Some(&tag::FRAGMENT)
    }

    /// Takes the body of a fragment. If that was the last one of a frame, returns its header and all its bytes.
    ///
    /// # Errors
    ///
    /// The fragments are not those of a frame. The connection has to end.
    pub fn add(&mut self, body: &[u8]) -> Result<Option<(Header, Vec<u8>)>, WireError> {
        let (_tag, lane, bytes): (u8, Lane, &[u8]) =
            postcard::from_bytes(body).map_err(|_| WireError::Body)?;
        let frame = &mut self.0[lane as usize];
        if frame.is_empty() {
            *frame = Scratch::default().into_vec();
        }
        frame.extend_from_slice(bytes);
        let header = Header::decode(*frame.first_chunk().ok_or(WireError::Body)?)?;
        let missing = (HEADER + header.length).checked_sub(frame.len()).ok_or(WireError::Body)?;
        frame.reserve_exact(missing);
        Ok((missing == 0).then(|| (header, std::mem::take(frame))))
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{AppendEntries, Entry, Index, LogPosition, Message, Payload, ReadRound, Term};

    use super::*;
    use crate::messages::forwarded::{Ask, Part};

    const NOW: Duration = Duration::ZERO;

    fn append(after: u64, sizes: &[usize]) -> Frame {
        let entry = |size| Entry { term: Term(1), payload: Payload::Command(vec![7; size].into()) };
        Frame::Raft(Message::AppendEntries(AppendEntries {
            term: Term(1),
            prev_log: LogPosition { term: Term(1), index: Index(after) },
            entries: sizes.iter().copied().map(entry).collect(),
            leader_commit: Index(1),
            read_round: ReadRound(0),
        }))
    }

    fn call(size: usize) -> Forwarded {
        Forwarded { session: 1, parts: vec![(1, Part::Ask(Ask::Command(vec![7; size].into())))] }
    }

    /// Returns what the receiver gets if it answers no ping. None stands for calls.
    fn arrivals(outbox: &mut Outbox) -> Vec<Option<Frame>> {
        let (mut out, mut reassembly, mut arrived) =
            (Vec::new(), Reassembly::default(), Vec::new());
        while outbox.write(NOW, &mut out) {}
        let mut rest = out.as_slice();
        while let Some(header) = rest.first_chunk().map(|it| Header::decode(*it).unwrap()) {
            let body = &rest.split_off(..HEADER + header.length).unwrap()[HEADER..];
            if !Reassembly::is_fragment(body) {
                arrived.push(header.decode_body(body).ok());
            } else if let Some((header, frame)) = reassembly.add(body).unwrap() {
                arrived.push(header.decode_body(&frame[HEADER..]).ok());
            }
        }
        arrived
    }

    #[test]
    fn the_heartbeats_between_fragments_name_the_position_before_the_entries() {
        let (mut outbox, large) = (Outbox::default(), append(4, &[2 * FRAGMENT]));
        outbox.push_frame(large.clone());
        assert!(
            arrivals(&mut outbox) == [append(4, &[]), append(4, &[]), large].map(Some),
            "other frames arrive"
        );
    }

    #[test]
    fn a_message_passes_the_calls_that_wait_for_a_pong() {
        let mut outbox = Outbox::default();
        outbox.push_calls(call(1 << 20));
        assert_eq!(arrivals(&mut outbox), [const { Frame::Ping }; LEAST_WINDOW].map(Some));
        outbox.push_frame(append(1, &[]));
        assert_eq!(arrivals(&mut outbox), [Some(append(1, &[]))]);
    }

    #[test]
    fn beyond_its_limit_an_outbox_drops_entries_until_it_has_drained_but_no_heartbeats() {
        let mut outbox = Outbox::with_limit(100);
        for frame in [append(1, &[200]), append(2, &[1]), append(3, &[1]), append(4, &[])] {
            outbox.push_frame(frame);
        }
        assert_eq!(
            arrivals(&mut outbox),
            [append(1, &[200]), append(3, &[]), append(4, &[])].map(Some)
        );
        outbox.push_frame(append(2, &[1]));
        assert_eq!(arrivals(&mut outbox), [Some(append(2, &[1]))]);
    }

    #[test]
    fn fragments_that_are_no_frame_or_more_than_one_are_refused() {
        let mut two = Vec::new();
        wire::encode(&Frame::Ping, &mut two);
        two.extend_from_within(..);
        for (lane, bytes) in [(0_u8, &two[..]), (0, &two[..3]), (0, &two[1..]), (2, &two[..HEADER])]
        {
            let body = postcard::to_vec(&(tag::FRAGMENT, lane, bytes)).unwrap();
            assert!(Reassembly::default().add(&body).is_err(), "{lane} {bytes:?}");
        }
    }
}
