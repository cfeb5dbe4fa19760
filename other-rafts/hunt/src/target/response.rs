//! What a server does at the last input of a path.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::parts::normalise;
use raft_driver::{Answer, DriverError, HostOutput, Output, View};
use raft_support::printable::printable_line;

use crate::target::packet::Packet;
use crate::target::path::{Path, hash};

pub(crate) enum Reaction {
    Done {
        view: Arc<View>,
        /// The messages.
        sent: Vec<Arc<Packet>>,
        /// All else that it puts out.
        output: Output,
        host: Arc<HostOutput>,
    },
    Panicked(String),
}

impl Reaction {
    /// Returns the reaction that an answer shows, unless that makes no sense.
    pub(crate) fn new(
        path: &Path,
        answer: Answer,
        host: HostOutput,
    ) -> Result<Reaction, DriverError> {
        let (mut output, mut view) = match answer {
            Answer::Done(output, view) => (output, view),
            Answer::Panicked(text) => return Ok(Reaction::Panicked(text)),
        };
        normalise(&mut output, &mut view, path.roster.servers, path.age)?;
        host.check()?;
        let sent = output.sent.drain(..).map(|it| Packet::new(path.server, &view, it)).collect();
        Ok(Reaction::Done { view: view.into(), sent, output, host: Arc::new(host) })
    }

    /// Returns what it tells clients, as tables show it.
    pub(crate) fn replies(&self) -> Option<String> {
        let Reaction::Done { output, host, .. } = self else { return None };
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

    /// Returns a hash of the server afterwards.
    pub(crate) fn fingerprint(&self) -> u64 {
        let Reaction::Done { view, host, .. } = self else { return 0 };
        hash(&(in_the_papers_words(view), &host.jobs))
    }

    /// Returns the parts in which two reactions to one request differ, each with both values.
    pub(crate) fn differences(&self, other: &Reaction) -> Vec<(&'static str, [String; 2])> {
        let both = self.parts().into_iter().zip(other.parts());
        let all = both.map(|((name, first), (_, second))| (name, [first, second]));
        all.filter(|(_, [first, second])| first != second).collect()
    }

    fn parts(&self) -> [(&'static str, String); 4] {
        let none = || "none".to_owned();
        let [view, sent, host, panic] = match self {
            Reaction::Panicked(text) => [none(), none(), none(), json(text)],
            Reaction::Done { view, sent, host, .. } => {
                let sent: Vec<_> = sent.iter().filter_map(|packet| packet.sent()).collect();
                [json(&in_the_papers_words(view)), json(&sent), json(host), none()]
            }
        };
        [("view", view), ("sent", sent), ("host", host), ("panic", panic)]
    }
}

/// Returns a view without the fields that a hunt does not read. They may differ between two servers.
fn in_the_papers_words(view: &View) -> View {
    View { disk: None, more: std::collections::BTreeMap::new(), ..view.clone() }
}

fn json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
