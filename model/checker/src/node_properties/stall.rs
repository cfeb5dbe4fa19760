//! The counterexample to a property that runs one schedule: the goal that is never reached, the state that the schedule
//! leads to, and the cycle of steps that then repeats.

use std::fmt::Write as _;
use std::mem::discriminant;

use itertools::Itertools as _;
use raft_support::text_width::wrap_to;
use raft_trace::Action;
use raft_view::notation::{describe_action, describe_server};
use raft_view::table::{Row, table_of_rows};

use crate::cluster::server::Server;
use crate::cluster::server_view::describe_server_in_detail;
use crate::node_properties::fair_schedule::Recorded;

/// The assumption of the properties that run the schedule.
const ONE_SCHEDULE: &str = "This is one fair schedule: no server crashes, every write and apply finishes, the messages on \
    working links arrive in the order of sending, and every timer that is not reset runs out.";

/// The number of rounds for which a failed schedule is run to build a counterexample, so that its cycle becomes
/// visible.
pub(crate) const STALL_ROUNDS: usize = 48;

/// A run of the fair schedule that does not reach its goal.
pub(crate) struct Stall {
    /// The goal that is never reached, as a noun phrase. `None` if the longer run does reach it, only too late.
    pub(crate) waiting: Option<String>,
    /// The recorded steps of the longer run.
    pub(crate) steps: Vec<Recorded>,
}

impl Stall {
    /// Formats the counterexample in lines of at most `width` columns.
    pub(crate) fn describe(&self, width: usize) -> String {
        let line = |text: &str| wrap_to(text, "    ", width) + "\n";
        let Some(waiting) = &self.waiting else {
            return line(
                "The cluster makes progress only after more rounds than the property allows.",
            );
        };
        let mut out = line(&format!("Waits for ever: {waiting}.")) + &line(ONE_SCHEDULE);
        let Some((start, cycle)) = self.cycle() else { return out };
        let _ = writeln!(out, "\nUnder that schedule, the servers reach this state:");
        for server in start {
            out += &line(&format!("{} {}", server.id, describe_server_in_detail(server)));
        }
        let is_exact = cycle.last().is_some_and(|last| last.servers == start);
        let how = if is_exact {
            "for ever"
        } else {
            "with ever higher numbers, in all rounds that were tried"
        };
        let _ =
            writeln!(out, "\n{}\n", wrap_to(&format!("Then these steps repeat {how}:"), "", width));
        out + &table(start, cycle, width)
    }

    /// Finds the cycle in the recorded steps. Returns the servers at its start, and its steps. Terms and indexes may
    /// differ between repetitions.
    fn cycle(&self) -> Option<(&[Server], &[Recorded])> {
        let steps = &self.steps[..];
        let repeats_from = |first: usize, period: usize| {
            steps[first..].iter().zip(&steps[first + period..]).all(|(a, b)| is_alike(a, b))
        };
        let half = steps.len() / 2;
        let period = (1..=half / 2).find(|period| repeats_from(half, *period))?;
        let earliest = (1..=half).find(|first| repeats_from(*first, period))?;
        // For readability, prefer a cycle that returns to exactly its first state, and then a cycle that starts with a
        // timeout or a client request.
        let cycle = |first: usize| (&steps[first - 1].servers[..], &steps[first..first + period]);
        let best = (earliest..=half + period).min_by_key(|first| {
            let (start, cycle) = cycle(*first);
            let is_caused = matches!(
                cycle[0].action,
                Action::Deliver(_) | Action::Sync { .. } | Action::Apply { .. }
            );
            (cycle[period - 1].servers != start, is_caused)
        });
        best.map(cycle)
    }
}

/// Returns whether two steps are the same kind of action on the same servers, ignoring terms, indexes and other
/// contents.
fn is_alike(one: &Recorded, other: &Recorded) -> bool {
    match (&one.action, &other.action) {
        (Action::Deliver(a), Action::Deliver(b)) => {
            (a.from, a.to, discriminant(&a.message)) == (b.from, b.to, discriminant(&b.message))
        }
        (a, b) => (a.server(), discriminant(a)) == (b.server(), discriminant(b)),
    }
}

fn table(start: &[Server], cycle: &[Recorded], width: usize) -> String {
    let befores = std::iter::once(start).chain(cycle.iter().map(|step| &step.servers[..]));
    let row = |(place, (before, step)): (usize, (&[Server], &Recorded))| {
        let change = |(was, is): (&Server, &Server)| {
            Some(describe_server(is)).filter(|it| *it != describe_server(was)).unwrap_or_default()
        };
        let timer = if step.resets_timer { ", resets timer" } else { "" };
        let action = describe_action(&step.action) + timer;
        let servers = before.iter().zip(&step.servers).map(change).collect();
        Row { mark: None, number: place + 1, action, servers }
    };
    let names = start.iter().map(|server| server.id.to_string()).collect_vec();
    table_of_rows(&names, &befores.zip(cycle).enumerate().map(row).collect_vec(), width)
}
