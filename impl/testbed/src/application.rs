//! What runs on simulated nodes: a state machine, and the code through which clients reach it.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, NodeId};
use raft_node_core::decisions::node_stepper::ProposalId;
use raft_node_core::decisions::replica::{Observer, Replica};

use crate::disk::Disk;
use crate::failure::Failure;
use crate::server::{ClientAnswer, Running, Sent, Setup};

/// The id of a request at a server, from its arrival until it is answered or its client hangs up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExchangeId(pub u64);

/// Commands that wait for an answer, each with the time of its arrival on the server's clock.
pub type Proposed = BTreeMap<ProposalId, (Duration, Bytes)>;

/// The start of a process.
pub struct Start<'s> {
    /// The set-up of its server.
    pub setup: &'s Setup,
    /// Its disk.
    pub disk: &'s Disk,
    /// The time on its clock.
    pub now: Duration,
    /// A fresh random number.
    pub seed: u64,
    /// Who sees its steps.
    pub observer: Observer,
}

/// The program of all servers of a cluster.
#[expect(clippy::missing_errors_doc, reason = "any error ends the server or the simulation")]
pub trait Application: Sized {
    /// What a test keeps of the state machine of a process.
    type Machine;
    /// The state that a server should have. An application that judges a run at its end needs none.
    type Reference;
    /// What clients talk to.
    type Frontend: Frontend;
    /// What a state machine can be asked.
    type Query: ?Sized;
    /// What it replies.
    type Reply;

    /// Creates the application for this many servers, each of which keeps at most `sessions` sessions.
    fn new(servers: u64, sessions: u64) -> Result<Self, Failure>;

    /// Starts a process from its disk.
    fn start(
        &mut self,
        start: Start<'_>,
    ) -> Result<(Running<Self::Machine>, Self::Frontend), Failure>;

    /// Learns that a process is about to end without warning.
    fn crash(&mut self, _: NodeId) -> Result<(), Failure> {
        Ok(())
    }

    /// Learns the time of the simulation, before a request arrives and at the end of its time limit.
    fn set_time(&mut self, _: Duration) {}

    /// Reads a state machine as it is.
    fn query(machine: &Self::Machine, query: &Self::Query) -> Result<Self::Reply, Failure>;

    /// Returns the state after these entries, from index 1 on.
    fn reference(&self, entries: &[Entry]) -> Self::Reference;

    /// Applies entries to a reference. Returns whether they come next, and have these answers.
    fn follow(_: &mut Self::Reference, _first: Index, _: &[Entry], _answers: &[Bytes]) -> bool {
        true
    }

    /// Describes a difference between a state machine and its reference, if there is one.
    fn difference(_: &Self::Reference, _: &Self::Machine) -> Result<Option<String>, Failure> {
        Ok(None)
    }
}

/// The code of a process between its clients and its replica. `now` is the time on the clock of that process.
pub trait Frontend {
    /// What a client sends.
    type Request;
    /// What it gets back.
    type Response: Hash;

    /// Whether [`advance`](Frontend::advance) lists all commands that it proposes. Then the cluster checks that no
    /// other command is answered.
    const LISTS_COMMANDS: bool;

    /// Takes a request that arrives.
    ///
    /// # Errors
    ///
    /// The server has to stop.
    fn receive(
        &mut self,
        replica: &Replica,
        now: Duration,
        exchange: ExchangeId,
        request: &Self::Request,
    ) -> Result<(), Failure>;

    /// Drops a request whose client is gone.
    fn hang_up(&mut self, exchange: ExchangeId);

    /// Returns whether a request is not answered yet.
    fn has(&self, exchange: ExchangeId) -> bool;

    /// Gives the replica what is due, before that advances.
    fn advance(&mut self, replica: &mut Replica, now: Duration, proposed: &mut Proposed);

    /// Takes an answer of the replica.
    fn tell(&mut self, replica: &mut Replica, now: Duration, told: ClientAnswer);

    /// Returns the responses that are ready.
    fn poll(&mut self, replica: &Replica) -> Vec<(ExchangeId, Self::Response)>;

    /// Returns the number of reads that the replica has to know of.
    fn reads(&self) -> usize {
        0
    }

    /// Returns its own frames for other servers.
    fn take_sent(&mut self) -> Vec<Sent> {
        Vec::new()
    }

    /// Takes frames from another server. Returns false if they are for the replica.
    fn arrive(&mut self, _: &mut Replica, _now: Duration, _from: NodeId, _frames: &[u8]) -> bool {
        false
    }

    /// Returns the time at which it has to advance even if nothing happens.
    fn deadline(&self, _: &Replica) -> Option<Duration> {
        None
    }
}

/// What the clients of an application send.
pub type Request<A> = <<A as Application>::Frontend as Frontend>::Request;

/// What they get back.
pub type Response<A> = <<A as Application>::Frontend as Frontend>::Response;
