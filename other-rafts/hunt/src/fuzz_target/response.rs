//! A server's response to one input.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::parts::normalise;
use raft_driver::{Answer, DriverError, HostOutput, Output, View};
use raft_support::printable::printable_line;

use crate::fuzz_target::packet::Packet;
use crate::fuzz_target::path::{Path, hash};

pub(crate) enum Response {
    Done {
        view: Arc<View>,
        sent: Vec<Arc<Packet>>,
        /// The remaining output, without the messages.
        output: Output,
        host: Arc<HostOutput>,
    },
    Panicked(String),
}

impl Response {
    /// Validates and normalizes a driver's answer.
    pub(crate) fn new(path: &Path, answer: Answer, host: HostOutput) -> Result<Self, DriverError> {
        let (mut output, mut view) = match answer {
            Answer::Done(output, view) => (output, view),
            Answer::Panicked(text) => return Ok(Response::Panicked(text)),
        };
        normalise(&mut output, &mut view, path.topology.servers, path.age)?;
        host.check()?;
        let sent = output.sent.drain(..).map(|it| Packet::new(path.server, &view, it)).collect();
        Ok(Response::Done { view: view.into(), sent, output, host: Arc::new(host) })
    }

    /// Formats the replies to clients for a report's table of steps.
    pub(crate) fn replies(&self) -> Option<String> {
        let Response::Done { output, host, .. } = self else { return None };
        let outcomes =
            [("done", &host.done), ("refused", &host.refused), ("unknown", &host.unknown)];
        let all = outcomes
            .into_iter()
            .flat_map(|(outcome, commands)| {
                commands.iter().map(move |it| format!("{it} {outcome}"))
            })
            .chain(output.reads.iter().map(|it| format!("read {} at index {}", it.id, it.index)))
            .chain(output.refused_reads.iter().map(|id| format!("read {id} refused")))
            .join(", ");
        (!all.is_empty()).then(|| format!("-> client: {}", printable_line(&all)))
    }

    /// Returns a hash of the server's state after the step.
    pub(crate) fn fingerprint(&self) -> u64 {
        let Response::Done { view, host, .. } = self else { return 0 };
        hash(&(comparable(view), &host.jobs))
    }

    /// Returns the fields in which two responses to the same request differ, with both values.
    pub(crate) fn differences(&self, other: &Response) -> Vec<(&'static str, [String; 2])> {
        let both = self.parts().into_iter().zip(other.parts());
        let all = both.map(|((name, first), (_, second))| (name, [first, second]));
        all.filter(|(_, [first, second])| first != second).collect()
    }

    fn parts(&self) -> [(&'static str, String); 4] {
        let none = || "none".to_owned();
        let [view, sent, host, panic] = match self {
            Response::Panicked(text) => [none(), none(), none(), json(text)],
            Response::Done { view, sent, host, .. } => {
                let sent: Vec<_> = sent.iter().filter_map(|packet| packet.sent()).collect();
                [json(&comparable(view)), json(&sent), json(host), none()]
            }
        };
        [("view", view), ("sent", sent), ("host", host), ("panic", panic)]
    }
}

/// Clears the fields that the fuzzer never reads, because they may differ between replays.
fn comparable(view: &View) -> View {
    let (disk, more, snapshot_members) = Default::default();
    View { disk, more, snapshot_members, ..view.clone() }
}

fn json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
