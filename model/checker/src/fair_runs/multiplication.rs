//! Finds the step that makes a graph of fair runs infinite by multiplying messages.

use std::fmt;

use itertools::Itertools as _;
use raft_trace::Action;
use raft_view::Viewed as _;
use raft_view::notation::{describe_action, describe_message, describe_server};

use super::scheduler::Scheduler;
use crate::cluster::server::Server;

/// A delivery that sends several messages, of which one can be answered with the delivered message again. So the others
/// pile up for as long as they are delayed.
#[derive(Clone, Debug)]
pub struct Multiplication {
    server: Server,
    delivery: Action,
    sent: Vec<Action>,
}

impl Multiplication {
    /// Returns such a step, if the graph has several copies of one of its messages in flight.
    pub(super) fn find(scheduler: &Scheduler) -> Option<Multiplication> {
        let (tables, copies) =
            (&scheduler.tables, scheduler.fullest_network().into_iter().counts());
        let answers = tables
            .all_steps()
            .flat_map(|(_, action, step)| step.sent.iter().map(move |it| (action, *it)));
        let answers: rustc_hash::FxHashSet<_> = answers.collect();
        let multiplying = tables.all_steps().filter(|(_, action, step)| {
            step.sent.len() > 1
                && step.sent.iter().any(|it| answers.contains(&(*it, *action)))
                && step.sent.iter().any(|it| copies.get(it).is_some_and(|copies| *copies > 1))
        });
        let (server, action, step) =
            multiplying.min_by_key(|(server, action, _)| (*server, *action))?;
        Some(Multiplication {
            server: tables.servers[server].server.clone(),
            delivery: tables.actions[action].clone(),
            sent: step.sent.iter().map(|it| tables.actions[*it].clone()).collect(),
        })
    }
}

/// Shows the step in the lines `before`, `input` and `effects`.
impl fmt::Display for Multiplication {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "    before  {} {}", self.server.id, describe_server(&self.server.view()))?;
        writeln!(out, "    input   {}", describe_action(&self.delivery))?;
        for (place, delivery) in self.sent.iter().enumerate() {
            if let Action::Deliver(it) = delivery {
                let heading = if place == 0 { "effects" } else { "" };
                writeln!(out, "    {heading:8}to {}: {}", it.to, describe_message(&it.message))?;
            }
        }
        Ok(())
    }
}
