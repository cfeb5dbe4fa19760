//! Handles the events of a simulated cluster when their time has come.

use std::sync::PoisonError;
use std::time::Duration;

use raft_core::{Message, NodeId};
use raft_node_core::decisions::node_stepper::Task;
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::messages::wire::Frame;
use raft_node_core::storage::snapshot_store::SnapshotError;
use raft_trace::Action;
use rand::RngExt;

use super::event::Event;
use super::host::Survives;
use super::network::place;
use super::{Answered, Cluster};
use crate::application::{Application, ExchangeId, Frontend};
use crate::failure::Failure;
use crate::server::{Applied, Sent, frames};

impl<A: Application> Cluster<A> {
    pub(super) fn happen(&mut self, event: Event) -> Result<(), Failure> {
        let (server, incarnation) = match &event {
            Event::Transfer(number) => return self.go_on_with_transfer(*number),
            Event::Transmitted(id, frame) => return self.end_transmission(*id, frame),
            Event::Pong(id) => {
                self.receive_pong(*id);
                return Ok(());
            }
            Event::Wake(server) | Event::Arrive { to: server, .. } => (*server, None),
            Event::Commit { server, incarnation }
            | Event::Apply { server, incarnation }
            | Event::Store { server, incarnation }
            | Event::Deadline { server, incarnation, .. } => (*server, Some(*incarnation)),
        };
        let now = self.now;
        let host = &mut self.hosts[place(server)];
        if host.running.is_none() || incarnation.is_some_and(|number| number != host.incarnation) {
            return Ok(());
        }
        if host.paused {
            host.volatile.held.push(event);
            return Ok(());
        }
        if host.volatile.disk_hangs && matches!(event, Event::Commit { .. } | Event::Store { .. }) {
            host.volatile.hanging.push(event);
            return Ok(());
        }
        if host.troubles.machine_stalls && matches!(event, Event::Apply { .. }) {
            host.stalled = Some(event);
            return Ok(());
        }
        if let Some(time) = self.work_on_snapshot(server, &event) {
            self.events.push(now + time, event);
            return Ok(());
        }
        let host = &mut self.hosts[place(server)];
        let done = match event {
            Event::Wake(_) => {
                host.volatile.wakes_at.take_if(|time| *time <= now);
                Ok(())
            }
            Event::Arrive { from, bytes, .. } => self.arrive(from, server, &bytes),
            Event::Commit { .. } => host.commit(now),
            Event::Apply { .. } => self.apply(server),
            Event::Store { .. } => self.store(server),
            Event::Deadline { exchange, .. } => {
                self.check_deadline(server, exchange);
                return Ok(());
            }
            Event::Transfer(_) | Event::Transmitted(..) | Event::Pong(_) => Ok(()),
        };
        match done {
            Ok(()) => self.touch(server),
            Err(failure) => self.stop(server, &failure),
        }
        Ok(())
    }

    /// Ends a process that stops by itself.
    pub(super) fn stop(&mut self, id: NodeId, failure: &Failure) {
        let failed = self.hosts[place(id)].disk.failed() > 0;
        if !failed {
            let what = format!("{id} stopped although its disk is intact: {failure}");
            self.checks().complain("nobody-halts", what);
        }
        if let Err(error) = self.crash(id, Survives::All) {
            self.checks().complain("nobody-halts", format!("{id}: {error}"));
        }
        self.hosts[place(id)].stopped = Some(failure.to_string());
    }

    fn arrive(&mut self, from: NodeId, to: NodeId, bytes: &[u8]) -> Result<(), Failure> {
        self.counters.delivered += 1;
        let Some((running, frontend, clock)) = self.hosts[place(to)].serving(self.now) else {
            return Ok(());
        };
        if frontend.arrive(&mut running.replica, clock, from, bytes) {
            return Ok(());
        }
        running.receive(clock, from, bytes)
    }

    /// Passes the message of a snapshot that has arrived completely to the receiver.
    pub(super) fn arrive_snapshot(&mut self, from: NodeId, to: NodeId, message: Message) {
        self.counters.snapshots += 1;
        if let Some((running, clock)) = self.hosts[place(to)].up(self.now) {
            running.replica.receive(clock, from, PeerMessage::Message(message));
        }
        self.touch(to);
    }

    fn apply(&mut self, id: NodeId) -> Result<(), Failure> {
        let host = &mut self.hosts[place(id)];
        let clock = host.clock(self.now);
        let Some(running) = &mut host.running else { return Ok(()) };
        running.free.machine = true;
        let steps = match running.tasks.front() {
            Some(Task::Apply { first, entries }) => {
                entries.len().min(host.monitoring.entries_before_digest(*first))
            }
            Some(Task::Restore(_)) => 1,
            None => 0,
        };
        let mut checks = self.checks.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(recorded) = &mut checks.recorded {
            recorded.extend((0..steps).map(|_| Action::Apply { server: id }));
        }
        drop(checks);
        match running.apply(clock, steps)? {
            None => {}
            Some(Applied::Entries { first, entries, answers }) => {
                let wrong = !A::follow(&mut host.reference, first, &entries, &answers);
                host.volatile.last_applied = entries.iter().cloned().zip(answers).collect();
                if wrong {
                    let what = format!(
                        "{id} returned wrong answers for the entries starting at index {first}"
                    );
                    self.checks().complain("state-machine-safety", what);
                }
            }
            Some(Applied::Restored(snapshot)) => {
                let last = usize::try_from(snapshot.last_included_index.0).unwrap_or(usize::MAX);
                let mut checks = self.checks.lock().unwrap_or_else(PoisonError::into_inner);
                let outcome = match checks.decided.get(..last) {
                    Some(entries) => self.hosts[place(id)].check_state(&self.application, entries),
                    None => Err(format!(
                        "{id} restored a snapshot that does not match the committed log"
                    )),
                };
                if let Err(what) = outcome {
                    checks.complain("snapshot-is-prefix", what);
                }
            }
        }
        Ok(())
    }

    fn store(&mut self, id: NodeId) -> Result<(), Failure> {
        let host = &mut self.hosts[place(id)];
        host.volatile.storing = false;
        let Some((running, clock)) = host.up(self.now) else { return Ok(()) };
        match running.store_snapshot() {
            Err(error) if error.downcast_ref().is_some_and(SnapshotError::is_lack_of_space) => {
                running.replica.snapshot_lacks_space(clock);
                self.forget_start_of_snapshot(id);
                Ok(())
            }
            Err(error) => Err(error),
            Ok(()) => {
                Ok(running.snapshots.remove_range(&running.replica.superseded_snapshots())?)
            }
        }
    }

    /// Takes a snapshot that was given up out of the record. For the model, it has never begun.
    fn forget_start_of_snapshot(&mut self, server: NodeId) {
        let mut checks = self.checks.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(recorded) = &mut checks.recorded else { return };
        let start = Action::StartSnapshot { server };
        let Some(at) = recorded.iter().rposition(|action| *action == start) else { return };
        recorded.remove(at);
        for crash in self.hosts.iter_mut().filter_map(|host| host.crashed_at.as_mut()) {
            *crash -= usize::from(*crash > at);
        }
    }

    /// Lets a server do everything that is due, and handles its effects.
    pub(super) fn touch(&mut self, id: NodeId) {
        let sending = self.transfers.sending(id, self.now);
        let host = &mut self.hosts[place(id)];
        let clock = host.clock(self.now);
        let Some(running) = host.running.as_mut().filter(|_| !host.paused) else { return };
        host.monitoring.monitor.pass_reports(clock, &mut running.replica);
        if let Some(frontend) = &mut host.frontend {
            frontend.advance(&mut running.replica, clock, &mut host.volatile.proposed);
        }
        running.replica.advance(clock, sending);
        if let Some(names) = running.replica.begin_scrub(clock) {
            running.replica.end_scrub(clock, running.snapshots.scrub(&names, || true));
        }
        if let Err(failure) = self.monitor(id).and_then(|()| self.take_effects(id)) {
            return self.stop(id, &failure);
        }
        self.see_to_orders(id);
        self.tell_all(id);
        self.send_all(id);
        self.take_responses(id);
        self.check_cluster();
        let host = &mut self.hosts[place(id)];
        host.look_at_timer(clock);
        let Some((running, frontend, _)) = host.serving(self.now) else { return };
        let deadline = running.deadline();
        let deadline = frontend.deadline(&running.replica).map_or(deadline, |it| it.min(deadline));
        let wake = host.when(deadline).max(self.now);
        if host.volatile.wakes_at.is_none_or(|time| wake < time) {
            host.volatile.wakes_at = Some(wake);
            self.events.push(wake, Event::Wake(id));
        }
    }

    /// Takes the effects of a server's replica, and asserts the invariants of its parts.
    fn take_effects(&mut self, id: NodeId) -> Result<(), Failure> {
        let host = &mut self.hosts[place(id)];
        let clock = host.clock(self.now);
        let Some(running) = &mut host.running else { return Ok(()) };
        running.take_orders(clock)?;
        let replica = &running.replica;
        replica.assert_invariants();
        host.monitoring.monitor.assert_invariants(replica);
        self.transfers.end_unless(id, replica.led_term().filter(|_| replica.may_share_state()));
        Ok(())
    }

    fn see_to_orders(&mut self, id: NodeId) {
        let host = &mut self.hosts[place(id)];
        let (incarnation, speeds) = (host.incarnation, host.troubles.speeds);
        let Some(running) = &mut host.running else { return };
        if running.free.disk && !running.writes.is_empty() {
            running.free.disk = false;
            host.volatile.committing = running.writes.len();
            let time = self.now + self.options.disk.pick(&mut self.random) + speeds.fsync;
            self.events.push(time, Event::Commit { server: id, incarnation });
        }
        if running.free.machine && !running.tasks.is_empty() {
            running.free.machine = false;
            let time = self.options.apply.pick(&mut self.random);
            let time = self.now
                + match running.tasks.front() {
                    Some(Task::Apply { entries, .. }) => {
                        time + entries.iter().map(|_| speeds.apply).sum()
                    }
                    _ => time * 10 + speeds.apply,
                };
            self.events.push(time, Event::Apply { server: id, incarnation });
        }
        if running.storing.is_some() && !host.volatile.storing {
            host.volatile.storing = true;
            self.record(Action::StartSnapshot { server: id });
            let time = self.now + (self.options.disk.pick(&mut self.random) + speeds.fsync) * 5;
            self.events.push(time, Event::Store { server: id, incarnation });
        }
    }

    fn send_all(&mut self, id: NodeId) {
        let Some((running, frontend, _)) = self.hosts[place(id)].serving(self.now) else { return };
        for sent in std::mem::take(&mut running.sent).into_iter().chain(frontend.take_sent()) {
            match sent {
                Sent::Snapshot(to, offer) => self.begin_transfer(id, to, offer),
                Sent::Frames(to, bytes) => {
                    self.counters.messages += 1;
                    self.counters.bytes += bytes.len() as u64;
                    if self.network.bandwidth.is_some() {
                        self.send_on_connection(id, to, &bytes);
                        continue;
                    }
                    let late = self.reply_holdup(&bytes);
                    for time in self.network.arrivals(id, to, &mut self.random) {
                        let time = time + late;
                        let bytes = bytes.clone();
                        self.events.push(self.now + time, Event::Arrive { from: id, to, bytes });
                    }
                }
            }
        }
    }

    /// Picks the additional delay of these frames if they are a reply.
    fn reply_holdup(&mut self, bytes: &[u8]) -> Duration {
        let (often, span) = self.network.reply_holdup;
        let is_reply = |bytes| {
            let frames = frames(bytes).unwrap_or_default();
            matches!(
                frames.first(),
                Some(Frame::Raft(
                    Message::RequestVoteReply(_)
                        | Message::AppendEntriesReply(_)
                        | Message::InstallSnapshotReply(_)
                ))
            )
        };
        if often > 0 && is_reply(bytes) && self.random.random_range(0..1000) < often {
            span.pick(&mut self.random)
        } else {
            Duration::ZERO
        }
    }

    fn tell_all(&mut self, id: NodeId) {
        let Some((running, clock)) = self.hosts[place(id)].up(self.now) else { return };
        for told in std::mem::take(&mut running.told) {
            if !self.hosts[place(id)].tell(self.now, told) {
                let what = format!("{id} answers a command that it has not just applied");
                self.checks().complain("answers", what);
            }
        }
        if let Some(what) = self.host(id).forgotten_requests(clock) {
            self.checks().complain("requests-answered", what);
        }
    }

    /// Takes the responses to clients that are ready.
    pub(super) fn take_responses(&mut self, id: NodeId) {
        let Some((running, frontend, _)) = self.hosts[place(id)].serving(self.now) else { return };
        for (exchange, response) in frontend.poll(&running.replica) {
            self.checks().note_response(id, &response);
            self.answered.push(Answered { server: id, exchange, response });
        }
    }

    /// Checks that a server that is up has answered a request within its time.
    fn check_deadline(&mut self, id: NodeId, exchange: ExchangeId) {
        self.application.set_time(self.now);
        self.take_responses(id);
        let host = &self.hosts[place(id)];
        if host.frontend.as_ref().is_some_and(|frontend| frontend.has(exchange)) {
            let timeout = self.options.request_timeout.as_millis();
            let what = format!("{id} has not answered a request within {timeout} ms");
            self.checks().complain("requests-answered", what);
        }
    }

    /// Checks the properties of several servers at one moment.
    fn check_cluster(&self) {
        let mut checks = self.checks();
        for id in std::mem::take(&mut checks.elected) {
            if let Some(running) = &self.hosts[place(id)].running {
                checks.check_leader(running.replica.stepper().node());
            }
        }
        checks.check_disks(|id, entry| self.hosts[place(id)].has_durably(entry.index, entry.term));
    }
}
