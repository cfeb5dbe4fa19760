//! A run of production nodes with the state under test, on simulated disks, a simulated network and a simulated clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{NodeId, Payload};
use raft_node::{Address, CallError, MemberChange, MemberChangeError};
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{Call, Reply};
use raft_testbed::application::ExchangeId;
use raft_testbed::cluster::host::Survives;
use raft_testbed::cluster::{Answered, Cluster, Options, Span};
use raft_testbed::routed::Ended;

use super::application::{Tested, numbered};
use super::history::{Final, History, Seen, wrong};
use super::instance::{canonical_bytes, command_bytes, reply};
use super::mismatch::{Mismatch, catching};
use super::step::{Checkable, Fault, Step, StepOf};
use super::subject::Subject;

pub(super) const FOUNDERS: u64 = 3;

/// The server that may join.
const NEWCOMER: NodeId = NodeId(FOUNDERS + 1);

const MS: Duration = Duration::from_millis(1);

/// The simulated time within which all calls have to end and all members to agree, after the faults.
const RECOVERY: Duration = Duration::from_secs(20);

/// Statistics on what a check exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// Single-server runs.
    pub runs_alone: u64,
    /// Cluster runs. The remaining fields count events in these runs.
    pub cluster_runs: u64,
    /// Commands answered by a server other than the leader.
    pub forwarded: u64,
    /// Queries served by a server other than the leader.
    pub follower_reads: u64,
    /// Duplicate commands that were committed but not applied again.
    pub repetitions: u64,
    /// Server crashes.
    pub crashes: u64,
    /// Snapshots installed from a leader.
    pub installed_snapshots: u64,
    /// New members that joined.
    pub joins: u64,
}

/// A call that has not ended for its client.
struct Open {
    step: usize,
    server: NodeId,
    call: Call,
    /// Whether an earlier attempt may have taken effect.
    is_in_doubt: bool,
}

struct Trial<'s, S: Checkable> {
    steps: &'s [StepOf<S>],
    cluster: Cluster<Tested>,
    /// Whether commands can have idempotency keys. With few sessions, keys would be forgotten.
    has_names: bool,
    open: BTreeMap<ExchangeId, Open>,
    /// The calls that their clients will make again.
    again: Vec<Open>,
    history: History,
    coverage: &'s mut Coverage,
}

/// Takes the steps, ends all faults, and judges what the clients have seen.
pub(super) fn try_run<S: Checkable>(
    subject: &Subject<S>,
    seed: u64,
    steps: &[StepOf<S>],
    coverage: &mut Coverage,
) -> Result<(), Mismatch> {
    catching(|| {
        let has_names = !seed.is_multiple_of(4);
        let mut options = Options::new(NEWCOMER.0, seed);
        (options.founders, options.request_timeout) = (FOUNDERS, 800 * MS);
        // A follower that is behind needs the snapshot.
        options.bounds.compaction_patience = 0;
        options.sessions = if has_names { options.sessions } else { 3 };
        let (cluster, (open, again, history)) =
            (Tested::cluster(subject, options)?, Default::default());
        let mut trial = Trial::<S> { steps, cluster, has_names, open, again, history, coverage };
        trial.pass(300 * MS)?;
        for step in 0..steps.len() {
            trial.take(step)?;
            trial.pass(MS)?;
        }
        trial.recover()?;
        trial.judge(subject)
    })
}

impl<S: Checkable> Trial<'_, S> {
    fn take(&mut self, step: usize) -> Result<(), Mismatch> {
        let (server, call) = match &self.steps[step] {
            Step::Command(server, command) => {
                let is_named = self.has_names && step.is_multiple_of(2);
                let name = is_named.then(|| step.to_string().into());
                let Some(bytes) = command_bytes::<S>(command)? else { return Ok(()) };
                (*server, Call::Command(name, numbered(step, &bytes)))
            }
            Step::Query(server, _) => (*server, Call::Read),
            Step::Cluster(Fault::Join) => {
                let address = Address { peer: NEWCOMER.to_string(), client: String::new() };
                (
                    Some(NEWCOMER.0),
                    Call::ChangeMember(MemberChange::Add { server: NEWCOMER, address }),
                )
            }
            Step::Cluster(Fault::Remove(server)) => (
                Some(*server),
                Call::ChangeMember(MemberChange::Remove { server: NodeId(*server) }),
            ),
            Step::Cluster(fault) => return self.strike(*fault),
            Step::Alone(_) | Step::QueryDuring(..) => return Ok(()),
        };
        self.history.begin(step);
        self.ask(Open { step, server: NodeId(server.unwrap_or(1)), call, is_in_doubt: false })
    }

    fn strike(&mut self, fault: Fault) -> Result<(), Mismatch> {
        let cluster = &mut self.cluster;
        match fault {
            Fault::Wait { milliseconds } => return self.pass(Duration::from_millis(milliseconds)),
            Fault::Snapshot(id) => cluster.take_snapshot(NodeId(id)),
            Fault::Kill(id) => cluster.crash(NodeId(id), Survives::All)?,
            Fault::LosePower(id) => cluster.crash(NodeId(id), Survives::Anything)?,
            Fault::Isolate(id) => cluster.network.isolate(NodeId(id), true),
            Fault::Mute(id) => {
                for other in cluster.ids() {
                    cluster.network.set_cut(NodeId(id), other, true);
                }
            }
            Fault::StallState(id) => cluster.set_machine_stalls(NodeId(id), true),
            Fault::Disturb => {
                let network = &mut cluster.network;
                (network.loss, network.duplication) = (150, 300);
                network.holdup = (300, Span(MS, 400 * MS));
            }
            Fault::HandOver => cluster.transfer(None),
            Fault::Heal => {
                let network = &mut cluster.network;
                (network.loss, network.duplication, network.holdup.0) = (0, 0, 0);
                network.heal();
                for id in cluster.ids() {
                    cluster.fix_disk(id);
                    cluster.start(id)?;
                }
            }
            Fault::Join | Fault::Remove(_) => {}
        }
        let lost = self.open.extract_if(.., |_, open| !cluster.is_up(open.server));
        for (_, open) in lost.collect::<Vec<_>>() {
            self.end(open, Err(CallError::Unknown))?;
        }
        Ok(())
    }

    fn ask(&mut self, open: Open) -> Result<(), Mismatch> {
        let Some(exchange) = self.cluster.request(open.server, &open.call)? else {
            return self.end(open, Err(CallError::Stopped));
        };
        self.open.insert(exchange, open);
        self.take_answers()
    }

    /// Lets time pass.
    fn pass(&mut self, time: Duration) -> Result<(), Mismatch> {
        let end = self.cluster.now() + time;
        for open in std::mem::take(&mut self.again) {
            self.ask(open)?;
        }
        while self.cluster.now() < end {
            self.cluster.step(end)?;
            self.take_answers()?;
        }
        let broken = self.cluster.broken();
        broken
            .map_or(Ok(()), |it| Err(wrong(format!("`{}` is violated: {}.", it.property, it.what))))
    }

    fn take_answers(&mut self) -> Result<(), Mismatch> {
        for Answered { exchange, response: Ended(result), .. } in self.cluster.take_answered() {
            if let Some(open) = self.open.remove(&exchange) {
                self.end(open, result)?;
            }
        }
        Ok(())
    }

    /// Does what the client of a call does at its end.
    fn end(&mut self, mut open: Open, result: Result<Reply, CallError>) -> Result<(), Mismatch> {
        let follows = u64::from(!self.cluster.leaders().contains(&open.server));
        let seen = match (&self.steps[open.step], result) {
            (Step::Cluster(Fault::Join), result) => return self.go_on_joining(open, result),
            (Step::Query(_, query), Ok(_)) => {
                self.coverage.follower_reads += follows;
                let running = self.cluster.running(open.server);
                let machine = &running
                    .ok_or_else(|| wrong("A server answered a request while it was down.".into()))?
                    .reader;
                let index = machine.inner.locked().applied();
                Seen::Read(index, reply::<S>(machine.reader::<S>()?, query)?)
            }
            (Step::Command(..), Ok(Reply::Answer(answer))) => {
                self.coverage.forwarded += follows;
                Seen::Done(Some(answer))
            }
            (Step::Command(..), Err(CallError::AnswerLost)) => Seen::Done(None),
            (Step::Command(..), Err(error)) => {
                open.is_in_doubt |= error == CallError::Unknown;
                if matches!(open.call, Call::Command(Some(_), _)) && error != CallError::TooLarge {
                    let server = NodeId(open.server.0 % NEWCOMER.0 + 1);
                    self.again.push(Open { server, ..open });
                    return Ok(());
                }
                if open.is_in_doubt { Seen::Unknown } else { Seen::NotDone }
            }
            _ => return Ok(()),
        };
        self.history.end(open.step, seen, &self.cluster.application.given.locked())
    }

    fn go_on_joining(
        &mut self,
        open: Open,
        result: Result<Reply, CallError>,
    ) -> Result<(), Mismatch> {
        use MemberChangeError::{Behind, Silent};
        let promote =
            Call::ChangeMember(MemberChange::Promote { server: NEWCOMER, replaces: None });
        match result {
            Ok(_) if open.call != promote => self.again.push(Open { call: promote, ..open }),
            Ok(_) => {
                let node = self.cluster.running(NEWCOMER).map(|it| it.replica.stepper().node());
                if !node.is_some_and(|node| node.membership.is_voter(NEWCOMER)) {
                    return Err(wrong(format!("{NEWCOMER} finished joining, but is not a voter.")));
                }
                self.coverage.joins += 1;
            }
            Err(CallError::Members(error)) if !matches!(error, Behind(_) | Silent(_)) => {}
            Err(_) => self.again.push(open),
        }
        Ok(())
    }

    fn recover(&mut self) -> Result<(), Mismatch> {
        self.strike(Fault::Heal)?;
        let end = self.cluster.now() + RECOVERY;
        while !(self.open.is_empty() && self.again.is_empty() && self.members_agree()) {
            if self.cluster.now() >= end {
                return Err(wrong(
                    "Long after the faults ended, requests are still pending or the members have \
                     not converged."
                        .into(),
                ));
            }
            self.pass(20 * MS)?;
        }
        Ok(())
    }

    /// Returns whether there is one leader, and all its members have applied its whole log.
    fn members_agree(&self) -> bool {
        let node = |id| self.cluster.running(id).map(|running| running.replica.stepper().node());
        let [leader] = self.cluster.leaders()[..] else { return false };
        let last = node(leader).map(|node| node.log.last_index());
        self.cluster.members().into_iter().all(|id| node(id).map(|it| it.last_applied) == last)
    }

    fn judge(self, subject: &Subject<S>) -> Result<(), Mismatch> {
        let (mut finals, mut with_sessions) = (Vec::new(), BTreeSet::new());
        for server in self.cluster.members() {
            let Some(running) = self.cluster.running(server) else { continue };
            with_sessions.insert(canonical_bytes(&*running.view()?)?);
            let state = canonical_bytes(&*running.reader.inner.locked().snapshot()?)?;
            finals.push(Final {
                server,
                state,
                description: S::describe(running.reader.reader::<S>()?),
            });
        }
        let given = self.cluster.application.given.locked();
        self.history.judge(subject, self.steps, &given, &finals)?;
        if with_sessions.len() > 1 {
            return Err(wrong("The servers' client session tables differ.".into()));
        }
        let checks = self.cluster.checks();
        let commands = checks.decided.iter().filter(|it| matches!(it.payload, Payload::Command(_)));
        let applied = given.values().filter(|(step, _)| step.is_some());
        self.coverage.repetitions += commands.count().saturating_sub(applied.count()) as u64;
        self.coverage.crashes += self.cluster.counters.crashes;
        self.coverage.installed_snapshots += self.cluster.counters.snapshots;
        Ok(())
    }
}
