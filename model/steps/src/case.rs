//! A case: one state and one input.

use raft_core::{
    Config, Entry, Index, Input, LogPosition, Message, Node, NodeId, Paper, Payload,
    PersistentState,
};
use raft_view::obligations::ServerStep;
use raft_view::obligations::whole_log::{last, up_to};
use raft_view::protocol::Protocol;
use raft_view::snapshot_data::decode;

use crate::choices::{Choices, Example};
use crate::inputs::stimulus;
use crate::judge::{Fault, Judge, run};
use crate::lone_server::{LoneServer, Stimulus};
use crate::progress;
use crate::size::Size;
use crate::states::{beginning, server};

/// A server, and what happens to it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Case {
    /// The server before the step.
    pub server: LoneServer,
    /// The cause of the step.
    pub stimulus: Stimulus,
}

impl Case {
    /// Returns a case.
    pub fn new(server: LoneServer, stimulus: Stimulus) -> Case {
        Case { server, stimulus }
    }

    /// Returns the case of a node of the model that gets an input.
    ///
    /// AppendEntries does not show the sender's log before its first entry. The case assumes one that agrees with the
    /// node's as far as Log Matching allows.
    pub fn of(node: Node, input: Input) -> Case {
        let server = LoneServer::of(node);
        let offered = match &input {
            Input::Receive { message: Message::InstallSnapshot(it), .. } => {
                decode(&it.snapshot.handle)
            }
            Input::Receive { message: Message::AppendEntries(it), .. } => {
                [log_before(it.prev_log, &server.log), it.entries.clone()].concat()
            }
            _ => Vec::new(),
        };
        Case { server, stimulus: Stimulus::Input(input, offered) }
    }

    /// Returns the case of a restart: its node holds the contents of the disk, and has `applied` as its commit index.
    /// Returns `None` if raft-core refuses to start from them.
    #[doc(hidden)]
    pub fn of_restart(config: Config, disk: PersistentState, applied: Index) -> Option<Case> {
        let node = Node::restart(&Paper, config, disk, applied).ok()?;
        Some(Case::new(LoneServer::of(Node { commit_index: applied, ..node }), Stimulus::Restart))
    }

    /// Makes a case of a size from any numbers; smaller numbers make a smaller case. Returns none if they lead to a
    /// state that is not well-formed, or to an input that is not lawful.
    pub fn draw(size: &Size, numbers: &mut dyn FnMut() -> u64) -> Option<Case> {
        Case::choose(&mut Choices::Drawn(numbers), size)
    }

    pub(crate) fn choose(choices: &mut Choices<'_>, size: &Size) -> Option<Case> {
        let first = beginning(choices, size)?;
        let server = server(choices, size, &first)?;
        Some(Case { stimulus: stimulus(choices, size, &server)?, server })
    }

    /// Returns whether the enumeration of a size has this case, but for the names of the servers, the bytes of
    /// commands and the ids of reads. It runs the code of the enumeration, and answers each choice from the case.
    pub fn is_among(&self, size: &Size) -> bool {
        let LoneServer { node, log } = &self.server;
        let (input, offered) = match &self.stimulus {
            Stimulus::Input(input, offered) => (Some(input), &offered[..]),
            Stimulus::Restart => (None, &[][..]),
        };
        let mut names = vec![node.config.id];
        if let Some(Input::Receive { from, .. }) = input
            && *from != node.config.id
        {
            names.push(*from);
        }
        let others: Vec<_> =
            (1..=size.servers).map(NodeId).filter(|it| !names.contains(it)).collect();
        names.extend(others);
        let example = Example { node, log, input, offered, names };
        Case::choose(&mut Choices::Like(&example), size).as_ref() == Some(self)
    }

    /// Takes the step, and judges its safety. Returns the server after it.
    ///
    /// # Errors
    ///
    /// What is wrong with the step.
    pub fn judge(&self, protocol: &dyn Protocol) -> Result<LoneServer, Fault> {
        self.judge_and_look(protocol, &mut |_| {})
    }

    /// Does what [`judge`](Case::judge) does, and shows the step as the obligations see it.
    ///
    /// # Errors
    ///
    /// What is wrong with the step.
    pub fn judge_and_look(
        &self,
        protocol: &dyn Protocol,
        look: &mut dyn FnMut(&ServerStep<'_>),
    ) -> Result<LoneServer, Fault> {
        let (node, _) = Judge::new(protocol, &self.server).take(&self.stimulus, look)?;
        Ok(LoneServer::of(node))
    }

    /// Takes the step, and judges it by the [progress obligations](crate::ProgressObligation).
    ///
    /// # Errors
    ///
    /// [`Fault::Stalls`], or [`Fault::IllFormed`] if the step has no result.
    pub fn judge_progress(&self, protocol: &dyn Protocol) -> Result<(), Fault> {
        let taken = run(protocol, &self.server.node, &self.stimulus).map_err(Fault::IllFormed)?;
        progress::judge(protocol, &self.server, &self.stimulus, &taken)
    }
}

/// Returns a log that ends at a position, and shares as much as it can with another.
fn log_before(end: LogPosition, other: &[Entry]) -> Vec<Entry> {
    let other = up_to(other, end.index);
    if last(other) == end {
        return other.to_vec();
    }
    let shared = up_to(other, end.index.prev()).iter().take_while(|it| it.term <= end.term);
    let rest = std::iter::repeat(Entry { term: end.term, payload: Payload::Noop });
    shared.cloned().chain(rest).take(usize::try_from(end.index.0).unwrap_or(0)).collect()
}
