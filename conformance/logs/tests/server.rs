//! A server in memory with the queues of a real host. Each start and step returns its record for the node log.

use std::collections::VecDeque;

use raft_core::{
    Config, Effect, Index, Input, Mark, Message, Node, NodeId, Paper, PersistentState, Write, step,
};
use raft_trace::{NodeDigest, NodeRecord};

#[derive(Clone, Debug)]
enum Task {
    Apply(Index, usize),
    Restore(Index, Mark),
}

/// A record, with the messages that left in its step.
#[derive(Clone, Debug)]
pub(crate) struct Logged {
    pub(crate) record: NodeRecord,
    pub(crate) left: Vec<(NodeId, Message)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Server {
    pub(crate) node: Node,
    pub(crate) disk: PersistentState,
    pub(crate) writes: VecDeque<(Mark, Write)>,
    /// The last index that the state machine reflects.
    pub(crate) applied: Index,
    waiting: Vec<(Mark, NodeId, Message)>,
    tasks: VecDeque<Task>,
    seq: u64,
}

impl Server {
    pub(crate) fn start(config: Config, disk: PersistentState, applied: Index) -> (Server, Logged) {
        let record = NodeRecord::Start { config: config.clone(), state: disk.clone(), applied };
        let node = Node::restart(&Paper, config, disk.clone(), applied).expect("an intact disk");
        let (writes, waiting, tasks, left) = Default::default();
        (Server { node, disk, writes, applied, waiting, tasks, seq: 0 }, Logged { record, left })
    }

    pub(crate) fn input(&mut self, input: Input) -> Logged {
        let mut effects = Vec::new();
        step(&Paper, &mut self.node, input.clone(), &mut effects);
        for effect in effects.clone() {
            match effect {
                Effect::Persist { mark, write } => self.writes.push_back((mark, write)),
                Effect::Send { to, message, after } => {
                    self.waiting.push((after.unwrap_or_default(), to, message));
                }
                Effect::Apply { first, entries } => {
                    self.tasks.push_back(Task::Apply(first, entries.len()));
                }
                Effect::Restore { snapshot, after } => {
                    self.tasks.push_back(Task::Restore(snapshot.last_included_index, after));
                }
                Effect::Rejected(_) | Effect::Halt(_) => panic!("all are honest: {effect:?}"),
                _ => {}
            }
        }
        let free = self.waiting.extract_if(.., |(mark, ..)| *mark <= self.node.disk.durable);
        let left = free.map(|(_, to, message)| (to, message)).collect();
        self.seq += 1;
        let after = NodeDigest::of(&self.node);
        Logged { record: NodeRecord::Step { seq: self.seq, input, effects, after }, left }
    }

    /// Makes up to `count` writes durable. Returns the input that reports it.
    pub(crate) fn sync(&mut self, count: usize) -> Option<Input> {
        let mut report = None;
        for (mark, write) in self.writes.drain(..count.min(self.writes.len())) {
            self.disk.write(&write);
            report = Some(Input::Durable { mark });
        }
        report
    }

    /// Works on the next task. `part` says how many of its entries are applied. Returns the input that reports it.
    pub(crate) fn apply(&mut self, part: impl FnOnce(usize) -> usize) -> Option<Input> {
        let durable = self.node.disk.durable;
        let is_ready = |task: &mut Task| !matches!(task, Task::Restore(_, mark) if *mark > durable);
        self.applied = match self.tasks.pop_front_if(is_ready)? {
            Task::Restore(base, _) => base,
            Task::Apply(first, count) => {
                let done = part(count);
                if done < count {
                    self.tasks.push_front(Task::Apply(first.plus(done), count - done));
                }
                first.prev().plus(done)
            }
        };
        Some(Input::Applied { index: self.applied })
    }
}
