//! Finds a global order of the steps of all servers.
//!
//! Each server continues as long as the model allows its next record. It waits at the receipt of a
//! message that has not been sent yet in this order. A message that was sent stays sent, so a
//! server that can continue now can also continue later. Therefore it does not matter which server
//! goes first. When no server can continue, the explained records are the longest prefix that can
//! be explained at all. If every record is explained, the order of explanation is the global order.
//! It is not stored anywhere.

use std::fs;
use std::path::PathBuf;

use raft_core::Input;
use raft_trace::NodeRecord;

use super::diagnosis;
use super::explained_prefix::ExplainedPrefix;
use super::history::{History, refusal};
use super::log_reader::{LogReader, ReadError};
use super::network::Network;
use super::refusal::Refusal;
use super::replica::Replica;
use super::{Options, Progress};

/// The number of records after which the progress is reported.
const TELL: u64 = 1024;

/// A cluster whose logs are being read.
pub(super) struct Merge {
    /// The logs, in the order of the servers' ids, whatever the order of the files.
    pub(super) readings: Vec<ExplainedPrefix>,
    /// The servers, in the same order.
    pub(super) replicas: Vec<Replica>,
    pub(super) network: Network,
    pub(super) history: History,
    resumed: bool,
}

impl Merge {
    pub(super) fn open(paths: &[PathBuf], options: Options) -> Result<Merge, ReadError> {
        let mut logs = Vec::new();
        let mut voters = None;
        for path in paths {
            let mut log = LogReader::open(path)?;
            let Some(next) = log.next()? else {
                return Err(log.wrong(1, "the log has no start record"));
            };
            let NodeRecord::Start { config, .. } = &next.record else {
                return Err(log.wrong(next.line, "the log must begin with a start record"));
            };
            // A server that has joined later names none.
            if !config.voters.is_empty()
                && *voters.get_or_insert_with(|| config.voters.clone()) != config.voters
            {
                let what = format!(
                    "{} has different initial voters than the preceding logs",
                    path.display()
                );
                return Err(ReadError::Mixed { what });
            }
            logs.push((config.id, ExplainedPrefix { log, next: Some(next), refusal: None }));
        }
        logs.sort_by_key(|(id, _)| *id);
        if let Some([(id, a), (_, b)]) = logs.array_windows().find(|[(a, _), (b, _)]| a == b) {
            let (a, b) = (a.log.path().display(), b.log.path().display());
            return Err(ReadError::Mixed { what: format!("{a} and {b} are both logs of {id}") });
        }
        Ok(Merge {
            replicas: logs.iter().map(|(id, _)| Replica::new(*id)).collect(),
            readings: logs.into_iter().map(|(_, reading)| reading).collect(),
            network: Network::default(),
            history: History::new(options.resumed),
            resumed: options.resumed,
        })
    }

    /// Explains as many records as possible, and finds out why servers still wait.
    pub(super) fn run(&mut self, tell: &mut dyn FnMut(Progress)) -> Result<(), ReadError> {
        let sizes = self.readings.iter().map(|reading| fs::metadata(reading.log.path()));
        let total = sizes.filter_map(Result::ok).map(|file| file.len()).sum();
        let mut records = 0_u64;
        loop {
            let before = records;
            for place in 0..self.readings.len() {
                while self.advance(place)? {
                    records += 1;
                    if records.is_multiple_of(TELL) {
                        let bytes = self.readings.iter().map(|reading| reading.log.bytes()).sum();
                        tell(Progress { records, bytes, total });
                    }
                }
            }
            if records == before {
                break;
            }
        }
        diagnosis::diagnose(&mut self.readings, &self.replicas);
        Ok(())
    }

    /// Explains a server's next record, if that is possible. Returns whether it was.
    fn advance(&mut self, place: usize) -> Result<bool, ReadError> {
        let reading = &mut self.readings[place];
        if reading.refusal.is_some() {
            return Ok(false);
        }
        if reading.next.is_none() {
            reading.next = reading.log.next()?;
        }
        let Some(next) = reading.next.take() else { return Ok(false) };
        if !self.waits(place, &next.record) {
            match self.explain(place, &next.record) {
                Ok(()) => return Ok(true),
                Err(refusal) => self.readings[place].refusal = Some(refusal),
            }
        }
        self.readings[place].next = Some(next);
        Ok(false)
    }

    /// Returns whether a record receives a message that has not been sent yet. If it has been sent, the
    /// network counts the receipt.
    fn waits(&mut self, place: usize, record: &NodeRecord) -> bool {
        let NodeRecord::Step { seq, input: Input::Receive { from, message }, .. } = record else {
            return false;
        };
        let replica = &self.replicas[place];
        replica.expect(*seq).is_ok() && !self.network.receive(*from, replica.id, message)
    }

    fn explain(&mut self, place: usize, record: &NodeRecord) -> Result<(), Refusal> {
        let Merge { replicas, network, history, resumed, .. } = self;
        let replica = &mut replicas[place];
        match record {
            NodeRecord::Start { config, state, applied } => {
                let first = replica.node.is_none();
                replica.start(config.clone(), state.clone(), *applied, *resumed)?;
                let refuse = |broken| refusal(broken, &replicas[place]);
                history.started(replicas, place, first).map_err(refuse)?;
                replicas[place].counts.incarnations += 1;
                Ok(())
            }
            NodeRecord::Step { seq, input, effects, after } => {
                replica.expect(*seq)?;
                let before = replica.replay(input.clone(), effects, after)?;
                let released = replica.execute(effects);
                history
                    .stepped(replicas, place, &before, effects, &released)
                    .map_err(|broken| refusal(broken, &replicas[place]))?;
                replicas[place].counts.steps += 1;
                let id = replicas[place].id;
                released.messages.into_iter().for_each(|message| network.send(id, message));
                Ok(())
            }
        }
    }
}
