//! One step of raft-core, with all that the specification says about it.

use raft_checker::cluster::Impossible;
use raft_checker::cluster::server::{Event, Observer, Reaction, Server};
use raft_core::{Entry, Paper};
use raft_trace::{Action, Envelope, Settings};
use raft_view::history::Fact;

use crate::decode;
use crate::value::{Value, record};

/// The field `out` of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Output {
    sent: Vec<Envelope>,
    applied: Vec<Entry>,
    served: Vec<u64>,
    refused: Vec<u64>,
    reset_timer: bool,
    /// Something that the specification never does. It makes the step differ.
    pub(crate) unspecified: Option<&'static str>,
}

impl Observer for Output {
    fn observe(&mut self, event: Event<'_>) {
        match event {
            Event::RestartsElectionTimer => self.reset_timer = true,
            Event::Rejects => self.unspecified = Some("rejects the message"),
            Event::Halts => self.unspecified = Some("halts"),
            _ => {}
        }
    }
}

impl From<&Output> for Value {
    fn from(output: &Output) -> Value {
        let specified = record! {
            sent: Value::set(&output.sent),
            applied: Value::sequence(&output.applied),
            served: Value::set(output.served.iter().copied()),
            refused: Value::set(output.refused.iter().copied()),
            resetTimer: output.reset_timer,
        };
        specified.with(Value::function(output.unspecified.map(|it| ("unspecified", it.into()))))
    }
}

/// Returns the next server and the output; none if the server cannot get this input.
pub(crate) fn step(
    settings: &Settings,
    before: &Server,
    input: &Action,
) -> Option<(Server, Output)> {
    let (mut after, mut output) = (before.clone(), Output::default());
    let reaction = match after.run_observed(settings, &Paper, input, &mut output) {
        Ok(reaction) => reaction,
        Err(Impossible::MembersRefused) => Reaction::default(),
        Err(_) => return None,
    };
    output.sent = reaction.sent;
    for fact in reaction.facts {
        match fact {
            Fact::Applied(_, entry) => output.applied.push(entry),
            Fact::ReadServed(id, _) => output.served.push(id.0),
            Fact::ReadEnded(id) => output.refused.push(id.0),
            _ => {}
        }
    }
    Some((after, output))
}

/// Returns whether the record of a server holds all of its state. It does not if the disk lacks
/// something that the memory has, for example.
pub(crate) fn fits_its_record(settings: &Settings, server: &Server) -> bool {
    let config = settings.config(server.id);
    // Only the properties see the released vote.
    decode::server(&server.into(), config)
        .is_some_and(|read| Server { released_vote: server.released_vote, ..read } == *server)
}
